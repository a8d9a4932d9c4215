import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { WriterFixture as Bench } from "../../../tests/support/writer_fixture.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import { packResponses } from "../../executor/packed_results.ts";
import type { PendingWrite } from "./pending_write.ts";

Deno.test("DatabaseWriter queues writes during a batch and starts the next batch before the previous one commits", async () => {
  const bench = new Bench();
  const first = bench.write("a");
  const rest = [bench.write("b"), bench.write("c")];
  deepStrictEqual(bench.names(0), ["a"]);
  await bench.answer();
  deepStrictEqual(bench.names(1), ["b", "c"]);
  strictEqual(bench.appends, 1, "the session continues on the uncommitted tip");
  await bench.answer();
  bench.commit();
  deepStrictEqual((await Promise.all([first, ...rest])).map(({ index }) => index), [1, 2, 2]);
});

Deno.test("DatabaseWriter does not respond before the commit, even to a failed statement (promise 1)", async () => {
  const bench = new Bench();
  let responded = false;
  const failed = bench.write("bad").finally(() => (responded = true));
  failed.catch(() => {});
  const error = { code: "constraint_failed", message: "UNIQUE", details: {} } as const;
  await bench.answer({ responses: packResponses([{ ok: false, error }]), bodies: [] });
  await new Promise((resolve) => queueMicrotask(() => resolve(undefined)));
  strictEqual(responded, false);
  bench.commit();
  await rejects(failed, { code: "constraint_failed" });
  strictEqual(bench.confirmedCount, 1, "a batch without an entry needs a leadership confirmation");
});

Deno.test("DatabaseWriter reports a statement timeout even without time to confirm what it read", async () => {
  const bench = new Bench();
  for (
    const [code, responded] of [
      ["statement_timeout", "statement_timeout"],
      ["constraint_failed", "timeout"],
    ] as const
  ) {
    const failed = bench.write("slow");
    await bench.answer({
      responses: packResponses([{ ok: false, error: { code, message: "", details: {} } }]),
      bodies: [],
    });
    bench.commit(new NodeError("commit_unknown", "late"));
    await rejects(failed, { code: responded });
  }
});

Deno.test("DatabaseWriter fails only the request that crashed the session and retries the others (promise 7)", async () => {
  const bench = new Bench();
  const first = bench.write("x");
  const guilty = bench.write("guilty");
  const innocent = bench.write("innocent");
  await bench.answer();
  const error = { code: "engine_failed", message: "lost", details: {} } as const;
  const failed = { ok: false, error } as const;
  await bench.answer({ responses: packResponses([failed, failed]), bodies: [], diedAt: 0 });
  await rejects(guilty, { code: "engine_failed" });
  deepStrictEqual(bench.names(2), ["innocent"]);
  await bench.answer();
  bench.commit();
  await Promise.all([first, innocent]);
});

Deno.test("DatabaseWriter.close() rejects unlogged writes and ignores the executor's late response", async () => {
  const bench = new Bench();
  const running = bench.write("a");
  const waiting = bench.write("b");
  bench.writer.close(new NodeError("not_leader", "gone"));
  await rejects(running, { code: "not_leader" });
  await rejects(waiting, { code: "not_leader" });
  await bench.answer();
  strictEqual(bench.proposed.length, 0);
  strictEqual(bench.closedSessions, 1);
});

Deno.test("DatabaseWriter discards a session that is ahead of the log when a proposal is rejected", async () => {
  const bench = new Bench();
  const rejected = bench.write("a");
  bench.rejection = new NodeError("queue_full", "too much");
  await bench.answer();
  await rejects(rejected, { code: "queue_full" });
  strictEqual(bench.closedSessions, 1);
  bench.rejection = undefined;
  const next = bench.write("b");
  strictEqual(bench.appends, 2, "a new session needs to see the whole log");
  await bench.answer();
  bench.commit();
  await next;
});

Deno.test("DatabaseWriter rejects writes when the queue is full and expires writes that time out", async () => {
  const bench = new Bench();
  bench.write("running").catch(() => {});
  const waiting = Array.from({ length: LIMITS.writeQueueLengthMax }, () => bench.write("w"));
  const settled = Promise.allSettled(waiting);
  await rejects(bench.write("one more"), { code: "queue_full" });
  bench.nowMs = 2_000;
  bench.writer.expire(bench.nowMs);
  const results = await settled;
  strictEqual(
    results.every((result) => result.status === "rejected" && result.reason.code === "timeout"),
    true,
  );
  strictEqual(bench.writer.pendingCount, 1, "only the running write remains");
  throws(() => {
    bench.writer.close(new NodeError("stopping", "x"));
    bench.writer.add({} as PendingWrite);
  }, /is closed/);
});

