/**
 * Measures the CPU time of bulk work on one node, next to the tool that a user would pick instead. Needs Linux,
 * Node.js, `sqlite3` and `mysql`.
 *
 *   deno run -A bench/bulk/bulk_bench.ts [--before PATH] [--after PATH] [--postgres BIN_DIRECTORY]
 *     [--only PATTERN] [--rows 160000] [--seed 1] [--rounds 3]
 *
 * `--before` takes a source directory or a packed npm package, and so does `--after`, which defaults to this directory.
 * Each version runs with its own command and client. A figure is the median CPU time of the client and the server
 * together, on a new server, so it includes V8's warm-up.
 */
import { parseArgs } from "node:util";
import { installProject } from "../client/install_project.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { processSeconds } from "../support/process_memory.ts";
import { markdownTable } from "../support/report.ts";
import { ratioText } from "../support/versions.ts";
import { makeRows, writeFiles } from "./bulk_data.ts";
import { type Setting, sqlite3, type Work, type Workload, WORKLOADS } from "./bulk_workloads.ts";

const PACKAGES = ["@libsql/client@0.18.0", "postgres@4.4.0"];

const { values: options } = parseArgs({
  options: {
    before: { type: "string" },
    after: { type: "string", default: `${import.meta.dirname}/../..` },
    postgres: { type: "string" },
    only: { type: "string", default: "" },
    rows: { type: "string", default: "160000" },
    seed: { type: "string", default: "1" },
    rounds: { type: "string", default: "3" },
  },
});

function temporaryDirectory(stack: AsyncDisposableStack): string {
  const directory = Deno.makeTempDirSync({ prefix: "walraft-bulk-" });
  return stack.adopt(directory, () => Deno.remove(directory, { recursive: true }));
}

/** Returns the CPU seconds of all processes, or null if the system is not available. */
async function measure(project: string, prepare: Workload["preparePeer"]): Promise<number | null> {
  await using stack = new AsyncDisposableStack();
  const scratch = temporaryDirectory(stack);
  const work = await prepare({ ...data, project, scratch, postgres: options.postgres, stack });
  if (work === undefined) return null;
  const before = processSeconds(Deno.pid);
  await work.run();
  const seconds = processSeconds(Deno.pid) - before;
  await work.check?.();
  return seconds;
}

async function onNewNode({ prepare }: Workload, setting: Setting): Promise<Work> {
  const program = `${setting.project}/node_modules/walraft/dist/npm/program/walraft.js`;
  const cluster = setting.stack.use(await BenchCluster.empty(["--exit-with-parent"], program));
  const node = cluster.addNode();
  node.listen("mysql");
  node.start();
  await cluster.ready();
  return await prepare(setting, node);
}

/** Returns the workload's table row. Every other round runs the systems in reverse. */
async function compare(workload: Workload): Promise<string[]> {
  const ours = (setting: Setting): Promise<Work> => onNewNode(workload, setting);
  const systems = [
    () => measure(project, ours),
    () => earlier === undefined ? null : measure(earlier, ours),
    () => measure(project, workload.preparePeer),
  ].map((run) => ({ run, rounds: [] as (number | null)[] }));
  for (let round = 0; round < Number(options.rounds); round++) {
    for (const { run, rounds } of round % 2 === 0 ? systems : systems.toReversed()) rounds.push(await run());
  }
  const medians = systems.map(({ rounds }) => rounds.sort((a, b) => a! - b!)[rounds.length >> 1] ?? null);
  const [present = null, before = null, peer = null] = medians;
  const seconds = medians.map((value) => value?.toFixed(2) ?? "–");
  return [workload.name, workload.peer, ...seconds, ratioText(present, before), ratioText(present, peer)];
}

await using stack = new AsyncDisposableStack();
const install = (source: string): string =>
  installProject(stack, source, ["../bulk/bulk_application.mjs"], PACKAGES);
const project = install(options.after);
const earlier = options.before === undefined ? undefined : install(options.before);
const data = {
  rows: makeRows(Number(options.rows), Number(options.seed)),
  directory: temporaryDirectory(stack),
};
writeFiles(data);
sqlite3(`${data.directory}/ticket.db`, `.read ${data.directory}/ticket.sql`);

const rows: string[][] = [];
for (const workload of WORKLOADS.filter(({ name }) => new RegExp(options.only).test(name))) {
  rows.push(await compare(workload));
  console.error(rows.at(-1)!.join(" | "));
}
console.log(machineText(describeMachine()));
console.log(markdownTable(["workload", "peer", "CPU s", "before", "peer's", "÷ before", "÷ peer"], rows, 2));
