/**
 * Measures the CPU time per request of each process of a node, with and without serving processes, and computes
 * the rate that those figures allow on a larger machine. Each `--processes` count has its own three-node
 * cluster, and the clusters receive load in alternating turns. Linux only.
 *
 *   deno run -A bench/standalone/processes_bench.ts [--processes 0,2] [--workloads stale,linearizable,insert]
 *     [--connections 64,1] [--rounds 5] [--seconds 2] [--warmup 20] [--cores 8] [--rqlite PATH] [--smoke]
 */
import { parseArgs } from "node:util";
import { eventually, STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { NODE_FLAGS, prepareTables, SIZES } from "../main/cluster_lines.ts";
import { LoadClient } from "../support/load_client.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { costTables, startCpuMeter, type SystemTurns, type Turn } from "../support/process_costs.ts";
import { childrenRunning } from "../support/process_memory.ts";
import { postToRqlite, RQLITE, RQLITE_API, startRqlite } from "../baselines/rqlite_baseline.ts";
import { ServerProcesses } from "../baselines/server_processes.ts";
import { WARM_UP_SECONDS_MAX, warmUp } from "../support/warm_up.ts";
import {
  fillIndexed,
  fillPoint,
  type RequestShape,
  SCHEMA,
  type WorkloadId,
  workloads,
} from "../main/workloads.ts";

const NODES = 3;
const SMOKE_ROWS = 1_000;

/** Inserts run last, so that the checkpoints that follow them are not charged to reads. */
const WORKLOADS = {
  stale: "read_stale_leader",
  linearizable: "read_linearizable_leader",
  insert: "insert_indexed",
} as const satisfies Record<string, WorkloadId>;
type WorkloadName = keyof typeof WORKLOADS;

interface Options {
  readonly processes: readonly number[];
  readonly workloads: readonly WorkloadName[];
  readonly connections: readonly number[];
  readonly rounds: number;
  readonly seconds: number;
  readonly warmupSeconds: number;
  readonly cores: number;
  readonly rows: number;
  readonly rqlite: string | undefined;
  readonly isSmoke: boolean;
}

/** A running cluster with its tables filled. */
interface System {
  readonly name: string;
  readonly isWalraft: boolean;
  requests(workload: WorkloadName): readonly RequestShape[];
  /** Returns the leader's HTTP port, and the process IDs of the leader and of one follower. */
  nodes(): Promise<{ port: number; leader: number; follower: number }>;
}

async function openWalraft(
  count: number,
  { rows, isSmoke }: Options,
  stack: AsyncDisposableStack,
): Promise<System> {
  const flags = [...NODE_FLAGS, "--exit-with-parent", `--processes=${count}`];
  if (isSmoke) flags.push(STABLE_LEADER);
  const cluster = stack.use(await BenchCluster.start(NODES, flags));
  await prepareTables(await cluster.leader(), rows);
  const all = workloads({ ...SIZES, rows });
  return {
    name: `--processes ${count}`,
    isWalraft: true,
    requests: (workload) => all.find(({ id }) => id === WORKLOADS[workload])!.requests,
    async nodes() {
      await eventually(
        `each node has ${count} serving processes`,
        () =>
          Promise.resolve(
            cluster.nodes.every((node) => childrenRunning(node.processId, "serving").length === count),
          ),
      );
      const leader = await cluster.leader();
      const follower = cluster.nodes.find((node) => node !== leader)!;
      return { port: leader.httpPort, leader: leader.processId, follower: follower.processId };
    },
  };
}

async function openRqlite(program: string, rows: number, stack: AsyncDisposableStack): Promise<System> {
  const servers = stack.use(await ServerProcesses.open(RQLITE));
  const port = await startRqlite(servers, program, NODES);
  for (const sql of [...SCHEMA, ...fillPoint(rows), ...fillIndexed(rows)]) {
    await postToRqlite(port, "/db/execute", sql);
  }
  const [leader, follower] = servers.processIds as [number, number];
  const all = workloads({ ...SIZES, rows }, RQLITE_API);
  return {
    name: RQLITE,
    isWalraft: false,
    requests: (workload) => all.find(({ id }) => id === WORKLOADS[workload])!.requests,
    nodes: () => Promise.resolve({ port, leader, follower }),
  };
}

async function runTurn(
  client: LoadClient,
  system: System,
  workload: WorkloadName,
  connections: number,
  seconds: number,
): Promise<Turn> {
  const { port, leader, follower } = await system.nodes();
  const load = { port, connections, durationMs: seconds * 1_000, warmupMs: 0 };
  const [leaderCpu, followerCpu] = [startCpuMeter(leader), startCpuMeter(follower)];
  const [outcome] = await client.run({ loads: [{ ...load, requests: system.requests(workload) }] });
  if (outcome === undefined) throw new Error("The load generator returned no result");
  const { callsInAll: requests, failures, firstFailure } = outcome;
  if (failures > 0) {
    throw new Error(
      `Cannot measure ${system.name}: ${failures} ${workload} requests failed: ${firstFailure}`,
    );
  }
  return {
    perSecond: requests / outcome.seconds,
    leader: leaderCpu(requests),
    follower: followerCpu(requests),
  };
}

async function benchProcesses(options: Options): Promise<SystemTurns[][]> {
  await using stack = new AsyncDisposableStack();
  const client = stack.use(new LoadClient());
  const systems: System[] = [];
  for (const count of options.processes) systems.push(await openWalraft(count, options, stack));
  if (options.rqlite !== undefined) systems.push(await openRqlite(options.rqlite, options.rows, stack));
  for (const system of systems) {
    const { port, leader } = await system.nodes();
    console.error(`${system.name}: the leader is process ${leader}, on port ${port}`);
  }
  const comparisons: SystemTurns[][] = [];
  for (const workload of options.workloads) {
    const most = Math.max(...options.connections);
    await warmUp(
      systems,
      async (system, seconds) => (await runTurn(client, system, workload, most, seconds)).perSecond,
      options.warmupSeconds,
    );
    for (const connections of options.connections) {
      console.error(`Measuring ${workload} requests, --connections ${connections}`);
      const runs = systems.map((system) => ({ system, turns: [] as Turn[] }));
      for (let round = 0; round < options.rounds; round++) {
        // Reversing the order spreads any drift in the machine's speed over all systems.
        for (const { system, turns } of round % 2 === 0 ? runs : runs.toReversed()) {
          turns.push(await runTurn(client, system, workload, connections, options.seconds));
        }
      }
      comparisons.push(runs.map(({ system: { name, isWalraft }, turns }) => (
        { workload, connections, system: name, isWalraft, turns }
      )));
    }
  }
  return comparisons;
}

function optionsFrom(args: string[]): Options {
  const isSmoke = args.includes("--smoke");
  const names = Object.keys(WORKLOADS) as WorkloadName[];
  const { values } = parseArgs({
    args,
    options: {
      processes: { type: "string", default: "0,2" },
      workloads: { type: "string", default: names.join() },
      connections: { type: "string", default: isSmoke ? "4" : "64,1" },
      rounds: { type: "string", default: isSmoke ? "1" : "5" },
      seconds: { type: "string", default: isSmoke ? "0.1" : "2" },
      warmup: { type: "string", default: isSmoke ? "0.1" : String(WARM_UP_SECONDS_MAX) },
      cores: { type: "string", default: "8" },
      rqlite: { type: "string" },
      smoke: { type: "boolean" },
    },
  });
  const wanted = values.workloads.split(",");
  if (!wanted.every((name) => Object.hasOwn(WORKLOADS, name))) {
    throw new Error(`Cannot use --workloads ${values.workloads}: choose from ${names.join()}`);
  }
  const number = (name: string, text: string, min: number): number => {
    if (Number(text) >= min) return Number(text);
    throw new Error(`Cannot use "${text}" for --${name}: it must be a number of at least ${min}`);
  };
  return {
    processes: values.processes.split(",").map((text) => number("processes", text, 0)),
    workloads: names.filter((name) => wanted.includes(name)),
    connections: values.connections.split(",").map((text) => number("connections", text, 1)),
    rounds: number("rounds", values.rounds, 1),
    seconds: number("seconds", values.seconds, 0.1),
    warmupSeconds: number("warmup", values.warmup, 0.1),
    cores: number("cores", values.cores, 1),
    rows: isSmoke ? SMOKE_ROWS : SIZES.rows,
    rqlite: values.rqlite,
    isSmoke,
  };
}

if (import.meta.main) {
  const options = optionsFrom(Deno.args);
  console.log(machineText(describeMachine()));
  const comparisons = await benchProcesses(options);
  console.log(
    `\nMedians; rounds: ${options.rounds}, each with one turn of ${options.seconds} s per system.\n`,
  );
  console.log(costTables(comparisons, options.cores));
}
