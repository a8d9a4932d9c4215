/**
 * Statements for one page of a table. A page begins behind a row, never at an OFFSET: the last page of a million rows costs what
 * the first one does, when an index has the order.
 */
import type { SqlParameter, SqlStatement } from "../../client/mod.ts";
import type { Condition } from "./row_filter.ts";

export interface RowOrder {
  /** Quoted columns that name a row: `rowKeyOf`. */
  readonly key: readonly string[];
  /** The quoted column that was chosen to sort by. */
  readonly column: string | undefined;
  readonly isDescending: boolean;
}

/** A row that was read, by what it is sorted by. */
export interface Anchor {
  /** Undefined when nothing but the key sorts. */
  readonly value: SqlParameter | undefined;
  readonly key: readonly SqlParameter[];
}

export interface PageRequest {
  readonly table: string;
  /** Behind SELECT. */
  readonly columns: readonly string[];
  readonly order: RowOrder;
  readonly conditions: readonly Condition[];
  readonly limit: number;
  /** `backward` gives the rows before the anchor, nearest first; without an anchor the last ones. */
  readonly direction: "forward" | "backward";
  readonly anchor: Anchor | undefined;
}

/**
 * To be run in order until there are `limit` rows. The rest of the rows that are equal to the anchor, those behind them, and those that
 * are NULL are read by statements of their own, so that each is a range of an index.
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
  // Without an index SQLite sorts all rows: their keys alone are sorted several times faster.
  const key = order.key.join(", ");
  const keys = `SELECT ${key} FROM ${table}${where}${sorted} LIMIT ${limit}`;
  // The "+" keeps SQLite from going through an index of all rows once more.
  const again = orderBy.map((column) => `+${column}${sort}`).join(", ");
  return { sql: `${select} WHERE (${key}) IN (${keys}) ORDER BY ${again}`, params };
}
