/** Tests replacing the nodes of a loaded cluster one at a time. */
import { match, ok } from "node:assert/strict";
import { assertDefined } from "../../core/base/assert.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { changeComputed, checkComputed, createComputed } from "./build_dependent_data.ts";
import { checkCluster } from "./crash_check.ts";
import { CrashLoad } from "./crash_load.ts";
import { CrashModel } from "./crash_model.ts";
import { LAST_RELEASE, type Release } from "./older_program.ts";
import { type NodeProcess, PRESENT_PROGRAM, type ProcessCluster } from "./process_cluster.ts";
import { MISSED_MEGABYTES, ready, testUpgrades, UPGRADE_FLAGS, writeOnce } from "./upgrade_cluster.ts";

const CONNECTION_COUNT = 3;
/**
 * The number of writes to wait for after each node is replaced, so that the mixed-version cluster runs under
 * load.
 */
const WRITES_BETWEEN = 100;
const FLAGS = ["--cluster-secret=a-secret-for-the-upgrade-of-a-cluster", ...UPGRADE_FLAGS];

testUpgrades(
  "a rolling upgrade and downgrade under load loses and duplicates no write",
  [LAST_RELEASE],
  FLAGS,
  upgradeAndReturn,
);

async function upgradeAndReturn(cluster: ProcessCluster, { program: older }: Release): Promise<void> {
  for (const node of cluster.nodes) start(node, older);
  await ready(cluster);
  const model = new CrashModel();
  const urls = cluster.nodes.map(({ url }) => url);
  const load = new CrashLoad(urls, model, new SeededRandom(1), CONNECTION_COUNT);
  await load.createTables();
  await createComputed(await cluster.leader());
  await writeOnce(cluster, "main", false);
  load.resume();
  try {
    for (const next of [PRESENT_PROGRAM, older]) {
      await replaceAll(cluster, load, next);
      await load.pause();
      await checkCluster(cluster, model);
      await checkComputed(cluster);
      load.resume();
      // This database is not written again until after the downgrade.
      if (next === PRESENT_PROGRAM) await writeOnce(cluster, "resting", false);
    }
    ok(load.readCount > 0 && load.replayCount > 0, "the workload made no reads or no retries");
    await writeOnce(cluster, "resting", true);
  } finally {
    await load.stop();
  }
  const last = assertDefined(cluster.nodes.at(-1), "last node");
  await last.stop();
  match(await last.printed, /snapshot_installed/, "MISSED_MEGABYTES is not enough for a snapshot");
}

async function replaceAll(
  cluster: ProcessCluster,
  load: CrashLoad,
  program: string,
): Promise<void> {
  for (const node of cluster.nodes) {
    await node.stop();
    if (node === cluster.nodes.at(-1)) await load.growLog(MISSED_MEGABYTES);
    start(node, program);
    await load.guard(ready(cluster));
    await writeOnce(cluster, "main", true);
    await changeComputed(node);
    await load.moreAcknowledged(WRITES_BETWEEN);
  }
}

function start(node: NodeProcess, program: string): void {
  node.program = program;
  node.start();
}
