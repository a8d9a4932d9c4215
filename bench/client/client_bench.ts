/**
 * Measures the installed TypeScript client in Node.js, next to mysql2 on the same three nodes. Linux only.
 *
 *   deno run -A bench/client/client_bench.ts [--before PATH] [--after PATH] [--postgres BIN_DIRECTORY]
 *     [--node PROGRAM] [--only PATTERN] [--rounds 11] [--seconds 0.5] [--warmup 20] [--delay MS]
 *
 * `--only` selects rows by `WORKLOAD/CALLS/DRIVER`, such as `read/64/tls`. The drivers are `client`, `tls` (the client
 * with TLS and a token, next to PostgreSQL with TLS and a password), `secret` (the client, on a cluster with a secret),
 * `concurrent` (the client with concurrent transactions) and `mysql2`. `--before` takes a source directory or a packed
 * npm package, and so does `--after`, which defaults to this directory. `--warmup` limits each system's warm-up, in
 * seconds. A ratio is the median and the quartiles of the rounds' ratios. The run fails if a workload breaks one of the
 * application's invariants.
 * `--delay` adds that round-trip time, of at least 2 ms, to the links of walraft's client and to those between nodes.
 */
import { execFileSync } from "node:child_process";
import { parseArgs } from "node:util";
import { STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { TestAuthority } from "../../tests/support/certificates.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { startPostgres } from "../baselines/postgres_cluster.ts";
import { ServerProcesses } from "../baselines/server_processes.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { Bandwidth, DelayedLink } from "../support/delayed_link.ts";
import { JobProcess } from "../support/job_process.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { markdownTable, whole } from "../support/report.ts";
import { cpuMs } from "../support/usage.ts";
import { WARM_UP_SECONDS_MAX, warmUp } from "../support/warm_up.ts";
import { installProject } from "./install_project.ts";
import { LEADER_HEAD, leaderCells, type LeaderUsage, leaderUsage, usageSince } from "./leader_usage.ts";

const FILES = ["application.mjs", "checkout.mjs", "page.mjs", "posts.mjs"];
const PACKAGES = ["kysely@0.29.10", "mysql2@3.27.0", "postgres@4.4.0"];
/** A writer stays in an executor for a while after a large batch, so single calls are measured first. */
const LOADS = [
  ...[1, 64].flatMap((calls) =>
    ["read", "page", "posts-20", "posts-100", "posts-1000", "rows", "insert", "transaction"].map((
      workload,
    ) => ({ workload, calls }))
  ),
  ...["", "-pauses", "-delay", "-trigger"].map((variant) => ({ workload: `checkout${variant}`, calls: 64 })),
  { workload: "batch", calls: 64 },
];
/** The workloads of each driver. */
const DRIVERS = {
  client: /./,
  tls: /^(?!checkout-)/,
  secret: /^(?:read|page|insert)/,
  concurrent: /^(?:transaction|checkout)/,
  mysql2: /^(?!checkout|batch|page)/,
} as const;

interface Server {
  readonly driver: "walraft" | "mysql2" | "postgres";
  readonly url: string;
  readonly token?: string | undefined;
  readonly isConcurrent?: boolean;
  readonly processIds: readonly number[];
  readonly leaderUsage?: () => Promise<LeaderUsage>;
}

type Nodes = Server & { readonly mysqlUrl: string };

interface Round {
  readonly perSecond: number;
  readonly applicationUs: number;
  readonly serverUs: number;
  readonly count: number;
  readonly reruns: number;
  readonly leader: LeaderUsage | undefined;
}

type Load = typeof LOADS[number];
type Driver = keyof typeof DRIVERS;

interface Application {
  readonly measure: (load: Load, seconds: number) => Promise<Round>;
  readonly checkInvariants: () => Promise<unknown>;
}

interface System extends Application {
  readonly name: "walraft" | "walraft before" | "PostgreSQL";
  readonly driver: Driver | ReturnType<typeof peerOf>;
}

const { values: options } = parseArgs({
  options: {
    before: { type: "string" },
    after: { type: "string", default: `${import.meta.dirname}/../..` },
    postgres: { type: "string" },
    node: { type: "string", default: "node" },
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "11" },
    seconds: { type: "string", default: "0.5" },
    delay: { type: "string" },
    warmup: { type: "string", default: String(WARM_UP_SECONDS_MAX) },
  },
});
await using stack = new AsyncDisposableStack();
const authority = stack.use(await TestAuthority.create());

