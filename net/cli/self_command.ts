import { fileURLToPath } from "node:url";
import { IS_COMPILED } from "../../core/host/compiled.ts";
import { SYSTEM_PERMISSIONS } from "../../core/host/system_permissions.ts";

/**
 * The program's Deno permissions. The program must be able to access any file or address in its options,
 * start copies of itself, lower the priority of long-running statements, and read its container's memory
 * limit. `--allow-run=deno` is not enough, because under npx, `deno` is a link to the real binary. The tasks
 * in `deno.json` use the same permissions.
 */
export const PERMISSIONS = [
  "-RWNE",
  "--allow-run",
  `--allow-sys=${Object.keys(SYSTEM_PERMISSIONS).join(",")}`,
];

const V8_OPTIONS = [
  // The young generation may grow to 16 MiB under load. In a smaller one, pending requests survive into the old
  // generation, and a larger one only takes more memory.
  "--max-semi-space-size=8",
  // Most of a request's functions run only once per request, so V8 would by default take seconds to optimize them.
  "--invocation-count-for-maglev=100",
  "--minimum-invocations-after-ic-update=100",
];

/** The tasks in `deno.json` and the executable use the same flag. */
export const V8_FLAGS = `--v8-flags=${V8_OPTIONS.join(",")}`;

/**
 * Allows `Deno.listen({ reusePort: true })`, with which a node and its serving processes share the HTTP port.
 * `deno.json` enables the same feature, but a bundle runs without that file.
 */
export const SHARED_PORT_FLAG = "--unstable-net";

/**
 * Returns the executable and leading arguments that start another copy of this program. The self-extracting
 * executable passes this command as a JSON array in `WALRAFT_SELF_COMMAND`. If that variable is not set, the
 * command is the compiled binary itself, or Deno with the entry module.
 */
export function selfCommand(
  environment: Readonly<Record<string, string | undefined>>,
  execPath: string,
  mainModule: string,
): readonly string[] {
  const given = givenCommand("WALRAFT_SELF_COMMAND", environment);
  if (given !== undefined) return given;
  if (IS_COMPILED) return [execPath];
  const entry = mainModule.startsWith("file:") ? fileURLToPath(mainModule) : mainModule;
  return [execPath, "run", ...PERMISSIONS, V8_FLAGS, SHARED_PORT_FLAG, entry];
}

/**
 * Returns the command that users and services should run. It differs from `selfCommand` when the npm launcher
 * started the program. In that case, `selfCommand` refers to a per-user cache that other users cannot read.
 */
export function installedCommand(
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] | undefined {
  return givenCommand("WALRAFT_INSTALLED_COMMAND", environment);
}

function givenCommand(
  name: string,
  environment: Readonly<Record<string, string | undefined>>,
): readonly string[] | undefined {
  const text = environment[name] ?? "";
  if (text === "") return undefined;
  let command: unknown;
  try {
    command = JSON.parse(text);
  } catch {
    command = undefined;
  }
  if (!Array.isArray(command) || command.length === 0 || command.some((part) => typeof part !== "string")) {
    throw new Error(
      `Cannot use ${name}: it must be a JSON array of strings, but is ${text.slice(0, 100)}`,
    );
  }
  return command as string[];
}
