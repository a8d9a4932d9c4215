/** Runs several `NodeCluster`s as one fleet, on one manual clock and one store. */
import type { ObjectStore } from "../../core/archive/object_store.ts";
import { NodeError } from "../../core/base/errors.ts";
import type { NodeId } from "../../core/base/ids.ts";
import { sleep } from "../../core/base/async/sleep.ts";
import { withFleetRouting } from "../../core/node/fleet/fleet_routing.ts";
import type { NodeService } from "../../core/service/node_service.ts";
import { moveDatabase, type MovePlan, type RunStep } from "../../net/cli/fleet/move_database.ts";
import { MemoryObjectStore } from "./memory_object_store.ts";
import { MemoryNetwork } from "./memory_transport.ts";
import { type Member, metric, newShell, NodeCluster, type NodeTuning } from "./node_cluster.ts";

/** A store that a test can turn off. */
export class SwitchedStore extends MemoryObjectStore {
  isDown = false;

  override put(...given: Parameters<MemoryObjectStore["put"]>) {
    return this.isDown ? Promise.reject(down()) : super.put(...given);
  }

  override get(...given: Parameters<ObjectStore["get"]>) {
    return this.isDown ? Promise.reject(down()) : super.get(...given);
  }

  override async *list(...given: Parameters<ObjectStore["list"]>) {
    if (this.isDown) throw down();
    yield* super.list(...given);
  }
}

function down(): NodeError {
  return new NodeError("archive_failed", "connection refused");
}

/** Calls `action` before a step runs. If it returns a promise that never settles, the mover is gone. */
export function before(name: string, run: RunStep, action: (request: never) => unknown): RunStep {
  return async (step, request) => {
    if (step === name) await action(request as never);
    return await run(step, request);
  };
}

export class FleetClusters {
  readonly clock = new MemoryNetwork().clock;
  readonly store = new SwitchedStore();
  readonly clusters = new Map<string, NodeCluster>();
  /** Node `id` of the n-th cluster has the HTTP port 8000 + 100n + id, with n starting at 0. */
  readonly #numbers = new Map<NodeCluster, number>();
  #moveCount = 0;

  /** Starts a fleet. The first cluster is its founder. */
  static async start(sizes: Record<string, number>, tuning: NodeTuning = {}): Promise<FleetClusters> {
    const fleet = new FleetClusters();
    for (const [name, size] of Object.entries(sizes)) {
      await fleet.add(name, size, tuning);
      await (fleet.clusters.size === 1 ? fleet.found(name) : fleet.join(name));
    }
    return fleet;
  }

  /** Starts a cluster that has the fleet's store, but has not joined. */
  async add(name: string, size: number, tuning: NodeTuning = {}): Promise<NodeCluster> {
    const number = this.#numbers.size;
    const cluster = new NodeCluster(1 + number, { fleet: { store: this.store }, ...tuning }, this.clock);
    this.clusters.set(name, cluster);
    this.#numbers.set(cluster, number);
    for (let id = 1; id <= size; id++) await cluster.add(id, { httpAddress: this.addressOf(name, id) });
    await this.ready(name);
    await this.until(() => metric(cluster.node(1), "voters") === size);
    return cluster;
  }

  /** Starts a copy of a running cluster's disks, on a network of its own. */
  async copy(original: string, name: string): Promise<void> {
    const number = this.#numbers.size;
    const copy = new NodeCluster(1 + number, { fleet: { store: this.store } }, this.clock);
    this.clusters.set(name, copy);
    this.#numbers.set(copy, number);
    for (const { id, disk } of this.cluster(original).members) {
      copy.members.push(newShell(id, disk.clone(id)) as Member);
    }
    for (const { id } of copy.members) await copy.boot(id);
    await this.ready(name);
  }

  cluster(name: string): NodeCluster {
    return this.clusters.get(name)!;
  }

  addressOf(name: string, id: NodeId): string {
    return `127.0.0.1:${8_000 + 100 * this.#numbers.get(this.cluster(name))! + id}`;
  }

