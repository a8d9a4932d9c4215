import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { connect } from "../../net/client/mod.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { TcpProxy } from "./tcp_proxy.ts";
import { checkWrites, Writers, WRITERS_TABLE } from "./writers.ts";

Deno.test("when the leader hangs, retryable writes succeed once through the next leader", async () => {
  await using cluster = await ProcessCluster.start(3);
  await cluster.nodes[0]!.execute(WRITERS_TABLE);
  const database = connect(cluster.nodes.map(({ url }) => url), { database: "main" });
  await database.execute("INSERT INTO t (v) VALUES ('before')");
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  leader.pause();
  const insert = "INSERT INTO t (v) VALUES (?1)";
  const [keyed, plain] = await Promise.all([
    follower!.execute(insert, ["keyed"], { "idempotency-key": "k" }),
    follower!.execute(insert, ["plain"]),
    database.execute(insert, ["client"]),
  ]);
  strictEqual(keyed.status, 200, JSON.stringify(keyed.body));
  ok(plain.status === 200 || plain.body.error.may_have_committed, JSON.stringify(plain.body));
  const { body } = await follower!.query(
    "SELECT v, count(*) FROM t WHERE v <> 'plain' GROUP BY v ORDER BY v",
  );
  deepStrictEqual(body.rows, [["before", 1], ["client", 1], ["keyed", 1]]);
});

Deno.test("acknowledged writes survive a simultaneous kill -9 of all nodes (promise 1)", async (test) => {
  await using cluster = await ProcessCluster.start(3);
  await cluster.nodes[0]!.execute(WRITERS_TABLE);
  await using writers = new Writers(cluster, 8);
  await writers.acknowledgedReaches(500);
  const stopped = writers.stop();
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  const tally = await stopped;
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  await checkWrites(cluster, tally);

  await test.step("a minority rejects writes and linearizable reads, and serves stale reads", async () => {
    const [node, ...others] = cluster.nodes as [NodeProcess, ...NodeProcess[]];
    await Promise.all(others.map((other) => other.kill()));
    const rejected = await node.request("POST", "/v1/databases/main/execute", {
      sql: "INSERT INTO t (v) VALUES ('minority')",
      timeout_ms: 1_500,
    });
    ok(rejected.status === 503 || rejected.status === 504, JSON.stringify(rejected.body));
    ok(["no_leader", "not_leader", "commit_unknown", "no_quorum"].includes(rejected.body.error.code));
    const read = await node.query("SELECT count(*) FROM t", { timeout_ms: 1_500 });
    strictEqual(read.status, 503, JSON.stringify(read.body));
    const stale = await node.query("SELECT count(*) FROM t", { level: "stale" });
    strictEqual(stale.status, 200, JSON.stringify(stale.body));
  });
});

Deno.test("a partitioned leader acknowledges no write that is later lost (promise 5)", async () => {
  await using cluster = await ProcessCluster.empty();
  const proxies: TcpProxy[] = [];
  for (let i = 0; i < 3; i++) {
    const node = cluster.addNode();
    const proxy = new TcpProxy(node.raftPort);
    proxies.push(proxy);
    node.announcedRaftPort = proxy.port;
    node.start();
  }
  try {
    await cluster.ready();
    await cluster.nodes[0]!.execute(WRITERS_TABLE);
    await using writers = new Writers(cluster, 6);
    await writers.acknowledgedReaches(100);
    const leader = await cluster.leader();
    // The leader can still connect to the other nodes, but they cannot connect to the leader. This one-way
    // partition is harder to handle than a two-way partition.
    proxies[cluster.nodes.indexOf(leader)]!.cut();
    await eventually("the other nodes elect a new leader", async () => {
      for (const node of cluster.nodes) {
        if (node === leader) continue;
        const { body } = await node.request("GET", "/v1/cluster");
        if (body.role === "leader") return true;
      }
      return false;
    });
    const read = await leader.query("SELECT count(*) FROM t", { timeout_ms: 1_000 });
    strictEqual(read.status, 503, JSON.stringify(read.body));
    for (const proxy of proxies) proxy.heal();
    // Send a query instead of checking /readyz. The old leader keeps passing /readyz for a few seconds
    // without reconnecting, because its data is still fresh.
    await eventually(
      "the old leader serves queries again",
      async () => (await leader.query("SELECT 1")).status === 200,
    );
    await cluster.ready();
    const tally = await writers.stop();
    await checkWrites(cluster, tally);
  } finally {
    for (const proxy of proxies) proxy.close();
  }
});
