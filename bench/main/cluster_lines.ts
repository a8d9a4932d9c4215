import type { NodeProcess, ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { type BenchLine, type Measured, toBenchLine } from "./bench_line.ts";
import type { HttpSystem } from "./http_system.ts";
import { startRqliteSystems } from "../baselines/rqlite_baseline.ts";
import { LEASE_FLAGS } from "../baselines/wire_systems.ts";
import { LoadClient } from "../support/load_client.ts";
import type { Load, LoadOutcome } from "../support/load_process.ts";
import { costs, cpuMs, metricIn, type Usage } from "../support/usage.ts";
import { inTurns, type Version, versionsOf } from "../support/versions.ts";
import { warmUp } from "../support/warm_up.ts";
import {
  ANALYSIS,
  analysisSteps,
  fillIndexed,
  fillPoint,
  SCHEMA,
  type Workload,
  type WorkloadId,
  workloads,
  type WorkloadSizes,
} from "./workloads.ts";

export interface ClusterBenchOptions {
  readonly seconds: number;
  readonly warmupMs: number;
  /** The limit of each workload's warm-up, which uses the highest connection count. The default is 0. */
  readonly settleMsMax?: number;
  readonly connections: readonly number[];
  readonly sizes: WorkloadSizes;
  /** Selects the workloads to run. `system` is `walraft` for every version. */
  readonly only: (system: string, id: WorkloadId) => boolean;
  /** The source directory of another version to measure. */
  readonly before?: string | undefined;
  /** The path of `rqlited`. */
  readonly rqlite?: string | undefined;
  /** Extra options for the walraft nodes. */
  readonly flags: readonly string[];
}

export const SIZES: WorkloadSizes = {
  rows: 100_000,
  rowsPerBatch: 1_000,
  rowsPerBulk: 5_000,
  analysisSteps: 0,
  index: 0,
};

/** Inserting 100,000 indexed rows takes seconds, and longer on a busy machine. */
const FILLING_MS_MAX = 60_000;
const CALIBRATION_STEPS = 20_000;
const CALIBRATIONS = 3;
export const NODE_FLAGS = ["--log-level", "error"];

/** A configuration of walraft. */
interface Variant {
  /** Appended to the version's name in the results. */
  readonly suffix: string;
  readonly flags: readonly string[];
  /** Matches the workloads that apply. */
  readonly workloads: RegExp;
}

const VARIANTS: readonly Variant[] = [
  { suffix: "", flags: [], workloads: /./ },
  { suffix: ", leases", flags: LEASE_FLAGS, workloads: /^read_linearizable/ },
];

interface Running {
  readonly system: HttpSystem;
  /** Number of acknowledged rows per workload. */
  readonly acknowledged: Map<WorkloadId, number>;
}

/**
 * Runs each workload at each connection count over HTTP, with load from a separate process. If several systems
 * run a workload, they take turns, and each result is the median of several rounds.
 */
export async function measureCluster(
  options: ClusterBenchOptions,
  onLine: (line: BenchLine) => void = () => {},
): Promise<BenchLine[]> {
  await using stack = new AsyncDisposableStack();
  const systems = await startSystems(options, stack);
  if (systems.length === 0) return [];
  const all = systems.map((system): Running => ({ system, acknowledged: new Map() }));
  const client = stack.use(new LoadClient());
  const lines: BenchLine[] = [];
  for (const { id, connections: own } of workloads(options.sizes)) {
    const running = all.filter(({ system }) => system.workloads.some((each) => each.id === id));
    const levels = own ?? options.connections;
    await warmUp(running, async (each, seconds) => {
      const turn = { ...options, seconds, warmupMs: 0 };
      const [line] = await measure(each, { id, connections: Math.max(...levels), options: turn, client });
      return line.perSecond;
    }, (options.settleMsMax ?? 0) / 1_000);
    for (const connections of levels) {
      const beside: BenchLine[] = [];
      const measured = await inTurns(running, async (each) => {
        const [line, ...further] = await measure(each, { id, connections, options, client });
        beside.push(...further);
        return line;
      }, running.length === 1 ? 1 : undefined);
      for (const line of [...measured, ...beside]) {
        lines.push(line);
        onLine(line);
      }
    }
  }
  if (lines.every(({ errors }) => errors === 0)) {
    for (const each of all) await checkRows(each, options.sizes);
  }
  return lines;
}

/** Starts the systems that have a selected workload. */
async function startSystems(
  options: ClusterBenchOptions,
  stack: AsyncDisposableStack,
): Promise<HttpSystem[]> {
  const systems: HttpSystem[] = [];
  for (const variant of VARIANTS) {
    const wanted = workloads(options.sizes).map(({ id }) => id)
      .filter((id) => variant.workloads.test(id) && options.only(`walraft${variant.suffix}`, id));
    if (wanted.length === 0) continue;
    for (const version of versionsOf(options.before)) {
      systems.push(await startWalraft(version, variant, wanted, options, stack));
    }
  }
  const { rqlite, sizes, only } = options;
  if (rqlite !== undefined) systems.push(...await startRqliteSystems(rqlite, sizes, only, stack));
  return systems;
}

async function startWalraft(
  { name, program }: Version,
  variant: Variant,
  wanted: readonly WorkloadId[],
  { sizes, flags }: ClusterBenchOptions,
  stack: AsyncDisposableStack,
): Promise<HttpSystem> {
  const cluster = stack.use(
    await BenchCluster.start(3, [...NODE_FLAGS, ...flags, ...variant.flags], program),
  );
  const leader = await cluster.leader();
  const [follower] = await cluster.followers() as [NodeProcess];
  const index = await prepareTables(leader, sizes.rows);
  const steps = wanted.includes("readers_beside_analysis") ? await calibrate(leader) : 0;
  return {
    name: name + variant.suffix,
    ports: { leader: leader.httpPort, follower: follower.httpPort },
    workloads: workloads({ ...sizes, index, analysisSteps: steps }).filter(({ id }) => wanted.includes(id)),
    usage: () => usageOf(cluster, leader),
    queryValue: async (sql) => (await follower.query(sql)).body.rows?.[0]?.[0],
  };
}

/**
 * Checks that the database contains all acknowledged rows and no others. The benchmark results are
 * meaningless if the writes were not applied.
 */
async function checkRows({ system, acknowledged }: Running, { rows }: WorkloadSizes): Promise<void> {
  const check = async (sql: string, ...ids: WorkloadId[]): Promise<void> => {
    if (!ids.some((id) => acknowledged.has(id))) return;
    const expected = ids.reduce((sum, id) => sum + (acknowledged.get(id) ?? 0), 0);
    const found = await system.queryValue(sql);
    if (found !== expected) {
      throw new Error(`${system.name} acknowledged ${expected} rows, but ${sql} returned ${found}`);
    }
  };
  await check("SELECT count(*) FROM appended", "insert_append");
  await check("SELECT n FROM hot", "update_hot");
  await check("SELECT count(*) FROM bulk", "batch", "bulk");
  // The mixed workload also inserts into this table, but does not count its writes.
  if (!acknowledged.has("mixed")) await check(`SELECT count(*) - ${rows} FROM indexed`, "insert_indexed");
}

/** Creates and fills the workloads' tables, and returns the log index of that write. */
export async function prepareTables(leader: NodeProcess, rows: number): Promise<number> {
  const statements = [...SCHEMA, ...fillPoint(rows), ...fillIndexed(rows)].map((sql) => ({ sql }));
  const { status, body } = await leader.request("POST", "/v1/databases/main/batch", {
    statements,
    timeout_ms: FILLING_MS_MAX,
  });
  if (status !== 200) throw new Error(`Cannot prepare the tables: ${JSON.stringify(body)}`);
  return body.index;
}

/** Times the analytical query on an idle node. Returns the step count that gives the query its target duration. */
async function calibrate(node: NodeProcess): Promise<number> {
  let fastestMs = Infinity;
  for (let round = 0; round < CALIBRATIONS; round++) {
    const startMs = performance.now();
    const { status, body } = await node.query(ANALYSIS, { params: [CALIBRATION_STEPS] });
    if (status !== 200) throw new Error(`Cannot run the analytical query: ${JSON.stringify(body)}`);
    fastestMs = Math.min(fastestMs, performance.now() - startMs);
  }
  return analysisSteps(CALIBRATION_STEPS, fastestMs);
}

interface Measurement {
  readonly id: WorkloadId;
  readonly connections: number;
  readonly client: LoadClient;
  readonly options: ClusterBenchOptions;
}

/** Returns the workload's result, followed by the result of its background queries, if any. */
async function measure(
  { system, acknowledged }: Running,
  { id, connections, options, client }: Measurement,
): Promise<[BenchLine, ...BenchLine[]]> {
  const workload = system.workloads.find((each) => each.id === id) as Workload;
  const port = system.ports[workload.node];
  const durations = { durationMs: options.seconds * 1_000, warmupMs: options.warmupMs, port };
  const loads: Load[] = [{ ...durations, connections, requests: workload.requests }];
  if (workload.beside !== undefined) {
    loads.push({ ...durations, connections: 1, requests: [workload.beside] });
  }
  const usage = async (): Promise<Usage> => ({
    ...await system.usage(),
    clientCpuMs: cpuMs([client.processId]),
  });
  const before = await usage();
  const [outcome, beside] = await client.run({ loads });
  const after = await usage();
  if (outcome === undefined) throw new Error("The load generator returned no result");
  const { title, rowsPerRequest } = workload;
  acknowledged.set(id, (acknowledged.get(id) ?? 0) + outcome.callsInAll * rowsPerRequest);
  const own = toBenchLine({
    ...measuredOf(outcome),
    head: { system: system.name, workload: id, title, connections },
    rowsPerRequest,
  }, costs(before, after, outcome.callsInAll));
  if (beside === undefined) return [own];
  const head = { system: system.name, workload: "analysis", title: "the background queries", connections: 1 };
  return [own, toBenchLine({ ...measuredOf(beside), head })];
}

function measuredOf(outcome: LoadOutcome): Omit<Measured, "head"> {
  const { latency, seconds, failures, firstFailure } = outcome;
  return { latency, seconds, errors: failures, firstFailure };
}

async function usageOf(cluster: ProcessCluster, leader: NodeProcess): Promise<Omit<Usage, "clientCpuMs">> {
  const metrics = await Promise.all(
    cluster.nodes.map(async (node) => (await node.request("GET", "/metrics")).body as string),
  );
  return {
    serverCpuMs: cpuMs(cluster.nodes.map((node) => node.processId)),
    logBytes: metricIn(metrics[cluster.nodes.indexOf(leader)] ?? "", "walraft_log_bytes_total") ?? null,
    networkBytes: peerBytes(metrics),
  };
}

function peerBytes(metrics: readonly string[]): number | null {
  const counts = metrics.map((text) => metricIn(text, "walraft_peer_sent_bytes_total") ?? NaN);
  const sum = counts.reduce((all, count) => all + count, 0);
  return Number.isNaN(sum) ? null : sum;
}
