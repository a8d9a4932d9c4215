/** Moves databases between the clusters of a fleet, under load and faults. README.md lists the checks. */
import { SeededRandom } from "../support/seeded_random.ts";
import { Faults } from "./faults.ts";
import { FLEET_DATABASES, FleetClients, NEW_DATABASES } from "./fleet_clients.ts";
import { FleetDisasters, type Image } from "./fleet_disasters.ts";
import { FleetOperator } from "./fleet_operator.ts";
import { SimFleet, TIMEOUT_MS } from "./sim_fleet.ts";
import type { OnNote } from "./simulation.ts";
import { drawFleetPlan, type Plan } from "./swarm.ts";

export interface FleetReport {
  readonly steps: number;
  /** A checksum of all events, in order. */
  readonly trace: number;
  readonly counts: Readonly<Record<string, number>>;
}

const MOVE_CHANCE = 0.1;
const RIVAL_CHANCE = 0.002;
/** The probability that a repair begins in a step, once the store has gone back. */
const REPAIR_CHANCE = 0.004;
/** A request that its sender has given up reaches the store within this time. */
const STORE_DELAY_MS_MAX = 1_000;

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

class FleetSimulation {
  readonly #fleet: SimFleet;
  readonly #clients: FleetClients;
  readonly #operator: FleetOperator;
  readonly #disasters: FleetDisasters;
  readonly #faults = new Map<string, Faults>();
  readonly #movers = new Set<{ readonly name: string }>();
  #operationCount = 0;
  /** The cluster that is finally replaced or started from old disks, and the images of its disks. */
  #victim = "";
  readonly #images: Image[] = [];
  #isStoreDamaged = false;

  constructor(seed: number, plan: Plan, onNote: OnNote) {
    const random = new SeededRandom(seed);
    // `fleetPlanOf` used the first fork.
    random.fork();
    const fleet = this.#fleet = new SimFleet(plan, random, onNote);
    this.#clients = new FleetClients(fleet);
    this.#operator = new FleetOperator(fleet);
    this.#disasters = new FleetDisasters(fleet, this.#clients, this.#operator);
  }

  async run(): Promise<FleetReport> {
    const fleet = this.#fleet;
    const { accident, ending } = fleet.plan.fleet ?? {};
    try {
      await this.#start();
      await this.#injectFaults();
      await this.#heal();
      if (accident === "loses_objects") {
        await this.#disasters.loseObjects();
        await this.#repair();
      }
      await this.#checkOwners();
      await this.#checkNames();
      if (ending === "replacement") {
        await this.#disasters.replace(this.#victim).then(() => this.#checkOwners());
      } else await this.#disasters.startFromImages(this.#victim, this.#images);
    } finally {
      for (const cluster of fleet.clusters.values()) await cluster.stopAll();
    }
    return { steps: fleet.steps, trace: fleet.trace, counts: fleet.counts };
  }

  /** The founder has a database before the fleet exists. */
  async #start(): Promise<void> {
    const [fleet, clients, operator] = [this.#fleet, this.#clients, this.#operator];
    const { plan, random } = fleet;
    const [first, ...others] = FLEET_DATABASES;
    for (const name of ["a", "b", "c"].slice(0, plan.clusters)) {
      const joined = fleet.names;
      const refresh = () => Promise.all(joined.map((each) => operator.steps(each)("refresh", {})));
      const cluster = await fleet.start(name);
      const [run, request] = [operator.steps(name), { cluster: name, urls: [`http://${name}`] }];
      const join = async (): Promise<void> => {
        if (joined.length === 0) {
          await clients.create(name, first!);
          while ((await run("found", request)).left > 0);
          return;
        }
        await run("join", request);
        await refresh();
        await run("admit", {});
        await refresh();
      };
      await fleet.finish("join", join());
      await fleet.until("be ready", () => fleet.isReady && cluster.isWhole);
      const faults = new Faults(cluster, random.fork(), plan, (_, action) => void action.catch(() => {}));
      faults.onFault = (fault, slot) => fleet.count(fault, `${name}${slot}: fault `);
      this.#faults.set(name, faults);
    }
    for (const name of others) await fleet.finish("create", clients.create(random.pick(fleet.names), name));
    if (plan.fleet?.hasSpare) await this.#addSpare(random.pick(fleet.names));
    this.#victim = random.pick(fleet.names);
  }

