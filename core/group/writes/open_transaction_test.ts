import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { WriterFixture } from "../../../tests/support/writer_fixture.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { beginsTransaction } from "../../executor/messages.ts";
import { packResponses } from "../../executor/packed_results.ts";
import type { Transaction } from "../../service/sql.ts";

const STATEMENT = { sql: "s", parameters: [] };
const OPTIONS = { format: "json", rowShape: "arrays", timeoutMs: 1_000 } as const;

async function opened(): Promise<{ bench: WriterFixture; transaction: Transaction }> {
  const bench = new WriterFixture();
  const begun = bench.begin();
  await bench.respondToStep();
  return { bench, transaction: await begun };
}

/** Lets pending microtasks run. */
async function settle(): Promise<void> {
  for (let i = 0; i < 20; i++) await Promise.resolve();
}

async function responded(bench: WriterFixture, transaction: Transaction): Promise<void> {
  const done = transaction.run(STATEMENT, OPTIONS);
  await bench.respondToStep();
  await settle();
  bench.commit();
  await done;
}

Deno.test("OpenTransaction holds the write lock exclusively, in queue order", async () => {
  const bench = new WriterFixture();
  const running = bench.write("a");
  const begun = bench.begin();
  const rest = [bench.write("b"), bench.begin(), bench.write("c")];
  deepStrictEqual([bench.sent.length, bench.steps.length], [1, 0]);
  await bench.answer();
  deepStrictEqual(bench.stepKinds, ["begin"]);
  strictEqual(bench.appends, 1, "the existing session is reused");
  await bench.respondToStep();
  const transaction = await begun;
  await responded(bench, transaction);
  deepStrictEqual([bench.sent.length, bench.writer.pendingCount, bench.writer.isIdle], [1, 4, false]);
  const committed = transaction.commit(1_000);
  await bench.respondToStep();
  deepStrictEqual(bench.names(1), ["b"], "writes queued behind the next transaction must wait");
  strictEqual(bench.proposed.length, 2);
  await settle();
  bench.commit();
  deepStrictEqual(await committed, { index: 2 });
  await bench.answer();
  deepStrictEqual(bench.stepKinds, ["begin", "run", "commit", "begin"]);
  await bench.respondToStep();
  const second = await rest[1] as Transaction;
  const rolledBack = second.rollback();
  await bench.respondToStep();
  await rolledBack;
  deepStrictEqual(bench.names(2), ["c"]);
  await bench.answer();
  bench.commit();
  await Promise.all([running, rest[0], rest[2]]);
});

/** Begins a transaction in the session that an uncommitted batch left open. */
async function pinned(): Promise<{ bench: WriterFixture; transaction: Transaction }> {
  const bench = new WriterFixture();
  bench.mayPin = true;
  void bench.write("a");
  const begun = bench.begin();
  await bench.answer();
  return { bench, transaction: await begun };
}

Deno.test("OpenTransaction begins with its first statement if the session is already open", async () => {
  const { bench, transaction } = await pinned();
  await responded(bench, transaction);
  await responded(bench, transaction);
  const rolledBack = transaction.rollback();
  await bench.respondToStep();
  await rolledBack;
  deepStrictEqual(bench.stepKinds, ["run", "run", "rollback"]);
  deepStrictEqual(bench.steps.map(({ step }) => beginsTransaction(step)), [true, false, false]);
});

Deno.test("OpenTransaction rolls back without a step if no statement has begun it", async () => {
  const { bench, transaction } = await pinned();
  strictEqual(bench.isPinned, true);
  await transaction.rollback();
  deepStrictEqual([bench.stepKinds, bench.isPinned, bench.writer.isIdle], [[], false, true]);
});

Deno.test("OpenTransaction confirms its starting state on a commit without statements (promise 2)", async () => {
  const { bench, transaction } = await pinned();
  let hasResponded = false;
  const committed = transaction.commit(1_000).finally(() => (hasResponded = true));
  await settle();
  deepStrictEqual(
    [hasResponded, bench.stepKinds, bench.isPinned, bench.writer.isIdle],
    [false, [], false, true],
  );
  bench.commit();
  deepStrictEqual([await committed, bench.confirmedCount], [{ index: 1 }, 1]);
});

