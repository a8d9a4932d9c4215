/** Detects external programs that tests need. `.ci/run` installs them where possible. */

/** How `.ci/run` installs a program. */
export interface Installation {
  readonly installer: "micromamba" | "go" | "apt-get";
  /** The command for a manual installation. */
  readonly command: string;
  /** If set, the program counts as installed only if its `--version` output matches. */
  readonly version?: RegExp;
}

/**
 * Returns whether to skip the tests that need the program. Prints a notice if the program is missing. If this
 * is a CI run and the program's installer is available, the tests are never skipped. A missing program then
 * makes them fail.
 */
export async function isMissing(
  program: string,
  { installer, command, version }: Installation,
): Promise<boolean> {
  if (await canStart(program, version)) return false;
  const isFault = Deno.env.get("CI") === "true" && await canStart(installer);
  console.error(
    `${isFault ? "MISSING" : "SKIPPED"}: ${program} is not installed; install it with "${command}"`,
  );
  return !isFault;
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
