/** A cluster's replicated knowledge of its fleet, and the fence that follows from it. See `core/group/fleet/`. */
import { NodeError } from "../base/errors.ts";
import type { DatabaseId, LogIndex, Milliseconds } from "../base/ids.ts";
import { databaseMoved } from "../base/failures/move_errors.ts";
import { SETTINGS_DATABASE } from "../base/settings.ts";
import { timeText } from "../base/text/time_text.ts";

export interface FleetCluster {
  /** The name is never reused, except by the cluster's replacement. */
  readonly name: string;
  readonly clusterId: string;
  readonly urls: readonly string[];
  readonly state: "founding" | "joining" | "member" | "left";
  /** The start of the cluster's log indexes. */
  readonly range: LogIndex;
}

/** One revision of the list of clusters. */
export interface Roster {
  readonly id: string;
  readonly revision: number;
  readonly clusters: readonly FleetCluster[];
}

export interface FleetMembership {
  /** This cluster's name. */
  readonly cluster: string;
  readonly roster: Roster;
  /** An unfinished change, during which the cluster serves no databases. */
  readonly change?: "leaving" | "replacing" | undefined;
  /** The number of the cluster's last mark in the store. A store without that mark has gone back in time. */
  readonly mark?: number | undefined;
  /** Set while the cluster may still lack databases that a restore will bring back. */
  readonly isRestoring?: true | undefined;
}

/** The move that brought a database to its cluster. */
export interface Arrival {
  readonly from: string;
  /** Every state of the database since the move has a higher log index, and no earlier state in this cluster has. */
  readonly index: LogIndex;
  readonly wallMs: Milliseconds;
}

/** A database that has never taken part in a move has no placement. It is `here` in epoch 0. */
export interface Placement {
  readonly name: string;
  /**
   * `sealed` and `arriving` wait for the owner record of `epoch`, and the other states follow from that record.
   * `lost` means that this cluster is the owner but lacks the database, as after a restart from old disks.
   */
  readonly state: "here" | "sealed" | "arriving" | "away" | "lost";
  readonly epoch: number;
  /** The other cluster of a pending move, or else the owner. */
  readonly cluster: string;
  readonly arrival?: Arrival | undefined;
  /** The staged copy of an arriving database. */
  readonly databaseId?: DatabaseId | undefined;
  /** Set if the name had never had a database when it was handed over. */
  readonly isUnused?: true | undefined;
}

/** The content of a fleet entry, and also the fleet's part of a catalog. */
export interface FleetChange {
  readonly membership?: FleetMembership | undefined;
  readonly placements?: readonly Placement[] | undefined;
}

/** A value and the index of the entry that set it. Lists of versions are oldest first. */
interface Version<T> {
  readonly index: LogIndex;
  readonly value: T;
}

export class Placements {
  #memberships: Version<FleetMembership>[] = [];
  readonly #byName = new Map<string, Version<Placement>[]>();
  /** The entries that a truncation can revert or that a catalog can precede, oldest first. */
  #recent: Version<FleetChange>[] = [];
  /** The names that are sealed or arriving, or that were so at a recent index. */
  readonly mayBePending = new Set<string>();
  /** The names that are lost, or that were so earlier. */
  readonly #mayBeLost = new Set<string>();
  /** The names whose new writes the leader holds back, because it is about to seal them. */
  readonly sealing = new Set<string>();
  /** The index of a change that the leader has proposed but could not append, or 0. It fences every name. */
  unappendedIndex: LogIndex = 0;
  /** Returns the reason why this node serves no database at all. It is undefined without `--fleet`. */
  suspension: (() => NodeError | undefined) | undefined;

  /** Replaces all state with a catalog's. */
  load(change: FleetChange = {}): void {
    this.#memberships = [];
    this.#byName.clear();
    this.mayBePending.clear();
    this.append(0, change);
    this.#recent = [];
  }

  append(index: LogIndex, change: FleetChange): void {
    if (index >= this.unappendedIndex) this.unappendedIndex = 0;
    this.#recent.push({ index, value: change });
    if (change.membership !== undefined) this.#memberships.push({ index, value: change.membership });
    for (const value of change.placements ?? []) {
      this.#byName.set(value.name, [...this.#byName.get(value.name) ?? [], { index, value }]);
      if (isPending(value)) this.mayBePending.add(value.name);
      if (value.state === "lost") this.#mayBeLost.add(value.name);
    }
  }

