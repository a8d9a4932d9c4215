import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { RollbackCluster } from "../../../tests/support/rollback_cluster.ts";
import { NEWEST_FORMAT_PEER_VERSION, PEER_VERSIONS } from "../../base/versions.ts";
import { readNodeIdentity } from "../../log/node_identity.ts";
import { encodeRequest } from "../../node/calls/peer_calls.ts";

const OLDER_VERSION = NEWEST_FORMAT_PEER_VERSION - 1;

const allow = (cluster: NodeCluster, id: number) =>
  cluster.finish(cluster.node(id).allowNewFormats("A test"));
const lastIndexOf = (cluster: NodeCluster, id: number) =>
  cluster.node(id).member.group.options.log.lastIndex();
const ready = (cluster: NodeCluster, ...ids: number[]) =>
  cluster.until(() => ids.every((id) => cluster.node(id).isReady()));

/** Returns the nodes whose directories have the newest version. */
const raised = (cluster: NodeCluster) =>
  cluster.members.filter(({ disk }) => readNodeIdentity(disk)?.formatVersion === 5).map(({ id }) => id);

/** Leaves node 3 down, and restarts the others. */
async function restartWithoutThird(cluster: NodeCluster): Promise<void> {
  await cluster.advance(100);
  for (const id of [1, 2, 3]) cluster.crash(id);
  for (const id of [1, 2]) await cluster.boot(id);
  await ready(cluster, 1, 2);
}

Deno.test("a node that is down blocks no work, even after the others have restarted", async () => {
  const cluster = await RollbackCluster.start(3);
  await restartWithoutThird(cluster);
  await cluster.rollBack();
  await cluster.finish(cluster.node(1).branch("main", { name: "copy", isTemplate: true, timeoutMs: 10_000 }));
  await cluster.execute(`CALL jobs.add('{"name":"a"}')`);
  deepStrictEqual(raised(cluster), []);
  await allow(cluster, 3 - cluster.leaderId);
  deepStrictEqual(raised(cluster), [1, 2]);
  await cluster.boot(3);
  deepStrictEqual(await cluster.rows(3, "SELECT a FROM t", { database: "copy" }), [[1]]);
  deepStrictEqual(raised(cluster), [1, 2, 3]);
  await cluster.close();
});

Deno.test("a node of the first release with the newest format blocks nothing, and is raised too", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t AS SELECT 1 AS a");
  cluster.network.versions.set(3, NEWEST_FORMAT_PEER_VERSION);
  await cluster.restart(3);
  await ready(cluster, 1, 2, 3);
  await cluster.finish(cluster.node(3).branch("main", { name: "copy", timeoutMs: 10_000 }));
  deepStrictEqual(await cluster.rows(3, "SELECT a FROM t", { database: "copy" }), [[1]]);
  deepStrictEqual(raised(cluster), [1, 2, 3]);
  await cluster.close();
});

Deno.test("no copy is made, and nothing is erased, while a member would ignore that", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t (a)");
  cluster.network.versions.set(3, OLDER_VERSION);
  await cluster.restart(3);
  await ready(cluster, 1, 2, 3);
  const branch = cluster.node(2).branch("main", { name: "copy", timeoutMs: 10_000 });
  await rejects(cluster.finish(branch), /A paused copy requires this version .* node 3 last ran an older/);
  await rejects(cluster.finish(cluster.node(2).erase("main", 10_000)), /An erasure requires this version/);
  deepStrictEqual([cluster.node(1).isPaused("copy"), raised(cluster)], [undefined, []]);
  await cluster.close();
});

Deno.test("new formats are refused while any node last ran an older release, and nothing changes", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.network.versions.set(3, OLDER_VERSION);
  await cluster.restart(3);
  await ready(cluster, 3);
  const refusal = {
    code: "statement_refused",
    message: /^A test requires .* node 3 last ran an older version/,
  };
  await rejects(allow(cluster, 2), refusal);
  await restartWithoutThird(cluster);
  await rejects(allow(cluster, 2), refusal);
  cluster.leader!.node.member.options.recorded.setPeerVersions({
    1: PEER_VERSIONS.max,
    2: PEER_VERSIONS.max,
  });
  await rejects(allow(cluster, 2), /node 3 has not connected since this node was upgraded/);
  deepStrictEqual(raised(cluster), []);

  cluster.network.versions.delete(3);
  await cluster.boot(3);
  await ready(cluster, 3);
  await allow(cluster, 3);
  await cluster.until(() => raised(cluster).length === 3);
  await cluster.close();
});

