/**
 * Benchmarks three-node clusters over dqlite's protocol, with the same tables and statements and one
 * connection per client. dqlite rejects concurrent writes with "database is locked". The client retries after
 * a short delay, each rejection counts as an error, and latency is measured from the first attempt.
 */
import { freePorts } from "../../tests/support/free_ports.ts";
import { eventually } from "../../tests/cluster/process_cluster.ts";
import { type BenchLine, NO_COSTS, toBenchLine } from "../main/bench_line.ts";
import { DqliteClient, DqliteFailure } from "./dqlite_client.ts";
import { LatencyHistogram } from "../../net/cli/bench/latency_histogram.ts";
import { SLOT_WIDTH } from "../../net/cli/bench/request_template.ts";
import { ServerProcesses } from "./server_processes.ts";
import { cpuMs } from "../support/usage.ts";
import { inTurns } from "../support/versions.ts";
import { warmUp } from "../support/warm_up.ts";
import type { WireSystem } from "./wire_systems.ts";
import {
  fillIndexed,
  fillPoint,
  INSERT_INDEXED,
  KEY_BELOW,
  ROW_TEXT,
  SCHEMA,
  SELECT_POINT,
} from "../main/workloads.ts";

export interface DqliteOptions {
  readonly seconds: number;
  readonly warmupMs: number;
  /** The limit of each workload's warm-up, which uses the highest connection count. */
  readonly settleMsMax: number;
  readonly connections: readonly number[];
  /** Initial number of rows in each table. */
  readonly rows: number;
  /** Extra options for the walraft nodes. */
  readonly flags: readonly string[];
  /** Selects the workloads to run. */
  readonly only: (system: string, workload: string) => boolean;
}

const NODES = 3;
const DATABASE = "bench";
/** Mean delay before retrying a rejected write. The maximum delay is twice the mean. */
const RETRY_MS = 1;
const LATE_MS_MAX = 60_000;

/** The call that each client repeats. */
interface WireWorkload {
  readonly id: string;
  readonly title: string;
  readonly sql: string;
  call(client: DqliteClient, statement: number, sequence: number, rows: number): Promise<void>;
}

const WORKLOADS: readonly WireWorkload[] = [
  {
    id: "insert_indexed",
    title: "insert, random indexed key",
    sql: INSERT_INDEXED,
    call(client, id, sequence) {
      const text = ROW_TEXT[0] + String(sequence).padStart(SLOT_WIDTH) + ROW_TEXT[1];
      return client.run({ id }, [1 + Math.floor(Math.random() * (KEY_BELOW - 1)), text]);
    },
  },
  {
    id: "read_wire_leader",
    title: "point read, leader",
    sql: SELECT_POINT,
    call: (client, id, _sequence, rows) => client.query({ id }, [1 + Math.floor(Math.random() * rows)]),
  },
];

/** A running three-node cluster. */
interface Running {
  readonly system: WireSystem;
  readonly servers: ServerProcesses;
  readonly leader: number;
}

/**
 * Measures each system whose program is on PATH. The systems are measured alternately, so that background
 * load affects them equally. Only one system is under load at a time.
 */
export async function measureWire(
  systems: readonly WireSystem[],
  options: DqliteOptions,
  onLine: (line: BenchLine) => void = () => {},
): Promise<BenchLine[]> {
  await using stack = new AsyncDisposableStack();
  const running: Running[] = [];
  for (const system of systems) {
    if (!WORKLOADS.some(({ id }) => isMeasured(system, id, options))) continue;
    const servers = stack.use(await ServerProcesses.open("wire"));
    const leader = await startNodes(system, servers, options.flags);
    if (leader === undefined) continue;
    await fill(leader, options.rows);
    running.push({ system, servers, leader });
  }
  const lines: BenchLine[] = [];
  for (const workload of WORKLOADS) {
    const measured = running.filter(({ system }) => isMeasured(system, workload.id, options));
    const most = { workload, connections: Math.max(...options.connections) };
    await warmUp(
      measured,
      async (each, seconds) => (await measure(each, most, { ...options, seconds, warmupMs: 0 })).perSecond,
      options.settleMsMax / 1_000,
    );
    for (const connections of options.connections) {
      for (
        const line of await inTurns(measured, (each) => measure(each, { workload, connections }, options))
      ) {
        lines.push(line);
        onLine(line);
      }
    }
  }
  return lines;
}

function isMeasured(system: WireSystem, workload: string, { only }: DqliteOptions): boolean {
  return (system.workloads?.includes(workload) ?? true) && only(system.name, workload);
}

