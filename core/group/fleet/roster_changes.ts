import { isSuccessor } from "../../base/history/cluster_lineage.ts";
import { forEachConcurrently } from "../../base/async/concurrently.ts";
import { NodeError } from "../../base/errors.ts";
import { USED_NAMES_TABLE, type UsedName } from "../../base/tables/first_use.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { nextFleetRange } from "../../base/history/index_range.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { messageOf } from "../../base/thrown.ts";
import {
  clusterNamed,
  type FleetCluster,
  type FleetMembership,
  type Roster,
} from "../../pages/placements.ts";
import type { FleetSteps, NamedCluster } from "../../service/fleet.ts";
import { beginIndexRange } from "../storage/range_change.ts";
import { pagesOf } from "../system_tables/kept_revocations.ts";
import { type FleetDeps, ownEntry, refusal, requireMembership } from "./fleet_deps.ts";
import { assertNextRoster } from "./invariants.ts";
import type { StartupCheck } from "./startup_check.ts";

/** The time after which a `found` step stops claiming names, so that the command can show progress. */
const CLAIM_MS_MAX = 1_000;
/** The number of names that a `found` step claims between checks of that time. */
const CLAIM_BATCH = 100;

/**
 * Runs on the leader, and changes the fleet's list of clusters. Each change writes the next revision to the store,
 * and then copies it into the Raft log. Every method can be repeated after a failure.
 */
export class RosterChanges {
  readonly #deps: FleetDeps;
  readonly #check: StartupCheck;
  /** The names that the founder has yet to claim. A new leader starts again. */
  #unclaimed: string[] | undefined;

  constructor(deps: FleetDeps, check: StartupCheck) {
    this.#deps = deps;
    this.#check = check;
  }

  /** @returns the number of names that remain to be claimed */
  async found({ cluster: name, urls }: NamedCluster, deadlineMs: Milliseconds): Promise<number> {
    const { clusterId, log, random, shared, store } = this.#deps;
    const action = `start a fleet with cluster ${name}`;
    if (store.placements.membership() === undefined) {
      await this.#requireUsableStore(action);
      const founder: FleetCluster = { name, clusterId, urls, state: "founding", range: log.lastIndex() };
      await shared.addRoster({ id: random.bytes(8).toHex(), revision: 1, clusters: [founder] });
      const roster = await this.#read(action);
      if (clusterNamed({ roster }, name)?.clusterId !== clusterId) {
        throw refusal(action, `${shared.name} already has a fleet; use walraft fleet join, or another store`);
      }
      await this.#log({ cluster: name, roster }, deadlineMs);
    }
    const { state } = ownEntry(this.#requireName(name, action));
    if (state === "member") return await this.#deps.completeness.require().then(() => 0);
    if (state !== "founding") throw refusal(action, "it already belongs to a fleet");
    const left = await this.#claimSome(name, deadlineMs);
    if (left === 0) await this.#changeOwn(action, { state: "member" }, deadlineMs);
    return left;
  }

  /** From the membership entry onward, every new name is claimed before its database is created. */
  async #claimSome(cluster: string, deadlineMs: Milliseconds): Promise<number> {
    const { clock, shared, store, writes } = this.#deps;
    await writes.confirmTip(deadlineMs);
    if (this.#unclaimed === undefined) {
      const names = new Set([...store.visible(), ...store.staged()].map(({ name }) => name));
      // Another cluster must not recreate a deleted tenant on first use.
      const select = `SELECT name FROM ${USED_NAMES_TABLE}`;
      for await (const rows of pagesOf<UsedName>(this.#deps, store.find(SETTINGS_DATABASE), select)) {
        for (const { name } of rows) names.add(name);
      }
      names.delete(SETTINGS_DATABASE);
      this.#unclaimed = [...names];
    }
    const unclaimed = this.#unclaimed;
    for (const untilMs = clock.nowMs() + CLAIM_MS_MAX; unclaimed.length > 0 && clock.nowMs() < untilMs;) {
      await forEachConcurrently(
        unclaimed.slice(-CLAIM_BATCH),
        LIMITS.fleetRequestsAtOnceMax,
        async (name) => {
          const owner = await shared.decide(name, 0, { cluster });
          if (owner.cluster === cluster) return;
          throw refusal(
            `claim ${name}`,
            `${shared.name} has the claim of a former fleet; use an empty store`,
          );
        },
      );
      unclaimed.length = Math.max(0, unclaimed.length - CLAIM_BATCH);
    }
    return unclaimed.length;
  }

  async join({ cluster: name, urls }: NamedCluster, deadlineMs: Milliseconds): Promise<void> {
    const { archive, clusterId, completeness, store } = this.#deps;
    const action = `join the fleet as ${name}`;
    if (store.placements.membership() === undefined) {
      this.#requireEmpty(action, "only a new cluster can join");
      await this.#requireUsableStore(action);
      await completeness.require();
      // An archive that is down does not prevent joining. Moves check it again.
      const archiveOwner = await archive.otherOwner().catch(() => undefined);
      const roster = await this.#change(action, ({ clusters }) => {
        const same = clusters.find((each) => each.name === name || each.clusterId === clusterId);
        if (same?.name === name && same.clusterId === clusterId) return clusters;
        if (same !== undefined) {
          throw refusal(action, `the fleet has or had cluster ${same.name}, with the same name or ID`);
        }
        const founder = clusters.find(({ state }) => state === "founding");
        if (founder !== undefined) {
          throw refusal(
            action,
            `${founder.name} has not claimed all its names; run walraft fleet init there again`,
          );
        }
        const sharing = clusters.find((each) => each.clusterId === archiveOwner && each.state !== "left");
        if (sharing !== undefined) {
          throw refusal(
            action,
            `it has the archive of cluster ${sharing.name}; give its nodes their own --archive`,
          );
        }
        return [...clusters, {
          name,
          clusterId,
          urls,
          state: "joining",
          range: this.#newRange(action, clusters),
        }];
      });
      this.#requireEmpty(action, "only a new cluster can join");
      await this.#log({ cluster: name, roster }, deadlineMs);
    }
    const { state, range } = ownEntry(this.#requireName(name, action));
    if (state === "joining") await this.#enterRange(range, deadlineMs);
  }

