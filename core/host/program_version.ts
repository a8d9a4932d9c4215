/**
 * What this program calls itself. `deno.json` has the version: `0.2.0` in the commit of a release, `0.3.0-dev` in those after it,
 * which git tells apart. A build writes the answer into its bundle, so only a program that runs from source asks git.
 */
import { crc32 } from "node:zlib";
import project from "../../deno.json" with { type: "json" };

const ROOT = new URL("../../", import.meta.url);
/** Git answers within milliseconds; a repository on a network that hangs must not keep a node from starting. */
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
 * `0.3.0-dev` becomes `0.3.0-dev.gCOMMIT`. Changes that are not committed add `xHASH` to any version, since they make another
 * program of it. Without git, or without its history, the version stays as it is.
 *
 * @param folder root of the source, which ends in `/`
 */
export async function versionOfTree(version: string, directory: string): Promise<string> {
  const described = await git(directory, ["describe", "--always", "--abbrev=40", "--exclude=*", "--dirty=!"]);
  if (described === undefined) return version;
  const parts = version.endsWith("-dev") ? [`g${described.slice(0, COMMIT_DIGITS)}`] : [];
  if (described.trimEnd().endsWith("!")) parts.push(`x${await hashOfChanges(directory)}`);
  return parts.length === 0 ? version : `${version}${version.includes("-") ? "." : "-"}${parts.join(".")}`;
}

/** Of changed files, and of those that git does not know yet, which changed ones may import. */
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

/** What it prints; undefined when that is impossible here. */
async function git(directory: string, args: readonly string[]): Promise<string | undefined> {
  // A question to the person at the terminal would come with every command.
  if (Deno.permissions.querySync({ name: "run", command: "git" }).state !== "granted") return undefined;
  try {
    const { success, stdout } = await new Deno.Command("git", {
      // Not the repository around a folder that has none of its own.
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
