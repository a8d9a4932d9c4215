import { assertDefined } from "../../base/assert.ts";
import { deepStrictEqual, notStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import type { SimDisk } from "../../../tests/support/sim_disk.ts";
import { crc32 } from "../../codec/crc32.ts";
import { type NodeIdentity, readNodeIdentity, writeNodeIdentity } from "../../log/node_identity.ts";
import { readCatalog } from "../../pages/catalog.ts";
import { encodeRequest } from "../calls/peer_calls.ts";
import { isSuccessor } from "../../base/history/cluster_lineage.ts";
import { readRemains, recoverData, type RecoveryPlan } from "./recover_data.ts";

const WALL_MS = Date.UTC(2026, 5, 1);
const INSERT = "INSERT INTO t (bytes) VALUES (randomblob(3000))";

/** Returns the names and checksums of the files in a directory. */
function filesIn(disk: SimDisk, directory: string): [string, number][] {
  return disk.list(directory).map((name) => [name, crc32(disk.contentOf(`${directory}/${name}`))]);
}

/** Returns the result of a recovery without its index range, which changes if the recovery is repeated. */
function outcomeOn(disk: SimDisk): unknown {
  const { index, databases } = assertDefined(readCatalog(disk), "catalog");
  return [
    databases.map(({ id, name, visibleFrom }) => [id, name, visibleFrom === index]),
    filesIn(disk, "db").filter(([name]) => name !== "catalog"),
    filesIn(disk, "raft/log"),
  ];
}

/** Returns three crashed nodes with 30 rows, ten of which are only in the Raft log. */
async function lostCluster(): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  for (let i = 0; i < 20; i++) await cluster.finish(cluster.write(1, INSERT));
  await cluster.advance(500);
  for (const id of [1, 2, 3]) await cluster.checkpoint(id);
  for (let i = 0; i < 10; i++) await cluster.finish(cluster.write(1, INSERT));
  for (const id of [1, 2, 3]) cluster.crash(id);
  return cluster;
}

Deno.test("recoverData() turns a surviving node into a single-node cluster with all acknowledged writes (promise 5)", async () => {
  const cluster = await lostCluster();
  const { disk } = cluster.member(2);
  const before = readNodeIdentity(disk);
  const remains = await readRemains(disk);
  deepStrictEqual(remains.plan.damaged, []);
  deepStrictEqual(remains.plan.databases.map(({ name, state }) => ({ name, state })), [
    { name: "main", state: "complete" },
  ]);
  deepStrictEqual(remains.plan.cutOff.map(({ id }) => id), [1, 3]);
  const clusterId = await recoverData(disk, remains, new SeededRandom(1), WALL_MS);
  notStrictEqual(clusterId, before?.clusterId);
  ok(isSuccessor(clusterId, before!.clusterId), "the new cluster may continue the archive");
  const { birthId: _, ...identity } = assertDefined(readNodeIdentity(disk), "identity");
  const { raftAddress } = assertDefined(before, "identity before");
  deepStrictEqual(identity, {
    clusterId,
    nodeId: 2,
    state: "member",
    peers: [],
    peerVersions: {},
    raftAddress,
  });
  await cluster.boot(2);
  await cluster.until(() => cluster.node(2).isReady());
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t"), [[30]]);
  deepStrictEqual(await cluster.rows(2, "PRAGMA integrity_check"), [["ok"]]);
  await cluster.finish(cluster.write(2, INSERT));
  await cluster.restart(2);
  deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t"), [[31]]);
  const { members } = await cluster.finish(cluster.node(2).cluster());
  deepStrictEqual(members.map(({ id, raftAddress }) => [id, raftAddress]), [[2, "127.0.0.1:7002"]]);
  await rejects(readRemains(disk), /it needs no other member/);
  // A former member with a corrupt log requests a snapshot without identifying its cluster.
  const request = encodeRequest<"snapshot_begin">({ member: 3, atLeast: 1, hasForgotten: true }, 1_000);
  await rejects(cluster.node(2).member.onCall({ id: 0 }, "snapshot_begin", request), {
    code: "member_not_found",
  });
  await cluster.finish(cluster.node(2).stop());
});

/**
 * Recovers a single node with a corrupt log.
 * @param corruption receives the newest segment's path and used size
 */
