/** Runs the real mover and the real repair in a simulated fleet. They can stop, be suspended or repeat a request. */
import { NodeError } from "../../core/base/errors.ts";
import { moveDatabase, PagesDiffer, type RunStep } from "../../net/cli/fleet/move_database.ts";
import type { Peer } from "../../net/cli/fleet/peers.ts";
import { repairStore } from "../../net/cli/fleet/repair_store.ts";
import { SettingsCopier } from "../../net/cli/fleet/settings_copier.ts";
import type { SeededRandom } from "../support/seeded_random.ts";
import { codeOf, type SimFleet, TIMEOUT_MS } from "./sim_fleet.ts";

const STEP_ATTEMPTS_MAX = 8;
const SUSPENSION_CHANCE = 0.005;
/** Few requests change settings, and only a late one of those could undo another change. */
const SETTINGS_SUSPENSION_CHANCE = 0.25;

class Abandoned extends Error {}

/** One run of a command. */
interface Life {
  stepsLeft: number;
  /** Called when a request is held back for so long that the operator runs the command again. */
  readonly onSuspended?: () => void;
}

export class FleetOperator {
  readonly #fleet: SimFleet;
  readonly #random: SeededRandom;
  #runCount = 0;
  isFlaky = false;
  /** Called as a command sends a step. */
  onStep: (cluster: string, step: string) => void = () => {};

  constructor(fleet: SimFleet) {
    this.#fleet = fleet;
    this.#random = fleet.random.fork();
  }

  /** Tries once to move a database to another cluster. It rejects only if a guarantee was violated. */
  async move(name: string, onSuspended: () => void): Promise<void> {
    const fleet = this.#fleet;
    try {
      let from = this.#random.pick(fleet.names);
      const location = await fleet.ask(from, (service) => service.locate(name, TIMEOUT_MS));
      if (location.state === "away") from = location.cluster.name;
      const to = this.#random.pick(fleet.names.filter((each) => each !== from));
      const life = { stepsLeft: this.#stepsOfLife(), onSuspended };
      const [source, target] = [this.steps(from, life), this.steps(to, life)];
      const copySettings = fleet.plan.fleet?.hasSettings
        ? new SettingsCopier(this.#peerOf(from, life), this.#peerOf(to, life)).copying(name)
        : () => fleet.sleep(this.#random.chance(0.03) ? 2_500 : 0);
      const plan = {
        name,
        to,
        move: `${++this.#runCount}`,
        source,
        target,
        copySettings,
        clock: fleet.clock,
      };
      const { isMoved } = await moveDatabase(plan);
      fleet.count(isMoved ? "move ok" : "move aborted");
      if (!isMoved) return;
      const { epoch } = await source("settle", { name, abort: false });
      if ((await target("archive", { name })).done) await source("release", { name, epoch });
    } catch (error) {
      if (error instanceof PagesDiffer || /differs from the original/.test(`${error}`)) throw error;
      fleet.count(error instanceof Abandoned ? "move abandoned" : `move ${codeOf(error)}`);
    }
  }

  /** Rejects if the repair fails, and with a plain `Error` if it finds a name in two clusters. */
  async repair(): Promise<void> {
    const life = { stepsLeft: this.#stepsOfLife() };
    const clusters = new Map(this.#fleet.names.map((name) => [name, this.steps(name, life)]));
    await Promise.all(clusters.values().map((run) => run("restore_rosters", {})));
    const { conflicts, writtenCount } = await repairStore({ repair: `${++this.#runCount}`, clusters });
    for (const [name, owners] of conflicts) {
      throw new Error(`The repair found ${name} in ${owners.join(" and ")}`);
    }
    this.#fleet.count(writtenCount > 0 ? "repair wrote records" : "repair wrote nothing");
  }

  /** Like `repair`, but rejects only if a guarantee was violated. */
  tryRepair(): Promise<void> {
    return this.repair().catch((error) => {
      this.#fleet.count(
        error instanceof Abandoned ? "repair abandoned" : `repair ${codeOf(error, "fleet_refused")}`,
      );
    });
  }

  #stepsOfLife(): number {
    return this.isFlaky && this.#random.chance(0.25) ? this.#random.integer(1, 14) : Infinity;
  }

  #peerOf(name: string, life: Life): Peer {
    const delay = (url: string) => this.#maySuspend(url.endsWith("/batch"), life);
    const client = this.#fleet.client(name, STEP_ATTEMPTS_MAX, delay).pinned();
    const clusterId = this.#fleet.clusterIds.get(name)!;
    return { name, clusterId, urls: [], state: "member", client, step: this.steps(name, life), call: {} };
  }

  async #maySuspend(changesSettings: boolean, life: Life): Promise<void> {
    if (
      !this.isFlaky || !this.#random.chance(changesSettings ? SETTINGS_SUSPENSION_CHANCE : SUSPENSION_CHANCE)
    ) return;
    this.#fleet.count("request suspended");
    life.onSuspended?.();
    await this.#fleet.sleep(this.#random.integer(300, 2_500));
  }

  /** Runs steps, and repeats those whose outcome is unknown. */
  steps(cluster: string, life: Life = { stepsLeft: Infinity }): RunStep {
    const fleet = this.#fleet;
    return async (step, request) => {
      if (life.stepsLeft-- <= 0) throw new Abandoned();
      this.onStep(cluster, step);
      await this.#maySuspend(step === "settings", life);
      for (let attempt = 1;; attempt++) {
        const run = () => fleet.ask(cluster, (service) => service.fleetStep(step, request, TIMEOUT_MS));
        try {
          const response = await run();
          if (!this.isFlaky || !this.#random.chance(step === "settings" ? 0.3 : 0.03)) return response;
          // A copy of the request is delayed in the network.
          fleet.launch(fleet.sleep(this.#random.integer(0, 1_000)).then(run).catch(() => {}));
        } catch (error) {
          const isFinal = error instanceof NodeError &&
            !/leader|quorum|unknown|timeout|unavailable/.test(error.code);
          if (isFinal || attempt >= STEP_ATTEMPTS_MAX) throw error;
          await fleet.sleep(200);
        }
      }
    };
  }
}
