import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { AssertionError } from "../../../core/base/assert.ts";
import { NodeError } from "../../../core/base/errors.ts";
import { recordedSession } from "../../../tests/support/recorded_session.ts";
import { ExpectedRetries } from "./expected_retries.ts";
import type { Session } from "./session.ts";
import { assertTransition } from "./transaction_phase.ts";

const WRITE = "DELETE FROM t";
const FAILED = new NodeError("constraint_failed", "failed");
const UNKNOWN = new NodeError("commit_unknown", "unknown");
const CONFLICT = new NodeError("transaction_conflict", "changed");
const LOST = { code: "sql_error", details: { sqlite_code: 516 } };
const CLOSED = { code: "cancelled", message: /connection is closed/ };

/** Returns the phase, and the names of the properties that are true. */
function stateOf({ transaction, isAutocommit, hasTransaction, holdsLock, onlyReads }: Session): string {
  const { phase, isBegun, isConcurrent, blocksWriters, isProvisional, mayHaveChanges } = transaction;
  const flags = { isAutocommit, hasTransaction, isBegun, onlyReads, mayHaveChanges };
  const all = Object.entries({ ...flags, holdsLock, blocksWriters, isConcurrent, isProvisional });
  return [phase, ...all.filter(([, value]) => value).map(([name]) => name)].join(" ");
}

Deno.test("SessionTransaction reports its state from BEGIN to its end", async () => {
  const { node, session, run } = recordedSession();
  const [idle, open] = ["idle isAutocommit", "open hasTransaction isBegun"];
  const [writable, locked] = [`${open} mayHaveChanges`, `${open} mayHaveChanges holdsLock`];
  const steps: readonly (readonly [sql: string, facts: object, state: string])[] = [
    ["BEGIN READONLY", {}, `${open} onlyReads`],
    ["COMMIT", {}, idle],
    ["BEGIN; SELECT 1", {}, writable],
    ["", { hasWriter: true }, `${writable} blocksWriters`],
    [WRITE, { hasWriter: false, isConcurrent: true }, `${writable} isConcurrent`],
    ["SELECT 1", { hasWriter: undefined, isConcurrent: false }, `${locked} blocksWriters`],
    ["", { isOpen: false, isProvisional: true }, `${locked} isProvisional`],
    ["ROLLBACK", {}, idle],
    ["BEGIN IMMEDIATE", {}, `${locked} blocksWriters`],
  ];
  for (const [sql, facts, state] of steps) {
    await run(sql);
    Object.assign(node.transaction, facts);
    strictEqual(stateOf(session), state, sql);
  }
  deepStrictEqual(node.transactions.map(({ options }) => options.access), ["read", "deferred", "write"]);
  deepStrictEqual([session.committedIndex, node.transactions[1]?.rollbackMs], [1, 30_000]);
  await session.close();
  deepStrictEqual([stateOf(session), node.takeCalls().at(-1)], ["closed isAutocommit", "rollback"]);
});

Deno.test("SessionTransaction rejects control statements that SQLite rejects, and is unchanged afterward", async () => {
  const { node, session, run } = recordedSession();
  const rejected = (message: RegExp) => ({ code: "sql_error", message, details: { sqlite_code: 1 } });
  await rejects(run("COMMIT"), rejected(/cannot commit - no transaction/));
  await rejects(run("ROLLBACK"), rejected(/cannot rollback - no transaction/));
  for (const sql of ["RELEASE s", "ROLLBACK TO s"]) await rejects(run(sql), rejected(/no such savepoint: s/));
  node.fail("begin write", FAILED);
  await rejects(run("BEGIN IMMEDIATE"), FAILED);
  strictEqual(stateOf(session), "idle isAutocommit");
  await rejects(run("BEGIN; BEGIN"), rejected(/within a transaction/));
  deepStrictEqual([node.takeCalls(), session.transaction.phase], [["begin write", "begin deferred"], "open"]);
  await rejects(run("ROLLBACK; SAVEPOINT s; COMMIT; RELEASE s"), rejected(/no such savepoint: s/));
});

Deno.test("SessionTransaction runs nothing after an error has rolled it back, until the client ends it", async () => {
  for (const end of ["ROLLBACK", "COMMIT", "RELEASE s", "BEGIN; COMMIT"]) {
    const { node, session, run, callsOf } = recordedSession();
    await run("SAVEPOINT s");
    for (const endsTransaction of [false, true]) {
      strictEqual(session.transaction.phase, "open");
      node.fail(`run ${WRITE}`, FAILED, endsTransaction);
      await rejects(run(WRITE), FAILED);
    }
    strictEqual(stateOf(session), "aborted isAutocommit isBegun");
    node.takeCalls();
    for (const sql of [WRITE, "SELECT 1", "CALL m.p()", "SAVEPOINT t"]) await rejects(run(sql), LOST);
    deepStrictEqual(node.takeCalls(), []);
    await (/^(COMMIT|RELEASE)/.test(end) ? rejects(run(end), LOST) : run(end));
    deepStrictEqual(await callsOf(WRITE), [`write ${WRITE}`]);
  }
});

