/**
 * Determines the program's version. In a release commit, `deno.json` has a version such as `0.2.0`. Later
 * commits all have a version such as `0.8.0-dev`, so the Git hash is appended to distinguish them. A build
 * embeds the result in the bundle, so Git is called only when the program runs from source.
 */
import { crc32 } from "node:zlib";
import project from "../../deno.json" with { type: "json" };

const ROOT = new URL("../../", import.meta.url);
/**
 * Git normally responds within milliseconds, but a hung network file system must not prevent a node from
 * starting.
 */
const GIT_MS_MAX = 5_000;
const COMMIT_DIGITS = 8;

/** @param entry URL of main.ts, or of the bundle */
export function programVersion(entry: string): Promise<string> {
  const isSource = entry.startsWith("file:") && entry.endsWith(".ts");
  return isSource
    ? versionOfTree(project.version, decodeURIComponent(ROOT.pathname))
    : Promise.resolve(project.version);
}

/**
 * Turns `0.8.0-dev` into `0.8.0-dev.gCOMMIT`. If there are uncommitted changes, `xHASH` is appended, even to
 * a release version. If Git or the repository is unavailable, the version is returned unchanged.
 * @param directory the source root, ending in `/`
 */
export async function versionOfTree(version: string, directory: string): Promise<string> {
  const described = await git(directory, ["describe", "--always", "--abbrev=40", "--exclude=*", "--dirty=!"]);
  if (described === undefined) return version;
  const parts = version.endsWith("-dev") ? [`g${described.slice(0, COMMIT_DIGITS)}`] : [];
  if (described.trimEnd().endsWith("!")) parts.push(`x${await hashOfChanges(directory)}`);
  return parts.length === 0 ? version : `${version}${version.includes("-") ? "." : "-"}${parts.join(".")}`;
}

/** Hashes the uncommitted changes. Untracked files are included, because modified files may import them. */
async function hashOfChanges(directory: string): Promise<string> {
  const changes = await git(directory, ["diff", "HEAD", "--binary", "--no-ext-diff", "--no-color"]) ?? "";
  const unknown =
    await git(directory, ["ls-files", "-z", "--others", "--exclude-standard", "--", "core", "net"]) ?? "";
  const paths = unknown.split("\0").filter((path) => path !== "");
  const hash = paths.reduce(
    (sum, path) => crc32(Deno.readFileSync(directory + path), crc32(path, sum)),
    crc32(changes),
  );
  return hash.toString(16).padStart(8, "0");
}

/** Returns the output of a Git command, or undefined if it cannot run or fails. */
async function git(directory: string, args: readonly string[]): Promise<string | undefined> {
  // Check the permission without requesting it. A request would prompt the user on every command.
  if (Deno.permissions.querySync({ name: "run", command: "git" }).state !== "granted") return undefined;
  try {
    const { success, stdout } = await new Deno.Command("git", {
      // Explicit paths keep Git from using an enclosing repository.
      args: [`--git-dir=${directory}.git`, `--work-tree=${directory}`, ...args],
      cwd: directory,
      env: { GIT_OPTIONAL_LOCKS: "0" },
      stdin: "null",
      stderr: "null",
      signal: AbortSignal.timeout(GIT_MS_MAX),
    }).output();
    return success ? new TextDecoder().decode(stdout) : undefined;
  } catch {
    return undefined;
  }
}
