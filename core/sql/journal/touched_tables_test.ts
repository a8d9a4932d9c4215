import { deepStrictEqual } from "node:assert/strict";
import { SqlDatabase } from "../../../tests/support/sql_database.ts";
import { TouchedTables } from "./touched_tables.ts";

const SCHEMA = [
  "CREATE TABLE a (x, y)",
  "CREATE INDEX a_x ON a (x)",
  "CREATE TABLE b (x)",
  "CREATE TABLE c (x)",
  "CREATE TABLE logged (x)",
  "CREATE TRIGGER log AFTER INSERT ON logged BEGIN INSERT INTO c VALUES (new.x); END",
  "CREATE TABLE parent (id INTEGER PRIMARY KEY AUTOINCREMENT)",
  "CREATE TABLE child (id INTEGER PRIMARY KEY AUTOINCREMENT, parent REFERENCES parent ON DELETE CASCADE)",
  "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT)",
  "CREATE VIRTUAL TABLE search USING fts5(x)",
];
const A = "INSERT INTO a VALUES (1, 1)";
const B = "INSERT INTO b VALUES (1)";
const C = "INSERT INTO c VALUES (1)";
const A_FROM_B = "INSERT INTO a SELECT x, x FROM b";
const COUNTED = "INSERT INTO counted DEFAULT VALUES";

async function open() {
  const database = await SqlDatabase.open();
  database.batch(SCHEMA);
  const reader = await database.openRehearser();
  const session = reader.inspect(database.pages.tip);
  const tables = new TouchedTables(session);
  const recorded = { format: "json", rowShape: "arrays", wallMs: 0 } as const;
  const needed = (sql: string, writes: readonly string[]) =>
    tables.neededFor({ sql }, writes.map((sql) => ({ sql, parameters: [], recorded }))).map(({ sql }) => sql);
  const close = () => [reader, database].forEach((each) => each.close());
  return { database, reader, session, tables, needed, [Symbol.dispose]: close };
}

Deno.test("TouchedTables selects the writes that can affect a statement, in their order", async () => {
  using fixture = await open();
  const cases: readonly (readonly [sql: string, writes: string[], needed: number[]])[] = [
    ["SELECT * FROM a", [], []],
    ["SELECT 1", [A, B], []],
    ["SELECT * FROM a", [A, B, "UPDATE a SET y = 2"], [0, 2]],
    ["SELECT x FROM a INDEXED BY a_x WHERE x = 1", [A, B], [0]],
    ["SELECT * FROM a, c", [A, B, C], [0, 2]],
    ["UPDATE b SET x = 2", [A, B], [1]],
    ["SELECT * FROM b", [A, "DELETE FROM b"], [1]],
    ["SELECT * FROM b", [A_FROM_B], []],
    ["SELECT * FROM a", [B, C, A_FROM_B, B], [0, 2]],
    ["SELECT * FROM c", ["INSERT INTO logged VALUES (1)", B], [0]],
    ["SELECT * FROM child", ["DELETE FROM parent WHERE id = 1", B], [0]],
    ["INSERT INTO child (parent) VALUES (1)", ["INSERT INTO parent DEFAULT VALUES", COUNTED], [0]],
    ["SELECT * FROM search", [A, B], [0, 1]],
    ["SELECT * FROM a", [B, "INSERT INTO a SELECT x, x FROM search", C], [0, 1]],
    ["SELECT * FROM a", [B, "INSERT INTO c SELECT x FROM search"], []],
    ["INSERT INTO counted SELECT rowid FROM search", [B], [0]],
    ["SELECT * FROM SQLITE_SEQUENCE", [COUNTED], [0]],
    [COUNTED, ["UPDATE sqlite_sequence SET seq = 9"], [0]],
  ];
  // The second round uses the cache.
  for (const [sql, writes, needed] of [...cases, ...cases]) {
    deepStrictEqual(fixture.needed(sql, writes), needed.map((at) => writes[at]), `${sql} after ${writes}`);
  }
});

Deno.test("TouchedTables handles a statement that is too long for its cache", async () => {
  using fixture = await open();
  deepStrictEqual(fixture.needed(`SELECT * FROM a /* ${"x".repeat(256 * 1024)} */`, [A, B]), [A]);
});

Deno.test("TouchedTables recognizes writes to a virtual table", async () => {
  using fixture = await open();
  const writes = (sql: string) =>
    fixture.session.use({ sql }, (each) => fixture.tables.writesVirtualTable(each));
  const statements = ["INSERT INTO search VALUES (1)", A, "INSERT INTO b SELECT x FROM search"];
  deepStrictEqual(statements.map(writes), [true, false, false]);
});

Deno.test("TouchedTables follows a schema change after forget()", async () => {
  using fixture = await open();
  const { database, reader, tables, needed } = fixture;
  deepStrictEqual(needed("SELECT * FROM c", [B]), []);
  database.batch([
    "CREATE TABLE d (x)",
    "CREATE TRIGGER copy AFTER INSERT ON b BEGIN INSERT INTO c VALUES (1); INSERT INTO d VALUES (1); END",
  ]);
  reader.inspect(database.pages.tip);
  tables.forget();
  deepStrictEqual([needed("SELECT * FROM c", [B]), needed("SELECT * FROM d", [B])], [[B], [B]]);
});

Deno.test("TouchedTables finds the inserts that store a total of their table or read a sequence", async () => {
  using fixture = await open();
  const totals = {
    "SELECT sum(x) FROM b": true,
    "SELECT (SELECT 1) + count(*) FROM (SELECT x FROM b)": true,
    "WITH w AS (SELECT x FROM b) SELECT avg(x) FROM w": true,
    "VALUES ((SELECT sum(x) FROM b))": false,
    "SELECT x FROM b": false,
    "SELECT (SELECT sum(x) FROM c) FROM b": false,
    "SELECT sum(x) AS b FROM c UNION SELECT x FROM b": false,
    "SELECT sum(x) FROM b AS walraft_new": false,
  };
  for (const [rows, isTotal] of Object.entries(totals)) {
    deepStrictEqual(
      fixture.tables.orderOf({ sql: `INSERT INTO b ${rows}` }).byRowid,
      isTotal ? ["b"] : [],
      rows,
    );
  }
  deepStrictEqual(fixture.tables.orderOf({ sql: "INSERT INTO c SELECT sum(x) FROM b" }).byRowid, []);
  const reads = {
    "SELECT seq FROM sqlite_sequence": true,
    "WITH walraft_given AS (SELECT seq FROM sqlite_sequence) SELECT * FROM walraft_given": true,
    "WITH walraft_given AS (SELECT 1 AS n) SELECT seq + n FROM sqlite_sequence, walraft_given": false,
    "SELECT 'sqlite_sequence' FROM c": false,
  };
  for (const [rows, needsLock] of Object.entries(reads)) {
    deepStrictEqual(
      fixture.tables.dependsOnOrder({ sql: `INSERT INTO b ${rows}` }, false, []),
      needsLock,
      rows,
    );
  }
});
