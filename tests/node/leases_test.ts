import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import { SimDisk } from "../support/sim_disk.ts";
import { LEASE_NOTE_PATH, noteLeases } from "../../core/group/lease_note.ts";

const LEASE_MS = 200;
const COUNT = "SELECT COUNT(*) FROM t";

/** Runs `body` with node 1 as the leader, holding a lease that the others have just granted. */
async function withLease(body: (cluster: NodeCluster) => Promise<void>): Promise<void> {
  const cluster = await NodeCluster.start(3, { leaseMs: LEASE_MS });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)"));
  // Let any earlier lease expire.
  await cluster.advance(2 * LEASE_MS);
  await cluster.rows(1, COUNT);
  ok(metric(cluster.node(1), "lease_seconds") > 0.1);
  await body(cluster);
  await cluster.close();
}

/** Measures an action on the cluster's clock. */
async function timeOf(cluster: NodeCluster, action: () => Promise<unknown>): Promise<number> {
  const { clock } = cluster.network;
  const startMs = clock.nowMs();
  await action();
  return clock.nowMs() - startMs;
}

Deno.test("reads through any node need no quorum round trip while the leader holds a lease", async () => {
  await withLease(async (cluster) => {
    const leader = cluster.node(1);
    const before = metric(leader, "lease_reads_total");
    for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, COUNT), [[0]]);
    ok(metric(leader, "lease_reads_total") >= before + 3);
    // Reads continue for much longer than one lease, and none of them waits.
    for (let i = 0; i < 20; i++) {
      await cluster.advance(30);
      await cluster.rows(1, COUNT);
    }
    // The metric may exceed this test's own reads, because followers also poll the leader to track their
    // staleness.
    ok(metric(leader, "lease_reads_total") >= before + 23);
    await cluster.advance(LEASE_MS);
    strictEqual(metric(leader, "lease_seconds"), 0);
  });
});

Deno.test("followers elect a new leader as soon as a crashed leader's lease expires", async () => {
  await withLease(async (cluster) => {
    cluster.crash(1);
    const leads = () => [2, 3].some((id) => metric(cluster.node(id), "is_leader") === 1);
    await cluster.advance(LEASE_MS - 30);
    strictEqual(leads(), false);
    // The election does not wait for the 500 ms election timeout.
    const ms = await timeOf(cluster, () => cluster.until(leads));
    ok(ms < 150, `${ms} ms`);
    cluster.members.splice(0, 1);
  });
});

Deno.test("a restarted node delays an election that needs its vote by only half a second", async () => {
  await withLease(async (cluster) => {
    await cluster.restart(3);
    await cluster.until(() => cluster.node(3).isReady());
    cluster.crash(1);
    const leads = () => [2, 3].some((id) => metric(cluster.node(id), "is_leader") === 1);
    const ms = await timeOf(cluster, () => cluster.until(leads));
    ok(ms > 350 && ms < 650, `${ms} ms`);
    cluster.members.splice(0, 1);
  });
});

Deno.test("a disconnected leader keeps serving reads, and no other leader is elected until its lease expires", async () => {
  await withLease(async (cluster) => {
    const { network } = cluster;
    network.partition([1], [2, 3]);
    for (const id of [2, 3]) network.disconnect(1, id);
    let reads = 0;
    while (metric(cluster.node(1), "lease_seconds") > 0) {
      deepStrictEqual([2, 3].map((id) => metric(cluster.node(id), "is_leader")), [0, 0]);
      deepStrictEqual(await cluster.rows(1, COUNT), [[0]]);
      reads++;
      await cluster.advance(5);
    }
    ok(reads > 10, `${reads} reads`);
    const ms = await timeOf(cluster, () => cluster.until(() => cluster.leader?.id !== 1));
    ok(ms < 150, `${ms} ms`);
    network.partition([1], [2, 3], false);
  });
});

Deno.test("a leadership transfer waits for the lease to expire, including during shutdown", async () => {
  await withLease(async (cluster) => {
    const ms = await timeOf(cluster, () => cluster.finish(cluster.node(1).transferLeadership(2, 5_000)));
    ok(ms > LEASE_MS / 2 && ms < 2 * LEASE_MS, `${ms} ms`);
    await cluster.rows(2, COUNT);
    await cluster.finish(cluster.node(2).stop());
    cluster.members.splice(1, 1);
    strictEqual(cluster.leader !== undefined, true);
  });
});

Deno.test("noteLeases() remembers across restarts that leases were enabled, regardless of the current option", async () => {
  const disk = new SimDisk({ seed: 1 });
  disk.makeDirectory("raft");
  await disk.syncDirectory("");
  strictEqual(await noteLeases(disk, false), false);
  strictEqual(disk.exists(LEASE_NOTE_PATH), false);
  strictEqual(await noteLeases(disk, true), false);
  for (const isOn of [true, false, false, true]) {
    disk.crash();
    strictEqual(await noteLeases(disk, isOn), true);
  }
});