Deno.test("OpenTransaction returns nothing, not even errors, until its starting state is confirmed (promises 1, 2)", async () => {
  const { bench, transaction } = await opened();
  let hasResponded = false;
  const failed = Promise.resolve(transaction.run(STATEMENT, OPTIONS)).finally(() => (hasResponded = true));
  failed.catch(() => {});
  const error = { code: "constraint_failed", message: "UNIQUE", details: {} } as const;
  await bench.respondToStep({ responses: packResponses([{ ok: false, error }]) });
  await settle();
  deepStrictEqual([hasResponded, bench.confirmedCount], [false, 1]);
  bench.commit();
  await rejects(failed, { code: "constraint_failed" });
  strictEqual(transaction.isOpen, true);
  await responded(bench, transaction);
  strictEqual(bench.confirmedCount, 1, "the starting state needs only one confirmation");
});

Deno.test("OpenTransaction.rollback() stops the running statement and then rolls back", async () => {
  const { bench, transaction } = await opened();
  const running = transaction.run(STATEMENT, OPTIONS);
  const rolledBack = transaction.rollback();
  strictEqual(transaction.isOpen, false);
  deepStrictEqual([bench.stopped, bench.stepKinds], [[bench.steps[1]!.batchNumber], ["begin", "run"]]);
  await bench.respondToStep();
  await rejects(Promise.resolve(running), { code: "sql_error" });
  deepStrictEqual(bench.stepKinds, ["begin", "run", "rollback"]);
  strictEqual(bench.writer.isIdle, false);
  await bench.respondToStep();
  await rolledBack;
  deepStrictEqual([bench.writer.isIdle, bench.proposed.length], [true, 0]);
});

Deno.test("OpenTransaction stops only the statement whose signal is aborted", async () => {
  const { bench, transaction } = await opened();
  const controller = new AbortController();
  const stopped = transaction.run(STATEMENT, { ...OPTIONS, signal: controller.signal });
  controller.abort();
  deepStrictEqual(bench.stopped, [bench.steps[1]!.batchNumber]);
  const error = { code: "cancelled", message: "stopped", details: {} } as const;
  await bench.respondToStep({ responses: packResponses([{ ok: false, error }]) });
  await settle();
  bench.commit();
  await rejects(Promise.resolve(stopped), { code: "cancelled" });
  strictEqual(transaction.isOpen, true);
  await rejects(Promise.resolve(transaction.run(STATEMENT, { ...OPTIONS, signal: controller.signal })), {
    code: "cancelled",
  });
  const late = new AbortController();
  const done = transaction.run(STATEMENT, { ...OPTIONS, signal: late.signal });
  await bench.respondToStep();
  await done;
  const next = transaction.run(STATEMENT, OPTIONS);
  late.abort();
  strictEqual(bench.stopped.length, 1);
  await bench.respondToStep();
  await next;
});

Deno.test("OpenTransaction ignores a rollback during a commit that succeeds", async () => {
  const { bench, transaction } = await opened();
  const committed = transaction.commit(1_000);
  const rolledBack = transaction.rollback();
  await bench.respondToStep();
  await rolledBack;
  await settle();
  bench.commit();
  deepStrictEqual(await committed, { index: 1 });
  deepStrictEqual(bench.stepKinds, ["begin", "commit"]);
});

Deno.test("OpenTransaction fails the commit and discards the session if the proposal is rejected", async () => {
  const { bench, transaction } = await opened();
  const committed = transaction.commit(1_000);
  const next = bench.write("next");
  bench.rejection = new NodeError("disk_full", "full");
  await bench.respondToStep();
  await rejects(committed, { code: "disk_full" });
  deepStrictEqual([bench.closedSessions, transaction.isOpen], [1, false]);
  bench.rejection = undefined;
  strictEqual(bench.appends, 2, "in a new session");
  await bench.answer();
  bench.commit();
  await next;
});

Deno.test("OpenTransaction ends when its executor is lost, but is retried if it had not begun (promise 7)", async () => {
  const { bench, transaction } = await opened();
  const running = transaction.run(STATEMENT, OPTIONS);
  const begun = bench.begin();
  await bench.loseExecutor(false);
  await rejects(Promise.resolve(running), { code: "transaction_conflict", retry: "safe" });
  await rejects(transaction.commit(1_000), { code: "transaction_conflict" });
  await transaction.rollback();
  deepStrictEqual(bench.stepKinds, ["begin", "run", "begin"]);
  await bench.loseExecutor(false);
  deepStrictEqual(bench.stepKinds, ["begin", "run", "begin", "begin"]);
  await bench.respondToStep();
  strictEqual((await begun).isOpen, true);
  const blamed = new WriterFixture();
  const rejected = blamed.begin();
  await blamed.loseExecutor(true);
  await rejects(rejected, { code: "engine_failed" });
});

