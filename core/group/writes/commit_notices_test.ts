import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { CommitNotices } from "./commit_notices.ts";

function bench(expectsEntry = (): boolean => false) {
  const clock = new ManualClock();
  const reported: number[] = [];
  const news = new CommitNotices({ clock, expectsEntry, send: () => reported.push(clock.nowMs()) });
  return { clock, news, reported };
}

Deno.test("CommitNotices sends one notice after two milliseconds without new entries", () => {
  const { clock, news, reported } = bench();
  news.set(true);
  clock.advance(1);
  strictEqual(reported.length, 0);
  clock.advance(1);
  strictEqual(reported.length, 1);
  clock.advance(100);
  strictEqual(reported.length, 1);
});

Deno.test("CommitNotices sends nothing while new entries keep carrying the commit index", () => {
  const { clock, news, reported } = bench();
  for (let round = 0; round < 50; round++) {
    news.set(true);
    clock.advance(1.5);
    news.set(false);
    clock.advance(0.2);
  }
  clock.advance(10);
  strictEqual(reported.length, 0);
  strictEqual(clock.nextDueMs(), undefined);
  news.set(true);
  clock.advance(2);
  strictEqual(reported.length, 1);
});

Deno.test("CommitNotices sends nothing after it is stopped", () => {
  const { clock, news, reported } = bench();
  news.set(true);
  news.stop();
  clock.advance(10);
  strictEqual(reported.length, 0);
});

Deno.test("CommitNotices waits longer for an expected entry, but not after that entry", () => {
  let expectsEntry = true;
  const { clock, news, reported } = bench(() => expectsEntry);
  const startMs = clock.nowMs();
  news.set(true);
  clock.advance(30);
  news.set(false);
  news.set(true);
  clock.advance(5);
  news.set(false);
  expectsEntry = false;
  news.set(true);
  clock.advance(100);
  deepStrictEqual(reported.map((ms) => ms - startMs), [20, 37]);
});

Deno.test("a write in progress delays commit notices briefly, but no read that waits for an index", async () => {
  const cluster = await NodeCluster.start(3);
  const { clock } = cluster.network;
  for (const name of ["main", "other"]) await cluster.execute("CREATE TABLE t (n)", name);
  await cluster.advance(200);
  /** Returns the time from a commit until a follower publishes it. */
  const delayMs = async (isRead: boolean): Promise<number> => {
    let index = Infinity;
    void cluster.write(1, "INSERT INTO t VALUES (1)").then((response) => index = response.index);
    await cluster.until(() => index < Infinity, 1);
    const startMs = clock.nowMs();
    const read = isRead
      ? cluster.node(3).member.group.reads.reach("index", index, undefined, Infinity)
      : null;
    await cluster.until(() => cluster.node(3).member.group.options.store.publishedIndex >= index, 1);
    await read;
    return clock.nowMs() - startMs;
  };
  const idleMs = await delayMs(false);
  const transaction = await cluster.finish(
    cluster.node(1).beginTransaction("other", { access: "write", timeoutMs: 5_000 }),
  );
  ok(await delayMs(true) <= idleMs);
  const busyMs = await delayMs(false);
  ok(busyMs > idleMs && busyMs <= idleMs + 18, `${busyMs} ms, and ${idleMs} ms when idle`);
  await cluster.advance(50);
  ok(await delayMs(false) <= idleMs, "an idle transaction delays nothing");
  await cluster.finish(transaction.rollback(1_000));
  await cluster.close();
});