Deno.test("SessionTransaction forgets an aborted transaction's savepoints when the next one begins", async () => {
  const { node, session, run } = recordedSession();
  node.fail(`run ${WRITE}`, FAILED, true);
  await rejects(run(`SAVEPOINT s; ${WRITE}`), FAILED);
  await session.transaction.begin({ access: "deferred", timeoutMs: 9 }, "serializable");
  strictEqual(session.transaction.savepoints.isOpen, false);
});

Deno.test("a lost transaction fails every statement, and its end reports what is unknown", async () => {
  for (
    const [error, flags] of [
      [undefined, ""],
      [FAILED, " isProvisional"],
      [UNKNOWN, " mayHaveChanges isProvisional"],
    ] as const
  ) {
    for (const end of ["ROLLBACK", "COMMIT"]) {
      const { node, session, run } = recordedSession();
      session.transaction.markLost(error);
      strictEqual(stateOf(session), `lost isAutocommit hasTransaction isBegun${flags}`);
      for (const sql of [WRITE, "PRAGMA foreign_keys = OFF"]) await rejects(run(sql), LOST);
      await (error === undefined && end === "ROLLBACK" ? run(end) : rejects(run(end), error ?? LOST));
      deepStrictEqual([stateOf(session), node.takeCalls()], ["idle isAutocommit", []]);
    }
  }
});

Deno.test("a failed COMMIT leaves the transaction open only if the node does, and keeps names that may exist", async () => {
  for (
    const [error, mayExist] of [[FAILED, false], [UNKNOWN, true], [new TypeError("a bug"), true]] as const
  ) {
    const { node, session, run } = recordedSession();
    node.fail("commit", FAILED);
    await rejects(run("BEGIN; CREATE TEMP TABLE t (a); COMMIT"), FAILED);
    deepStrictEqual([session.hasTransaction, session.temporary.isEmpty], [true, false]);
    node.fail("commit", error, true);
    await rejects(run("COMMIT"), error);
    deepStrictEqual([session.hasTransaction, session.committedIndex], [false, undefined]);
    strictEqual(session.temporary.isDiscarded("t"), mayExist);
  }
});

Deno.test("a rollback of any kind frees the names of the transaction's temporary tables", async () => {
  const { node, session, run } = recordedSession();
  const create = "CREATE TEMP TABLE t (a)";
  node.fail(`run ${WRITE}`, FAILED, true);
  for (
    const sql of [
      `BEGIN; ${create}; ROLLBACK`,
      `SAVEPOINT s; ${create}; ROLLBACK TO s`,
      `${create}; ${WRITE}`,
    ]
  ) {
    await run(sql).catch(() => {});
    strictEqual(session.temporary.has("t"), false, sql);
  }
});

Deno.test("a session that closes during a call commits nothing, and stays closed", async () => {
  for (
    const [call, sql] of [
      ["begin write", "BEGIN IMMEDIATE"],
      [`run ${WRITE}`, `BEGIN; ${WRITE}`],
      ["commit", "BEGIN; COMMIT"],
    ]
  ) {
    const { node, session, run } = recordedSession();
    node.before(call!, () => session.close().then(() => call === "begin write" || Promise.reject(FAILED)));
    await rejects(run(sql!), call === "begin write" ? CLOSED : FAILED);
    deepStrictEqual([node.takeCalls().at(-1), node.transaction.isOpen], ["rollback", false]);
    session.transaction.markLost(undefined);
    await rejects(run(WRITE), CLOSED);
    await rejects(session.transaction.begin({ access: "write", timeoutMs: 9 }, "serializable"), CLOSED);
    await session.close();
    deepStrictEqual([session.transaction.phase, node.takeCalls()], ["closed", []]);
  }
});

Deno.test("an outermost savepoint begins a transaction, and only its release commits", async () => {
  const { node, session, run, callsOf } = recordedSession();
  const inner = ["SAVEPOINT a", "SAVEPOINT a", "RELEASE a", "ROLLBACK TO a"];
  deepStrictEqual(await callsOf(`${inner.join(";")}; RELEASE a`), [
    "begin deferred",
    ...inner.map((sql) => `run ${sql}`),
    "commit",
  ]);
  strictEqual(session.committedIndex, 1);
  node.fail("run SAVEPOINT a", FAILED);
  await rejects(run("SAVEPOINT a"), FAILED);
  deepStrictEqual([node.takeCalls().at(-1), session.hasTransaction], ["rollback", false]);
  node.fail("run SAVEPOINT a", FAILED);
  await rejects(run("BEGIN; SAVEPOINT a"), FAILED);
  deepStrictEqual(await callsOf("SAVEPOINT a; RELEASE a"), ["run SAVEPOINT a", "run RELEASE a"]);
  strictEqual(await run("SAVEPOINT b"), node.fields);
  node.transaction.isConcurrent = true;
  strictEqual(await run("SAVEPOINT c"), undefined);
  deepStrictEqual(await callsOf("ROLLBACK; BEGIN READONLY; SAVEPOINT a; RELEASE a"), [
    "rollback",
    "begin read",
  ]);
});

