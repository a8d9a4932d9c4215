/** Tests what the last release does once the cluster has stored a format that it lacks. */
import { deepStrictEqual, equal, match, notEqual } from "node:assert/strict";
import { LAST_RELEASE } from "./older_program.ts";
import { eventually, type NodeProcess, PRESENT_PROGRAM } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";
import { startAll, testUpgrades, UPGRADE_FLAGS } from "./upgrade_cluster.ts";

testUpgrades(
  "after a new format is stored, the last release neither opens a directory nor receives data",
  [LAST_RELEASE],
  UPGRADE_FLAGS,
  async (cluster, { program }) => {
    const [first, second, last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await startAll(cluster, program);
    await first.execute("CREATE TABLE t AS SELECT 1 AS n");
    equal(
      (await first.request("POST", "/v1/compatibility", { database: "main", release: "0.4" })).status,
      200,
    );
    for (const node of cluster.nodes) await node.stop();
    await startAll(cluster, PRESENT_PROGRAM);

    // The others remember the stopped node's version across their own restart.
    for (const node of [last, first, second]) await node.stop();
    for (const node of [first, second]) node.start();
    await eventually("two nodes accept a write", async () => {
      return (await first.execute("UPDATE t SET n = 2").catch(() => undefined))?.status === 200;
    });
    const { code, stderr } = await walraft(["compat", "--convert", "--yes", "--url", second.url]);
    equal(code, 0, stderr);

    last.program = program;
    last.start();
    await eventually("the status names the node", async () => {
      const { body } = await first.request("GET", "/v1/cluster");
      return body.members.some(({ trouble }: { trouble: string }) => trouble === "too_old");
    });
    const { body } = await last.request("POST", "/v1/databases/main/query", {
      sql: "SELECT n FROM t",
      level: "stale",
    });
    deepStrictEqual(body.rows, [[1]]);
    await last.stop();
    await startAll(cluster, PRESENT_PROGRAM, [last]);
    deepStrictEqual((await last.query("SELECT n FROM t")).body.rows, [[2]]);

    await last.stop();
    const before = filesIn(last.dataDirectory);
    last.program = program;
    last.start();
    const ended = await last.ended();
    notEqual(ended.code, 0);
    match(ended.output, /node\.json: it has version 5; start this node with the newer walraft/);
    deepStrictEqual(filesIn(last.dataDirectory), before);
    await startAll(cluster, PRESENT_PROGRAM, [last]);
  },
);

/** Returns the contents of the files that hold a node's state. */
function filesIn(directory: string): Record<string, string> {
  const paths = ["db", "raft", "raft/log"].flatMap((parent) =>
    [...Deno.readDirSync(`${directory}/${parent}`)].filter(({ isFile }) => isFile).map(({ name }) =>
      `${parent}/${name}`
    )
  );
  return Object.fromEntries(
    ["node.json", ...paths].map((path) => [path, Deno.readFileSync(`${directory}/${path}`).toBase64()]),
  );
}
