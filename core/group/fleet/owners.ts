import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { databaseMoved } from "../../base/failures/move_errors.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import { clusterNamed, databaseMoving, isPending, type Placement } from "../../pages/placements.ts";
import { requireValidName } from "../database_name.ts";
import type { NameClaims } from "../writes/write_fence.ts";
import { type FleetDeps, requireMembership } from "./fleet_deps.ts";
import { type Ownership, StoreIncomplete } from "./fleet_store.ts";
import { assertFollowsRecord, assertMayCompete } from "./invariants.ts";
import { lostOwner } from "./store_audit.ts";

/** A claim is needed only until its database exists. A forgotten one costs three requests. */
const CLAIMS_MAX = 10_000;

/**
 * Runs on the leader, and turns the store's owner records into placements. Only this class ends `sealed` and
 * `arriving`, and only it makes a name `here`.
 */
export class Owners implements NameClaims {
  readonly #deps: FleetDeps;
  /** The names that this cluster owns in epoch 0. Only a placement can end that. */
  readonly #claimed = new RecentMap<string, true>(CLAIMS_MAX);
  readonly #claiming = new Map<string, Promise<void>>();
  readonly #turns = new Map<string, Promise<unknown>>();
  readonly moveCounts = { sent: 0, received: 0, aborted: 0 };

  constructor(deps: FleetDeps) {
    this.#deps = deps;
  }

  needsClaim(name: string): boolean {
    const { completeness, store } = this.#deps;
    if (name === SETTINGS_DATABASE || store.findAtTip(name) !== undefined) return false;
    if (store.placements.membership() === undefined) return false;
    const placement = store.placements.at(name);
    if (completeness.isInDoubt && (placement?.state ?? "here") === "here") return true;
    return placement === undefined ? this.#claimed.get(name) === undefined : placement.state === "away";
  }

