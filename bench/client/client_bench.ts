/**
 * Measures the installed TypeScript client in Node.js, next to mysql2 on the same three nodes. Linux only.
 *
 *   deno run -A bench/client/client_bench.ts [--before PATH] [--postgres BIN_DIRECTORY] [--node PROGRAM]
 *     [--only PATTERN] [--rounds 5] [--seconds 1] [--warmup 3]
 *
 * `--only` selects rows, such as `read/64`. Ratios are medians over the rounds, relative to the first system.
 */
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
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
import { versionsOf } from "../support/versions.ts";

const DRIVERS = ["mysql2@3.27.0", "postgres@4.4.0"];
/** A writer stays in an executor for a while after a large batch, so single calls are measured first. */
const LOADS = [1, 64].flatMap((calls) =>
  ["read", "rows", "insert", "transaction"].map((workload) => ({ workload, calls }))
);

interface Server {
  readonly driver: "walraft" | "mysql2" | "postgres";
  readonly url: string;
  readonly token?: string | undefined;
  readonly processIds: readonly number[];
}

interface Round {
  readonly perSecond: number;
  readonly applicationUs: number;
  readonly serverUs: number;
}

type Load = typeof LOADS[number];
type Measure = (load: Load, seconds: string) => Promise<Round>;

const { values: options } = parseArgs({
  options: {
    before: { type: "string" },
    postgres: { type: "string" },
    node: { type: "string", default: "node" },
    only: { type: "string", default: "" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "1" },
    warmup: { type: "string", default: "3" },
  },
});
await using stack = new AsyncDisposableStack();
const authority = stack.use(await TestAuthority.create());
Deno.env.set("NODE_EXTRA_CA_CERTS", authority.file);

/** Returns the application's path in a project with the npm package of a source directory. */
function installApplication(source: string): string {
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
    ...DRIVERS,
  ], { cwd });
  Deno.copyFileSync(new URL("application.mjs", import.meta.url), `${cwd}/application.mjs`);
  return `${cwd}/application.mjs`;
}

/** @param token if set, the nodes also use TLS */
async function startNodes(program: string, token?: string): Promise<Server & { readonly mysqlUrl: string }> {
  const { certificate, key } = await authority.sign("node");
  const security = token === undefined ? [] : ["--token", token, "--tls-cert", certificate, "--tls-key", key];
  const cluster = stack.use(await BenchCluster.empty(["--exit-with-parent", STABLE_LEADER, ...security]));
  for (let count = 0; count < 3; count++) {
    const node = cluster.addNode();
    node.program = program;
    node.authority = token && authority.text;
    node.listen("mysql");
    node.start();
  }
  await cluster.ready();
  const { url, protocolAddress } = await cluster.leader();
  const processIds = cluster.nodes.map(({ processId }) => processId);
  return { driver: "walraft", url, token, processIds, mysqlUrl: `mysql://root@${protocolAddress}/main` };
}

function startApplication(path: string, server: Server): Measure {
  const application = stack.use(
    new JobProcess<object, Record<"count" | "ms" | "cpuUs", number>>(path, [options.node]),
  );
  return async (load, seconds) => {
    const runMs = Number(seconds) * 1_000;
    const beforeMs = cpuMs(server.processIds)!;
    const { count, ms, cpuUs } = await application.ask({ ...server, ...load, ms: runMs }, runMs);
    const serverUs = (cpuMs(server.processIds)! - beforeMs) * 1_000 / count;
    return { perSecond: count / ms * 1_000, applicationUs: cpuUs / count, serverUs };
  };
}

async function startSystems(): Promise<Map<string, Measure>> {
  const systems = new Map<string, Measure>();
  const versions = versionsOf(options.before);
  const present = versions.at(-1)!;
  for (const { name, program } of versions.slice(0, -1)) {
    systems.set(name, startApplication(installApplication(dirname(program)), await startNodes(program)));
  }
  const path = installApplication(`${import.meta.dirname}/../..`);
  const nodes = await startNodes(present.program);
  systems.set(present.name, startApplication(path, nodes));
  systems.set(
    "walraft, TLS and token",
    startApplication(path, await startNodes(present.program, crypto.randomUUID())),
  );
  systems.set("walraft, mysql2", startApplication(path, { ...nodes, driver: "mysql2", url: nodes.mysqlUrl }));
  if (options.postgres === undefined) return systems;
  const servers = stack.use(await ServerProcesses.open("postgres"));
  const url = await startPostgres(servers, options.postgres);
  return systems.set(
    "PostgreSQL, postgres.js",
    startApplication(path, { driver: "postgres", url, processIds: servers.processIds }),
  );
}

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1]!;
}

/** Returns a table row for each system. Every other round runs the systems in reverse. */
async function compare(systems: ReadonlyMap<string, Measure>, load: Load): Promise<string[][]> {
  const results = [...systems].map(([name, measure]) => ({ name, measure, rounds: [] as Round[] }));
  for (const { measure } of results) await measure(load, options.warmup);
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const { measure, rounds } of round % 2 === 0 ? results : results.toReversed()) {
      // This reopens the connections that timed out during the other systems' turns. Node.js opens up to two per
      // caller, because a connection becomes free only after its caller has continued.
      await measure({ ...load, calls: 2 * load.calls }, "0");
      rounds.push(await measure(load, options.seconds));
    }
  }
  return results.map(({ name, rounds }) => {
    const figures = (["perSecond", "applicationUs", "serverUs"] as const).flatMap((figure) => [
      whole(median(rounds.map((each) => each[figure]))),
      median(rounds.map((each, at) => each[figure] / results[0]!.rounds[at]![figure])).toFixed(2),
    ]);
    return [`${load.workload}/${load.calls}`, name, ...figures];
  });
}

const systems = await startSystems();
const rows: string[][] = [];
for (
  const load of LOADS.filter(({ workload, calls }) => new RegExp(options.only).test(`${workload}/${calls}`))
) {
  console.error(`Measuring ${load.workload}/${load.calls}`);
  rows.push(...await compare(systems, load));
}
console.log(`${machineText(describeMachine())}; Node.js ${execFileSync(options.node, ["--version"])}`);
console.log(
  markdownTable(
    ["workload/calls", "system", "calls/s", "ratio", "application µs", "ratio", "server µs", "ratio"],
    rows,
    2,
  ),
);
