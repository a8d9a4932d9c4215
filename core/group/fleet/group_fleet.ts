import { isSuccessor } from "../../base/history/cluster_lineage.ts";
import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import type { View } from "../../pages/database.ts";
import { isPending, type Placement } from "../../pages/placements.ts";
import type { FleetStep, FleetSteps, FleetView, UnfinishedMove } from "../../service/fleet.ts";
import type { FleetReport } from "../call_types.ts";
import { type FleetDeps, type FleetOptions, ownEntry, startOver } from "./fleet_deps.ts";
import { FleetStore } from "./fleet_store.ts";
import { Locator } from "./locator.ts";
import { MoveSource } from "./move_source.ts";
import { MoveTarget } from "./move_target.ts";
import { handOver } from "./name_handover.ts";
import { Owners } from "./owners.ts";
import { CHUNK_BYTES } from "./page_rounds.ts";
import { RollCall } from "./roll_call.ts";
import { RosterChanges } from "./roster_changes.ts";
import { StartupCheck } from "./startup_check.ts";
import { StoreAudit } from "./store_audit.ts";
import { StoreRepair } from "./store_repair.ts";
import { requireFit } from "./target_fitness.ts";

type StepHandlers = {
  readonly [S in FleetStep]: (
    request: FleetSteps[S]["request"],
    deadlineMs: Milliseconds,
  ) => Promise<FleetSteps[S]["response"] | void>;
};

/** How often the leader looks for a new roster. The commands that change it do not wait for this. */
const REFRESH_MS = 10_000;
/** How often the leader looks for the outcome of a pending move that the mover has not reported. */
const SETTLE_MS = 250;
/** Changes to the roster take turns like the changes to a name. No database has this name. */
const ROSTER_TURN = "";

/** The steps that would make a running copy of the cluster act for the original. */
const EXCLUSIVE_STEPS: Partial<Record<FleetStep, string>> = {
  open: "move a database from this cluster",
  seal: "move a database from this cluster",
  stage: "move a database to this cluster",
  arrive: "move a database to this cluster",
  hand_over: "give a name to another cluster",
  advertise: "change the cluster's URLs",
  leave: "remove a cluster from the fleet",
};

/** The steps that change no owner, and that a cluster needs even if the store prevents its check at startup. */
const UNCHECKED_STEPS: ReadonlySet<FleetStep> = new Set(["restore_rosters", "restoring"]);

/** A group's part in its fleet. It exists only on nodes that were started with `--fleet`. */
export class GroupFleet {
  readonly #deps: FleetDeps;
  readonly #skipsCheck: boolean;
  readonly #rollCallMs: Milliseconds;
  readonly owners: Owners;
  readonly locator: Locator;
  readonly #check: StartupCheck;
  readonly #audit: StoreAudit;
  readonly #roster: RosterChanges;
  readonly #source: MoveSource;
  readonly #target: MoveTarget;
  readonly #steps: StepHandlers;
  /** When this node first saw each pending placement, and when it next reads the store for it. */
  readonly #pending = new WeakMap<Placement, { readonly sinceMs: Milliseconds; nextMs: Milliseconds }>();
  #refreshMs: Milliseconds = 0;
  #rollCall: RollCall | undefined;
  /** Why the leader's last periodic read of the roster failed. */
  #refreshProblem: string | undefined;

  constructor(options: FleetOptions, group: Omit<FleetDeps, "shared" | "completeness">) {
    const { store, skipsCheck = false, rollCallMs = LIMITS.fleetRollCallMs } = options;
    const shared = new FleetStore(store, group.clock);
    this.#audit = new StoreAudit({ ...group, shared }, options.auditMs ?? LIMITS.fleetAuditMs);
    const deps = this.#deps = { ...group, shared, completeness: this.#audit };
    this.#skipsCheck = skipsCheck;
    this.#rollCallMs = rollCallMs;
    const owners = this.owners = new Owners(deps);
    this.locator = new Locator(deps);
    this.#check = new StartupCheck(deps, owners);
    this.#roster = new RosterChanges(deps, this.#check);
    this.#source = new MoveSource(deps, owners);
    this.#target = new MoveTarget(deps, owners);
    this.#steps = { ...this.#rosterSteps(), ...this.#moveSteps(), ...this.#repairSteps() };
    deps.store.placements.suspension = () => this.#suspension();
    deps.writes.catalog.fence.claims = owners;
  }

