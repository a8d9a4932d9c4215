/**
 * The crash test. It kills the processes of a loaded cluster at random times and compares the data with a
 * reference model.
 *
 *   deno run -A tests/cluster/crash_rounds.ts [--rounds 100] [--seed N] [--connections 8] [--serving-rounds N]
 *
 * A seed reproduces the sequence of faults, but their exact timing depends on the machine. On failure, the
 * data directories and server logs are kept, and the error gives their location.
 */
import { parseArgs } from "node:util";
import { SERVE } from "../../net/cli/node/serve.ts";
import { SeededRandom } from "../support/seeded_random.ts";
import { checkCluster } from "./crash_check.ts";
import { type CoveredEvent, CrashFaults } from "./crash_faults.ts";
import { CrashLoad } from "./crash_load.ts";
import { CrashModel, type Outcome } from "./crash_model.ts";
import { drawRound, type RoundPlan, type ServingFault } from "./crash_plan.ts";
import { ProcessCluster } from "./process_cluster.ts";

export interface CrashOptions {
  readonly rounds: number;
  /** The number of initial rounds in which nodes run with `--processes 2`. They need Linux. */
  readonly servingRounds: number;
  readonly seed: number;
  readonly connections: number;
  readonly print: (line: string) => void;
  readonly signal?: AbortSignal;
}

export interface CrashReport {
  readonly kills: number;
  readonly servingFaults: Readonly<Record<ServingFault, number>>;
  readonly writes: Readonly<Record<Outcome, number>>;
  readonly reads: number;
  readonly replays: number;
  readonly checks: number;
  readonly covered: Readonly<Record<CoveredEvent, number>>;
}

const ROUNDS_PER_CHECK = 10;
const ROUNDS_DEFAULT = 100;
const CONNECTIONS_DEFAULT = 8;
const NODE_COUNT = 3;
const WATCH_MS = 100;

/** Options that are set to their minimum, so that the test exercises checkpoints, log compaction and snapshots. */
const SMALLEST = ["checkpoint-bytes", "log-bytes"];

/** Uses a short election timeout to keep the rounds fast. */
function nodeFlags(): string[] {
  const flags = [
    "--exit-with-parent",
    "--log-level=debug",
    "--readers=1",
    "--election-timeout-ms=200",
    "--heartbeat-ms=20",
  ];
  for (const option of SERVE.options) {
    if ("min" in option && SMALLEST.includes(option.name)) flags.push(`--${option.name}=${option.min}`);
  }
  return flags;
}

class CrashRun {
  readonly #options: CrashOptions;
  readonly #cluster: ProcessCluster;
  readonly #model = new CrashModel();
  readonly #load: CrashLoad;
  readonly #faults: CrashFaults;
  readonly #random: SeededRandom;
  #checks = 0;
  #round = 0;
  #plan: RoundPlan | undefined;

  constructor(options: CrashOptions, cluster: ProcessCluster) {
    this.#options = options;
    this.#cluster = cluster;
    this.#random = new SeededRandom(options.seed);
    const urls = cluster.nodes.map(({ url }) => url);
    this.#load = new CrashLoad(urls, this.#model, this.#random.fork(), options.connections);
    this.#faults = new CrashFaults(cluster, this.#load);
  }

