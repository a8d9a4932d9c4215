/** Tests each role in a full cluster: what its nodes replicate, what they serve, and how leadership moves. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../support/node_cluster.ts";
import { decodeResponse, encodeExactly, encodeRequest } from "../../core/node/calls/peer_calls.ts";
import type { MemberChange } from "../../core/service/cluster.ts";

const TABLE = "CREATE TABLE t (x)";
const ALL = "SELECT x FROM t ORDER BY x";
const insert = (value: number): string => `INSERT INTO t VALUES (${value})`;

async function rolesSeenBy(cluster: NodeCluster, id: number): Promise<string[]> {
  const { members, role } = await cluster.finish(cluster.node(id).cluster());
  return [role, ...members.map((member) => `${member.id} ${member.role}`)];
}

async function change(
  cluster: NodeCluster,
  through: number,
  id: number,
  wanted: MemberChange,
): Promise<void> {
  await cluster.finish(cluster.node(through).changeMember(id, wanted, 10_000));
}

/** Waits until every node is ready and has the current membership. */
async function settle(cluster: NodeCluster): Promise<void> {
  await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
  await cluster.advance(2_000);
}

Deno.test("a spare replicates nothing and forwards requests to the leader", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.add(4, { role: "spare", weight: 4, failureDomain: 2 });
  await settle(cluster);
  deepStrictEqual(await rolesSeenBy(cluster, 4), ["spare", "1 leader", "2 voter", "3 voter", "4 spare"]);
  deepStrictEqual(await rolesSeenBy(cluster, 2), ["follower", "1 leader", "2 voter", "3 voter", "4 spare"]);
  await cluster.finish(cluster.write(4, insert(1)));
  deepStrictEqual(await cluster.rows(4, ALL), [[1]]);
  deepStrictEqual(await cluster.rows(4, ALL, { level: "stale" }), [[1]]);
  const listed = await cluster.finish(cluster.node(4).listDatabases());
  deepStrictEqual(listed.map(({ name }) => name), ["main"]);
  strictEqual((await cluster.finish(cluster.node(4).describeDatabase("main"))).name, "main");
  await rejects(cluster.node(4).backup("main", 1_000), { code: "not_leader" });
  await rejects(cluster.node(4).checkpoint("main", "full", 1_000), { code: "not_leader" });
  strictEqual(metric(cluster.node(4), "log_tip_index"), 0);
  deepStrictEqual([1, 2, 4].map((id) => cluster.node(id).runsHere("read")), [true, true, false]);
  deepStrictEqual(cluster.node(4).traits(), { weight: 4, failureDomain: 2 });
  const { members } = await cluster.finish(cluster.node(1).cluster());
  const spare = members.find(({ id }) => id === 4);
  deepStrictEqual([spare?.weight, spare?.failureDomain, spare?.matchIndex], [4, 2, undefined]);
  ok((spare?.lastContactMs ?? Infinity) <= 100);
  await cluster.restart(4);
  await settle(cluster);
  deepStrictEqual(await cluster.rows(4, ALL), [[1]]);
  strictEqual(metric(cluster.node(4), "log_tip_index"), 0);
  // A spare receives no log, so it must ask other nodes to learn that it was removed. It knows their
  // addresses from joining and from their announcements.
  await cluster.finish(cluster.node(2).removeMember(4, 5_000));
  await cluster.until(() => cluster.member(4).fatal.length > 0);
  cluster.member(4).fatal.length = 0;
  await cluster.close();
});

Deno.test("a spare without a leader rejects reads at every level, and finds the next leader", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.add(4, { role: "spare" });
  await settle(cluster);
  cluster.network.partition([4], [1, 2, 3]);
  await cluster.until(() => !cluster.node(4).isReady());
  for (const level of ["linearizable", "stale"] as const) {
    await rejects(cluster.rows(4, ALL, { level, timeoutMs: 200 }), { code: "no_leader" });
  }
  cluster.network.partition([4], [1, 2, 3], false);
  await cluster.until(() => cluster.node(4).isReady());
  cluster.crash(1);
  await cluster.until(() => cluster.leader !== undefined && cluster.leader.id !== 1);
  deepStrictEqual(await cluster.rows(4, ALL), []);
  await cluster.boot(1);
  await cluster.close();
});

