/**
 * Copies the disks of a running cluster and starts the copy with the same archive. Both clusters then write,
 * crash and restart while the object store suffers faults. In the end, an operator chooses which cluster to
 * keep.
 */
import { Buffer } from "node:buffer";
import type { Milliseconds } from "../../core/base/ids.ts";
import type { Node } from "../../core/node/node.ts";
import type { ArchiveStatus } from "../../core/service/cluster.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { restored } from "./check_archive.ts";
import { HistoriesChecker } from "./check_histories.ts";
import { Clients } from "./clients.ts";
import { LogModel, sumsOfFile } from "./log_model.ts";
import { type Machine, SimCluster, STEP_MS } from "./sim_cluster.ts";
import { STORE_FAULTS } from "./sim_store.ts";
import type { OnNote } from "./simulation.ts";
import { drawArchive, drawPlan } from "./swarm.ts";

const DATABASES = ["a", "b"] as const;
const TABLE = "CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, value)";
/**
 * A healthy cluster must finish any task within a minute of simulated time. The same limit applies to
 * reporting a conflict.
 */
const WAIT_MS_MAX: Milliseconds = 60_000;
const PAST_READS = 6;

interface Side {
  readonly name: string;
  readonly cluster: SimCluster;
  readonly model: LogModel;
  /** The restart time of each stopped machine, or Infinity while the machine is starting. */
  readonly bootAtMs: Map<Machine, Milliseconds>;
  isStopped: boolean;
}

/**
 * Simulates a cluster and its copy for one seed.
 * @returns the number of steps and the names of the situations that occurred, such as "copy wrote first"
 * @throws Error that describes the violated guarantee
 */
export function simulateClone(
  seed: number,
  onNote: OnNote = () => {},
): Promise<{ steps: number; reached: string[] }> {
  return new CloneSimulation(seed, onNote).run();
}

/**
 * Runs `simulateClone` for each seed.
 * @returns the names of the situations that occurred in at least one run
 * @throws Error that names the failing seed
 */
export async function simulateClones(seeds: readonly number[]): Promise<ReadonlySet<string>> {
  const reached = new Set<string>();
  for (const seed of seeds) {
    const report = await simulateClone(seed).catch((cause) => {
      throw new Error(`Seed ${seed}; replay it with: deno task sim --clone --seed ${seed}`, { cause });
    });
    for (const name of report.reached) reached.add(name);
  }
  return reached;
}

class CloneSimulation {
  readonly #random: SeededRandom;
  readonly #onNote: OnNote;
  readonly #original: Side;
  readonly #sides: Side[];
  /** The history of the copied cluster. It matches the original cluster's history up to the time of the copy. */
  readonly #copyModel = new LogModel();
  readonly #clients = new Clients();
  readonly #checker = new HistoriesChecker();
  readonly #machineCount: number;
  readonly #faultChance: number;
  readonly #reached = new Set<string>();
  /** The clusters that have changed the store since this set was last cleared. */
  readonly #writers = new Set<string>();
  #steps = 0;

  constructor(seed: number, onNote: OnNote) {
    const random = this.#random = new SeededRandom(seed);
    this.#onNote = onNote;
    this.#machineCount = random.pick([1, 3]);
    this.#faultChance = random.pick([0, 0.002, 0.01]);
    const plan = { ...drawPlan(random.fork()), archive: drawArchive(random) };
    // No history is retained locally, so every point-in-time read uses the archive.
    const cluster = new SimCluster(random.fork(), { ...plan, tuning: { ...plan.tuning, retainMs: 0 } });
    this.#original = this.#side("original", cluster, new LogModel());
    this.#sides = [this.#original];
    cluster.store.onPut = (name, bytes, _slot, writer) => {
      this.#note(`${writer}: put ${name}`);
      this.#writers.add(writer);
      this.#checker.onPut(name, bytes, writer === "original" ? this.#original.model : this.#copyModel);
    };
    cluster.store.onRemove = (names, _slot, writer) => {
      if (names.length === 0) return;
      this.#note(`${writer}: remove ${names.join(" ")}`);
      this.#writers.add(writer);
      this.#checker.onRemove(names);
    };
  }

