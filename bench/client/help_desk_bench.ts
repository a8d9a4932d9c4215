/**
 * Measures a help desk with many tenants on one node, through Kysely in Node.js. Every system uses TLS, with a token or
 * a password. Linux only.
 *
 *   deno run -A bench/client/help_desk_bench.ts [--before PATH] [--postgres BIN_DIRECTORY] [--tenants 400]
 *     [--calls 16] [--rounds 5] [--seconds 2] [--warmup 15] [--only PATTERN] [-- NODE_OPTIONS…]
 *
 * `--before` takes a source directory or a packed npm package. A figure is the median of the rounds, and memory is
 * the highest value at the end of a round.
 */
import { parseArgs } from "node:util";
import { TestAuthority } from "../../tests/support/certificates.ts";
import { startPostgres } from "../baselines/postgres_cluster.ts";
import { ServerProcesses } from "../baselines/server_processes.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { JobProcess } from "../support/job_process.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { processMemory, threadUsage } from "../support/process_memory.ts";
import { markdownTable, whole } from "../support/report.ts";
import { cpuMs } from "../support/usage.ts";
import { installProject } from "./install_project.ts";

const PACKAGES = ["kysely@0.29.10", "pg@8.23.1"];
const WORKLOADS = ["transaction", "insert", "search"];
const HEAD = ["workload", "system", "calls/s", "server µs", "main thread µs", "MiB"];

interface Server {
  readonly driver: "walraft" | "postgres";
  readonly url: string;
  readonly processId: number;
}

interface System extends Server {
  readonly name: string;
  readonly application: JobProcess<object, { count: number }>;
}

type Round = Record<"perSecond" | "serverUs" | "mainUs" | "bytes", number>;

const { values: options, positionals: nodeOptions } = parseArgs({
  allowPositionals: true,
  options: {
    before: { type: "string" },
    postgres: { type: "string" },
    tenants: { type: "string", default: "400" },
    calls: { type: "string", default: "16" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "2" },
    warmup: { type: "string", default: "15" },
    only: { type: "string", default: "" },
  },
});
const calls = Number(options.calls);
await using stack = new AsyncDisposableStack();
const authority = stack.use(await TestAuthority.create());
const serverFiles = await authority.sign("node");
const token = crypto.randomUUID();

async function startNode(project: string): Promise<Server> {
  const security = ["--token", token, "--tls-cert", serverFiles.certificate, "--tls-key", serverFiles.key];
  const cluster = stack.use(await BenchCluster.empty(["--exit-with-parent", ...security, ...nodeOptions]));
  const node = cluster.addNode();
  node.authority = authority.text;
  node.program = `${project}/node_modules/walraft/dist/npm/program/walraft.js`;
  node.start();
  await cluster.ready();
  return { driver: "walraft", url: node.url, processId: node.processId };
}

async function withApplication(name: string, project: string, server: Server): Promise<System> {
  const application: System["application"] = stack.use(new JobProcess(`${project}/help_desk.mjs`, ["node"]));
  await application.ask({ kind: "open", ...server, token, count: Number(options.tenants), calls }, 60_000);
  return { name, ...server, application };
}

async function startSystems(): Promise<System[]> {
  const install = (source: string): string => installProject(stack, source, ["help_desk.mjs"], PACKAGES);
  const project = install(`${import.meta.dirname}/../..`);
  const before = options.before === undefined ? undefined : install(options.before);
  // This replaces any authority that the machine needs for downloads, so they come first.
  Deno.env.set("NODE_EXTRA_CA_CERTS", authority.file);
  const systems = [await withApplication("walraft", project, await startNode(project))];
  if (before !== undefined) {
    systems.push(await withApplication("walraft before", before, await startNode(before)));
  }
  if (options.postgres !== undefined) {
    const servers = stack.use(await ServerProcesses.open("postgres"));
    const url = await startPostgres(servers, options.postgres, 0, { ...serverFiles, password: token });
    const server = { driver: "postgres", url, processId: servers.processIds[0]! } as const;
    systems.push(await withApplication("PostgreSQL", project, server));
  }
  return systems;
}

async function measure(
  { application, processId }: System,
  workload: string,
  seconds: number,
): Promise<Round> {
  const mainMs = (): number => threadUsage(processId).get(`/proc/${processId}/task/${processId}`)!.cpuMs;
  const [beforeMs, mainBeforeMs, ms] = [cpuMs([processId])!, mainMs(), seconds * 1_000];
  const { count } = await application.ask({ kind: "repeat", workload, calls, ms }, ms);
  return {
    perSecond: count / seconds,
    serverUs: (cpuMs([processId])! - beforeMs) * 1_000 / count,
    mainUs: (mainMs() - mainBeforeMs) * 1_000 / count,
    bytes: processMemory(processId).resident,
  };
}

/** Returns a table row for each system. Every other round runs the systems in reverse. */
async function compare(systems: readonly System[], workload: string): Promise<string[][]> {
  for (const system of systems) await measure(system, workload, Number(options.warmup));
  const results = systems.map((system) => ({ system, rounds: [] as Round[] }));
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const { system, rounds } of round % 2 === 0 ? results : results.toReversed()) {
      rounds.push(await measure(system, workload, Number(options.seconds)));
    }
  }
  return results.map(({ system, rounds }) => {
    const sorted = (figure: keyof Round): number[] =>
      rounds.map((each) => each[figure]).sort((a, b) => a - b);
    const median = (figure: keyof Round): string => whole(sorted(figure)[rounds.length >> 1]!);
    const mainUs = system.driver === "walraft" ? median("mainUs") : "";
    const mib = whole(sorted("bytes").at(-1)! / 2 ** 20);
    return [workload, system.name, median("perSecond"), median("serverUs"), mainUs, mib];
  });
}

const systems = await startSystems();
const rows: string[][] = [];
for (const workload of WORKLOADS.filter((name) => new RegExp(options.only).test(name))) {
  rows.push(...await compare(systems, workload));
}
for (const { application } of systems) await application.ask({ kind: "check" }, 0);
console.log(machineText(describeMachine()));
console.log(markdownTable(HEAD, rows, 2));
