/** Builds the programs of the value tests, and starts the cluster that they use. */
import { type NodeProcess, ProcessCluster } from "../../cluster/process_cluster.ts";
import { freePorts } from "../../support/free_ports.ts";
import { sharedDirectory } from "../../support/shared_directory.ts";
import { run } from "../foreign_programs.ts";
import { checkDriver, type Driver } from "./script.ts";

/** Where a driver finds its own database, at a follower. */
export interface Place {
  readonly database: string;
  readonly url: string;
  readonly mysqlPort: number;
  readonly dqliteAddress: string;
}

export type Drivers = Readonly<Record<string, (place: Place) => Driver | Promise<Driver>>>;

export async function buildGo(driver: string): Promise<string> {
  const build = (directory: string): Promise<string> =>
    run(
      "go",
      "build",
      "-C",
      `${import.meta.dirname}/go`,
      "-tags=nosqlite3",
      "-o",
      `${directory}/main`,
      "main.go",
      `${driver}.go`,
    );
  return `${await sharedDirectory(`values-${driver}`, build)}/main`;
}

export async function buildRust(): Promise<string> {
  const manifest = `--manifest-path=${import.meta.dirname}/rust/Cargo.toml`;
  const build = (directory: string): Promise<string> =>
    run("cargo", "build", "--locked", manifest, "--target-dir", directory);
  return `${await sharedDirectory("values-rust", build)}/debug/values`;
}

/** Runs a step for each driver. */
export async function checkDrivers(test: Deno.TestContext, drivers: Drivers): Promise<void> {
  await using cluster = await ProcessCluster.empty(["--exit-with-parent"]);
  const mysqlPorts = new Map<NodeProcess, number>();
  for (let count = 0; count < 2; count++) {
    const node = cluster.addNode();
    node.listen("dqlite");
    mysqlPorts.set(node, freePorts(1));
    node.extra.push("--listen", `mysql=127.0.0.1:${mysqlPorts.get(node)}`);
    node.start();
  }
  await cluster.ready();
  const follower = (await cluster.followers())[0]!;
  for (const [at, [name, driverAt]] of Object.entries(drivers).entries()) {
    const database = `app${at}`;
    const url = `${follower.url}/v1/databases/${database}/`;
    const place = {
      database,
      url,
      mysqlPort: mysqlPorts.get(follower)!,
      dqliteAddress: follower.protocolAddress,
    };
    await test.step(name, async () => await checkDriver(follower, database, await driverAt(place)));
  }
}