  /** Whether the node has passed the check at startup, or need not wait for it. */
  get isChecked(): boolean {
    return this.#check.isPassed || this.#skipsCheck;
  }

  /** Whether another cluster has taken this one's place, so that it will never serve or redirect a client again. */
  get isReplaced(): boolean {
    const { clusterId, store } = this.#deps;
    const membership = store.placements.membership();
    if (membership === undefined || membership.change === "replacing") return false;
    const listedId = ownEntry(membership).clusterId;
    return listedId !== clusterId && !isSuccessor(clusterId, listedId);
  }

  /** Why the leader can neither create nor move databases. */
  get storeProblem(): string | undefined {
    return this.#refreshProblem ?? this.#audit.problem;
  }

  #suspension(): NodeError | undefined {
    const reason = this.problem;
    return reason === undefined
      ? undefined
      : new NodeError("fleet_unavailable", `Cannot serve databases: ${reason}`);
  }

  /** Why this node serves no databases. */
  get problem(): string | undefined {
    const { clusterId, store } = this.#deps;
    if (!this.isChecked) {
      const { problem } = this.#check;
      return "this node has just started, and has not yet confirmed which databases its cluster owns" +
        (problem === undefined
          ? "; try again"
          : `. ${problem}. To start without the store, see --fleet-skip-check`);
    }
    const membership = store.placements.membership();
    if (membership === undefined) return undefined;
    const { name, state, clusterId: listedId } = ownEntry(membership);
    if (state === "left") return `cluster ${name} has left its fleet`;
    if (membership.change === "leaving") {
      return `cluster ${name} is leaving its fleet; run walraft fleet leave again`;
    }
    if (membership.change === "replacing") {
      return `the replacement of ${name} is unfinished; run walraft fleet replace again`;
    }
    if (state === "joining") {
      return `cluster ${name} has not finished joining its fleet; run walraft fleet join again`;
    }
    if (listedId === clusterId) return undefined;
    if (this.isReplaced) return `another cluster has replaced this one as ${name}; stop its nodes`;
    // A rehearsal of a recovery has no store, and skips the check.
    if (!this.#check.isPassed) return undefined;
    return `this cluster was recovered; stop the former nodes, and then run walraft fleet replace ${name}`;
  }

  report(): FleetReport {
    const { known, log, shared, store: { publishedIndex: index } } = this.#deps;
    // A spare receives no entries, so its state may be as old as a disk image.
    const isCurrent = this.#check.isPassed && !known.isSpare;
    return { store: shared.name, checked: isCurrent ? { index, hash: log.hashAt(index) ?? null } : null };
  }

  view(): FleetView | undefined {
    const { store } = this.#deps;
    const membership = store.placements.membership(store.publishedIndex);
    if (membership === undefined) return undefined;
    const { cluster, roster: { id, clusters }, isRestoring } = membership;
    const view = { id, cluster, clusters, problem: this.problem, ...isRestoring && { isRestoring } };
    return store.placements.lostNames().length === 0 ? view : { ...view, hasLost: true };
  }

  async step<S extends FleetStep>(
    step: S,
    request: FleetSteps[S]["request"],
    deadlineMs: Milliseconds,
  ): Promise<FleetSteps[S]["response"]> {
    if (this.#deps.driver.role !== "leader") {
      throw new NodeError("not_leader", "Cannot change the fleet: this node is not the leader; try again");
    }
    // A move or a change that starts from an old disk image could give a database two owners.
    if (!this.#check.isPassed && !UNCHECKED_STEPS.has(step)) {
      const reason = this.#check.problem ?? "the leader has just started; try again";
      throw new NodeError("fleet_unavailable", `Cannot change the fleet yet: ${reason}`);
    }
    const { clock, shared, store } = this.#deps;
    const action = EXCLUSIVE_STEPS[step];
    if (action !== undefined && store.placements.membership() !== undefined) {
      await this.#currentRollCall.requireAlone(action, deadlineMs);
    }
    // A request to the store can take minutes. The step continues in the background, as if its response were lost.
    const late = Promise.withResolvers<never>();
    const work = this.#steps[step](request, deadlineMs);
    const cancel = clock.after(Math.max(0, deadlineMs - clock.nowMs()), () => {
      const error = shared.lateness();
      if (error !== undefined) late.reject(error);
    });
    return await Promise.race([work, late.promise]).finally(cancel) ?? {} as FleetSteps[S]["response"];
  }

  /** Use only on the leader. */
  get #currentRollCall(): RollCall {
    return this.#rollCall ??= new RollCall(this.#deps, this.#rollCallMs);
  }

  #rosterSteps() {
    const roster = this.#roster;
    const inTurn = <T>(deadlineMs: Milliseconds, work: () => Promise<T>): Promise<T> =>
      this.owners.inTurn(ROSTER_TURN, () => this.#deps.writes.confirmTip(deadlineMs).then(work));
    return {
      survey: async () => {
        const { shared, store } = this.#deps;
        return { clusters: (await shared.roster(store.placements.membership()?.roster))?.clusters ?? [] };
      },
      found: async (named, ms) => ({ left: await inTurn(ms, () => roster.found(named, ms)) }),
      join: (named, ms) => inTurn(ms, () => roster.join(named, ms)),
      refresh: (_, ms) => inTurn(ms, () => roster.refresh(ms)),
      admit: (_, ms) => inTurn(ms, () => roster.admit(ms)),
      advertise: ({ urls }, ms) => inTurn(ms, () => roster.advertise(urls, ms)),
      leave: ({ cluster }, ms) => inTurn(ms, () => roster.leave(cluster, ms)),
      replace: (named, ms) => inTurn(ms, () => roster.replace(named, ms)),
      restoring: ({ isRestoring }, ms) => roster.setRestoring(isRestoring, ms),
    } satisfies Partial<StepHandlers>;
  }

  #repairSteps() {
    const part = new StoreRepair(this.#deps, this.owners, this.#audit);
    return {
      restore_rosters: async () => ({ clusters: await part.restoreRosters() }),
      begin_repair: ({ repair }) => part.begin(repair),
      inventory: async (request, ms) => ({ names: await part.inventory(request, ms) }),
      conclude: (request, ms) => part.conclude(request, ms),
      rebuild: async (request, ms) => ({ written: await part.rebuild(request, ms) }),
      yield: (request, ms) => part.yield(request, ms),
      accept_repair: ({ repair }) => part.accept(repair),
      end_repair: async ({ repair }) => {
        await part.end(repair);
        // The store may have lost the leaders' notes too.
        this.#rollCall = this.#rollCall?.restarted();
        [this.#refreshProblem, this.#refreshMs] = [undefined, 0];
      },
    } satisfies Partial<StepHandlers>;
  }

  #moveSteps() {
    const [source, target] = [this.#source, this.#target];
    const outcome = (placement: Placement | undefined): FleetSteps["settle"]["response"] => ({
      state: placement?.state ?? "here",
      epoch: placement?.epoch ?? 0,
    });
    return {
      unfinished: async (_, ms) => {
        await this.#deps.writes.confirmTip(ms);
        const { isRestoring } = this.#deps.store.placements.membership() ?? {};
        return { moves: this.unfinished(), ...isRestoring && { isRestoring } };
      },
      hand_over: (request, ms) => handOver(this.#deps, this.owners, request, ms),
      vet: ({ bytes }) => requireFit(this.#deps, bytes),
      open: (request, ms) => source.open(request, ms),
      round: (request) => source.round(request),
      read: (request) => source.read(request),
      seal: (request, ms) => source.seal(request, ms),
      release: (request, ms) => source.release(request, ms),
      stage: async (request, ms) => ({ receipt: await target.stage(request, ms) }),
      settings: (request, ms) => target.settings(request, ms),
      store: (request, ms) => target.store(request, ms),
      arrive: async (request, ms) => outcome(await target.arrive(request, ms)),
      archive: async (request, ms) => ({ done: await target.archive(request, ms) }),
      digest: async (request) => ({ digest: await this.#digest(request) }),
      settle: async ({ name, abort }, ms) => outcome(await this.owners.settle(name, abort, ms)),
      ping: (request) => Promise.try(() => this.#ping(request)),
      close: ({ move }) => Promise.resolve([source, target].forEach(({ sessions }) => sessions.end(move))),
    } satisfies Partial<StepHandlers>;
  }

  #ping({ move, name }: FleetSteps["ping"]["request"]): void {
    const side = [this.#source, this.#target].find(({ sessions }) => sessions.has(move));
    if (side !== undefined) return void side.sessions.use(move);
    if (this.#deps.store.placements.at(name)?.state !== "arriving") {
      throw startOver(name, "the attempt has ended");
    }
  }

  async #digest({ move, first, count, chunks }: FleetSteps["digest"]["request"]): Promise<string> {
    const read = async (view: View | undefined): Promise<string> => {
      // An expired view would report a later size.
      view?.requireRetained();
      const pageCount = view?.database.pageCountAt(view.index) ?? 0;
      if (
        view !== undefined && first + count - 1 <= pageCount && count * view.database.pageSize <= CHUNK_BYTES
      ) {
        return hexDigestOf(await this.#deps.pool.pages.readPages(view, first, count));
      }
      const message = `Cannot read ${count} pages from page ${first}: the database has ${pageCount} pages, ` +
        `and a step reads at most ${CHUNK_BYTES} bytes`;
      throw new NodeError("bad_request", message);
    };
    if (this.#source.sessions.has(move)) return await this.#source.sessions.use(move).rounds.withView(read);
    const view = (await this.#target.copyOf(move, chunks)).openView();
    return await read(view).finally(() => view.close());
  }

  unfinished(): UnfinishedMove[] {
    const moves = new Map<string, UnfinishedMove>();
    for (const move of this.#source.unreleased()) moves.set(move.name, move);
    for (const [state, side] of [["sending", this.#source], ["receiving", this.#target]] as const) {
      // The session of a mover that has died must not hide an old copy.
      for (const { name, cluster } of side.sessions.values()) {
        moves.getOrInsert(name, { name, state, cluster });
      }
    }
    for (const { name, state, cluster, arrival } of this.#deps.store.placements.all()) {
      if (state === "here" || state === "away") continue;
      moves.set(name, { name, state, cluster: state === "lost" ? arrival?.from ?? cluster : cluster });
    }
    return [...moves.values()];
  }

  tick(): void {
    const { clock, driver, store: { placements } } = this.#deps;
    this.#check.tick();
    const membership = placements.membership();
    if (driver.role !== "leader" || !this.#check.isPassed || membership === undefined) return;
    // A founder has not claimed all its names yet.
    if (ownEntry(membership).state === "member" && this.problem === undefined) this.#audit.tick();
    this.#currentRollCall.tick();
    this.#source.sessions.endIdle();
    this.#target.sessions.endIdle();
    for (const name of placements.mayBePending) this.#settleIfDue(name);
    if (clock.nowMs() < this.#refreshMs || this.owners.isBusy(ROSTER_TURN)) return;
    this.#refreshMs = clock.nowMs() + REFRESH_MS;
    this.step("refresh", {}, this.#refreshMs).then(() => this.#refreshProblem = undefined, (error) => {
      const isStoreDown = error instanceof NodeError && error.code === "fleet_unavailable";
      if (isStoreDown && driver.role === "leader") this.#refreshProblem = error.message;
    });
  }

  /** Finishes a move whose mover is gone. A source aborts it once the mover has been silent for a while. */
  #settleIfDue(name: string): void {
    const { clock, store } = this.#deps;
    const placement = store.placements.at(name);
    if (placement === undefined || !isPending(placement) || this.owners.isBusy(name)) return;
    const nowMs = clock.nowMs();
    const times = this.#pending.getOrInsert(placement, { sinceMs: nowMs, nextMs: nowMs + SETTLE_MS });
    if (nowMs < times.nextMs) return;
    times.nextMs = nowMs + SETTLE_MS;
    const usedMs = this.#source.sessions.values().find((session) => session.name === name)?.usedMs ?? 0;
    const aborts = nowMs - Math.max(times.sinceMs, usedMs) >= LIMITS.moveAbandonedMs ||
      nowMs - times.sinceMs >= LIMITS.moveSealedMsMax;
    this.owners.settle(name, aborts, nowMs + LIMITS.requestMsDefault).catch(() => {});
  }

  onLeadershipLost(): void {
    this.#refreshProblem = undefined;
    this.#audit.reset();
    this.owners.onLeadershipLost();
    this.#rollCall = undefined;
    this.#deps.store.placements.unappendedIndex = 0;
    this.#source.sessions.endAll();
    this.#target.sessions.endAll();
    this.#roster.onLeadershipLost();
  }
}
