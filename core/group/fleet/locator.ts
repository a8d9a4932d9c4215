import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import {
  clusterNamed,
  databaseMoving,
  type FleetMembership,
  isPending,
  type Placement,
} from "../../pages/placements.ts";
import type { ClusterProbes, Location } from "../../service/fleet.ts";
import { requireValidName } from "../database_name.ts";
import { type FleetDeps, ownEntry } from "./fleet_deps.ts";
import type { Ownership } from "./fleet_store.ts";

/** A former owner passes a request on, so an outdated pointer only costs a hop while that cluster is up. */
const POINTER_MS_MAX = 30_000;
const POINTERS_MAX = 10_000;
/** A store or a cluster that takes longer than this to respond may be down. */
const PATIENCE_MS = 500;
/** While an owner is unavailable, a search for a later one takes at most this long, and is repeated this often. */
const SEARCH_MS = 1_000;

/** The last known owner of a name that another cluster has. */
interface Pointer extends Pick<Ownership, "cluster" | "epoch"> {
  readonly readMs: Milliseconds;
}

/** Finds the cluster that owns a name. It runs on every node that has data, and never affects ownership. */
export class Locator {
  readonly #deps: FleetDeps;
  readonly #pointers = new RecentMap<string, Pointer>(POINTERS_MAX);
  /** The names without a database, with their last epoch and the time at which the store was found complete. */
  readonly #misses = new RecentMap<
    string,
    { readonly epoch: number | undefined; readonly checkedMs: Milliseconds }
  >(POINTERS_MAX);
  readonly #searches = new RecentMap<
    string,
    { readonly untilMs: Milliseconds; readonly done: Promise<unknown> }
  >(POINTERS_MAX);
  #lookupCount = 0;
  #probeCount = 0;
  /** Undefined if the node has no links to other clusters. */
  probes: ClusterProbes | undefined;

  constructor(deps: FleetDeps) {
    this.#deps = deps;
  }

