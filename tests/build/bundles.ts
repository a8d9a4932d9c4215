import { doesNotMatch, equal, match, ok } from "node:assert/strict";
import { childrenRunning } from "../../bench/support/process_memory.ts";
import { EXECUTOR_BUNDLE, PROGRAM_BUNDLE } from "../../core/host/executor/program_files.ts";
import { eventually } from "../cluster/process_cluster.ts";
import { freePorts } from "../support/free_ports.ts";
import type { BuiltExecutable } from "./built_executable.ts";
import { inExecutor } from "../support/inline_engine.ts";

/** Returns the directory into which the executable has unpacked itself. */
function homeOf({ env }: BuiltExecutable): string {
  const root = `${env.XDG_CACHE_HOME}/walraft`;
  return `${root}/${[...Deno.readDirSync(root)][0]!.name}`;
}

/** Checks the bundles' text, and follows a real stack trace to its source as `net/cli/README.md` describes. */
export async function checkBundles(executable: BuiltExecutable): Promise<void> {
  const read = (name: string): string => Deno.readTextFileSync(`${homeOf(executable)}/${name}`);
  const [program, executor] = [read(PROGRAM_BUNDLE), read(EXECUTOR_BUNDLE)];
  for (const text of [program, executor]) equal(/.{0,40}[^\0-\x7f]/.exec(text)?.[0], undefined);
  ok(executor.length < program.length / 3, `${executor.length} of ${program.length} bytes`);

  const { stderr } = await executable.command(["executor", "{"], { NO_COLOR: "1" }).output();
  const [, number] = /at runExecutor .*walraft\.js:(\d+):/.exec(new TextDecoder().decode(stderr)) ?? [];
  const lines = program.split("\n", Number(number));
  equal(lines.findLast((line) => line.startsWith("// ")), "// core/host/executor/executor_program.ts");
  match(lines.at(-1)!, /^const given\d*=parseChildSettings\(settings\d*\);$/);
}

/** Replaces the executors' bundle under a running node, as a package manager would. */
export async function checkUpgradeInPlace(executable: BuiltExecutable): Promise<void> {
  const path = `${homeOf(executable)}/${EXECUTOR_BUNDLE}`;
  const original = Deno.readTextFileSync(path);
  const port = freePorts(2);
  const args = ["serve", "--data=upgraded", `--http=127.0.0.1:${port}`, `--raft=127.0.0.1:${port + 1}`];
  await using node = executable.command(args).spawn();
  const output = node.output();
  const query = async (): Promise<string> => {
    const request = { method: "POST", body: JSON.stringify({ sql: inExecutor("SELECT hex(zeroblob(2))") }) };
    const headers = { "content-type": "application/json" };
    const url = `http://127.0.0.1:${port}/v1/databases/main/execute`;
    return await fetch(url, { ...request, headers }).then((response) => response.text()).catch(String);
  };
  await eventually("the node runs a query", async () => (await query()).includes('"0000"'));
  const executors = childrenRunning(node.pid, "executor");
  ok(Deno.readTextFileSync(`/proc/${executors[0]}/cmdline`).includes(path));
  try {
    Deno.writeTextFileSync(path, original.replace(/(?<=name:"walraft",\s*version:")\d/, "9"));
    for (const processId of executors) Deno.kill(processId, "SIGKILL");
    doesNotMatch(await query(), /"0000"/);
    const { code, stderr } = await output;
    match(new TextDecoder().decode(stderr), /was replaced by another version; start the node again/);
    equal(code, 1);
  } finally {
    Deno.writeTextFileSync(path, original);
  }
}
