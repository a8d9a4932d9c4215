/** Tests which releases can share a cluster with this one, and open its data directories. */
import { deepStrictEqual, equal, match, notEqual } from "node:assert/strict";
import { LAST_RELEASE, RELEASE_0_13 } from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";
import { lead, startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

/** Returns a failure's description instead of the rows, so that an assertion shows it. */
async function rowsOf(node: NodeProcess, database: string): Promise<unknown> {
  const { body } = await node.request("POST", `/v1/databases/${database}/query`, { sql: "SELECT n FROM t" });
  return body.rows ?? `${database} on ${node.name}: ${JSON.stringify(body)}`;
}

testUpgrades(
  "a paused copy can be made during an upgrade, and the last release still opens every directory",
  [LAST_RELEASE],
  UPGRADE_FLAGS,
  async (cluster, { program }) => {
    const [newer, older] = cluster.nodes as [NodeProcess, NodeProcess];
    await startAll(cluster, program);
    await older.execute("CREATE TABLE t AS SELECT 1 AS n");
    await newer.stop();
    await startAll(cluster, PRESENT_PROGRAM, [newer]);
    for (const [name, leader, follower] of [["first", newer, older], ["second", older, newer]] as const) {
      await lead(leader);
      const { code, stderr } = await walraft(["branch", "main", name, "--url", follower.url]);
      equal(code, 0, stderr);
      for (const node of cluster.nodes) deepStrictEqual(await rowsOf(node, name), [[1]]);
    }
    await newer.stop();
    await startAll(cluster, program, [newer]);
    deepStrictEqual(await rowsOf(newer, "first"), [[1]]);
  },
);

testUpgrades(
  "a node of an earlier release is rejected with advice, and its directory opens",
  [RELEASE_0_13],
  UPGRADE_FLAGS,
  async (cluster, { program }) => {
    const [first, second, last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await startAll(cluster, program);
    await first.execute("CREATE TABLE t AS SELECT 1 AS n");
    await first.stop();
    first.program = PRESENT_PROGRAM;
    first.start();
    await eventually(
      "the upgraded node responds",
      () => first.request("GET", "/livez").then(() => true, () => false),
    );
    // A node connects to its peers when it starts.
    await second.stop();
    second.start();
    await eventually(
      "the older nodes serve again",
      () => rowsOf(second, "main").then(Array.isArray, () => false),
    );
    equal((await first.query("SELECT n FROM t", { timeout_ms: 500 })).status, 503);
    for (const node of cluster.nodes) await node.stop();
    for (const node of [first, second]) match(await node.printed, /upgrade earlier ones through 0\.14\.0/);

    await startAll(cluster, PRESENT_PROGRAM);
    for (const node of cluster.nodes) deepStrictEqual(await rowsOf(node, "main"), [[1]]);

    // That release would run the timers of a paused copy.
    equal((await walraft(["branch", "main", "copy", "--url", first.url])).code, 0);
    await rowsOf(last, "copy");
    await last.stop();
    last.program = program;
    last.start();
    const ended = await last.ended();
    notEqual(ended.code, 0);
    match(ended.output, /node\.json: it has version 5; start this node with the newer walraft/);
    await startAll(cluster, PRESENT_PROGRAM, [last]);
  },
);
