import assert from "node:assert/strict";
import { batchJob, codeOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { NodeError } from "../../base/errors.ts";
import type { WriteJob } from "./writer_session.ts";

const SCHEMA = [
  "CREATE TABLE city(id INTEGER PRIMARY KEY AUTOINCREMENT, name UNIQUE, people INT CHECK (people >= 0))",
  "CREATE TABLE house(id INTEGER PRIMARY KEY, city REFERENCES city ON DELETE CASCADE)",
  "CREATE TABLE street(name TEXT PRIMARY KEY, city REFERENCES city DEFERRABLE INITIALLY DEFERRED) WITHOUT ROWID",
  "CREATE TABLE log(text)",
  "CREATE TRIGGER gone AFTER DELETE ON city BEGIN INSERT INTO log VALUES (old.name); END",
  "CREATE TABLE note(text)",
  "CREATE TRIGGER cleaned AFTER INSERT ON note WHEN new.text = 'clean' BEGIN DELETE FROM log; END",
  "INSERT INTO city(name, people) VALUES ('Oslo', 700), ('Bergen', 290), ('Moss', 50)",
  "INSERT INTO house(city) VALUES (1), (1), (2)",
  "INSERT INTO log VALUES ('a'), ('b')",
];

async function open(options: ConstructorParameters<typeof SqlDatabase>[0] = {}): Promise<SqlDatabase> {
  const database = await SqlDatabase.open(options);
  database.batch(SCHEMA);
  return database;
}

/** Returns the response of a dry run, and asserts that it produced no log entry. */
function dry(database: SqlDatabase, write: WriteJob): Record<string, unknown> {
  const { tip } = database.pages;
  const fields = database.run({ ...write, isDry: true });
  assert.equal(database.pages.tip, tip, "A dry run was logged");
  return fields;
}

function wouldChange(database: SqlDatabase, write: WriteJob): string {
  const tables = dry(database, write).would_change as Record<string, unknown>[];
  return tables.map(({ table, added, changed, removed }) => `${table} +${added} ~${changed} -${removed}`)
    .join(", ");
}

Deno.test("a dry run counts rows per table, including rows changed by triggers and foreign keys", async () => {
  const database = await open();
  const cases = [
    ["INSERT INTO city(name) VALUES ('Voss'), ('Hamar')", "city +2 ~0 -0"],
    ["UPDATE city SET people = 0 WHERE id < 3", "city +0 ~2 -0"],
    ["DELETE FROM city WHERE id = 1", "city +0 ~0 -1, house +0 ~0 -2, log +1 ~0 -0"],
    ["REPLACE INTO house(id, city) VALUES (1, 2)", "house +1 ~0 -1"],
    ["INSERT INTO street VALUES ('a', 1)", "street +1 ~0 -0"],
    ["DELETE FROM log", "log +0 ~0 -2"],
    ["INSERT INTO note VALUES ('clean')", "note +1 ~0 -0, log +0 ~0 -2"],
    ["INSERT INTO log SELECT text FROM log", "log +2 ~0 -0"],
    ["INSERT INTO note SELECT * FROM log", "note +2 ~0 -0"],
    ["UPDATE city SET people = 0 WHERE id = 99", ""],
    ["SELECT 1", ""],
    ["CREATE TABLE t AS SELECT * FROM city", "sqlite_schema +1 ~0 -0"],
    ["DROP TABLE log", "log +0 ~0 -2, sqlite_schema +0 ~0 -1"],
    ["DROP TABLE house", "house +0 ~0 -3, sqlite_schema +0 ~0 -1"],
    ["ALTER TABLE house ADD COLUMN color", "sqlite_schema +0 ~1 -0"],
    ["PRAGMA user_version = 7", ""],
  ] as const;
  // Run each case twice to cover cached statements.
  for (const [sql, expected] of [...cases, ...cases]) {
    assert.equal(wouldChange(database, job(sql)), expected, sql);
    database.execute("UPDATE city SET people = people WHERE id = 1");
  }
  assert.deepEqual(await database.rows("SELECT count(*) FROM log"), [[2]]);
  assert.deepEqual(await database.rows("PRAGMA user_version"), [[0]]);
});

Deno.test("a dry run returns the same response as the real write and does not affect it", async () => {
  const [database, other] = [await open(), await open()];
  const returning = "INSERT INTO city(name) VALUES ('Voss') RETURNING id, name";
  const first = dry(database, job(returning));
  const { would_change: _, ...response } = first;
  assert.deepEqual(response, other.execute(returning));
  assert.deepEqual(dry(database, job(returning)), first);
  // The AUTOINCREMENT value that the dry run used is available again.
  assert.deepEqual(database.execute(returning), response);
  const state = "SELECT last_insert_rowid() AS id, changes() AS n";
  const client = { foreignKeys: true, lastInsertRowid: 0, changes: 0 };
  assert.deepEqual(database.execute(state, [], { client }).rows, other.execute(state, [], { client }).rows);
});

Deno.test("a dry run covers a whole batch, including schema changes", async () => {
  const database = await open();
  const batch = batchJob([
    "CREATE TABLE t(a)",
    "INSERT INTO t VALUES (1), (2)",
    "DELETE FROM t WHERE a = 1",
    "INSERT INTO city(name) VALUES ('Voss') RETURNING id",
  ]);
  const { results, would_change: tables } = dry(database, batch) as {
    results: unknown[];
    would_change: unknown[];
  };
  assert.equal(results.length, 4);
  assert.deepEqual(tables, [
    { table: "t", added: 2, changed: 0, removed: 1 },
    { table: "city", added: 1, changed: 0, removed: 0 },
    { table: "sqlite_schema", added: 1, changed: 0, removed: 0 },
  ]);
  assert.equal(codeOf(() => database.execute("INSERT INTO t VALUES (1)")), "sql_error");
  database.execute("CREATE TABLE t(b)");
  assert.deepEqual(database.execute("INSERT INTO t(b) VALUES (1) RETURNING b").rows, [[1]]);
});

Deno.test("a dry run fails as the real write would, including at commit", async () => {
  const database = await open({ limits: { transactionBytesMax: 1024 * 1024 } });
  const failures = [
    ["INSERT INTO city(name) VALUES ('Oslo')", "constraint_failed"],
    ["UPDATE city SET people = -1 WHERE id = 1", "constraint_failed"],
    ["INSERT INTO street VALUES ('a', 99)", "constraint_failed"],
    ["INSERT INTO nowhere VALUES (1)", "sql_error"],
    ["INSERT INTO log VALUES (zeroblob(2000000))", "transaction_too_large"],
    ["VACUUM", "statement_refused"],
    ["BEGIN", "statement_refused"],
  ] as const;
  for (const [sql, code] of failures) {
    const error = await Promise.try(() => dry(database, job(sql))).catch((error: NodeError) => error);
    assert.equal((error as NodeError).code, code, sql);
  }
  database.writer.limitSize(database.pages.pageSize * 12);
  assert.equal(
    codeOf(() => dry(database, job("INSERT INTO log VALUES (zeroblob(100000))"))),
    "database_full",
  );
  assert.equal(wouldChange(database, job("DELETE FROM log")), "log +0 ~0 -2");
});

Deno.test("a dry run does not consume an idempotency key, and replays the response for a used one", async () => {
  const database = await open();
  const write = { ...job("INSERT INTO city(name) VALUES ('Voss')"), idempotencyKey: "k" };
  assert.equal(wouldChange(database, write), "city +1 ~0 -0");
  assert.equal(database.runBatch([write]).results.every((result) => result.ok && !result.replayed), true);
  const [again] = database.runBatch([{ ...write, isDry: true }]).results;
  assert.ok(again?.ok && again.replayed);
  assert.equal(
    codeOf(() => dry(database, { ...job("SELECT 1"), idempotencyKey: "k" })),
    "idempotency_mismatch",
  );
});

Deno.test("dry runs do not affect real writes in the same batch", async () => {
  const database = await open();
  const insert = job("INSERT INTO log VALUES ('x')");
  const jobs = [insert, { ...job("DELETE FROM log"), isDry: true }, insert, {
    ...job("DROP TABLE log"),
    isDry: true,
  }, insert];
  const { results } = database.runBatch(jobs);
  assert.deepEqual(results.map((result) => result.ok && result.wrote), [true, false, true, false, true]);
  assert.deepEqual(await database.rows("SELECT count(*) FROM log"), [[5]]);
});

Deno.test("a dry run works on an engine that cannot count rows", async () => {
  const database = await open({ engine: "wa-sqlite" });
  assert.deepEqual(dry(database, job("DELETE FROM log")), { changes: 2, last_insert_rowid: 0 });
  assert.deepEqual(await database.rows("SELECT count(*) FROM log"), [[2]]);
});

Deno.test("a dry run of a procedure does not count its failed statements", async () => {
  const database = await open();
  await database.writer.prepareCalls();
  const code = `function walraft(name, input) {
    if (name === "") return '={"contract":1,"procedures":["move"]}';
    walraftAsk("INSERT INTO city(name) VALUES ('Voss')", "[]");
    const refused = walraftAsk("INSERT INTO city(name) VALUES ('Odda'), ('Voss')", "[]");
    return "=" + JSON.stringify("error" in JSON.parse(refused));
  }`;
  const deploy = job("CALL modules.deploy(?)", [JSON.stringify({ name: "town", hash: "h", code })]);
  assert.match(wouldChange(database, deploy), /^sqlite_walraft_modules \+1 ~0 -0/);
  database.run(deploy);
  const move = job("CALL town.move()");
  assert.equal(wouldChange(database, move), "city +1 ~0 -0");
  assert.deepEqual(dry(database, move).rows, [["true", null]]);
  assert.deepEqual(await database.rows("SELECT count(*) FROM city"), [[3]]);
});

/** Each dry run is checked against the real write that follows it. */
Deno.test("a dry run predicts the real outcome of random batches", async () => {
  const random = new SeededRandom(11);
  const database = await open();
  const count = async (): Promise<number[]> => {
    const tables = ["city", "house", "street", "log", "note"];
    const [row] = await database.rows(
      `SELECT ${tables.map((table) => `(SELECT count(*) FROM ${table})`).join()}`,
    );
    return row as number[];
  };
  const draw = (): string => {
    const [id, name] = [random.integer(1, 9), `'n${random.integer(1, 12)}'`];
    return random.pick([
      `INSERT INTO city(name, people) VALUES (${name}, ${id})`,
      `INSERT OR REPLACE INTO city(id, name) VALUES (${id}, ${name})`,
      `INSERT INTO house(city) SELECT id FROM city WHERE id <= ${id}`,
      `INSERT INTO street VALUES (${name}, ${id}) ON CONFLICT DO UPDATE SET city = excluded.city`,
      `UPDATE OR REPLACE city SET name = ${name} WHERE id = ${id}`,
      `DELETE FROM city WHERE id = ${id}`,
      `DELETE FROM house`,
      `INSERT INTO note VALUES (${random.pick(["'clean'", "'dust'"])})`,
    ]);
  };
  let done = 0;
  for (let run = 0; run < 150; run++) {
    const batch = batchJob(Array.from({ length: random.integer(1, 4) }, draw));
    const before = await count();
    const [first] = database.runBatch([{ ...batch, isDry: true }]).results;
    assert.deepEqual(await count(), before);
    const [second] = database.runBatch([batch]).results;
    if (first?.ok !== true || second?.ok !== true) {
      assert.deepEqual(first, second);
      continue;
    }
    done += 1;
    const { would_change: tables, ...response } = JSON.parse(
      `{${new TextDecoder().decode(first.fields.bytes)}}`,
    );
    assert.deepEqual(response, JSON.parse(`{${new TextDecoder().decode(second.fields.bytes)}}`));
    const after = await count();
    for (const [i, table] of ["city", "house", "street", "log", "note"].entries()) {
      const { added = 0, removed = 0 } = tables.find((each: { table: string }) => each.table === table) ?? {};
      assert.equal(added - removed, after[i]! - before[i]!, `${table}: ${JSON.stringify(batch.statements)}`);
    }
  }
  assert.ok(done > 50, `Only ${done} batches succeeded`);
});

Deno.test("a commit that fails after a dry run is reported (promise 5)", async () => {
  const database = await open({ limits: { transactionBytesMax: 100_000 } });
  dry(database, job("DELETE FROM log"));
  assert.throws(() => database.batch(["INSERT INTO log VALUES (zeroblob(200000))"]), {
    code: "transaction_too_large",
  });
  assert.throws(() => database.batch(["INSERT INTO street VALUES ('a', 99)"]), { code: "constraint_failed" });
});
