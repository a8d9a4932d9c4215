import { buildExecutable } from "../../net/cli/packaging/build_executable.ts";
import { ownTarget } from "../../net/cli/packaging/targets.ts";
import { toolDirectory } from "./tool_directory.ts";

const REPOSITORY_ROOT = new URL("../../", import.meta.url).pathname;

/** An executable, set up to run in an empty directory without Deno or Node. */
export interface BuiltExecutable {
  readonly path: string;
  /** The working directory, which is initially empty. */
  readonly workDirectory: string;
  /** All environment variables of the processes that run the executable. */
  readonly env: Readonly<Record<string, string>>;
  /** Returns a command that runs the executable with piped output and no input. */
  command(args: readonly string[], more?: Readonly<Record<string, string>>): Deno.Command;
}

/** Builds the self-extracting executable from `entryPath`, calls `body`, and cleans up. */
export function withBuiltExecutable(
  body: (executable: BuiltExecutable) => Promise<void>,
  entryPath = `${REPOSITORY_ROOT}main.ts`,
): Promise<void> {
  // Use the fastest compression, because size does not matter in a test.
  const options = { entryPath, target: ownTarget(), compressionLevel: 1 };
  return withExecutable((outputPath) => buildExecutable({ ...options, outputPath }), body);
}

/** Calls `build` with a path in a temporary directory, calls `body` with the result, and cleans up. */
export async function withExecutable(
  build: (path: string) => Promise<void>,
  body: (executable: BuiltExecutable) => Promise<void>,
): Promise<void> {
  const directory = await Deno.realPath(await Deno.makeTempDir({ prefix: "walraft-executable-" }));
  try {
    const path = `${directory}/dist/walraft`;
    await build(path);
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
