import { forEachConcurrently } from "../../base/async/concurrently.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds, NodeId } from "../../base/ids.ts";
import { isSuccessor } from "../../base/history/cluster_lineage.ts";
import { LIMITS } from "../../base/limits.ts";
import { messageOf } from "../../base/thrown.ts";
import type { FleetCluster, Roster } from "../../pages/placements.ts";
import { type FleetDeps, ownEntry } from "./fleet_deps.ts";
import { type MovedName, StoreIncomplete } from "./fleet_store.ts";
import type { Owners } from "./owners.ts";

const RETRY_MS = 250;
/** The time limit for a node's report, and for catching up with it. */
const PEER_MS_MAX = 2_000;

/**
 * A node that starts may have an old disk image, which lacks later moves. It serves no database until it has
 * caught up with a node that passed this check, or has compared its placements with the store.
 */
export class StartupCheck {
  readonly #deps: FleetDeps;
  readonly #owners: Owners;
  #isRunning = false;
  #isReadingStore = false;
  #nextMs: Milliseconds = 0;
  isPassed = false;
  /** Why the store could not be compared. */
  problem: string | undefined;

  constructor(deps: FleetDeps, owners: Owners) {
    this.#deps = deps;
    this.#owners = owners;
  }

  tick(): void {
    const { clock, known } = this.#deps;
    if (this.isPassed || this.#isRunning || known.isSpare || clock.nowMs() < this.#nextMs) return;
    this.#isRunning = true;
    void this.#askPeers().then((isPassed) => {
      this.#isRunning = false;
      this.#nextMs = clock.nowMs() + RETRY_MS;
      if (isPassed) this.isPassed = true;
    });
    // A store that hangs must not delay the next question to the other nodes, and vice versa.
    if (!this.#isReadingStore) void this.#askStore();
  }

  async #askPeers(): Promise<boolean> {
    const { known, nodeId } = this.#deps;
    const others = known.current.members.filter(({ id }) => id !== nodeId);
    return await Promise.any(others.map(({ id }) => this.#follow(id))).then(() => true, () => false);
  }

  /** Resolves if this node has all the entries that a checked node has published. */
  async #follow(id: NodeId): Promise<void> {
    const { calls, clock, log, reads } = this.#deps;
    const { checked } = await calls.to(id, "fleet_report", {}, PEER_MS_MAX);
    if (checked === null) throw new Error(`Node ${id} has not passed the check`);
    await reads.reach("index", checked.index, undefined, clock.nowMs() + PEER_MS_MAX);
    const hash = log.hashAt(checked.index) ?? checked.hash;
    if (checked.hash !== null && hash !== checked.hash) throw new Error(`Node ${id} has another log`);
  }

  async #askStore(): Promise<void> {
    const { events } = this.#deps;
    this.#isReadingStore = true;
    try {
      if (await this.#compare()) this.isPassed = true;
      this.problem = undefined;
    } catch (error) {
      if (error instanceof NodeError && error.code !== "fleet_unavailable") return;
      const problem = messageOf(error);
      if (this.problem === undefined && !this.isPassed) events.event("fleet_check_failed", { problem });
      this.problem = problem;
    } finally {
      this.#isReadingStore = false;
    }
  }

