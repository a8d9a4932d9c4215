import { deepStrictEqual, match } from "node:assert/strict";
import { divideMemory, MEMORY_BYTES_MIN } from "../../core/base/resources/memory_budget.ts";
import { metric, NodeCluster } from "../support/node_cluster.ts";

/**
 * Partitions node 3 until it needs a snapshot. The leader, node 1, then writes a transaction that spans
 * several entries. Only the first entry reaches node 2 and is committed.
 */
async function beginLargeTransaction(): Promise<{ cluster: NodeCluster; written: Promise<unknown> }> {
  const cluster = await NodeCluster.start(3, { logBytesMax: 4 * 1024 * 1024, checkpointBytes: 50_000 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (bytes BLOB)"));
  for (let i = 0; i < 10; i++) {
    await cluster.finish(cluster.write(1, `CREATE TABLE first${i} (n)`, { database: "filler" }));
    await cluster.advance(100);
  }
  cluster.network.partition([3], [1, 2]);
  for (let i = 0; i < 50; i++) {
    const sql = `CREATE TABLE t${i} AS SELECT randomblob(100000)`;
    await cluster.finish(cluster.write(1, sql, { database: "filler" }));
    await cluster.advance(100);
  }
  await cluster.advance(3_000);
  const before = metric(cluster.node(2), "commit_index");
  cluster.network.link(1, 2).drop = (message) =>
    message.kind === "append" && message.entries.some(({ index }) => index > before + 1);
  const rows = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100) " +
    "SELECT randomblob(100000) FROM n";
  const written = cluster.write(1, `INSERT INTO t ${rows}`, { timeoutMs: 60_000 });
  written.catch(() => {});
  await cluster.until(() => metric(cluster.node(2), "commit_index") > before);
  await cluster.advance(200);
  return { cluster, written };
}

Deno.test("two nodes continue after the leader crashes during a large transaction, although one needs a snapshot", async () => {
  const { cluster } = await beginLargeTransaction();
  cluster.crash(1);
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => cluster.leader?.id === 2);
  await cluster.finish(cluster.write(2, "INSERT INTO t VALUES ('after')"));
  await cluster.until(() => cluster.node(3).isReady());
  deepStrictEqual(await cluster.rows(3, "SELECT bytes FROM t"), [["after"]]);
  await cluster.restart(3);
  await cluster.until(() => cluster.node(3).isReady());
  deepStrictEqual(await cluster.rows(3, "SELECT bytes FROM t"), [["after"]]);
});

Deno.test("a node that lost its log waits for a large transaction to finish, so it never regresses behind entries it acknowledged", async () => {
  const { cluster, written } = await beginLargeTransaction();
  cluster.crash(3);
  const { disk } = cluster.member(3);
  const segment = `raft/log/${disk.list("raft/log").at(-1)}`;
  disk.flipBit(segment, disk.contentOf(segment).findLastIndex((byte) => byte !== 0) / 2 | 0, 0);
  cluster.network.partition([3], [1, 2], false);
  const booted = cluster.boot(3);
  await cluster.until(() => cluster.events.some(({ name }) => name === "rebuild_waits"));
  match(
    String(cluster.events.find(({ name }) => name === "rebuild_waits")?.facts.reason),
    /large transaction/,
  );
  cluster.network.link(1, 2).drop = () => false;
  await cluster.finish(written);
  await booted;
  await cluster.until(() => cluster.node(3).isReady());
  deepStrictEqual(await cluster.rows(3, "SELECT count(*) FROM t"), [[100]]);
  await cluster.close();
});

Deno.test("a node with the smallest memory budget replicates a transaction larger than its buffers, as follower and leader", async () => {
  const cluster = await NodeCluster.start(1);
  cluster.tuningOf = (id) => id === 2 ? { memory: divideMemory(MEMORY_BYTES_MIN, 2) } : {};
  await cluster.add(2);
  await cluster.add(3);
  await cluster.execute("CREATE TABLE t (bytes BLOB)");
  const insert = (count: number): string =>
    `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count}) ` +
    "INSERT INTO t SELECT zeroblob(100000) FROM n";
  await cluster.execute(insert(150));
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t"), [[150]]);
  await cluster.finish(cluster.node(1).transferLeadership(2, 5_000));
  await cluster.until(() => cluster.leader?.id === 2);
  // Together, these writes exceed the budget for uncommitted entries. They wait instead of failing.
  await cluster.finish(Promise.all([1, 2, 3].map(() => cluster.write(2, insert(50)))));
  deepStrictEqual(await cluster.rows(3, "SELECT count(*) FROM t"), [[300]]);
  await cluster.close();
});
