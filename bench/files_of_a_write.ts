/**
 * Counts the source files on the write path. The script sends single-row INSERTs over HTTP to the leader of a
 * three-node cluster. The leader runs the INSERTs on its main thread. A file counts if one of its functions
 * runs at least once per INSERT. This threshold excludes the code for heartbeats and ticks.
 *
 *     deno run -A bench/files_of_a_write.ts [--before PATH]
 */
import { parseArgs } from "node:util";
import { BenchCluster } from "./bench_cluster.ts";
import { NODE_FLAGS, prepareTables } from "./cluster_lines.ts";
import { InspectedNode, lead } from "./inspected_node.ts";
import { versionsOf } from "./versions.ts";

const INSERTS = 100;

/** Returns the files' paths relative to their source tree. */
export async function filesOfWrite(program?: string): Promise<string[]> {
  await using cluster = await BenchCluster.start(3, NODE_FLAGS, program);
  const first = await cluster.leader();
  await prepareTables(first, 1);
  await using inspected = await InspectedNode.replace(cluster, first);
  const { node, inspector } = inspected;
  const insert = async (): Promise<void> => {
    for (let i = 0; i < INSERTS; i++) {
      const { status, body } = await node.execute("INSERT INTO appended (v) VALUES ('one')");
      if (status !== 200) throw new Error(`Cannot insert: ${JSON.stringify(body)}`);
    }
  };
  // Warm up, so that the statement runs on the main thread and its session is open.
  await insert();
  const files = await inspector.filesRun(INSERTS, async () => {
    // Enabling coverage pauses the node. On a busy machine, the pause can trigger an election.
    await lead(cluster, node);
    await insert();
    const { body } = await node.request("GET", "/v1/cluster");
    if (body.role !== "leader") {
      throw new Error("The leader changed during the measurement; run the benchmark again");
    }
  });
  const directory = new URL(".", `file://${node.program}`).href;
  return files.filter((url) => url.startsWith(directory)).map((url) => url.slice(directory.length)).sort();
}

if (import.meta.main) {
  const { values } = parseArgs({ args: Deno.args, options: { before: { type: "string" } } });
  for (const { name, program } of versionsOf(values.before)) {
    const files = await filesOfWrite(program);
    console.log(`${name}: ${files.length} files\n${files.map((file) => `  ${file}`).join("\n")}`);
  }
}
