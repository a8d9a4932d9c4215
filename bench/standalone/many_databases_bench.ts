/**
 * Measures the cost of many databases, each with a 100-row table, on three loopback nodes. Prints one line
 * per step.
 *
 *   deno run -A bench/standalone/many_databases_bench.ts [--databases 10000] [--seconds 60] [--steps
 * create,write,list,start,snapshot]
 *     [--folder FOLDER --port 25000] [--log-bytes SIZE] [--archive FOLDER]
 *
 * With `--folder`, the data is kept. A later run with the same `--port` reuses it and creates only the
 * missing databases.
 */
import { parseArgs } from "node:util";
import type { NodeProcess, ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { LatencyHistogram } from "../../net/cli/bench/latency_histogram.ts";
import { processMemory, processSeconds } from "../support/process_memory.ts";
import { delaysOf } from "./turns_bench.ts";

export interface ManyBenchOptions {
  readonly databases: number;
  /** Duration of the `write` step. */
  readonly seconds: number;
  readonly steps?: readonly Step[];
  /** The directory in which to keep the data, and the first of the nodes' eight ports. */
  readonly kept?: { readonly folder: string; readonly port: number } | undefined;
  /** Extra options for `walraft serve`. */
  readonly flags?: readonly string[];
}

/** A step's measurements, by name. */
export type Figures = Readonly<Record<string, number>>;

const STEPS = { create, write, list, start, snapshot };
export type Step = keyof typeof STEPS;

const CONNECTIONS = 32;
const WRITES_PER_MINUTE = 1_000;
/**
 * The distance from one database number to the next. The distance is prime, so the benchmark visits every
 * database before it visits any database a second time.
 */
const STRIDE = 7_919;
const COLD_QUERIES = 300;
const SAMPLE_MS = 1_000;
const READY_MS_MAX = 3_600_000;
const MIB = 1024 * 1024;
const FILL = [
  { sql: "CREATE TABLE IF NOT EXISTS t (id INTEGER PRIMARY KEY, v TEXT)" },
  {
    sql: `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100)
    INSERT OR IGNORE INTO t SELECT i, hex(randomblob(16)) FROM n`,
  },
];

/**
 * Runs the steps in order.
 * @throws Error if a call fails
 */
export async function* benchManyDatabases(options: ManyBenchOptions): AsyncGenerator<[Step, Figures]> {
  const { kept, flags = [], steps = Object.keys(STEPS) as Step[] } = options;
  const folder = kept?.folder ?? await Deno.makeTempDir({ prefix: "walraft-bench-" });
  const cluster = new BenchCluster(folder, ["--log-level", "error", "--exit-with-parent", ...flags]);
  try {
    for (let i = 0; i < 3; i++) addNode(cluster, options).start();
    for (const node of cluster.nodes) await ready(node);
    await cluster.ready();
    for (const step of steps) {
      yield [step, await watched(cluster, () => STEPS[step](cluster, options))];
    }
  } finally {
    for (const node of cluster.nodes) await node.kill();
    if (kept === undefined) await Deno.remove(folder, { recursive: true });
  }
}

/**
 * Runs a step and adds three measurements to its result: the step's duration, the peak memory of any node
 * (including its executors), and the longest event loop delay since startup.
 */
async function watched(cluster: ProcessCluster, step: () => Promise<Figures>): Promise<Figures> {
  let mostBytes = 0;
  const sample = (): void => {
    mostBytes = Math.max(mostBytes, ...cluster.running.map((node) => processMemory(node.processId).resident));
  };
  const timer = setInterval(sample, SAMPLE_MS);
  const [figures, ms] = await timed(step).finally(() => clearInterval(timer));
  sample();
  const delays = await Promise.all(cluster.running.map(delaysOf));
  const longestTurnMs = Math.max(...delays.map(({ longestMs }) => longestMs));
  return { ...figures, seconds: ms / 1_000, mostMiB: mostBytes / MIB, longestTurnMs };
}

/** Creates each database implicitly, by writing to it. */
async function create(cluster: ProcessCluster, { databases }: ManyBenchOptions): Promise<Figures> {
  const leader = await cluster.leader();
  // Resume slightly before the point where an earlier run stopped. If that run was interrupted, its last
  // databases may be empty.
  const first = Math.max(0, await metricOf(leader, "databases") - 2 * CONNECTIONS);
  const used = cpuMsSinceNow(cluster.running);
  let next = first;
  const creator = async (): Promise<void> => {
    while (next < databases) await call(leader, "POST", `${pathOf(next++)}/batch`, { statements: FILL });
  };
  const [, ms] = await timed(() => Promise.all(Array.from({ length: CONNECTIONS }, creator)));
  const created = next - first;
  return { created, perSecond: created / ms * 1_000, cpuMsEach: used() / created };
}

/** Updates one row per database, at a rate of 1,000 different databases per minute. */
async function write(cluster: ProcessCluster, { databases, seconds }: ManyBenchOptions): Promise<Figures> {
  const leader = await cluster.leader();
  const used = cpuMsSinceNow([leader]);
  const checkpointsBefore = await metricOf(leader, "checkpoints_total");
  const latency = new LatencyHistogram();
  const body = { sql: "UPDATE t SET v = hex(randomblob(16)) WHERE id = 1" };
  const startMs = performance.now();
  await Promise.all(Array.from({ length: seconds * WRITES_PER_MINUTE / 60 }, async (_, i) => {
    await sleep(i * 60_000 / WRITES_PER_MINUTE);
    const [, ms] = await timed(() => call(leader, "POST", `${pathOf(i * STRIDE % databases)}/execute`, body));
    latency.record(ms);
  }));
  return {
    p50Ms: latency.quantileMs(0.5),
    p99Ms: latency.quantileMs(0.99),
    leaderCores: used() / (performance.now() - startMs),
    checkpoints: await metricOf(leader, "checkpoints_total") - checkpointsBefore,
  };
}

/** Times each endpoint that lists or reports on databases. */
async function list(cluster: ProcessCluster): Promise<Figures> {
  const leader = await cluster.leader();
  const paths = {
    firstPageMs: "/v1/databases?limit=1000",
    nextPageMs: "/v1/databases?limit=1000&after=tenant-2",
    prefixMs: "/v1/databases?prefix=tenant-4711",
    allMs: "/v1/databases",
    metricsMs: "/metrics",
    trafficMs: "/v1/cluster/traffic",
  };
  const figures: Record<string, number> = {};
  for (const [name, path] of Object.entries(paths)) {
    [, figures[name]] = await timed(() => call(leader, "GET", path));
  }
  return figures;
}

/** Restarts a follower, and then queries databases that it has not opened yet. */
async function start(cluster: ProcessCluster, { databases }: ManyBenchOptions): Promise<Figures> {
  const [node] = await cluster.followers() as [NodeProcess];
  const [, stopMs] = await timed(() => node.stop());
  node.start();
  const [, startMs] = await timed(() => ready(node));
  const startCpuMs = processSeconds(node.processId) * 1_000;
  const startedMiB = processMemory(node.processId).resident / MIB;
  return { stopMs, startMs, startCpuMs, startedMiB, ...await queryCold(node, databases) };
}

/** Adds, queries and removes a node. The node receives a snapshot if the log has been compacted. */
async function snapshot(cluster: ProcessCluster, options: ManyBenchOptions): Promise<Figures> {
  const leader = await cluster.leader();
  const usedByLeader = cpuMsSinceNow([leader]);
  const node = addNode(cluster, options);
  node.start();
  const [, readyMs] = await timed(() => ready(node));
  const figures = {
    readyMs,
    snapshots: await metricOf(node, "snapshots_installed_total"),
    cpuMs: processSeconds(node.processId) * 1_000,
    leaderCpuMs: usedByLeader(),
    ownLongestTurnMs: (await delaysOf(node)).longestMs,
  };
  await queryCold(node, options.databases);
  const { body } = await node.request("GET", "/v1/cluster");
  await node.kill();
  await call(leader, "DELETE", `/v1/cluster/members/${body.node_id}`);
  await Deno.remove(node.dataDirectory, { recursive: true });
  return figures;
}

async function queryCold(node: NodeProcess, databases: number): Promise<Figures> {
  const latency = new LatencyHistogram();
  const count = Math.min(COLD_QUERIES, databases);
  for (let i = 0; i < count; i++) {
    const path = `${pathOf(Math.floor(i * databases / count))}/query`;
    const [text, ms] = await timed(() => call(node, "POST", path, { sql: "SELECT count(*) FROM t" }));
    if (!text.includes("[[100]]")) {
      throw new Error(`${path} did not return 100 rows on ${node.name}: ${text}`);
    }
    latency.record(ms);
  }
  return { coldQueryP50Ms: latency.quantileMs(0.5), coldQueryP99Ms: latency.quantileMs(0.99) };
}

function addNode(cluster: ProcessCluster, { kept }: ManyBenchOptions): NodeProcess {
  const node = cluster.addNode();
  if (kept === undefined) return node;
  node.httpPort = kept.port + 2 * (cluster.nodes.length - 1);
  node.raftPort = node.httpPort + 1;
  return node;
}

const pathOf = (number: number): string => `/v1/databases/tenant-${number}`;
const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Retries server errors, because a busy machine can cause leader changes and timeouts. All calls here are
 * safe to retry.
 */
async function call(node: NodeProcess, method: string, path: string, body?: object): Promise<string> {
  for (let attempt = 1;; attempt++) {
    const headers = { "content-type": "application/json" };
    const response = await fetch(node.url + path, {
      method,
      headers,
      body: body ? JSON.stringify(body) : null,
    });
    const text = await response.text();
    if (response.ok) return text;
    if (response.status < 500 || attempt === 20) throw new Error(`${method} ${path} failed: ${text}`);
    await sleep(500);
  }
}

/**
 * Waits for readiness with a long timeout, because startup with many databases can exceed the test fixture's
 * limit.
 */
async function ready(node: NodeProcess): Promise<void> {
  const untilMs = performance.now() + READY_MS_MAX;
  while ((await node.request("GET", "/readyz").catch(() => undefined))?.status !== 200) {
    if (node.endedByItself) throw new Error(`${node.name} exited: ${await node.printed}`);
    if (performance.now() > untilMs) throw new Error(`${node.name} did not become ready`);
    await sleep(100);
  }
}

async function metricOf(node: NodeProcess, name: string): Promise<number> {
  return Number(new RegExp(`^walraft_${name} (.*)$`, "m").exec(await call(node, "GET", "/metrics"))?.[1]);
}

async function timed<T>(work: () => Promise<T>): Promise<[result: T, ms: number]> {
  const startMs = performance.now();
  return [await work(), performance.now() - startMs];
}

function cpuMsSinceNow(nodes: readonly NodeProcess[]): () => number {
  const usedMs = (): number => nodes.reduce((sum, node) => sum + processSeconds(node.processId) * 1_000, 0);
  const beforeMs = usedMs();
  return () => usedMs() - beforeMs;
}

if (import.meta.main) {
  const { values: { databases, seconds, steps, folder, port, ...flags } } = parseArgs({
    args: Deno.args,
    options: {
      databases: { type: "string", default: "10000" },
      seconds: { type: "string", default: "60" },
      steps: { type: "string", default: Object.keys(STEPS).join() },
      folder: { type: "string" },
      port: { type: "string", default: "25000" },
      "log-bytes": { type: "string" },
      archive: { type: "string" },
    },
  });
  const unknown = steps.split(",").find((step) => !Object.hasOwn(STEPS, step));
  if (unknown !== undefined) throw new Error(`Unknown step ${unknown}; use one of ${Object.keys(STEPS)}`);
  const measured = benchManyDatabases({
    databases: Number(databases),
    seconds: Number(seconds),
    steps: steps.split(",") as Step[],
    kept: folder === undefined ? undefined : { folder, port: Number(port) },
    flags: Object.entries(flags).flatMap(([name, value]) => [`--${name}`, value]),
  });
  for await (const [step, figures] of measured) {
    const shown = Object.entries(figures).map(([name, value]) => `${name} ${Number(value.toPrecision(3))}`);
    console.log(`${step}: ${shown.join(", ")}`);
  }
}
