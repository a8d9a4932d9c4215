/** Keeps `restore --all` from reviving what a fleet has left behind: moved databases, old epochs and revoked tokens. */
import { isFromOtherLog } from "../../../core/base/history/index_range.ts";
import { timeText } from "../../../core/base/text/time_text.ts";
import { type Client, type DatabaseLocation, type FleetInfo, isWalraftError } from "../../client/mod.ts";
import type { ClientContext } from "../connection/client_command.ts";
import { copyRevocations, copyTokens } from "../fleet/copy_tokens.ts";
import { tokensOf } from "../fleet/differing_accounts.ts";
import { onAvailable, OPTIONAL_MS_MAX, ownPeer, type Peer, peersOf } from "../fleet/peers.ts";
import { stepsOf } from "../fleet/run_step.ts";
import { findContent } from "./upload.ts";

/** The log index and the wall-clock time of a saved state. */
export interface SavedState {
  readonly index: number;
  readonly timeMs: number;
}

/** Thrown if a saved state precedes the move that brought its database to the cluster. */
export class BeforeArrival extends Error {}

/** Clocks may differ by this much. Only a state from another Raft log is judged by its time. */
const CLOCK_SKEW_MS_MAX = 10_000;
/** The maximum number of database names in one message. */
const NAMES_MAX = 10;

export class FleetRestore {
  /** Its client is pinned to the cluster that the command restores. */
  readonly context: ClientContext;
  readonly #own: Peer;
  #others: readonly Peer[];
  /** The clusters that did not respond. Asking one for each database would take too long. */
  readonly #silent = new Set<string>();

  constructor(fleet: FleetInfo, own: Peer, context: ClientContext) {
    this.context = { ...context, client: own.client };
    this.#own = own;
    this.#others = peersOf(fleet.clusters.filter(({ name }) => name !== own.name), context, OPTIONAL_MS_MAX);
  }

  /** Returns undefined if the cluster belongs to no fleet, as in a rehearsal. */
  static async open(context: ClientContext): Promise<FleetRestore | undefined> {
    const fleet = await context.client.fleet({ signal: context.signal });
    if (fleet === undefined) return void await requireNoFleet(context);
    if (fleet.problem !== undefined) throw new Error(`Cannot restore: ${fleet.problem}`);
    return new FleetRestore(fleet, await ownPeer(fleet.cluster, context), context);
  }

  /** The name of the cluster that the command restores. */
  get cluster(): string {
    return this.#own.name;
  }

