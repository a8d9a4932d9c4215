/** Detects external programs that tests need. `.ci/run` installs them where possible. */

/** How `.ci/run` installs a program that has no system package. */
export interface Installation {
  readonly installer: "micromamba" | "go";
  /** The command for a manual installation. */
  readonly command: string;
}

/**
 * Returns whether to skip the tests that need the program. Prints a notice if the program is missing. In CI,
 * tests are not skipped if the program's installer is available, so a missing program makes them fail.
 */
export async function isMissing(program: string, { installer, command }: Installation): Promise<boolean> {
  if (await canStart(program)) return false;
  const isFault = Deno.env.get("CI") === "true" && await canStart(installer);
  console.error(
    `${isFault ? "MISSING" : "SKIPPED"}: ${program} is not installed; install it with "${command}"`,
  );
  return !isFault;
}

async function canStart(program: string): Promise<boolean> {
  try {
    // The exit code is irrelevant. If the program starts at all, it is installed.
    await new Deno.Command(program, { args: ["version"], stdin: "null", stdout: "null", stderr: "null" })
      .output();
    return true;
  } catch {
    return false;
  }
}