Deno.test("Session limits the memory of open savepoints", async () => {
  const { session, run } = recordedSession();
  await run("BEGIN");
  const entryBytes = 64;
  session.transaction.note({
    kind: "savepoint",
    action: "open",
    name: "x".repeat(16 * 1024 * 1024 - entryBytes),
  });
  await run("SAVEPOINT a");
  await rejects(run("SAVEPOINT b"), /open savepoints use more than 16777216 bytes/);
  await run("RELEASE a; SAVEPOINT b");
});

Deno.test("SessionTransaction uses a key once, and reports only what the node has confirmed about its commit", async () => {
  const { node, session: { transaction }, run } = recordedSession();
  const cases = [
    [{}, undefined],
    [{ hasWriter: true }, undefined],
    [{ hasWriter: false }, "empty"],
    [{ isReadOnly: true }, "empty"],
    [{ hasWriter: false, isOpen: false }, undefined],
    [{ hasWriter: false, isKeyed: true }, "keyed"],
    [{ isKeyed: true, isOpen: false }, "keyed"],
  ] as const;
  for (const [facts, kind] of cases) {
    transaction.useKey("replaced");
    transaction.useKey("key");
    for (const key of ["key", undefined]) {
      strictEqual(transaction.commitKind, undefined);
      await run("BEGIN");
      Object.assign(node.transaction, facts);
      deepStrictEqual([node.transaction.options.idempotencyKey, transaction.commitKind], [key, key && kind]);
      await run("ROLLBACK");
    }
  }
});

/** Runs transactions that end as given, and returns the reservation that each one asked for. */
async function reservations(
  { node, run }: ReturnType<typeof recordedSession>,
  ...outcomes:
    ("conflict" | "write" | "read" | "error" | "immediate" | "concurrent" | "concurrent conflict")[]
) {
  const asked = [];
  for (const outcome of outcomes) {
    await run(outcome === "immediate" ? "BEGIN IMMEDIATE" : "BEGIN");
    node.transaction.isConcurrent = outcome.startsWith("concurrent");
    if (outcome === "conflict" || outcome === "error") {
      node.fail(`run ${WRITE}`, outcome === "error" ? FAILED : CONFLICT);
    }
    if (outcome === "concurrent conflict") node.fail("commit", CONFLICT, true);
    await run(`SELECT 1; ${outcome === "read" ? "SELECT 2" : WRITE}; COMMIT`).catch(() =>
      node.transaction.isOpen ? run("ROLLBACK") : undefined
    );
    const [first, second] = node.transaction.runs;
    strictEqual(second?.reserveMs, undefined);
    asked.push(first?.reserveMs ?? 0);
  }
  return asked;
}

Deno.test("SessionTransaction reserves the write lock with the first statement after a conflict", async () => {
  const after = (...outcomes: Parameters<typeof reservations>[1][]) =>
    reservations(recordedSession(), ...outcomes);
  deepStrictEqual(await after("error", "conflict", "write", "write"), [0, 0, 500, 0]);
  deepStrictEqual(await after("conflict", "conflict", "write", "write", "read", "write"), [
    0,
    500,
    1_000,
    500,
    500,
    0,
  ]);
  deepStrictEqual(await after("conflict", "immediate", "write"), [0, 0, 500]);
  deepStrictEqual(await after("concurrent conflict", "concurrent conflict", "write"), [0, 0, 500]);
  deepStrictEqual(await after("conflict", "conflict", "concurrent", "concurrent"), [0, 500, 1_000, 500]);
  const unused = recordedSession();
  await reservations(unused, "conflict");
  await unused.run("BEGIN; ROLLBACK");
  deepStrictEqual(await reservations(unused, "immediate", "write"), [0, 500]);
  const unchecked = recordedSession();
  await reservations(unchecked, "conflict");
  await unchecked.run("BEGIN; SELECT * FROM t", { isolation: "repeatable_read" });
  strictEqual(unchecked.node.transaction.runs[0]?.reserveMs, undefined);
});

Deno.test("SessionTransaction passes a conflict to the session that retries the transaction", async () => {
  const retries = new ExpectedRetries().of(() => "client");
  const asked = [];
  for (
    const outcome of [
      "conflict",
      "conflict",
      "write",
      "write",
      "concurrent conflict",
      "concurrent conflict",
      "write",
    ] as const
  ) {
    asked.push(...await reservations(recordedSession({ retries }), outcome));
  }
  deepStrictEqual(asked, [0, 500, 1_000, 0, 0, 0, 500]);
});

Deno.test("assertTransition() lets a transaction open only through BEGIN, and nothing follow a close", () => {
  for (const from of ["idle", "open", "aborted", "lost", "closed"] as const) {
    throws(() => assertTransition(from, "open"), AssertionError);
  }
  for (const to of ["idle", "beginning", "lost"] as const) {
    throws(() => assertTransition("closed", to), AssertionError);
  }
  for (const to of ["beginning", "lost"] as const) throws(() => assertTransition("open", to), AssertionError);
});