  /** Returns the name of the cluster that has the database, if that is another one. */
  async otherOwner(name: string): Promise<string | undefined> {
    return (await this.#own.client.locate(name, this.#own.call)).cluster?.name;
  }

  /**
   * Whether the owner created its own database with the name, which happens if the store lost this cluster's claim.
   * An owner that does not respond counts as having received the database.
   * @param origin the ID of the cluster that wrote the archive
   */
  async isTakenBy(owner: string, name: string, origin: string | undefined): Promise<boolean> {
    const peer = this.#others.find((other) => other.name === owner);
    if (peer === undefined || peer.clusterId === origin || this.#silent.has(owner)) return false;
    const location = await peer.client.locate(name, peer.call).catch(() => void this.#silent.add(owner));
    return location?.state === "here" && location.arrival === undefined;
  }

  /**
   * @param state undefined if the source does not record it
   * @throws BeforeArrival
   */
  async requireCurrent(name: string, state: SavedState | undefined): Promise<void> {
    const { arrival } = await this.#own.client.locate(name, this.#own.call);
    if (arrival === undefined || (state !== undefined && isAfter(state, arrival))) return;
    const time = timeText(+arrival.time);
    throw new BeforeArrival(
      `not restored, because this copy precedes its move from cluster ${arrival.from}. Use a later backup, or get ` +
        `its state at the move from the archive of ${arrival.from}: walraft restore ${name} ARCHIVE --as-of ${time}`,
    );
  }

  /**
   * Ends the state `lost` of a database that the archive shows as dropped. An earlier state belongs to an old copy,
   * which is dropped after every move.
   */
  async acceptDrop(name: string, lastState: SavedState | undefined): Promise<void> {
    const { client, call } = this.#own;
    const { state, arrival } = await client.locate(name, call);
    if (state !== "lost" || arrival === undefined || lastState === undefined) return;
    if (isAfter(lastState, arrival)) await client.dropDatabase(name, call);
  }

  /** While a cluster is being restored, commands for the whole fleet fail. */
  async setRestoring(isRestoring: boolean): Promise<void> {
    await this.#own.step("restoring", { isRestoring }).catch((error) => {
      if (!isWalraftError(error, "forbidden")) throw error;
    });
  }

  /** Call before restoring tokens. A completed revocation is in every cluster, so one that responds is enough. */
  async copyRevocations(): Promise<void> {
    const copy = (other: Peer): Promise<void> => copyRevocations(other, this.#own);
    this.#others = await onAvailable(this.#others, "read the revoked tokens of", this.context, copy);
  }

  /** Call last. It adds the tokens that were created since the backup. */
  async copyTokens(): Promise<void> {
    const { output, signal } = this.context;
    const others = await onAvailable(
      this.#others,
      "read the tokens of",
      this.context,
      (other) => tokensOf(other).next(),
    );
    await copyTokens(others, this.#own, this.context).catch((error) => {
      signal.throwIfAborted();
      output.stderr(`Warning: ${error.message}\n`);
    });
  }

  /** Throws if the cluster still lacks a database that was moved to it. */
  async requireNoneLost(): Promise<void> {
    const { moves } = await this.#own.step("unfinished", {})
      .catch((error) => isWalraftError(error, "forbidden") ? { moves: [] } : Promise.reject(error));
    const lost = moves.filter(({ state }) => state === "lost");
    if (lost.length === 0) return;
    const names = lost.slice(0, NAMES_MAX).map(({ name, cluster }) => `${name} (from ${cluster})`).join(", ");
    throw new Error(
      `The restore finished, but it lacks databases that were moved to this cluster: ${names}` +
        `${
          lost.length > NAMES_MAX ? ` and ${lost.length - NAMES_MAX} more` : ""
        }. Restore each from the archive of ` +
        "the cluster that it came from, with walraft restore NAME ARCHIVE, or drop it",
    );
  }
}

function isAfter({ index, timeMs }: SavedState, arrival: NonNullable<DatabaseLocation["arrival"]>): boolean {
  if (!isFromOtherLog(index, arrival.index)) return index > arrival.index;
  // The state comes from the move's source, or from a later replacement of its target.
  return timeMs > +arrival.time + CLOCK_SKEW_MS_MAX;
}

/** A cluster that has a fleet's store but has not joined would serve its own copies of the fleet's databases. */
async function requireNoFleet({ client, signal }: ClientContext): Promise<void> {
  const { clusters } = await stepsOf(client, { signal })("survey", {}).catch((error) => {
    // The nodes have no `--fleet`, or the token is not an admin's.
    const codes = ["fleet_refused", "forbidden"];
    if (isWalraftError(error) && codes.includes(error.code)) return { clusters: [] };
    throw error;
  });
  if (clusters.length === 0) return;
  throw new Error(
    "Cannot restore: this cluster was started with --fleet, but is not part of that fleet; " +
      "run walraft fleet replace first, or start a rehearsal without --fleet",
  );
}

/** Like `findContent`, but a lost database counts as missing, so that a restore can bring it back. */
export async function findReplaced(
  client: Client,
  name: string,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
): ReturnType<typeof findContent> {
  const location = await client.locate(name, options);
  if (location.state !== "lost") return await findContent(client, name, options);
  return { bytes: undefined, index: (await client.cluster(options)).commitIndex };
}
