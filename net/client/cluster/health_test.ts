/**
 * Forked logs and wrong secrets are tested in `core/group/health/fork_judge_test.ts` and
 * `tests/cluster/members_test.ts`.
 */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { ArchivingCluster, failStore, TABLE } from "../../../tests/support/archiving_cluster.ts";
import { fetchOf, statusOf, troubleOf } from "../../../tests/support/cluster_trouble.ts";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";
import { connect } from "../client.ts";
import { findTrouble } from "./health.ts";

Deno.test("Client.health() reports the same problems as status, with the affected nodes", async () => {
  const cluster = await NodeCluster.start(3);
  const health = (down: readonly number[] = []) => {
    const client = connect("http://127.0.0.1:8001", { fetch: fetchOf(cluster, down), timeoutMs: 2_000 });
    return cluster.finish(client.health());
  };
  const { trouble, cluster: { leaderId } } = await health();
  deepStrictEqual([trouble, leaderId], [[], 1]);
  cluster.crash(3);
  await cluster.advance(4_000);
  const unresponsive = (await health([3])).trouble;
  deepStrictEqual(unresponsive.map(({ memberId }) => memberId), [3]);
  match(unresponsive[0]?.text ?? "", /^node 3 .* is unreachable; restart it/);
  cluster.crash(2);
  await cluster.advance(4_000);
  const lost = (await health([2, 3])).trouble;
  strictEqual(lost[0]?.memberId, undefined);
  match(lost[0]?.text ?? "", /^Cannot reach a majority of the voters/);
  cluster.member(1).kill();
});

Deno.test("status reports unreachable nodes and lost quorum", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  deepStrictEqual(await troubleOf(cluster, 2), []);
  cluster.crash(3);
  await cluster.advance(500);
  // The leader had contact with the node recently, so the problem may be the client's network path.
  match(
    (await troubleOf(cluster, 2, [3])).join(),
    /node 3 .* cannot be reached from here; check that it is running/,
  );
  strictEqual(metric(cluster.node(2), "member_silence_seconds"), 0);
  await cluster.advance(3_500);
  ok(metric(cluster.node(1), "member_silence_seconds") > 3);
  deepStrictEqual(await troubleOf(cluster, 2, [3]), [
    "trouble: node 3 (127.0.0.1:8003) is unreachable; restart it, or remove it permanently with " +
    "walraft member 3 --remove --url http://127.0.0.1:8002",
  ]);
  cluster.crash(1);
  deepStrictEqual(await troubleOf(cluster, 2, [1, 3]), [
    "trouble: Cannot reach a majority of the voters: no response from node 1 (127.0.0.1:8001), node 3 " +
    "(127.0.0.1:8003). Restart them, and pass any changed addresses with --join; if they are " +
    "permanently lost, see walraft recover --help",
  ]);
  cluster.member(2).kill();
});

Deno.test("status reports a partitioned node, even when run against that node", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.network.partition([3], [1, 2]);
  await cluster.advance(4_000);
  for (const asked of [1, 3]) {
    deepStrictEqual(await troubleOf(cluster, asked), [
      "trouble: node 3 (127.0.0.1:8003) is running, but the leader cannot reach it; check its server log for peer_refused, " +
      "then check the network and its --advertise-raft",
    ]);
  }
  await cluster.close();
});

Deno.test("status reports a full disk", async () => {
  const cluster = await NodeCluster.start(3, { logBytesMax: 4 * 1024 * 1024 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (bytes BLOB)"));
  const { disk } = cluster.member(3);
  disk.capacityBytes = disk.usedBytes;
  for (let i = 0; metric(cluster.node(3), "disk_full") === 0; i++) {
    ok(i < 100, "the disk never filled up");
    await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (randomblob(100000))"));
  }
  deepStrictEqual(await troubleOf(cluster, 1), [
    "trouble: node 3 (127.0.0.1:8003) has a full disk and is rejecting writes; " +
    "free up space, and it will resume automatically",
  ]);
  disk.capacityBytes = Infinity;
  await cluster.advance(2_000);
  deepStrictEqual(await troubleOf(cluster, 1), []);
  await cluster.close();
});

Deno.test("status reports a lagging node when run against any node", async () => {
  const cluster = await NodeCluster.start(3);
  // Deliver heartbeats but drop log entries.
  cluster.network.link(1, 3).drop = ({ kind }) => kind === "append";
  await cluster.finish(cluster.write(1, "CREATE TABLE t (a)"));
  await cluster.advance(7_000);
  for (const asked of [1, 2, 3]) {
    deepStrictEqual(await troubleOf(cluster, asked), [
      "trouble: node 3 (127.0.0.1:8003) is lagging; it will catch up automatically unless its disk or network " +
      "is too slow for the write load",
    ]);
  }
  cluster.network.link(1, 3).drop = () => false;
  await cluster.until(() => cluster.node(3).isReady());
  deepStrictEqual(await troubleOf(cluster, 3), []);
  await cluster.close();
});

Deno.test("status reports the archive's lag and problems", async () => {
  await using archiving = await ArchivingCluster.start(3, { requestsPerSecond: 8 });
  const { cluster, store } = archiving;
  const lines = async () => (await statusOf(cluster, 2)).split("\n").slice(3, 5);
  await archiving.write(TABLE);
  await archiving.check(0);
  await archiving.wait(1_500);
  match((await lines()).join("\n"), /^archive memory {2}up to date {2}verified 2023-11-14T22:13:\S+Z\n$/);

  await cluster.finish(
    Promise.all(Array.from({ length: 20 }, (_, i) => cluster.write(1, TABLE, { database: `d${i}` }))),
  );
  await archiving.wait(8_000);
  const [head = "", stretched = ""] = await lines();
  match(head, /^archive memory {2}\d+ s behind {2}verified /);
  match(
    stretched,
    /^ {2}each database is uploaded every \d s instead of every 1 s: \d+ are waiting; raise --archive-requests$/,
  );

  store.beforePut = () => failStore("it is full");
  await archiving.wait(5_000);
  deepStrictEqual(await troubleOf(cluster, 2), [
    "trouble: changes are not being archived: Cannot write to memory: it is full",
  ]);
});

Deno.test("status reports a node that lags by few entries but many bytes", async () => {
  const cluster = await NodeCluster.start(3);
  cluster.network.link(1, 3).drop = ({ kind }) => kind === "append";
  await cluster.execute("CREATE TABLE t AS SELECT randomblob(1000000)");
  const url = "http://127.0.0.1:8002";
  const { trouble, cluster: info } = await cluster.finish(
    connect(url, { fetch: fetchOf(cluster, []) }).health(),
  );
  deepStrictEqual(
    [trouble, info.members.map(({ lagBytes }) => Math.round(lagBytes! / 1e6))],
    [[], [0, 0, 1]],
  );
  const members = info.members.map((member) => ({ ...member, lagBytes: 100 * member.lagBytes! }));
  match(findTrouble({ ...info, members }, new Map(), url)[0]!.text, /^node 3 .* is lagging/);
});