  async admit(deadlineMs: Milliseconds): Promise<void> {
    const action = "finish joining the fleet";
    const { state, range } = ownEntry(requireMembership(this.#deps, action));
    if (state === "member") return;
    if (state !== "joining" || this.#deps.log.lastIndex() < range) {
      throw refusal(action, "run walraft fleet join again");
    }
    await this.#changeOwn(action, { state: "member" }, deadlineMs);
  }

  advertise(urls: readonly string[], deadlineMs: Milliseconds): Promise<void> {
    return this.#changeOwn("change the cluster's URLs", { urls }, deadlineMs);
  }

  async leave(name: string, deadlineMs: Milliseconds): Promise<void> {
    const { store } = this.#deps;
    const action = `remove cluster ${name} from the fleet`;
    const membership = requireMembership(this.#deps, action);
    if (name !== membership.cluster) return await this.#removeJoining(name, action, deadlineMs);
    if (ownEntry(membership).state === "left") return;
    if (membership.change !== "leaving") {
      // A repair may need what this cluster knows about the databases that it sent away.
      await this.#deps.completeness.require();
      const suspension = ownEntry(membership).state === "joining"
        ? undefined
        : store.placements.suspension?.();
      if (suspension !== undefined) throw suspension;
      this.#requireEmpty(action, "move or drop every database first");
      if (!membership.roster.clusters.some((each) => each.name !== name && each.state === "member")) {
        throw refusal(action, "it is the fleet's only member");
      }
      await this.#log({ ...requireMembership(this.#deps, action), change: "leaving" }, deadlineMs);
    }
    await this.#changeOwn(action, { state: "left" }, deadlineMs);
  }

  async #removeJoining(name: string, action: string, deadlineMs: Milliseconds): Promise<void> {
    await this.#change(action, ({ clusters }) => {
      const { state } = clusters.find((each) => each.name === name) ?? {};
      if (state === "joining" || state === "left") return withChange(clusters, name, { state: "left" });
      throw refusal(
        action,
        state === undefined ? "there is no such cluster" : "send the request to that cluster",
      );
    });
    await this.refresh(deadlineMs);
  }