  async #addSpare(name: string): Promise<void> {
    const fleet = this.#fleet;
    const cluster = fleet.clusters.get(name)!;
    const { memberId } = await fleet.addMachine(cluster);
    await fleet.until("add a node", () => fleet.isReady && cluster.isWhole);
    await fleet.succeed(
      "The change of a node to a spare",
      () => fleet.ask(name, (service) => service.changeMember(memberId, { role: "spare" }, TIMEOUT_MS)),
    );
  }

  async #injectFaults(): Promise<void> {
    const [fleet, operator] = [this.#fleet, this.#operator];
    const { plan, random } = fleet;
    for (const cluster of fleet.clusters.values()) cluster.isHealthy = false;
    operator.isFlaky = true;
    // Random faults rarely fall within the few steps in which the owner changes.
    operator.onStep = (cluster, step) => {
      const isCritical = step === "seal" || step === "arrive";
      if (isCritical && random.chance((plan.interruptChance ?? 0) / 2)) {
        this.#faults.get(cluster)!.interruptLeader();
      }
    };
    const { machines } = fleet.clusters.get(this.#victim)!;
    const [anyStep, isMixed] = [
      () => random.integer(0, plan.steps - 1),
      plan.fleet?.ending === "disks_of_different_ages",
    ];
    const [commonStep, accidentStep] = [anyStep(), anyStep()];
    const imageSteps = machines.map(() => isMixed ? anyStep() : commonStep);
    const backupStep = random.integer(0, Math.floor(accidentStep / 4));
    let backup = new Map(fleet.store.memory.objects);
    for (let step = 0; step < plan.steps; step++) {
      for (const faults of this.#faults.values()) faults.step();
      this.#launchWork();
      for (const [at, { disk, node }] of machines.entries()) {
        if (step !== imageSteps[at] || plan.fleet?.ending === "replacement") continue;
        const index = node?.member.group.options.log.lastIndex() ?? Infinity;
        this.#images[at] = { disk: disk.clone(random.word()), index };
      }
      if (step === backupStep) backup = new Map(fleet.store.memory.objects);
      const isDue = plan.fleet?.accident === "goes_back" && step >= accidentStep && !this.#isStoreDamaged;
      if (isDue && this.#disasters.isOutdated(backup)) {
        fleet.store.restore(backup);
        fleet.count("store goes back");
        this.#isStoreDamaged = true;
      }
      await fleet.step();
    }
  }

  #launchWork(): void {
    const fleet = this.#fleet;
    const { plan, random } = fleet;
    if (this.#operationCount < plan.concurrency && random.chance(plan.operationChance)) {
      this.#operationCount++;
      fleet.launch(this.#clients.operate().finally(() => this.#operationCount--));
    }
    const mover = { name: random.pick(FLEET_DATABASES) };
    // Two movers of one database usually defeat each other, so that is rare.
    if (
      random.chance(
        this.#movers.values().some(({ name }) => name === mover.name) ? RIVAL_CHANCE : MOVE_CHANCE,
      )
    ) {
      const forget = (): void => void this.#movers.delete(mover);
      this.#movers.add(mover);
      fleet.launch(this.#operator.move(mover.name, forget).finally(forget));
    }
    if (this.#isStoreDamaged && random.chance(REPAIR_CHANCE)) fleet.launch(this.#operator.tryRepair());
  }

  async #heal(): Promise<void> {
    const fleet = this.#fleet;
    this.#operator.isFlaky = false;
    await fleet.until("finish all requests", () => {
      for (const faults of this.#faults.values()) faults.healAll();
      return fleet.launchedCount === 0;
    });
    await fleet.until("be ready again", () => fleet.isReady);
    if (this.#isStoreDamaged) await fleet.wait(STORE_DELAY_MS_MAX).then(() => this.#repair());
    // No mover is left to do this.
    await fleet.until("resolve its moves", () =>
      fleet.names.every((name) => {
        const store = fleet.leaderOf(name)?.options.store;
        return store?.placements.all(store.publishedIndex).every(({ state }) =>
          state === "here" || state === "away"
        ) &&
          store.publishedIndex === fleet.leaderOf(name)?.options.log.lastIndex();
      }));
  }

  async #repair(): Promise<void> {
    const fleet = this.#fleet;
    await fleet.succeed("The repair", () => this.#operator.repair());
    await fleet.until("be ready after the repair", () => fleet.isReady);
  }

  /** Exactly the cluster that the store names serves each database, with every acknowledged write. */
  async #checkOwners(): Promise<void> {
    const [fleet, clients] = [this.#fleet, this.#clients];
    for (const database of FLEET_DATABASES) {
      const { cluster: owner } = (await this.#disasters.records(database)).at(-1)!;
      for (const name of fleet.names) {
        const outcome = await fleet.outcome(() => clients.read(database, name));
        if (outcome === (name === owner ? "ok" : "database_moved")) continue;
        throw new Error(
          `Cluster ${owner} owns ${database}, but a read in cluster ${name} ended with ${outcome}`,
        );
      }
      await fleet.succeed(`The integrity check of ${database}`, () => clients.requireIntact(database));
    }
  }

  /** Every database has its quota, a new name has one owner, and no cluster doubts the store. */
  async #checkNames(): Promise<void> {
    const [fleet, clients] = [this.#fleet, this.#clients];
    for (const database of FLEET_DATABASES) {
      await fleet.succeed(`The check of the quota of ${database}`, () => clients.checkQuota(database));
    }
    for (const database of NEW_DATABASES) {
      await fleet.succeed(`A write to ${database}`, () => clients.writeNew(database));
      const owners = fleet.names.filter((name) =>
        fleet.leaderOf(name)?.options.store.find(database) !== undefined
      );
      if (owners.length > 1) {
        throw new Error(`Database ${database} was created in ${owners.join(" and in ")}`);
      }
    }
    await fleet.until(
      "trust its store",
      () => fleet.names.every((name) => !fleet.leaderOf(name)?.fleet?.storeProblem),
    );
  }
}
