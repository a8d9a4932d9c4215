import { STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import type { BenchLine } from "./bench_line.ts";
import { measureCluster, SIZES } from "./cluster_lines.ts";
import { measureWire } from "../baselines/dqlite_baseline.ts";
import { type Lifecycle, measureLifecycle } from "./lifecycle.ts";
import { describeMachine, type Machine } from "../support/machine.ts";
import { measureNative, medianSyncMs, nativeName } from "../baselines/native_baseline.ts";
import { runScenarios, type ScenarioResult } from "../scenarios/scenarios.ts";
import { judgeTargets, type TargetResult } from "./targets.ts";
import { DQLITE, WALRAFT_WIRE, WALRAFT_WIRE_LEASES } from "../baselines/wire_systems.ts";
import type { WorkloadSizes } from "./workloads.ts";

export interface RunOptions {
  readonly seconds: number;
  readonly warmupMs: number;
  /** The limit of the warm-up before a workload's first measurement. */
  readonly settleMsMax: number;
  readonly connections: readonly number[];
  readonly sizes: WorkloadSizes;
  /**
   * A pattern that selects the measurements to run. The pattern is matched against the word `lifecycle` and
   * against names of the form `SYSTEM/WORKLOAD`, such as `walraft/insert_append` or `scenario/scans`.
   */
  readonly only: RegExp;
  readonly kills: number;
  readonly idleSeconds: number;
  /** Whether the scenarios use their smallest sizes. */
  readonly smoke: boolean;
  /** Extra options for the walraft nodes, except in the scenarios. */
  readonly flags: readonly string[];
  /** Path of rqlited. */
  readonly rqlite?: string | undefined;
  /** The source directory of another version, to be measured alternately with the current one. */
  readonly before?: string | undefined;
}

export interface BenchRun {
  readonly machine: Machine;
  readonly nodes: number;
  readonly seconds: number;
  readonly lines: readonly BenchLine[];
  /** Time to append one page to a file and sync it. */
  readonly syncMs: number;
  /**
   * The largest factor by which a native SQLite rate changed between the measurements before and after the
   * cluster benchmark. Null if native SQLite was measured only once.
   */
  readonly drift: number | null;
  readonly lifecycle: Lifecycle | null;
  readonly targets: readonly TargetResult[];
  readonly scenarios: readonly ScenarioResult[];
}

const SYNCS = 200;

/** Runs the selected measurements sequentially, so that they do not compete for the machine. */
export async function runBench(
  options: RunOptions,
  onLine: (line: BenchLine) => void = () => {},
  onScenario: (result: ScenarioResult) => void = () => {},
): Promise<BenchRun> {
  const machine = describeMachine();
  const only = (system: string, workload: string): boolean => options.only.test(`${system}/${workload}`);
  let syncMs = medianSyncMs(SYNCS);
  let baseline = native(options);
  let drift: number | null = null;
  baseline.forEach(onLine);
  const dqlite = await measureWire([DQLITE, WALRAFT_WIRE, WALRAFT_WIRE_LEASES], {
    ...options,
    rows: options.sizes.rows,
    only,
  }, onLine);
  const lines = await measureCluster({ ...options, only }, onLine);
  if (lines.length > 0) {
    // Measure the baseline again and keep the faster result. A burst of background load may have slowed the
    // first measurement.
    const again = native(options);
    drift = driftBetween(baseline, again);
    baseline = fasterOf(baseline, again);
    syncMs = Math.min(syncMs, medianSyncMs(SYNCS));
  }
  const lifecycle = options.only.test("lifecycle") ? await measureLifecycle(options) : null;
  const figures = { lines: [...lines, ...baseline, ...dqlite], syncMs, lifecycle };
  const { seconds, smoke } = options;
  const scenarios = await runScenarios(options.only, {
    seconds,
    smoke,
    rqlite: options.rqlite,
    before: options.before,
  }, onScenario);
  return { machine, nodes: 3, seconds, drift, ...figures, targets: judgeTargets(figures), scenarios };
}

function native(options: RunOptions): BenchLine[] {
  return (["FULL", "NORMAL"] as const).flatMap((synchronous) => {
    const name = nativeName(synchronous);
    const only = (workload: string) => options.only.test(`${name}/${workload}`);
    return measureNative({ ...options, ...options.sizes, only }, synchronous);
  });
}

/** Picks the faster of two results for each workload. */
function fasterOf(first: readonly BenchLine[], second: readonly BenchLine[]): BenchLine[] {
  return first.map((line) => {
    const again = second.find((each) => each.system === line.system && each.workload === line.workload);
    return again !== undefined && again.perSecond > line.perSecond ? again : line;
  });
}

/** Returns the largest factor by which any workload's rate changed between two runs. */
function driftBetween(first: readonly BenchLine[], second: readonly BenchLine[]): number | null {
  const factors = first.map((line, at) => (second[at]?.perSecond ?? 0) / line.perSecond);
  const known = factors.filter((factor) => factor > 0 && factor < Infinity);
  return known.length === 0 ? null : Math.max(...known.map((factor) => Math.max(factor, 1 / factor)));
}

/** Options for a smoke test that takes a few seconds. */
export const SMOKE: Omit<RunOptions, "only"> = {
  seconds: 0.1,
  warmupMs: 20,
  settleMsMax: 20,
  connections: [1, 4],
  sizes: { ...SIZES, rows: 500, rowsPerBatch: 20, rowsPerBulk: 100 },
  kills: 1,
  idleSeconds: 0.2,
  smoke: true,
  flags: [STABLE_LEADER],
};
