import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeError } from "../../base/errors.ts";
import { type BatchTimes, CommitQueue } from "./commit_queue.ts";
import type { PendingWrite } from "./pending_write.ts";

/** A queue with a clock and a log that the test controls. */
class Bench {
  nowMs = 0;
  publishedIndex = 0;
  /** The term of every entry in the log. */
  term: number | undefined = 2;
  readonly commits = new CommitQueue({
    clock: { nowMs: () => this.nowMs },
    store: this,
    log: { termAt: () => this.term },
  });

  at(nowMs: number, what: () => void): void {
    this.nowMs = nowMs;
    what();
  }

  /** Waits for an entry of term 2. */
  wait(index: number, deadlineMs = Infinity): Promise<number> {
    return new Promise((resolve, reject) =>
      this.commits.add({ index, term: 2 }, [{
        deadlineMs,
        settle: (fate) => fate instanceof NodeError ? reject(fate) : resolve(fate.index),
      }])
    );
  }

  batch(index: number, times: Partial<BatchTimes> = {}): void {
    const immediately = { writes: 1, queueMs: 0, startedMs: 0, ranMs: 0, executorMs: 0 };
    this.commits.add({ index, term: 2 }, [], { ...immediately, ...times });
  }
}

const NOTHING = { writes: 0, queueMs: 0, sqliteMs: 0, executorMs: 0, logMs: 0, fsyncMs: 0, networkMs: 0 };

Deno.test("CommitQueue settles each waiter when its entry commits, regardless of arrival order", async () => {
  const bench = new Bench();
  const done: number[] = [];
  const waits = [7, 5, 6].map((index) => bench.wait(index).then((at) => done.push(at)));
  bench.commits.published(6);
  await Promise.all(waits.slice(1));
  deepStrictEqual([done, bench.commits.waitingCount], [[5, 6], 1]);
  bench.commits.published(7);
  await Promise.all(waits);
  strictEqual(bench.commits.waitingCount, 0);
});

Deno.test("CommitQueue returns `not_leader` only if another entry committed at the same index (promise 5)", async () => {
  const bench = new Bench();
  const lost = bench.wait(5);
  bench.term = 3;
  bench.commits.published(4);
  strictEqual(bench.commits.waitingCount, 1, "a newer term alone decides nothing");
  bench.commits.published(5);
  await rejects(lost, { code: "not_leader" });
});

Deno.test("CommitQueue reports an unknown outcome for an entry replaced by a snapshot (promise 5)", async () => {
  const bench = new Bench();
  const lost = bench.wait(5);
  bench.term = undefined;
  bench.commits.published(9);
  await rejects(lost, { code: "commit_unknown" });
});

Deno.test("CommitQueue immediately settles an entry below the published index", async () => {
  const bench = new Bench();
  bench.publishedIndex = 9;
  strictEqual(await bench.wait(5), 5);
  bench.term = 3;
  await rejects(bench.wait(5), { code: "not_leader" });
});

Deno.test("CommitQueue.expire() reports an unknown outcome (promise 5)", async () => {
  const bench = new Bench();
  const late = bench.wait(5, 100);
  const early = bench.wait(6, 300);
  bench.commits.expire(200);
  await rejects(late, { code: "commit_unknown" });
  bench.commits.published(6);
  strictEqual(await early, 6);
});

Deno.test("CommitQueue gives each write its own deadline but counts the whole batch on commit", () => {
  const bench = new Bench();
  const fates: string[] = [];
  const waiter = (name: string, deadlineMs: number) => ({
    deadlineMs,
    write: { request: { database: "main", statements: [] }, queuedMs: 0 } as unknown as PendingWrite,
    settle: (fate: object) =>
      void fates.push(`${name} ${fate instanceof NodeError ? fate.code : "committed"}`),
  });
  const times = { writes: 2, queueMs: 0, startedMs: 0, ranMs: 0, executorMs: 0 };
  bench.commits.add({ index: 5, term: 2 }, [waiter("a", 100), waiter("b", 300)], times);
  strictEqual(bench.commits.active("main").length, 2);
  bench.commits.expire(200);
  deepStrictEqual(fates, ["a commit_unknown"]);
  strictEqual(bench.commits.active("main").length, 1, "a settled write is no longer active");
  bench.commits.published(5);
  deepStrictEqual([fates, bench.commits.totals.writes], [["a commit_unknown", "b committed"], 2]);
});

Deno.test("CommitQueue.stop() rejects both current and later waiters", async () => {
  const bench = new Bench();
  const before = bench.wait(1);
  bench.commits.stop();
  await rejects(before, { code: "commit_unknown" });
  await rejects(bench.wait(2), { code: "commit_unknown" });
  strictEqual(bench.commits.waitingCount, 0);
});

Deno.test("CommitQueue counts each stage's duration once per write in the batch", () => {
  const bench = new Bench();
  const { commits } = bench;
  bench.batch(7, { writes: 2, queueMs: 6, startedMs: 5, ranMs: 15, executorMs: 8 });
  bench.at(17, () => commits.appended(7));
  bench.at(20, () => commits.synced(7));
  deepStrictEqual(commits.totals, NOTHING, "nothing counts before the commit");
  bench.at(26, () => commits.published(7));
  deepStrictEqual(commits.totals, {
    writes: 2,
    queueMs: 6,
    sqliteMs: 2 * 10,
    executorMs: 2 * 8,
    logMs: 2 * 2,
    fsyncMs: 2 * 3,
    networkMs: 2 * 6,
  });
});

Deno.test("CommitQueue tracks concurrent batches separately by index", () => {
  const bench = new Bench();
  const { commits } = bench;
  bench.batch(7);
  bench.at(10, () => commits.appended(7));
  bench.batch(9, { startedMs: 10, ranMs: 10 });
  bench.at(30, () => commits.appended(9));
  // This sync started before the second append.
  bench.at(100, () => commits.synced(7));
  bench.at(150, () => commits.synced(8));
  bench.at(200, () => commits.published(8));
  deepStrictEqual(commits.totals, { ...NOTHING, writes: 1, logMs: 10, fsyncMs: 90, networkMs: 100 });
  bench.at(300, () => commits.synced(9));
  bench.at(300, () => commits.published(9));
  deepStrictEqual(commits.totals, { ...NOTHING, writes: 2, logMs: 30, fsyncMs: 360, networkMs: 100 });
});

Deno.test("CommitQueue ends the fsync stage at the commit if a majority beats the local disk", () => {
  const bench = new Bench();
  const { commits } = bench;
  bench.batch(1);
  bench.at(1, () => commits.appended(1));
  bench.at(4, () => commits.published(1));
  bench.at(9, () => commits.synced(1));
  deepStrictEqual(commits.totals, { ...NOTHING, writes: 1, logMs: 1, fsyncMs: 3 });
});

Deno.test("CommitQueue does not count batches that were in flight when leadership was lost", () => {
  const bench = new Bench();
  bench.batch(1);
  bench.commits.forgetTimes();
  bench.at(5, () => bench.commits.published(1));
  deepStrictEqual(bench.commits.totals, NOTHING);
});