  async run(): Promise<{ steps: number; reached: string[] }> {
    try {
      await this.#start();
      await this.#work(this.#random.integer(0, 400));
      const copy = await this.#diverge();
      this.#original.cluster.store.faults.clear();
      for (const side of this.#sides) side.isStopped = false;
      for (const side of this.#sides) await this.#writeEverywhere(side);
      await this.#until(
        "report the conflict",
        async () => await this.#hasConflict(this.#original) || await this.#hasConflict(copy),
      );
      await this.#keep(this.#random.pick(this.#sides));
      this.#checker.check();
    } finally {
      for (const { cluster } of this.#sides) await cluster.stopAll();
    }
    return { steps: this.#steps, reached: [...this.#reached] };
  }

  #side(name: string, cluster: SimCluster, model: LogModel): Side {
    cluster.name = name;
    cluster.onEvent = (slot, event, facts) =>
      this.#note(`${name} ${slot}: ${event} ${JSON.stringify(facts)}`);
    return { name, cluster, model, bootAtMs: new Map(), isStopped: false };
  }

  async #start(): Promise<void> {
    const { cluster } = this.#original;
    for (let i = 0; i < this.#machineCount; i++) {
      const machine = cluster.addMachine();
      await this.#until("start", () => Promise.resolve(machine.node?.isReady() === true));
    }
    await this.#writeEverywhere(this.#original);
    await this.#untilArchived(this.#original);
  }

  async #diverge(): Promise<Side> {
    const random = this.#random;
    const original = this.#original;
    const copy = this.#side("copy", original.cluster.clone(random.fork()), this.#copyModel);
    // A cloned virtual machine has the same identity as the original.
    const isIdentical = random.chance(0.3);
    copy.cluster.hostPrefix = isIdentical ? original.cluster.hostPrefix : "staging";
    copy.isStopped = true;
    this.#sides.push(copy);
    this.#note(`copied, ${isIdentical ? "with the same identity" : "to other hosts"}`);
    await this.#work(random.pick([0, 0, 200]));
    const isRestarted = random.chance(0.4);
    if (isRestarted) this.#stop(original);
    copy.isStopped = false;
    this.#writers.clear();
    await this.#work(random.integer(100, 600));
    if (isRestarted && this.#writers.has("copy")) this.#reached.add("copy wrote first");
    original.isStopped = false;
    await this.#work(random.integer(100, 600));
    if (!isIdentical && !isRestarted && this.#faultChance === 0) {
      if (this.#writers.has("copy")) {
        throw new Error("The copy changed the archive while the original was running");
      }
      if (await this.#hasConflict(original)) throw new Error("The copy stopped the original from archiving");
      this.#reached.add("copy kept out");
    }
    return copy;
  }

  /** Follows the advice in the conflict message, then checks the archive and point-in-time reads. */
  async #keep(side: Side): Promise<void> {
    const other = this.#sides.find((each) => each !== side)!;
    this.#note(`keep the ${side.name}`);
    this.#stop(other);
    // Requests that were in flight still arrive.
    await this.#pass(1_000);
    await this.#writeEverywhere(side);
    await this.#until(
      "archive or report the conflict",
      async () => await this.#hasConflict(side) || await this.#isArchived(side),
    );
    if (await this.#hasConflict(side)) {
      await this.#ask(side, "take the archive over", (node) => node.takeOverArchive(undefined));
      this.#reached.add(`${side.name} took over`);
    }
    await this.#writeEverywhere(side);
    await this.#untilArchived(side);
    this.#writers.clear();
    other.isStopped = false;
    await this.#writeEverywhere(other);
    await this.#until("report the conflict again", () => this.#hasConflict(other));
    if (this.#writers.has(other.name)) {
      throw new Error(`The ${other.name} changed the archive after it had lost it`);
    }
    for (let i = 0; i < PAST_READS; i++) await this.#readPast(this.#random.pick(this.#sides), side);
  }

