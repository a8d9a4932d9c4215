import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { recordedSession } from "../../../tests/support/recorded_session.ts";

const [CREATE, DROP, WRITE] = ["CREATE TEMP TABLE t (a)", "DROP TABLE t", "DELETE FROM u"];
const HELD = ["begin write", `run ${CREATE}`];
const [SAVEPOINT, UNDO, RELEASE] = ["SAVEPOINT", "ROLLBACK TO", "RELEASE"].map((verb) =>
  `run ${verb} _walraft_script`
) as [string, string, string];
const FAILED = new NodeError("constraint_failed", "failed", { sqlite_code: 19 });
const NOTE = "; the script was rolled back to before it created its temporary objects";
const mode = (name: string) => `run PRAGMA walraft_foreign_keys = ${name}`;

function open() {
  const fixture = recordedSession({ activityId: "id" });
  const { node, session: { script }, run } = fixture;
  /** Runs the statements as one script, and returns its calls. */
  const runScript = (sql: string) => script.run(() => run(sql)).then(() => node.takeCalls());
  return { ...fixture, script, runScript };
}

Deno.test("ScriptTransaction postpones commits exactly while a script has temporary objects", async () => {
  const cases: readonly (readonly [string, string[]])[] = [
    [`${WRITE}; SELECT 1; BEGIN; COMMIT`, [`write ${WRITE}`, "query SELECT 1", "begin deferred", "commit"]],
    [`${CREATE}; ${WRITE}; SELECT 1`, [...HELD, `run ${WRITE}`, "run SELECT 1", "commit"]],
    [`${CREATE}; ${DROP}; ${WRITE}`, [...HELD, `run ${DROP}`, "commit", `write ${WRITE}`]],
    [`BEGIN IMMEDIATE; ${CREATE}; COMMIT; SELECT 1`, [...HELD, "run SELECT 1", "commit"]],
    [`BEGIN IMMEDIATE; ${CREATE}; ROLLBACK; SELECT 1`, [...HELD, "rollback", "query SELECT 1"]],
  ];
  for (const [sql, calls] of cases) {
    const { node, session, script, runScript } = open();
    deepStrictEqual(await runScript(sql), calls);
    deepStrictEqual([script.isRunning, script.isHeld, session.temporary.isEmpty], [false, false, true]);
    if (calls.includes("commit")) {
      strictEqual(session.committedIndex, node.index - Number(sql.includes(DROP)));
    }
  }
  const { callsOf } = open();
  deepStrictEqual(await callsOf(`BEGIN IMMEDIATE; ${CREATE}; COMMIT; ${CREATE}`), [
    ...HELD,
    "commit",
    `write ${CREATE}`,
  ]);
});

Deno.test("ScriptTransaction knows whether the next commit would keep temporary objects", async () => {
  const { node, script, run } = open();
  script.begin();
  for (
    const [sql, keeps] of [
      ["BEGIN", false],
      [CREATE, true],
      ["COMMIT", true],
      [DROP, false],
      [`BEGIN; ${CREATE}`, true],
    ] as const
  ) {
    await run(sql);
    strictEqual(script.keepsObjects, keeps, sql);
  }
  node.transaction.isOpen = false;
  strictEqual(script.keepsObjects, false);
  node.transaction.isOpen = true;
  await script.end();
  deepStrictEqual(
    [script.keepsObjects, await run("COMMIT").then(() => node.transaction.isOpen)],
    [false, false],
  );
  script.begin();
  await run(CREATE);
  strictEqual(script.keepsObjects, true);
});

Deno.test("ScriptTransaction passes on each request's options, and commits with the longest timeout", async () => {
  const { node, script, run, runScript } = open();
  const { signal } = new AbortController();
  const timeout = (ms: number) => `PRAGMA statement_timeout = ${ms}`;
  const sql = `${timeout(5)}; ${CREATE}; SELECT ?; ${timeout(50_000)}; ${WRITE}; ${timeout(6)}; ${WRITE}`;
  await script.run(() => run(sql, { format: "own" }, signal));
  const { database, options, runs, commitMs } = node.transaction;
  const client = { foreignKeys: true, changes: 0, lastInsertRowid: 0, totalChanges: 0 };
  deepStrictEqual([database, options], ["main", { access: "write", timeoutMs: 5, client, activityId: "id" }]);
  const shared = { parameters: [7], format: "own", rowShape: "arrays", timeoutMs: 5 };
  deepStrictEqual(runs.slice(0, 2), [
    { sql: CREATE, ...shared, needsWriter: true },
    { sql: "SELECT ?", ...shared, signal, options: undefined, isDescribed: undefined },
  ]);
  strictEqual(commitMs, 50_000);
  await runScript(`${CREATE}; ${timeout(60_000)}; BEGIN; COMMIT`);
  strictEqual(node.transaction.commitMs, 60_000);
  await runScript("BEGIN; COMMIT");
  strictEqual(node.transaction.commitMs, 60_000);
});

