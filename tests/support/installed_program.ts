/** Detects external programs that tests need. `.ci/run` installs them. */

/** How `.ci/run` installs a program. */
export interface Installation {
  /** The command for a manual installation. */
  readonly command: string;
  /** If set, the program counts as installed only if its `--version` output matches. */
  readonly version?: RegExp;
}

/**
 * Reports that a program is missing or could not be installed, and returns whether to skip its tests. CI never skips
 * them, so that they fail.
 */
export function skipsTests(reason: string): boolean {
  const isSkipped = Deno.env.get("CI") !== "true";
  console.error(`${isSkipped ? "SKIPPED" : "MISSING"}: ${reason}`);
  return isSkipped;
}

/** Returns whether to skip the tests that need the program. See `skipsTests`. */
export async function isMissing(program: string, { command, version }: Installation): Promise<boolean> {
  if (await canStart(program, version)) return false;
  return skipsTests(`${program} is not installed; install it with "${command}"`);
}

async function canStart(program: string, version?: RegExp): Promise<boolean> {
  try {
    // The exit code is irrelevant. If the program starts at all, it is installed.
    const args = [version === undefined ? "version" : "--version"];
    const { stdout } = await new Deno.Command(program, { args, stdin: "null", stderr: "null" }).output();
    return version?.test(new TextDecoder().decode(stdout)) ?? true;
  } catch {
    return false;
  }
}