Deno.test("DatabaseWriter retries each write alone after a batch loses its executor (promise 7)", async () => {
  const bench = new Bench();
  const first = bench.write("first");
  const others = ["innocent", "guilty", "late"].map((name) => bench.write(name));
  await bench.answer();
  deepStrictEqual(bench.names(1), ["innocent", "guilty", "late"]);
  await bench.loseExecutor(true);
  deepStrictEqual(bench.names(2), ["innocent"]);
  await bench.answer();
  deepStrictEqual(bench.names(3), ["guilty"]);
  await bench.loseExecutor(true);
  await rejects(others[1]!, { code: "engine_failed" });
  deepStrictEqual(bench.names(4), ["late"]);
  await bench.answer();
  bench.commit();
  await Promise.all([first, others[0], others[2]]);
});

Deno.test("DatabaseWriter runs a quarantined write in its own batch", async () => {
  const bench = new Bench();
  const writes = [bench.write("first")];
  for (const name of ["a", "b", "suspect", "c", "d"]) writes.push(bench.write(name, {}, name === "suspect"));
  const batches = [["first"], ["a", "b"], ["suspect"], ["c", "d"]];
  for (const [i, names] of batches.entries()) {
    deepStrictEqual(bench.names(i), names);
    await bench.answer();
  }
  bench.commit();
  await Promise.all(writes);
});

Deno.test("DatabaseWriter fails the running write of a lost executor and retries a waiting one (promise 7)", async () => {
  const bench = new Bench();
  const running = bench.write("a");
  await bench.loseExecutor(true);
  await rejects(running, { code: "engine_failed" });
  const innocent = bench.write("b");
  await bench.loseExecutor(false);
  deepStrictEqual(bench.names(2), ["b"]);
  await bench.answer();
  bench.commit();
  await innocent;
});

Deno.test("DatabaseWriter proposes all entries of a transaction together", async () => {
  const bench = new Bench();
  const large = bench.write("large");
  await bench.answer({ bodies: [new Uint8Array([1]), new Uint8Array([2])] });
  bench.commit();
  await large;
  deepStrictEqual(bench.proposals, [2]);
});

Deno.test("DatabaseWriter limits a statement to its request's remaining time", async () => {
  const bench = new Bench();
  bench.write("running").catch(() => {});
  bench.write("waiting").catch(() => {});
  bench.nowMs = 400;
  await bench.answer();
  deepStrictEqual(bench.sent.map(({ requests }) => requests[0]!.runMsMax), [1_000, 600]);
});

Deno.test("DatabaseWriter records queue and run times for successful writes only", async () => {
  const bench = new Bench();
  const first = bench.write("first");
  bench.nowMs = 3;
  const waiting = [bench.write("good"), bench.write("bad")];
  bench.nowMs = 10;
  await bench.answer({ runMs: 6 });
  bench.nowMs = 30;
  const ok = { ok: true, value: { format: "json", count: 1, bytes: new Uint8Array(0) } } as const;
  const error = { code: "constraint_failed", message: "UNIQUE", details: {} } as const;
  await bench.answer({ runMs: 15, responses: packResponses([ok, { ok: false, error }]) });
  bench.nowMs = 31;
  bench.commit();
  deepStrictEqual((await Promise.allSettled([first, ...waiting])).map(({ status }) => status), [
    "fulfilled",
    "fulfilled",
    "rejected",
  ]);
  const { writes, queueMs, sqliteMs, executorMs } = bench.commits.totals;
  deepStrictEqual(
    { writes, queueMs, sqliteMs, executorMs },
    { writes: 2, queueMs: 0 + 7, sqliteMs: 10 + 20, executorMs: 6 + 15 },
  );
});

Deno.test("DatabaseWriter does not time a batch that changed nothing", async () => {
  const bench = new Bench();
  const write = bench.write("nothing");
  await bench.answer({ bodies: [] });
  bench.commit();
  await write;
  strictEqual(bench.commits.totals.writes, 0);
});

Deno.test("DatabaseWriter retries a batch's unfinished writes in a new session and settles the rest (promise 5)", async () => {
  const bench = new Bench();
  const first = bench.write("first");
  const rest = [bench.write("done"), bench.write("long"), bench.write("refused")];
  await bench.answer();
  const error = { code: "constraint_failed", message: "UNIQUE", details: {} } as const;
  const given = { code: "cancelled", message: "", details: {} } as const;
  const done = { ok: true, value: { format: "json", count: 1, bytes: new Uint8Array(0) } } as const;
  const responses = packResponses([done, { ok: false, error: given }, { ok: false, error }]);
  await bench.answer({ responses, unfinished: [1] });
  deepStrictEqual(bench.names(2), ["long"]);
  strictEqual(bench.proposed.length, 2, "the finished writes are logged first");
  await bench.answer();
  bench.commit();
  deepStrictEqual((await Promise.all([first, rest[0], rest[1]])).map((response) => response?.index), [
    1,
    2,
    3,
  ]);
  await rejects(rest[2]!, { code: "constraint_failed" });
});

