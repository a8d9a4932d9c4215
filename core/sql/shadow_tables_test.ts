import { deepEqual, match } from "node:assert/strict";
import { errorOf, SqlDatabase } from "../../tests/support/sql_database.ts";

Deno.test("CREATE TABLE IF NOT EXISTS does nothing for an existing shadow table", async () => {
  const database = await SqlDatabase.open();
  const createRowids = 'CREATE TABLE IF NOT EXISTS "my_box_rowid" (rowid INTEGER PRIMARY KEY, nodeno)';
  database.batch([
    "CREATE VIRTUAL TABLE my_box USING rtree (id, low, high)",
    "CREATE VIRTUAL TABLE words USING fts5 (text, content = '')",
    "INSERT INTO my_box VALUES (1, 2, 3)",
    createRowids,
    "create table if not exists main.'WORDS_data'(id INTEGER PRIMARY KEY, block BLOB)",
  ]);
  database.execute(createRowids);
  deepEqual(await database.rows("SELECT * FROM my_box"), [[1, 2, 3]]);

  for (const sql of ["CREATE TABLE my_box_rowid (a)", "CREATE TABLE IF NOT EXISTS words_content (a)"]) {
    match(errorOf(() => database.execute(sql)).message, /object name reserved/);
  }
  match(errorOf(() => database.execute(`${createRowids}; DROP TABLE words`)).message, /several statements/);

  database.batch(["DROP TABLE my_box", createRowids]);
  deepEqual(await database.rows("SELECT name FROM sqlite_schema WHERE name LIKE 'my%'"), [["my_box_rowid"]]);
  database.close();
});
