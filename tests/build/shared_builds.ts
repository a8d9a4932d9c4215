/** Builds the executable and the npm package once per test run, with the same tasks as a release. */
import assert from "node:assert/strict";
import { runDeno } from "../../net/cli/packaging/run_deno.ts";
import { sharedDirectory } from "../support/shared_directory.ts";

async function runTask(task: string, output: string): Promise<void> {
  const result = await runDeno(["task", task, "--output", output]);
  assert.ok(result.success, `deno task ${task} failed: ${result.output}`);
}

/** Returns the path of the self-extracting executable, which is the only file in its directory. */
export async function sharedExecutable(): Promise<string> {
  return `${await sharedDirectory("executable", (empty) => runTask("build", `${empty}/walraft`))}/walraft`;
}

/** Returns the path of the npm package's tarball. */
export async function sharedPackage(): Promise<string> {
  const directory = await sharedDirectory("package", (empty) => runTask("pack", empty));
  const [tarball] = Deno.readDirSync(directory);
  return `${directory}/${tarball!.name}`;
}