interface Level {
  readonly workload: WireWorkload;
  readonly connections: number;
}

/** Starts a cluster and returns the leader's port, or undefined if the program is not installed. */
async function startNodes(
  system: WireSystem,
  servers: ServerProcesses,
  flags: readonly string[],
): Promise<number | undefined> {
  const ports = Array.from({ length: NODES }, () => freePorts(system.portsPerNode));
  const [first] = ports as [number];
  for (const [at, port] of ports.entries()) {
    if (!system.start(servers, `${servers.directory}/node-${at + 1}`, port, first, flags)) return undefined;
    // The first node must be the leader before the others can join.
    if (at === 0) await voters(first, 1);
  }
  await voters(first, NODES);
  return await leaderPort(first);
}

async function fill(leader: number, rows: number): Promise<void> {
  await withClient(leader, async (client) => {
    const tables = SCHEMA.filter((each) => / (indexed|point)\b/.test(each));
    for (const sql of [...tables, ...fillIndexed(rows), ...fillPoint(rows)]) await client.execute(sql);
  });
}

async function voters(port: number, count: number): Promise<void> {
  await eventually(`dqlite has ${count} voters`, async () => {
    const client = await DqliteClient.open(port);
    try {
      return await client.voterCount() >= count && await client.leader() !== "";
    } finally {
      client.close();
    }
  });
}

async function leaderPort(port: number): Promise<number> {
  const client = await DqliteClient.open(port);
  const address = await client.leader();
  client.close();
  return Number(address.split(":")[1]);
}

async function withClient<T>(port: number, use: (client: DqliteClient) => Promise<T>): Promise<T> {
  const client = await DqliteClient.open(port);
  try {
    await client.useDatabase(DATABASE);
    return await use(client);
  } finally {
    client.close();
  }
}

async function measure(
  { system, servers, leader }: Running,
  { workload, connections }: Level,
  options: DqliteOptions,
): Promise<BenchLine> {
  const startMs = performance.now() + options.warmupMs;
  const run: Run = {
    workload,
    rows: options.rows,
    startMs,
    endMs: startMs + options.seconds * 1_000,
    latency: new LatencyHistogram(),
    inAll: 0,
    rejections: 0,
  };
  const before = cpuMs(servers.processIds);
  const clients = Array.from(
    { length: connections },
    () => withClient(leader, (client) => load(client, run)),
  );
  await Promise.all(clients);
  const after = cpuMs(servers.processIds);
  return toBenchLine(
    {
      head: { system: system.name, workload: workload.id, title: workload.title, connections },
      latency: run.latency.summary(),
      seconds: (performance.now() - startMs) / 1_000,
      errors: run.rejections,
      firstFailure: run.rejections === 0 ? null : "database is locked",
    },
    { ...NO_COSTS, serverCpuMs: before === null || after === null ? null : (after - before) / run.inAll },
  );
}

interface Run {
  readonly workload: WireWorkload;
  readonly rows: number;
  readonly startMs: number;
  readonly endMs: number;
  readonly latency: LatencyHistogram;
  /** Completed calls, including the warmup. */
  inAll: number;
  rejections: number;
}

async function load(client: DqliteClient, run: Run): Promise<void> {
  const { workload, rows } = run;
  const { id } = await client.prepare(workload.sql);
  let askedMs = performance.now();
  for (let sequence = 1; continues(run, askedMs);) {
    if (!await isDone(workload.call(client, id, sequence, rows))) {
      if (askedMs >= run.startMs) run.rejections++;
      if (!continues(run, performance.now())) return;
      await new Promise((resolve) => setTimeout(resolve, 2 * RETRY_MS * Math.random()));
      continue;
    }
    const doneMs = performance.now();
    run.inAll++;
    sequence++;
    if (askedMs >= run.startMs) run.latency.record(doneMs - askedMs);
    askedMs = doneMs;
  }
}

/**
 * Whether the run should continue. If no call has completed yet, as on a slow machine, the run is extended by
 * up to LATE_MS_MAX.
 */
function continues(run: Run, nowMs: number): boolean {
  return nowMs < run.endMs || (run.latency.count === 0 && nowMs < run.endMs + LATE_MS_MAX);
}

/** Returns false if the call was rejected because of a concurrent write. */
async function isDone(call: Promise<void>): Promise<boolean> {
  try {
    await call;
    return true;
  } catch (error) {
    if (error instanceof DqliteFailure && error.isBusy) return false;
    throw error;
  }
}
