import type { ReadRows } from "../data/table_reader.ts";
import type { SqlNames } from "./editor_extensions.ts";

/** Limits the size of the completion list. */
const NAMES_MAX = 20_000;
/** Limits the number of requests for single views and virtual tables. */
const SEPARATE_MAX = 100;
const IS_LISTED = "t.schema = 'main' AND t.name NOT LIKE 'sqlite\\_%' ESCAPE '\\'";

/** Reads the column names of all tables and views for autocompletion. */
export async function readNames(read: ReadRows): Promise<SqlNames> {
  const rows = await read({ sql: selectColumns("t.type <> 'shadow'") }).catch(() => readSeparately(read));
  const names = new Map<string, string[]>();
  for (const [table, column] of rows) {
    const columns = names.get(String(table)) ?? [];
    columns.push(String(column));
    names.set(String(table), columns);
  }
  return Object.fromEntries(names);
}

/** One invalid view, or one virtual table of an application's own module, fails any query that includes it. */
async function readSeparately(read: ReadRows): ReturnType<ReadRows> {
  const rows = [...await read({ sql: selectColumns("t.type = 'table'") })];
  const others = await read({
    sql:
      `SELECT name FROM pragma_table_list t WHERE ${IS_LISTED} AND type IN ('view', 'virtual') LIMIT ${SEPARATE_MAX}`,
  });
  for (const [name] of others) {
    const sql = "SELECT ?1, name FROM pragma_table_xinfo(?1)";
    for (const row of await read({ sql, params: [String(name)] }).catch(() => [])) rows.push(row);
  }
  return rows;
}

function selectColumns(condition: string): string {
  return `SELECT t.name, c.name FROM pragma_table_list t, pragma_table_xinfo(t.name) c
    WHERE ${IS_LISTED} AND ${condition} LIMIT ${NAMES_MAX}`;
}
