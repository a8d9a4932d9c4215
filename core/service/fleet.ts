/** A fleet is a set of clusters that share one namespace of databases. See `core/group/fleet/README.md`. */
import type { Milliseconds, PageNumber } from "../base/ids.ts";
import type { MovedName } from "../base/names/moved_names.ts";
import type { NameRange } from "../base/names/name_range.ts";
import type { Arrival, FleetCluster, Placement } from "../pages/placements.ts";
import type { Statement } from "../sql/values.ts";

export type { Arrival, FleetCluster };

export interface Fleet {
  /** Whether this node was started with `--fleet`. Its cluster may not have joined yet. */
  hasFleetStore(): boolean;
  /**
   * Returns the fleet's clusters, or undefined if this cluster belongs to no fleet. It needs no store.
   * @param level `stale` returns this node's copy and needs no leader
   */
  fleetView(level?: "linearizable" | "stale"): Promise<FleetView | undefined>;
  /** Returns where a database is. If it is being moved, the call waits for the outcome. */
  locate(name: string, timeoutMs: Milliseconds): Promise<Location>;
  /**
   * Lists the names that have moved to or from this cluster, or are moving. A client that lists every cluster can
   * miss a database that moves meanwhile. It finds that name here if it asks after `listDatabases`.
   */
  listMoved(range?: NameRange): Promise<string[]>;
  /** Like `listMoved`, but with the details that show which names have no database. */
  describeMoved(range?: NameRange): Promise<MovedName[]>;
  /** Runs one step of a change to the fleet on the leader. Every step is safe to retry. */
  fleetStep<S extends FleetStep>(
    step: S,
    request: FleetSteps[S]["request"],
    timeoutMs: Milliseconds,
  ): Promise<FleetSteps[S]["response"]>;
}

export interface FleetView {
  /** The fleet's random ID. */
  readonly id: string;
  /** This cluster's name. */
  readonly cluster: string;
  /** Includes the clusters that have left. */
  readonly clusters: readonly FleetCluster[];
  /** Why the responding node serves no databases, if that is so. */
  readonly problem?: string | undefined;
  /** Set if this cluster lacks a database that was moved to it. */
  readonly hasLost?: true;
  /** Set if this cluster may lack databases and tokens until a restore ends. */
  readonly isRestoring?: true;
}

/** Asks the fleet's other clusters directly. The results are only hints for routing. */
export interface ClusterProbes {
  /** Returns whether a node of the cluster responds and is ready. It never rejects. */
  isReady(cluster: string): Promise<boolean>;
  has(cluster: string, database: string): Promise<boolean>;
}

export function ownState(view: FleetView | undefined): FleetCluster["state"] | undefined {
  return view?.clusters.find(({ name }) => name === view.cluster)?.state;
}

/** Returns the names of the other clusters that have not left. */
export function otherClusters(view: FleetView | undefined): string[] {
  const { cluster, clusters = [] } = view ?? {};
  return clusters.filter(({ name, state }) => name !== cluster && state !== "left").map(({ name }) => name);
}

/**
 * - `here`: this cluster owns the name, or belongs to no fleet. The database need not exist.
 * - `away`: another cluster owns the name, or knows who does.
 * - `lost`: this cluster owns the name, but lacks the database that was moved to it.
 * - `unowned`: no cluster owns the name, so no database has it.
 */
export type Location =
  | { readonly state: "here" | "lost"; readonly arrival?: Arrival | undefined }
  | { readonly state: "away"; readonly cluster: FleetCluster }
  | { readonly state: "unowned" };

type Empty = Record<string, never>;

interface Step<Request, Response = Empty> {
  readonly request: Request;
  readonly response: Response;
}

/** A cluster's name in the fleet, and the URLs that clients use for it. */
export interface NamedCluster {
  readonly cluster: string;
  readonly urls: readonly string[];
}

/** `move` is a random ID for one attempt to move a database. */
interface OfMove {
  readonly move: string;
}

/** `repair` is a random ID for one run of `walraft fleet repair`. */
interface OfRepair {
  readonly repair: string;
}

/** What one cluster knows about a name. A name without a placement is `here` in epoch 0. */
export interface Holding extends Pick<Placement, "name" | "state" | "epoch" | "cluster"> {
  /** Whether the cluster has a visible database with the name, which may be an old copy. */
  readonly hasDatabase: boolean;
}

/** Up to 1 MiB of pages. */
export interface PageChunk {
  readonly numbers: readonly PageNumber[];
  readonly pages: Uint8Array;
  /** The size of the copy after this chunk. The copy never has a hole. */
  readonly count: number;
  readonly digest: string;
}

/** The pages that changed since the previous round. The first round has every page. */
export interface Round {
  readonly pages: number;
  readonly chunks: number;
  /** The size of the database in this round. */
  readonly count: number;
  /** The first chunk, which saves a request. */
  readonly first?: PageChunk | undefined;
}

export interface UnfinishedMove {
  readonly name: string;
  /** `unreleased` means that the database has moved, and this cluster still has the old copy. */
  readonly state: "sending" | "receiving" | "sealed" | "arriving" | "unreleased" | "lost";
  /** The other cluster. */
  readonly cluster: string;
  /** Set if the state is `unreleased`. */
  readonly epoch?: number;
}

