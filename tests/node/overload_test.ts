import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";
import { PoolFixture } from "../support/pool_fixture.ts";
import { WriterFixture } from "../support/writer_fixture.ts";
import { LIMITS } from "../../core/base/limits.ts";

Deno.test("a forwarded write that its executor never ran fails with timeout, and has no effect", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t (v)");
  const { writerGate } = cluster.member(1);
  writerGate.hold();
  const write = cluster.write(2, "INSERT INTO t VALUES ('late')", { timeoutMs: 1_000 });
  await rejects(cluster.finish(write), { code: "timeout" });
  const next = cluster.write(2, "INSERT INTO t VALUES ('next')");
  await cluster.advance(20);
  writerGate.release();
  await cluster.finish(next);
  deepStrictEqual(await cluster.rows(2, "SELECT v FROM t"), [["next"]]);
  await cluster.close();
});

Deno.test("a follower without free connections rejects a busy database's writes before forwarding them", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t (v)");
  cluster.node(2).admission.onConnectionsFull(40);
  const writes = Array.from({ length: 20 }, () => cluster.write(2, "INSERT INTO t VALUES (1)"));
  await rejects(cluster.write(2, "INSERT INTO t VALUES (1)"), { code: "queue_full" });
  writes.push(cluster.write(2, "CREATE TABLE t (v)", { database: "quiet" }));
  await cluster.finish(Promise.all(writes));
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t"), [[20]]);
  await cluster.close();
});

Deno.test("a write that is logged just before its deadline has time to commit", async () => {
  const fixture = new WriterFixture();
  const write = fixture.write("late");
  fixture.nowMs = 990;
  await fixture.answer();
  await Promise.resolve();
  strictEqual(fixture.proposed.length, 1);
  fixture.commits.expire(1_500);
  fixture.commit();
  strictEqual((await write).index, 1);
});

for (const kind of ["query", "write"]) {
  Deno.test(`an executor is not killed sooner because its ${kind} was nearly expired`, () => {
    const fixture = new PoolFixture(1);
    const executor = fixture.reader(0);
    executor.answer({ kind: "ready" });
    fixture.write(7, "first", 60_000);
    if (kind === "write") fixture.write(8, "second", 3_000);
    else fixture.read("second", { deadlineMs: fixture.clock.nowMs() + 3_000 }).catch(() => {});
    fixture.clock.advance(2_990);
    executor.finishWrite();
    fixture.clock.advance(3_900);
    ok(!executor.isTerminated);
    fixture.clock.advance(200);
    ok(executor.isTerminated);
  });
}

Deno.test("a database that fills the query queue neither rejects nor delays another database's query", async () => {
  const fixture = new PoolFixture(1);
  fixture.create("quiet");
  const busy = Array.from({ length: LIMITS.readQueueLengthMax + 1 }, () => fixture.read("busy"));
  await rejects(fixture.read("busy"), { code: "queue_full" });
  const quiet = fixture.read("quiet", { database: "quiet" });
  await rejects(busy.at(-1)!, { code: "queue_full" });
  fixture.reader(0).finish();
  fixture.reader(0).finish();
  strictEqual(await quiet, "quiet");
});
