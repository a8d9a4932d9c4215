import { forEachConcurrently } from "../../base/async/concurrently.ts";
import type { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { USED_NAMES_TABLE, type UsedName } from "../../base/tables/first_use.ts";
import { type FleetCluster, isPending } from "../../pages/placements.ts";
import type { FleetSteps, Holding } from "../../service/fleet.ts";
import { requireValidName } from "../database_name.ts";
import { pagesOf } from "../system_tables/kept_revocations.ts";
import { type FleetDeps, refusal, requireMembership } from "./fleet_deps.ts";
import type { Owners } from "./owners.ts";
import type { StoreAudit } from "./store_audit.ts";

const ACTION = "repair the fleet's store";
/** The number of names in one response to `inventory`. It must fit in one page of `pagesOf`. */
const PAGE_NAMES = 1_000;

/**
 * Runs on the leader, and does one cluster's part of `walraft fleet repair`. A repair is an open alarm with the
 * repair's ID, so the steps of one that has ended change nothing.
 */
export class StoreRepair {
  readonly #deps: FleetDeps;
  readonly #owners: Owners;
  readonly #audit: StoreAudit;

  constructor(deps: FleetDeps, owners: Owners, audit: StoreAudit) {
    this.#deps = deps;
    this.#owners = owners;
    this.#audit = audit;
  }

  /** Readers stop at the first missing revision, so the newest roster fills the gaps. Returns its clusters. */
  async restoreRosters(): Promise<readonly FleetCluster[]> {
    const { random, shared } = this.#deps;
    const { roster: logged } = requireMembership(this.#deps, ACTION);
    const stored = await shared.lastRoster() ?? logged;
    if (stored.id !== logged.id) {
      throw refusal(
        ACTION,
        `${shared.name} has fleet ${stored.id}, not ${logged.id}; correct the --fleet option`,
      );
    }
    await shared.requireWriteOnce(random);
    const newest = stored.revision > logged.revision ? stored : logged;
    const present = await shared.rosterRevisions();
    for (let revision = newest.revision; revision > 0; revision--) {
      if (!present.includes(revision)) await shared.addRoster({ ...newest, revision });
    }
    return newest.clusters;
  }

  async begin(repair: string): Promise<void> {
    const { cluster } = requireMembership(this.#deps, ACTION);
    await this.#deps.shared.addAlarm(repair, { cluster, reason: "a repair is unfinished" });
  }

  /** Lists this cluster's names in order. No owner changes afterward, because the alarm stops every decision. */
  async inventory(
    { repair, after }: FleetSteps["inventory"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<Holding[]> {
    const { store, writes } = this.#deps;
    await this.#requireOpen(repair);
    this.#audit.isInDoubt = true;
    await this.#owners.forgetClaims();
    await writes.confirmTip(deadlineMs);
    const suspension = store.placements.suspension?.();
    if (suspension !== undefined) throw suspension;
    const names = new Set(await this.#usedNames(after));
    // The settings database may take one place in the list.
    for (const { name } of store.list({ after, limit: PAGE_NAMES + 1 })) names.add(name);
    for (const { name } of store.placements.all(store.publishedIndex)) {
      if (name > (after ?? "")) names.add(name);
    }
    names.delete(SETTINGS_DATABASE);
    const { cluster: own } = requireMembership(this.#deps, ACTION);
    return [...names].sort().slice(0, PAGE_NAMES).map((name) => {
      const { state = "here", epoch = 0, cluster = own } = store.placements.at(name, store.publishedIndex) ??
        {};
      return { name, state, epoch, cluster, hasDatabase: store.find(name) !== undefined };
    });
  }

  /** Without their claims, another cluster could recreate deleted tenants on first use. */
  async #usedNames(after: string | undefined): Promise<string[]> {
    if (after !== undefined) requireValidName(after);
    const select = `SELECT name FROM ${USED_NAMES_TABLE} WHERE name > '${after ?? ""}' ORDER BY name`;
    const settings = this.#deps.store.find(SETTINGS_DATABASE);
    for await (const rows of pagesOf<UsedName>(this.#deps, settings, select)) {
      return rows.map(({ name }) => name);
    }
    return [];
  }

  async conclude(
    { repair, name, epoch, cluster }: FleetSteps["conclude"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<void> {
    await this.#requireOpen(repair);
    await this.#owners.conclude(name, { epoch, cluster }, deadlineMs);
  }

  /** @returns the number of records written */
  async rebuild(
    { repair, names }: FleetSteps["rebuild"]["request"],
    deadlineMs: Milliseconds,
  ): Promise<number> {
    await this.#requireOpen(repair);
    await this.#deps.writes.confirmTip(deadlineMs);
    let count = 0;
    await forEachConcurrently(names, LIMITS.fleetRequestsAtOnceMax, async ({ name, epoch }) => {
      const added = await this.#owners.inTurn(name, () => this.#rebuild(name, epoch, deadlineMs));
      count += added;
    });
    return count;
  }

  /** Makes the name's highest epoch agree with this cluster, and fills the epochs before it. */
  async #rebuild(name: string, epochMin: number, deadlineMs: Milliseconds): Promise<number> {
    const { driver, shared, store, writes } = this.#deps;
    const { term } = driver;
    const { cluster } = requireMembership(this.#deps, ACTION);
    const before = store.placements.at(name);
    if (isPending(before)) throw changedMeanwhile(name);
    const { state = "here", epoch: known = 0, cluster: owner = cluster, arrival, isUnused } = before ?? {};
    const present = await shared.epochsOf(name);
    const isAway = state === "away";
    const record = { cluster: owner, arrival, isUnused };
    const stored = await shared.decide(name, known, isAway ? { cluster: owner, isRebuilt: true } : record);
    let [epoch, count] = [Math.max(known, present.at(-1) ?? 0), Number(stored.isNew === true)];
    const isOwner = !isAway && (before !== undefined || store.findAtTip(name) !== undefined);
    // The record of the arrival may be among the missing ones, and a later record has none.
    const lacksArrival = arrival !== undefined && stored.arrival === undefined &&
      present.filter((each) => each < known).length < known - 1;
    if (isOwner && (stored.cluster !== cluster || epoch > known || epochMin > known || lacksArrival)) {
      epoch = Math.max(epoch + 1, epochMin);
      // The placement comes first. A cluster that found such a record without it would consider the database lost.
      if (driver.term !== term || store.placements.at(name) !== before) throw changedMeanwhile(name);
      await writes.catalog.fence.place(
        { placements: [{ ...before, name, state, epoch, cluster }] },
        deadlineMs,
      );
      await shared.decide(name, epoch, { ...record, isRebuilt: true });
      count++;
    }
    // An old copy of this cluster's disks must learn that the database has been elsewhere.
    const filler = { cluster: arrival?.from ?? cluster, isRebuilt: true } as const;
    for (let earlier = epoch - 1; earlier >= 0; earlier--) {
      if (earlier === known || present.includes(earlier)) continue;
      if ((await shared.decide(name, earlier, filler)).isNew) count++;
    }
    if (state === "here" && arrival !== undefined && store.find(name) === undefined) {
      await shared.addDrop(name, arrival);
    }
    return count;
  }

  /** Gives up a name that has no database here, once its owner has rebuilt its records. */
  async yield({ repair, name }: FleetSteps["yield"]["request"], deadlineMs: Milliseconds): Promise<void> {
    await this.#requireOpen(repair);
    if (this.#deps.store.findAtTip(name) !== undefined) throw changedMeanwhile(name);
    await this.#owners.reconcile(name, false, deadlineMs);
  }

  /** Makes this cluster accept the repaired store as its past. */
  async accept(repair: string): Promise<void> {
    const { placements } = this.#deps.store;
    await this.#requireOpen(repair);
    // A database that arrived after the inventory could win an epoch that the repair has overruled.
    for (const name of placements.mayBePending) {
      if (isPending(placements.at(name))) throw changedMeanwhile(name);
    }
    await this.#audit.addMark(() => this.#requireOpen(repair));
    this.#audit.reset();
  }

  /** Closes all alarms unless another cluster has done so, and requires that the store is complete. */
  async end(repair: string): Promise<void> {
    const { shared } = this.#deps;
    const open = await shared.openAlarms();
    if (open.includes(repair)) {
      for (const id of [...open.filter((id) => id !== repair), repair]) await shared.closeAlarm(id);
    }
    this.#audit.reset();
    await this.#audit.require();
  }

  async #requireOpen(repair: string): Promise<void> {
    const { shared } = this.#deps;
    if ((await shared.openAlarms()).includes(repair)) return;
    throw refusal(
      ACTION,
      `${shared.name} has no such repair in progress; check that all nodes have the same --fleet, and run the command again`,
    );
  }
}

function changedMeanwhile(name: string): NodeError {
  return refusal(ACTION, `the leader or database ${name} changed meanwhile; run the command again`);
}