async function recoveredAlone(
  corruption: (disk: SimDisk, path: string, used: number) => void,
): Promise<{ plan: RecoveryPlan; rows: unknown[][] }> {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  for (let i = 0; i < 20; i++) await cluster.finish(cluster.write(1, INSERT));
  await cluster.checkpoint(1);
  for (let i = 0; i < 20; i++) await cluster.finish(cluster.write(1, INSERT));
  cluster.crash(1);
  const { disk } = cluster.member(1);
  const path = `raft/log/${disk.list("raft/log").at(-1)}`;
  corruption(disk, path, disk.contentOf(path).findLastIndex((byte) => byte !== 0));
  await rejects(cluster.boot(1), /walraft recover/);
  const remains = await readRemains(disk);
  await recoverData(disk, remains, new SeededRandom(1), WALL_MS);
  await cluster.boot(1);
  await cluster.until(() => cluster.node(1).isReady());
  deepStrictEqual(await cluster.rows(1, "PRAGMA integrity_check"), [["ok"]]);
  const rows = await cluster.rows(1, "SELECT count(*) FROM t");
  await cluster.finish(cluster.write(1, INSERT));
  await cluster.close();
  return { plan: remains.plan, rows };
}

Deno.test("recoverData() loses nothing if the corruption precedes the last checkpoint", async () => {
  const { plan, rows } = await recoveredAlone((disk, path, used) => disk.flipBit(path, used >> 2, 0));
  strictEqual(plan.damaged.length, 1);
  deepStrictEqual(plan.databases.map(({ state }) => state), ["complete"]);
  deepStrictEqual(rows, [[40]]);
});

Deno.test("recoverData() keeps a database as it was before the first unreadable change", async () => {
  const { plan, rows } = await recoveredAlone((disk, path, used) =>
    disk.flipBit(path, used - (used >> 2), 0)
  );
  deepStrictEqual(plan.databases.map(({ state }) => state), ["cut"]);
  const count = rows[0]?.[0] as number;
  ok(count > 20 && count < 40, `${count} rows`);
});

Deno.test("recoverData() keeps the files of databases whose creating entry is unreadable", async () => {
  const { plan, rows } = await recoveredAlone((disk) => {
    for (const name of disk.list("raft/log").slice(0, -1)) disk.remove(`raft/log/${name}`);
    const path = `raft/log/${disk.list("raft/log")[0]}`;
    disk.putFile(path, disk.contentOf(path).fill(0, 0, 20_000));
  });
  deepStrictEqual(plan.databases.map(({ name, state }) => [name, state]), [["main", "cut"]]);
  deepStrictEqual(rows, [[20]]);
});

Deno.test("after an interruption at any point, the node does not start until recoverData() is run again", async () => {
  const cluster = await lostCluster();
  const { disk } = cluster.member(2);
  // The reserve file is large, and would be copied with every clone of the disk.
  disk.remove("reserve");
  const whole = disk.clone(1);
  await recoverData(whole, await readRemains(whole), new SeededRandom(1), WALL_MS);
  for (let at = 1;; at++) {
    const copy = disk.clone(at);
    const remains = await readRemains(copy);
    copy.crashAtOperation(copy.operationCount + at);
    const isDone = await recoverData(copy, remains, new SeededRandom(2), WALL_MS).then(
      () => true,
      () => false,
    );
    if (isDone) break;
    copy.crash();
    const { state, clusterId } = readNodeIdentity(copy) as NodeIdentity;
    if (state === "member" && clusterId === readNodeIdentity(disk)?.clusterId) {
      // Recovery has changed nothing yet, so the node can still rejoin its old cluster.
      for (const directory of ["db", "raft/log"]) {
        deepStrictEqual(filesIn(copy, directory), filesIn(disk, directory));
      }
      continue;
    }
    if (state === "recovering") {
      await recoverData(copy, await readRemains(copy), new SeededRandom(3), WALL_MS);
    }
    strictEqual(readNodeIdentity(copy)?.state, "member");
    deepStrictEqual(outcomeOn(copy), outcomeOn(whole));
  }
  await writeNodeIdentity(disk, { ...(readNodeIdentity(disk) as NodeIdentity), state: "recovering" });
  await rejects(cluster.boot(2), /walraft recover was interrupted/);
});
