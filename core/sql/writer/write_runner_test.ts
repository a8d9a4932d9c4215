import { deepEqual, equal, throws } from "node:assert/strict";
import { batchJob, codeOf, errorOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import type { SessionLimits } from "../session_limits.ts";

const KEY = { idempotencyKey: "key" } as const;
const INSERT = "INSERT INTO t VALUES (1)";

async function open(limits: Partial<SessionLimits> = {}): Promise<SqlDatabase> {
  const database = await SqlDatabase.open({ limits });
  database.batch([
    "CREATE TABLE t (a PRIMARY KEY)",
    "CREATE TABLE child (a REFERENCES t DEFERRABLE INITIALLY DEFERRED)",
  ]);
  return database;
}

/** Runs a statement and rolls it back, and returns it as a concurrent transaction would have recorded it. */
function record({ writer }: SqlDatabase, sql: string) {
  const statement = { sql, parameters: [] };
  writer.beginTransaction();
  const { bytes, outcome } = writer.runInTransaction({ ...job(sql), statement }, 5_000);
  writer.rollBackTransaction();
  const expected = { size: bytes.length, bytes: bytes.slice(), counters: outcome };
  const counters = { changes: 0, lastInsertRowid: 0 };
  return {
    ...statement,
    recorded: { format: "json", rowShape: "arrays", wallMs: 5_000, counters, expected },
  } as const;
}

Deno.test("a transaction's key is stored only with its commit, and prevents a second one (promise 5)", async () => {
  const database = await open();
  database.inside("SELECT 1");
  database.commitTransaction(KEY);
  database.inside("INSERT INTO child VALUES (1)");
  equal(codeOf(() => database.commitTransaction(KEY)), "constraint_failed");
  database.inside(INSERT);
  database.commitTransaction(KEY);
  database.inside("INSERT INTO child VALUES (1)");
  equal(codeOf(() => database.commitTransaction(KEY)), "idempotency_mismatch");
  deepEqual(await database.rows("SELECT * FROM child"), [[1]]);
});

Deno.test("a keyed commit over the size limit reports that limit, and leaves its key unused", async () => {
  const database = await open({ transactionBytesMax: 65_536 });
  database.inside("INSERT INTO t VALUES (zeroblob(100000))");
  equal(errorOf(() => database.commitTransaction(KEY)).details.limit?.name, "transaction_bytes");
  database.inside(INSERT);
  database.commitTransaction(KEY);
  deepEqual(await database.rows("SELECT * FROM t"), [[1]]);
});

Deno.test("an inline session does not create the key table", async () => {
  const database = await open();
  await database.reopenWriter(undefined, true);
  database.inside(INSERT);
  throws(() => database.commitTransaction(KEY), /An executor must/);
});

Deno.test("a journal commits once, with its recorded time, and only if its results still hold", async () => {
  const database = await open();
  const commit = (entry: ReturnType<typeof record>, key = {}) =>
    database.run({ ...batchJob([]), statements: [entry], ...key });
  const stale = record(database, "DELETE FROM t");
  commit(record(database, "INSERT INTO t VALUES (unixepoch())"));
  const add = record(database, "UPDATE t SET a = a + 1");
  commit(add, KEY);
  equal(codeOf(() => commit(add, KEY)), "idempotency_mismatch");
  equal(codeOf(() => commit(stale)), "transaction_conflict");
  equal(codeOf(() => database.inside(add, stale)), "transaction_conflict");
  equal(database.writer.hasTransaction, false);
  deepEqual(database.execute("SELECT a, unixepoch() <> 5 FROM t").rows, [[6, 1]]);
});

Deno.test("a statement that fails in a transaction keeps only what SQLite would keep", async () => {
  const database = await open({ resultRowsMax: 1 });
  database.inside(INSERT);
  equal(codeOf(() => database.inside("VACUUM")), "statement_refused");
  equal(codeOf(() => database.inside("INSERT INTO t VALUES (2), (3) RETURNING a")), "result_too_large");
  equal(
    codeOf(() => database.inside("INSERT OR FAIL INTO t VALUES (4), (1) RETURNING a")),
    "constraint_failed",
  );
  database.writer.runInTransaction({
    ...job(""),
    statement: { sql: "DELETE FROM t", parameters: [] },
    isDescribed: true,
  });
  deepEqual(database.inside("SELECT group_concat(a) FROM t").rows, [["1,4"]]);
  equal(
    codeOf(() => database.inside("INSERT OR ROLLBACK INTO t VALUES (1) RETURNING a")),
    "constraint_failed",
  );
  equal(database.writer.hasTransaction, false);
});

Deno.test("only a failed write of a client that keeps counters reports them", async () => {
  const database = await open();
  const countersOf = (work: () => unknown) => errorOf(work).details.counters;
  equal(countersOf(() => database.batch([INSERT, INSERT])), undefined);
  equal(countersOf(() => database.execute("SELECT json('{')")), undefined);
  const partial = "INSERT OR FAIL INTO t VALUES (1), (2), (1)";
  deepEqual(countersOf(() => database.execute(partial)), { changes: 0, rowid: "2" });
  database.writer.beginTransaction({ foreignKeys: true, lastInsertRowid: 0, totalChanges: 10 });
  deepEqual(countersOf(() => database.inside(partial)), { changes: 2, rowid: "2", total: 12 });
});

Deno.test("a failed page read discards the whole batch, and identifies its request (promise 7)", async () => {
  const failing = "INSERT INTO t SELECT * FROM cold";
  for (const request of [job(failing), batchJob([failing]), { ...job(`${failing} RETURNING a`), ...KEY }]) {
    const database = await open();
    database.execute("CREATE TABLE cold AS SELECT 2");
    await database.reopenWriter();
    const { pages } = database;
    const pageAt = pages.pageAt.bind(pages);
    pages.pageAt = (page, index) => {
      if (page === pages.pageCountAt(pages.tip)) throw new Error("the disk failed");
      return pageAt(page, index);
    };
    const batch = database.runBatch([job(INSERT), request, job("SELECT 1")]);
    deepEqual(
      [batch.diedAt, batch.pages, database.writer.isDead, database.writer.hasTransaction],
      [1, [], true, false],
    );
    deepEqual(
      batch.results.map((each) => each.ok || [each.error.code, /disk failed/.test(each.error.message)]),
      [false, true, false].map((isCulprit) => ["engine_failed", isCulprit]),
    );
  }
});

Deno.test("a batch skips requests that are late or follow large responses, and stops at a withheld error", async () => {
  const database = await open({ resultBytesMax: 1_000 });
  const large = job("SELECT hex(zeroblob(300))");
  const { results } = database.runBatch([{ ...job(INSERT), runMsMax: 0 }, large, large, job(INSERT)]);
  deepEqual(results.map((each) => each.ok || each.error.code), ["timeout", true, true, "queue_full"]);
  const stopped = database.writer.runBatch(
    [job("SELECT 1"), job("SELECT missing"), job(INSERT)],
    9,
    () => false,
  );
  deepEqual([stopped.results.length, stopped.pages], [1, []]);
});

Deno.test("a failed statement runs only once", async () => {
  let runs = 0;
  const database = await SqlDatabase.open({
    functions: new Map([["walraft_count", { isDeterministic: false, place: "executor", run: () => ++runs }]]),
  });
  const sql = "SELECT json('{' || walraft_count())";
  throws(() => database.execute(sql), /JSON/);
  throws(() => database.batch([sql]), /JSON/);
  equal(runs, 2);
});

Deno.test("the setting for concurrent transactions is stored only with its transaction", async () => {
  const database = await open();
  const on = "PRAGMA concurrent_transactions = ON";
  throws(() => database.batch([on, INSERT, INSERT]), /UNIQUE/);
  deepEqual(await database.rows("PRAGMA concurrent_transactions"), [[0]]);
  database.execute(on);
  deepEqual(await database.rows("PRAGMA concurrent_transactions"), [[1]]);
});
