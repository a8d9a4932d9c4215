import type { ErrorDetails } from "../../core/base/errors.ts";

type Constraint = NonNullable<ErrorDetails["constraint"]>;

/** Constraint kinds by SQLite extended result code (https://sqlite.org/rescode.html). */
const KINDS: Readonly<Record<number, Constraint["kind"]>> = {
  275: "check",
  787: "foreign_key",
  1299: "not_null",
  // Primary key, unique index and rowid.
  1555: "unique",
  2067: "unique",
  2579: "unique",
  3091: "datatype",
};
/** Captures the column list or CHECK name in a SQLite error message. */
const NAMES =
  /(?:(?:UNIQUE|NOT NULL|CHECK) constraint failed: |^.*cannot store \w+ value in \w+ column )(.*)$/s;

/**
 * Returns the table constraint that a statement violated, or undefined for other errors, such as RAISE in a
 * trigger. The constraint is parsed from SQLite's message, because nodes do not send it to each other as a
 * separate field. SQLite does not report the columns of a foreign key.
 */
export function constraintOf(sqliteCode: number | undefined, message: string): Constraint | undefined {
  const kind = KINDS[sqliteCode ?? 0];
  if (kind === undefined) return undefined;
  if (kind === "foreign_key") return { kind, columns: [] };
  const named = NAMES.exec(message)?.[1];
  if (named === undefined) return undefined;
  // For an expression index, SQLite reports the index name instead of columns.
  const name = kind === "check" ? named : /^index '(.*)'$/s.exec(named)?.[1];
  return name === undefined ? { kind, columns: columnsOf(named) } : { kind, columns: [], name };
}

/**
 * Splits a list such as `table.a, table.b` into column names. The table name serves as the separator, because
 * a column name may contain a comma.
 */
function columnsOf(list: string): string[] {
  const table = list.slice(0, list.indexOf(".") + 1);
  return list.slice(table.length).split(`, ${table}`).map((column) => `${table}${column}`);
}
