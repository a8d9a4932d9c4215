/** A simulated cluster without random faults, on which a test plays one sequence of events. */
import { ok } from "node:assert/strict";
import type { Milliseconds } from "../../core/base/ids.ts";
import { isWalraftError } from "../../net/client/walraft_error.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { checkRegister } from "./check_register.ts";
import { Clients } from "./clients.ts";
import { History } from "./history.ts";
import { type Machine, SimCluster, STEP_MS } from "./sim_cluster.ts";
import { simulateDate, SocketClient } from "./socket_client.ts";
import { drawWitnessPlan } from "./swarm.ts";

export const DATABASE = "main";
/** Each key is a table with one row. The second one does not exist at first. */
const KEYS = ["early", "late"] as const;
type Key = typeof KEYS[number];
const WAIT_MS_MAX = 60_000;
/** A delay that makes a node too distant to be chosen as the witness. */
export const DISTANT_MS = 100;

interface SceneOptions {
  readonly size?: number;
  readonly leaseMs?: Milliseconds;
}

export class WitnessScene {
  readonly cluster: SimCluster;
  readonly clients = new Clients();
  readonly #history = new History();
  readonly #readers: SocketClient[] = [];

  constructor(leaseMs: Milliseconds) {
    const random = new SeededRandom(1);
    const tuning = { logBytesMax: 2 * 1024 * 1024 };
    this.cluster = new SimCluster(random, {
      ...drawWitnessPlan(random.fork()),
      leaseMs,
      hasEqualLeases: true,
      tuning,
    });
  }

  /** Plays a scene, and then checks that its gets and puts are linearizable. */
  static async play(
    script: (scene: WitnessScene) => Promise<void>,
    { size = 3, leaseMs = 0 }: SceneOptions = {},
  ): Promise<void> {
    const scene = new WitnessScene(leaseMs);
    using _ = simulateDate(scene.cluster);
    try {
      await scene.growTo(size);
      await scene.finish(scene.put("early"));
      await script(scene);
    } finally {
      for (const { life } of scene.#readers) life.isOver = true;
      await scene.cluster.stopAll();
    }
    for (const key of KEYS) checkRegister(scene.#history, DATABASE, key);
  }

  /** The leader with the highest term. */
  get leader(): Machine {
    return this.cluster.leaders[0]!;
  }

  get followers(): [Machine, Machine, ...Machine[]] {
    return this.cluster.machines.filter((machine) => machine !== this.leader) as [Machine, Machine];
  }

  /** The number of reads that the leader has left to a witness. */
  get witnessedCount(): number {
    return this.leader.node!.member.group.witnessed.count;
  }

  async growTo(size: number): Promise<void> {
    while (this.cluster.machines.length < size) {
      const machine = this.cluster.addMachine();
      void this.cluster.boot(machine);
      await this.until(() => machine.node?.isReady() === true && this.cluster.isWhole);
    }
    await this.pass(100);
  }

  /** Returns a client that knows only the present leader at first. */
  connect(options?: ConstructorParameters<typeof SocketClient>[2]): SocketClient {
    const reader = new SocketClient(this.cluster, [this.leader], options);
    this.#readers.push(reader);
    return reader;
  }

  /** Reads until the client uses the witness. */
  async withWitness(
    reader: SocketClient = this.connect(),
    witness: Machine = this.followers[0],
  ): Promise<SocketClient> {
    for (const other of this.followers) reader.link(other).delayMs = other === witness ? 0 : DISTANT_MS;
    const before = this.witnessedCount;
    for (let count = 0; this.witnessedCount === before; count++) {
      ok(count < 500, "The client uses no witness");
      await this.finish(this.ping(reader));
    }
    await this.pass(4 * DISTANT_MS);
    for (const other of this.followers) reader.link(other).delayMs = 0;
    return reader;
  }

  /** Cuts off and pauses a minority with the leader, which therefore never notices that the others elect a successor. */
  async depose(minority: readonly Machine[] = [this.leader], beforeElection = () => {}): Promise<void> {
    this.strand(minority);
    beforeElection();
    await this.until(() => !minority.includes(this.leader));
  }

  strand(minority: readonly Machine[]): void {
    const others = this.cluster.machines.filter((machine) => !minority.includes(machine));
    this.cluster.network.partition(idsOf(minority), idsOf(others));
    for (const machine of minority) machine.isPaused = true;
  }

  /** Gives a call time to return a wrong outcome, and then ends all faults, so that it can return the right one. */
  async finishAfterHealing<T>(call: Promise<T>): Promise<T> {
    call.catch(() => {});
    await this.pass(200);
    const { machines, network } = this.cluster;
    network.partition(idsOf(machines), idsOf(machines), false);
    for (const machine of machines) {
      Object.assign(machine, { isPaused: false, mood: "fast" });
      for (const other of machines) network.link(machine.memberId, other.memberId).drop = () => false;
      for (const reader of this.#readers) reader.link(machine).isHeld = reader.life.isPaused = false;
    }
    return await this.finish(call);
  }

  /** Sends a read that is not recorded. */
  ping({ client }: SocketClient): Promise<unknown> {
    return client.database(DATABASE).query("SELECT 1");
  }

  async put(key: Key): Promise<void> {
    const history = this.#history;
    const write = history.ask({ database: DATABASE, kind: "put", key, value: history.nextValue() });
    const { index } = await this.clients.write(this.leader, DATABASE, [
      `CREATE TABLE IF NOT EXISTS ${key} (id INTEGER PRIMARY KEY, value)`,
      `REPLACE INTO ${key} VALUES (1, ${write.value})`,
    ]);
    history.answer(write, "ok", index);
  }

  /** A missing table counts as a key without a value. */
  async get({ client }: SocketClient, key: Key): Promise<void> {
    const get = { database: DATABASE, key, askedAt: this.#history.tick() };
    try {
      const { rows, index } = await client.database(DATABASE).query<{ value: number }>(
        `SELECT value FROM ${key}`,
      );
      this.#history.noteGet({ ...get, value: rows[0]!.value, index });
    } catch (error) {
      if (!isWalraftError(error, "sql_error") || !error.message.includes("no such table")) throw error;
      this.#history.noteGet({ ...get, value: undefined, index: 0 });
    }
  }

  async finish<T>(call: Promise<T>): Promise<T> {
    let isDone = false;
    call.catch(() => {}).finally(() => isDone = true);
    await this.until(() => isDone);
    return await call;
  }

  async pass(ms: Milliseconds): Promise<void> {
    const endMs = this.cluster.clock.nowMs() + ms;
    await this.until(() => this.cluster.clock.nowMs() >= endMs);
  }

  async until(isDone: () => boolean): Promise<void> {
    for (let ms = 0; !isDone(); ms += STEP_MS) {
      ok(ms < WAIT_MS_MAX, `The scene is stuck at ${isDone}`);
      this.clients.step();
      for (const reader of this.#readers) reader.step();
      await this.cluster.step();
    }
  }
}

function idsOf(machines: readonly Machine[]): number[] {
  return machines.map(({ memberId }) => memberId);
}
