/** Drops the old copies of databases that have moved, once their owners have archived them. */
import { setTimeout as sleep } from "node:timers/promises";
import { forEachConcurrently } from "../../../core/base/async/concurrently.ts";
import type { FleetSteps, UnfinishedMove } from "../../../core/service/fleet.ts";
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
    const moves = await settledMoves(holder, isSelected);
    const archived = (await holder.client.cluster(holder.call)).archive !== undefined;
    return moves.filter(({ name, state }) => state === "unreleased" && isSelected(name))
      .map(({ name, cluster, epoch }) => ({ name, epoch: epoch!, owner: cluster, holder, archived }));
  });
  const failures: Released["failures"][number][] = [];
  let count = 0;
  /** The error of each owner that is unavailable. Its other databases would only fail as slowly. */
  const unavailable = new Map<string, unknown>();
  await forEachConcurrently(copies.flat(), RELEASES_AT_ONCE_MAX, async (copy) => {
    const { name, epoch, owner, holder, archived } = copy;
    try {
      if (unavailable.has(owner)) throw unavailable.get(owner);
      const { state, cluster } = await holder.client.locate(name, holder.call);
      // An unowned name was dropped in a cluster that has since left. Otherwise, the database may have moved back.
      if (state !== "away" && state !== "unowned") return;
      if (state === "away") {
        await untilArchived(
          { name, archived },
          peers.find((peer) => peer.name === cluster!.name) ?? holder,
          peers,
        );
      }
      await holder.step("release", { name, epoch });
      count++;
    } catch (error) {
      signal.throwIfAborted();
      if (isUnavailable(error)) unavailable.set(owner, error);
      failures.push({ name, cluster: holder.name, error: describeError(error) });
    }
  });
  return { count, failures };
}

/** A source whose mover has just died may not have read the outcome of the move yet. */
async function settledMoves(
  { step }: Peer,
  isSelected: (name: string) => boolean,
): Promise<readonly UnfinishedMove[]> {
  const { moves } = await step("unfinished", {});
  const sealed = moves.filter(({ name, state }) => state === "sealed" && isSelected(name));
  for (const { name } of sealed) await step("settle", { name, abort: false });
  return sealed.length === 0 ? moves : (await step("unfinished", {})).moves;
}

/** Whether an error concerns a whole cluster or the store, instead of one database. */
export function isUnavailable(error: unknown): boolean {
  const codes =
    "network_error no_leader not_leader timeout commit_unknown fleet_unavailable archive_failed disk_full";
  return isWalraftError(error) && codes.split(" ").includes(error.code);
}

/** Follows the database from `first` to its current owner. */
async function untilArchived(
  request: FleetSteps["archive"]["request"],
  first: Peer,
  peers: readonly Peer[],
): Promise<void> {
  let owner = first;
  for (const untilMs = performance.now() + ARCHIVE_MS_MAX; performance.now() < untilMs;) {
    try {
      if ((await owner.step("archive", request)).done) return;
    } catch (error) {
      const next = isWalraftError(error, "database_moved") &&
        peers.find((peer) => peer.name === error.details.cluster);
      if (!next) throw error;
      owner = next;
    }
    await sleep(POLL_MS, undefined, { signal: first.call.signal });
  }
  throw new Error(`Cluster ${owner.name} has not archived the database within an hour; see walraft status`);
}
