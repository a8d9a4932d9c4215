/** Finds the databases that `walraft move` concerns, and the target of each. */
import { restoringText } from "../../../core/base/failures/move_errors.ts";
import { matches } from "../../../core/base/names/name_pattern.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { FleetSteps } from "../../../core/service/fleet.ts";
import { matchDatabases } from "../../client/database_patterns.ts";
import type { DatabaseInfo } from "../../client/mod.ts";
import { balance, spread } from "./move_plans.ts";
import { type FleetContext, onEach, type Peer } from "./peers.ts";

export interface SelectionOptions {
  readonly patterns: readonly string[];
  /** The cluster to drain. */
  readonly fromCluster?: string | undefined;
  readonly balance?: boolean | undefined;
  readonly balanceBy?: string | undefined;
}

export interface Selected {
  readonly name: string;
  readonly source: Peer;
  /** This is the source if the database stays. */
  target: Peer;
  readonly bytes: number;
  /** Why the database cannot move. */
  refusal?: string | undefined;
  /** The change feed consumers that a move resets. */
  consumers?: readonly string[];
}

export type Listing = FleetSteps["unfinished"]["response"] & {
  readonly source: Peer;
  readonly databases: readonly DatabaseInfo[];
  readonly mounted: readonly string[];
};

/** Lists the targets last, so that they have every database that an earlier run is still moving. */
export async function listClusters(peers: readonly Peer[], targets: readonly Peer[]): Promise<Listing[]> {
  const list = async (source: Peer): Promise<Listing> => {
    const unfinished = await source.step("unfinished", {});
    for (const { name, state } of unfinished.moves) {
      // A listing omits a database while it arrives.
      if (state === "arriving") await source.step("settle", { name, abort: false });
    }
    const { mounts = [] } = await source.client.cluster(source.call);
    const mounted = mounts.map(({ database }) => database);
    return { ...unfinished, source, mounted, databases: await source.client.databases(source.call) };
  };
  return [
    ...await onEach(peers.filter((peer) => !targets.includes(peer)), "list the databases of", list),
    ...await onEach(targets, "list the databases of", list),
  ];
}

export async function select(
  listings: readonly Listing[],
  targets: readonly Peer[],
  options: SelectionOptions,
  { client, signal }: FleetContext,
): Promise<Selected[]> {
  const { patterns, fromCluster } = options;
  const found = new Map<string, Selected>();
  for (const { source, databases, moves } of listings) {
    for (const { name, bytes, paused } of matchDatabases(databases, patterns).selected) {
      const refusal = name === SETTINGS_DATABASE
        ? "every cluster has its own settings database"
        : paused && (options.balance || !targets.includes(source))
        ? "it is a paused copy; drop it or resume it"
        : undefined;
      // This listing fails if two clusters serve the name. Otherwise, the database has just moved.
      if (found.has(name) && name !== SETTINGS_DATABASE) {
        await client.databases({ prefix: name, limit: 1, signal });
      }
      found.set(name, { name, source, target: source, bytes, refusal });
    }
    for (const { name, state } of moves) {
      if (state !== "lost" || !patterns.some((each) => matches(each, name))) continue;
      found.set(name, { name, source, target: source, bytes: 0, refusal: "it is lost; see walraft fleet" });
    }
  }
  // A database may have been dropped before an earlier run could drop its old copy.
  const known = [...found.keys(), ...listings.flatMap(({ moves }) => moves.map(({ name }) => name))];
  const unmatched = patterns.find((pattern) => !known.some((name) => matches(pattern, name)));
  // Only names that were found in other clusters cannot concern a cluster that is being restored.
  const involved = [...targets, ...found.values().map(({ source }) => source)];
  const isExact = unmatched === undefined && patterns.every((pattern) => !pattern.includes("*"));
  for (const { source, isRestoring } of listings) {
    if (!isRestoring || (isExact && !involved.includes(source))) continue;
    throw new Error(`Cannot move ${patterns.join()}: cluster ${source.name} ${restoringText(source.name)}`);
  }
  if (unmatched !== undefined) throw new Error(`Cannot move ${unmatched}: no database matches`);
  const selected = [...found.values()].filter(({ name, source }) =>
    name === SETTINGS_DATABASE ||
    (options.balance ? targets.includes(source) : (fromCluster ?? source.name) === source.name)
  ).sort((a, b) => a.name < b.name ? -1 : 1);
  assignTargets(selected, listings.filter(({ source }) => targets.includes(source)), options);
  return selected;
}

function assignTargets(
  selected: readonly Selected[],
  targets: readonly Listing[],
  options: SelectionOptions,
): void {
  const loads = new Map(
    targets.map((listing) => [listing.source.name, weightOf(userDatabases(listing), options)]),
  );
  // A mounted database cannot move, so a balance must choose others.
  const mounted = new Set(targets.flatMap((listing) => listing.mounted));
  // A balance by count then moves the smallest databases.
  const weighted = selected.filter(({ name, refusal }) => refusal === undefined && !mounted.has(name)).sort((
    a,
    b,
  ) => b.bytes - a.bytes)
    .map((each) => ({ name: each.name, cluster: each.source.name, weight: weightOf([each], options) }));
  const plan = (options.balance ? balance : spread)(weighted, loads);
  for (const database of selected) {
    database.target = targets.find(({ source }) => source.name === plan.get(database.name))?.source ??
      database.source;
  }
}

export function weightOf(
  databases: readonly { readonly bytes: number }[],
  { balanceBy }: Pick<SelectionOptions, "balanceBy">,
): number {
  return balanceBy === "count" ? databases.length : databases.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function userDatabases({ databases }: Listing): DatabaseInfo[] {
  return databases.filter(({ name }) => name !== SETTINGS_DATABASE);
}
