/** The tables that every script starts with, and the queries that read a database's final state. */

export const SCHEMA: readonly string[] = [
  "CREATE TABLE p (id INTEGER PRIMARY KEY, v)",
  "CREATE TABLE c (id INTEGER PRIMARY KEY, v REFERENCES p ON DELETE CASCADE)",
  "CREATE TABLE t (id INTEGER PRIMARY KEY AUTOINCREMENT, v UNIQUE)",
  "CREATE TABLE log (id INTEGER PRIMARY KEY, v)",
];

/** The last two statements leave `last_insert_rowid()` and `changes()` at 0, as on a new connection. */
export const ROWS: readonly string[] = [
  "INSERT INTO p VALUES (1, 1), (2, 2), (3, 3)",
  "INSERT INTO c VALUES (11, 1), (12, 2)",
  "INSERT INTO t VALUES (21, 1), (22, 2)",
  "INSERT INTO log VALUES (0, 0)",
  "DELETE FROM log WHERE id < 0",
];

export const LIST_TABLES = `SELECT name FROM main.sqlite_schema
  WHERE type = 'table' AND name NOT GLOB '*walraft*' AND name NOT GLOB 'sqlite_*'
    AND name <> 'applied_migration' ORDER BY name`;

/** Returns a query for one value, `state`, that lists all rows. Every table has the columns `id` and `v`. */
export function stateQuery(tables: readonly string[]): string {
  const parts = tables.map((name) =>
    `(SELECT '${name}(' || ifnull(group_concat(quote(id) || ':' || quote(v), ' '), '') || ') ' FROM main.${name})`
  );
  const counter = "(SELECT 'sequence(' || ifnull(group_concat(seq), '') || ')' FROM main.sqlite_sequence)";
  return `SELECT ${[...parts, counter].join(" || ")} AS state`;
}
