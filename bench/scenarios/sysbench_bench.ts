/**
 * Runs unmodified sysbench with 16 threads against three walraft nodes and, if it is installed, a three-node
 * Galera cluster. All threads connect to one node, which for walraft is the leader. The systems take turns, and
 * each result is the median of several rounds. A full run takes up to seven minutes.
 *
 *     deno run -A bench/scenarios/sysbench_bench.ts [--seconds 4] [--test oltp_read_only|oltp_read_write]
 *         [--walraft-only] [--first-port PORT] [--smoke]
 */
import { parseArgs } from "node:util";
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { startMysqlNodes } from "../support/mysql_nodes.ts";
import { isGaleraInstalled, setSerializable, startGalera } from "../baselines/galera_cluster.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";
import { isOnPath, ServerProcesses } from "../baselines/server_processes.ts";
import { cpuMs } from "../support/usage.ts";
import { medianRound, ROUNDS } from "../support/versions.ts";
import { warmUp } from "../support/warm_up.ts";

const THREADS = 16;
const ROWS = 100_000;
const SMOKE_DIVISOR = 100;
const UNVALIDATED_SCRIPT = `${import.meta.dirname}/sysbench_unvalidated.lua`;
const TESTS = ["oltp_read_only", "oltp_read_write"] as const;

type Test = typeof TESTS[number];

interface Workload {
  readonly test: Test;
  /** Sets `innodb_snapshot_isolation = 0`, so that reads are not validated. This is MariaDB 10.11's default. */
  readonly isUnvalidated?: boolean;
  /** Runs Galera with walraft's guarantees instead of its defaults. */
  readonly isGaleraSerializable?: boolean;
  /** The limit of the warm-up. A workload that has already run with other settings needs less. */
  readonly warmupSeconds: number;
  /** The targets, relative to Galera. */
  readonly cpuMax?: number;
  readonly rateMin?: number;
}

const WORKLOADS: readonly Workload[] = [
  { test: "oltp_read_only", warmupSeconds: 25, cpuMax: 1.3 },
  { test: "oltp_read_only", isGaleraSerializable: true, warmupSeconds: 5 },
  { test: "oltp_read_write", warmupSeconds: 45, cpuMax: 2.5, rateMin: 0.3 },
  { test: "oltp_read_write", isGaleraSerializable: true, warmupSeconds: 5 },
  {
    test: "oltp_read_write",
    isUnvalidated: true,
    warmupSeconds: 15,
    rateMin: 0.5,
  },
];

interface SysbenchOptions extends ScenarioOptions {
  readonly tests: readonly Test[];
  readonly isWalraftOnly: boolean;
  /** Returns the first of `count` consecutive free ports. */
  readonly takePorts: (count: number) => number;
}

interface Measurement {
  readonly perSecond: number;
  readonly retriesPerCommit: number;
  /** CPU time of all nodes per transaction. NaN without /proc. */
  readonly cpuUs: number;
}

type Median = Measurement & { readonly spread: number };

/** A running cluster. */
interface System {
  readonly port: number;
  readonly processIds: readonly number[];
  readonly isGalera: boolean;
}

export function run(options: ScenarioOptions): Promise<ScenarioRow[]> {
  return compare({ ...options, tests: TESTS, isWalraftOnly: false, takePorts: freePorts });
}

async function compare(options: SysbenchOptions): Promise<ScenarioRow[]> {
  const workloads = WORKLOADS.filter(({ test }) => options.tests.includes(test));
  if (!await isOnPath("sysbench")) {
    const measured = "not measured; install sysbench";
    return workloads.map((workload) => ({ ...headOf(workload), measured, isMet: null }));
  }
  await using stack = new AsyncDisposableStack();
  const systems = await startSystems(options, stack);
  for (const system of systems) {
    await execute(system, "CREATE DATABASE sbtest");
    await sysbench(system, options, ["oltp_read_write", "prepare"]);
  }
  const notice = options.isWalraftOnly ? "" : "; to compare, install mariadb-server-core and galera-4";
  const rows: ScenarioRow[] = [];
  for (const workload of workloads) {
    if (workload.isGaleraSerializable && systems.length === 1) continue;
    const [own, peer] = await measureInTurns(systems, workload, options) as [Median, Median?];
    if (peer !== undefined) rows.push(comparedRow(workload, own, peer));
    else rows.push({ ...headOf(workload), measured: textOf(workload.test, own) + notice, isMet: null });
  }
  return rows;
}

function headOf(
  { test, isUnvalidated, isGaleraSerializable, cpuMax, rateMin }: Workload,
): Pick<ScenarioRow, "workload" | "target"> {
  const mode = isUnvalidated ? "innodb_snapshot_isolation = 0" : "serializable";
  const targets = [
    rateMin && `at least ${rateMin}× Galera's rate`,
    cpuMax && `at most ${cpuMax}× Galera's CPU time`,
  ];
  return {
    workload: `sysbench ${test}, ${mode}, ${THREADS} threads${
      isGaleraSerializable ? ", Galera at SERIALIZABLE" : ""
    }`,
    target: targets.filter(Boolean).join(", ") || "none",
  };
}

