import assert from "node:assert/strict";
import { buildExecutable } from "../../net/cli/packaging/build_executable.ts";
import { ownTarget } from "../../net/cli/packaging/targets.ts";

const REPOSITORY_ROOT = new URL("../../", import.meta.url).pathname;
/** All that a machine has to have, see net/cli/README.md. There is no deno, node or npx among them. */
const TOOLS = "sh uname tail gzip tar cksum sync mktemp mkdir mv rm id sed".split(" ");

/** A self-extracting executable on a machine that has neither Deno nor Node, in an empty folder. */
export interface BuiltExecutable {
  readonly path: string;
  /** Where it runs; empty at the start. */
  readonly workDirectory: string;
  /** The whole environment of its processes. */
  readonly env: Readonly<Record<string, string>>;
  /** A process of the executable; output is piped, input is empty. */
  command(args: readonly string[], more?: Readonly<Record<string, string>>): Deno.Command;
}

/** Builds from `entryPath`, calls `body`, and removes everything again. */
export async function withBuiltExecutable(
  body: (executable: BuiltExecutable) => Promise<void>,
  entryPath = `${REPOSITORY_ROOT}main.ts`,
): Promise<void> {
  const directory = await Deno.realPath(await Deno.makeTempDir({ prefix: "walraft-executable-" }));
  try {
    const path = `${directory}/dist/walraft`;
    // The level costs nothing but size, and a test reads the file once.
    await buildExecutable({ entryPath, outputPath: path, target: ownTarget(), compressionLevel: 1 });
    const workDirectory = `${directory}/empty`;
    await Deno.mkdir(workDirectory);
    const env = { PATH: await toolDirectory(`${directory}/tools`), XDG_CACHE_HOME: `${directory}/cache` };
    const command = (args: readonly string[], more: Readonly<Record<string, string>> = {}) =>
      new Deno.Command(path, {
        args: [...args],
        cwd: workDirectory,
        env: { ...env, ...more },
        clearEnv: true,
        stdin: "null",
        stdout: "piped",
        stderr: "piped",
      });
    await body({ path, workDirectory, env, command });
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

/** A folder of links to the tools and to nothing else, to be the whole PATH. */
export async function toolDirectory(directory: string, tools: readonly string[] = TOOLS): Promise<string> {
  await Deno.mkdir(directory, { recursive: true });
  for (const tool of tools) {
    const path = (Deno.env.get("PATH") ?? "").split(":").map((each) => `${each}/${tool}`).find(isFile);
    assert.ok(path !== undefined, `Cannot run this test: ${tool} is not on PATH`);
    await Deno.symlink(path, `${directory}/${tool}`);
  }
  return directory;
}

function isFile(path: string): boolean {
  try {
    return Deno.statSync(path).isFile;
  } catch {
    return false;
  }
}
