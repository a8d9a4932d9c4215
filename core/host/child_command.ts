/** Builds the command that starts one of a node's child processes. */
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import { IS_COMPILED } from "./compiled.ts";

/** Read once, because Linux appends " (deleted)" after the file is removed, even if it is then restored. */
export const RUNTIME_PATH: string = Deno.execPath();

/** The node's own score may already be high: Kubernetes gives a pod up to 1000, which is the maximum. */
const RAISE_SCORE =
  "read -r score </proc/self/oom_score_adj; echo $((score > 0 ? 1000 : 500)) >/proc/self/oom_score_adj";

/**
 * A command prefix that raises a child's OOM score, so that Linux kills it before the node. Linux
 * lets any process raise its own score. The prefix uses a shell because Deno cannot write to /proc without
 * `--allow-all`.
 */
export const FIRST_TO_END: readonly string[] = Deno.build.os === "linux"
  ? ["/bin/sh", "-c", `{ ${RAISE_SCORE}; } 2>/dev/null; exec "$0" "$@"`]
  : [];

/**
 * Returns a Deno permission flag for the given paths. Deno splits the list at commas, so the flag cannot
 * express a path that contains a comma. If any path contains one, the returned flag allows all paths.
 */
export function allow(what: "read" | "write", ...paths: string[]): string {
  return paths.some((path) => path.includes(",")) ? `--allow-${what}` : `--allow-${what}=${paths.join(",")}`;
}

/**
 * Returns the command that runs this program with the given permissions and heap limit. A compiled binary
 * accepts neither, so its children restrict themselves.
 */
export function childCommand(
  program: string,
  permissions: readonly string[],
  heapBytesMax?: number,
): string[] {
  // `spawn` rewrites the arguments after `Deno.execPath()` as if they were meant for Node.js, unless they start
  // with a Deno subcommand. A different spelling of the path prevents this.
  if (IS_COMPILED) return [`/.${RUNTIME_PATH}`];
  const path = fileURLToPath(program);
  const heap = heapBytesMax === undefined ? "" : `,--max-old-space-size=${Math.ceil(heapBytesMax / 2 ** 20)}`;
  const flags = [`--v8-flags=--max-semi-space-size=2${heap}`, "--no-prompt", "--cached-only"];
  // A bundle has no dependencies.
  if (path.endsWith(".js")) flags.push("--no-config", "--no-lock", "--no-npm", "--no-remote");
  // Make the child use the same package versions as the node. By default, Deno would look for newer ones.
  else flags.push(hasLockFile(dirname(path)) ? "--frozen" : "--no-lock");
  return [RUNTIME_PATH, "run", ...flags, ...permissions, path];
}

/** Whether there is a lock file next to the nearest configuration file, which is where Deno looks for it. */
function hasLockFile(directory: string): boolean {
  if (["deno.json", "deno.jsonc"].some((name) => existsSync(`${directory}/${name}`))) {
    return existsSync(`${directory}/deno.lock`);
  }
  return directory !== dirname(directory) && hasLockFile(dirname(directory));
}
