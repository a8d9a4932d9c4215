import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { ClientCluster } from "../support/client_cluster.ts";
import { metric, NodeCluster } from "../support/node_cluster.ts";

function loseExecutors(cluster: NodeCluster, ...ids: number[]): void {
  for (const id of ids) {
    cluster.failingStarts.add(id);
    const { supervisor } = cluster.node(id).member.pool;
    for (const slot of [...supervisor.executors.all]) supervisor.lose(slot, "was killed", "killed");
  }
}

const readiness = ({ members }: NodeCluster): boolean[] => members.map(({ node }) => node.isReady());

Deno.test("a leader without executors yields to a node that has them, and recovers without traffic", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.execute("CREATE TABLE t (id)");
  loseExecutors(cluster, 1, 2);
  await cluster.execute("INSERT INTO t VALUES (1)");
  await cluster.advance(2_000, 50);
  deepStrictEqual([cluster.leaderId, readiness(cluster)], [3, [false, false, true]]);
  deepStrictEqual(await cluster.rows(1, "SELECT id FROM t"), [[1]]);
  const { problems } = await cluster.finish(cluster.node(1).cluster());
  match(problems![0]!.message, /cannot start executors.*out of memory/);
  strictEqual(metric(cluster.node(1), "executor_starts_failing"), 1);
  cluster.failingStarts.clear();
  await cluster.advance(3_000, 50);
  deepStrictEqual([cluster.leaderId, readiness(cluster)], [3, [true, true, true]]);
  await cluster.close();
});

Deno.test("leadership stays while no node has executors, and moves to the first that recovers", async () => {
  const cluster = await NodeCluster.start(3);
  const term = metric(cluster.node(1), "raft_term");
  loseExecutors(cluster, 1);
  await cluster.advance(500);
  loseExecutors(cluster, 2, 3);
  await cluster.advance(30_000, 50);
  strictEqual(metric(cluster.node(1), "raft_term"), term);
  cluster.failingStarts.delete(3);
  await cluster.execute("CREATE TABLE t (id)");
  strictEqual(cluster.leaderId, 3);
  await cluster.close();
});

Deno.test("a node with one executor left stays ready and reports its failing checkpoints", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const problems = () => node.member.group.health.problems.map(({ kind }) => kind).sort();
  await cluster.execute("CREATE TABLE t (id)");
  cluster.failingStarts.add(1);
  await rejects(cluster.checkpoint(1), { code: "timeout" });
  deepStrictEqual(problems(), ["checkpoints", "executors"]);
  ok(node.isReady());
  await cluster.execute("INSERT INTO t VALUES (1)");
  cluster.failingStarts.clear();
  await cluster.advance(3_000, 50);
  deepStrictEqual(problems(), []);
  await cluster.close();
});

Deno.test("leadership does not return to a preferred node that has no executors", async () => {
  const cluster = await NodeCluster.start(3, { leadershipReturnMs: 15_000 });
  const term = metric(cluster.node(1), "raft_term");
  for (const id of [1, 3]) await cluster.finish(cluster.node(1).changeMember(id, { weight: 1 }, 10_000));
  loseExecutors(cluster, 2);
  await cluster.advance(20_000, 50);
  strictEqual(metric(cluster.node(1), "raft_term"), term);
  deepStrictEqual(await cluster.finish(cluster.node(1).transferLeadership(undefined, 10_000)), {
    leaderId: 3,
  });
  await cluster.close();
});

Deno.test("a leader stays ready while its quorum responds slowly, but not without one", async () => {
  const cluster = await NodeCluster.start(3, { electionTimeoutMs: 5_000 });
  for (const id of [2, 3]) cluster.network.link(id, 1).delayMs = 3_000;
  for (let i = 0; i < 30; i++) {
    await cluster.advance(500, 50);
    ok(cluster.node(1).isReady(), `not ready after ${i} checks`);
  }
  strictEqual(cluster.leaderId, 1);
  cluster.network.partition([1], [2, 3]);
  await cluster.advance(12_000, 50);
  ok(!cluster.node(1).isReady());
  await cluster.close();
});

const problemsOf = (cluster: NodeCluster, id: number): string =>
  cluster.node(id).member.group.health.problems.map(({ kind, message }) => `${kind}: ${message}`).join("\n");

for (const cure of ["dropped", "overwritten", "overwritten after a transaction"]) {
  Deno.test(`a node reports a page that it cannot repair, until the page is ${cure}`, async () => {
    const cluster = await NodeCluster.start(1, { retainMs: 0 });
    // The client creates its table of idempotency keys now, so that this does not reuse the corrupt page later.
    await cluster.finish(
      new ClientCluster(cluster).db.execute("CREATE TABLE t (id INTEGER PRIMARY KEY, body)"),
    );
    await cluster.execute("INSERT INTO t VALUES (1, randomblob(9000))");
    await cluster.checkpoint(1);
    cluster.crash(1);
    const file = cluster.member(1).disk.openFile("db/main.db", "write");
    file.writeAt(new Uint8Array(8).fill(1), file.size() - 2_000);
    await file.sync();
    file.close();
    await cluster.boot(1);
    await cluster.advance(20_000, 50);
    match(problemsOf(cluster, 1), /^corruption: .*page \d+ of db\/main.db/);
    strictEqual(cluster.events.filter(({ name }) => name === "damage_not_repaired").length, 1);
    if (cure === "dropped") await cluster.finish(cluster.node(1).dropDatabase("main", 10_000));
    else {
      // Overwriting deleted data would read the corrupt page.
      if (cure === "overwritten") await cluster.execute("DELETE FROM t");
      else {
        const { db } = new ClientCluster(cluster);
        await cluster.finish(db.transaction((tx) => tx.execute("DELETE FROM t")));
      }
      await cluster.execute("INSERT INTO t VALUES (1, randomblob(9000))");
      await cluster.checkpoint(1);
    }
    await cluster.advance(11_000, 50);
    strictEqual(problemsOf(cluster, 1), "");
    await cluster.close();
  });
}

Deno.test("a leader whose data directory is gone transfers leadership, or else rejects writes", async () => {
  for (const size of [3, 1]) {
    const cluster = await NodeCluster.start(size);
    await cluster.execute("CREATE TABLE t (id)");
    cluster.member(1).disk.remove("node.json");
    await cluster.advance(3_000, 50);
    match(problemsOf(cluster, 1), /^data_directory: has lost its data directory/);
    ok(!cluster.node(1).isReady());
    const write = cluster.execute("INSERT INTO t VALUES (1)", "main", 1);
    if (size === 1) await rejects(write, { code: "data_damaged", message: /data directory is gone/ });
    else await write.then(() => ok(cluster.leaderId !== 1));
    await cluster.close();
  }
});
