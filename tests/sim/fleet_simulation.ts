/** Moves databases between the clusters of a fleet, under load and faults. README.md lists the checks. */
import { NodeError } from "../../core/base/errors.ts";
import type { Milliseconds } from "../../core/base/ids.ts";
import { crc32 } from "../../core/codec/crc32.ts";
import { FleetStore } from "../../core/group/fleet/fleet_store.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import type { SimDisk } from "../support/sim_disk.ts";
import { Faults, isExpected } from "./faults.ts";
import { codeOf, FLEET_DATABASES, FleetClients } from "./fleet_clients.ts";
import { type Machine, SimCluster } from "./sim_cluster.ts";
import type { OnNote } from "./simulation.ts";
import { drawFleetPlan, type Plan } from "./swarm.ts";

export interface FleetReport {
  readonly steps: number;
  /** A checksum of all events, in order. */
  readonly trace: number;
  readonly counts: Readonly<Record<string, number>>;
}

/** Two simulated minutes. */
const LIVE_STEPS_MAX = 24_000;
const MOVE_CHANCE = 0.1;
const RIVAL_CHANCE = 0.002;

export function fleetPlanOf(seed: number): Plan {
  return drawFleetPlan(new SeededRandom(seed).fork());
}

/** @throws Error that describes the violated guarantee */
export function simulateFleet(
  seed: number,
  onNote: OnNote = () => {},
  plan = fleetPlanOf(seed),
): Promise<FleetReport> {
  return new FleetSimulation(seed, plan, onNote).run();
}

/** Runs the seeds in order, and returns how often each event occurred. */
export async function simulateFleets(seeds: Iterable<number>): Promise<ReadonlyMap<string, number>> {
  const total = new Map<string, number>();
  for (const seed of seeds) {
    const { counts } = await simulateFleet(seed).catch((cause) => {
      throw new Error(`Seed ${seed}; replay it with: deno task sim --fleet --seed ${seed}`, { cause });
    });
    for (const [name, count] of Object.entries(counts)) total.set(name, (total.get(name) ?? 0) + count);
  }
  return total;
}

/** The disks of one cluster at some time during the faults. */
interface Image {
  readonly cluster: string;
  readonly disks: readonly SimDisk[];
  /** The highest log index in the image. */
  readonly index: number;
}

class FleetSimulation {
  readonly #plan: Plan;
  readonly #random: SeededRandom;
  readonly #onNote: OnNote;
  readonly #clusters = new Map<string, SimCluster>();
  readonly #founder: SimCluster;
  readonly #faults = new Map<string, Faults>();
  readonly #clients: FleetClients;
  readonly #counts: Record<string, number> = {};
  /** When each stopped machine restarts, and the `life` of those that are starting. */
  readonly #bootAtMs = new Map<Machine, Milliseconds>();
  readonly #booting = new Map<Machine, number>();
  readonly #running = { operations: 0, moves: 0 };
  readonly #movers = new Set<{ readonly name: string }>();
  #violation: unknown;
  #steps = 0;
  #trace = 0;

  constructor(seed: number, plan: Plan, onNote: OnNote) {
    const random = this.#random = new SeededRandom(seed);
    this.#plan = plan;
    this.#onNote = onNote;
    // `fleetPlanOf` used the first fork.
    random.fork();
    this.#founder = new SimCluster(random.fork(), plan);
    for (const name of ["a", "b", "c"].slice(0, plan.clusters)) {
      const cluster = name === "a" ? this.#founder : new SimCluster(random.fork(), plan, this.#founder.store);
      cluster.name = name;
      if (plan.hasExecutorTrouble) cluster.executorTrouble = random.fork();
      cluster.onEvent = (slot, event, facts) => {
        if (event === "database_moved" && facts.owner === name) this.#count("arrival");
        if (event === "fleet_copy_running") this.#violation ??= new Error(`Cluster ${name} reported a copy`);
        this.#note(`${name}${slot}: ${event} ${JSON.stringify(facts)}`);
      };
      this.#clusters.set(name, cluster);
      const faults = new Faults(cluster, random.fork(), plan, (_, action) => void action.catch(() => {}));
      faults.onFault = (fault, slot) => this.#count(fault, `${name}${slot}: fault `);
      this.#faults.set(name, faults);
    }
    this.#founder.store.onPut = (object, _, slot, name) => this.#note(`${name}${slot}: put ${object}`);
    this.#clients = new FleetClients(this.#clusters, random.fork(), (what) => this.#count(what));
  }

