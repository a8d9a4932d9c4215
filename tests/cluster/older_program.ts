/** Extracts older versions from this repository's Git history. */
import { fail } from "node:assert/strict";

/**
 * The commits of all releases, oldest first. Tests upgrade a cluster from each release and then downgrade the
 * cluster again.
 */
export const RELEASES: readonly string[] = [
  "e4ba31a8c4ee87bb5da9cd273acaa4c22901f282",
  "d8f59a3de960a67902263e694d3df98a9c0d0be4",
  "59d569dc0b9439c22b310d7e3d75e79339a8bbcd",
  "365f2a9a96a93ac798e61f7ada41337e3ec16170",
  "e607fefe27d4435d8d6362eea2a59eea09e7f1b1",
];

/** The releases up to 0.2, which have no procedures, write options, branches or archive. */
export const RELEASES_TO_0_2: readonly string[] = RELEASES.slice(0, 3);

/** The paths needed to run a node. */
const PROGRAM = ["core", "net", "main.ts", "deno.json", "deno.lock"];
const GIT_MS_MAX = 60_000;
const REPOSITORY = new URL("../..", import.meta.url).pathname;

/**
 * Extracts the program's files, or other given paths, from a commit into `directory`. In a shallow clone, the
 * commit is fetched first. In CI, a missing commit fails the test.
 * @param commit the full 40-digit hash, because Git servers reject abbreviated hashes
 * @returns the reason for a failure, or undefined on success
 */
export async function writeOlderProgram(
  commit: string,
  directory: string,
  paths: readonly string[] = PROGRAM,
): Promise<string | undefined> {
  const archive = `${directory}/program.tar`;
  const isMissing = await run("git", ["cat-file", "-e", commit]) !== undefined;
  const reason = (isMissing ? await run("git", ["fetch", "--depth=1", "origin", commit]) : undefined) ??
    await run("git", ["archive", "--output", archive, commit, "--", ...paths]) ??
    await run("tar", ["-xf", archive, "-C", directory]);
  if (reason !== undefined && Deno.env.has("CI")) {
    fail(`CI needs the history, and ${commit} is missing: ${reason}`);
  }
  return reason;
}

/** Returns the command's error output if it fails, or undefined on success. */
async function run(command: string, args: readonly string[]): Promise<string | undefined> {
  try {
    const { success, stderr } = await new Deno.Command(command, {
      args: [...args],
      cwd: REPOSITORY,
      env: { GIT_TERMINAL_PROMPT: "0" },
      stdin: "null",
      signal: AbortSignal.timeout(GIT_MS_MAX),
    }).output();
    return success ? undefined : `${command} ${args[0]}: ${new TextDecoder().decode(stderr).trim()}`;
  } catch (error) {
    return `${command}: ${String(error)}`;
  }
}
