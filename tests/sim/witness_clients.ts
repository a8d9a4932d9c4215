import type { Node } from "../../core/node/node.ts";
import { isWalraftError } from "../../net/client/walraft_error.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import type { History } from "./history.ts";
import type { SimCluster } from "./sim_cluster.ts";
import { SocketClient } from "./socket_client.ts";
import type { Plan } from "./swarm.ts";
import { DATABASES, GET } from "./workload.ts";

const CLIENT_COUNT = 3;
/** Concurrent reads can share a question. Many of them would make the check of a key too slow. */
const READS_PER_CLIENT = 2;
const TIMEOUT_MS = 1_000;
/** The probabilities, per step and client, of a new read and of a fault between the client and the nodes. */
const CHANCE = { read: 0.5, fault: 0.004 };

/** Real clients that get the workload's keys, so that `checkRegister` covers their witness reads. */
export class WitnessClients {
  readonly #cluster: SimCluster;
  readonly #history: History;
  readonly #random: SeededRandom;
  readonly #plan: Plan;
  /** The number of each client's reads in flight. */
  readonly #readCounts = new Map<SocketClient, number>();
  readonly #counted = new WeakMap<Node, number>();
  #failure: Error | undefined;

  constructor(cluster: SimCluster, history: History, random: SeededRandom, plan: Plan) {
    this.#cluster = cluster;
    this.#history = history;
    this.#random = random;
    this.#plan = plan;
    for (let i = 0; i < CLIENT_COUNT; i++) {
      this.#readCounts.set(new SocketClient(cluster, cluster.machines), 0);
    }
  }

  get isRunning(): boolean {
    return this.#readCounts.values().some((count) => count > 0);
  }

  step(): void {
    if (this.#failure !== undefined) throw this.#failure;
    for (const { node } of this.#cluster.up) this.#countReadsOf(node!);
    for (const [reader, count] of this.#readCounts) {
      reader.step();
      if (this.#cluster.isHealthy) continue;
      if (this.#random.chance(CHANCE.fault)) this.#disturb(reader);
      if (count < READS_PER_CLIENT && this.#random.chance(CHANCE.read)) void this.#get(reader);
    }
  }

  #countReadsOf(node: Node): void {
    const { count } = node.member.group.witnessed;
    for (let seen = this.#counted.get(node) ?? 0; seen < count; seen++) this.#history.count("witness read");
    this.#counted.set(node, count);
  }

  #disturb(reader: SocketClient): void {
    const [random, { machines, clock }] = [this.#random, this.#cluster];
    const machine = random.pick(machines);
    const link = reader.link(machine);
    const faults: ((isOn: boolean) => unknown)[] = [
      (isOn) => link.isHeld = isOn,
      (isOn) => link.delayMs = isOn ? random.pick([5, 20, 200]) : 0,
      (isOn) => reader.life.isPaused = isOn,
      (isOn) => reader.redirect(machine, isOn ? random.pick(machines) : undefined),
    ];
    const set = random.pick(faults);
    set(true);
    clock.after(random.integer(20, 1_500), () => set(false));
  }

  async #get(reader: SocketClient): Promise<void> {
    const history = this.#history;
    const [database, key] = [this.#random.pick(DATABASES), `k${this.#random.integer(1, this.#plan.keys)}`];
    const askedAt = history.tick();
    this.#readCounts.set(reader, this.#readCounts.get(reader)! + 1);
    try {
      const db = reader.client.database(database);
      const { rows, index } = await db.query<{ value: number }>(GET, [key], { timeoutMs: TIMEOUT_MS });
      history.noteGet({ database, key, askedAt, value: rows[0]?.value, index });
      history.count("client get ok");
    } catch (error) {
      if (isWalraftError(error) && error.retry !== "never") history.count(`client get ${error.code}`);
      else this.#failure ??= new Error(`A client received an unexpected error: ${error}`, { cause: error });
    }
    this.#readCounts.set(reader, this.#readCounts.get(reader)! - 1);
  }
}