  /** Returns whether this node's state agrees with the store. The leader corrects it. */
  async #compare(): Promise<boolean> {
    const { clusterId, driver, reads, shared, store, writes } = this.#deps;
    const leads = driver.role === "leader";
    if (leads) await writes.confirmTip(this.#deadlineMs);
    const logged = store.placements.membership(store.publishedIndex);
    const roster = await shared.roster(logged?.roster).catch(async (error) => {
      // A store that has gone back does not stop this cluster from serving. One without the fleet proves nothing.
      const isOlder = error instanceof StoreIncomplete &&
        (await shared.lastRoster())?.id === logged?.roster.id;
      return isOlder ? logged?.roster : Promise.reject(error);
    });
    // The disks may even be older than the fleet, and the newest roster may list only their replacement.
    const isOwn = (each: FleetCluster): boolean =>
      each.state !== "joining" && (each.clusterId === clusterId || isSuccessor(clusterId, each.clusterId));
    const cluster = logged?.cluster ?? (await shared.firstRosterWith(isOwn))?.clusters.find(isOwn)?.name;
    if (roster === undefined || cluster === undefined) {
      // The cluster may have joined in an entry that this node has not applied yet.
      if (!leads) await reads.catchUp(this.#deadlineMs);
      return cluster === undefined && store.placements.membership() === undefined;
    }
    const isListed = ownEntry({ cluster, roster }).clusterId === clusterId;
    if (roster.revision !== logged?.roster.revision) {
      if (!leads) return false;
      // A cluster that has left no longer names the databases that it sent here. An older roster is the only
      // sign of that, so one stays in the log until they are found.
      const next = logged === undefined
        ? (await shared.firstRosterWith(({ name }) => name === cluster))!
        : roster;
      if (isListed && logged !== undefined && leftCount(roster) > leftCount(logged.roster)) {
        await this.reconcileAll(true);
      }
      if (store.placements.membership() !== logged) return false;
      await writes.catalog.fence.place(
        { membership: { ...logged, cluster, roster: next } },
        this.#deadlineMs,
      );
      if (next.revision !== roster.revision) return false;
    }
    // Such a cluster serves nothing, and `replace` reconciles it before it does.
    if (!isListed) return true;
    if (leads) return await this.reconcileAll().then(() => true);
    return await this.#agreesAsFollower();
  }

  async #agreesAsFollower(): Promise<boolean> {
    const { reads, shared } = this.#deps;
    let caughtUp: Promise<unknown> | undefined;
    for await (const moved of shared.movedNames()) {
      // The cluster may have the name in an entry that this node has not applied yet.
      if (!this.#knows(moved.name)) await (caughtUp ??= reads.catchUp(this.#deadlineMs));
      if (this.#differs(moved)) return false;
    }
    return true;
  }

  /**
   * Call on the leader, while it serves no database.
   * @param includesUnknown whether to look for lost databases among the names that this cluster does not know
   */
  async reconcileAll(includesUnknown = false): Promise<void> {
    const { driver, shared, writes } = this.#deps;
    const { term } = driver;
    await writes.confirmTip(this.#deadlineMs);
    const differing: MovedName[] = [];
    for await (const moved of shared.movedNames()) {
      if (includesUnknown || this.#differs(moved)) differing.push(moved);
    }
    await forEachConcurrently(
      differing,
      LIMITS.fleetRequestsAtOnceMax,
      ({ name, hasIntent }) =>
        this.#owners.reconcile(name, hasIntent, this.#deadlineMs).catch((error) => {
          // The name is left to the repair, which needs this cluster to have passed the check.
          if (!(error instanceof StoreIncomplete)) throw error;
        }),
    );
    await writes.confirmTip(this.#deadlineMs);
    if (driver.term !== term) throw new NodeError("not_leader", "Cannot check the fleet: the leader changed");
  }

  /**
   * Whether the store has an epoch that this node lacks. The names that this cluster has never had are left to
   * their first use, so that a start does not take longer with every move between other clusters.
   */
  #differs({ name, epoch, hasIntent }: MovedName): boolean {
    const { store } = this.#deps;
    if (!hasIntent && !this.#knows(name)) return false;
    return epoch + (hasIntent ? 1 : 0) > (store.placements.at(name, store.publishedIndex)?.epoch ?? 0);
  }

  #knows(name: string): boolean {
    const { store } = this.#deps;
    return store.placements.at(name, store.publishedIndex) !== undefined || store.find(name) !== undefined;
  }

  get #deadlineMs(): Milliseconds {
    return this.#deps.clock.nowMs() + LIMITS.requestMsDefault;
  }
}

function leftCount({ clusters }: Roster): number {
  return clusters.filter(({ state }) => state === "left").length;
}