  urlsOf(name: string): string[] {
    return this.cluster(name).members.map(({ id }) => `http://${this.addressOf(name, id)}`);
  }

  ready(name: string): Promise<void> {
    return this.until(() => this.cluster(name).members.every(({ node }) => node.isReady()));
  }

  /** Returns a node as its clients see it. The default is the leader. */
  service(name: string, id = this.cluster(name).leaderId): NodeService {
    return withFleetRouting(this.cluster(name).node(id));
  }

  /** Returns a function that runs steps, and retries them as the command does. */
  steps(name: string): RunStep {
    return async (step, request) => {
      for (let attempt = 1;; attempt++) {
        try {
          return await this.service(name).fleetStep(step, request, 10_000);
        } catch (error) {
          const codes = ["not_leader", "no_leader", "commit_unknown", "timeout"];
          if (!(error instanceof NodeError) || !codes.includes(error.code) || attempt === 20) throw error;
          await sleep(this.clock, 100);
        }
      }
    };
  }

  async found(name: string): Promise<void> {
    const request = { cluster: name, urls: this.urlsOf(name) };
    while ((await this.finish(this.steps(name)("found", request))).left > 0);
  }

  async join(name: string): Promise<void> {
    await this.finish(this.steps(name)("join", { cluster: name, urls: this.urlsOf(name) }));
    await this.refresh();
    await this.finish(this.steps(name)("admit", {}));
    await this.refresh();
    await this.ready(name);
  }

  async refresh(): Promise<void> {
    for (const name of this.clusters.keys()) await this.finish(this.steps(name)("refresh", {}));
  }

  /** Starts a move, without advancing the clock. It copies no settings and leaves the old copy. */
  beginMove(name: string, from: string, to: string, plan: Partial<MovePlan> = {}) {
    const ends = { source: this.steps(from), target: this.steps(to), copySettings: () => Promise.resolve() };
    // Without a clock, a mover that waits for a step sends no pings, and so counts as gone.
    const clock = { after: () => () => {} };
    return moveDatabase({ name, to, move: `move-${++this.#moveCount}`, ...ends, clock, ...plan });
  }

  /** Moves a database, and drops the old copy. */
  async move(name: string, from: string, to: string, plan: Partial<MovePlan> = {}): Promise<void> {
    const { isMoved } = await this.finish(this.beginMove(name, from, to, plan));
    if (!isMoved) throw new Error(`The move of ${name} was aborted`);
    while (!(await this.finish(this.steps(to)("archive", { name }))).done);
    await this.release(name, from);
  }

  /** Drops the old copy of a database that has moved. */
  async release(name: string, from: string): Promise<void> {
    const { epoch } = await this.finish(this.steps(from)("settle", { name, abort: false }));
    await this.finish(this.steps(from)("release", { name, epoch }));
  }

  /** Runs a write as a client of one cluster would. */
  execute(cluster: string, database: string, sql: string, id?: NodeId) {
    const statements = [{ sql, parameters: [] }];
    const request = { database, kind: "execute", statements, timeoutMs: 10_000, ...AS_ARRAYS } as const;
    return this.finish(this.service(cluster, id).write(request));
  }

  async rows(cluster: string, database: string, sql: string, id?: NodeId): Promise<unknown[][]> {
    const request = {
      database,
      sql,
      parameters: [],
      level: "linearizable",
      timeoutMs: 10_000,
      ...AS_ARRAYS,
    } as const;
    const { fields } = await this.finish(this.service(cluster, id).query(request));
    return JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`).rows;
  }

  until(condition: () => boolean): Promise<void> {
    return this.#any.until(condition);
  }

  finish<T>(response: T | Promise<T>): Promise<T> {
    return this.#any.finish(response);
  }

  advance(milliseconds: number, stepMs?: number): Promise<void> {
    return this.#any.advance(milliseconds, stepMs);
  }

  get #any(): NodeCluster {
    return this.#numbers.keys().next().value!;
  }

  async close(): Promise<void> {
    for (const cluster of this.clusters.values()) await cluster.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

const AS_ARRAYS = { format: "json", rowShape: "arrays" } as const;