Deno.test("ScriptTransaction turns later transactions into savepoints", async () => {
  const write = `run ${WRITE}`;
  const cases: readonly (readonly [string, string[]])[] = [
    ["BEGIN; SELECT 1; COMMIT", ["run SELECT 1", "commit"]],
    ["BEGIN; ROLLBACK", ["commit"]],
    [`BEGIN; ${WRITE}; ${WRITE}; COMMIT; SELECT 1`, [
      SAVEPOINT,
      write,
      write,
      RELEASE,
      "run SELECT 1",
      "commit",
    ]],
    [`BEGIN; ${WRITE}; ROLLBACK`, [SAVEPOINT, write, UNDO, RELEASE, "commit"]],
    [`BEGIN; ${DROP}; COMMIT; SELECT 1`, [SAVEPOINT, `run ${DROP}`, RELEASE, "commit", "query SELECT 1"]],
    [`BEGIN; ${DROP}; ROLLBACK; SELECT 1`, [
      SAVEPOINT,
      `run ${DROP}`,
      UNDO,
      RELEASE,
      "run SELECT 1",
      "commit",
    ]],
  ];
  for (const [sql, calls] of cases) {
    deepStrictEqual(await open().runScript(`${CREATE}; ${sql}`), [...HELD, ...calls]);
  }
  await rejects(open().runScript(`${CREATE}; BEGIN READONLY; ${WRITE}`), { code: "read_only" });
});

Deno.test("a transaction inside a script ends once, and also ends with the postponed transaction", async () => {
  const { node, script, run } = open();
  script.begin();
  await run(CREATE);
  const begin = (access: "read" | "write") => script.beginTransaction("main", { access, timeoutMs: 9 });
  const options = { format: "json", rowShape: "arrays", timeoutMs: 9, needsWriter: true } as const;
  const first = await begin("write");
  await first.run({ sql: WRITE, parameters: [] }, options);
  node.takeCalls();
  await first.commit(9);
  await first.rollback();
  deepStrictEqual([node.takeCalls(), first.isOpen, first.isReadOnly], [[RELEASE], false, false]);
  const second = await begin("read");
  deepStrictEqual([second.isOpen, second.isReadOnly], [true, true]);
  node.transaction.isOpen = false;
  strictEqual(second.isOpen, false);
});

Deno.test("ScriptTransaction gives the writer the session's foreign key mode whenever it may differ", async () => {
  const [off, write] = ["PRAGMA foreign_keys = OFF", `run ${WRITE}`];
  const cases: readonly (readonly [string, string[]])[] = [
    [`${off}; ${CREATE}; ${WRITE}`, [write]],
    [`${CREATE}; ${off}; ${WRITE}; ${WRITE}`, [mode("off"), write, write]],
    [`${CREATE}; ${off}; BEGIN; COMMIT`, [mode("off")]],
    [`${CREATE}; BEGIN; COMMIT; ${WRITE}`, [mode("on"), write]],
  ];
  for (const [sql, calls] of cases) {
    deepStrictEqual(await open().runScript(sql), [...HELD, ...calls, "commit"]);
  }
});