Deno.test("a node that returns on an older release receives no entry, snapshot or response", async () => {
  const cluster = await NodeCluster.start(3, { logBytesMax: 1024 * 1024 });
  await cluster.execute("CREATE TABLE t (a)");
  await restartWithoutThird(cluster);
  await allow(cluster, 1);
  cluster.network.versions.set(3, OLDER_VERSION);
  await cluster.boot(3);
  const before = lastIndexOf(cluster, 3);
  // The last writes compact the log.
  for (let i = 0; i < 30; i++) {
    await cluster.execute("REPLACE INTO t (rowid, a) VALUES (1, randomblob(100000))");
  }
  await cluster.advance(2_000);
  ok(cluster.leader!.node.member.group.options.log.firstIndex() > before);
  deepStrictEqual([lastIndexOf(cluster, 3), raised(cluster)], [before, [1, 2]]);
  const { members } = await cluster.finish(cluster.node(1).cluster());
  deepStrictEqual(members.map(({ trouble }) => trouble), [undefined, undefined, "too_old"]);
  await rejects(cluster.execute("DELETE FROM t", "main", 3), /cannot read\. Upgrade that node/);
  const request = encodeRequest<"log_entry">({ index: before + 1 }, 1_000);
  await rejects(cluster.node(1).member.onCall({ id: 0, version: OLDER_VERSION }, "log_entry", request), {
    code: "membership_change_refused",
  });

  cluster.network.versions.delete(3);
  await cluster.restart(3);
  deepStrictEqual(await cluster.rows(3, "SELECT length(a) FROM t"), [[100_000]]);
  deepStrictEqual(raised(cluster), [1, 2, 3]);
  await cluster.close();
});

Deno.test("a node stores nothing from a raised leader before it is raised itself, and cannot lead without that", async () => {
  const cluster = await NodeCluster.start(3);
  const { handlers } = cluster.node(3).member;
  const { raise_format: raise } = handlers;
  handlers.raise_format = () => Promise.reject(new Error("The disk is full"));
  await cluster.advance(100);
  const before = lastIndexOf(cluster, 3);
  await allow(cluster, 1);
  await cluster.advance(500);
  deepStrictEqual([lastIndexOf(cluster, 3), raised(cluster)], [before, [1, 2]]);
  const snapshot = encodeRequest<"snapshot_begin">({ member: 3, atLeast: 0, hasForgotten: false }, 1_000);
  const caller = { id: 3, version: PEER_VERSIONS.max };
  await rejects(
    cluster.finish(cluster.node(1).member.onCall(caller, "snapshot_begin", snapshot)),
    /not confirmed/,
  );
  ok(lastIndexOf(cluster, 2) > before, "node 3 could still win an election");

  cluster.crash(1);
  await cluster.until(() => cluster.node(2).member.group.driver.role === "leader");
  handlers.raise_format = raise;
  await cluster.execute("CREATE TABLE t (a)", "main", 3);
  deepStrictEqual(raised(cluster), [1, 2, 3]);
  await cluster.boot(1);
  await cluster.close();
});

Deno.test("a node that joins, or rebuilds its log from a snapshot, is raised first", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t (a)");
  await cluster.advance(500);
  cluster.crash(3);
  await allow(cluster, 1);
  const { disk } = cluster.member(3);
  disk.flipBit(`raft/log/${disk.list("raft/log")[0]}`, 25, 0);
  await cluster.boot(3);
  await cluster.add(4);
  await ready(cluster, 3, 4);
  const stepsOf = (node: number) =>
    cluster.events.filter(({ name, facts }) => facts.node === node && /format_raised|log_rebuilt/.test(name))
      .map(({ name }) => name);
  deepStrictEqual([stepsOf(3), stepsOf(4)], [["format_raised", "log_rebuilt"], ["format_raised"]]);
  strictEqual(raised(cluster).length, 4);
  await cluster.close();
});
