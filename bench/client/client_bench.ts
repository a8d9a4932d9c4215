/**
 * Measures the installed TypeScript client in Node.js, next to mysql2 on the same three nodes. Linux only.
 *
 *   deno run -A bench/client/client_bench.ts [--before PATH] [--postgres BIN_DIRECTORY] [--node PROGRAM]
 *     [--only PATTERN] [--rounds 11] [--seconds 0.5] [--warmup 20]
 *
 * `--only` selects rows by `WORKLOAD/CALLS/DRIVER`, such as `read/64/tls`. The drivers are `client`, `tls` (the client
 * with TLS and a token) and `mysql2`. `--warmup` limits each system's warm-up, in seconds. A ratio is the median and
 * the quartiles of the rounds' ratios.
 */
import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import { STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { TestAuthority } from "../../tests/support/certificates.ts";
import { startPostgres } from "../baselines/postgres_cluster.ts";
import { ServerProcesses } from "../baselines/server_processes.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { JobProcess } from "../support/job_process.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { markdownTable, whole } from "../support/report.ts";
import { cpuMs } from "../support/usage.ts";
import { WARM_UP_SECONDS_MAX, warmUp } from "../support/warm_up.ts";

const PACKAGES = ["mysql2@3.27.0", "postgres@4.4.0"];
/** A writer stays in an executor for a while after a large batch, so single calls are measured first. */
const LOADS = [1, 64].flatMap((calls) =>
  ["read", "rows", "insert", "transaction"].map((workload) => ({ workload, calls }))
);
const DRIVERS = ["client", "tls", "mysql2"] as const;

interface Server {
  readonly driver: "walraft" | "mysql2" | "postgres";
  readonly url: string;
  readonly token?: string | undefined;
  readonly processIds: readonly number[];
}

type Nodes = Server & { readonly mysqlUrl: string };

interface Round {
  readonly perSecond: number;
  readonly applicationUs: number;
  readonly serverUs: number;
}

type Load = typeof LOADS[number];
type Driver = typeof DRIVERS[number];
type Measure = (load: Load, seconds: number) => Promise<Round>;

interface System {
  readonly name: "walraft" | "walraft before" | "PostgreSQL";
  readonly driver: Driver | "postgres.js";
  readonly measure: Measure;
}

const { values: options } = parseArgs({
  options: {
    before: { type: "string" },
    postgres: { type: "string" },
    node: { type: "string", default: "node" },
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "11" },
    seconds: { type: "string", default: "0.5" },
    warmup: { type: "string", default: String(WARM_UP_SECONDS_MAX) },
  },
});
await using stack = new AsyncDisposableStack();
const authority = stack.use(await TestAuthority.create());

function driversFor({ workload, calls }: Load): Driver[] {
  return DRIVERS.filter((driver) => new RegExp(options.only).test(`${workload}/${calls}/${driver}`));
}

/** Returns a project with the application and the npm package of a source directory. */
function installProject(source: string): string {
  const cwd = Deno.makeTempDirSync({ prefix: "walraft-client-" });
  stack.defer(() => Deno.remove(cwd, { recursive: true }));
  execFileSync(Deno.execPath(), ["task", "--quiet", "pack", "--output", cwd], { cwd: source });
  const [tarball] = Deno.readDirSync(cwd);
  Deno.writeTextFileSync(`${cwd}/package.json`, "{}");
  execFileSync("npm", [
    "install",
    "--ignore-scripts",
    "--no-audit",
    "--omit=optional",
    tarball!.name,
    ...PACKAGES,
  ], { cwd });
  Deno.copyFileSync(new URL("application.mjs", import.meta.url), `${cwd}/application.mjs`);
  return cwd;
}

/** @param token if set, the nodes also use TLS */
async function startNodes(project: string, token?: string): Promise<Nodes> {
  const { certificate, key } = await authority.sign("node");
  const security = token === undefined ? [] : ["--token", token, "--tls-cert", certificate, "--tls-key", key];
  const cluster = stack.use(await BenchCluster.empty(["--exit-with-parent", STABLE_LEADER, ...security]));
  for (let count = 0; count < 3; count++) {
    const node = cluster.addNode();
    node.program = `${project}/node_modules/walraft/dist/npm/program/walraft.js`;
    node.authority = token && authority.text;
    node.listen("mysql");
    node.start();
  }
  await cluster.ready();
  const { url, protocolAddress } = await cluster.leader();
  const processIds = cluster.nodes.map(({ processId }) => processId);
  return { driver: "walraft", url, token, processIds, mysqlUrl: `mysql://root@${protocolAddress}/main` };
}

