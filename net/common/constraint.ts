import type { ErrorDetails } from "../../core/base/errors.ts";

type Constraint = NonNullable<ErrorDetails["constraint"]>;

/** By SQLite's extended result codes (https://sqlite.org/rescode.html). */
const KINDS: Readonly<Record<number, Constraint["kind"]>> = {
  275: "check",
  787: "foreign_key",
  1299: "not_null",
  // A primary key, any other key, and a rowid.
  1555: "unique",
  2067: "unique",
  2579: "unique",
  3091: "datatype",
};
/** Behind these words SQLite names columns, or the CHECK. */
const NAMES =
  /(?:(?:UNIQUE|NOT NULL|CHECK) constraint failed: |^.*cannot store \w+ value in \w+ column )(.*)$/s;

/**
 * What a statement has violated, as SQLite words it. Read from the message, because errors between members have no place for it.
 * Undefined for what is no constraint of a table, such as RAISE in a trigger. SQLite names no columns of a foreign key.
 */
export function constraintOf(sqliteCode: number | undefined, message: string): Constraint | undefined {
  const kind = KINDS[sqliteCode ?? 0];
  if (kind === undefined) return undefined;
  if (kind === "foreign_key") return { kind, columns: [] };
  const named = NAMES.exec(message)?.[1];
  if (named === undefined) return undefined;
  // An index on expressions has a name instead.
  const name = kind === "check" ? named : /^index '(.*)'$/s.exec(named)?.[1];
  return name === undefined ? { kind, columns: columnsOf(named) } : { kind, columns: [], name };
}

/** `table.a, table.b`: the name of the table tells where each begins, as a column may have a comma in its name. */
function columnsOf(list: string): string[] {
  const table = list.slice(0, list.indexOf(".") + 1);
  return list.slice(table.length).split(`, ${table}`).map((column) => `${table}${column}`);
}