  /** Reverts the entries from `index` onward. */
  dropFrom(index: LogIndex): void {
    const isKept = (version: Version<unknown>): boolean => version.index < index;
    for (const name of namesIn(this.#recent.filter((entry) => !isKept(entry)))) {
      this.#keep(name, this.#byName.get(name)!.filter(isKept));
    }
    this.#memberships = this.#memberships.filter(isKept);
    this.#recent = this.#recent.filter(isKept);
  }

  /** Discards the versions that were replaced at or before `index`. */
  forgetThrough(index: LogIndex): void {
    if ((this.#recent[0]?.index ?? Infinity) > index) return;
    for (const name of namesIn(this.#recent.filter((entry) => entry.index <= index))) {
      this.#keep(name, currentFrom(this.#byName.get(name)!, index));
    }
    this.#memberships = currentFrom(this.#memberships, index);
    this.#recent = this.#recent.filter((entry) => entry.index > index);
  }

  #keep(name: string, versions: Version<Placement>[]): void {
    if (versions.length > 0) this.#byName.set(name, versions);
    else this.#byName.delete(name);
    if (!versions.some(({ value }) => isPending(value))) this.mayBePending.delete(name);
  }

  /** The default index is the tip, here and below. */
  membership(index: LogIndex = Infinity): FleetMembership | undefined {
    return valueAt(this.#memberships, index);
  }

  at(name: string, index: LogIndex = Infinity): Placement | undefined {
    return valueAt(this.#byName.get(name), index);
  }

  *all(index: LogIndex = Infinity): Generator<Placement> {
    for (const versions of this.#byName.values()) {
      const placement = valueAt(versions, index);
      if (placement !== undefined) yield placement;
    }
  }

  lostNames(): string[] {
    return [...this.#mayBeLost].filter((name) => this.at(name)?.state === "lost");
  }

  /** Returns the state for a catalog, or undefined if the cluster belongs to no fleet. */
  stateAt(index: LogIndex): FleetChange | undefined {
    const membership = this.membership(index);
    return membership && { membership, placements: [...this.all(index)] };
  }

  /** Whether this cluster's copy of the database, if it has one, is no longer the real one. */
  isSuperseded(name: string, index?: LogIndex): boolean {
    const state = this.at(name, index)?.state ?? "here";
    return state !== "here" && state !== "sealed";
  }

  /**
   * The fence. Returns the reason why the database must not be used or created. Writes check the tip, and
   * reads check the published index.
   */
  rejection(name: string, index: LogIndex = Infinity): NodeError | undefined {
    if (this.suspension === undefined && this.#memberships.length === 0) return undefined;
    if (name === SETTINGS_DATABASE) return undefined;
    const suspension = this.suspension === undefined ? lacksOption() : this.suspension();
    if (suspension !== undefined) return suspension;
    const placement = this.at(name, index);
    const isChanging = index === Infinity && (this.sealing.has(name) || this.unappendedIndex > 0);
    if (isPending(placement) || isChanging) return databaseMoving(name);
    if (placement?.state === "lost") return databaseLost(name, placement.arrival);
    if (placement?.state !== "away") return undefined;
    const owner = clusterNamed(this.membership(index), placement.cluster);
    return owner === undefined ? databaseMoving(name) : databaseMoved(name, owner);
  }

  /** @throws NodeError the result of `rejection` */
  requireServed(name: string, index?: LogIndex): void {
    const rejection = this.rejection(name, index);
    if (rejection !== undefined) throw rejection;
  }
}

function valueAt<T>(versions: readonly Version<T>[] | undefined, index: LogIndex): T | undefined {
  return versions?.findLast((version) => version.index <= index)?.value;
}

/** Returns the version that is current at `index`, and all later ones. */
function currentFrom<T>(versions: readonly Version<T>[], index: LogIndex): Version<T>[] {
  return versions.slice(Math.max(0, versions.findLastIndex((version) => version.index <= index)));
}

function namesIn(entries: readonly Version<FleetChange>[]): Set<string> {
  return new Set(entries.flatMap(({ value }) => value.placements ?? []).map(({ name }) => name));
}

export function isPending(placement: Pick<Placement, "state"> | undefined): boolean {
  return placement?.state === "sealed" || placement?.state === "arriving";
}

export function clusterNamed(
  membership: Pick<FleetMembership, "roster"> | undefined,
  name: string,
): FleetCluster | undefined {
  return membership?.roster.clusters.find((cluster) => cluster.name === name);
}

export function databaseMoving(name: string): NodeError {
  return new NodeError(
    "database_moving",
    `Database ${name} is being moved between clusters; the request had no effect; try again`,
  );
}

export function databaseLost(name: string, arrival: Arrival | undefined): NodeError {
  const move = arrival === undefined
    ? "another cluster has had it"
    : `it was moved here from cluster ${arrival.from} at ${timeText(arrival.wallMs)}`;
  return new NodeError(
    "data_damaged",
    `Cannot use database ${name}: ${move}, but this cluster's data is older than that; ` +
      "restore the database from an archive or a backup, or drop it",
  );
}

export function lacksOption(): NodeError {
  return new NodeError(
    "fleet_unavailable",
    "Cannot serve databases: the cluster belongs to a fleet; start this node with the fleet's --fleet option",
  );
}
