/** Runs witness reads in real Node.js, with the clients and nodes of this release and the last one. */
import { bundle } from "../../net/cli/packaging/bundle_program.ts";
import { LAST_RELEASE } from "../cluster/older_program.ts";
import { PRESENT_PROGRAM } from "../cluster/process_cluster.ts";
import { lead, ready, testUpgrades, UPGRADE_FLAGS } from "../cluster/upgrade_cluster.ts";
import { isNodeMissing, nodeProject, run } from "./node_project.ts";

const releases = await isNodeMissing() ? [] : [LAST_RELEASE];

testUpgrades(
  "both releases' clients read from a mixed cluster",
  releases,
  UPGRADE_FLAGS,
  async (cluster, release) => {
    const project = await nodeProject();
    const olderClient = `${project}/released_client.js`;
    await bundle(`${release.directory}/net/client/mod.ts`, olderClient, "--no-config");
    const [older, newer] = cluster.nodes;
    for (const node of cluster.nodes) {
      node.program = node === older ? release.program : PRESENT_PROGRAM;
      node.start();
    }
    await ready(cluster);
    const read = (module: string, leaderUrl: string) =>
      run(project, "node", "readers.mjs", JSON.stringify({ module, leaderUrl }));
    for (const leader of [older!, newer!]) {
      await lead(leader);
      await read(olderClient, leader.url);
      await read("walraft", leader.url);
    }
  },
);
