/**
 * Runs external programs for the client tests, and prints a notice when a test is skipped because a program
 * is missing.
 */
import { skipsTests } from "../support/installed_program.ts";
import { sharedDirectory } from "../support/shared_directory.ts";

/** Java programs exit too soon to benefit from the optimizing compiler. */
const ENV = { JAVA_TOOL_OPTIONS: `-XX:TieredStopAtLevel=1 ${Deno.env.get("JAVA_TOOL_OPTIONS") ?? ""}` };

/** The packages of the Python guide. Tests that name the same list share an environment. */
export const GUIDE_PACKAGES = [
  "turso-serverless==0.1.0",
  "sqlalchemy-dqlite==0.8.0",
  "SQLAlchemy==2.1.11",
  "alembic==1.21.0",
  "PyMySQL==1.2.4",
];

/** Returns the program's stdout. If it fails, throws an error with its stderr. */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  const command = new Deno.Command(program, { args: [...args], env: ENV, stdin: "null" });
  const { success, stdout, stderr } = await command.output();
  const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
  if (success) return text(stdout);
  throw new Error(`${program} ${args.join(" ")}: ${text(stderr)}`);
}

/** Version arguments for programs that do not support `--version`. */
const VERSION_ARGUMENTS: Readonly<Record<string, string>> = { go: "version", haproxy: "-v" };

/** Returns whether to run the tests that need the program. See `skipsTests`. */
export async function hasProgram(program: string, debianPackage: string): Promise<boolean> {
  try {
    await run(program, VERSION_ARGUMENTS[program] ?? "--version");
    return true;
  } catch {
    return !skipsTests(`${program} is not installed; run "apt-get install ${debianPackage}"`);
  }
}

async function createEnvironment(
  base: string,
  directory: string,
  packages: readonly string[],
): Promise<void> {
  const python = `${directory}/bin/python`;
  // Installing pip into the environment takes longer than the packages do, so prefer the system's pip.
  await run(base, "-m", "venv", "--without-pip", directory);
  const install = ["install", "--quiet", "--no-compile", ...packages];
  await run(base, "-m", "pip", "--python", python, ...install).catch(async () => {
    await run(python, "-m", "ensurepip");
    await run(python, "-m", "pip", ...install);
  });
}

/**
 * Installs packages into a virtual environment and returns its interpreter. On failure, prints the reason and
 * returns undefined, or throws in CI.
 */
export function installPython(...packages: readonly string[]): Promise<string | undefined> {
  return installWith("python3", ...packages);
}

/** Like `installPython`, for a specific interpreter. */
export async function installWith(base: string, ...packages: readonly string[]): Promise<string | undefined> {
  const name = `${base}-${packages.join("-")}`;
  try {
    return `${await sharedDirectory(name, (empty) => createEnvironment(base, empty, packages))}/bin/python`;
  } catch (error) {
    if (!skipsTests(`${packages.join(", ")} cannot be installed here: ${String(error).slice(0, 300)}`)) {
      throw error;
    }
    return undefined;
  }
}
