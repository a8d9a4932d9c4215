/** Tests that every release's data directories open, by replacing all nodes of a cluster at the same time. */
import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { utf16File } from "../support/utf16_file.ts";
import { changeComputed, checkComputed, createComputed, run } from "./build_dependent_data.ts";
import { FIRST_RELEASE, RELEASES } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM, type ProcessCluster } from "./process_cluster.ts";
import { lead, ready, startAll, testUpgrades, UPGRADE_FLAGS, writeOnce } from "./upgrade_cluster.ts";

testUpgrades(
  "simultaneous upgrade after kill -9 and a lost disk",
  RELEASES,
  UPGRADE_FLAGS,
  async (cluster, { commit, program }) => {
    await startAll(cluster, program);
    const [first, , last] = cluster.nodes as [NodeProcess, NodeProcess, NodeProcess];
    await createComputed(first, "older");
    await writeOnce(cluster, "resting", false);
    // Only the first release accepts UTF-16 databases by default.
    const utf16 = commit === FIRST_RELEASE ? ["utf16"] : [];
    for (const name of utf16) await uploadUtf16(first, name);
    // Kill the nodes before the first checkpoint, while the data exists only in the log.
    for (const node of cluster.nodes) await node.kill();
    await startAll(cluster, PRESENT_PROGRAM);
    await last.stop();
    await Deno.remove(last.dataDirectory, { recursive: true });
    last.restartAsJoiner(first);
    await ready(cluster);
    await lead(last);
    await createComputed(last, "present");
    await writeOnce(cluster, "resting", true);
    const check = async (): Promise<void> => {
      for (const name of ["older", "present"]) {
        await changeComputed(first, name);
        await checkComputed(cluster, name);
      }
      for (const name of utf16) await checkUtf16(cluster, name);
    };
    await check();
    for (const node of cluster.nodes) await node.kill();
    await startAll(cluster, PRESENT_PROGRAM);
    await check();
    await writeOnce(cluster, "resting", true);
  },
);

async function uploadUtf16(node: NodeProcess, name: string): Promise<void> {
  const type = { "content-type": "application/vnd.sqlite3" };
  const { status, body } = await node.request("PUT", `/v1/databases/${name}`, utf16File(), type);
  strictEqual(status, 200, JSON.stringify(body));
}

/** Checks that each node can write to the database as leader, and that all nodes can read it. */
async function checkUtf16(cluster: ProcessCluster, name: string): Promise<void> {
  for (const node of cluster.nodes) {
    await lead(node);
    await run(node, name, `INSERT INTO t VALUES ('ä ${node.name}')`);
    for (const reader of cluster.nodes) {
      const { rows } = await run(reader, name, "SELECT a FROM t ORDER BY rowid DESC LIMIT 1");
      deepStrictEqual(rows, [[`ä ${node.name}`]], reader.name);
    }
  }
}