  /** Returns undefined if the store names this cluster in an epoch that it lacks. The leader must then reconcile. */
  async locate(name: string, deadlineMs: Milliseconds): Promise<Location | undefined> {
    const { clock, store } = this.#deps;
    requireValidName(name);
    if (name === SETTINGS_DATABASE) return { state: "here" };
    await this.#decided(name, deadlineMs);
    const membership = store.placements.membership(store.publishedIndex);
    const placement = store.placements.at(name, store.publishedIndex);
    if (membership === undefined) return { state: "here" };
    if (placement?.state === "here" || placement?.state === "lost") {
      return { state: placement.state, arrival: placement.arrival };
    }
    if (placement === undefined && store.find(name) !== undefined) return { state: "here" };
    const known = this.#pointer(name, placement, membership);
    if (known !== undefined) await this.#renewIfUnavailable(name, known, membership);
    const fromStore = this.#fromStore(name, placement, membership, deadlineMs);
    if (this.probes === undefined) return await fromStore;
    try {
      return await this.#before(clock.nowMs() + PATIENCE_MS, fromStore, () => databaseMoving(name));
    } catch {
      // If no cluster has the database, only the store can show that its name is free.
      const first = Promise.any([fromStore, this.#fromClusters(name, placement, membership)]);
      return await this.#before(deadlineMs, first, () => databaseMoving(name)).catch(() => fromStore);
    }
  }

  /** A former owner that is unavailable cannot pass a request on, so this node must look for a later one. */
  async #renewIfUnavailable(name: string, pointer: Pointer, membership: FleetMembership): Promise<void> {
    const { clock } = this.#deps;
    if (this.probes === undefined || clusterNamed(membership, pointer.cluster) === undefined) return;
    const within = <T>(ms: Milliseconds, work: Promise<T>): Promise<T | undefined> =>
      this.#before(clock.nowMs() + ms, work, () => databaseMoving(name)).catch(() => undefined);
    if (await within(PATIENCE_MS, this.probes.isReady(pointer.cluster))) return;
    let search = this.#searches.get(name);
    if (search === undefined || search.untilMs <= clock.nowMs()) {
      const untilMs = clock.nowMs() + SEARCH_MS;
      const found = within(PATIENCE_MS, this.#lookUp(name, pointer, untilMs))
        .then(async (owner) => owner ?? await this.#fromClusters(name, pointer, membership));
      search = { untilMs, done: within(SEARCH_MS, found) };
      this.#searches.set(name, search);
    }
    await search.done;
  }

  /** Rejects unless another cluster reports that it has the database. */
  async #fromClusters(
    name: string,
    known: Pick<Ownership, "epoch"> | undefined,
    membership: FleetMembership,
  ): Promise<Location> {
    if (this.#probeCount >= LIMITS.fleetLookupsMax) throw new Error("Too many names are being looked up");
    const others = membership.roster.clusters.filter((each) =>
      each.name !== membership.cluster && each.state !== "left"
    );
    this.#probeCount++;
    const cluster = await Promise.any(others.map(async (each) => {
      if (await this.probes!.has(each.name, name)) return each;
      throw new Error(`Cluster ${each.name} does not have ${name}`);
    })).finally(() => this.#probeCount--);
    // The owner's epoch is unknown, so the next renewal reads the store from the last known one.
    this.#remember(name, { cluster: cluster.name, epoch: known?.epoch ?? 0 });
    return { state: "away", cluster };
  }

  /** Reads the store unless a pointer suffices. */
  async #fromStore(
    name: string,
    placement: Placement | undefined,
    membership: FleetMembership,
    deadlineMs: Milliseconds,
  ): Promise<Location | undefined> {
    const owner = this.#pointer(name, placement, membership) ??
      await this.#lookUp(name, placement, deadlineMs);
    if (owner?.cluster === membership.cluster && ownEntry(membership).state !== "left") {
      if (owner.epoch > 0) return undefined;
      await this.#confirmMiss(name, owner, deadlineMs);
      return { state: "here" };
    }
    const cluster = owner && clusterNamed(membership, owner.cluster);
    if (cluster !== undefined && cluster.state !== "left") return { state: "away", cluster };
    if (owner !== undefined && cluster === undefined) throw databaseMoving(name);
    // Only a member can create the database.
    const member = membership.roster.clusters.find(({ state }) => state === "member");
    const hasLeft = ownEntry(membership).state === "left";
    if (hasLeft && member !== undefined) return { state: "away", cluster: member };
    await this.#confirmMiss(name, owner, deadlineMs);
    return { state: "unowned" };
  }

  /**
   * Checks that the store is complete, unless a recent check confirmed the same result. The check needs a listing,
   * which is too expensive for a client that polls a missing name.
   */
  async #confirmMiss(name: string, owner: Pointer | undefined, deadlineMs: Milliseconds): Promise<void> {
    const { clock, completeness } = this.#deps;
    const nowMs = clock.nowMs();
    const last = this.#misses.get(name);
    const isRecent = last !== undefined && nowMs - last.checkedMs < LIMITS.fleetAuditMs;
    if (isRecent && last.epoch === owner?.epoch && !completeness.isInDoubt) return;
    await this.#askStore(name, deadlineMs, () => completeness.require());
    this.#misses.set(name, { epoch: owner?.epoch, checkedMs: nowMs });
  }

  /** Catches up, and waits until the node has passed its check and no move of the name is pending. */
  async #decided(name: string, deadlineMs: Milliseconds): Promise<void> {
    const { reads, store } = this.#deps;
    const { placements } = store;
    const current = () => placements.at(name, store.publishedIndex);
    await reads.catchUp(deadlineMs).catch((error) => {
      // A cluster without a quorum can still redirect.
      if (current()?.state !== "away") throw error;
    });
    const membership = placements.membership(store.publishedIndex);
    const suspension = placements.suspension?.();
    if (suspension !== undefined && (membership === undefined || ownEntry(membership).state !== "left")) {
      throw suspension;
    }
    if (!isPending(current())) return;
    const decided = Promise.withResolvers<void>();
    const stop = reads.onEachPublish(() => {
      if (!isPending(current())) decided.resolve();
    });
    await this.#before(deadlineMs, decided.promise, () => databaseMoving(name)).finally(stop);
    // Another move may have begun since that entry.
    if (isPending(current())) throw databaseMoving(name);
  }

  /** Returns an owner that is good enough for a redirect, and renews an old one in the background. */
  #pointer(
    name: string,
    placement: Pick<Ownership, "cluster" | "epoch"> | undefined,
    membership: FleetMembership,
  ): Pointer | undefined {
    const { clock } = this.#deps;
    const cached = this.#pointers.get(name);
    const pointer = placement !== undefined && placement.epoch > (cached?.epoch ?? -1)
      ? this.#remember(name, placement)
      : cached;
    if (pointer === undefined || pointer.cluster === membership.cluster) return undefined;
    if (clusterNamed(membership, pointer.cluster)?.state === "left") return undefined;
    if (clock.nowMs() - pointer.readMs > POINTER_MS_MAX) {
      this.#remember(name, pointer);
      this.#lookUp(name, pointer, clock.nowMs() + POINTER_MS_MAX).catch(() => {});
    }
    return pointer;
  }

  #remember(name: string, { cluster, epoch }: Pick<Ownership, "cluster" | "epoch">): Pointer {
    const pointer = { cluster, epoch, readMs: this.#deps.clock.nowMs() };
    this.#pointers.set(name, pointer);
    return pointer;
  }

  async #lookUp(
    name: string,
    known: Pick<Ownership, "epoch"> | undefined,
    deadlineMs: Milliseconds,
  ): Promise<Pointer | undefined> {
    const { shared } = this.#deps;
    const records = await this.#askStore(name, deadlineMs, () => shared.recordsFrom(name, known?.epoch ?? 0));
    return records.length === 0 ? undefined : this.#remember(name, records.at(-1)!);
  }

  async #askStore<T>(name: string, deadlineMs: Milliseconds, request: () => Promise<T>): Promise<T> {
    const { shared } = this.#deps;
    if (this.#lookupCount >= LIMITS.fleetLookupsMax) {
      const limit = { name: "fleetLookupsMax", value: LIMITS.fleetLookupsMax };
      const message =
        `Cannot find database ${name}: ${limit.value} other names are being looked up; try again`;
      throw new NodeError("queue_full", message, { limit });
    }
    this.#lookupCount++;
    const reading = request().finally(() => this.#lookupCount--);
    const message = `Cannot find database ${name}: the fleet's store ${shared.name} did not respond in time`;
    return await this.#before(deadlineMs, reading, () => new NodeError("fleet_unavailable", message));
  }

  #before<T>(deadlineMs: Milliseconds, work: Promise<T>, timeout: () => NodeError): Promise<T> {
    const { clock } = this.#deps;
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    const cancel = clock.after(Math.max(0, deadlineMs - clock.nowMs()), () => reject(timeout()));
    work.then(resolve, reject).finally(cancel);
    return promise;
  }
}
