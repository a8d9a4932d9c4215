import { sharedExecutable } from "./shared_builds.ts";
import { REQUIRED_TOOLS, toolDirectory } from "./tool_directory.ts";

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

/** Calls `body` with a copy of the self-extracting executable that has never run, and cleans up. */
export function withBuiltExecutable(body: (executable: BuiltExecutable) => Promise<void>): Promise<void> {
  return withExecutable(async (path) => Deno.copyFile(await sharedExecutable(), path), body);
}

/** Calls `build` with a path in a temporary directory, calls `body` with the result, and cleans up. */
export async function withExecutable(
  build: (path: string) => Promise<void>,
  body: (executable: BuiltExecutable) => Promise<void>,
): Promise<void> {
  const directory = await Deno.realPath(await Deno.makeTempDir({ prefix: "walraft-executable-" }));
  try {
    const path = `${directory}/dist/walraft`;
    await Deno.mkdir(`${directory}/dist`);
    await build(path);
    const workDirectory = `${directory}/empty`;
    await Deno.mkdir(workDirectory);
    const PATH = await toolDirectory(`${directory}/tools`, REQUIRED_TOOLS);
    const env = { PATH, XDG_CACHE_HOME: `${directory}/cache` };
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
