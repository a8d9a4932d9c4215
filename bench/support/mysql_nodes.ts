import { BenchCluster } from "./bench_cluster.ts";

/**
 * Starts three nodes that serve the MySQL protocol, and returns the leader's port for it.
 * @param takePorts returns the first of `count` consecutive free ports
 */
export async function startMysqlNodes(
  takePorts: (count: number) => number,
): Promise<{ readonly cluster: BenchCluster; readonly port: number }> {
  // On a busy machine, the default timeout can cause an election that leaves the clients connected to a follower.
  await using starting = new AsyncDisposableStack();
  const cluster = starting.use(await BenchCluster.empty(["--exit-with-parent", "--election-timeout", "5s"]));
  for (let i = 0; i < 3; i++) {
    const node = cluster.addNode();
    node.httpPort = takePorts(3);
    node.raftPort = node.httpPort + 1;
    node.extra.push("--listen", `mysql=127.0.0.1:${node.httpPort + 2}`);
    node.start();
  }
  await cluster.ready();
  const { httpPort } = await cluster.leader();
  starting.move();
  return { cluster, port: httpPort + 2 };
}
