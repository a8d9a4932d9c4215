/** The clusters of a simulated fleet, with their supervisors, and the ways in which clients reach them. */
import { sleep } from "../../core/base/async/sleep.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { crc32 } from "../../core/codec/crc32.ts";
import { withFleetRouting } from "../../core/node/fleet/fleet_routing.ts";
import type { Node } from "../../core/node/node.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import type { Fetch } from "../../net/client/calls/runtime.ts";
import { Client } from "../../net/client/client.ts";
import { isWalraftError } from "../../net/client/mod.ts";
import { fetchFrom } from "../../net/embedded/app_fetch.ts";
import { createApp } from "../../net/server/http/app.ts";
import { manualRuntime } from "../support/client_cluster.ts";
import { ManualClock } from "../support/manual_clock.ts";
import { openAccess } from "../support/open_access.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { Clients, Lost } from "./clients.ts";
import { isExpected } from "./faults.ts";
import { type Machine, SimCluster, STEP_MS } from "./sim_cluster.ts";
import { SimStore } from "./sim_store.ts";
import type { OnNote } from "./simulation.ts";
import type { Plan } from "./swarm.ts";

export const TIMEOUT_MS = 3_000;
/** Two simulated minutes. */
const LIVE_STEPS_MAX = 24_000;
const SQLITE_ABORT_ROLLBACK = 516;

export class SimFleet {
  readonly plan: Plan;
  readonly random: SeededRandom;
  /** The clock of the stores and the clients. */
  readonly clock = new ManualClock();
  readonly store: SimStore;
  readonly clusters = new Map<string, SimCluster>();
  readonly clusterIds = new Map<string, string>();
  readonly counts: Record<string, number> = {};
  /** Whether a node that finds its log in conflict with the leader's gets an empty disk, as from an operator. */
  wipesForks = false;
  steps = 0;
  /** A checksum of all events, in order. */
  trace = 0;
  /** The number of promises given to `launch` that have not settled. */
  launchedCount = 0;
  readonly #onNote: OnNote;
  readonly #connections = new Clients();
  readonly #handlers = new WeakMap<Node, Fetch>();
  /** When each stopped machine restarts, and the `life` of those that are starting. */
  readonly #bootAtMs = new Map<Machine, Milliseconds>();
  readonly #booting = new Map<Machine, number>();
  readonly #forked = new Set<Machine>();
  #keyCount = 0;
  #violation: unknown;

  constructor(plan: Plan, random: SeededRandom, onNote: OnNote) {
    this.plan = plan;
    this.random = random;
    this.#onNote = onNote;
    this.store = new SimStore(this.clock, random.fork());
    this.store.onPut = (object, _, slot, name) => this.#note(`${name}${slot}: put ${object}`);
  }

  /** Starts a new cluster. It inherits the archive of a stopped one with the same name. */
  async start(name: string): Promise<SimCluster> {
    const { plan, random, store } = this;
    const cluster = new SimCluster(random.fork(), plan, store);
    cluster.clock.advance(this.clock.nowMs());
    cluster.name = name;
    cluster.hostPrefix = `${name}-${this.steps}`;
    cluster.ownArchive = this.clusters.get(name)?.ownArchive ??
      new SimStore(this.clock, random.fork(), store.faults);
    if (plan.hasExecutorTrouble) cluster.executorTrouble = random.fork();
    cluster.onEvent = (slot, event, facts) => {
      if (event === "database_moved" && facts.owner === name) this.count("arrival");
      if (event === "fork_detected" && this.wipesForks) this.#forked.add(cluster.machines[slot - 1]!);
      if (event === "fleet_copy_running") this.#violation ??= new Error(`Cluster ${name} reported a copy`);
      this.#note(`${name}${slot}: ${event} ${JSON.stringify(facts)}`);
    };
    this.clusters.set(name, cluster);
    for (let count = 0; count < plan.machines; count++) await this.addMachine(cluster);
    await this.until("start", () => this.isReady && cluster.isWhole);
    this.clusterIds.set(name, cluster.machines[0]!.node!.clusterId);
    return cluster;
  }

