/** A PostgreSQL primary whose commits wait for one of two standbys, as walraft's wait for one of two followers. */
import { execFileSync, spawnSync } from "node:child_process";
import { eventually } from "../../tests/cluster/process_cluster.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import type { ServerProcesses } from "./server_processes.ts";

/**
 * Returns the primary's URL.
 * @param programs the directory with `postgres` and its tools
 * @param standbys 0 for a single server
 */
export async function startPostgres(
  servers: ServerProcesses,
  programs: string,
  standbys: 0 | 2 = 2,
): Promise<string> {
  const { directory } = servers;
  const port = freePorts(3);
  const url = `postgres://bench@127.0.0.1:${port}/postgres`;
  // PostgreSQL does not run as root.
  const asUser = Deno.uid() === 0 ? ["setpriv", "--reuid=nobody"] : [];
  if (asUser.length > 0) execFileSync("chown", ["nobody", directory]);
  const command = (
    name: string,
    ...args: string[]
  ): string[] => ["-C", directory, ...asUser, `${programs}/${name}`, ...args];
  const start = (at: number): void => {
    const address = ["-h", "127.0.0.1", "-p", `${port + at}`, "-k", ""];
    const waiting = standbys === 0 ? [] : ["-c", "synchronous_standby_names=ANY 1 (*)"];
    servers.start("env", command("postgres", "-D", `${at}`, ...address, ...waiting));
  };
  execFileSync("env", command("initdb", "--no-sync", "-D", "0", "-U", "bench", "--auth=trust"));
  start(0);
  await eventually(
    "PostgreSQL accepts connections",
    () => Promise.resolve(spawnSync("env", command("pg_isready", "-d", url)).status === 0),
  );
  for (let at = 1; at <= standbys; at++) {
    execFileSync(
      "env",
      command("pg_basebackup", "-d", url, "-D", `${at}`, "--write-recovery-conf", "-c", "fast"),
    );
    start(at);
  }
  return url;
}