/** Resolves once the application has connected and created its tables. */
async function startApplication(project: string, server: Server): Promise<Measure> {
  const application = stack.use(
    new JobProcess<object, Record<"count" | "ms" | "cpuUs", number>>(`${project}/application.mjs`, [
      options.node,
    ]),
  );
  const open = (calls: number) => application.ask({ ...server, workload: "read", calls, ms: 0 }, 0);
  await open(0);
  return async (load, seconds) => {
    // This reopens the connections that timed out during the other systems' turns. Node.js opens up to two per
    // caller, because a connection becomes free only after its caller has continued.
    await open(2 * load.calls);
    const runMs = seconds * 1_000;
    const beforeMs = cpuMs(server.processIds)!;
    const { count, ms, cpuUs } = await application.ask({ ...server, ...load, ms: runMs }, runMs);
    const serverUs = (cpuMs(server.processIds)! - beforeMs) * 1_000 / count;
    return { perSecond: count / ms * 1_000, applicationUs: cpuUs / count, serverUs };
  };
}

async function startWalraft(name: System["name"], project: string): Promise<System[]> {
  const nodes = await startNodes(project);
  const mysql: Server = { ...nodes, driver: "mysql2", url: nodes.mysqlUrl };
  return [
    { name, driver: "client", measure: await startApplication(project, nodes) },
    { name, driver: "mysql2", measure: await startApplication(project, mysql) },
  ];
}

async function startSystems(): Promise<System[]> {
  const project = installProject(`${import.meta.dirname}/../..`);
  const before = options.before === undefined ? undefined : installProject(options.before);
  // This replaces any authority that the machine needs for downloads, so they come first.
  Deno.env.set("NODE_EXTRA_CA_CERTS", authority.file);
  const systems = await startWalraft("walraft", project);
  if (LOADS.flatMap(driversFor).includes("tls")) {
    const nodes = await startNodes(project, crypto.randomUUID());
    systems.push({ name: "walraft", driver: "tls", measure: await startApplication(project, nodes) });
  }
  if (before !== undefined) systems.push(...await startWalraft("walraft before", before));
  if (options.postgres !== undefined) {
    const servers = stack.use(await ServerProcesses.open("postgres"));
    const url = await startPostgres(servers, options.postgres);
    const measure = await startApplication(project, {
      driver: "postgres",
      url,
      processIds: servers.processIds,
    });
    systems.push({ name: "PostgreSQL", driver: "postgres.js", measure });
  }
  return systems;
}

function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * share)]!;
}

function pairedRatio(rounds: readonly Round[], others: readonly Round[] | undefined): string {
  if (others === undefined || others === rounds) return "";
  const ratios = rounds.map(({ perSecond }, at) => perSecond / others[at]!.perSecond);
  const [low, median, high] = [0.25, 0.5, 0.75].map((share) => quantile(ratios, share).toFixed(2));
  return `${median} (${low}–${high})`;
}

/** Returns a table row for each system. Every other round runs the systems in reverse. */
async function compare(systems: readonly System[], load: Load): Promise<string[][]> {
  const { seconds, isSteady, coldRates } = await warmUp(
    systems,
    async ({ measure }, seconds) => (await measure(load, seconds)).perSecond,
    Number(options.warmup),
  );
  const results = systems.map((system) => ({ ...system, rounds: [] as Round[] }));
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const { measure, rounds } of round % 2 === 0 ? results : results.toReversed()) {
      rounds.push(await measure(load, Number(options.seconds)));
    }
  }
  const postgres = results.find(({ name }) => name === "PostgreSQL");
  return results.map(({ name, driver, rounds }, at) => {
    const before = results.find((other) => other.name === "walraft before" && other.driver === driver);
    const median = (figure: keyof Round): string => whole(quantile(rounds.map((each) => each[figure]), 0.5));
    return [
      `${load.workload}/${load.calls}/${driver}`,
      name,
      median("perSecond"),
      pairedRatio(rounds, before?.rounds),
      pairedRatio(rounds, postgres?.rounds),
      median("applicationUs"),
      median("serverUs"),
      whole(coldRates[at]!),
      `${seconds}${isSteady ? "" : ", not steady"}`,
    ];
  });
}

const HEAD = [
  "workload/calls/driver",
  "system",
  "calls/s",
  "÷ before",
  "÷ PostgreSQL",
  "application µs",
  "server µs",
  "first second",
  "warm-up s",
];
const systems = await startSystems();
const rows: string[][] = [];
for (const load of LOADS) {
  const drivers = driversFor(load);
  if (drivers.length === 0) continue;
  const wanted = systems.filter(({ driver }) => driver === "postgres.js" || drivers.includes(driver));
  const measured = await compare(wanted, load);
  for (const row of measured) console.error(row.join(" | "));
  rows.push(...measured);
}
console.log(`${machineText(describeMachine())}; Node.js ${execFileSync(options.node, ["--version"])}`);
console.log(markdownTable(HEAD, rows, 2));
