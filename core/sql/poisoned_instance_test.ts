import assert from "node:assert/strict";
import { batchJob, errorOf, job, queryJson, SqlDatabase } from "../../tests/support/sql_database.ts";
import { ENGINE_NAMES } from "./engine.ts";
import { DEFAULT_SESSION_LIMITS } from "./session_limits.ts";
import { SqlSession } from "./sql_session.ts";
import { ViewFiles } from "./view_files.ts";
import { loadEngineModule } from "./wasm/load_engine.ts";
import { TemporarySpace } from "./temporary_file.ts";

/**
 * An expression that overflows the stack in SQLite's compiler. About 4,000 terms suffice on a fresh instance;
 * 20,000 suffice even after JIT optimization. The tests disable the depth check so that the overflow occurs.
 */
const POISON = `SELECT 1${"+1".repeat(20_000)}`;
/**
 * Disables the depth check in `expression_depth.ts`, so that a deep expression crashes wa-sqlite. The
 * sqlite-wasm build has its own limit and does not crash.
 */
const UNCHECKED = { expressionDepthMax: Infinity };

Deno.test("an overly deep expression is rejected before compilation, and the error names the limit", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t(a)");
  const expression = `SELECT 1${"+1".repeat(4_000)}`;
  const reader = await database.openReader();
  for (const call of [() => database.execute(expression), () => queryJson(reader, expression, [], 1)]) {
    const error = errorOf(call);
    assert.equal(error.code, "sql_error");
    assert.deepEqual(error.details.limit, { name: "expression_depth", value: 1_000 });
  }
  assert.deepEqual([database.writer.isDead, reader.isDead], [false, false]);
  assert.deepEqual(queryJson(reader, `SELECT 1${"+1".repeat(999)}`, [], 1).rows, [[1_000]]);
});

Deno.test("a writer that overflows its stack mid-batch delivers no pages, and a new writer recovers (promise 7)", async () => {
  const database = await SqlDatabase.open({ limits: UNCHECKED, engine: "wa-sqlite" });
  database.execute("CREATE TABLE t(a INTEGER PRIMARY KEY)");
  database.execute("INSERT INTO t VALUES (1)");
  const before = database.pages.toFile(database.pages.tip);

  const batch = database.runBatch([
    job("INSERT INTO t VALUES (2)"),
    job(POISON),
    job("INSERT INTO t VALUES (3)"),
  ]);
  assert.equal(database.writer.isDead, true);
  assert.equal(batch.diedAt, 1);
  assert.deepEqual(batch.pages, []);
  assert.deepEqual(
    batch.results.map((result) => result.ok ? "ok" : result.error.code),
    ["engine_failed", "sql_error", "engine_failed"],
  );

  await database.reopenWriter();
  assert.deepEqual(database.pages.toFile(database.pages.tip), before);
  assert.deepEqual(database.execute("SELECT count(*) FROM t").rows, [[1]]);
  database.runBatch([job("INSERT INTO t VALUES (2)"), job("INSERT INTO t VALUES (3)")]);
  assert.deepEqual(await database.rows("SELECT a FROM t"), [[1], [2], [3]]);
  assert.deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
});

Deno.test("a writer that overflows its stack mid-transaction stays dead", async () => {
  const database = await SqlDatabase.open({ limits: UNCHECKED, engine: "wa-sqlite" });
  database.execute("CREATE TABLE t(a INTEGER PRIMARY KEY)");
  const batch = database.runBatch([batchJob(["INSERT INTO t VALUES (2)", POISON])]);
  assert.equal(batch.diedAt, 0);
  const later = database.runBatch([job("INSERT INTO t VALUES (4)")]);
  assert.deepEqual([later.diedAt, later.pages.length, later.results[0]!.ok], [0, 0, false]);
  database.writer.close();
});

Deno.test("a stack overflow kills one reader but not another on the same source (promise 7)", async () => {
  const database = await SqlDatabase.open({ limits: UNCHECKED, engine: "wa-sqlite" });
  database.execute("CREATE TABLE t(a)");
  const [reader, other] = [await database.openReader(), await database.openReader()];
  assert.equal(errorOf(() => queryJson(reader, POISON, [], 1)).code, "sql_error");
  assert.equal(reader.isDead, true);
  assert.throws(() => queryJson(reader, "SELECT 1", [], 1), /dead/);
  assert.deepEqual(queryJson(other, "SELECT count(*) FROM t", [], 1).rows, [[0]]);
  reader.close();
});

Deno.test("an expression made too deep by nested views kills only its own instance (promise 7)", async () => {
  const database = await SqlDatabase.open();
  database.execute("CREATE TABLE t(a)");
  const levels = Array.from({ length: 6 }, (_, level) => {
    const from = level === 0 ? "t" : `v${level - 1}`;
    return `CREATE VIEW v${level} AS SELECT a${"+1".repeat(990)} AS a FROM ${from}`;
  });
  database.batch(levels);
  const reader = await database.openReader();
  const error = errorOf(() => queryJson(reader, "SELECT * FROM v5", [], database.pages.tip));
  assert.equal(error.code, "sql_error");
  assert.equal(database.execute("INSERT INTO t VALUES (1)").changes, 1);
});

Deno.test("a chain of common table expressions that cannot be compiled is reported as too deep", async () => {
  const steps = Array.from({ length: 10_000 }, (_, step) => `c${step + 1} AS (SELECT a FROM c${step})`);
  const chain = `WITH c0 AS (SELECT 1 AS a), ${steps} SELECT * FROM c${steps.length}`;
  for (const engine of ENGINE_NAMES) {
    const database = await SqlDatabase.open({ engine });
    await assert.rejects(database.rows(chain), { code: "sql_error", message: /nested too deep/ });
  }
});

Deno.test("every kind of deep nesting causes an error without killing the instance", async () => {
  const database = await SqlDatabase.open();
  const reader = await database.openReader();
  const repeat = (before: string, middle: string, after: string, times = 3_000) =>
    `SELECT ${before.repeat(times)}${middle}${after.repeat(times)}`;
  const texts = [
    repeat("(", "1", ")"),
    repeat("NOT ", "1", ""),
    repeat("- ", "1", ""),
    repeat("abs(", "1", ")"),
  ];
  texts.push(
    repeat("(SELECT ", "1", ")"),
    repeat("CASE WHEN 1 THEN ", "1", " END"),
    `SELECT 1${" UNION SELECT 1".repeat(900)}`,
  );
  texts.push(
    `SELECT '${"a".repeat(30_000)}' LIKE '${"%a".repeat(20_000)}'`,
    `SELECT json('${"[".repeat(5_000)}')`,
  );
  for (const text of texts) {
    assert.equal(errorOf(() => queryJson(reader, text)).code, "sql_error", text.slice(0, 60));
  }
  assert.equal(reader.isDead, false);
});

Deno.test("a failure in a nested guard reports its own cause (promise 7)", async () => {
  const { pages, clock, random } = await SqlDatabase.open();
  const fileSystem = new ViewFiles(pages.source(), new TemporarySpace(0));
  fileSystem.moveTo(0);
  const cancel = { isCancelled: () => false };
  const options = { module: loadEngineModule(), clock, random, cancel, limits: DEFAULT_SESSION_LIMITS };
  const session = await SqlSession.open({ ...options, fileSystem }, "read_only");
  const trap = (): never => {
    throw new RangeError("the trap");
  };
  const error = errorOf(() =>
    session.guard(() => session.use({ sql: "SELECT 1" }, () => session.guard(trap)))
  );
  assert.match(error.message, /RangeError: the trap/);
});