  async run(): Promise<CrashReport> {
    const { rounds, servingRounds, signal } = this.#options;
    const onAbort = (): void => this.#load.fail(new Error("Interrupted"));
    signal?.addEventListener("abort", onAbort);
    const watch = setInterval(() => this.#faults.failIfEnded(), WATCH_MS);
    try {
      await this.#load.guard(this.#cluster.ready());
      await this.#load.guard(this.#load.createTables());
      this.#load.resume();
      for (this.#round = 1; this.#round <= rounds; this.#round++) {
        // Each node keeps its serving processes until its next restart.
        if (this.#round > servingRounds) { for (const node of this.#cluster.nodes) node.environment = {}; }
        this.#plan = drawRound(this.#random.fork(), this.#round <= servingRounds);
        await this.#faults.run(this.#plan, this.#round);
        if (this.#round % ROUNDS_PER_CHECK === 0 && this.#round !== rounds) {
          await this.#check();
          this.#load.resume();
        }
      }
      this.#plan = undefined;
      await this.#check();
      // Check again after a full restart, when all state comes from disk.
      await this.#faults.restartAll();
      await this.#check();
      return await this.#report();
    } catch (cause) {
      throw await this.#failure(cause);
    } finally {
      clearInterval(watch);
      signal?.removeEventListener("abort", onAbort);
    }
  }

  async #check(): Promise<void> {
    await this.#load.guard(this.#cluster.ready());
    await this.#load.pause();
    await this.#load.guard(this.#cluster.ready());
    await this.#load.guard(checkCluster(this.#cluster, this.#model));
    this.#checks++;
    const { done, refused, unknown } = this.#model.tally;
    this.#options.print(
      `round ${Math.min(this.#round, this.#options.rounds)}: consistent after ${this.#faults.kills} kills; ` +
        `writes: ${done} done, ${unknown} unknown, ${refused} rejected`,
    );
  }

  async #report(): Promise<CrashReport> {
    await this.#load.guard(this.#faults.end());
    return {
      kills: this.#faults.kills,
      servingFaults: this.#faults.servingFaults,
      writes: this.#model.tally,
      reads: this.#load.readCount,
      replays: this.#load.replayCount,
      checks: this.#checks,
      covered: this.#faults.covered,
    };
  }

  /**
   * Kills the nodes but keeps their data directories, and returns an error that gives the location of the
   * directories.
   */
  async #failure(cause: unknown): Promise<Error> {
    this.#load.fail(cause);
    await this.#faults.end();
    await this.#load.stop();
    const { seed, rounds, servingRounds } = this.#options;
    const said = cause instanceof Error ? cause.message : String(cause);
    return new Error(
      `Crash test with seed ${seed} failed in round ${this.#round} of ${rounds}: ${said}\n` +
        `round plan: ${JSON.stringify(this.#plan)}\n` +
        `data directories and server logs: ${this.#cluster.directory}\n` +
        `to reproduce: deno run -A tests/cluster/crash_rounds.ts --rounds ${rounds} --serving-rounds ${servingRounds} --seed ${seed}`,
      { cause },
    );
  }
}

/**
 * Runs the rounds on a new cluster, which is removed on success.
 * @throws Error describing the failure
 */
export async function runCrashRounds(options: CrashOptions): Promise<CrashReport> {
  const cluster = await ProcessCluster.empty(nodeFlags());
  if (options.servingRounds > 0) cluster.environment = { WALRAFT_PROCESSES: "2" };
  for (let i = 0; i < NODE_COUNT; i++) cluster.addNode();
  for (const node of cluster.nodes) node.start();
  const report = await new CrashRun(options, cluster).run();
  await cluster[Symbol.asyncDispose]();
  return report;
}

/** Serving processes make each restart more expensive, so only a tenth of the rounds use them by default. */
export function defaultServingRounds(rounds: number): number {
  return Deno.build.os === "linux" ? Math.ceil(rounds / 10) : 0;
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      rounds: { type: "string", default: `${ROUNDS_DEFAULT}` },
      "serving-rounds": { type: "string" },
      seed: { type: "string", default: `${crypto.getRandomValues(new Uint32Array(1))[0]}` },
      connections: { type: "string", default: `${CONNECTIONS_DEFAULT}` },
    },
  });
  const interrupted = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) Deno.addSignalListener(name, () => interrupted.abort());
  const startMs = performance.now();
  console.log(`seed ${values.seed}`);
  try {
    const report = await runCrashRounds({
      rounds: Number(values.rounds),
      servingRounds: Number(values["serving-rounds"] ?? defaultServingRounds(Number(values.rounds))),
      seed: Number(values.seed),
      connections: Number(values.connections),
      print: (line) => console.log(line),
      signal: interrupted.signal,
    });
    console.log(JSON.stringify(report));
    console.log(`${values.rounds} rounds in ${((performance.now() - startMs) / 1_000).toFixed(1)} s`);
    Deno.exit(0);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    Deno.exit(1);
  }
}

if (import.meta.main) await main();