  async run(): Promise<FleetReport> {
    try {
      await this.#start();
      const image = await this.#injectFaults();
      await this.#heal();
      await this.#checkOwners();
      await this.#restore(image);
    } finally {
      for (const cluster of this.#clusters.values()) await cluster.stopAll();
    }
    return { steps: this.#steps, trace: this.#trace, counts: this.#counts };
  }

  /** The founder has a database before the fleet exists. */
  async #start(): Promise<void> {
    const clients = this.#clients;
    const [first, ...others] = FLEET_DATABASES;
    const joined: string[] = [];
    const refresh = () => Promise.all(joined.map((each) => clients.steps(each)("refresh", {})));
    for (const [name, cluster] of this.#clusters) {
      for (let count = 0; count < this.#plan.machines; count++) {
        await this.#finish("start", this.#boot(cluster, cluster.addMachine()));
      }
      await this.#until("start", () => cluster.isWhole && this.#isReady);
      const [run, request] = [clients.steps(name), { cluster: name, urls: [`http://${name}`] }];
      const join = async (): Promise<void> => {
        if (cluster === this.#founder) {
          await clients.create(name, first!);
          while ((await run("found", request)).left > 0);
          return;
        }
        await run("join", request);
        await refresh();
        await run("admit", {});
        await refresh();
      };
      await this.#finish("join", join());
      joined.push(name);
      await this.#until("be ready", () => this.#isReady && cluster.isWhole);
    }
    for (const name of others) await this.#finish("create", clients.create(this.#random.pick(joined), name));
  }

  async #injectFaults(): Promise<Image> {
    const [plan, random, clients] = [this.#plan, this.#random, this.#clients];
    for (const cluster of this.#clusters.values()) cluster.isHealthy = false;
    clients.areMoversFlaky = true;
    // Random faults rarely fall within the few steps in which the owner changes.
    clients.onStep = (cluster, step) => {
      const isCritical = step === "seal" || step === "arrive";
      if (isCritical && random.chance((plan.interruptChance ?? 0) / 2)) {
        this.#faults.get(cluster)!.interruptLeader();
      }
    };
    const imageStep = random.integer(0, plan.steps - 1);
    let image: Image | undefined;
    for (let step = 0; step < plan.steps; step++) {
      for (const faults of this.#faults.values()) faults.step();
      if (this.#running.operations < plan.concurrency && random.chance(plan.operationChance)) {
        this.#launch("operations", clients.operate());
      }
      const mover = { name: random.pick(FLEET_DATABASES) };
      // Two movers of one database usually defeat each other, so that is rare.
      if (
        random.chance(
          this.#movers.values().some(({ name }) => name === mover.name) ? RIVAL_CHANCE : MOVE_CHANCE,
        )
      ) {
        this.#movers.add(mover);
        this.#launch("moves", clients.move(mover.name).finally(() => this.#movers.delete(mover)));
      }
      if (step === imageStep) image = this.#takeImage();
      await this.#step();
    }
    return image!;
  }

  #launch(kind: "operations" | "moves", work: Promise<void>): void {
    this.#running[kind]++;
    work.catch((error) => this.#violation ??= error).finally(() => this.#running[kind]--);
  }

  #takeImage(): Image {
    const [name, { machines }] = this.#random.pick([...this.#clusters]);
    const indexes = machines.map(({ node }) => node?.member.group.options.log.lastIndex() ?? Infinity);
    const index = indexes.reduce((highest, each) => Math.max(highest, each));
    return { cluster: name, disks: machines.map(({ disk }) => disk.clone(this.#random.word())), index };
  }

  async #heal(): Promise<void> {
    this.#clients.areMoversFlaky = false;
    await this.#until("finish all requests", () => {
      for (const faults of this.#faults.values()) faults.healAll();
      return this.#running.operations + this.#running.moves === 0;
    });
    await this.#until("be ready again", () => this.#isReady);
    // No mover is left to do this.
    await this.#until(
      "resolve its moves",
      () =>
        this.#machines.every(({ node }) =>
          node?.member.group.options.store.placements.mayBePending.size === 0
        ),
    );
  }

  /** Exactly the cluster that the store names serves each database, with every acknowledged write. */
  async #checkOwners(): Promise<void> {
    for (const database of FLEET_DATABASES) {
      const { cluster: owner } = (await this.#records(database)).at(-1)!;
      for (const name of this.#clusters.keys()) {
        const outcome = await this.#outcome(() => this.#clients.read(database, name));
        if (outcome !== (name === owner ? "ok" : "database_moved")) {
          throw new Error(
            `Cluster ${owner} owns ${database}, but a read in cluster ${name} ended with ${outcome}`,
          );
        }
      }
      const outcome = await this.#outcome(() => this.#clients.requireIntact(database));
      if (outcome !== "ok") throw new Error(`The integrity check of ${database} ended with ${outcome}`);
    }
  }

  /** An old image has lost writes. But it must not revive a database that has left, or left and returned. */
  async #restore({ cluster: name, disks, index }: Image): Promise<void> {
    const cluster = this.#clusters.get(name)!;
    cluster.forgetPromises();
    for (const [at, machine] of cluster.machines.entries()) {
      cluster.kill(machine);
      machine.disk = disks[at]!;
    }
    await this.#until("start from old disks", () => this.#isReady);
    for (const database of FLEET_DATABASES) {
      const statements = [{ sql: "DELETE FROM ballast", parameters: [] }];
      const request = {
        database,
        kind: "execute",
        statements,
        timeoutMs: 3_000,
        format: "json",
        rowShape: "arrays",
      } as const;
      const outcome = await this.#outcome(() => this.#clients.ask(name, (service) => service.write(request)));
      const records = await this.#records(database);
      const arrivalIndex = records.findLast(({ arrival }) => arrival !== undefined)?.arrival?.index ?? 0;
      // The image may or may not have an arrival that was in progress.
      const allowed = records.at(-1)!.cluster !== name
        ? ["database_moved"]
        : arrivalIndex === 0
        ? ["ok"]
        : ["data_damaged", ...arrivalIndex < index ? ["ok"] : []];
      if (!allowed.includes(outcome)) {
        throw new Error(`A write to ${database} on old disks ended with ${outcome}`);
      }
      this.#count(`old image ${outcome}`);
    }
  }