Deno.test("two voters continue after the third becomes a spare, and the spare can become a voter again", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, TABLE));
  await change(cluster, 2, 3, { role: "spare" });
  await cluster.advance(2_000);
  const tip = metric(cluster.node(3), "log_tip_index");
  for (let i = 1; i <= 20; i++) await cluster.finish(cluster.write(3, insert(i)));
  strictEqual(metric(cluster.node(3), "log_tip_index"), tip);
  strictEqual((await cluster.rows(3, ALL)).length, 20);
  deepStrictEqual(await rolesSeenBy(cluster, 3), ["spare", "1 leader", "2 voter", "3 spare"]);
  strictEqual(metric(cluster.node(1), "voters"), 2);
  await change(cluster, 3, 3, { role: "voter" });
  deepStrictEqual(await rolesSeenBy(cluster, 1), ["leader", "1 leader", "2 voter", "3 voter"]);
  await cluster.until(() => metric(cluster.node(3), "voters") === 3);
  strictEqual((await cluster.rows(3, ALL)).length, 20);
  // Repeating the change has no effect.
  await change(cluster, 3, 3, { role: "voter" });
  cluster.crash(2);
  await cluster.finish(cluster.write(1, insert(21)));
  await cluster.boot(2);
  await cluster.close();
});

Deno.test("the Raft log is not retained for a spare, which gets a snapshot when its role changes", async () => {
  // Keep the log well below three quarters of its size limit. A larger log is compacted even if followers
  // still need its entries.
  const cluster = await NodeCluster.start(2, { logBytesMax: 4 * 1024 * 1024, checkpointBytes: 64 * 1024 });
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.add(3, { role: "spare" });
  await settle(cluster);
  for (let i = 1; i <= 80; i++) {
    await cluster.finish(cluster.write(1, `INSERT INTO t VALUES (hex(randomblob(8000)))`));
  }
  ok(metric(cluster.node(1), "log_bytes_total") < 3 * 1024 * 1024);
  await cluster.until(() => metric(cluster.node(1), "log_first_index") > 1);
  await cluster.advance(2_000);
  strictEqual(metric(cluster.node(3), "log_tip_index"), 0);
  strictEqual(metric(cluster.node(3), "snapshots_installed_total"), 0);
  await change(cluster, 1, 3, { role: "stand_by" });
  await cluster.until(() => metric(cluster.node(3), "snapshots_installed_total") === 1);
  const count = "SELECT count(*), count(DISTINCT x) FROM t";
  deepStrictEqual(await cluster.rows(3, count), [[80, 80]]);
  await cluster.until(() => metric(cluster.node(3), "spares") === 0);
  await cluster.until(() => cluster.node(3).isReady());
  deepStrictEqual(await cluster.rows(3, count, { level: "stale" }), [[80, 80]]);
  await cluster.close();
});

Deno.test("a stand-by replicates the log but does not vote until it is promoted", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.add(2, { role: "stand_by" });
  await cluster.until(() => cluster.node(2).isReady());
  await cluster.advance(60_000);
  deepStrictEqual(await rolesSeenBy(cluster, 2), ["stand_by", "1 leader", "2 stand_by"]);
  deepStrictEqual(await cluster.rows(2, ALL, { level: "stale" }), []);
  cluster.crash(2);
  await cluster.finish(cluster.write(1, insert(1)));
  // Wait less than an election timeout, so that the crashed node still counts as recently reachable.
  await cluster.advance(250);
  await rejects(change(cluster, 1, 2, { role: "voter" }), { code: "commit_unknown", message: /learner/ });
  await cluster.boot(2);
  // The promotion is still pending.
  await cluster.until(() => metric(cluster.node(1), "voters") === 2);
  await cluster.close();
});

Deno.test("a leader transfers leadership before it is demoted, and the last voter cannot be demoted", async () => {
  const cluster = await NodeCluster.start(2);
  await change(cluster, 1, 1, { role: "stand_by" });
  deepStrictEqual(await rolesSeenBy(cluster, 1), ["stand_by", "1 stand_by", "2 leader"]);
  for (const role of ["stand_by", "spare"] as const) {
    await rejects(change(cluster, 1, 2, { role }), {
      code: "membership_change_refused",
      message: /Cannot change node \d: no voter would remain/,
    });
  }
  await rejects(change(cluster, 1, 9, { role: "spare" }), {
    code: "member_not_found",
    message: /node 9: the cluster has no/,
  });
  await rejects(change(cluster, 1, 9, {}), { code: "member_not_found" });
  await cluster.close();
});

