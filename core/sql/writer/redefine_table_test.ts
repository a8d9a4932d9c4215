import assert from "node:assert/strict";
import { type ColumnSource, REDEFINE_TABLE, RENAME_INDEX } from "../../sql_text/schema_statements.ts";
import { ENGINE_NAMES, type EngineName } from "../engine.ts";
import { errorOf, SqlDatabase } from "../../../tests/support/sql_database.ts";
import type { SqlParameters } from "../values.ts";

/**
 * Runs one statement in an interactive transaction.
 * @returns the number of pages written
 */
function change(
  database: SqlDatabase,
  sql: string,
  parameters: SqlParameters,
  client = { foreignKeys: true },
): number {
  const { writer, pages } = database;
  writer.beginTransaction(client);
  try {
    const statement = { sql, parameters };
    writer.runInTransaction({ statement, format: "json", rowShape: "arrays", runMsMax: 60_000 });
  } catch (error) {
    writer.rollBackTransaction();
    throw error;
  }
  const number = 1_000_000 + pages.tip;
  const changed = writer.commitTransaction(number);
  if (changed.pages.length > 0) pages.append(pages.tip + 1, changed.pages, changed.pageCount);
  writer.pagesLocated(number);
  return changed.pages.length;
}

const same = (...names: readonly string[]): readonly ColumnSource[] => names.map((name) => [name, name]);

const redefine = (
  database: SqlDatabase,
  table: string,
  definition: string,
  sources: readonly ColumnSource[],
  client = { foreignKeys: true },
): number => change(database, REDEFINE_TABLE, [table, definition, JSON.stringify(sources)], client);

/** Creates a table of about 5,000 rows, with an index, triggers, a view and a foreign key that references it. */
async function openShop(engine?: EngineName): Promise<SqlDatabase> {
  const database = await SqlDatabase.open(engine === undefined ? {} : { engine });
  database.batch([
    "CREATE TABLE customer(id INTEGER PRIMARY KEY, name TEXT)",
    "INSERT INTO customer VALUES (1, 'Ann'), (2, 'Bob')",
    `CREATE TABLE "order"(id INTEGER PRIMARY KEY AUTOINCREMENT, customer_id INT, note VARCHAR(20) DEFAULT 'none', n INT)`,
    `INSERT INTO "order"(customer_id, note, n) WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 5000)
      SELECT 1 + i % 2, printf('note %d with some more text', i), i FROM c`,
    `DELETE FROM "order" WHERE id > 4990`,
    `CREATE TABLE item(order_id INT REFERENCES "order"(id) ON DELETE CASCADE, name TEXT)`,
    "INSERT INTO item VALUES (1, 'a'), (4990, 'b')",
    `CREATE INDEX "order.note" ON "order"(note DESC)`,
    `CREATE TABLE log(text TEXT)`,
    `CREATE TRIGGER logged AFTER UPDATE ON "order" BEGIN INSERT INTO log VALUES (new.note); END`,
    `CREATE TRIGGER other AFTER INSERT ON item BEGIN UPDATE "order" SET n = n + 1 WHERE id = new.order_id; END`,
    `CREATE VIEW large AS SELECT id, note FROM "order" WHERE n > 4000`,
  ]);
  return database;
}

const REJECTED = /^(?:statement_refused|sql_error)$/;
const SCHEMA =
  `SELECT type, name, tbl_name, sql FROM sqlite_schema WHERE name <> 'order' ORDER BY type, name`;
const ROWS = `SELECT * FROM "order" ORDER BY id`;

async function assertIntact(database: SqlDatabase): Promise<void> {
  assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
  assert.deepEqual(await database.rows("PRAGMA foreign_key_check"), []);
}

const COLUMNS = "id INTEGER PRIMARY KEY AUTOINCREMENT, customer_id INT, note";
const ALL = same("id", "customer_id", "note", "n");