Deno.test("an error rolls back everything that a script has postponed, and says so unless that is unknown", async () => {
  const [unknown, bug] = [new NodeError("commit_unknown", "unknown"), new TypeError("a bug")];
  const noted = { code: FAILED.code, message: `failed${NOTE}`, details: FAILED.details, cause: FAILED };
  const cases = [
    [`run ${WRITE}`, FAILED],
    ["commit", FAILED],
    ["commit", unknown],
    [`run ${WRITE}`, bug],
    [`run ${CREATE}`, FAILED],
  ] as const;
  for (const [call, error] of cases) {
    const { node, session, script, runScript } = open();
    node.fail(call, error);
    const isNoted = error === FAILED && !call.includes(CREATE);
    await rejects(runScript(`${CREATE}; ${WRITE}`), isNoted ? noted : (thrown) => thrown === error);
    deepStrictEqual(node.takeCalls().slice(-2), [call, "rollback"]);
    deepStrictEqual([script.isRunning, script.isHeld, session.temporary.isEmpty], [false, false, true]);
    strictEqual(session.committedIndex, undefined);
  }
});

Deno.test("a script that ends inside a transaction with writes commits nothing", async () => {
  const { node, run, runScript } = open();
  await rejects(runScript(`${CREATE}; BEGIN; ${WRITE}; COMMIT; BEGIN; ${WRITE}`), {
    code: "statement_refused",
    message: /still open/,
  });
  deepStrictEqual(node.takeCalls().slice(-2), [`run ${WRITE}`, "rollback"]);
  node.fail("commit", FAILED);
  await rejects(
    run("COMMIT"),
    FAILED,
    "the client's COMMIT receives the error of the rolled-back transaction",
  );
});

Deno.test("ScriptTransaction rolls back everything if it cannot undo one transaction, or the session closes", async () => {
  for (const isClosed of [false, true]) {
    const { node, session, script, run } = open();
    script.begin();
    await run(CREATE);
    node.fail(UNDO, FAILED);
    await (isClosed ? session.close() : run(`BEGIN; ${WRITE}; ROLLBACK`));
    deepStrictEqual([node.takeCalls().at(-1), script.isHeld], ["rollback", true]);
  }
});

Deno.test("a temporary table keeps its name if the transaction of a legacy ALTER TABLE fails", async () => {
  const { node, session, runScript } = open();
  node.fail(RELEASE, FAILED);
  await rejects(runScript(`${CREATE}; PRAGMA legacy_alter_table = ON; ALTER TABLE t RENAME TO u`), {
    code: FAILED.code,
  });
  deepStrictEqual(["t", "u"].map((name) => session.temporary.isDiscarded(name)), [true, false]);
});

Deno.test("ScriptTransaction reports no log index for postponed work, and the real one for its commit", async () => {
  const { node, session, script, run } = open();
  const request = { database: "main", format: "json", rowShape: "arrays", timeoutMs: 9 } as const;
  const statement = { sql: WRITE, parameters: [] };
  script.begin();
  await run(`BEGIN; ${CREATE}; COMMIT`);
  strictEqual(session.committedIndex, 0);
  const { fields } = node;
  deepStrictEqual(await script.query({ ...request, ...statement, level: "stale" }), {
    fields,
    index: 0,
    ageMs: 0,
  });
  deepStrictEqual(await script.write({ ...request, kind: "execute", statements: [statement] }), {
    fields,
    index: 0,
    replayed: false,
  });
  await run(`BEGIN; ${DROP}; COMMIT`);
  deepStrictEqual([session.committedIndex, node.transaction.commitMs], [1, 30_000]);
  const internal = {
    parameters: [],
    format: "json",
    rowShape: "arrays",
    timeoutMs: 30_000,
    needsWriter: true,
  };
  deepStrictEqual(node.transaction.runs.at(-1), { sql: "RELEASE _walraft_script", ...internal });
  deepStrictEqual(node.transaction.runs.at(-2), {
    ...internal,
    sql: DROP,
    parameters: [7],
    signal: undefined,
  });
});

Deno.test("a transaction's error or end keeps the temporary objects of its script", async () => {
  const { node, session, script, run } = open();
  script.begin();
  node.fail(`run ${WRITE}`, FAILED);
  await rejects(run(`BEGIN; ${CREATE}; ${WRITE}`), FAILED);
  await run(`COMMIT; BEGIN; ROLLBACK`);
  deepStrictEqual([session.temporary.isEmpty, session.temporary.hasDiscarded], [false, false]);
});

Deno.test("a failed COMMIT without temporary objects leaves a script's transaction open", async () => {
  const { node, session, runScript } = open();
  node.fail("commit", FAILED);
  await rejects(runScript("BEGIN; COMMIT"), FAILED);
  deepStrictEqual([session.hasTransaction, node.transaction.isOpen], [true, true]);
});
