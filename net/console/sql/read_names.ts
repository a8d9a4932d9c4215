import type { ReadRows } from "../data/table_reader.ts";
import type { SqlNames } from "./editor_extensions.ts";

/** Limits the size of the completion list. */
const NAMES_MAX = 20_000;

/** Reads the column names of all tables and views for autocompletion. */
export async function readNames(read: ReadRows): Promise<SqlNames> {
  const rows = await read({
    sql: `SELECT t.name, c.name FROM pragma_table_list t, pragma_table_xinfo(t.name) c
      WHERE t.schema = 'main' AND t.type <> 'shadow' AND t.name NOT LIKE 'sqlite\\_%' ESCAPE '\\'
      LIMIT ${NAMES_MAX}`,
  });
  const names = new Map<string, string[]>();
  for (const [table, column] of rows) {
    const columns = names.get(String(table)) ?? [];
    columns.push(String(column));
    names.set(String(table), columns);
  }
  return Object.fromEntries(names);
}