  claim(name: string, deadlineMs: Milliseconds): Promise<void> {
    const claim = (): Promise<void> =>
      this.inTurn(name, () => this.#claim(name, deadlineMs)).finally(() => this.#claiming.delete(name));
    return this.#claiming.getOrInsertComputed(name, claim);
  }

  async #claim(name: string, deadlineMs: Milliseconds): Promise<void> {
    const { completeness, driver, shared, store: { placements } } = this.#deps;
    const { term } = driver;
    requireValidName(name);
    const suspension = placements.suspension?.();
    if (suspension !== undefined) throw suspension;
    if (!this.needsClaim(name)) return;
    const membership = requireMembership(this.#deps, `create database ${name}`);
    const { cluster } = membership;
    const first = await completeness.decide(name, 0, { cluster });
    let owner: Ownership = first.isNew ? first : (await shared.recordsFrom(name, 1)).at(-1) ?? first;
    // A cluster can leave only without databases, so its names are free.
    if (clusterNamed(membership, owner.cluster)?.state === "left") {
      owner = await completeness.decide(name, owner.epoch + 1, { cluster });
    }
    if (owner.cluster !== cluster) {
      const other = clusterNamed(membership, owner.cluster);
      throw other === undefined ? databaseMoving(name) : databaseMoved(name, other);
    }
    if (!first.isNew) await completeness.require();
    if (owner.epoch === 0) {
      if (driver.term !== term) throw leaderChanged(name);
      return void this.#claimed.set(name, true);
    }
    // The outcome of a failed entry does not matter to the caller, whose own change has not begun.
    await this.#reconcile(name, false, deadlineMs).catch((error) => {
      throw error instanceof NodeError && error.mayHaveCommitted ? databaseMoving(name) : error;
    });
  }

  async isClaimed(name: string): Promise<boolean> {
    return await this.#deps.shared.record(name, 0) !== undefined;
  }

  onDropped(name: string): void {
    const { shared, store } = this.#deps;
    this.#claimed.delete(name);
    const placement = store.placements.at(name, store.publishedIndex);
    if (placement?.state !== "here" || placement.arrival === undefined) return;
    // Without this record, a replacement of this cluster learns of the drop only from the archive.
    shared.addDrop(name, placement.arrival).catch(() => {});
  }

  /** A drop or a repair under another leader would not reach these claims. */
  onLeadershipLost(): void {
    this.#claimed.clear();
  }

  /** Waits for the decisions in progress, and makes every later creation ask the store again. */
  async forgetClaims(): Promise<void> {
    await Promise.allSettled(this.#turns.values());
    this.#claimed.clear();
  }

  /**
   * Applies the outcome of a pending move. An arriving database competes for its epoch.
   * @param aborts whether a sealed database competes too, instead of waiting for the target
   */
  settle(name: string, aborts: boolean, deadlineMs: Milliseconds): Promise<Placement | undefined> {
    return this.inTurn(name, async () => {
      await this.#settle(name, aborts, deadlineMs);
      return this.#deps.store.placements.at(name);
    });
  }

  async #settle(name: string, aborts: boolean, deadlineMs: Milliseconds): Promise<void> {
    const { completeness, driver: { term }, shared, store, writes } = this.#deps;
    const before = store.placements.at(name);
    // A cluster may act only on a placement that a majority has stored.
    await writes.confirmTip(deadlineMs);
    if (before === undefined || !isPending(before)) return;
    assertMayCompete(store, before);
    const { cluster } = requireMembership(this.#deps, `move ${name}`);
    const { epoch, arrival } = before;
    let record: Ownership | undefined;
    if (before.state === "arriving") {
      // `walraft recover` discards staged databases.
      const bid = this.#copyOf(before) === undefined ? { cluster: before.cluster } : { cluster, arrival };
      record = await completeness.decide(name, epoch, bid);
    } else if (aborts) record = await completeness.decide(name, epoch, { cluster });
    else {
      record = await shared.record(name, epoch);
      if (record !== undefined) await completeness.require();
    }
    if (record !== undefined) await this.#apply(before, record, term, deadlineMs);
  }

  /** Ends a pending move with an outcome that does not come from a complete store. Only a repair may decide one. */
  conclude(name: string, outcome: Ownership, deadlineMs: Milliseconds): Promise<void> {
    return this.inTurn(name, () => this.#conclude(name, outcome, deadlineMs));
  }

  async #conclude(name: string, outcome: Ownership, deadlineMs: Milliseconds): Promise<void> {
    const { driver: { term }, store, writes } = this.#deps;
    const before = store.placements.at(name);
    await writes.confirmTip(deadlineMs);
    if (before?.epoch === outcome.epoch && isPending(before)) {
      await this.#apply(before, outcome, term, deadlineMs);
    }
  }

  async #apply(before: Placement, record: Ownership, term: number, deadlineMs: Milliseconds): Promise<void> {
    const { events, writes } = this.#deps;
    const { name, epoch, arrival, isUnused } = before;
    const { cluster } = requireMembership(this.#deps, `move ${name}`);
    this.#requireUnchanged(name, before, term);
    const copy = this.#copyOf(before);
    const hasData = before.state === "sealed" || copy !== undefined;
    const after: Placement = record.cluster === cluster
      ? { name, state: hasData ? "here" : "lost", epoch, cluster, arrival, ...isUnused && { isUnused } }
      : { name, state: "away", epoch, cluster: record.cluster };
    assertFollowsRecord(cluster, before, after, record);
    if (copy?.isStaged === true) await writes.catalog.finishMove(copy, after, deadlineMs);
    else await writes.catalog.fence.place({ placements: [after] }, deadlineMs);
    const hasMoved = (before.state === "sealed") === (after.state === "away");
    this.moveCounts[!hasMoved ? "aborted" : after.state === "away" ? "sent" : "received"]++;
    events.event(hasMoved ? "database_moved" : "move_aborted", {
      database: name,
      owner: after.cluster,
      epoch,
    });
  }

  #copyOf({ databaseId = 0 }: Placement): Database | undefined {
    const stored = this.#deps.store.get(databaseId);
    return stored?.droppedAt === undefined ? stored : undefined;
  }

  /**
   * Brings a placement up to date with the store, after this cluster may have forgotten part of its past. With an
   * incomplete store, it follows the records that exist, and competes for nothing.
   * @param hasIntent whether the store announces a move that has no outcome
   * @throws StoreIncomplete if a pending move or a contradiction remains
   */
  reconcile(name: string, hasIntent: boolean, deadlineMs: Milliseconds): Promise<void> {
    const { shared, store } = this.#deps;
    return this.inTurn(name, async () => {
      await this.#settle(name, true, deadlineMs).catch(async (error) => {
        if (!(error instanceof StoreIncomplete)) throw error;
        // A later epoch shows that a cluster has already relied on the outcome.
        const [outcome, later] = await shared.recordsFrom(name, store.placements.at(name)?.epoch ?? 0);
        if (later === undefined) throw error;
        await this.#conclude(name, outcome!, deadlineMs);
      });
      await this.#reconcile(name, hasIntent, deadlineMs);
    });
  }

  /** Call if the store names this cluster for a name that it does not have. It never aborts a move. */
  catchUp(name: string, deadlineMs: Milliseconds): Promise<void> {
    return this.inTurn(name, async () => {
      await this.#deps.writes.confirmTip(deadlineMs);
      if (!this.needsClaim(name)) return;
      await this.#deps.completeness.require();
      await this.#reconcile(name, false, deadlineMs);
    });
  }

  async #reconcile(name: string, hasIntent: boolean, deadlineMs: Milliseconds): Promise<void> {
    const { completeness, driver: { term }, events, shared, store, writes } = this.#deps;
    const { cluster } = requireMembership(this.#deps, `check ${name}`);
    const before = store.placements.at(name);
    const records = await shared.recordsFrom(name, before?.epoch ?? 0);
    if (records.length === 0) return;
    // Another cluster has taken the place of a lost record. Following it would give up the original database.
    const isServed = store.findAtTip(name) !== undefined && (before?.state ?? "here") === "here";
    if (isServed && records[0]!.cluster !== cluster && !records.some(({ isRebuilt }) => isRebuilt)) {
      throw completeness.report(lostOwner(name));
    }
    // This cluster may have sealed the database and forgotten that. Its target could then still win the epoch.
    if (hasIntent && records.at(-1)!.cluster === cluster) {
      await completeness.decide(name, records.at(-1)!.epoch + 1, { cluster }).then(
        (record) => records.push(record),
        (error) => error instanceof StoreIncomplete || Promise.reject(error),
      );
    }
    const newest = records.at(-1)!;
    if (newest.epoch === (before?.epoch ?? 0)) return;
    const arrival = records.findLast((record) => record.arrival !== undefined)?.arrival;
    const isDropped = newest.cluster === cluster && arrival !== undefined &&
      await shared.hasDrop(name, arrival);
    this.#requireUnchanged(name, before, term);
    const hasCopy = store.findAtTip(name) !== undefined;
    const after = placementFrom(name, cluster, before, records, { hasCopy, isDropped });
    assertFollowsRecord(cluster, before, after, newest);
    await writes.catalog.fence.place({ placements: [after] }, deadlineMs);
    if (after.state === "lost") events.event("database_lost", { database: name, epoch: after.epoch });
  }

  #requireUnchanged(name: string, before: Placement | undefined, term: number): void {
    const { driver, store } = this.#deps;
    if (driver.term === term && store.placements.at(name) === before) return;
    throw leaderChanged(name);
  }

  isBusy(name: string): boolean {
    return this.#turns.has(name);
  }

  /** Runs the changes to one name's placement one at a time. */
  async inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    const turn = (this.#turns.get(name) ?? Promise.resolve()).then(work, work);
    this.#turns.set(name, turn);
    try {
      return await turn;
    } finally {
      if (this.#turns.get(name) === turn) this.#turns.delete(name);
    }
  }
}