Deno.test("DatabaseWriter starts nothing else while it appends pending entries for a transaction", async () => {
  const bench = new Bench();
  const first = bench.write("first");
  const begun = bench.begin();
  const behind = bench.write("behind");
  behind.catch(() => {});
  bench.hasSession = false;
  // Publishing entries during the append makes every writer check its queue.
  bench.onAppend = () => bench.writer.pump();
  await bench.answer();
  deepStrictEqual([bench.stepKinds, bench.sent.length], [["begin"], 1]);
  await bench.respondToStep();
  bench.commit();
  await Promise.all([first, begun]);
  bench.writer.close(new NodeError("not_leader", "gone"));
});

Deno.test("DatabaseWriter rejects a transaction if appending pending entries closes the writer", async () => {
  const bench = new Bench();
  bench.onAppend = () => bench.writer.close(new NodeError("not_leader", "gone"));
  await rejects(bench.begin(), { code: "not_leader" });
  strictEqual(bench.steps.length, 0);
});

Deno.test("DatabaseWriter rejects requests that need a new session while the log is out of space (promise 1)", async () => {
  const bench = new Bench();
  bench.appendRejection = new NodeError("disk_full", "no room");
  await rejects(bench.write("a"), { code: "disk_full" });
  await rejects(bench.begin(), { code: "disk_full" });
  deepStrictEqual([bench.sent.length, bench.steps.length], [0, 0]);
  bench.appendRejection = undefined;
  const write = bench.write("b");
  await bench.answer();
  bench.commit();
  await write;
});

Deno.test("DatabaseWriter retries writes one by one if their batch did not fit on the disk", async () => {
  const bench = new Bench();
  const first = bench.write("a");
  const [large, small] = [bench.write("large"), bench.write("small")];
  await bench.answer();
  bench.rejection = new NodeError("disk_full", "no room");
  await bench.answer();
  deepStrictEqual(bench.names(2), ["large"]);
  await bench.answer();
  await rejects(large, { code: "disk_full" });
  deepStrictEqual(bench.names(3), ["small"]);
  bench.rejection = undefined;
  const later = [bench.write("b"), bench.write("c")];
  await bench.answer();
  deepStrictEqual(bench.names(4), ["b", "c"], "the others run together again");
  await bench.answer();
  bench.commit();
  await Promise.all([first, small, ...later]);
});

Deno.test("DatabaseWriter limits the number of writes in a batch", async () => {
  const bench = new Bench();
  const first = bench.write("first");
  const names = Array.from({ length: LIMITS.writesPerBatchMax }, (_, i) => `write ${i}`);
  const rest = [...names, "last"].map((name) => bench.write(name));
  await bench.answer();
  deepStrictEqual(bench.names(1), names);
  strictEqual(bench.writer.pendingCount, LIMITS.writesPerBatchMax + 1);
  await bench.answer();
  deepStrictEqual(bench.names(2), ["last"]);
  await bench.answer();
  bench.commit();
  await Promise.all([first, ...rest]);
  strictEqual(bench.commits.totals.writes, LIMITS.writesPerBatchMax + 2);
});

Deno.test("writes and transactions time out and can be canceled while they wait for an executor", async () => {
  for (const code of ["timeout", "cancelled"]) {
    for (const isTransaction of [false, true]) {
      const bench = new Bench();
      const begun = isTransaction ? bench.begin() : undefined;
      if (isTransaction) await bench.respondToStep();
      const transaction = await begun;
      bench.lacksExecutor = true;
      const failed = rejects(transaction?.commit(1_000) ?? bench.write("a"), { code });
      if (code === "cancelled") bench.writer.active()[0]!.cancel();
      else bench.nowMs = 1_000;
      bench.writer.expire(bench.nowMs);
      deepStrictEqual([bench.writer.isIdle, bench.closedSessions], [true, 1]);
      await failed;
    }
  }
});

Deno.test("canceling a write also cancels its queued retries", async () => {
  const bench = new Bench();
  const [, retry] = ["a", "a", "b"].map((idempotencyKey) => bench.write("w", { idempotencyKey }));
  bench.writer.active()[0]!.cancel();
  strictEqual(bench.writer.pendingCount, 2);
  await rejects(retry!, { code: "cancelled" });
});