for (const engine of ENGINE_NAMES) {
  Deno.test(`a storage-compatible definition changes only the schema and is then enforced (${engine})`, async () => {
    const database = await openShop(engine);
    const [schema, rows] = [await database.rows(SCHEMA), await database.rows(ROWS)];
    const pages = redefine(
      database,
      "ORDER",
      `(${COLUMNS} VARCHAR(99) NOT NULL DEFAULT 'new', n BIGINT CHECK (n > 0),
        CONSTRAINT who FOREIGN KEY (customer_id) REFERENCES customer(id))`,
      ALL,
    );
    assert.ok(pages < 6, `${pages} pages`);
    assert.deepEqual([await database.rows(SCHEMA), await database.rows(ROWS)], [schema, rows]);
    await assertIntact(database);
    for (const values of ["(3, 'a', 1)", "(1, NULL, 1)", "(1, 'a', 0)"]) {
      const error = errorOf(() =>
        database.execute(`INSERT INTO "order"(customer_id, note, n) VALUES ${values}`)
      );
      assert.equal(error.code, "constraint_failed", values);
    }
    database.execute('INSERT INTO "order"(n) VALUES (1)');
    assert.deepEqual(await database.rows('SELECT id, note FROM "order" WHERE id > 4990'), [[5001, "new"]]);
    assert.match(
      String((await database.rows("SELECT sql FROM sqlite_schema WHERE name = 'order'"))[0]![0]),
      /^CREATE TABLE "order" \(id INTEGER PRIMARY KEY/,
    );
  });

  Deno.test(`a definition with different storage copies the rows and keeps indexes and triggers (${engine})`, async () => {
    const database = await openShop(engine);
    const schema = await database.rows(SCHEMA);
    const rows = await database.rows('SELECT id, CAST(n AS TEXT), note FROM "order" ORDER BY id');
    const pages = redefine(
      database,
      "order",
      "(id INTEGER PRIMARY KEY AUTOINCREMENT, n VARCHAR(9), note TEXT COLLATE NOCASE, customer_id INT, at TEXT NOT NULL, UNIQUE (n))",
      [...ALL, ["at", null, "it's"]],
    );
    assert.ok(pages > 50, `${pages} pages`);
    const later = (await database.rows(SCHEMA)).filter(([, name]) => !String(name).startsWith("sqlite_auto"));
    assert.deepEqual(later, schema);
    assert.deepEqual(await database.rows('SELECT id, n, note FROM "order" ORDER BY id'), rows);
    assert.deepEqual(await database.rows('SELECT DISTINCT at FROM "order"'), [["it's"]]);
    await assertIntact(database);
    database.batch(["INSERT INTO item VALUES (4990, 'c')", 'DELETE FROM "order" WHERE id = 1']);
    assert.deepEqual(await database.rows("SELECT order_id FROM item"), [[4990], [4990]]);
    assert.deepEqual(await database.rows("SELECT count(*) FROM log"), [[1]]);
    database.execute(`INSERT INTO "order"(at) VALUES ('')`);
    assert.deepEqual(await database.rows('SELECT max(id) FROM "order"'), [[5001]]);
  });
}

Deno.test("a very large AUTOINCREMENT value is preserved exactly", async () => {
  const database = await openShop();
  const last = 2n ** 62n + 1n;
  database.batch([[`INSERT INTO "order"(id) VALUES (?)`, [last]], `DELETE FROM "order" WHERE n IS NULL`]);
  redefine(database, "order", `(n TEXT, ${COLUMNS} TEXT)`, ALL);
  database.execute(`INSERT INTO "order"(n) VALUES ('last')`);
  const sql = `SELECT CAST(id AS TEXT) FROM "order" WHERE n = 'last'`;
  assert.deepEqual(await database.rows(sql), [[String(last + 1n)]]);
});

Deno.test("rows that predate an ADD COLUMN keep the original default", async () => {
  const database = await openShop();
  database.execute(`ALTER TABLE "order" ADD COLUMN state TEXT DEFAULT 'a'`);
  const define = (text: string) =>
    redefine(database, "order", `(${COLUMNS} VARCHAR(20), n INT, ${text})`, [...ALL, ["state", "state"]]);
  assert.ok(define("state TEXT DEFAULT 'A'") > 50);
  assert.deepEqual(await database.rows(`SELECT DISTINCT state FROM "order"`), [["a"]]);
  // Every row now stores its own value, so changing the default touches only the schema.
  assert.ok(define("state TEXT DEFAULT 'b'") < 6);
  assert.deepEqual(await database.rows(`SELECT DISTINCT state FROM "order"`), [["a"]]);
  // Appending a column does not copy the rows either.
  assert.ok(define("state TEXT DEFAULT 'b', more INT NOT NULL DEFAULT 7") < 6);
  assert.deepEqual(await database.rows(`SELECT DISTINCT more FROM "order"`), [[7]]);
  await assertIntact(database);
});

Deno.test("a default written as a bare word or an expression is preserved", async () => {
  const database = await openShop();
  database.execute("ALTER TABLE customer ADD COLUMN state TEXT DEFAULT active");
  database.execute(`ALTER TABLE customer ADD COLUMN "place" TEXT DEFAULT "at home"`);
  database.execute("ALTER TABLE customer ADD COLUMN n INT DEFAULT (CAST('5' AS INT))");
  redefine(
    database,
    "customer",
    "(id INTEGER PRIMARY KEY, name TEXT, state TEXT DEFAULT 'a', place TEXT DEFAULT 'b', n INT DEFAULT 9)",
    same("id", "name", "state", "place", "n"),
  );
  assert.deepEqual(await database.rows("SELECT DISTINCT state, place, n FROM customer"), [[
    "active",
    "at home",
    5,
  ]]);
});

Deno.test("a table keeps its rows when all of its columns are replaced", async () => {
  const cases: Record<string, unknown[][]> = {
    "(id INTEGER PRIMARY KEY, n INT DEFAULT 4)": [[1, 4], [2, 4], [3, 4]],
    "(rowid TEXT DEFAULT word, _rowid_ INT, oid INT)": Array(3).fill(["word", null, null]),
    "(n INT DEFAULT 4)": [[4], [4], [4]],
  };
  for (const [definition, rows] of Object.entries(cases)) {
    const database = await SqlDatabase.open();
    database.batch(["CREATE TABLE t(a)", "CREATE TABLE empty(a)", "INSERT INTO t VALUES (1), (2), (3)"]);
    for (const table of ["t", "empty"]) redefine(database, table, definition, []);
    assert.deepEqual(await database.rows("SELECT * FROM t"), rows, definition);
    assert.deepEqual(await database.rows("SELECT * FROM empty"), [], definition);
  }
});

Deno.test("removing AUTOINCREMENT deletes the table's sqlite_sequence entry", async () => {
  const database = await openShop();
  redefine(database, "order", "(id INTEGER PRIMARY KEY, customer_id INT, note TEXT, n INT)", ALL);
  assert.deepEqual(await database.rows("SELECT * FROM sqlite_sequence"), []);
});

Deno.test("a definition that existing rows violate is rejected and changes nothing", async () => {
  const database = await openShop();
  database.execute(`UPDATE "order" SET note = NULL WHERE id = 7`);
  const before = await database.rows("SELECT * FROM sqlite_schema");
  const cases: Record<string, [string, readonly ColumnSource[], number]> = {
    "NOT NULL": [`${COLUMNS} VARCHAR(20) NOT NULL, n INT`, ALL, 1299],
    "NOT NULL in a copy": [`${COLUMNS} VARCHAR(20) NOT NULL, n TEXT`, ALL, 1299],
    "CHECK": [`${COLUMNS} VARCHAR(20), n INT CHECK (n <> 9)`, ALL, 275],
    "a foreign key": [`${COLUMNS} VARCHAR(20), n INT REFERENCES customer(id)`, ALL, 787],
    "a foreign key in a copy": [`${COLUMNS} VARCHAR(20), n TEXT REFERENCES customer(id)`, ALL, 787],
    "a key that others refer to": ["id TEXT, note TEXT", same("id", "note"), 1],
    "a column of a view": ["id INTEGER PRIMARY KEY AUTOINCREMENT, n INT", same("id", "n"), 1],
    "a second table": [`${COLUMNS} VARCHAR(20), n INT); CREATE TABLE extra (a INT`, ALL, -1],
  };
  for (const [name, [columns, sources, code]] of Object.entries(cases)) {
    const error = errorOf(() => redefine(database, "order", `(${columns})`, sources));
    assert.equal(error.details.sqlite_code ?? -1, code, `${name}: ${error.message}`);
    assert.deepEqual(await database.rows("SELECT * FROM sqlite_schema"), before, name);
  }
  await assertIntact(database);
  // A client with foreign keys off may insert the referenced rows later.
  redefine(database, "order", `(${COLUMNS} VARCHAR(20), n INT REFERENCES customer(id))`, ALL, {
    foreignKeys: false,
  });
  assert.equal((await database.rows("PRAGMA foreign_key_check")).length, 4988);
});

Deno.test("only a valid definition of a user table is accepted", async () => {
  const database = await openShop();
  database.execute("INSERT INTO log VALUES ('x')", [], { idempotencyKey: "key" });
  for (
    const table of ["sqlite_walraft_idempotency", "sqlite_schema", "sqlite_sequence", "large", "nowhere"]
  ) {
    assert.match(errorOf(() => redefine(database, table, "(a)", [])).code, REJECTED, table);
  }
  for (const definition of ["AS SELECT * FROM sqlite_walraft_idempotency", "", "(a) STRICT, b"]) {
    assert.match(errorOf(() => redefine(database, "log", definition, [])).code, REJECTED, definition);
  }
  for (const json of ["", "{}", "[1]", '[["a"]]', '[["a",null,{}]]']) {
    assert.match(
      errorOf(() => change(database, REDEFINE_TABLE, ["log", "(text TEXT)", json])).code,
      REJECTED,
      json,
    );
  }
  assert.deepEqual(await database.rows("SELECT * FROM log"), [["x"]]);
  await assertIntact(database);
});

Deno.test("an index can be renamed", async () => {
  const database = await openShop();
  assert.ok(change(database, RENAME_INDEX, ["ORDER.note", 'a "new" name']) < 4);
  const named = `SELECT sql FROM sqlite_schema WHERE name = 'a "new" name'`;
  assert.deepEqual(await database.rows(named), [['CREATE INDEX "a ""new"" name" ON "order"(note DESC)']]);
  await assertIntact(database);
  database.execute('DROP INDEX "a ""new"" name"');
  for (const names of [["nothing", "b"], ["order", "b"], ["a"]]) {
    assert.match(errorOf(() => change(database, RENAME_INDEX, names)).code, REJECTED, String(names));
  }
});

Deno.test("an index can be renamed however its name is quoted, but not to a name that SQLite cannot parse", async () => {
  const database = await openShop();
  const names = { "short/* why */": "short", "with\u00a0space ": "with\u00a0space", '"quoted"': "quoted" };
  for (const [text, name] of Object.entries(names)) {
    database.execute(`CREATE INDEX ${text}ON log(text)`);
    change(database, RENAME_INDEX, [name, `new ${name}`]);
    await assertIntact(database);
    assert.match(errorOf(() => change(database, RENAME_INDEX, [`new ${name}`, "a\0b"])).code, REJECTED);
    await assertIntact(database);
    database.execute(`DROP INDEX "new ${name}"`);
  }
});

Deno.test("a trigger that spells its table name in uppercase survives a table copy", async () => {
  const database = await openShop();
  database.batch([
    "CREATE INDEX by_text ON LOG(text)",
    "CREATE TRIGGER counted AFTER INSERT ON LOG BEGIN UPDATE customer SET name = new.text; END",
  ]);
  redefine(database, "log", "(n INT, text TEXT)", same("text"));
  database.execute("INSERT INTO log(text) VALUES ('x')");
  assert.deepEqual(await database.rows("SELECT DISTINCT name FROM customer"), [["x"]]);
  const indexes = "SELECT name FROM sqlite_schema WHERE name = 'by_text'";
  assert.deepEqual(await database.rows(indexes), [["by_text"]]);
});
