/** Drops the old copies of databases that have moved, once their owners have archived them. */
import { setTimeout as sleep } from "node:timers/promises";
import { forEachConcurrently } from "../../../core/base/concurrently.ts";
import { isWalraftError } from "../../client/mod.ts";
import { describeError } from "../terminal/describe_error.ts";
import { type FleetContext, onEach, type Peer } from "./peers.ts";

export interface Released {
  readonly count: number;
  /** The databases whose old copy is still there. */
  readonly failures: readonly { readonly name: string; readonly cluster: string; readonly error: string }[];
}

const RELEASES_AT_ONCE_MAX = 16;
/** The time that the command waits for one database's first upload to the archive. */
const ARCHIVE_MS_MAX = 3_600_000;
const POLL_MS = 100;

/**
 * @param holders the clusters whose copies are dropped
 * @param peers all clusters
 */
export async function releaseCopies(
  holders: readonly Peer[],
  peers: readonly Peer[],
  isSelected: (name: string) => boolean,
  { signal }: Pick<FleetContext, "signal">,
): Promise<Released> {
  const copies = await onEach(holders, "list the old copies in", async (holder) => {
    const { moves } = await holder.step("unfinished", {});
    return moves.filter(({ name, state }) => state === "unreleased" && isSelected(name))
      .map(({ name, cluster }) => ({ name, owner: cluster, holder }));
  });
  const failures: Released["failures"][number][] = [];
  /** The error of each owner that is unavailable. Its other databases would only fail as slowly. */
  const unavailable = new Map<string, unknown>();
  await forEachConcurrently(copies.flat(), RELEASES_AT_ONCE_MAX, async ({ name, owner, holder }) => {
    try {
      if (unavailable.has(owner)) throw unavailable.get(owner);
      await untilArchived(name, holder, peers, signal);
      await holder.step("release", { name });
    } catch (error) {
      signal.throwIfAborted();
      if (isUnavailable(error)) unavailable.set(owner, error);
      failures.push({ name, cluster: holder.name, error: describeError(error) });
    }
  });
  return { count: copies.flat().length - failures.length, failures };
}

/** Whether an error concerns a whole cluster or the store, instead of one database. */
export function isUnavailable(error: unknown): boolean {
  const codes =
    "network_error no_leader not_leader timeout commit_unknown fleet_unavailable archive_failed disk_full";
  return isWalraftError(error) && codes.split(" ").includes(error.code);
}

/** Follows the database from the holder of the old copy to its current owner. */
async function untilArchived(
  name: string,
  holder: Peer,
  peers: readonly Peer[],
  signal: AbortSignal,
): Promise<void> {
  let owner = holder;
  let next = (await holder.client.locate(name, holder.call)).cluster?.name;
  // Without a next cluster, the database has moved back, or was dropped in a cluster that has left.
  if (next === undefined) return;
  for (const untilMs = performance.now() + ARCHIVE_MS_MAX; performance.now() < untilMs;) {
    owner = peers.find((peer) => peer.name === next) ?? owner;
    try {
      if ((await owner.step("archive", { name })).done) return;
    } catch (error) {
      if (!isWalraftError(error, "database_moved")) throw error;
      next = String(error.details.cluster);
      if (!peers.some((peer) => peer.name === next)) throw error;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
  throw new Error(`Cluster ${owner.name} has not archived the database within an hour; see walraft status`);
}