Deno.test("OpenTransaction ends with the writer's close reason and ignores late results", async () => {
  const { bench, transaction } = await opened();
  const committed = transaction.commit(1_000);
  bench.writer.close(new NodeError("not_leader", "gone"));
  await rejects(committed, { code: "not_leader" });
  await bench.respondToStep();
  deepStrictEqual([bench.proposed.length, bench.closedSessions], [0, 1]);
  await rejects(Promise.resolve(transaction.run(STATEMENT, OPTIONS)), { code: "not_leader" });
});

Deno.test("OpenTransaction limits idle time while other writes wait", async () => {
  const { bench, transaction } = await opened();
  bench.begin(600_000).catch(() => {});
  const slow = transaction.run(STATEMENT, OPTIONS);
  bench.nowMs += LIMITS.transactionIdleMsMax;
  bench.writer.expire(bench.nowMs);
  await bench.respondToStep();
  await settle();
  bench.commit();
  await slow;
  bench.nowMs += LIMITS.transactionIdleMsMax - 1;
  bench.writer.expire(bench.nowMs);
  strictEqual(transaction.isOpen, true);
  bench.nowMs += 1;
  bench.writer.expire(bench.nowMs);
  strictEqual(transaction.isOpen, false);
  deepStrictEqual(bench.stepKinds, ["begin", "run", "rollback"]);
});

/** Runs a statement that takes `runMs`, with a tick just before it ends. */
async function runFor(bench: WriterFixture, transaction: Transaction, runMs: number): Promise<void> {
  const done = transaction.run(STATEMENT, { ...OPTIONS, timeoutMs: runMs + 1 });
  Promise.resolve(done).catch(() => {});
  bench.writer.expire(bench.nowMs += runMs);
  await bench.respondToStep();
  await settle();
  bench.commit();
  await done;
}

Deno.test("only the time between statements counts toward the limit of a transaction that blocks writers", async () => {
  const { bench, transaction } = await opened();
  bench.begin(Infinity).catch(() => {});
  await runFor(bench, transaction, 3_600_000);
  for (let idleMs = 0; idleMs < LIMITS.transactionMsMax; idleMs += 5_000) {
    await responded(bench, transaction);
    bench.writer.expire(bench.nowMs += 5_000);
  }
  await rejects(Promise.resolve(transaction.run(STATEMENT, OPTIONS)), /open for 60000 ms/);
});

Deno.test("consecutive statements cannot keep a transaction open indefinitely", async () => {
  const { bench, transaction } = await opened();
  for (let i = 0; i < 3; i++) await runFor(bench, transaction, 400_000);
  await rejects(runFor(bench, transaction, 1), /open for 600000 ms/);
});

Deno.test("OpenTransaction may stay idle for minutes while no other write waits", async () => {
  const { bench, transaction } = await opened();
  bench.nowMs += LIMITS.transactionAloneMsMax - 1;
  bench.writer.expire(bench.nowMs);
  strictEqual(transaction.isOpen, true);
  bench.nowMs += 1;
  bench.writer.expire(bench.nowMs);
  strictEqual(transaction.isOpen, false);
});

Deno.test("OpenTransaction is rejected and rolled back if it begins after its deadline", async () => {
  const bench = new WriterFixture();
  const begun = bench.begin(300);
  bench.nowMs = 300;
  bench.writer.expire(bench.nowMs);
  await rejects(begun, { code: "timeout" });
  await bench.respondToStep();
  deepStrictEqual(bench.stepKinds, ["begin", "rollback"]);
  await bench.respondToStep();
  ok(bench.writer.isIdle);
});

Deno.test("OpenTransaction discards the session if a rollback fails", async () => {
  const { bench, transaction } = await opened();
  const rolledBack = transaction.rollback();
  const error = { code: "sql_error", message: "?", details: {} } as const;
  await bench.respondToStep({ responses: packResponses([{ ok: false, error }]), isOpen: true });
  await rolledBack;
  deepStrictEqual([bench.closedSessions, bench.writer.isIdle], [1, true]);
});
