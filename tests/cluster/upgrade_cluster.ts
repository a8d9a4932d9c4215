/** The three-node cluster of the upgrade tests, in which each node can run a release or the current version. */
import { deepStrictEqual, fail, strictEqual } from "node:assert/strict";
import { type Release, testReleases } from "./older_program.ts";
import { type NodeProcess, ProcessCluster, STABLE_LEADER } from "./process_cluster.ts";

const NODE_COUNT = 3;
/**
 * The amount of data to write while a node is down. The smallest Raft log cannot retain this much, so the
 * node must catch up from a snapshot. The snapshot's sender runs a different version.
 */
export const MISSED_MEGABYTES = 14;
export const UPGRADE_FLAGS: readonly string[] = [
  "--exit-with-parent",
  "--readers=1",
  STABLE_LEADER,
  "--log-bytes=16MiB",
  "--checkpoint-bytes=1048576",
];

/** Like `testReleases`, but the body also receives a cluster whose nodes have not started. */
export function testUpgrades(
  name: string,
  commits: readonly string[],
  flags: readonly string[],
  body: (cluster: ProcessCluster, release: Release) => Promise<void>,
): void {
  testReleases(name, commits, async (release) => {
    await using cluster = await ProcessCluster.empty(flags);
    for (let i = 0; i < NODE_COUNT; i++) cluster.addNode();
    await body(cluster, release);
  });
}

export async function startAll(
  cluster: ProcessCluster,
  program: string,
  nodes = cluster.nodes,
): Promise<void> {
  for (const node of nodes) {
    node.program = program;
    node.start();
  }
  await ready(cluster);
}

export async function lead(node: NodeProcess): Promise<void> {
  const { body: { node_id: to } } = await node.request("GET", "/v1/cluster");
  const { status, body } = await node.request("POST", "/v1/cluster/transfer", { to });
  strictEqual(status, 200, JSON.stringify(body));
}

/**
 * Waits until all nodes are ready. If a node exits instead, the test fails with that node's output rather
 * than with a timeout.
 */
export async function ready(cluster: ProcessCluster): Promise<void> {
  const ended = cluster.nodes.map(async ({ name, printed }) => fail(`${name} ended: ${await printed}`));
  await Promise.race([cluster.ready(), ...ended]);
}

/**
 * Sends the same write with the same idempotency key through every node, and checks that the write is applied
 * only once.
 */
export async function writeOnce(cluster: ProcessCluster, database: string, isDone: boolean): Promise<void> {
  for (const [i, node] of cluster.nodes.entries()) {
    const { status, body } = await node.request(
      "POST",
      `/v1/databases/${database}/execute`,
      { sql: "CREATE TABLE once AS SELECT 1" },
      { "idempotency-key": "before the upgrade" },
    );
    deepStrictEqual([status, body.replayed], [200, isDone || i > 0 ? true : undefined], JSON.stringify(body));
  }
}
