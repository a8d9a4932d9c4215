/** Downloads the JDBC drivers and compiles the Java programs of this directory, once per test run. */
import { skipsTests } from "../support/installed_program.ts";
import { sharedDirectory } from "../support/shared_directory.ts";
import { run } from "./foreign_programs.ts";

/** The Maven coordinates and URL scheme of each driver. */
export const JDBC_DRIVERS = [
  { name: "mysql-connector-j", group: "com.mysql", version: "26.10.0", scheme: "mysql" },
  { name: "mariadb-java-client", group: "org.mariadb.jdbc", version: "4.0.0", scheme: "mariadb" },
] as const;

/** Turns off TLS for MariaDB's driver, which requires it by default. The test clusters have no certificates. */
export function withoutTls(url: string): string {
  return url.startsWith("jdbc:mariadb:") ? `${url}${url.includes("?") ? "&" : "?"}sslMode=disable` : url;
}

const PROGRAMS = ["MysqlCall", "MysqlClient", "MysqlFailover", "MysqlValues"];

/** The downloads run one at a time, because Maven does not lock its local repository. */
async function downloadDrivers(directory: string): Promise<void> {
  await run("javac", "--version");
  for (const { group, name, version } of JDBC_DRIVERS) {
    const artifact = `-Dartifact=${group}:${name}:${version}`;
    await run("mvn", "-q", "-B", "dependency:copy", artifact, `-DoutputDirectory=${directory}`);
  }
}

function compilePrograms(directory: string): Promise<string> {
  const sources = PROGRAMS.map((name) => `${import.meta.dirname}/${name}.java`);
  return run("javac", "--release", "25", "-d", directory, ...sources);
}

/**
 * Returns a class path with the programs and both drivers. The URL's scheme selects the driver. If the drivers
 * cannot be downloaded, prints the reason and returns undefined, or throws in CI.
 */
export async function installJdbc(): Promise<string | undefined> {
  let drivers: string;
  try {
    drivers = await sharedDirectory("jdbc-drivers", downloadDrivers);
  } catch (error) {
    if (!skipsTests(`JDBC needs a JDK, mvn and Maven Central: ${String(error).slice(0, 300)}`)) throw error;
    return undefined;
  }
  return `${await sharedDirectory("jdbc-programs", compilePrograms)}:${drivers}/*`;
}
