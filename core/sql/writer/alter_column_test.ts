import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES, type EngineName } from "../engine.ts";

const SCHEMA = "SELECT type, name, sql FROM sqlite_schema ORDER BY name";
const ALTER = "ALTER TABLE t ALTER COLUMN a TO a";

async function open(statements: readonly string[], engine?: EngineName): Promise<SqlDatabase & Disposable> {
  const database = await SqlDatabase.open(engine === undefined ? {} : { engine });
  database.batch(statements);
  return Object.assign(database, { [Symbol.dispose]: () => database.close() });
}

const textOf = async (database: SqlDatabase): Promise<unknown> =>
  (await database.rows("SELECT sql FROM sqlite_schema WHERE name = 't'"))[0]![0];
const valuesOf = async (database: SqlDatabase): Promise<string> =>
  (await database.rows("SELECT quote(a) FROM t NOT INDEXED")).join();

/** Checks the database file with native SQLite. */
function assertIntact(database: SqlDatabase): void {
  const path = Deno.makeTempFileSync();
  try {
    Deno.writeFileSync(path, database.pages.toFile(database.pages.tip));
    const file = new DatabaseSync(path);
    const found = file.prepare("PRAGMA integrity_check").all().map((row) => row.integrity_check);
    file.close();
    assert.deepEqual(found, ["ok"]);
  } finally {
    Deno.removeSync(path);
  }
}

for (const engine of ENGINE_NAMES) {
  Deno.test(`ALTER COLUMN converts rows and keeps everything else in the schema (${engine})`, async () => {
    const table = (
      column: string,
    ): string => `CREATE TABLE t( -- (a, b\n id INTEGER PRIMARY KEY AUTOINCREMENT, "x,)" DEFAULT ',', ${column} /* c */,
        up REFERENCES t, twice AS (a * 2) STORED, CONSTRAINT positive CHECK("t"."a" > 0 AND main.t.'id' > 0))`;
    using database = await open([
      table("a varchar(10, 2) NOT NULL DEFAULT '1' CHECK (a NOT IN ('', ')'))"),
      "INSERT INTO t(id, a, up) VALUES (1, '10', NULL), (5, '9', 1), (8, '3', 1)",
      "DELETE FROM t WHERE id = 8",
      "CREATE INDEX by_a ON t(a) WHERE t.a > 1",
      "CREATE TABLE child(t REFERENCES t ON DELETE CASCADE)",
      "INSERT INTO child VALUES (5)",
      "CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO child VALUES (new.id); END",
      "CREATE VIEW v AS SELECT id, a, twice FROM t ORDER BY a",
    ], engine);
    const others = async () => (await database.rows(SCHEMA)).filter(([, name]) => name !== "t");
    const before = await others();
    const { changes } = database.execute('/* m */ alter table main.`T` alter column "A" to [a] int; -- done');
    assert.equal(changes, 0);
    assert.equal(await textOf(database), table("[a] int"));
    assert.deepEqual(await others(), before);
    database.execute("INSERT INTO t(a) VALUES ('11')");
    assert.deepEqual(await database.rows("SELECT * FROM v"), [[5, 9, 18], [1, 10, 20], [9, 11, 22]]);
    assert.deepEqual(await database.rows("SELECT * FROM child"), [[5], [9]]);
    assert.match(errorOf(() => database.execute("UPDATE t SET a = 0")).message, /positive/);
    assertIntact(database);
  });
}

Deno.test("ALTER COLUMN changes a column that has one of the rowid's names", async () => {
  using database = await open(["CREATE TABLE t(oid TEXT)", "INSERT INTO t VALUES ('7')"]);
  database.execute("ALTER TABLE t ALTER COLUMN oid TO oid INT");
  assert.deepEqual(await database.rows("SELECT * FROM t"), [[7]]);
});

