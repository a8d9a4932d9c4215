/** Tests requests while syncs are slow or never complete. */
import { deepStrictEqual, notStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";

const INSERT = "INSERT INTO t VALUES (1)";
const COUNT = "SELECT count(*) FROM t";

async function stalledCluster(size: number, stalled: number): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size);
  await cluster.execute("CREATE TABLE t (a)");
  await cluster.advance(100);
  cluster.member(stalled).disk.syncMode = "manual";
  return cluster;
}

for (const [id, name] of [[1, "the leader"], [2, "a follower"]] as const) {
  Deno.test(`writes through ${name} do not wait for a former leader's disk (promise 5)`, async () => {
    const cluster = await stalledCluster(3, 1);
    const keyed = cluster.write(id, INSERT, { idempotencyKey: "k" });
    const plain = rejects(cluster.write(id, "INSERT INTO t VALUES (2)"), {
      code: "commit_unknown",
      message: /disk is stalled/,
    });
    await cluster.finish(Promise.all([keyed, plain]));
    deepStrictEqual(await cluster.rows(id, `${COUNT} WHERE a = 1`), [[1]]);
  });
}

Deno.test("a follower with a stalled disk forwards the reads that need newer data", async () => {
  const cluster = await stalledCluster(3, 3);
  const { index } = await cluster.execute(INSERT);
  deepStrictEqual(await cluster.rows(3, COUNT), [[1]]);
  deepStrictEqual(await cluster.rows(3, COUNT, { level: "index", index }), [[1]]);
  deepStrictEqual(await cluster.rows(3, COUNT, { level: "stale" }), [[0]]);
  await rejects(cluster.rows(3, "SELECT b FROM t"), { code: "sql_error" });
  const node = cluster.node(3);
  strictEqual((await cluster.finish(node.describeDatabase("main"))).index, index);
  strictEqual((await cluster.finish(node.listDatabases()))[0]?.index, index);
  strictEqual(node.runsHere("read"), false);
});

Deno.test("a write waits for a stalled disk if no other node can lead", async () => {
  const cluster = await stalledCluster(1, 1);
  let hasEnded = false;
  const write = cluster.write(1, INSERT).finally(() => hasEnded = true);
  await cluster.advance(2_000);
  strictEqual(hasEnded, false);
  const { disk } = cluster.member(1);
  disk.syncMode = "immediate";
  disk.completeAllSyncs();
  await cluster.finish(write);
  deepStrictEqual(await cluster.rows(1, COUNT), [[1]]);
});

for (const syncMs of [1_500, 6_000]) {
  Deno.test(`leadership stays while every node's syncs take ${syncMs} ms`, async () => {
    const cluster = await stalledCluster(3, 1);
    for (const { disk } of cluster.members) disk.syncMode = "manual";
    const writes: Promise<unknown>[] = [];
    for (let step = 0; step < 12; step++) {
      writes.push(cluster.write(1, INSERT, { timeoutMs: 30_000 }));
      await cluster.advance(syncMs / 3, 50);
      // The nodes finish their syncs in turn.
      if (step >= 2) cluster.member(3 - (step + 1) % 3).disk.completeSync();
      strictEqual(cluster.leaderId, 1);
    }
    for (const { disk } of cluster.members) {
      disk.syncMode = "immediate";
      disk.completeAllSyncs();
    }
    await cluster.finish(Promise.all(writes));
  });
}

Deno.test("after all disks have stalled, leadership moves to the nodes that recover", async () => {
  const cluster = await stalledCluster(3, 1);
  for (const { disk } of cluster.members) disk.syncMode = "manual";
  const write = cluster.write(2, INSERT, { idempotencyKey: "k", timeoutMs: 30_000 });
  await cluster.advance(15_000, 50);
  strictEqual(cluster.leaderId, 1);
  for (const { disk } of cluster.members.slice(1)) {
    disk.syncMode = "immediate";
    disk.completeAllSyncs();
  }
  await cluster.advance(8_000, 50);
  notStrictEqual(cluster.leaderId, 1);
  await cluster.finish(write);
});
