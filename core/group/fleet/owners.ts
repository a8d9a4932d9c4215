import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { databaseMoved } from "../../base/failures/move_errors.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { clusterNamed, databaseMoving, isPending, type Placement } from "../../pages/placements.ts";
import { requireValidName } from "../database_name.ts";
import type { NameClaims } from "../writes/write_fence.ts";
import { type FleetDeps, requireMembership } from "./fleet_deps.ts";
import type { Ownership } from "./fleet_store.ts";
import { assertFollowsRecord, assertMayCompete } from "./invariants.ts";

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
    const { store } = this.#deps;
    if (name === SETTINGS_DATABASE || store.findAtTip(name) !== undefined) return false;
    if (store.placements.membership() === undefined) return false;
    const placement = store.placements.at(name);
    return placement === undefined ? this.#claimed.get(name) === undefined : placement.state === "away";
  }

  claim(name: string, deadlineMs: Milliseconds): Promise<void> {
    const claim = (): Promise<void> =>
      this.inTurn(name, () => this.#claim(name, deadlineMs)).finally(() => this.#claiming.delete(name));
    return this.#claiming.getOrInsertComputed(name, claim);
  }

  async #claim(name: string, deadlineMs: Milliseconds): Promise<void> {
    const { shared, store: { placements } } = this.#deps;
    requireValidName(name);
    const suspension = placements.suspension?.();
    if (suspension !== undefined) throw suspension;
    if (!this.needsClaim(name)) return;
    const membership = requireMembership(this.#deps, `create database ${name}`);
    const { cluster } = membership;
    const first = await shared.decide(name, 0, { cluster });
    let owner: Ownership = first.isNew ? first : (await shared.recordsFrom(name, 1)).at(-1) ?? first;
    // A cluster can leave only without databases, so its names are free.
    if (clusterNamed(membership, owner.cluster)?.state === "left") {
      owner = await shared.decide(name, owner.epoch + 1, { cluster });
    }
    if (owner.cluster !== cluster) {
      const other = clusterNamed(membership, owner.cluster);
      throw other === undefined ? databaseMoving(name) : databaseMoved(name, other);
    }
    if (owner.epoch === 0) return void this.#claimed.set(name, true);
    // The outcome of a failed entry does not matter to the caller, whose own change has not begun.
    await this.#reconcile(name, false, deadlineMs).catch((error) => {
      throw error instanceof NodeError && error.mayHaveCommitted ? databaseMoving(name) : error;
    });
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
    const { driver, events, shared, store, writes } = this.#deps;
    const { term } = driver;
    const before = store.placements.at(name);
    // A cluster may act only on a placement that a majority has stored.
    await writes.confirmTip(deadlineMs);
    if (before === undefined || !isPending(before)) return;
    assertMayCompete(store, before);
    const { cluster } = requireMembership(this.#deps, `move ${name}`);
    const { epoch, databaseId, arrival } = before;
    const stored = store.get(databaseId ?? 0);
    const copy = stored?.droppedAt === undefined ? stored : undefined;
    let record: Ownership | undefined;
    if (before.state === "sealed") {
      record = aborts ? await shared.decide(name, epoch, { cluster }) : await shared.record(name, epoch);
    } else {
      // `walraft recover` discards staged databases.
      const bid = copy === undefined ? { cluster: before.cluster } : { cluster, arrival };
      record = await shared.decide(name, epoch, bid);
    }
    if (record === undefined) return;
    this.#requireUnchanged(name, before, term);
    const hasData = before.state === "sealed" || copy !== undefined;
    const after: Placement = record.cluster === cluster
      ? { name, state: hasData ? "here" : "lost", epoch, cluster, arrival }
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

  /**
   * Brings a placement up to date with the store, after this cluster may have forgotten part of its past.
   * @param hasIntent whether the store announces a move that has no outcome
   */
  reconcile(name: string, hasIntent: boolean, deadlineMs: Milliseconds): Promise<void> {
    return this.inTurn(name, async () => {
      await this.#settle(name, true, deadlineMs);
      await this.#reconcile(name, hasIntent, deadlineMs);
    });
  }

  /** Call if the store names this cluster for a name that it does not have. It never aborts a move. */
  catchUp(name: string, deadlineMs: Milliseconds): Promise<void> {
    return this.inTurn(name, async () => {
      await this.#deps.writes.confirmTip(deadlineMs);
      if (this.needsClaim(name)) await this.#reconcile(name, false, deadlineMs);
    });
  }

  async #reconcile(name: string, hasIntent: boolean, deadlineMs: Milliseconds): Promise<void> {
    const { driver: { term }, events, shared, store, writes } = this.#deps;
    const { cluster } = requireMembership(this.#deps, `check ${name}`);
    const before = store.placements.at(name);
    const records = await shared.recordsFrom(name, before?.epoch ?? 0);
    let newest = records.at(-1);
    // This cluster may have sealed the database and forgotten that. Its target could then still win the epoch.
    if (hasIntent && newest?.cluster === cluster) {
      records.push(newest = await shared.decide(name, newest.epoch + 1, { cluster }));
    }
    if (newest === undefined || newest.epoch === (before?.epoch ?? 0)) return;
    this.#requireUnchanged(name, before, term);
    const after = placementFrom(name, cluster, before, records, store.findAtTip(name) !== undefined);
    assertFollowsRecord(cluster, before, after, newest);
    await writes.catalog.fence.place({ placements: [after] }, deadlineMs);
    if (after.state === "lost") events.event("database_lost", { database: name, epoch: after.epoch });
  }

  #requireUnchanged(name: string, before: Placement | undefined, term: number): void {
    const { driver, store } = this.#deps;
    if (driver.term === term && store.placements.at(name) === before) return;
    throw new NodeError("not_leader", `Cannot record the owner of ${name}: the leader changed; try again`);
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

/**
 * @param records the owner records from the epoch of `before` onward
 * @param hasCopy whether this cluster has a database with the name
 */
function placementFrom(
  name: string,
  cluster: string,
  before: Placement | undefined,
  records: readonly Ownership[],
  hasCopy: boolean,
): Placement {
  const { epoch, cluster: owner } = records.at(-1)!;
  if (owner !== cluster) return { name, state: "away", epoch, cluster: owner };
  const ownFrom = records.findLastIndex((record) => record.cluster !== cluster) + 1;
  // Every move since then was aborted.
  if (ownFrom === 0) return { name, state: "here", ...before, epoch, cluster };
  // Without an arrival, this cluster took over the free name of one that has left.
  const { arrival } = records[ownFrom]!;
  return { name, state: arrival !== undefined || hasCopy ? "lost" : "here", epoch, cluster, arrival };
}