Deno.test("a voter that became a spare while unreachable learns its new role, and exits when it is removed", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, TABLE));
  cluster.network.partition([3], [1, 2]);
  await cluster.advance(5_000);
  await change(cluster, 1, 3, { role: "spare" });
  await cluster.finish(cluster.write(1, insert(1)));
  const tip = metric(cluster.node(3), "log_tip_index");
  cluster.network.partition([3], [1, 2], false);
  await settle(cluster);
  deepStrictEqual(await rolesSeenBy(cluster, 3), ["spare", "1 leader", "2 voter", "3 spare"]);
  deepStrictEqual(await cluster.rows(3, ALL), [[1]]);
  strictEqual(metric(cluster.node(3), "log_tip_index"), tip);
  // The node's own log still shows it as a voter, but it must not disrupt the leader.
  const term = metric(cluster.node(1), "raft_term");
  await cluster.advance(30_000);
  strictEqual(metric(cluster.node(1), "raft_term"), term);
  await cluster.finish(cluster.node(2).removeMember(3, 5_000));
  await cluster.until(() => cluster.member(3).fatal.length > 0);
  match(String(cluster.member(3).fatal[0]), /Node 3 was removed from the cluster/);
  cluster.member(3).fatal.length = 0;
  await cluster.close();
});

Deno.test("the voter with the lowest weight becomes leader after a transfer or a crash", async () => {
  const cluster = await NodeCluster.start(4);
  await change(cluster, 3, 1, { weight: 9 });
  await change(cluster, 3, 2, { weight: 3, failureDomain: 2 });
  await change(cluster, 3, 4, { weight: 2n ** 63n });
  deepStrictEqual(await cluster.finish(cluster.node(4).transferLeadership(undefined, 5_000)), {
    leaderId: 3,
  });
  await change(cluster, 1, 3, { weight: 4 });
  await settle(cluster);
  for (const [gone, next] of [[3, 2], [2, 3], [3, 2]] as const) {
    cluster.crash(gone);
    const leads = () =>
      cluster.members.filter(({ id, node }) => id !== gone && metric(node, "is_leader") === 1);
    await cluster.until(() => leads().length > 0);
    deepStrictEqual(leads().map(({ id }) => id), [next]);
    await cluster.boot(gone);
    await settle(cluster);
  }
  await cluster.close();
});

Deno.test("leadership returns to the lowest-weight voter once it has kept up, but not during a transaction", async () => {
  const cluster = await NodeCluster.start(3, { leadershipReturnMs: 2_000 });
  const leads = () => cluster.leader?.id;
  for (const id of [1, 3]) await change(cluster, 1, id, { weight: id });
  await cluster.until(() => leads() === 2);
  cluster.crash(2);
  await cluster.until(() => leads() === 1);
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.boot(2);
  await cluster.advance(1_500);
  strictEqual(leads(), 1);
  const transaction = await cluster.finish(
    cluster.node(1).beginTransaction("main", { access: "write", timeoutMs: 5_000 }),
  );
  await cluster.advance(2_000);
  strictEqual(leads(), 1);
  strictEqual(transaction.isOpen, true);
  await transaction.rollback();
  await cluster.until(() => leads() === 2);
  const term = metric(cluster.node(2), "raft_term");
  await cluster.finish(cluster.write(3, insert(1)));
  await cluster.advance(10_000);
  strictEqual(metric(cluster.node(2), "raft_term"), term);
  await cluster.close();
});

Deno.test("startup traits are announced, and a node that lost its disk rejoins with its former role and traits", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.wanted.set(2, { failureDomain: 7 });
  await cluster.restart(2);
  await cluster.until(() => cluster.node(1).isReady() && cluster.node(2).traits().failureDomain === 7);
  await change(cluster, 1, 2, { weight: 5 });
  cluster.wanted.set(2, {});
  await cluster.restart(2);
  await settle(cluster);
  deepStrictEqual(cluster.node(2).traits(), { weight: 5, failureDomain: 7 });
  await change(cluster, 1, 3, { role: "stand_by", failureDomain: 8 });
  cluster.crash(3);
  const wiped = cluster.members.pop();
  strictEqual(wiped?.id, 3);
  const joined = cluster.node(1).addMember(
    { raftAddress: "127.0.0.1:7003", httpAddress: "127.0.0.1:8003" },
    5_000,
  );
  deepStrictEqual(await cluster.finish(joined), { id: 4 });
  const { members } = await cluster.finish(cluster.node(1).cluster());
  deepStrictEqual(members.map(({ id, role, failureDomain }) => [id, role, failureDomain]), [
    [1, "leader", 0],
    [2, "voter", 7],
    [4, "stand_by", 8],
  ]);
  await cluster.close();
});

Deno.test("a new member cannot displace a live member with the same address", async () => {
  const cluster = await NodeCluster.start(3);
  for (const id of [1, 2]) {
    const twin = { raftAddress: `127.0.0.1:700${id}`, httpAddress: "127.0.0.1:1" };
    await rejects(
      cluster.finish(cluster.node(1).addMember(twin, 5_000)),
      /another node with this address or certificate is still responding/,
    );
  }
  const { members } = await cluster.finish(cluster.node(1).cluster());
  deepStrictEqual(members.map(({ id }) => id), [1, 2, 3]);
  await cluster.close();
});

