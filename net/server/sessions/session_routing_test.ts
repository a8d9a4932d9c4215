/** Tests which request a session sends for each statement. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../../core/base/errors.ts";
import { listingOptimize } from "../../../core/sql_text/pragma.ts";
import { statementsOf } from "../../../core/sql_text/statements.ts";
import { recordedSession } from "../../../tests/support/recorded_session.ts";
import { PendingResponses, SHORT_RESPONSE_BYTES } from "./pending_responses.ts";

const WRITE = "DELETE FROM t";
const FAILED = new NodeError("sql_error", "failed");
const READ_ONLY = new NodeError("read_only", "it writes");
const CLIENT = { foreignKeys: true, changes: 0, lastInsertRowid: 0, totalChanges: 0 };
const { signal } = new AbortController();
const only = (sql: string) => [...statementsOf(sql)][0]!;

Deno.test("Session sends its settings and the statement's options with each request", async () => {
  const { node, run } = recordedSession({ activityId: "id", mayBeMissing: true, format: "own" });
  await run("PRAGMA statement_timeout = 500");
  for (const options of [undefined, { format: "other", queryTimeoutMs: 9 }, undefined]) {
    const { format = "own", queryTimeoutMs = 500 } = options ?? {};
    await run(`SELECT ?; ${WRITE}; BEGIN; SELECT ?; ${WRITE}; COMMIT`, options, signal);
    const [query, write] = ["SELECT ?", WRITE].map((sql) => ({ sql, parameters: [7] }));
    const response = { format, rowShape: "arrays" };
    const read = { ...query, ...response, timeoutMs: queryTimeoutMs, signal };
    const own = { client: CLIENT, activityId: "id", timeoutMs: 500 };
    const place = { database: "main", mayBeMissing: true };
    deepStrictEqual(node.queries.pop(), {
      ...read,
      ...place,
      level: "linearizable",
      index: undefined,
      options: undefined,
    });
    deepStrictEqual(node.writes.pop(), {
      ...own,
      ...response,
      database: "main",
      kind: "execute",
      statements: [write],
    });
    const { database, options: begun, runs, commitMs } = node.transaction;
    deepStrictEqual(
      { database, ...begun },
      { ...own, ...place, access: "deferred", signal, isPipelined: true },
    );
    deepStrictEqual(runs, [
      { ...read, needsWriter: false },
      { ...write, ...response, timeoutMs: 500, signal, needsWriter: true, mayRehearse: true },
    ]);
    strictEqual(commitMs, 30_000);
  }
});

Deno.test("Session makes the first query of every request linearizable, and later ones see earlier statements", async () => {
  const { node, session, run } = recordedSession();
  const levelAfter = async (sql: string) => {
    await run(sql).catch(() => {});
    const latest = node.index;
    await run("SELECT 2");
    const { level, index } = node.queries.at(-1)!;
    return level === "index" && index === latest ? "latest" : level;
  };
  strictEqual(await levelAfter("SELECT 1"), "linearizable");
  for (let request = 0; request < 2; request++) {
    session.beginRequest();
    strictEqual(await levelAfter(""), "linearizable");
    for (const sql of ["SELECT 1", WRITE, `BEGIN; ${WRITE}; COMMIT`, "SAVEPOINT s; RELEASE s"]) {
      strictEqual(await levelAfter(sql), "latest", sql);
    }
  }
  // A failure or a rolled-back transaction may have revealed a later state.
  node.fail("query SELECT 1", FAILED);
  node.fail(`write ${WRITE}`, FAILED);
  for (const sql of ["SELECT 1", WRITE, "BEGIN; SELECT 1; ROLLBACK"]) {
    strictEqual(await levelAfter(sql), "linearizable", sql);
  }
});

Deno.test("Session returns a result synchronously if the node does, and remembers its index", () => {
  const { node, session } = recordedSession();
  node.query = (request) => (node.queries.push(request), { fields: node.fields, index: 5 }) as never;
  session.beginRequest();
  for (let i = 0; i < 2; i++) strictEqual(session.run(only("SELECT 1"), []), node.fields);
  deepStrictEqual(node.queries.map(({ index }) => index), [0, 5]);
});

Deno.test("Session sends a query to the writer only if it writes or reads the session's state", async () => {
  const { node, run, callsOf } = recordedSession();
  const statements = [
    "SELECT changes()",
    "SELECT total_changes()",
    "PRAGMA foreign_keys",
    "PRAGMA user_version",
  ];
  const routes = async () => (await callsOf(statements.join(";"))).map((call) => call.split(" ")[0]);
  deepStrictEqual(await routes(), ["query", "query", "query", "query"]);
  node.fields = { ...node.fields, outcome: { rowCount: 0, changes: 1, lastInsertRowid: 0, totalChanges: 1 } };
  await run(`${WRITE}; PRAGMA foreign_keys = OFF`);
  deepStrictEqual(await routes(), ["write", "write", "write", "query"]);
  deepStrictEqual(node.writes.at(-1)?.client, { ...CLIENT, foreignKeys: false, changes: 1, totalChanges: 1 });
  const setting = "PRAGMA concurrent_transactions = ON";
  deepStrictEqual(await callsOf(setting), [`write ${setting}`]);
  node.fail("query SELECT ?", READ_ONLY);
  deepStrictEqual(await callsOf("SELECT ?"), ["query SELECT ?", "write SELECT ?"]);
  deepStrictEqual(node.writes.at(-1)?.statements, [{ sql: "SELECT ?", parameters: [7] }]);
  node.fail("query SELECT ?", FAILED);
  await rejects(run("SELECT ?"), FAILED);
});

Deno.test("Session tries a CALL as a query before it sends it to the writer", async () => {
  const { node, run, callsOf } = recordedSession();
  const call = "CALL m.p(?)";
  await run(call, {}, signal);
  deepStrictEqual([node.queries[0]?.parameters, node.queries[0]?.signal, node.writes], [[7], signal, []]);
  node.fail(`query ${call}`, READ_ONLY);
  deepStrictEqual(await callsOf(`${call}; ${call}`), [`query ${call}`, `write ${call}`, `write ${call}`]);
  deepStrictEqual(node.writes[0]?.statements, [{ sql: call, parameters: [7] }]);
});

Deno.test("Session marks the statements of a transaction that need the writer or may be rehearsed", async () => {
  const cases = [
    ["BEGIN", "SELECT 1", "reader"],
    ["BEGIN", "SELECT random()", "rehearsal"],
    ["BEGIN", "VALUES (randomblob(1))", "rehearsal"],
    ["BEGIN", "SAVEPOINT s", "rehearsal"],
    ...[
      "INSERT INTO t VALUES (1)",
      "REPLACE INTO t VALUES (1)",
      "UPDATE t SET a = 1",
      `WITH c AS (SELECT 1) ${WRITE}`,
    ]
      .map((sql) => ["BEGIN", sql, "rehearsal"]),
    ["BEGIN", "DROP TABLE t", "writer"],
    ["BEGIN", "PRAGMA user_version", "writer"],
    ["BEGIN", "CALL m.p()", "writer"],
    [`${WRITE}; BEGIN`, "SELECT changes()", "rehearsal"],
    ["BEGIN READONLY", "CALL m.p()", "reader"],
    ["BEGIN READONLY", "PRAGMA user_version", "reader"],
    ["BEGIN READONLY", "SELECT random()", "reader"],
    ["BEGIN READONLY", "DROP TABLE t", "writer"],
  ];
  for (const [begin, sql, expected] of cases) {
    const { node, run } = recordedSession();
    node.fields = { ...node.fields, outcome: { ...node.fields.outcome!, changes: 1 } };
    await run(`${begin}; ${sql}`);
    const [{ needsWriter, mayRehearse } = {}] = node.transaction.runs;
    strictEqual(mayRehearse ? "rehearsal" : needsWriter ? "writer" : "reader", expected, `${begin}; ${sql}`);
  }
});

Deno.test("Session keeps an isolation level for later transactions, and validates only serializable ones", async () => {
  const { session, callsOf } = recordedSession();
  const sql = "BEGIN; SELECT random(); COMMIT";
  strictEqual(session.isolation, "serializable");
  for (const isolation of ["read_committed", undefined] as const) {
    deepStrictEqual(await callsOf(sql, { isolation }), ["query SELECT random()"]);
    strictEqual(session.isolation, "read_committed");
  }
  deepStrictEqual(await callsOf("BEGIN IMMEDIATE; COMMIT"), ["begin write", "commit"]);
  deepStrictEqual(await callsOf(sql, { isolation: "serializable" }), [
    "begin deferred",
    "run SELECT random()",
    "commit",
  ]);
});

Deno.test("Session applies a new foreign key mode before the transaction's next write or PRAGMA", async () => {
  const mode = "run PRAGMA walraft_foreign_keys = guarded";
  for (const sql of [WRITE, "PRAGMA user_version"]) {
    const { run, callsOf } = recordedSession();
    await run("BEGIN; PRAGMA foreign_keys = OFF");
    deepStrictEqual(await callsOf(`SELECT 1; ${sql}; ${sql}`), [
      "run SELECT 1",
      mode,
      `run ${sql}`,
      `run ${sql}`,
    ]);
  }
  const { run, callsOf } = recordedSession();
  const deferring = "PRAGMA defer_foreign_keys = ON";
  await run(`${WRITE}; ${deferring}; BEGIN READONLY`);
  deepStrictEqual(await callsOf(`${WRITE}; COMMIT`), [`run ${WRITE}`, "commit"]);
  await run(`${deferring}; BEGIN`);
  deepStrictEqual(await callsOf(`${WRITE}; ${deferring}; COMMIT`), [
    `run ${deferring}`,
    `run ${WRITE}`,
    `run ${deferring}`,
    "commit",
  ]);
  for (const before of ["", `${deferring}; ${WRITE};`]) {
    await run(`${before} BEGIN`);
    deepStrictEqual(await callsOf(`${WRITE}; COMMIT`), [`run ${WRITE}`, "commit"]);
  }
});

Deno.test("Session rejects a query result for which there is no memory, but not the result of a write", async () => {
  const responses = new PendingResponses();
  const { node, run } = recordedSession({ responses });
  responses.bytes = responses.bytesMax;
  node.fields = { ...node.fields, bytes: new Uint8Array(SHORT_RESPONSE_BYTES + 1) };
  for (const begin of ["", "BEGIN;"]) {
    await rejects(run(`${begin} SELECT 1`), { code: "queue_full" });
    strictEqual(await run(WRITE), node.fields);
  }
});

Deno.test("Session reports its timeout, and names the setting when any statement times out", async () => {
  const { node, run, callsOf } = recordedSession();
  deepStrictEqual(await callsOf("PRAGMA statement_timeout = 40000; PRAGMA statement_timeout"), [
    "query SELECT 40000 AS statement_timeout",
  ]);
  const steps = [
    ["query SELECT 1", "SELECT 1"],
    [`write ${WRITE}`, WRITE],
    [`run ${WRITE}`, `BEGIN; ${WRITE}`],
    ["commit", "COMMIT"],
  ];
  for (const [call, sql] of steps) {
    node.fail(call!, new NodeError("statement_timeout", "raise the timeout"));
    await rejects(run(sql!), { message: "raise the timeout with `PRAGMA statement_timeout = MS`" });
  }
  strictEqual(node.transaction.commitMs, 40_000);
});

Deno.test("Session writes for PRAGMA optimize only if there is work, and the client may do it", async () => {
  const { node, run, callsOf } = recordedSession();
  const [sql, listing] = ["PRAGMA optimize", `query ${listingOptimize("PRAGMA optimize")}`];
  deepStrictEqual(await callsOf(sql), [listing]);
  node.fail(listing, READ_ONLY);
  deepStrictEqual(await callsOf(sql), [listing, `write ${sql}`]);
  node.fields = { ...node.fields, outcome: { rowCount: 1, changes: 0, lastInsertRowid: 0 } };
  node.fail(`write ${sql}`, new NodeError("forbidden", "no permission"));
  deepStrictEqual(await callsOf(sql), [listing, `write ${sql}`, `query ${sql}`]);
  for (const call of [listing, `write ${sql}`]) {
    node.fail(call, FAILED);
    await rejects(run(sql), FAILED);
  }
});

Deno.test("Session keeps legacy_alter_table only if the client's next statement will reach it", async () => {
  const [on, read] = ["PRAGMA legacy_alter_table = ON", "PRAGMA legacy_alter_table"];
  const shown = (value: boolean, hasRow = true) =>
    `query SELECT ${value} AS legacy_alter_table WHERE ${hasRow}`;
  const { session, callsOf } = recordedSession();
  deepStrictEqual((await callsOf(`${on}; ${read}`)).map((call) => call.replace("write", "query")), [
    `query ${on}`,
    shown(false),
  ]);
  deepStrictEqual(await callsOf(`BEGIN; ${on}; COMMIT; ${read}`), ["begin deferred", "commit", shown(true)]);
  deepStrictEqual(await callsOf(`${read} = OFF; ${read}`), [shown(false, false), shown(false)]);
  deepStrictEqual(await session.script.run(() => callsOf(`${on}; ${read}`)), [shown(true)]);
});

Deno.test("Session repeats legacy_alter_table in the transaction of each ALTER TABLE", async () => {
  const { node, session, run, callsOf } = recordedSession({ isConnection: true });
  const [alter, setting] = ["ALTER TABLE t RENAME TO u", "PRAGMA legacy_alter_table ="];
  await run(`${setting} OFF`);
  deepStrictEqual(await callsOf(alter), [`write ${alter}`]);
  const steps = (value: boolean) => [`run ${setting} ${value}`, `run ${alter}`];
  deepStrictEqual(await callsOf(`${setting} ON; ${alter}`), ["begin write", ...steps(true), "commit"]);
  strictEqual(session.committedIndex, node.index);
  deepStrictEqual(await callsOf(WRITE), [`write ${WRITE}`]);
  node.fail(`run ${alter}`, FAILED);
  await rejects(run(alter), FAILED);
  deepStrictEqual([node.takeCalls().at(-1), session.hasTransaction], ["rollback", false]);
  node.fail(`run ${alter}`, FAILED, true);
  await rejects(run(alter), FAILED);
  strictEqual(session.transaction.phase, "idle");
  await run(`${setting} OFF; BEGIN`);
  deepStrictEqual([await callsOf(alter), session.hasTransaction], [steps(false), true]);
});

Deno.test("Session.describe() compiles a statement where it would run, but never a PRAGMA in a transaction", async () => {
  const { node, session, run } = recordedSession({ format: "other" });
  const describe = (sql: string) => session.describe(only(sql), signal);
  const own = ["BEGIN", "BEGIN IMMEDIATE", "COMMIT", "SAVEPOINT s", "PRAGMA foreign_keys = ON"];
  for (const sql of [...own, "PRAGMA statement_timeout", "PRAGMA legacy_alter_table = ON"]) {
    const isReadOnly = sql !== "BEGIN IMMEDIATE";
    deepStrictEqual(await describe(sql), { isReadOnly, isExplain: false, parameters: [], columns: [] });
  }
  deepStrictEqual(node.takeCalls(), []);
  for (const [isReadOnly, isExplain] of [[true, false], [false, true]]) {
    const rows = [
      ["statement", Number(isReadOnly), Number(isExplain)],
      ["parameter", ":a", null],
      ["column", "c", "INT"],
    ];
    node.fields = { ...node.fields, bytes: new TextEncoder().encode(`"rows":${JSON.stringify(rows)}`) };
    const columns = [{ name: "c", declaredType: "INT" }];
    deepStrictEqual(await describe(WRITE), { isReadOnly, isExplain, parameters: [":a"], columns });
  }
  await run("BEGIN");
  node.takeCalls();
  for (const sql of ["CALL m.p()", "PRAGMA user_version"]) await describe(sql);
  deepStrictEqual(node.takeCalls(), ["run CALL m.p()", "query PRAGMA user_version"]);
  for (const request of [...node.queries, ...node.transaction.runs]) {
    deepStrictEqual([request.isDescribed, request.format, request.signal], [true, "json", signal]);
  }
});

Deno.test("Session never lets a discarded temporary table's name reach a permanent table", async () => {
  const { node, session, run, callsOf } = recordedSession();
  await run("BEGIN; CREATE TEMP TABLE t (a); COMMIT");
  await rejects(run(WRITE), /discarded/);
  await rejects(session.describe(only(WRITE)), /discarded/);
  const harmless = 'DROP table IF EXISTS temp."t"';
  await session.describe(only("DROP TABLE t"));
  strictEqual(node.queries.at(-1)?.sql, harmless);
  deepStrictEqual(await callsOf(`DROP TABLE t; ${WRITE}`), [`write ${harmless}`, `write ${WRITE}`]);
});

Deno.test("Session.cancelWrite() cancels only a write outside a transaction, which may already have ended", async () => {
  const anonymous = recordedSession();
  await anonymous.session.cancelWrite();
  deepStrictEqual(anonymous.node.takeCalls(), []);
  const { node, session, run } = recordedSession({ activityId: "id" });
  node.fail("cancel main id", new NodeError("not_found", "ended"));
  await session.cancelWrite();
  node.fail("cancel main id", FAILED);
  await rejects(session.cancelWrite(), FAILED);
  await run("BEGIN");
  await session.cancelWrite();
  deepStrictEqual(node.takeCalls(), ["cancel main id", "cancel main id", "begin deferred"]);
});

Deno.test("Session.lock() keeps the write lock in a transaction, and otherwise only waits for it", async () => {
  const { node, session, run } = recordedSession({ activityId: "id" });
  const wait = { timeoutMs: 9, noWait: true, isRowLock: true, signal };
  const noOp = { sql: "SELECT 1", parameters: [], format: "json", rowShape: "arrays", ...wait };
  // An older leader would rehearse the statement without taking the lock that NOWAIT needs.
  const runs = [{ ...noOp, needsWriter: true, mayRehearse: false }];
  await session.lock(wait);
  deepStrictEqual(node.takeCalls(), ["begin write", "run SELECT 1", "rollback"]);
  deepStrictEqual(node.transaction.options, { ...wait, access: "write", activityId: "id" });
  deepStrictEqual(node.transaction.runs, runs);
  node.fail("run SELECT 1", FAILED);
  await rejects(session.lock(wait), FAILED);
  strictEqual(node.transaction.isOpen, false);
  await run("BEGIN");
  for (let i = 0; i < 2; i++) await session.lock(wait);
  deepStrictEqual([node.transaction.runs, session.holdsLock], [runs, true]);
  const lost = recordedSession().session;
  lost.transaction.markLost(undefined);
  await rejects(lost.lock(wait), /rolled back by the server/);
});

Deno.test("Session passes a statement's signal, format and parameters along every route", async () => {
  const { node, run } = recordedSession({ isConnection: true });
  const own = (sql: string) => run(sql, { format: "own" }, signal);
  const alter = "ALTER TABLE t RENAME TO u";
  await own("BEGIN; CREATE TEMP TABLE t (a); COMMIT; PRAGMA statement_timeout");
  await own(`SAVEPOINT s; DROP TABLE t; CALL m.p(?); RELEASE s; PRAGMA legacy_alter_table = ON; ${alter}`);
  node.fail(`query ${listingOptimize("PRAGMA optimize")}`, READ_ONLY);
  node.fail("write PRAGMA optimize", new NodeError("forbidden", "no permission"));
  await own("PRAGMA legacy_alter_table; PRAGMA optimize");
  for (const request of [...node.queries, ...node.transactions.flatMap(({ runs }) => runs)]) {
    deepStrictEqual([request.signal, request.format], [signal, "own"], request.sql);
  }
  deepStrictEqual(node.transactions.map(({ options }) => options.signal), [signal, signal, signal]);
  await run("PRAGMA foreign_keys = OFF; PRAGMA foreign_keys; PRAGMA concurrent_transactions = ON");
  deepStrictEqual(node.writes.slice(1).map(({ statements }) => statements[0]?.parameters), [[7], [7]]);
});
