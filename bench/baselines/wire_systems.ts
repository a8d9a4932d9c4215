import { fileURLToPath } from "node:url";
import { PERMISSIONS, V8_FLAGS } from "../../net/cli/self_command.ts";
import type { ServerProcesses } from "./server_processes.ts";

/** Node options for the benchmarks that use leader leases. */
export const LEASE_FLAGS = ["--lease-ms", "200"];

/** A server that implements dqlite's client protocol. */
export interface WireSystem {
  readonly name: string;
  /** Number of consecutive ports per node. Clients connect to the first port. */
  readonly portsPerNode: number;
  /** IDs of the workloads to run. The default is all of them. */
  readonly workloads?: readonly string[];
  /**
   * Starts a node. The first node creates a cluster, and the others join it.
   * @param flags extra options for a walraft node, which other systems ignore
   * @returns false if the program is not installed
   */
  start(
    servers: ServerProcesses,
    directory: string,
    port: number,
    firstPort: number,
    flags: readonly string[],
  ): boolean;
}

/** dqlite from Debian's `go-dqlite` package. */
export const DQLITE: WireSystem = {
  name: "dqlite",
  portsPerNode: 2,
  start(servers, directory, port, firstPort) {
    const join = port === firstPort ? [] : ["--join", local(firstPort)];
    return servers.start("dqlite-demo", [
      "--api",
      local(port + 1),
      "--db",
      local(port),
      "--dir",
      directory,
      ...join,
    ]);
  },
};

export const WALRAFT_WIRE: WireSystem = {
  name: "walraft, dqlite's protocol",
  portsPerNode: 3,
  start: startWalraft,
};

/** Serves reads without a quorum round trip. */
export const WALRAFT_WIRE_LEASES: WireSystem = {
  name: "walraft, dqlite's protocol, leases",
  portsPerNode: 3,
  workloads: ["read_wire_leader"],
  start: (servers, directory, port, firstPort, flags) =>
    startWalraft(servers, directory, port, firstPort, [...flags, ...LEASE_FLAGS]),
};

function startWalraft(
  servers: ServerProcesses,
  directory: string,
  port: number,
  firstPort: number,
  flags: readonly string[],
): boolean {
  const first = port === firstPort ? ["--bootstrap"] : ["--join", local(firstPort + 2)];
  const program = fileURLToPath(new URL("../../main.ts", import.meta.url));
  return servers.start(Deno.execPath(), [
    "run",
    ...PERMISSIONS,
    V8_FLAGS,
    program,
    "serve",
    "--data",
    directory,
    "--listen",
    `dqlite=${local(port)}`,
    "--http",
    local(port + 1),
    "--raft",
    local(port + 2),
    ...first,
    ...flags,
  ]);
}

function local(port: number): string {
  return `127.0.0.1:${port}`;
}
