import { deepEqual, throws } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { KEPT, SCHEMA, STATE } from "../../../tests/support/rebuild_cases.ts";

const REBUILD = [
  "CREATE TABLE n (id INTEGER PRIMARY KEY, name, email)",
  "INSERT INTO n SELECT * FROM author",
  "DROP TABLE author",
  "ALTER TABLE n RENAME TO author",
];

Deno.test("after a rebuild, only a plain INSERT of identical rows that a cascade would have deleted replaces them", async () => {
  const database = await SqlDatabase.open();
  database.batch([
    ...SCHEMA,
    "CREATE UNIQUE INDEX bodies ON note (body)",
    "CREATE TABLE tag (author PRIMARY KEY REFERENCES author ON DELETE CASCADE) WITHOUT ROWID",
    "INSERT INTO tag VALUES (1)",
  ]);
  const same = "INSERT INTO book VALUES (1, 1, 'a1')";
  database.inside(...REBUILD, same);
  for (
    const sql of [
      "INSERT INTO book VALUES (1, 1, 'other')",
      `${same}, (2, 1, 'other')`,
      `${same} RETURNING id`,
      "INSERT INTO book SELECT 1, 1, 'a1' WHERE 1",
      "INSERT INTO note VALUES (1, 'about Ann')",
      "INSERT INTO tag VALUES (1)",
    ]
  ) {
    throws(() => database.inside(sql), /UNIQUE/, sql);
  }
  database.inside("CREATE TEMP TABLE book (id PRIMARY KEY, author, title)", same);
  throws(() => database.inside(same), /UNIQUE/);
  database.commitTransaction();
  deepEqual(await database.rows(STATE), [[KEPT]]);
});

Deno.test("saved child rows replace the kept ones only if they come from their copy and have a cascade", async () => {
  const database = await SqlDatabase.open();
  database.batch(SCHEMA);
  database.batch([
    "CREATE TABLE books AS SELECT * FROM book",
    "CREATE TABLE notes AS SELECT * FROM note",
    ...REBUILD,
    "INSERT INTO note SELECT * FROM notes",
    "INSERT INTO book (author) SELECT id FROM author",
  ]);
  deepEqual(await database.rows("SELECT count(*), (SELECT count(*) FROM note) FROM book"), [[5, 2]]);
});
