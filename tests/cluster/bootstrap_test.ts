import { deepStrictEqual, match, notStrictEqual, ok, strictEqual } from "node:assert/strict";
import { existsSync } from "node:fs";
import { freePorts } from "../support/free_ports.ts";
import { eventually, NodeProcess, ProcessCluster } from "./process_cluster.ts";

Deno.test("three empty nodes with the same command line form one cluster that survives a lost disk", async (test) => {
  await using cluster = await ProcessCluster.empty();
  const names = ["node-1", "node-2", "node-3"];
  cluster.nodes.push(...names.map((name) => new NodeProcess(name, `${cluster.directory}/${name}`, [], [])));
  const [first, second, third] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
  const addresses = cluster.nodes.map(({ raftPort }) => `127.0.0.1:${raftPort}`);
  for (const node of cluster.nodes) node.extra.push("--join", ...addresses);
  const clusterOf = async (node: NodeProcess) => (await node.request("GET", "/v1/cluster")).body;

  await test.step("bootstrap waits for a missing node and names it", async () => {
    third.start();
    second.start();
    await eventually("both nodes wait for the first node", async () => {
      const responses = await Promise.all([second, third].map((node) => node.request("GET", "/readyz")));
      return responses.every(({ status, body }) =>
        status === 503 && body.error.message.includes(`no response from ${addresses[0]};`)
      );
    });
  });

  await test.step("starting the last node forms a cluster of three voters", async () => {
    first.start();
    await cluster.ready();
    const seen = await Promise.all(cluster.nodes.map(clusterOf));
    strictEqual(new Set(seen.map(({ cluster_id }) => cluster_id)).size, 1);
    strictEqual((await first.execute("CREATE TABLE t (x)")).status, 200);
  });

  await test.step("a node that lost its disk rejoins as a new member with the same command line", async () => {
    const { cluster_id, node_id } = await clusterOf(second);
    await second.kill();
    await Deno.remove(second.dataDirectory, { recursive: true });
    second.start();
    await cluster.ready();
    const back = await clusterOf(second);
    strictEqual(back.cluster_id, cluster_id);
    notStrictEqual(back.node_id, node_id);
    strictEqual(back.members.length, 3);
    deepStrictEqual((await second.query("SELECT count(*) FROM t")).body.rows, [[0]]);
  });

  await test.step("nodes keep their IDs when all of them restart at new addresses", async () => {
    const { cluster_id, members: before } = await clusterOf(second);
    for (const node of cluster.nodes) await node.stop();
    for (const node of cluster.nodes) {
      node.httpPort = freePorts(2);
      node.raftPort = node.httpPort + 1;
    }
    const list = cluster.nodes.map(({ raftPort }) => `127.0.0.1:${raftPort}`);
    for (const node of cluster.nodes) {
      node.extra.splice(1, 3, ...list);
      node.start();
    }
    await cluster.ready();
    strictEqual((await third.execute("INSERT INTO t VALUES (1)")).status, 200);
    await eventually("all nodes know the new addresses", async () => {
      const seen = await Promise.all(cluster.nodes.map(clusterOf));
      return seen.every(({ cluster_id: id, members }) =>
        id === cluster_id && members.length === 3 &&
        members.every((member: { id: number; raft_address: string }) =>
          before.some((old: { id: number }) => old.id === member.id) && list.includes(member.raft_address)
        )
      );
    });
  });

  await test.step("a leader that is asked to remove itself reports success", async () => {
    const leader = await cluster.leader();
    const { node_id } = await clusterOf(leader);
    const { status, body } = await leader.request("DELETE", `/v1/cluster/members/${node_id}`);
    strictEqual(status, 200, JSON.stringify(body));
    await leader.kill();
    strictEqual((await clusterOf(await cluster.leader())).members.length, 2);
  });
});

Deno.test("a node that fails to start or is unreachable at its advertised address does not join", async (test) => {
  await using cluster = await ProcessCluster.start(1);
  const [first] = cluster.nodes as [NodeProcess];
  const membersOf = async () => (await first.request("GET", "/v1/cluster")).body.members.length;

  await test.step("a --listen port is already in use", async () => {
    const node = cluster.addNode();
    node.extra.push("--listen", `dqlite=127.0.0.1:${first.httpPort}`);
    node.start();
    const { code, output } = await node.ended();
    strictEqual(code, 1);
    match(output, /Cannot listen on .*: it is in use; choose another address with --listen/);
    strictEqual(await membersOf(), 1);
  });

  await test.step("the advertised address is unreachable or belongs to another node", async () => {
    const lost = cluster.addNode();
    lost.announcedRaftPort = freePorts(1);
    const mistaken = cluster.addNode();
    mistaken.announcedRaftPort = lost.raftPort;
    lost.start();
    mistaken.start();
    for (
      const [node, reason] of [
        [lost, /cannot reach it there \(Cannot connect/],
        [mistaken, /another node/],
      ] as const
    ) {
      await eventually(`${node.name} reports the problem`, async () => {
        const { status, body } = await node.request("GET", "/readyz");
        return status === 503 && reason.test(body.error.message);
      });
    }
    strictEqual(await membersOf(), 1);
  });
});

Deno.test("a node with a secret does not create a cluster without --bootstrap", async () => {
  await using cluster = await ProcessCluster.empty();
  const node = new NodeProcess("lone", `${cluster.directory}/lone`, [], ["--cluster-secret", "s".repeat(32)]);
  cluster.nodes.push(node);
  node.start();
  const { code, output } = await node.ended();
  ok(code !== 0);
  match(output, /Cannot start: the data directory is empty .*--join, or create a new one with --bootstrap/);
});

Deno.test("a first node that lost its disk does not keep a second cluster going", async (test) => {
  await using cluster = await ProcessCluster.start(2);
  const [first, second] = cluster.nodes as [NodeProcess, NodeProcess];
  const advice = new RegExp(`--join 127.0.0.1:${second.raftPort} instead of --bootstrap`);
  await first.kill();
  await Deno.remove(first.dataDirectory, { recursive: true });

  await test.step("with an address other than loopback, it does not bootstrap", async () => {
    // This address is only advertised, and no node dials it.
    first.extra.push("--advertise-raft", "first.invalid:7001");
    first.start();
    const { code, output } = await first.ended();
    first.extra.splice(-2);
    match(output, /Cannot bootstrap a cluster: node 2 .* expects its node 1/);
    match(output, advice);
    deepStrictEqual([code, existsSync(`${first.dataDirectory}/node.json`)], [1, false]);
  });

  await test.step("if the peer connects later, it stops and keeps its data", async () => {
    await second.kill();
    first.start();
    await cluster.ready();
    strictEqual((await first.execute("CREATE TABLE kept (a)")).status, 200);
    second.start();
    const { code, output } = await first.ended();
    strictEqual(code, 1);
    match(output, advice);
  });

  await test.step("another process on that data reports the caller", async () => {
    first.start();
    const problems = async (): Promise<string> =>
      JSON.stringify((await first.request("GET", "/v1/cluster")).body.problems ?? []);
    await eventually("the caller is reported", async () => /foreign_member.*node 2/.test(await problems()));
    strictEqual((await first.query("SELECT * FROM kept")).status, 200);
  });
});