  async addMachine(cluster: SimCluster): Promise<Machine> {
    const machine = cluster.addMachine();
    await this.finish("start", this.#boot(cluster, machine));
    return machine;
  }

  get names(): string[] {
    return [...this.clusters.keys()];
  }

  get machines(): Machine[] {
    return [...this.clusters.values()].flatMap(({ machines }) => machines);
  }

  get isReady(): boolean {
    return this.machines.every(({ isUp, node }) => isUp && node?.isReady() === true);
  }

  /** Returns the inside of a cluster's leader, if it has one. */
  leaderOf(name: string) {
    return this.clusters.get(name)!.leaders[0]?.node?.member.group;
  }

  /** Sends a request to a random node of a cluster. */
  ask<T>(cluster: string, request: (service: NodeService) => T | Promise<T>): Promise<T> {
    return this.#askNode(cluster, async (node) => await request(withFleetRouting(node)));
  }

  #askNode<T>(cluster: string, request: (node: Node) => Promise<T>): Promise<T> {
    return this.#connections.ask(this.random.pick(this.clusters.get(cluster)!.machines), request);
  }

  /** Starts at a random cluster, and follows redirects as the real client does. */
  async follow<T>(request: (cluster: string) => Promise<T>): Promise<T> {
    let cluster = this.random.pick(this.names);
    for (let hops = 0;; hops++) {
      try {
        return await request(cluster);
      } catch (error) {
        if (codeOf(error) !== "database_moved" || hops === 4) throw error;
        cluster = (error as NodeError).details.cluster!;
        this.count("redirect");
      }
    }
  }

