/** Implements `walraft fleet repair`. */
import { twoCopiesText } from "../../../core/base/failures/move_errors.ts";
import type { FleetCluster } from "../../client/mod.ts";
import { EXIT } from "../command.ts";
import { type FleetContext, onEach, ownPeer, type Peer, peersOf, requireFleet } from "./peers.ts";
import { repairStore } from "./repair_store.ts";

/** The interval between progress lines. */
const PROGRESS_MS = 2_000;

export async function repairFleet(context: FleetContext): Promise<number> {
  const { output } = context;
  const peers = await restoreRosters(context);
  let printedMs = performance.now();
  const { nameCount, writtenCount, conflicts } = await repairStore({
    repair: crypto.randomUUID(),
    clusters: new Map(peers.map(({ name, step }) => [name, step])),
    onProgress: (checkedCount, nameCount) => {
      if (performance.now() < printedMs + PROGRESS_MS) return;
      printedMs = performance.now();
      output.stderr(`Checking names: ${checkedCount} of ${nameCount}\n`);
    },
  });
  output.stdout(`Names: ${nameCount}. Owner records written: ${writtenCount}\n`);
  if (conflicts.size > 0) {
    for (const [name, clusters] of conflicts) output.stderr(`${twoCopiesText(name, clusters)}\n`);
    output.stderr("The repair is unfinished, so no database can be created or moved\n");
    return EXIT.failure;
  }
  for (const { name, step } of peers) {
    if (!(await step("unfinished", {})).isRestoring) continue;
    output.stderr(
      `Warning: cluster ${name} is being restored, and other clusters can take the names that it lacks; ` +
        "finish walraft restore --all now\n",
    );
  }
  output.stdout("The fleet's store is complete\n");
  return EXIT.ok;
}

/**
 * Returns the clusters that can have databases. The list is restored even if one of them is unavailable, because
 * `walraft fleet replace` needs it.
 */
async function restoreRosters(context: FleetContext): Promise<Peer[]> {
  const own = await ownPeer((await requireFleet(context, "stale")).cluster, context);
  const restore = (peers: readonly Peer[]): Promise<(readonly FleetCluster[])[]> =>
    onEach(peers, "repair the store with", async ({ step }) => (await step("restore_rosters", {})).clusters);
  const withDatabases = (clusters: readonly FleetCluster[]): Peer[] =>
    peersOf(clusters.filter(({ state }) => state !== "joining"), context);
  const [known] = await restore([own]);
  await restore(withDatabases(known!)).catch((cause) => {
    const advice = "If a cluster is lost, run walraft fleet replace, and then this command again";
    throw new Error(`${cause.message}. ${advice}`, { cause });
  });
  // Another cluster may have had a newer list.
  return withDatabases((await own.step("survey", {})).clusters);
}