Deno.test("ALTER COLUMN converts a value only if no information is lost", async () => {
  using database = await open(["CREATE TABLE t(a)"]);
  const cases: readonly (readonly [from: string, value: string, to: string, result?: string])[] = [
    ["TEXT", "'7'", "INT", "7"],
    ["TEXT", "'7.0'", "INT", "7"],
    ["TEXT", "'-7'", "REAL", "-7.0"],
    ["TEXT", "'0.1'", "NUMERIC", "0.1"],
    ["TEXT", "'7 days'", "INT", "'7 days'"],
    ["TEXT", "''", "REAL", "''"],
    ["TEXT", "x'37'", "INT", "X'37'"],
    ["TEXT", "'9007199254740993'", "INT", "9007199254740993"],
    ["TEXT", "'007'", "BLOB", "'007'"],
    ["INT", "7", "TEXT", "'7'"],
    ["INT", "7", "REAL", "7.0"],
    ["REAL", "1.5", "INT", "1.5"],
    ["REAL", "1.5", "TEXT", "'1.5'"],
    ["TEXT", "'007'", "INT"],
    ["", "'+49'", "NUMERIC"],
    ["TEXT COLLATE RTRIM", "'7 '", "INT"],
    ["TEXT", "'12345678901234567890123'", "INT"],
    ["TEXT", "'9007199254740993'", "REAL"],
    ["TEXT", "'9223372036854775807'", "REAL"],
    ["INT", "9007199254740993", "REAL"],
    ["REAL", "9e999", "TEXT"],
    ["TEXT PRIMARY KEY", "NULL", "INTEGER PRIMARY KEY"],
  ];
  for (const [from, value, to, result] of cases) {
    database.batch(["DROP TABLE t", `CREATE TABLE t(a ${from})`, `INSERT INTO t VALUES (${value})`]);
    const alter = () => database.execute(`${ALTER} ${to}`);
    if (result === undefined) assert.match(errorOf(alter).message, /t\.a: .* cannot store the value/, value);
    else {
      alter();
      assert.equal(await valuesOf(database), result);
      assertIntact(database);
    }
  }
});

Deno.test("a new default does not change the rows that predate an indexed column", async () => {
  using database = await open([
    "CREATE TABLE t(id)",
    "INSERT INTO t VALUES (1)",
    "ALTER TABLE t ADD a TEXT DEFAULT 'old'",
    "CREATE INDEX by_a ON t(a)",
    `${ALTER} TEXT DEFAULT 'new'`,
    "INSERT INTO t(id) VALUES (2)",
  ]);
  assert.equal(await valuesOf(database), "'old','new'");
  assertIntact(database);
});

Deno.test("a new default does not change older rows, however the defaults are written", async () => {
  using database = await open(["CREATE TABLE t(id)"]);
  const cases: readonly (readonly [type: string, from: string, to: string])[] = [
    ["TEXT", "0.00", "9.99"],
    ["TEXT", "+1.50", "'x'"],
    ["TEXT", "(- 1e3)", "NULL"],
    ["TEXT", "007", "8"],
    ["TEXT", "true", "false"],
    ["INT", "true", "2"],
    ["INT", "false", "'none'"],
    ["", "1", "1.0"],
  ];
  for (const [type, from, to] of cases) {
    database.batch([
      "DROP TABLE t",
      "CREATE TABLE t(id)",
      "INSERT INTO t VALUES (1)",
      `ALTER TABLE t ADD a ${type} DEFAULT ${from}`,
    ]);
    const before = await valuesOf(database);
    database.execute(`${ALTER} ${type} DEFAULT ${to}`);
    assert.equal(await valuesOf(database), before, `${type} DEFAULT ${from}`);
  }
});

const TABLES = [
  "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT, u TEXT UNIQUE ON CONFLICT REPLACE)",
  "INSERT INTO t VALUES (1, NULL, 'x'), (2, '2', 'X'), (3, '7', NULL)",
  "CREATE TABLE s(a TEXT, g INT AS (1)) STRICT",
  "INSERT INTO s VALUES ('x')",
  "CREATE VIEW v AS SELECT a FROM t",
];
const REJECTED: readonly (readonly [sql: string, message: RegExp])[] = [
  [`${ALTER} TEXT NOT NULL`, /NULL value in t\.a/],
  [`${ALTER} INT NOT NULL ON CONFLICT IGNORE`, /NOT NULL constraint failed: t\.a/],
  [`${ALTER} TEXT CHECK (a < '5')`, /CHECK constraint failed/],
  [`${ALTER} TEXT CHECK (t."missing")`, /no such column/],
  [`${ALTER} TEXT REFERENCES t(id)`, /FOREIGN KEY constraint failed/],
  [`${ALTER} TEXT UNIQUE`, /cannot add the UNIQUE clause of t\.a/],
  [`${ALTER} AS (id)`, /cannot add the GENERATED clause/],
  [`${ALTER} TEXT, b`, /one complete column definition/],
  [`${ALTER} TEXT) STRICT`, /one complete column definition/],
  [`${ALTER} TEXT CHECK (`, /one complete column definition/],
  [`${ALTER} TEXT DEFAULT '`, /one complete column definition/],
  [`${ALTER} TEXT NOT`, /syntax error/],
  [`${ALTER} TEXT; DROP TABLE t`, /several statements/],
  ["ALTER TABLE t ALTER COLUMN a TO", /one complete column definition/],
  ["ALTER TABLE t ALTER COLUMN a TO b", /use RENAME COLUMN/],
  ["ALTER TABLE t ALTER COLUMN u TO u TEXT UNIQUE ON CONFLICT REPLACE COLLATE NOCASE", /UNIQUE .*: t\.u/],
  ["ALTER TABLE t ALTER COLUMN u TO u TEXT", /cannot remove the UNIQUE clause/],
  ["ALTER TABLE t ALTER COLUMN id TO id INTEGER", /cannot remove the PRIMARY KEY clause/],
  ["ALTER TABLE t ALTER COLUMN z TO z", /no such column/],
  ["ALTER TABLE s ALTER COLUMN a TO a INT", /cannot store TEXT value in INT column s\.a/],
  ["ALTER TABLE s ALTER COLUMN a TO a DATE", /unknown datatype for s\.a/],
  ["ALTER TABLE s ALTER COLUMN g TO g INT", /cannot remove the GENERATED clause/],
  ["ALTER TABLE v ALTER COLUMN a TO a", /view/],
  ["ALTER TABLE other.t ALTER COLUMN a TO a", /no such table/],
  ["ALTER TABLE sqlite_schema ALTER COLUMN sql TO sql", /may not be altered/],
];

