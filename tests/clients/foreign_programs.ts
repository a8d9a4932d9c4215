/** Programs that tests of clients start, and how those are skipped where they are missing. */

/** @returns what it prints; throws what it says when it fails */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  const { success, stdout, stderr } = await new Deno.Command(program, { args: [...args], stdin: "null" })
    .output();
  const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);
  if (success) return text(stdout);
  throw new Error(`${program} ${args.join(" ")}: ${text(stderr)}`);
}

/** How those are asked for their version that do not know `--version`. */
const VERSION_ARGUMENTS: Readonly<Record<string, string>> = { go: "version", haproxy: "-v" };

/** Says so where it is missing. */
export async function hasProgram(program: string, debianPackage: string): Promise<boolean> {
  try {
    await run(program, VERSION_ARGUMENTS[program] ?? "--version");
    return true;
  } catch {
    console.error(`SKIPPED: ${program} is not installed; "apt-get install ${debianPackage}" would bring it`);
    return false;
  }
}

/** A folder that is there as long as the tests of the file run. */
async function directoryOfTests(prefix: string): Promise<string> {
  const directory = await Deno.makeTempDir({ prefix });
  addEventListener("unload", () => Deno.removeSync(directory, { recursive: true }));
  return directory;
}

/** Name, group and version. */
export const JDBC_DRIVERS = [
  ["mysql-connector-j", "com.mysql", "9.4.0"],
  ["mariadb-java-client", "org.mariadb.jdbc", "3.5.6"],
] as const;

/** @returns the path of a Java library from Maven Central; undefined, with the reason printed, where it cannot be had */
export async function installJar(group: string, name: string, version: string): Promise<string | undefined> {
  const directory = await directoryOfTests("walraft-jar-");
  const artifact = `-Dartifact=${group}:${name}:${version}`;
  try {
    await run("java", "--version");
    await run("mvn", "-q", "-B", "dependency:copy", artifact, `-DoutputDirectory=${directory}`);
    return `${directory}/${name}-${version}.jar`;
  } catch (error) {
    console.error(`SKIPPED: ${name} needs java and mvn, and Maven Central: ${String(error).slice(0, 300)}`);
    return undefined;
  }
}

/** @returns a Python that has the packages; undefined, with the reason printed, where they cannot be installed */
export async function installPython(...packages: readonly string[]): Promise<string | undefined> {
  const directory = await directoryOfTests("walraft-python-");
  const python = `${directory}/bin/python`;
  try {
    await run("python3", "-m", "venv", directory);
    await run(python, "-m", "pip", "install", "--quiet", ...packages);
    return python;
  } catch (error) {
    console.error(`SKIPPED: ${packages.join(", ")} cannot be installed here: ${String(error).slice(0, 300)}`);
    return undefined;
  }
}
