import assert from "node:assert/strict";
import { errorOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "../engine.ts";

const SCHEMA = [
  "CREATE TABLE j(id INTEGER PRIMARY KEY, r REAL, b, g TEXT AS (json_array(r)))",
  "CREATE INDEX \"on an 'expression'\" ON j(json_object('r', r))",
  "CREATE INDEX partial ON j(b) WHERE b LIKE 'a%'",
  "CREATE INDEX generated ON j(g)",
  "CREATE INDEX plain ON j(r)",
  "INSERT INTO j(r, b) VALUES (524070.74581621727, x'616263'), (0.1 + 0.2, x'61'), (1e300 / 7, x'6161'), (0.5, 'abc')",
];
const REMOVE = "DELETE FROM j WHERE id = 1";

/**
 * Writes a database with one SQLite build and opens it with the other. The size limit is lowered so that the
 * indexes are not rebuilt before the first write.
 */
async function open(): Promise<SqlDatabase> {
  const database = await SqlDatabase.open({ engine: "wa-sqlite", limits: { reindexedAtOnceBytesMax: 0 } });
  for (const sql of SCHEMA) database.execute(sql);
  await database.reopenWriter("sqlite-wasm");
  assert.notDeepEqual(problems(database), [["ok"]], "the builds differ");
  return database;
}

const problems = (database: SqlDatabase) => database.execute("PRAGMA integrity_check").rows;

Deno.test("rows indexed by another SQLite build can be changed, and all indexes are valid afterward", async () => {
  for (const write of [job(REMOVE), { ...job(REMOVE), idempotencyKey: "k" }]) {
    const database = await open();
    assert.equal(database.run(write).changes, 1);
    assert.deepEqual(problems(database), [["ok"]]);
  }
  const database = await open();
  database.batch(["INSERT INTO j(r) VALUES (7)", "UPDATE j SET r = r * 3, b = 'a'", REMOVE]);
  assert.deepEqual(problems(database), [["ok"]]);
  assert.deepEqual(database.execute("SELECT count(*), sum(b LIKE 'a%'), sum(r = 21) FROM j").rows, [[
    4,
    4,
    1,
  ]]);
});

Deno.test("a batch that is rerun after reindexing starts with its original foreign key setting and last rowid", async () => {
  const database = await open();
  database.batch([
    "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
    "CREATE TABLE child(p REFERENCES parent)",
    "INSERT INTO parent VALUES (1)",
    "INSERT INTO child VALUES (1)",
  ]);
  const error = errorOf(() => database.batch(["PRAGMA foreign_keys = OFF", "DELETE FROM parent", REMOVE]));
  assert.equal(error.code, "constraint_failed");
  const other = await open();
  const [first] = other.batch([
    "SELECT nullif(last_insert_rowid(), 0)",
    "INSERT INTO j(r) VALUES (7)",
    REMOVE,
  ]);
  assert.deepEqual(first?.rows, [[null]]);
});

Deno.test("a transaction that hits an outdated index is rolled back, and REINDEX fixes the index", async () => {
  const database = await open();
  const { writer } = database;
  const run = (sql: string) =>
    writer.runInTransaction({
      statement: { sql, parameters: [] },
      format: "json",
      rowShape: "arrays",
      runMsMax: 1_000,
    });
  writer.beginTransaction();
  run("INSERT INTO j(r) VALUES (7)");
  assert.match(errorOf(() => run("UPDATE j SET r = r * 3, b = 'x'")).message, /Run REINDEX, then try again/);
  assert.equal(writer.hasTransaction, false);
  assert.deepEqual(database.execute("SELECT count(*), sum(r = 1.5) FROM j").rows, [[4, 0]]);
  database.execute("REINDEX");
  assert.deepEqual(problems(database), [["ok"]]);
});

for (const [engine, other] of [ENGINE_NAMES, ENGINE_NAMES.toReversed()]) {
  Deno.test(`a small database written by ${engine} is reindexed once by ${other}, on the first write`, async () => {
    const database = await SqlDatabase.open({ engine: engine! });
    for (const sql of [...SCHEMA, "PRAGMA user_version = 7"]) database.execute(sql);
    await database.reopenWriter(other);
    const { pages } = database.runBatch([job("SELECT 1")]);
    assert.ok(pages.length > 1);
    assert.deepEqual(problems(database), [["ok"]]);
    assert.deepEqual(database.execute("PRAGMA user_version").rows, [[7]]);
    await database.reopenWriter(other);
    assert.deepEqual(database.runBatch([job("SELECT 1")]).pages, []);
  });
}

Deno.test("a small database is reindexed in the first interactive transaction that commits", async () => {
  const database = await SqlDatabase.open({ engine: "wa-sqlite" });
  for (const sql of SCHEMA) database.execute(sql);
  await database.reopenWriter("sqlite-wasm");
  const { writer, pages } = database;
  writer.beginTransaction();
  writer.rollBackTransaction();
  writer.beginTransaction();
  writer.runInTransaction({
    statement: { sql: "CREATE TABLE other(x)", parameters: [] },
    format: "json",
    rowShape: "arrays",
    runMsMax: 1_000,
  });
  const changed = writer.commitTransaction(1);
  pages.append(pages.tip + 1, changed.pages, changed.pageCount);
  // Page 1 now records the new version, so later sessions would not reindex.
  await database.reopenWriter("sqlite-wasm");
  assert.deepEqual(problems(database), [["ok"]]);
});

Deno.test("an inline session defers writes until another session has reindexed a small database", async () => {
  const database = await SqlDatabase.open({ engine: "wa-sqlite" });
  const write = [job("INSERT INTO j(b) VALUES (zeroblob(9000))")];
  for (const sql of SCHEMA) database.execute(sql);
  await database.reopenWriter("sqlite-wasm", true);
  assert.deepEqual(database.runBatch(write).results, []);
  await database.reopenWriter("sqlite-wasm");
  assert.equal(database.runBatch(write).results.length, 1);
  await database.reopenWriter("sqlite-wasm", true);
  assert.equal(database.runBatch(write).results.length, 1);
  assert.deepEqual(problems(database), [["ok"]]);
});

Deno.test("an inline session begins no transaction while indexes are outdated", async () => {
  for (const schema of [SCHEMA, SCHEMA.slice(0, 1)]) {
    const database = await SqlDatabase.open({ engine: "wa-sqlite" });
    database.batch(schema);
    await database.reopenWriter("sqlite-wasm", true);
    if (schema === SCHEMA) assert.throws(() => database.inside(REMOVE), /An executor must rebuild/);
    else assert.equal(database.inside(REMOVE).changes, 0);
  }
});
