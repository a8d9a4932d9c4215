/**
 * Builds queries for keyset pagination. With an index on the sort order, the last page of a large table is as
 * cheap as the first.
 */
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import type { Condition } from "./row_filter.ts";

export interface RowOrder {
  /** The quoted columns that identify a row, from `rowKeyOf`. */
  readonly key: readonly string[];
  /** The quoted name of the sort column, if any. */
  readonly column: string | undefined;
  readonly isDescending: boolean;
}

/** The sort value and key of the row at a page boundary. */
export interface Anchor {
  /** Undefined when sorting by the key alone. */
  readonly value: SqlParameter | undefined;
  readonly key: readonly SqlParameter[];
}

export interface PageRequest {
  readonly table: string;
  /** The expressions in the SELECT list. */
  readonly columns: readonly string[];
  readonly order: RowOrder;
  readonly conditions: readonly Condition[];
  readonly limit: number;
  /**
   * `backward` returns the rows before the anchor, nearest first. If there is no anchor, `backward` starts
   * from the end of the table.
   */
  readonly direction: "forward" | "backward";
  readonly anchor: Anchor | undefined;
}

/**
 * Returns the statements that read one page. The caller runs them in order until it has `limit` rows. Each
 * statement scans a single index range: the rows that tie with the anchor's sort value, the rows that sort
 * after it, or the rows whose sort value is NULL.
 */
export function pageStatements(request: PageRequest): SqlStatement[] {
  const { order, anchor } = request;
  const isDescending = order.isDescending !== (request.direction === "backward");
  const sort = isDescending ? " DESC" : "";
  const after = isDescending ? "<" : ">";
  if (order.column === undefined) {
    const behind = anchor === undefined ? [] : [compare(order.key, after, anchor.key)];
    return [toStatement(request, order.key, sort, behind)];
  }

  const { column, key } = order;
  const equal = (value: SqlParameter | undefined): Condition =>
    value === null
      ? { sql: `${column} IS NULL`, params: [] }
      : { sql: `${column} = ?`, params: [value ?? null] };
  const same = anchor && toStatement(request, key, sort, [
    equal(anchor.value),
    compare(key, after, anchor.key),
  ]);
  const nulls = toStatement(request, key, sort, [equal(null)]);
  const values = (...behind: Condition[]) => toStatement(request, [column, ...key], sort, behind);
  const allValues = values({ sql: `${column} IS NOT NULL`, params: [] });
  // SQLite sorts NULL before everything else.
  if (same === undefined) return isDescending ? [allValues, nulls] : [nulls, allValues];
  if (anchor?.value === null) return isDescending ? [same] : [same, allValues];
  const others = values(compare([column], after, [anchor?.value ?? null]));
  return isDescending ? [same, others, nulls] : [same, others];
}

function compare(columns: readonly string[], sign: string, values: readonly SqlParameter[]): Condition {
  const marks = values.map(() => "?").join(", ");
  const sql = columns.length === 1 ? `${columns[0]} ${sign} ?` : `(${columns.join(", ")}) ${sign} (${marks})`;
  return { sql, params: values };
}

function toStatement(
  { table, columns, conditions, limit, order }: PageRequest,
  orderBy: readonly string[],
  sort: string,
  more: readonly Condition[],
): SqlStatement {
  const all = [...conditions, ...more];
  const where = all.length === 0 ? "" : ` WHERE ${all.map(({ sql }) => sql).join(" AND ")}`;
  const select = `SELECT ${columns.join(", ")} FROM ${table}`;
  const sorted = ` ORDER BY ${orderBy.map((column) => column + sort).join(", ")}`;
  const params = all.flatMap(({ params }) => params);
  if (orderBy === order.key) return { sql: `${select}${where}${sorted} LIMIT ${limit}`, params };
  // Sort only the keys in a subquery, then fetch the rows. Without an index, this is several times faster
  // than sorting whole rows.
  const key = order.key.join(", ");
  const keys = `SELECT ${key} FROM ${table}${where}${sorted} LIMIT ${limit}`;
  // The unary "+" prevents SQLite from scanning a whole index to order the outer query.
  const again = orderBy.map((column) => `+${column}${sort}`).join(", ");
  return { sql: `${select} WHERE (${key}) IN (${keys}) ORDER BY ${again}`, params };
}