function driversFor({ workload, calls }: Load): Driver[] {
  return (Object.keys(DRIVERS) as Driver[]).filter((driver) =>
    DRIVERS[driver].test(workload) && new RegExp(options.only).test(`${workload}/${calls}/${driver}`)
  );
}

/** Returns the PostgreSQL driver with which a driver is compared. */
function peerOf(driver: string): "postgres.js" | "postgres.js-tls" {
  return driver === "tls" ? "postgres.js-tls" : "postgres.js";
}

/** Returns a port that reaches `port` with the delay. */
function delayed(port: number): number {
  const own = freePorts(1);
  stack.adopt(new DelayedLink(own, port, Number(options.delay), new Bandwidth()), (link) => link.close());
  return own;
}

async function startNodes(project: string, protection?: "tls" | "secret"): Promise<Nodes> {
  const { certificate, key } = await authority.sign("node");
  const token = protection === "tls" ? crypto.randomUUID() : undefined;
  const security = token === undefined ? [] : ["--token", token, "--tls-cert", certificate, "--tls-key", key];
  if (protection === "secret") security.push("--cluster-secret", crypto.randomUUID());
  const cluster = stack.use(await BenchCluster.empty(["--exit-with-parent", STABLE_LEADER, ...security]));
  for (let count = 0; count < 3; count++) {
    const node = cluster.addNode();
    node.program = `${project}/node_modules/walraft/dist/npm/program/walraft.js`;
    node.authority = token && authority.text;
    node.listen("mysql");
    if (options.delay !== undefined) {
      node.announcedRaftPort = delayed(node.raftPort);
      node.extra.push("--advertise-http", `127.0.0.1:${delayed(node.httpPort)}`);
    }
    node.start();
  }
  await cluster.ready();
  const leader = await cluster.leader();
  const processIds = cluster.nodes.map(({ processId }) => processId);
  return {
    driver: "walraft",
    url: leader.url,
    token,
    processIds,
    leaderUsage: () => leaderUsage(leader),
    mysqlUrl: `mysql://root@${leader.protocolAddress}/main`,
  };
}

/** Resolves once the application has connected and created its tables. */
async function startApplication(project: string, server: Server): Promise<Application> {
  type Outcome = Record<"count" | "reruns" | "ms" | "cpuUs", number>;
  const application = stack.use(
    new JobProcess<object, Outcome>(`${project}/application.mjs`, [options.node]),
  );
  const open = (calls: number) => application.ask({ ...server, workload: "read", calls, ms: 0 }, 0);
  await open(0);
  const measure = async (load: Load, seconds: number): Promise<Round> => {
    // This reopens the connections that timed out during the other systems' turns. Node.js opens up to two per
    // caller, because a connection becomes free only after its caller has continued.
    await open(2 * load.calls);
    const runMs = seconds * 1_000;
    const leaderBefore = await server.leaderUsage?.();
    const beforeMs = cpuMs(server.processIds)!;
    const { count, reruns, ms, cpuUs } = await application.ask({ ...server, ...load, ms: runMs }, runMs);
    const serverUs = (cpuMs(server.processIds)! - beforeMs) * 1_000 / count;
    const leader = leaderBefore && usageSince(leaderBefore, await server.leaderUsage!());
    return { perSecond: count / ms * 1_000, applicationUs: cpuUs / count, serverUs, count, reruns, leader };
  };
  return { measure, checkInvariants: () => application.ask({ isCheck: true }, 0) };
}

