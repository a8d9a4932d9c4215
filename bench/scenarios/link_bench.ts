/**
 * Measures the bytes that a write sends between three nodes, the CPU cost of page patches, and the insert rate
 * on a 10 Mbit/s link. The table has three indexes, two of which have random keys. Linux only.
 *
 *   deno run -A bench/scenarios/link_bench.ts [--seconds 2] [--rows 1000000] [--only bytes|limited] [--smoke]
 */
import { parseArgs } from "node:util";
import { type LoadResult, runLoad } from "../../net/cli/bench/http_load.ts";
import { prepareRequest } from "../support/prepared_request.ts";
import { webRuntime } from "../../net/client/calls/runtime.ts";
import { connect } from "../../net/client/mod.ts";
import { type NodeProcess, type ProcessCluster, STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { DistantCluster } from "../support/distant_cluster.ts";
import { cpuMs, metricIn } from "../support/usage.ts";
import { IndexedTable } from "./indexed_table.ts";
import {
  figureRow,
  printScenario,
  relativeCpuRow,
  type ScenarioOptions,
  type ScenarioRow,
} from "./scenario.ts";

const DATABASE = "link";
const LINK_MBITS = 10;
/** With fewer rounds, one checkpoint or a change in the machine's speed would decide the CPU ratio. */
const ROUNDS = 10;

interface Workload {
  readonly name: string;
  readonly statement: "insert" | "update";
  readonly connections: number;
  readonly hasKey?: true;
  readonly bytesMax?: number;
}

const INSERTS: Workload = { name: "indexed insert", statement: "insert", connections: 64 };
const KEYED: Workload = { ...INSERTS, name: "indexed insert with an idempotency key", hasKey: true };
const WORKLOADS: readonly Workload[] = [
  { ...INSERTS, bytesMax: 1_600 },
  { ...INSERTS, connections: 1, bytesMax: 2_500 },
  KEYED,
  { ...KEYED, connections: 1 },
  { name: "update of one integer", statement: "update", connections: 64, bytesMax: 150 },
];

type Counters = Readonly<Record<"wireBytes" | "logBytes" | "cpuUs", number>>;
type Round = Counters & { readonly writes: number; readonly perSecond: number };

async function send(
  leader: NodeProcess,
  table: IndexedTable,
  workload: Workload,
  seconds: number,
): Promise<LoadResult> {
  const { name, statement, connections, hasKey } = workload;
  const { newIdempotencyKey } = webRuntime();
  const request = (): Uint8Array => {
    const headers = hasKey ? { "idempotency-key": newIdempotencyKey() } : {};
    return prepareRequest(`/v1/databases/${DATABASE}/execute`, table[statement](), headers);
  };
  const result = await runLoad({ urls: [leader.url], connections, durationMs: seconds * 1_000, request });
  if (result.failures > 0) throw new Error(`Cannot run the ${name}: ${result.firstFailure}`);
  return result;
}

/** A linearizable read waits until its node has every committed write. */
async function catchUp({ nodes }: ProcessCluster): Promise<void> {
  for (const node of nodes) {
    const { status, body } = await node.request("POST", `/v1/databases/${DATABASE}/query`, {
      sql: "SELECT 1",
    });
    if (status !== 200) throw new Error(`${node.name} did not catch up: ${JSON.stringify(body)}`);
  }
}

async function upload(cluster: ProcessCluster, table: IndexedTable): Promise<void> {
  await connect((await cluster.leader()).url).database(DATABASE).restore(table.file);
  await catchUp(cluster);
}

async function counters(cluster: ProcessCluster, leader: NodeProcess): Promise<Counters> {
  await catchUp(cluster);
  const { body } = await leader.request("GET", "/metrics");
  const bytes = (name: string): number => metricIn(body, `walraft_${name}_bytes_total`) ?? NaN;
  return {
    wireBytes: bytes("peer_sent") + bytes("peer_received"),
    logBytes: bytes("log"),
    cpuUs: (cpuMs(cluster.nodes.map(({ processId }) => processId)) ?? NaN) * 1_000,
  };
}

async function measure(
  cluster: ProcessCluster,
  table: IndexedTable,
  workload: Workload,
  seconds: number,
): Promise<Round> {
  const leader = await cluster.leader();
  const before = await counters(cluster, leader);
  const { requests, requestsPerSecond } = await send(leader, table, workload, seconds);
  const after = await counters(cluster, leader);
  const grown = (name: keyof Counters): number => after[name] - before[name];
  return {
    writes: requests,
    perSecond: requestsPerSecond,
    wireBytes: grown("wireBytes"),
    logBytes: grown("logBytes"),
    cpuUs: grown("cpuUs"),
  };
}

function perWrite(rounds: readonly Round[], name: keyof Counters): number {
  const total = (field: keyof Round): number => rounds.reduce((sum, round) => sum + round[field], 0);
  return total(name) / total("writes");
}

/** Measures two clusters alternately, one with patches and one without. */
async function byteRows(table: IndexedTable, { seconds, smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  await using patched = await BenchCluster.start(3, [STABLE_LEADER, "--page-patches", "on"]);
  await using whole = await BenchCluster.start(3, [STABLE_LEADER, "--page-patches", "off"]);
  for (const cluster of [patched, whole]) {
    await upload(cluster, table);
    await measure(cluster, table, INSERTS, 2 * seconds);
  }
  const rows: ScenarioRow[] = [];
  for (const workload of WORKLOADS) {
    const on: Round[] = [];
    const off: Round[] = [];
    for (const cluster of [patched, whole]) await measure(cluster, table, workload, seconds / 2);
    for (let round = 0; round < (smoke ? 1 : ROUNDS); round++) {
      on.push(await measure(patched, table, workload, seconds / 2));
      off.push(await measure(whole, table, workload, seconds / 2));
    }
    const { name, connections, bytesMax } = workload;
    const title = `${name}, ${connections} connection${connections === 1 ? "" : "s"}`;
    rows.push(
      figureRow(`${title}: bytes between nodes, with patches`, perWrite(on, "wireBytes"), bytesMax),
      figureRow(`${title}: bytes between nodes, without patches`, perWrite(off, "wireBytes")),
      figureRow(`${title}: Raft log bytes`, perWrite(on, "logBytes")),
      relativeCpuRow(`${title}: CPU time with patches`, perWrite(on, "cpuUs"), perWrite(off, "cpuUs"), 1.15),
    );
  }
  return rows;
}

/** Uses the default `--page-patches`, so the nodes must detect the slow link during the warmup. */
async function limitedRows(table: IndexedTable, { seconds, smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  await using cluster = await DistantCluster.start(0, smoke ? [STABLE_LEADER] : []);
  await upload(cluster.processes, table);
  const leader = await cluster.processes.leader();
  cluster.bandwidth.bitsPerSecond = LINK_MBITS * 1e6;
  await send(leader, table, INSERTS, 3 * seconds);
  const { perSecond, wireBytes, writes } = await measure(cluster.processes, table, INSERTS, 4 * seconds);
  const title = `indexed insert at ${LINK_MBITS} Mbit/s, 64 connections`;
  return [
    figureRow(`${title}: inserts per second`, perSecond, 500, "at least"),
    figureRow(`${title}: bytes between nodes`, wireBytes / writes),
  ];
}

export async function run(options: ScenarioOptions, rows = 1_000_000, only = /./): Promise<ScenarioRow[]> {
  const table = new IndexedTable(options.smoke ? 2_000 : rows);
  return [
    ...(only.test("bytes") ? await byteRows(table, options) : []),
    ...(only.test("limited") ? await limitedRows(table, options) : []),
  ];
}

if (import.meta.main) {
  const { values: { seconds, rows, only, smoke } } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "2" },
      rows: { type: "string", default: "1000000" },
      only: { type: "string", default: "." },
      smoke: { type: "boolean", default: false },
    },
  });
  printScenario(await run({ seconds: Number(seconds), smoke }, Number(rows), new RegExp(only)));
}