  /** Checks a point-in-time read. The result must come from the history of the cluster that served the read. */
  async #readPast(side: Side, kept: Side): Promise<void> {
    const { clock } = side.cluster;
    const database = this.#random.pick(DATABASES);
    const asOf = { wallMs: clock.wallMs() - this.#random.integer(0, clock.nowMs()) };
    const state = await this.#ask(side, "read the past", async (node) => {
      try {
        const { index, chunks } = await node.backup(database, 10_000, "linearizable", asOf);
        const bytes = new Uint8Array(Buffer.concat(await Array.fromAsync(chunks, (chunk) => chunk.slice())));
        return { index, bytes };
      } catch (error) {
        if (["view_expired", "database_not_found"].includes((error as { code: string }).code)) {
          return undefined;
        }
        throw error;
      }
    });
    if (state === undefined) return;
    side.model.assertPages(
      database,
      state.index,
      sumsOfFile(state.bytes),
      `The ${side.name}'s backup as of ${asOf.wallMs}`,
    );
    this.#reached.add(side === kept ? "past of the kept cluster" : "past of the other cluster");
  }

  /** Runs random writes and injects random faults. */
  async #work(steps: number): Promise<void> {
    const random = this.#random;
    const { faults } = this.#original.cluster.store;
    for (let i = 0; i < steps; i++) {
      for (const { cluster, name } of this.#sides) {
        const machine = random.pick(cluster.machines);
        if (machine.isUp && random.chance(this.#faultChance)) {
          this.#note(`${name} ${machine.slot}: crash`);
          cluster.kill(machine);
        }
        if (random.chance(0.05)) {
          this.#clients.write(machine, random.pick(DATABASES), this.#change(name)).catch(() => {});
        }
      }
      if (random.chance(this.#faultChance)) faults.add(random.pick(STORE_FAULTS));
      if (random.chance(0.01)) faults.clear();
      await this.#step();
    }
  }

  /**
   * Returns SQL that changes one of a few pages. The two clusters thus end up with different versions of the
   * same pages, so the checks can detect a restore that mixes their histories.
   */
  #change(name: string): string[] {
    const value = `printf('%.*c', ${this.#random.integer(1, 3_000)}, '${name[0]}')`;
    return [TABLE, `REPLACE INTO t VALUES (${this.#random.integer(1, 20)}, ${value})`];
  }

  async #writeEverywhere(side: Side): Promise<void> {
    for (const database of DATABASES) {
      await this.#ask(
        side,
        "accept a write",
        (_, machine) => this.#clients.write(machine, database, this.#change(side.name)),
      );
    }
  }

  async #hasConflict(side: Side): Promise<boolean> {
    return (await this.#status(side))?.hasConflict === true;
  }

  async #status(side: Side): Promise<ArchiveStatus | undefined> {
    return (await this.#ask(side, "report its status", (node) => node.cluster())).archive;
  }

  async #isArchived({ cluster, model }: Side): Promise<boolean> {
    for (const database of DATABASES) {
      const sums = await restored(cluster.store.memory, { database, into: "db" }).catch(() => undefined);
      if (String(sums) !== String(model.stateAt(database, Infinity)?.sums)) return false;
    }
    return true;
  }

  #untilArchived(side: Side): Promise<void> {
    return this.#until(
      `archive the ${side.name}`,
      async () => await this.#isArchived(side) && (await this.#status(side))?.problem === undefined,
    );
  }

  /** Retries a request on the leader until it succeeds. */
  async #ask<T>(side: Side, what: string, request: (node: Node, machine: Machine) => Promise<T>): Promise<T> {
    let outcome: { value: T } | undefined;
    let failure: unknown = "there is no leader";
    let isPending = false;
    for (let passedMs = 0; outcome === undefined; passedMs += STEP_MS) {
      if (passedMs > WAIT_MS_MAX) {
        throw new Error(`The ${side.name} failed to ${what}: ${failure}`, { cause: failure });
      }
      const [machine] = side.cluster.leaders;
      if (machine !== undefined && !isPending) {
        isPending = true;
        this.#clients.ask(machine, (node) => request(node, machine))
          .then((value) => outcome = { value }, (error) => failure = error).finally(() => isPending = false);
      }
      await this.#step();
    }
    return outcome.value;
  }

  async #until(what: string, condition: () => Promise<boolean>): Promise<void> {
    const untilMs = this.#original.cluster.clock.nowMs() + WAIT_MS_MAX;
    while (!await condition()) {
      if (this.#original.cluster.clock.nowMs() > untilMs) throw new Error(`The clusters failed to ${what}`);
      await this.#pass(100);
    }
  }

  #stop(side: Side): void {
    this.#note(`${side.name}: stopped`);
    side.isStopped = true;
    side.bootAtMs.clear();
    for (const machine of side.cluster.machines) side.cluster.kill(machine);
  }

  async #pass(ms: Milliseconds): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS) await this.#step();
  }

  async #step(): Promise<void> {
    this.#steps++;
    this.#clients.step();
    for (const side of this.#sides) {
      if (!side.isStopped) this.#bootMachines(side);
      await side.cluster.step();
      side.model.follow(side.cluster.machines);
    }
    if (this.#sides.length === 1) this.#copyModel.follow(this.#original.cluster.machines);
  }

  #bootMachines({ name, cluster, bootAtMs }: Side): void {
    const nowMs = cluster.clock.nowMs();
    for (const machine of cluster.machines) {
      if (machine.fatal !== undefined) {
        throw new Error(`Machine ${machine.slot} of the ${name} failed`, { cause: machine.fatal });
      }
      if (machine.isUp) continue;
      const atMs = bootAtMs.get(machine) ?? nowMs + this.#random.integer(0, 300);
      bootAtMs.set(machine, atMs <= nowMs ? Infinity : atMs);
      if (atMs <= nowMs) void cluster.boot(machine).then(() => bootAtMs.delete(machine));
    }
  }

  #note(what: string): void {
    this.#onNote(this.#original.cluster.clock.nowMs(), what);
  }
}
