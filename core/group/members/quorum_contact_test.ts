import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";
import { NodeError } from "../../base/errors.ts";
import { QuorumContact } from "./quorum_contact.ts";

const INSERT = "INSERT INTO t VALUES (1)";

async function clusterOf(size: number): Promise<NodeCluster> {
  const cluster = await NodeCluster.start(size);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (n)"));
  await cluster.advance(500);
  return cluster;
}

/** Returns the error of a failing action and the time that it took. */
async function outcome(
  cluster: NodeCluster,
  action: Promise<unknown>,
): Promise<{ error: NodeError; ms: number }> {
  const startMs = cluster.network.clock.nowMs();
  let error: unknown;
  await cluster.finish(action.catch((reason) => (error = reason)));
  ok(error instanceof NodeError, `it succeeded: ${error}`);
  return { error, ms: cluster.network.clock.nowMs() - startMs };
}

const count = (cluster: NodeCluster, name: string, node: number): number =>
  cluster.events.filter((event) => event.name === name && event.facts.node === node).length;

for (const survivor of [1, 2]) {
  Deno.test(`node ${survivor} reports quorum loss and the unreachable nodes within 3 s`, async () => {
    const cluster = await clusterOf(3);
    const others = [1, 2, 3].filter((id) => id !== survivor);
    // Drop all traffic without closing connections, as in a power failure.
    cluster.network.partition([survivor], others);
    const [write, read] = await Promise.all([
      outcome(cluster, cluster.write(survivor, INSERT, { timeoutMs: 30_000 })),
      outcome(cluster, cluster.rows(survivor, "SELECT * FROM t", { timeoutMs: 30_000 })),
    ]);
    // An entry that the leader has logged may still commit later.
    strictEqual(write.error.code, survivor === 1 ? "commit_unknown" : "no_quorum");
    strictEqual(read.error.code, "no_quorum");
    for (const { error, ms } of [write, read]) {
      ok(ms <= 3_000, `after ${ms} ms`);
      for (const id of others) match(error.message, new RegExp(`node ${id} \\(127.0.0.1:800${id}\\)`));
    }
    // Later requests fail immediately.
    const next = await outcome(cluster, cluster.write(survivor, INSERT, { timeoutMs: 30_000 }));
    strictEqual(next.error.code, "no_quorum");
    ok(next.ms <= 50, `after ${next.ms} ms`);
    deepStrictEqual(await cluster.rows(survivor, "SELECT count(*) FROM t", { level: "stale" }), [[0]]);
    deepStrictEqual(await cluster.rows(survivor, "SELECT count(*) FROM t", { level: "index", index: 3 }), [[
      0,
    ]]);
    const { chunks } = await cluster.finish(cluster.node(survivor).backup("main", 1_000, "stale"));
    for await (const chunk of chunks) ok(chunk.length > 0);
    await rejects(cluster.finish(cluster.node(survivor).backup("main", 1_000)), { code: "no_quorum" });
    await cluster.advance(20_000);
    strictEqual(count(cluster, "quorum_lost", survivor), 1);
    cluster.network.partition([survivor], others, false);
    await cluster.until(() => count(cluster, "quorum_regained", survivor) === 1);
    await cluster.finish(cluster.write(survivor, INSERT, { timeoutMs: 30_000 }));
    await cluster.close();
  });
}

Deno.test("an unreachable leader is not reported as quorum loss, and writes continue through the other nodes", async () => {
  const cluster = await clusterOf(5);
  await cluster.finish(cluster.node(5).changeMember(5, { role: "stand_by" }, 10_000));
  for (let round = 0; round < 4; round++) {
    const leader = cluster.leader?.id as number;
    const others = [1, 2, 3, 4, 5].filter((id) => id !== leader);
    cluster.network.partition([leader], others);
    await cluster.finish(Promise.all(others.map((id) => cluster.write(id, INSERT, { timeoutMs: 30_000 }))));
    for (const id of others) {
      strictEqual(count(cluster, "quorum_lost", id), 0, `node ${id}, round ${round}`);
    }
    cluster.network.partition([leader], others, false);
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    cluster.events.length = 0;
  }
  await cluster.close();
});

Deno.test("the leader logs once that a node is unreachable, and once that it is back", async () => {
  const cluster = await clusterOf(4);
  const logged = (): string[] =>
    cluster.events.filter(({ name }) => /^node_(?:un)?reachable$/.test(name))
      .map(({ name, facts }) => `${facts.node}: ${name} ${facts.id} ${facts.http}`);
  await cluster.finish(cluster.node(4).changeMember(4, { role: "spare" }, 10_000));
  await cluster.advance(5_000);
  deepStrictEqual(logged(), []);
  cluster.network.partition([3], [1, 2, 4]);
  await cluster.advance(20_000);
  deepStrictEqual(logged(), ["1: node_unreachable 3 127.0.0.1:8003"]);
  cluster.network.partition([3], [1, 2, 4], false);
  await cluster.advance(5_000);
  deepStrictEqual(logged().slice(1), ["1: node_reachable 3 127.0.0.1:8003"]);
  await cluster.close();
});

Deno.test("a new leader gives nodes time to respond before it logs them as unreachable", () => {
  const members = [1, 2, 3].map((id) => ({ id, raftAddress: `r${id}`, httpAddress: `h${id}` }));
  const none = { votersOutgoing: [], learners: [], standBys: [], spares: [] };
  const driver = { leader: 2 };
  const logged: unknown[] = [];
  const contact = new QuorumContact({
    nodeId: 1,
    tickMs: 100,
    electionTimeoutMs: 1_000,
    events: { event: (name, facts) => void logged.push([name, facts]) },
    driver,
    known: { current: { voters: [1, 2, 3], members, nextNodeId: 4, ...none } },
  });
  const run = (ticks: number): void => {
    for (let tick = 0; tick < ticks; tick++) {
      contact.recordContact(2);
      contact.tick();
    }
  };
  run(100);
  driver.leader = 1;
  run(26);
  strictEqual(logged.length, 0);
  run(1);
  deepStrictEqual(logged, [["node_unreachable", { id: 3, raft: "r3", http: "h3", noResponseMs: 2_600 }]]);
});

Deno.test("quorum loss ends as soon as a majority responds, even before the next tick", () => {
  const members = [1, 2, 3].map((id) => ({ id, raftAddress: `r${id}`, httpAddress: `h${id}` }));
  const none = { votersOutgoing: [], learners: [], standBys: [], spares: [] };
  const contact = new QuorumContact({
    nodeId: 1,
    tickMs: 100,
    electionTimeoutMs: 1_000,
    events: { event: () => {} },
    driver: { leader: 0 },
    known: { current: { voters: [1, 2, 3], members, nextNodeId: 4, ...none } },
  });
  for (let tick = 0; tick < 60; tick++) contact.tick();
  match(`${contact.loss}`, /no response from node 2 \(h2\), node 3 \(h3\)/);
  contact.recordContact(3);
  strictEqual(contact.loss, undefined);
});