  /** A new cluster changes its leader as it enters its index range, so it needs this step twice. */
  async replace(request: FleetSteps["replace"]["request"], deadlineMs: Milliseconds): Promise<void> {
    const { cluster: name, urls } = request;
    const { clusterId, store } = this.#deps;
    const action = `replace cluster ${name}`;
    const requireFormer = (clusters: readonly FleetCluster[]): FleetCluster => {
      const former = clusters.find((each) => each.name === name && each.state !== "left");
      if (former !== undefined) return former;
      throw refusal(action, "the fleet has no such cluster");
    };
    let membership = store.placements.membership();
    if (membership !== undefined) this.#requireName(name, action);
    if (membership?.change !== "replacing") {
      await this.#requireUsableStore(action);
      const roster = await this.#read(action);
      const former = requireFormer(roster.clusters);
      if (former.clusterId === clusterId) return;
      const isNew = !isSuccessor(clusterId, former.clusterId);
      if (isNew) {
        if (membership !== undefined) {
          throw refusal(action, "this cluster was itself replaced; use a new one");
        }
        this.#requireEmpty(action, "only a new or recovered cluster can replace another");
      }
      const restoring = isNew && request.restores === true ? { isRestoring: true as const } : {};
      membership = { ...membership, cluster: name, roster, change: "replacing", ...restoring };
      await this.#log(membership, deadlineMs);
    }
    const formerId = ownEntry(membership).clusterId;
    const roster = await this.#change(action, ({ clusters }) => {
      const former = requireFormer(clusters);
      if (former.clusterId === clusterId) return clusters;
      if (former.clusterId !== formerId) throw refusal(action, "another cluster has replaced it meanwhile");
      // `walraft recover` has already moved its cluster to unused indexes.
      const range = isSuccessor(clusterId, formerId) ? former.range : this.#newRange(action, clusters);
      return withChange(clusters, name, { clusterId, urls, range });
    });
    if (await this.#enterRange(clusterNamed({ roster }, name)!.range, deadlineMs)) {
      throw new NodeError("not_leader", `Cannot ${action} yet: the cluster is electing a leader; try again`);
    }
    await this.#check.reconcileAll(true);
    const { change: _, ...replaced } = requireMembership(this.#deps, action);
    await this.#log({ ...replaced, roster }, this.#deps.clock.nowMs() + LIMITS.requestMsDefault);
  }

  /** Unlike the other changes, this one needs no store. Other clusters learn of it when they are listed with this one. */
  async setRestoring(isRestoring: boolean, deadlineMs: Milliseconds): Promise<void> {
    await this.#deps.writes.confirmTip(deadlineMs);
    const { isRestoring: was = false, ...membership } = requireMembership(this.#deps, "restore this cluster");
    if (was !== isRestoring) {
      await this.#log({ ...membership, ...isRestoring && { isRestoring } }, deadlineMs);
    }
  }

  /** Copies the newest roster into the Raft log. */
  async refresh(deadlineMs: Milliseconds): Promise<void> {
    const { store, writes } = this.#deps;
    const roster = await this.#read("read the fleet's clusters");
    const membership = requireMembership(this.#deps, "read the fleet's clusters");
    // A replacement compares the roster with the one that the operator confirmed.
    const isNewer = roster.revision > membership.roster.revision && membership.change !== "replacing";
    if (isNewer) await this.#log({ ...store.placements.membership()!, roster }, deadlineMs);
    else await writes.confirmTip(deadlineMs);
  }

  onLeadershipLost(): void {
    this.#unclaimed = undefined;
  }

  async #changeOwn(action: string, change: Partial<FleetCluster>, deadlineMs: Milliseconds): Promise<void> {
    const { cluster } = requireMembership(this.#deps, action);
    await this.#change(action, (roster) => {
      const { clusterId, state } = ownEntry({ cluster, roster });
      if (clusterId !== this.#deps.clusterId) throw refusal(action, "another cluster has replaced this one");
      if (state === "left" && change.state !== "left") {
        throw refusal(action, "this cluster has left the fleet");
      }
      return withChange(roster.clusters, cluster, change);
    });
    await this.refresh(deadlineMs);
  }

  /** Writes the next revision, unless `change` changes nothing. */
  async #change(action: string, change: (roster: Roster) => readonly FleetCluster[]): Promise<Roster> {
    for (let attempt = 0; attempt < LIMITS.fleetClustersMax; attempt++) {
      const roster = await this.#read(action);
      const next = { ...roster, revision: roster.revision + 1, clusters: change(roster) };
      if (JSON.stringify(next.clusters) === JSON.stringify(roster.clusters)) return roster;
      assertNextRoster(roster, next);
      if (await this.#deps.shared.addRoster(next)) return next;
    }
    throw new NodeError("timeout", `Cannot ${action}: other clusters keep changing the fleet; try again`);
  }

  async #read(action: string): Promise<Roster> {
    const { shared, store } = this.#deps;
    const roster = await shared.roster(store.placements.membership()?.roster);
    if (roster !== undefined) return roster;
    throw refusal(
      action,
      `${shared.name} has no fleet; run walraft fleet init on the existing cluster first`,
    );
  }

  async #log(membership: FleetMembership, deadlineMs: Milliseconds): Promise<void> {
    await this.#deps.writes.catalog.fence.place({ membership }, deadlineMs);
  }

  /** @returns whether the range began just now */
  async #enterRange(start: number, deadlineMs: Milliseconds): Promise<boolean> {
    if (this.#deps.log.lastIndex() >= start) return false;
    await beginIndexRange(this.#deps, deadlineMs, start);
    return true;
  }

  #newRange(action: string, clusters: readonly FleetCluster[]): number {
    const highest = clusters.reduce((index, { range }) => Math.max(index, range), this.#deps.log.lastIndex());
    const range = nextFleetRange(highest);
    if (range !== undefined) return range;
    throw refusal(action, `a fleet can have ${LIMITS.fleetClustersMax} clusters in its lifetime`);
  }

  #requireName(name: string, action: string): FleetMembership {
    const membership = requireMembership(this.#deps, action);
    if (membership.cluster === name) return membership;
    throw refusal(action, `this cluster already belongs to a fleet, as ${membership.cluster}`);
  }

  #requireEmpty(action: string, advice: string): void {
    const { store } = this.#deps;
    const databases = [...store.staged(), ...store.list({ limit: 2 })];
    const isOwned = ({ state }: { state: string }): boolean => state !== "here" && state !== "away";
    const name = databases.find(({ name }) => name !== SETTINGS_DATABASE)?.name ??
      store.placements.all().find(isOwned)?.name;
    if (name !== undefined) throw refusal(action, `it has databases, such as ${name}; ${advice}`);
    if (store.publishedIndex < this.#deps.driver.raft.lastIndex) {
      throw new NodeError("timeout", `Cannot ${action}: a write is in progress; try again`);
    }
  }

  /** Any node can become the leader, so all of them need the store and must know its entries. */
  async #requireUsableStore(action: string): Promise<void> {
    const { calls, known, nodeId, random, shared } = this.#deps;
    const others = known.current.members.filter(({ id }) => id !== nodeId);
    await Promise.all(others.map(async ({ id }) => {
      const { store } = await calls.to(id, "fleet_report", {}).catch((error) => {
        throw refusal(action, `node ${id} is down (${messageOf(error)})`);
      });
      if (store === shared.name) return;
      throw refusal(
        action,
        `node ${id} has ${store ?? "no fleet store"}; start it with --fleet ${shared.name}`,
      );
    }));
    await shared.requireWriteOnce(random);
  }
}

function withChange(
  clusters: readonly FleetCluster[],
  name: string,
  change: Partial<FleetCluster>,
): FleetCluster[] {
  return clusters.map((cluster) => cluster.name === name ? { ...cluster, ...change } : cluster);
}
