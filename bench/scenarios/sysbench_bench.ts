/**
 * Runs unmodified sysbench with 16 threads against three walraft nodes and, if it is installed, a three-node
 * Galera cluster. All threads connect to one node, which for walraft is the leader. A full run takes about
 * three minutes.
 *
 *     deno run -A bench/scenarios/sysbench_bench.ts [--seconds 10] [--test oltp_read_only|oltp_read_write]
 *         [--walraft-only] [--first-port PORT] [--smoke]
 */
import { parseArgs } from "node:util";
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { startMysqlNodes } from "../support/mysql_nodes.ts";
import { isGaleraInstalled, startGalera } from "../baselines/galera_cluster.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";
import { isOnPath, ServerProcesses } from "../baselines/server_processes.ts";
import { cpuMs } from "../support/usage.ts";

const THREADS = 16;
const ROWS = 100_000;
const SMOKE_DIVISOR = 100;
const UNVALIDATED_SCRIPT = `${import.meta.dirname}/sysbench_unvalidated.lua`;
const TESTS = ["oltp_read_only", "oltp_read_write"] as const;

type Test = typeof TESTS[number];

interface Load {
  readonly test: Test;
  /** Sets `innodb_snapshot_isolation = 0`, so that reads are not validated. This is MariaDB 10.11's default. */
  readonly isUnvalidated?: boolean;
  /** The warmup ends at either limit. V8 optimizes code by call count, not by elapsed time. */
  readonly warmup: { readonly transactions: number; readonly seconds: number };
}

/** A load with its targets, which are relative to Galera. */
interface Workload extends Load {
  readonly cpuMax?: number;
  readonly rateMin?: number;
}

const WORKLOADS: readonly Workload[] = [
  { test: "oltp_read_only", warmup: { transactions: 12_000, seconds: 25 }, cpuMax: 1.3 },
  { test: "oltp_read_write", warmup: { transactions: 10_000, seconds: 45 }, cpuMax: 2.5, rateMin: 0.3 },
  {
    test: "oltp_read_write",
    isUnvalidated: true,
    warmup: { transactions: 4_000, seconds: 15 },
    rateMin: 0.5,
  },
];
/** Galera only needs to fill its caches. */
const GALERA_WARMUP = { transactions: 3_000, seconds: 5 };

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

export function run(options: ScenarioOptions): Promise<ScenarioRow[]> {
  return compare({ ...options, tests: TESTS, isWalraftOnly: false, takePorts: freePorts });
}

async function compare(options: SysbenchOptions): Promise<ScenarioRow[]> {
  const workloads = WORKLOADS.filter(({ test }) => options.tests.includes(test));
  if (!await isOnPath("sysbench")) {
    const measured = "not measured; install sysbench";
    return workloads.map((workload) => ({ ...headOf(workload), measured, isMet: null }));
  }
  const ours = await measureWalraft(workloads, options);
  const hasPeer = !options.isWalraftOnly && await isGaleraInstalled();
  const theirs = hasPeer ? await measureGalera(options) : [];
  const notice = options.isWalraftOnly ? "" : "; to compare, install mariadb-server-core and galera-4";
  return workloads.map((workload, at) => {
    const [own, peer] = [ours[at]!, theirs[options.tests.indexOf(workload.test)]];
    if (peer !== undefined) return comparedRow(workload, own, peer);
    return { ...headOf(workload), measured: textOf(workload.test, own) + notice, isMet: null };
  });
}

function headOf(
  { test, isUnvalidated, cpuMax, rateMin }: Workload,
): Pick<ScenarioRow, "workload" | "target"> {
  const mode = isUnvalidated ? "innodb_snapshot_isolation = 0" : "serializable";
  const targets = [
    rateMin && `at least ${rateMin}× Galera's rate`,
    cpuMax && `at most ${cpuMax}× Galera's CPU time`,
  ];
  return {
    workload: `sysbench ${test}, ${mode}, ${THREADS} threads`,
    target: targets.filter(Boolean).join(", "),
  };
}

