/** Drives a repair of the fleet's store. It uses only its ports, so the simulator runs it too. */
import { isPending } from "../../../core/pages/placements.ts";
import type { Holding } from "../../../core/service/fleet.ts";
import type { RunStep } from "./move_database.ts";
import { copiesOf, type Holdings, outcomeOf, planOf } from "./repair_plan.ts";

export interface RepairPlan {
  /** A random ID for this run. */
  readonly repair: string;
  /** Every cluster that can have databases, by name. Each must have run `restore_rosters`. */
  readonly clusters: ReadonlyMap<string, RunStep>;
  readonly onProgress?: (checkedCount: number, nameCount: number) => void;
}

export interface RepairResult {
  readonly nameCount: number;
  /** The number of owner records that were missing or wrong. */
  readonly writtenCount: number;
  /** The clusters of each name that has several databases. If there is one, the repair is unfinished. */
  readonly conflicts: ReadonlyMap<string, readonly string[]>;
}

/** The number of names per step. Each takes two or more requests to the store. */
const BATCH_NAMES = 200;

/** Until a run ends without a conflict, no cluster creates or moves a database. */
export async function repairStore(plan: RepairPlan): Promise<RepairResult> {
  const { repair, clusters, onProgress } = plan;
  const everyCluster = [...clusters.values()];
  await everyCluster[0]!("begin_repair", { repair });
  let names = await takeInventory(plan);
  if (await concludeMoves(plan, names)) names = await takeInventory(plan);

  const conflicts = new Map<string, string[]>();
  for (const [name, holdings] of names) {
    if (copiesOf(holdings).length > 1) conflicts.set(name, copiesOf(holdings));
  }
  const plans = [...names].flatMap(([name, holdings]) =>
    conflicts.has(name) ? [] : [{ name, ...planOf(holdings) }]
  );
  let [checkedCount, writtenCount] = [0, 0];
  await Promise.all([...Map.groupBy(plans, ({ writer }) => writer)].map(async ([writer, own]) => {
    for (let at = 0; at < own.length; at += BATCH_NAMES) {
      const batch = own.slice(at, at + BATCH_NAMES).map(({ name, epoch }) => ({ name, epoch }));
      const { written } = await clusters.get(writer)!("rebuild", { repair, names: batch });
      writtenCount += written;
      onProgress?.(checkedCount += batch.length, plans.length);
    }
  }));
  for (const { name, yielding } of plans) {
    for (const cluster of yielding) await clusters.get(cluster)!("yield", { repair, name });
  }
  if (conflicts.size === 0) {
    await Promise.all(everyCluster.map((run) => run("accept_repair", { repair })));
    for (const run of everyCluster) await run("end_repair", { repair });
  }
  return { nameCount: names.size, writtenCount, conflicts };
}

async function takeInventory({ repair, clusters }: RepairPlan): Promise<Map<string, Holdings>> {
  const all = new Map<string, Map<string, Holding>>();
  for (const [cluster, run] of clusters) {
    let after: string | undefined;
    do {
      const { names }: { readonly names: readonly Holding[] } = await run("inventory", { repair, after });
      for (const holding of names) all.getOrInsert(holding.name, new Map()).set(cluster, holding);
      after = names.at(-1)?.name;
    } while (after !== undefined);
  }
  return all;
}

/** @returns whether a move was pending */
async function concludeMoves(
  { repair, clusters }: RepairPlan,
  names: ReadonlyMap<string, Holdings>,
): Promise<boolean> {
  const pending = [...names.values()].flatMap((holdings) =>
    [...holdings].filter(([, holding]) => isPending(holding))
      .map(([holder, holding]) => ({ ...holding, holder, cluster: outcomeOf(holder, holdings) }))
  );
  for (const { holder, name, epoch, cluster } of pending) {
    await clusters.get(holder)!("conclude", { repair, name, epoch, cluster });
  }
  return pending.length > 0;
}