Deno.test("a voter cannot be removed or demoted if the rest would have no majority", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.network.partition([2], [1, 3]);
  await cluster.advance(5_000);
  const rejected = {
    code: "membership_change_refused",
    message: /no response from node 2; restart or remove the unreachable nodes first/,
  };
  for (const id of [1, 3]) {
    await rejects(cluster.finish(cluster.node(3).removeMember(id, 5_000)), rejected);
    await rejects(change(cluster, 1, id, { role: "stand_by" }), rejected);
  }
  await cluster.finish(cluster.node(3).removeMember(2, 5_000));
  await cluster.finish(cluster.node(1).removeMember(3, 5_000));
  deepStrictEqual(await rolesSeenBy(cluster, 1), ["leader", "1 leader"]);
  await cluster.close();
});

/** Crashes the leader, node 1, and returns as soon as a new leader is elected. */
async function afterElection(cluster: NodeCluster): Promise<{ leader: number; other: number }> {
  cluster.crash(1);
  const elected = () => [2, 3].find((id) => cluster.node(id).leads());
  await cluster.until(() => elected() !== undefined);
  const leader = elected() as number;
  return { leader, other: 5 - leader };
}

const NO_MAJORITY = { code: "membership_change_refused", message: /would have no majority/ };

Deno.test("a new leader does not count a dead voter toward the majority when it removes a voter", async () => {
  for (const whose of ["leader", "other"] as const) {
    const cluster = await NodeCluster.start(3);
    const members = await afterElection(cluster);
    const node = cluster.node(members.leader);
    await cluster.finish(Promise.all([
      rejects(node.removeMember(members[whose], 5_000), NO_MAJORITY),
      rejects(node.changeMember(members[whose], { role: "spare" }, 5_000), NO_MAJORITY),
    ]));
    await cluster.finish(cluster.write(members.leader, TABLE));
    await cluster.boot(1);
    await cluster.close();
  }
});

Deno.test("a leader does not count a voter that has just crashed toward the majority when it removes a voter", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.crash(2);
  await rejects(cluster.finish(cluster.node(1).removeMember(3, 100)), { code: "timeout" });
  await rejects(cluster.finish(cluster.node(1).removeMember(3, 5_000)), NO_MAJORITY);
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.boot(2);
  await cluster.close();
});

Deno.test("the second of two concurrent removals is rejected if it would leave no majority", async () => {
  const cluster = await NodeCluster.start(4);
  cluster.crash(2);
  await cluster.advance(2_000);
  const removals = [3, 4].map((id) => cluster.node(1).removeMember(id, 5_000));
  const outcomes = await cluster.finish(Promise.allSettled(removals));
  deepStrictEqual(outcomes.map(({ status }) => status), ["fulfilled", "rejected"]);
  await rejects(Promise.all(removals), NO_MAJORITY);
  await cluster.finish(cluster.write(1, TABLE));
  await cluster.boot(2);
  cluster.member(3).fatal.length = 0;
  await cluster.close();
});

Deno.test("a new leader does not transfer leadership to a dead voter, even one with the lowest weight", async () => {
  const cluster = await NodeCluster.start(3);
  for (const id of [2, 3]) await change(cluster, 1, id, { weight: 1 });
  const { leader, other } = await afterElection(cluster);
  const handOver = cluster.node(leader).transferLeadership(undefined, 5_000);
  strictEqual((await cluster.finish(handOver)).leaderId, other);
  await cluster.boot(1);
  await cluster.close();
});

Deno.test("the cluster records the certificate that a new member presented, not the name that it claimed", async () => {
  const cluster = await NodeCluster.start(1);
  const newcomer = { raftAddress: "127.0.0.1:1", httpAddress: "127.0.0.1:2", certificateName: "said" };
  const request = encodeRequest<"join">({ ...newcomer, birthId: "ab" }, 5_000);
  const callOnce = () => Promise.resolve(encodeExactly({ kind: "empty", self: { birthId: "ab" } }));
  Object.assign(cluster.node(1).member.options, { callOnce });
  const joined = cluster.node(1).member.onCall({ id: 0, certificateName: "shown" }, "join", request);
  const { membership } = decodeResponse<"join">(await cluster.finish(joined));
  deepStrictEqual(membership.members.map(({ certificateName }) => certificateName), [undefined, "shown"]);
  await cluster.close();
});