function comparedRow(workload: Workload, own: Measurement, peer: Measurement): ScenarioRow {
  const { test, cpuMax, rateMin = 0 } = workload;
  const [rate, cpu] = [own.perSecond / peer.perSecond, own.cpuUs / peer.cpuUs];
  const relative = `${rate.toFixed(2)}× the rate` +
    (Number.isNaN(cpu) ? "" : `, ${cpu.toFixed(2)}× the CPU time`);
  const measured = `${relative} (${textOf(test, own)}; Galera: ${textOf(test, peer)})`;
  const ratio = Math.min(rate / rateMin, cpuMax === undefined ? Infinity : cpuMax / cpu);
  const verdict = Number.isFinite(ratio) ? { ratio, isMet: ratio >= 1 } : { isMet: null };
  return { ...headOf(workload), measured, ...verdict };
}

function textOf(test: Test, { perSecond, retriesPerCommit, cpuUs }: Measurement): string {
  const rate = `${perSecond.toFixed(0)}/s`;
  const cpu = Number.isNaN(cpuUs) ? "CPU time unavailable" : `${cpuUs.toFixed(0)} µs CPU per transaction`;
  return test === "oltp_read_only"
    ? `${cpu}, ${rate}`
    : `${rate}, ${retriesPerCommit.toFixed(2)} retries per commit, ${cpu}`;
}

async function measureWalraft(loads: readonly Load[], options: SysbenchOptions): Promise<Measurement[]> {
  const nodes = await startMysqlNodes(options.takePorts);
  await using cluster = nodes.cluster;
  return await measure(nodes.port, cluster.nodes.map((node) => node.processId), loads, options);
}

async function measureGalera(options: SysbenchOptions): Promise<Measurement[]> {
  await using servers = await ServerProcesses.open("galera");
  const loads = options.tests.map((test) => ({ test, warmup: GALERA_WARMUP }));
  return await measure(await startGalera(servers, options.takePorts), servers.processIds, loads, options);
}

async function measure(
  port: number,
  processIds: readonly number[],
  loads: readonly Load[],
  { seconds, smoke }: SysbenchOptions,
): Promise<Measurement[]> {
  const client = await PacketClient.connect(port);
  await client.logIn("root", "", "mysql_native_password");
  await client.run("CREATE DATABASE sbtest");
  client.close();
  const divisor = smoke ? SMOKE_DIVISOR : 1;
  const server = ["--db-driver=mysql", "--mysql-host=127.0.0.1", `--mysql-port=${port}`, "--mysql-user=root"];
  const common = [...server, `--table-size=${ROWS / divisor}`];
  await sysbench([...common, "oltp_read_write", "prepare"]);
  const measurements: Measurement[] = [];
  for (const { test, isUnvalidated, warmup } of loads) {
    const load = [...common, `--threads=${THREADS}`, isUnvalidated ? UNVALIDATED_SCRIPT : test, "run"];
    await sysbench([`--events=${warmup.transactions / divisor}`, `--time=${warmup.seconds}`, ...load]);
    const beforeMs = cpuMs(processIds) ?? NaN;
    const report = await sysbench([`--time=${Math.ceil(seconds)}`, ...load]);
    const usedMs = (cpuMs(processIds) ?? NaN) - beforeMs;
    const commits = numberIn(report, /transactions:\s+(\d+)/);
    measurements.push({
      perSecond: numberIn(report, /transactions:\s+\d+\s+\(([\d.]+) per sec/),
      retriesPerCommit: numberIn(report, /ignored errors:\s+(\d+)/) / commits,
      cpuUs: usedMs > 0 ? usedMs * 1_000 / commits : NaN,
    });
  }
  return measurements;
}

async function sysbench(args: string[]): Promise<string> {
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
      seconds: { type: "string", default: "10" },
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
