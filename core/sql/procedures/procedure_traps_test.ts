/** Tests that a session survives misbehaving user procedures. */
import assert from "node:assert/strict";
import { sessionDatabase } from "../../../net/client/procedures/session_database.ts";
import { bundleModule } from "../../../net/cli/procedures/bundle_module.ts";
import { LIMITS } from "../../base/limits.ts";
import { errorOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { packCode, unpackCode } from "./packed_code.ts";
import { moduleText } from "../../../tests/support/module_text.ts";
import { callModule, deployModule } from "../../../tests/support/script_module.ts";

const UNCHECKED = { expressionDepthMax: Infinity };

/** Deploys a module `m` with the given procedures, plus `ok`, which checks that the session still works. */
async function started(
  procedures: string,
  options: Parameters<typeof SqlDatabase.open>[0] = {},
): Promise<SqlDatabase> {
  const database = await SqlDatabase.open(options);
  database.batch(["CREATE TABLE t(a UNIQUE)", "INSERT INTO t VALUES (1)"]);
  await database.writer.prepareCalls();
  deployModule(
    database,
    "m",
    moduleText(`${procedures}, ok: () => ask("SELECT count(*) AS n FROM t")[0].n`),
  );
  return database;
}

/** Returns the procedure's error, after checking that the next call works and the table is unchanged. */
async function failing(database: SqlDatabase, procedure: string, input: unknown = null) {
  const error = errorOf(() => callModule(database, `m.${procedure}`, input));
  assert.equal(database.writer.isDead, false);
  await database.writer.prepareCalls();
  assert.equal(callModule(database, "m.ok").result, 1);
  return error;
}

Deno.test("a procedure that never finishes is stopped, wherever it is stuck", async () => {
  const database = await started(`
    loop() { for (;;); },
    pattern: () => /(a+)+$/.test("a".repeat(50) + "b"),
    caught() { for (;;) try { ask("INSERT INTO t VALUES (1)"); } catch {} }`);
  // Every clock read advances the time, so timing the statements would reach the request deadline first.
  database.writer.meter.isInline = true;
  database.clock.stepMs = 10;
  for (const name of ["loop", "pattern", "caught"]) {
    const error = await failing(database, name);
    assert.equal(error.code, "statement_timeout");
    assert.deepEqual(error.details.limit, { name: "procedure_ms", value: LIMITS.procedureMsMax });
    assert.match(error.details.thrown!.stack!, new RegExp(`at ${name} `));
  }
});

Deno.test("a module that never finishes loading is stopped and not stored", async () => {
  const database = await started("nothing() {}");
  database.clock.stepMs = 10;
  assert.equal(errorOf(() => deployModule(database, "x", "for (;;);")).code, "statement_timeout");
  assert.equal(errorOf(() => callModule(database, "x.y")).code, "not_found");
  assert.equal(callModule(database, "m.ok").result, 1);
});

Deno.test("a module that fails to load reports why, leaks no memory and is not stored", async () => {
  const database = await started("nothing() {}");
  const cases: [string, RegExp][] = [
    ["throw new Error('no such thing')", /Module x failed: Error: no such thing/],
    ["throw null", /Module x failed/],
    ["function (", /SyntaxError/],
    ["require('node:fs')", /require/],
    ["1", /defines no function walraft/],
    ["async function walraft() { return '={}' }", /cannot be async/],
    ["function walraft() { return '=[]' }", /invalid description of itself/],
    ["function walraft() { return '=x' }", /invalid description of itself/],
    ["function walraft() { return '!x' }", /neither =/],
  ];
  for (const [code, message] of cases) {
    assert.match(errorOf(() => deployModule(database, "x", code)).message, message);
  }
  // Each attempt allocates 1 MB, so a leak would exhaust the memory.
  const large = `var kept = "x".repeat(1e6) + Math.random(); throw new Error("no")`;
  for (let i = 0; i < 100; i++) {
    assert.match(errorOf(() => deployModule(database, "x", large)).message, /no$/);
  }
  assert.deepEqual(await database.rows("SELECT name FROM sqlite_walraft_modules"), [["m"]]);
  assert.equal(callModule(database, "m.ok").result, 1);
});

Deno.test("a procedure that exhausts its memory fails, and the next request gets new memory", async () => {
  const database = await started(`
    texts() { const all = []; for (;;) all.push("x".repeat(1e5) + all.length); },
    buffers() { const all = []; for (;;) all.push(new Uint8Array(1e6)); },
    kept() { globalThis.all ??= []; for (let i = 0; i < 40; i++) all.push(new Uint8Array(1e6)); return all.length; },
    answer: () => "x".repeat(25e6)`);
  for (const name of ["texts", "buffers", "answer"]) {
    const error = await failing(database, name);
    assert.equal(error.code, "procedure_failed");
    assert.match(error.message, /out of memory/);
  }
  for (let call = 0; call < 3; call++) {
    assert.equal(callModule(database, "m.kept").result, 40);
    await database.writer.prepareCalls();
  }
});

Deno.test("calls that follow a procedure that exhausted its memory are deferred to the next batch", async () => {
  const database = await started(`large() { new Uint8Array(4e7); }`);
  const { results, pages } = database.runBatch(
    ["INSERT INTO t VALUES (2)", "CALL m.large()", "INSERT INTO t VALUES (3)", "CALL m.ok()"].map((sql) =>
      job(sql)
    ),
  );
  assert.deepEqual(results.map(({ ok }) => ok), [true, true, true]);
  assert.ok(pages.length > 0);
  await database.writer.prepareCalls();
  assert.equal(callModule(database, "m.ok").result, 3);
});

Deno.test("deep recursion in JavaScript or inside the engine fails the procedure", async () => {
  const database = await started(`
    calls() { const f = (n) => f(n + 1) + 1; return f(0); },
    nested() { let all = []; for (let i = 0; i < 1e5; i++) all = [all]; return all; }`);
  assert.match((await failing(database, "calls")).message, /stack overflow/);
  assert.equal((await failing(database, "nested")).code, "procedure_failed");
});

Deno.test("oversized statement results and procedure results are rejected", async () => {
  const database = await started(
    `bytes: () => ask("SELECT zeroblob(9000000) AS b"), result: () => "x".repeat(1e6)`,
    { limits: { resultBytesMax: 100_000 } },
  );
  const { code, details } = await failing(database, "bytes");
  assert.deepEqual([code, details.limit?.name], ["result_too_large", "procedure_answer_bytes"]);
  assert.equal((await failing(database, "result")).code, "result_too_large");
});

Deno.test("a procedure can catch a statement error and continue", async () => {
  const database = await started(`add() {
    try { ask("INSERT INTO t VALUES (2), (1)"); } catch ({ code }) { ask("INSERT INTO t VALUES (?)", code); }
  }`);
  callModule(database, "m.add");
  assert.deepEqual(await database.rows("SELECT a FROM t"), [[1], ["constraint_failed"]]);
});

Deno.test("a statement that rolls back the transaction ends the procedure, even if the error is caught", async () => {
  const database = await started(`
    conflict() { ask("INSERT INTO t VALUES (2)"); try { ask("INSERT OR ROLLBACK INTO t VALUES (1)"); } catch {} ask("INSERT INTO t VALUES (3)"); }`);
  const error = await failing(database, "conflict");
  assert.equal(error.code, "constraint_failed");
  assert.match(error.message, /^m\.conflict: /);
});

Deno.test("a procedure cannot end its transaction or access another database", async () => {
  const database = await started(`run: (sql) => ask(sql)`);
  for (const sql of ["COMMIT", "ROLLBACK", "BEGIN", "ATTACH 'x' AS y", "VACUUM", "CALL m.ok()"]) {
    assert.equal((await failing(database, "run", sql)).code, "statement_refused", sql);
  }
});

Deno.test("a statement that kills the SQLite session inside a procedure does not affect later calls", async () => {
  const database = await started(
    `die() { try { ask("SELECT 1" + "+1".repeat(20000)); } catch {} ask("INSERT INTO t VALUES (2)"); }`,
    { limits: UNCHECKED, engine: "wa-sqlite" },
  );
  const { diedAt, pages } = database.runBatch([job("INSERT INTO t VALUES (9)"), job("CALL m.die()")]);
  assert.deepEqual([diedAt, pages.length], [1, 0]);
  await database.reopenWriter();
  await database.writer.prepareCalls();
  assert.equal(callModule(database, "m.ok").result, 1);
});

Deno.test("cancellation or a request timeout stops a procedure in both JavaScript and SQL", async () => {
  const database = await started(`
    loop() { for (;;); },
    sql: () => ask("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c"),
    both() { for (;;) try { own.sql(); } catch {} }`);
  for (const procedure of ["loop", "sql", "both"]) {
    database.clock.stepMs = 1;
    const late = errorOf(() => callModule(database, `m.${procedure}`, null, { runMsMax: 50 }));
    assert.equal(late.code, "statement_timeout");
    database.clock.stepMs = 0;
    database.isCancelled = true;
    assert.equal(errorOf(() => callModule(database, `m.${procedure}`)).code, "cancelled");
    database.isCancelled = false;
    assert.equal(callModule(database, "m.ok").result, 1);
  }
});

Deno.test("invalid parameter values from a module are rejected", async () => {
  const database = await started(
    `raw: (values) => walraftAsk("SELECT ? AS v", values), nothing: () => walraftAsk()`,
  );
  const respond = (procedure: string, input: unknown = null) =>
    JSON.parse(callModule(database, `m.${procedure}`, input).result as string);
  for (const values of ["", "{", `[{"int64":"x"}]`, `[{"base64":"?"}]`]) {
    assert.equal(respond("raw", values).error.code, "statement_refused", values);
  }
  for (
    const values of [
      "7",
      "null",
      `[{}]`,
      `[{"real":"NaN"}]`,
      `[{"int64":"9223372036854775808"}]`,
      `[[1]]`,
      `[]`,
    ]
  ) {
    assert.equal(respond("raw", values).error.code, "parameter_mismatch", values);
  }
  assert.equal(respond("nothing").error.code, "statement_refused");
  const [huge, bytes, infinite] = [
    `{"int64":"9223372036854775807"}`,
    `{"base64":"AP8="}`,
    `{"real":"-Infinity"}`,
  ];
  for (const value of [huge, bytes, infinite]) {
    assert.deepEqual(respond("raw", `[${value}]`).rows, [{ v: JSON.parse(value) }]);
  }
});

Deno.test("all strings round-trip, except that invalid Unicode becomes U+FFFD", async () => {
  const database = await started(
    `same: (text) => ask("SELECT ? AS v", text)[0].v, print: (text) => walraftPrint(text)`,
  );
  for (const text of ["", "\0", "a\0b", "\ufeffBOM", "ä€😀", "\u2028", "x".repeat(1e6)]) {
    assert.equal(callModule(database, "m.same", text).result, text);
  }
  assert.equal(callModule(database, "m.same", "a\ud800b").result, "a\ufffdb");
  assert.equal(callModule(database, "m.print", "ä€😀").printed, "ä€😀");
});

Deno.test("long printed output is truncated with a notice, and errors include printed output", async () => {
  const database = await started(`
    much() { for (let i = 0; i < 10; i++) walraftPrint("x".repeat(4000)); },
    fails() { walraftPrint("one"); walraftPrint("two"); throw new TypeError("no"); }`);
  const printed = callModule(database, "m.much").printed!;
  assert.ok(printed.length < LIMITS.procedurePrintedLengthMax + 100);
  assert.match(printed, /… and 23625 more characters$/);
  const { details } = await failing(database, "fails");
  assert.deepEqual([details.printed, details.thrown?.name], ["one\ntwo", "TypeError"]);
});

Deno.test("a procedure that uses fetch or timers gets an error that suggests a job", async () => {
  const database = await started(
    `net: () => fetch("http://localhost"), timer: () => setTimeout(() => {}, 1)`,
  );
  for (const name of ["net", "timer"]) assert.match((await failing(database, name)).message, /add a job/);
});

Deno.test("an error points to the line in the author's source file", async () => {
  const database = await SqlDatabase.open();
  await database.writer.prepareCalls();
  const module = await bundleModule("tests/support/orders.ts");
  database.execute("CALL modules.deploy(?)", [JSON.stringify({ name: "orders", ...module })]);
  const line = Deno.readTextFileSync("tests/support/orders.ts").split("\n").findIndex((text) =>
    text.includes("Sold out")
  );
  const { message, details } = errorOf(() => callModule(database, "orders.buy", { item: 7 }));
  assert.equal(message, `orders.buy failed: Sold out (orders.ts:${line + 1})`);
  assert.match(details.thrown!.stack!, new RegExp(`^ *at buy \\(orders.ts:${line + 1}:`));
  const map = JSON.stringify({ version: 3, sources: ["top.ts"], mappings: ";AAEA" });
  const broken = { name: "top", hash: "", code: "\nthrow new Error('no')", map };
  const thrown = errorOf(() => database.execute("CALL modules.deploy(?)", [JSON.stringify(broken)]));
  assert.match(thrown.details.thrown!.stack!, /top\.ts:3:1/);
  // Source maps are not validated on deployment.
  const unmapped = { ...broken, map: "no map" };
  const other = errorOf(() => database.execute("CALL modules.deploy(?)", [JSON.stringify(unmapped)]));
  assert.match(other.details.thrown!.stack!, /module\.js:2:/);
});

Deno.test("module code is stored compressed, and corrupt code causes a clear error", async () => {
  const database = await started(`text: () => "${"walraft ".repeat(1_000)}".length`);
  const [[size]] = await database.rows("SELECT length(code) FROM sqlite_walraft_modules") as [[number]];
  assert.ok(size < 1_000);
  assert.equal(callModule(database, "m.text").result, 8_000);
  for (const corrupt of [null, new Uint8Array([7]), packCode("x".repeat(4 * LIMITS.moduleLengthMax))]) {
    assert.throws(() => unpackCode(corrupt), { code: "statement_refused", message: /deploy it again/ });
  }
});

Deno.test("an async procedure fails with a clear error, even without type checking", async () => {
  const directory = await Deno.makeTempDir({ prefix: "walraft-async-" });
  try {
    const file = `${directory}/late.js`;
    await Deno.writeTextFile(
      file,
      `import { procedures } from "walraft/procedures";
      export default procedures({ async buy(db) { await db.all("SELECT 1"); }, ok: () => 1 });`,
    );
    const database = await started("nothing() {}");
    const module = { name: "late", ...await bundleModule(file) };
    database.execute("CALL modules.deploy(?)", [JSON.stringify(module)]);
    assert.match(errorOf(() => callModule(database, "late.buy")).message, /cannot use async or await/);
    assert.equal(callModule(database, "late.ok").result, 1);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
});

Deno.test("a procedure statement that contains NUL is rejected, because SQLite would run only the part before it", () => {
  const asked: string[] = [];
  const db = sessionDatabase((sql) => `{"rows":[{"sql":${JSON.stringify(asked.push(sql))}}]}`);
  assert.throws(
    () => db.run("DELETE FROM item -- \0\n WHERE id = 7"),
    /contains a NUL character; pass such strings as parameters/,
  );
  assert.equal(asked.length, 0);
  assert.deepEqual(db.all("SELECT ?", ["\0"]), [{ sql: 1 }]);
});