  /** Retries a request on the healthy fleet while it fails for a passing reason, such as a lock of a lost client. */
  async #outcome(request: () => Promise<unknown>): Promise<string> {
    for (let attempt = 1;; attempt++) {
      const outcome = await this.#finish(
        "respond",
        request().then(
          () => "ok",
          (error) => error instanceof NodeError && error.code === "data_damaged" ? error.code : codeOf(error),
        ),
      );
      if (["ok", "database_moved", "data_damaged"].includes(outcome) || attempt === 20) return outcome;
      const untilStep = this.#steps + 100;
      await this.#until("wait", () => this.#steps >= untilStep);
    }
  }

  #records(database: string) {
    return new FleetStore(this.#founder.store.memory, this.#founder.clock).recordsFrom(database, 0);
  }

  get #machines(): Machine[] {
    return [...this.#clusters.values()].flatMap(({ machines }) => machines);
  }

  get #isReady(): boolean {
    return this.#machines.every(({ isUp, node }) => isUp && node?.isReady() === true);
  }

  /** Advances all clusters by one step, and restarts stopped machines. */
  async #step(): Promise<void> {
    this.#steps++;
    for (const cluster of this.#clusters.values()) {
      for (const machine of cluster.machines) this.#supervise(cluster, machine);
      await cluster.step();
    }
    this.#clients.connections.step();
    if (this.#violation !== undefined) throw this.#violation;
  }

  #supervise(cluster: SimCluster, machine: Machine): void {
    const { fatal, disk } = machine;
    if (fatal !== undefined && !disk.isDown && !isExpected(fatal, this.#plan)) {
      throw new Error(`Machine ${cluster.name}${machine.slot} exited unexpectedly: ${fatal.message}`, {
        cause: fatal,
      });
    }
    if (fatal !== undefined || disk.isDown) {
      cluster.kill(machine);
      machine.fatal = undefined;
    }
    if (machine.isUp || this.#booting.get(machine) === machine.life) return;
    const nowMs = cluster.clock.nowMs();
    const atMs = this.#bootAtMs.getOrInsertComputed(
      machine,
      () => nowMs + this.#random.integer(0, this.#plan.downMsMax),
    );
    if (atMs <= nowMs) void this.#boot(cluster, machine);
  }

  #boot(cluster: SimCluster, machine: Machine): Promise<void> {
    this.#bootAtMs.delete(machine);
    this.#booting.set(machine, machine.life + 1);
    return cluster.boot(machine);
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    for (let step = 0; !isDone(); step++) {
      if (step === LIVE_STEPS_MAX) throw new Error(`The fleet failed to ${what}`);
      await this.#step();
    }
  }

  async #finish<T>(what: string, work: Promise<T>): Promise<T> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => isDone = true);
    await this.#until(what, () => isDone);
    return await work;
  }

  #count(what: string, prefix = ""): void {
    this.#counts[what] = (this.#counts[what] ?? 0) + 1;
    this.#note(prefix + what);
  }

  #note(what: string): void {
    const atMs = this.#founder.clock.nowMs();
    this.#trace = crc32(new TextEncoder().encode(`${atMs} ${what}`), this.#trace);
    this.#onNote(atMs, what);
  }
}
