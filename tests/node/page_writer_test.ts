import { deepStrictEqual, equal, notEqual, rejects } from "node:assert/strict";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import { changedPages } from "../support/outside_sqlite.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { PageWriter } from "../../core/service/pages.ts";

const OPTIONS = { holder: "a program", holdMs: 600_000, timeoutMs: 10_000 };
const ROWS = "SELECT a FROM t ORDER BY a";
const INTACT = "PRAGMA integrity_check";

/** Returns the whole database file as one node sees it. */
async function fileOf(cluster: NodeCluster, id: NodeId, at?: number): Promise<Uint8Array> {
  const view = await cluster.finish(cluster.node(id).openPages("main", at, 10_000));
  const file = await cluster.finish(view.read(1, view.pageCount));
  view.close();
  return file;
}

async function commit(cluster: NodeCluster, writer: PageWriter, sql: string, id: NodeId): Promise<number> {
  const pages = changedPages(await fileOf(cluster, id, writer.index), sql);
  const { index, committed } = await writer.commit(writer.index, pages, 10_000);
  await cluster.finish(committed);
  return index;
}

Deno.test("PageWriter commits work like other writes with reads, history, checkpoints and idempotency keys", async () => {
  const cluster = await NodeCluster.start(3, { retainMs: 600_000 });
  const keyed = { idempotencyKey: "once" };
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1)", keyed));
  const writer = await cluster.finish(cluster.node(1).openPageWriter("main", OPTIONS));
  const before = writer.index;
  const index = await commit(cluster, writer, "INSERT INTO t VALUES (2); CREATE TABLE u (b)", 3);
  for (const { id, node } of cluster.members) {
    deepStrictEqual(await cluster.rows(id, ROWS), [[1], [2]]);
    deepStrictEqual(await cluster.rows(id, ROWS, { level: "as_of", asOf: { index: before } }), [[1]]);
    await cluster.finish(node.checkpoint("main", "full", 10_000));
    const view = await cluster.finish(node.openPages("main", undefined, 10_000));
    equal(view.index, index, "a checkpoint does not change the view's index");
    view.close();
  }
  await commit(cluster, writer, "DELETE FROM t WHERE a = 2; INSERT INTO u VALUES (3)", 2);
  writer.close();
  // The key's response is still stored, so the write does not run again.
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (1)", keyed));
  await cluster.finish(cluster.write(2, "INSERT INTO u VALUES (4)", { idempotencyKey: "twice" }));
  for (const { id } of cluster.members) {
    deepStrictEqual(await cluster.rows(id, "SELECT a FROM t UNION ALL SELECT b FROM u"), [[1], [3], [4]]);
    deepStrictEqual(await cluster.rows(id, INTACT), [["ok"]]);
  }
  await cluster.close();
});

Deno.test("a PageWriter on a deposed leader cannot commit over the next leader's writes (promises 2, 5)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const writer = await cluster.finish(cluster.node(1).openPageWriter("main", OPTIONS));
  const base = writer.index;
  const lost = changedPages(await fileOf(cluster, 1), "INSERT INTO t VALUES ('lost')");
  cluster.network.partition([1], [2, 3]);
  // Node 1 does not know yet that it is partitioned.
  const { index, term, committed } = await writer.commit(base, lost, 10_000);
  deepStrictEqual(
    await cluster.rows(1, ROWS, { level: "stale" }),
    [],
    "the commit has not reached a majority",
  );
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
  const next = cluster.leader!.id;
  await cluster.finish(cluster.write(next, "INSERT INTO t VALUES ('next')"));
  cluster.network.partition([1], [2, 3], false);
  await rejects(cluster.finish(committed));
  equal(writer.isOpen, false);
  await rejects(async () => await writer.commit(base, lost, 10_000));

  const again = await cluster.finish(cluster.node(next).openPageWriter("main", OPTIONS));
  notEqual(again.index, base, "another client has written");
  notEqual(`${again.index} ${again.term}`, `${index} ${term}`);
  await rejects(async () => await again.commit(base, lost, 10_000), /made at index/);
  await commit(cluster, again, "INSERT INTO t VALUES ('own')", 1);
  for (const { id } of cluster.members) deepStrictEqual(await cluster.rows(id, ROWS), [["next"], ["own"]]);
  await cluster.close();
});

Deno.test("a PageWriter commit has the same index and bytes on every node after a snapshot, checkpoint and restart (promise 4)", async () => {
  const cluster = await NodeCluster.start(3, { logBytesMax: 2 * 1024 * 1024, checkpointBytes: 100_000 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  const writer = await cluster.finish(cluster.node(1).openPageWriter("main", OPTIONS));
  cluster.network.partition([3], [1, 2]);
  const index = await commit(cluster, writer, "INSERT INTO t VALUES (1)", 2);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)", { database: "other" }));
  for (let i = 0; i < 60; i++) {
    const sql = "INSERT INTO t VALUES (zeroblob(100000))";
    await cluster.finish(cluster.write(1, sql, { database: "other" }));
  }
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => metric(cluster.node(3), "snapshots_installed_total") === 1);
  for (const { id } of cluster.members) {
    deepStrictEqual(await fileOf(cluster, id, index), await fileOf(cluster, id));
  }
  for (const { id } of cluster.members) await cluster.restart(id);
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  const again = await cluster.finish(cluster.leader!.node.openPageWriter("main", OPTIONS));
  equal(again.index, index);
  await cluster.close();
});

Deno.test("inline sessions that stay open see a PageWriter's commits", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a INTEGER PRIMARY KEY, b)"));
  const insert = "INSERT INTO t (b) VALUES (1)";
  const count = () => cluster.rows(1, "SELECT max(a), max(b) FROM t");
  await cluster.untilInline(1, "writes", () => cluster.finish(cluster.write(1, insert)));
  await cluster.untilInline(1, "reads", count);
  const [[last]] = await count() as [[number]];
  const writer = await cluster.finish(cluster.node(1).openPageWriter("main", OPTIONS));
  await commit(cluster, writer, "INSERT INTO t (b) VALUES (2); CREATE INDEX by_b ON t (b)", 1);
  deepStrictEqual(await count(), [[last + 1, 2]]);
  writer.close();
  await cluster.untilInline(1, "writes", () => cluster.finish(cluster.write(1, insert)));
  deepStrictEqual((await cluster.rows(1, "SELECT count(*) = max(a), a > 0 FROM t"))[0], [1, 1]);
  deepStrictEqual(await cluster.rows(1, INTACT), [["ok"]]);
  await cluster.close();
});