function comparedRow(workload: Workload, own: Median, peer: Median): ScenarioRow {
  const { test, cpuMax, rateMin = 0 } = workload;
  const [rate, cpu] = [own.perSecond / peer.perSecond, own.cpuUs / peer.cpuUs];
  const relative = `${rate.toFixed(2)}× the rate` +
    (Number.isNaN(cpu) ? "" : `, ${cpu.toFixed(2)}× the CPU time`);
  const measured = `${relative} (${textOf(test, own)}; Galera: ${textOf(test, peer)})`;
  const ratio = Math.min(rate / rateMin, cpuMax === undefined ? Infinity : cpuMax / cpu);
  const verdict = Number.isFinite(ratio) ? { ratio, isMet: ratio >= 1 } : { isMet: null };
  return { ...headOf(workload), measured, ...verdict };
}

function textOf(test: Test, { perSecond, retriesPerCommit, cpuUs, spread }: Median): string {
  const rate = `${perSecond.toFixed(0)}/s, spread ${spread.toFixed(2)}`;
  const cpu = Number.isNaN(cpuUs) ? "CPU time unavailable" : `${cpuUs.toFixed(0)} µs CPU per transaction`;
  return test === "oltp_read_only"
    ? `${cpu}, ${rate}`
    : `${rate}, ${retriesPerCommit.toFixed(2)} retries per commit, ${cpu}`;
}

/** Starts walraft, and then Galera if it is wanted and installed. */
async function startSystems(options: SysbenchOptions, stack: AsyncDisposableStack): Promise<System[]> {
  const nodes = await startMysqlNodes(options.takePorts);
  const processIds = stack.use(nodes.cluster).nodes.map((node) => node.processId);
  const walraft = { port: nodes.port, processIds, isGalera: false };
  if (options.isWalraftOnly || !await isGaleraInstalled()) return [walraft];
  const servers = stack.use(await ServerProcesses.open("galera"));
  const port = await startGalera(servers, options.takePorts);
  return [walraft, { port, processIds: servers.processIds, isGalera: true }];
}

/** Warms the systems up, and returns each system's round with the median rate. */
async function measureInTurns(
  systems: readonly System[],
  workload: Workload,
  options: SysbenchOptions,
): Promise<Median[]> {
  const load = ({ isGalera }: System): string[] => [
    `--threads=${THREADS}`,
    workload.isUnvalidated && !isGalera ? UNVALIDATED_SCRIPT : workload.test,
    "run",
  ];
  for (const system of systems) {
    if (system.isGalera) await setSerializable(system.port, workload.isGaleraSerializable === true);
  }
  await warmUp(
    systems,
    async (system, seconds) => (await measure(system, load(system), { ...options, seconds })).perSecond,
    options.smoke ? 0 : workload.warmupSeconds,
  );
  const rounds = systems.map((): Measurement[] => []);
  for (let round = 0; round < (options.smoke ? 1 : ROUNDS); round++) {
    for (const [at, system] of systems.entries()) {
      rounds[at]!.push(await measure(system, load(system), options));
    }
  }
  return rounds.map(medianRound);
}

async function measure(
  system: System,
  load: readonly string[],
  options: SysbenchOptions,
): Promise<Measurement> {
  const beforeMs = cpuMs(system.processIds) ?? NaN;
  const report = await sysbench(system, options, [`--time=${Math.ceil(options.seconds)}`, ...load]);
  const usedMs = (cpuMs(system.processIds) ?? NaN) - beforeMs;
  const commits = numberIn(report, /transactions:\s+(\d+)/);
  return {
    perSecond: numberIn(report, /transactions:\s+\d+\s+\(([\d.]+) per sec/),
    retriesPerCommit: numberIn(report, /ignored errors:\s+(\d+)/) / commits,
    cpuUs: usedMs > 0 ? usedMs * 1_000 / commits : NaN,
  };
}

async function execute({ port }: System, sql: string): Promise<void> {
  const client = await PacketClient.connect(port);
  await client.logIn("root", "", "mysql_native_password");
  await client.run(sql);
  client.close();
}

async function sysbench(
  { port }: System,
  { smoke }: SysbenchOptions,
  command: readonly string[],
): Promise<string> {
  const server = ["--db-driver=mysql", "--mysql-host=127.0.0.1", `--mysql-port=${port}`, "--mysql-user=root"];
  const args = [...server, `--table-size=${ROWS / (smoke ? SMOKE_DIVISOR : 1)}`, ...command];
  const { success, stdout, stderr } = await new Deno.Command("sysbench", { args }).output();
  const output = new TextDecoder().decode(stdout) + new TextDecoder().decode(stderr);
  if (!success) throw new Error(`sysbench ${args.join(" ")} failed:\n${output}`);
  return output;
}

function numberIn(report: string, pattern: RegExp): number {
  const found = pattern.exec(report)?.[1];
  if (found === undefined) throw new Error(`Cannot find ${pattern} in sysbench's report:\n${report}`);
  return Number(found);
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "4" },
      test: { type: "string" },
      "walraft-only": { type: "boolean", default: false },
      "first-port": { type: "string" },
      smoke: { type: "boolean", default: false },
    },
  });
  const tests = TESTS.filter((test) => test === (values.test ?? test));
  if (tests.length === 0) throw new Error(`Unknown test ${values.test}; specify ${TESTS.join(" or ")}`);
  let nextPort = Number(values["first-port"]);
  printScenario(
    await compare({
      seconds: Number(values.seconds),
      smoke: values.smoke,
      tests,
      isWalraftOnly: values["walraft-only"],
      takePorts: values["first-port"] === undefined ? freePorts : (count) => (nextPort += count) - count,
    }),
  );
}
