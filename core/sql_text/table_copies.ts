/** Follows the statements that copy rows between tables, and proves that a table holds all rows of another. */
import type { Copy } from "./copy_sources.ts";
import { foldCase } from "./sql_tokens.ts";
import type { TextQuery } from "./table_references.ts";
import { quoteName } from "./quote_name.ts";

/** Bounds a transaction's memory. Further copies do not count. */
const TARGETS_MAX = 1_000;
/** A copy counts only if its target had at most this many rows, so that an ordinary INSERT never scans a large table. */
const SEED_ROWS_MAX = 100;
const TABLES_NAMED =
  `SELECT '' FROM (SELECT * FROM main.sqlite_schema UNION ALL SELECT * FROM temp.sqlite_schema)
  WHERE type = 'table' AND rootpage > 0 AND name = ? COLLATE NOCASE`;

/** The rows that a target has received from one source. */
interface Fill {
  readonly rows: number;
  /** Set if they came from one statement. */
  readonly only: Copy | undefined;
}

interface Target {
  /** The number of rows that the table must have. With fewer, a conflict has replaced some. */
  readonly rows: number;
  readonly fills: ReadonlyMap<string, Fill>;
  /** An UPDATE may have freed a key, which a later INSERT could give to another row. */
  readonly wasUpdated: boolean;
}

/** The tables that have received copied rows, by lowercase name. It is immutable, so that a rollback can restore it. */
export type Copies = ReadonlyMap<string, Target>;

/** Whether the name belongs to one ordinary table, which no temporary table hides. */
export function isTable(query: TextQuery, name: string): boolean {
  return query(TABLES_NAMED, [name]).length === 1;
}

export function rowCountOf(query: TextQuery, table: string, limit?: number): number {
  const rows = limit === undefined ? quoteName(table) : `(SELECT 1 FROM ${quoteName(table)} LIMIT ${limit})`;
  return Number(query(`SELECT CAST(count(*) AS TEXT) FROM ${rows}`, [])[0]![0]);
}

/** Starts to follow a table that is about to receive copied rows, unless it is too large. */
export function withTarget(copies: Copies, query: TextQuery, table: string): Copies {
  if (copies.has(table) || !isTable(query, table)) return copies;
  const rows = rowCountOf(query, table, SEED_ROWS_MAX + 1);
  return rows > SEED_ROWS_MAX ? copies : withNewTarget(copies, table, rows);
}

export function withNewTarget(copies: Copies, table: string, rows = 0): Copies {
  if (copies.size >= TARGETS_MAX) return copies;
  return new Map(copies).set(table, { rows, fills: new Map(), wasUpdated: false });
}

/** @param copy undefined if the rows came from no table */
export function afterInsert(copies: Copies, table: string, rows: number, copy: Copy | undefined): Copies {
  const target = copies.get(table);
  if (target === undefined || target.wasUpdated) return without(copies, table);
  const fills = new Map(target.fills);
  for (const source of copy?.sources ?? []) {
    const earlier = fills.get(source)?.rows ?? 0;
    fills.set(source, { rows: earlier + rows, only: earlier === 0 ? copy : undefined });
  }
  return new Map(withoutSource(copies, table)).set(table, { ...target, rows: target.rows + rows, fills });
}

export function afterUpdate(copies: Copies, table: string): Copies {
  const [target, rest] = [copies.get(table), withoutSource(copies, table)];
  return target === undefined ? rest : new Map(rest).set(table, { ...target, wasUpdated: true });
}

export function afterRename(copies: Copies, from: string, to: string): Copies {
  const renamed = <Value>(map: ReadonlyMap<string, Value>): [string, Value][] =>
    [...map].map(([name, value]) => [name === from ? to : name, value]);
  return new Map(
    renamed(without(copies, to)).map((
      [name, target],
    ) => [name, { ...target, fills: new Map(renamed(target.fills)) }]),
  );
}

/** Forgets the copies into and from a table. */
export function without(copies: Copies, table: string): Copies {
  const rest = withoutSource(copies, table);
  return rest.has(table) ? new Map([...rest].filter(([name]) => name !== table)) : rest;
}

/** The copies of a table are outdated once it changes. */
function withoutSource(copies: Copies, source: string): Copies {
  if (![...copies.values()].some(({ fills }) => fills.has(source))) return copies;
  return new Map(
    [...copies].map((
      [name, target],
    ) => [name, { ...target, fills: new Map([...target.fills].filter(([each]) => each !== source)) }]),
  );
}

/** Whether a followed table still has every row that it has received. */
export function isIntact(copies: Copies, query: TextQuery, table: string): boolean {
  return copies.has(table) && isTable(query, table) && rowCountOf(query, table) === copies.get(table)!.rows;
}

/** Returns the tables that have received all rows of `source`, and still have them. */
export function fullCopiesOf(copies: Copies, query: TextQuery, source: string): string[] {
  const candidates = [...copies].filter(([, { fills }]) => fills.has(source));
  if (candidates.length === 0 || !isTable(query, source)) return [];
  const count = rowCountOf(query, source);
  return candidates.filter(([table, { fills }]) => {
    const { rows, only } = fills.get(source)!;
    if (rows < count || !isIntact(copies, query, table)) return false;
    // One plain SELECT returns each row at most once, so its count is proof even if it converts the values.
    const isProven = only?.isPlain === true && rows === count && !assignsKey(query, table, only);
    return isProven || hasSameValues(query, source, table);
  }).map(([table]) => table);
}

function assignsKey(query: TextQuery, table: string, { columns }: Copy): boolean {
  const key = query("SELECT name FROM pragma_table_info(?) WHERE pk > 0", [table]);
  return columns !== undefined && key.some(([name]) => !columns.includes(foldCase(name!)));
}

/** Whether every row of `source` is in `table`, as far as they have the same columns. */
function hasSameValues(query: TextQuery, source: string, table: string): boolean {
  const shared = query(
    "SELECT name FROM pragma_table_info(?) WHERE name COLLATE NOCASE IN (SELECT name FROM pragma_table_info(?))",
    [source, table],
  ).map(([name]) => quoteName(name!)).join(", ");
  if (shared === "") return false;
  const missing = `SELECT ${shared} FROM ${quoteName(source)} EXCEPT SELECT ${shared} FROM ${
    quoteName(table)
  }`;
  return query(`SELECT '' FROM (${missing}) LIMIT 1`, []).length === 0;
}
