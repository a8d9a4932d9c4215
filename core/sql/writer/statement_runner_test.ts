import { deepEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";

const SCHEMA = [
  "CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT, a)",
  "CREATE TABLE child (parent REFERENCES parent)",
  "CREATE TABLE copy (a)",
  "CREATE TABLE log (a)",
  "CREATE VIEW unused AS SELECT 1",
  "INSERT INTO parent (a) VALUES (1), (2), (3)",
];
const WRITES = ["INSERT INTO copy SELECT a FROM parent", "UPDATE parent SET a = a + 1 WHERE id > 1"];
/** Statements that do not set the count. Some make the writer compile or run statements of its own. */
const OTHERS = [
  "SELECT 1",
  "SAVEPOINT a",
  "CREATE TABLE other (a)",
  "CREATE TEMP VIEW other AS SELECT 1",
  "CREATE INDEX other ON parent (a)",
  "DROP VIEW unused",
  "DROP TABLE child",
  "ALTER TABLE copy RENAME TO other",
  "ALTER TABLE parent RENAME COLUMN a TO b",
  "ANALYZE",
];
const LOG = "INSERT INTO log VALUES (changes())";

Deno.test("changes() keeps a write's count across other statements, as in SQLite", async () => {
  for (const statements of WRITES.flatMap((write) => OTHERS.map((other) => [write, other, LOG]))) {
    using native = new DatabaseSync(":memory:");
    for (const sql of [...SCHEMA, ...statements]) native.exec(sql);
    const database = await SqlDatabase.open();
    database.batch(SCHEMA);
    database.inside(...statements);
    database.commitTransaction();
    const expected = native.prepare("SELECT a FROM log").all().map(({ a }) => [a]);
    deepEqual(await database.rows("SELECT a FROM log"), expected, statements.join("; "));
  }
});

Deno.test("changes() keeps a write's count across statements that only walraft has", async () => {
  const database = await SqlDatabase.open();
  database.batch(SCHEMA);
  const results = database.batch([
    "INSERT INTO copy SELECT a FROM parent",
    "ALTER TABLE parent ALTER COLUMN a TO a INTEGER",
    "PRAGMA concurrent_transactions = ON",
    "SELECT changes()",
  ]);
  deepEqual(results[3]!.rows, [[3]]);
});