function leaderChanged(name: string): NodeError {
  return new NodeError("not_leader", `Cannot record the owner of ${name}: the leader changed; try again`);
}

/**
 * @param records the owner records from the epoch of `before` onward
 * @param hasCopy whether this cluster has a database with the name
 * @param isDropped whether the database that the last move brought was dropped
 */
function placementFrom(
  name: string,
  cluster: string,
  before: Placement | undefined,
  records: readonly Ownership[],
  { hasCopy, isDropped }: { readonly hasCopy: boolean; readonly isDropped: boolean },
): Placement {
  const { epoch, cluster: owner } = records.at(-1)!;
  if (owner !== cluster) return { name, state: "away", epoch, cluster: owner };
  const ownFrom = records.findLastIndex((record) => record.cluster !== cluster) + 1;
  // Every move since then was aborted.
  if (ownFrom === 0) return { name, state: "here", ...before, epoch, cluster };
  const own = records.slice(ownFrom);
  const arrival = own.find((record) => record.arrival !== undefined)?.arrival;
  const { isRebuilt, isUnused } = own[0]!;
  // Without an arrival, the name was handed over, or was taken from a cluster that has left.
  const isLost = hasCopy || (arrival === undefined ? isRebuilt === true : !isDropped);
  return { name, state: isLost ? "lost" : "here", epoch, cluster, arrival, ...isUnused && { isUnused } };
}