export interface FleetSteps {
  // Membership.
  /** Reads the fleet from the store. A cluster that has not joined needs this to find the others. */
  survey: Step<Empty, { readonly clusters: readonly FleetCluster[] }>;
  /** Starts a fleet, and claims some of this cluster's names. Repeat it until `left` is 0. */
  found: Step<NamedCluster, { readonly left: number }>;
  /** Adds this empty cluster as `joining`. Every other cluster must `refresh` before `admit`. */
  join: Step<NamedCluster>;
  /** Makes this cluster read the list of clusters from the store now. */
  refresh: Step<Empty>;
  /** Makes this joining cluster a member. */
  admit: Step<Empty>;
  /** Changes this cluster's URLs. */
  advertise: Step<Pick<NamedCluster, "urls">>;
  /** Removes this cluster if it is empty, or another one that never finished joining. */
  leave: Step<Pick<NamedCluster, "cluster">>;
  /**
   * Makes this empty or recovered cluster take the place of one whose nodes are all stopped. With `restores`, an
   * empty cluster counts as being restored from the start.
   */
  replace: Step<NamedCluster & { readonly restores?: boolean | undefined }>;
  /** Records that a restore of this cluster has begun or ended. */
  restoring: Step<{ readonly isRestoring: boolean }>;
  unfinished: Step<Empty, { readonly moves: readonly UnfinishedMove[]; readonly isRestoring?: true }>;
  /** Gives a name without a database to another cluster. With `ifUnused`, the name of a dropped database stays. */
  hand_over: Step<{ readonly name: string; readonly to: string; readonly ifUnused: boolean }>;

  // A repair of the store, in this order.
  /** Writes the missing revisions of the list of clusters, and returns the newest. */
  restore_rosters: Step<Empty, { readonly clusters: readonly FleetCluster[] }>;
  /** Raises an alarm, which stops all clusters from creating and moving databases. */
  begin_repair: Step<OfRepair>;
  /** Returns the next names in order, or none after the last. */
  inventory: Step<OfRepair & { readonly after?: string | undefined }, { readonly names: readonly Holding[] }>;
  /** Ends the pending move of an epoch, with `cluster` as the owner. */
  conclude: Step<OfRepair & Pick<Placement, "name" | "epoch" | "cluster">>;
  /** Writes this cluster's knowledge of the names to the store. An owner continues in `epoch` or later. */
  rebuild: Step<
    OfRepair & { readonly names: readonly Pick<Placement, "name" | "epoch">[] },
    { readonly written: number }
  >;
  /** Gives up a name without a database, after another cluster has rebuilt its records. */
  yield: Step<OfRepair & { readonly name: string }>;
  /** Every cluster must run this step before any runs `end_repair`. */
  accept_repair: Step<OfRepair>;
  end_repair: Step<OfRepair>;

  // The source of a move.
  /** Ends any earlier attempt to move the database. All further steps use the `move` of the response. */
  open: Step<
    OfMove & { readonly name: string; readonly to: string },
    OfMove & {
      readonly fleet: string;
      readonly from: string;
      readonly size: number;
      readonly archived: boolean;
    }
  >;
  /** Starts a round. Rounds are numbered from 1. */
  round: Step<OfMove & { readonly round: number }, Round>;
  read: Step<OfMove & { readonly round: number; readonly chunk: number }, PageChunk>;
  /** Waits for the writes in progress, fences the database, and starts the last round. */
  seal: Step<OfMove & { readonly round: number }, Round & { readonly epoch: number }>;
  /** Drops the old copy of a database that has moved, unless `unfinished` would now report another epoch. */
  release: Step<{ readonly name: string; readonly epoch: number }>;

  // The target of a move.
  /** Fails unless the cluster can store and archive databases of this total size. */
  vet: Step<{ readonly bytes: number }>;
  /** Takes the response to `open`. */
  stage: Step<
    { readonly name: string; readonly to: string } & FleetSteps["open"]["response"],
    { readonly receipt: string }
  >;
  /** Changes the settings database in one transaction. The changes of an attempt are numbered from 0. */
  settings: Step<
    OfMove & {
      readonly receipt: string;
      readonly sequence: number;
      readonly statements: readonly Statement[];
    }
  >;
  /** Stores a chunk and verifies it. Chunks are numbered from 0 across all rounds. */
  store: Step<OfMove & PageChunk & { readonly sequence: number }>;
  /** Competes for the ownership of the complete copy, which has `count` pages after `chunks` chunks. */
  arrive: Step<
    OfMove & {
      readonly name: string;
      readonly epoch: number;
      readonly count: number;
      readonly chunks: number;
      readonly receipt?: string | undefined;
    },
    Pick<Placement, "state" | "epoch">
  >;
  /**
   * Waits briefly for the archive. `done` means that this cluster owns the name, and no other copy is needed.
   * `archived` means that the cluster with the old copy has an archive, so this one needs one too.
   */
  archive: Step<
    { readonly name: string; readonly archived?: boolean | undefined },
    { readonly done: boolean }
  >;

  // Both.
  /** Returns the digest of consecutive pages in the current round, or in the copy after `chunks` chunks. */
  digest: Step<
    OfMove & { readonly first: PageNumber; readonly count: number; readonly chunks: number },
    { readonly digest: string }
  >;
  /** Applies the outcome of a move. With `abort`, a source that finds no outcome keeps the database. */
  settle: Step<{ readonly name: string; readonly abort: boolean }, Pick<Placement, "state" | "epoch">>;
  /** Shows that the mover is alive, and fails if the attempt has ended. */
  ping: Step<OfMove & { readonly name: string }>;
  /** Ends an attempt, and drops its copy unless that has arrived. */
  close: Step<OfMove>;
}

export type FleetStep = keyof FleetSteps;