/** Starts only what the selected rows need, because even an idle node takes CPU time from the others. */
async function startWalraft(name: System["name"], project: string): Promise<System[]> {
  const wanted = new Set(LOADS.flatMap(driversFor));
  const systems: System[] = [];
  const add = async (driver: Driver, server: Server): Promise<void> =>
    void systems.push({ name, driver, ...await startApplication(project, server) });
  if (!wanted.isDisjointFrom(new Set(["client", "concurrent", "mysql2"]))) {
    const nodes = await startNodes(project);
    await add("client", nodes);
    if (wanted.has("concurrent")) await add("concurrent", { ...nodes, isConcurrent: true });
    if (wanted.has("mysql2")) await add("mysql2", { ...nodes, driver: "mysql2", url: nodes.mysqlUrl });
  }
  for (const driver of ["tls", "secret"] as const) {
    if (wanted.has(driver)) await add(driver, await startNodes(project, driver));
  }
  return systems;
}

async function startSystems(): Promise<System[]> {
  const install = (source: string): string => installProject(stack, source, FILES, PACKAGES);
  const project = install(options.after);
  const before = options.before === undefined ? undefined : install(options.before);
  // This replaces any authority that the machine needs for downloads, so they come first.
  Deno.env.set("NODE_EXTRA_CA_CERTS", authority.file);
  const systems = await startWalraft("walraft", project);
  if (before !== undefined) systems.push(...await startWalraft("walraft before", before));
  if (options.postgres !== undefined) {
    const servers = stack.use(await ServerProcesses.open("postgres"));
    const password = crypto.randomUUID();
    const url = await startPostgres(servers, options.postgres, 2, {
      ...await authority.sign("node"),
      password,
    });
    for (const [driver, token] of [["postgres.js", undefined], ["postgres.js-tls", password]] as const) {
      const server = { driver: "postgres", url, token, processIds: servers.processIds } as const;
      systems.push({ name: "PostgreSQL", driver, ...await startApplication(project, server) });
    }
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
  for (const { checkInvariants } of systems) await checkInvariants();
  return results.map(({ name, driver, rounds }, at) => {
    const postgres = name === "PostgreSQL"
      ? undefined
      : results.find((other) => other.driver === peerOf(driver));
    const before = results.find((other) => other.name === "walraft before" && other.driver === driver);
    const median = (figure: Exclude<keyof Round, "leader">): string =>
      whole(quantile(rounds.map((each) => each[figure]), 0.5));
    const total = (figure: "count" | "reruns"): number => rounds.reduce((sum, each) => sum + each[figure], 0);
    return [
      `${load.workload}/${load.calls}/${driver}`,
      name,
      median("perSecond"),
      pairedRatio(rounds, before?.rounds),
      pairedRatio(rounds, postgres?.rounds),
      median("applicationUs"),
      median("serverUs"),
      ...leaderCells(
        rounds.map(({ leader }) => leader).filter((usage) => usage !== undefined),
        total("count"),
      ),
      `${total("reruns")} of ${total("count")}`,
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
  ...LEADER_HEAD,
  "reruns",
  "first second",
  "warm-up s",
];
const systems = await startSystems();
const rows: string[][] = [];
for (const load of LOADS) {
  const drivers = driversFor(load);
  if (drivers.length === 0) continue;
  const wanted = systems.filter(({ driver }) =>
    drivers.some((each) => driver === each || driver === peerOf(each))
  );
  const measured = await compare(wanted, load);
  for (const row of measured) console.error(row.join(" | "));
  rows.push(...measured);
}
console.log(`${machineText(describeMachine())}; Node.js ${execFileSync(options.node, ["--version"])}`);
console.log(markdownTable(HEAD, rows, 2));