Deno.test("a rejected ALTER COLUMN changes nothing, alone, in a batch or in a transaction", async () => {
  using database = await open(TABLES);
  const { tip } = database.pages;
  const schema = await database.rows(SCHEMA);
  for (const [sql, message] of REJECTED) {
    assert.match(errorOf(() => database.execute(sql)).message, message, sql);
    assert.match(errorOf(() => database.batch(["DELETE FROM t WHERE id = 9", sql])).message, message, sql);
  }
  assert.equal(database.pages.tip, tip);
  const run = (sql: string) => {
    const statement = { sql, parameters: [] };
    database.writer.runInTransaction({ statement, format: "json", rowShape: "arrays", runMsMax: 60_000 });
  };
  database.writer.beginTransaction(undefined);
  run("INSERT INTO t VALUES (4, '1', 'y')");
  for (const [sql, message] of REJECTED) assert.match(errorOf(() => run(sql)).message, message, sql);
  database.commitTransaction();
  assert.deepEqual(await database.rows(SCHEMA), schema);
  assert.equal(await valuesOf(database), "NULL,'2','7','1'");

  database.writer.beginTransaction(undefined);
  run(`${ALTER} INT`);
  database.writer.rollBackTransaction();
  database.execute("INSERT INTO t VALUES (5, 5, 'z')");
  assert.equal(await valuesOf(database), "NULL,'2','7','1','5'");
  assertIntact(database);
});

Deno.test("ALTER COLUMN is a write for queries, dry runs and idempotency keys", async () => {
  using database = await open(TABLES);
  await assert.rejects(database.query(`${ALTER} INT`), { code: "read_only" });
  const dry = database.execute(`${ALTER} INT`, [], { isDry: true });
  assert.deepEqual(dry.would_change, [{ table: "sqlite_schema", added: 0, changed: 1, removed: 0 }]);
  assert.equal(await valuesOf(database), "NULL,'2','7'");
  database.execute(`${ALTER} INT`, [], { idempotencyKey: "k" });
  assert.equal(await valuesOf(database), "NULL,2,7");
  const [[keys]] = await database.rows("SELECT name FROM sqlite_schema WHERE name LIKE '%idempotency'") as [
    [string],
  ];
  const { message } = errorOf(() => database.execute(`ALTER TABLE ${keys} ALTER COLUMN key TO key`));
  assert.match(message, /belongs to walraft|may not be altered/);
});

Deno.test("ALTER COLUMN does not copy rows whose format is unchanged", async () => {
  using database = await open(TABLES);
  const root = "SELECT rootpage FROM sqlite_schema WHERE name = 't'";
  const before = await database.rows(root);
  database.batch(["UPDATE t SET a = '1' WHERE a IS NULL", `${ALTER} VARCHAR(9) NOT NULL DEFAULT 'x'`]);
  assert.deepEqual(await database.rows(root), before);
  assert.equal(errorOf(() => database.execute("UPDATE t SET a = NULL")).code, "constraint_failed");
});

Deno.test("SQLite's own forms of ALTER COLUMN still work", async () => {
  using database = await open(["CREATE TABLE t(a TEXT)", "ALTER TABLE t ALTER COLUMN a SET NOT NULL"]);
  assert.equal(await textOf(database), "CREATE TABLE t(a TEXT NOT NULL)");
  database.execute("ALTER TABLE t ALTER a DROP NOT NULL");
  assert.equal(await textOf(database), "CREATE TABLE t(a TEXT)");
});
