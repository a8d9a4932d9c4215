import { ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../support/seeded_random.ts";
import { SimCrash } from "../support/sim_disk.ts";
import { type Machine, SimCluster } from "./sim_cluster.ts";
import { drawPlan } from "./swarm.ts";

/**
 * The number of steps during which faults are injected. A fault-free bootstrap takes about a third as many
 * steps.
 */
const TROUBLED_STEPS = 400;
/** One minute of simulated time. */
const STEPS_MAX = 12_000;

/**
 * Three empty machines with the same command line. They start in any order and lose power during random
 * operations. One of them may lose its disk.
 */
class Founding {
  readonly #random: SeededRandom;
  readonly #cluster: SimCluster;
  readonly #booting = new Map<Machine, number>();
  #wipes: number;

  constructor(seed: number) {
    const random = this.#random = new SeededRandom(seed);
    this.#cluster = new SimCluster(random.fork(), { ...drawPlan(random.fork()), leaseMs: 0 });
    this.#cluster.foundsTogether = true;
    this.#wipes = random.integer(0, 1);
    for (let i = 0; i < 3; i++) this.#cluster.addMachine();
  }

  async run(): Promise<void> {
    for (let step = 0; step < TROUBLED_STEPS; step++) {
      if (this.#random.chance(0.02)) this.#trouble(this.#random.pick(this.#cluster.machines));
      await this.#step(0.02);
    }
    for (const { disk } of this.#cluster.machines) disk.crashAtOperation(undefined);
    for (let step = 0; !this.#isDone; step++) {
      ok(step < STEPS_MAX, "The machines did not bootstrap a cluster");
      await this.#step(1);
    }
    let clusters = new Set<string | undefined>();
    void Promise.all(this.#cluster.machines.map(({ node }) => node?.cluster())).then((all) => {
      clusters = new Set(all.map((status) => status?.clusterId));
    });
    while (clusters.size === 0) await this.#step(1);
    strictEqual(clusters.size, 1);
    await this.#cluster.stopAll();
  }

  get #isDone(): boolean {
    return this.#cluster.isWhole && this.#cluster.machines.every(({ node }) => node?.isReady());
  }

  #trouble(machine: Machine): void {
    if (this.#random.chance(0.7)) machine.disk.crashAtOperation(this.#random.integer(1, 20));
    else if (this.#wipes > 0 && this.#wipes-- > 0) this.#cluster.wipe(machine);
    else this.#cluster.kill(machine);
  }

  /** @param bootChance the probability that a stopped machine starts in this step */
  async #step(bootChance: number): Promise<void> {
    for (const machine of this.#cluster.machines) {
      if (machine.disk.isDown) this.#cluster.kill(machine);
      else if (machine.fatal !== undefined && !(machine.fatal instanceof SimCrash)) throw machine.fatal;
      const isStarting = machine.isUp || this.#booting.get(machine) === machine.life;
      if (isStarting || !this.#random.chance(bootChance)) continue;
      this.#booting.set(machine, machine.life + 1);
      void this.#cluster.boot(machine);
    }
    await this.#cluster.step();
  }
}

Deno.test("three machines with the same command line bootstrap one cluster despite faults", async () => {
  for (let seed = 1; seed <= 25; seed++) {
    try {
      await new Founding(seed).run();
    } catch (error) {
      throw new Error(`Seed ${seed}`, { cause: error });
    }
  }
});