  /**
   * Returns the real client, which reaches each cluster's HTTP API at `http://NAME`.
   * @param delay can hold a request back, which then arrives even if the client has given up
   */
  client(cluster: string, attemptsMax: number, delay = (_url: string): Promise<void> | void => {}): Client {
    const fetch: Fetch = async (url, { signal: _, ...init }) => {
      await delay(url);
      return await this.#askNode(new URL(url).host, async (node) => {
        const response = await this.#handlerOf(node)(url, init);
        // A power failure causes internal errors that a real client would never receive.
        const { error } = response.status === 500
          ? await response.clone().json()
          : {} as { error?: NodeError };
        if (error?.code === "internal") throw new NodeError("internal", error.message);
        return response;
      }).catch((error) => {
        if (!(error instanceof Lost)) this.#violation ??= error;
        throw new TypeError("connection reset");
      });
    };
    const runtime = {
      ...manualRuntime(this.clock, fetch),
      newIdempotencyKey: () => `key-${++this.#keyCount}`,
    };
    return new Client(
      [`http://${cluster}`],
      { discover: false, timeoutMs: TIMEOUT_MS, attemptsMax },
      runtime,
    );
  }

  #handlerOf(node: Node): Fetch {
    return this.#handlers.getOrInsertComputed(node, () => {
      const { clock } = node.member.options;
      return fetchFrom(
        createApp({ clock, version: "test", access: openAccess(withFleetRouting(node), clock) }),
      );
    });
  }

  /** Runs work in the background. Its failure is a violation. */
  launch(work: Promise<unknown>): void {
    this.launchedCount++;
    work.catch((error) => this.#violation ??= error).finally(() => this.launchedCount--);
  }

  sleep(ms: Milliseconds): Promise<void> {
    return sleep(this.clock, ms);
  }

  /** Advances all clusters by one step, and restarts stopped machines. */
  async step(): Promise<void> {
    this.steps++;
    this.clock.advance(STEP_MS);
    for (const cluster of this.clusters.values()) {
      for (const machine of cluster.machines) this.#supervise(cluster, machine);
      await cluster.step();
    }
    this.#connections.step();
    if (this.#violation !== undefined) throw this.#violation;
  }

  #supervise(cluster: SimCluster, machine: Machine): void {
    if (this.#forked.delete(machine)) {
      cluster.wipe(machine);
      this.count("fork");
    }
    const { fatal, disk } = machine;
    if (fatal !== undefined && !disk.isDown && !isExpected(fatal, this.plan)) {
      const message = `Machine ${cluster.name}${machine.slot} exited unexpectedly: ${fatal.message}`;
      throw new Error(message, { cause: fatal });
    }
    if (fatal !== undefined || disk.isDown) {
      cluster.kill(machine);
      machine.fatal = undefined;
    }
    if (machine.isUp || this.#booting.get(machine) === machine.life) return;
    const nowMs = this.clock.nowMs();
    const atMs = this.#bootAtMs.getOrInsertComputed(
      machine,
      () => nowMs + this.random.integer(0, this.plan.downMsMax),
    );
    if (atMs <= nowMs) void this.#boot(cluster, machine);
  }

  #boot(cluster: SimCluster, machine: Machine): Promise<void> {
    this.#bootAtMs.delete(machine);
    this.#booting.set(machine, machine.life + 1);
    return cluster.boot(machine);
  }

  /** @param what completes "The fleet failed to" */
  async until(what: string, isDone: () => boolean): Promise<void> {
    for (let step = 0; !isDone(); step++) {
      if (step === LIVE_STEPS_MAX) throw new Error(`The fleet failed to ${what}`);
      await this.step();
    }
  }

  async finish<T>(what: string, work: Promise<T>): Promise<T> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => isDone = true);
    await this.until(what, () => isDone);
    return await work;
  }

  wait(ms: Milliseconds): Promise<void> {
    return this.finish("wait", this.sleep(ms));
  }

  /** Retries a request on the healthy fleet while it fails for a passing reason, such as a lock of a lost client. */
  async outcome(request: () => Promise<unknown>): Promise<string> {
    for (let attempt = 1;; attempt++) {
      const ended = request().then(() => "ok", (error) => codeOf(error, "data_damaged", "fleet_refused"));
      const outcome = await this.finish("respond", ended);
      if (["ok", "database_moved", "data_damaged"].includes(outcome) || attempt === 20) return outcome;
      await this.wait(500);
    }
  }

  /** Like `outcome`, but requires success. */
  async succeed(what: string, request: () => Promise<unknown>): Promise<void> {
    const outcome = await this.outcome(request);
    if (outcome !== "ok") throw new Error(`${what} ended with ${outcome}`);
  }

  count(what: string, prefix = ""): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
    this.#note(prefix + what);
  }

  #note(what: string): void {
    const atMs = this.clock.nowMs();
    this.trace = crc32(new TextEncoder().encode(`${atMs} ${what}`), this.trace);
    this.#onNote(atMs, what);
  }
}

/** The errors that faults and moves explain. In particular, a database is never missing or lost. */
const EXPECTED = new Set([
  "archive_failed",
  "cancelled",
  "commit_unknown",
  "database_moved",
  "database_moving",
  "disk_full",
  "engine_failed",
  "fleet_unavailable",
  "index_not_reached",
  "network_error",
  "no_leader",
  "no_quorum",
  "not_leader",
  "queue_full",
  "statement_timeout",
  "stopping",
  "timeout",
  "transaction_conflict",
  "view_expired",
]);

/** @throws the error unless it is expected, or has one of the `others` as its code */
export function codeOf(error: unknown, ...others: readonly string[]): string {
  if (error instanceof Lost) return "lost";
  if (!(error instanceof NodeError) && !isWalraftError(error)) throw error;
  if (EXPECTED.has(error.code) || others.includes(error.code)) return error.code;
  if (error.details.sqlite_code === SQLITE_ABORT_ROLLBACK) return "rolled back";
  throw error;
}
