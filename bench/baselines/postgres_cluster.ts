/** A PostgreSQL primary whose commits wait for one of two standbys, as walraft's wait for one of two followers. */
import { execFileSync, spawnSync } from "node:child_process";
import { eventually } from "../../tests/cluster/process_cluster.ts";
import type { CertificateFiles } from "../../tests/support/certificates.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import type { ServerProcesses } from "./server_processes.ts";

/**
 * Returns the primary's URL.
 * @param programs the directory with `postgres` and its tools
 * @param standbys 0 for a single server
 * @param tls lets a client use TLS, with this password
 */
export async function startPostgres(
  servers: ServerProcesses,
  programs: string,
  standbys: 0 | 2 = 2,
  tls?: CertificateFiles & { readonly password: string },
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
    servers.start("env", command("postgres", "-D", `${at}`, ...address, ...waiting, ...tls ? ["-l"] : []));
  };
  const initdb = command("initdb", "--no-sync", "-D", "0", "-U", "bench", "--auth=trust", "-E", "UTF8");
  if (tls !== undefined) Deno.writeTextFileSync(`${directory}/password`, tls.password);
  execFileSync("env", [...initdb, ...tls ? ["--pwfile=password"] : []]);
  if (tls !== undefined) {
    enableTls(`${directory}/0`, tls);
    if (asUser.length > 0) execFileSync("chown", ["-R", "nobody", directory]);
  }
  start(0);
  await eventually(
    "PostgreSQL accepts connections",
    () => Promise.resolve(spawnSync("env", command("pg_isready", "-d", url)).status === 0),
  );
  for (let at = 1; at <= standbys; at++) {
    execFileSync(
      "env",
      command(
        "pg_basebackup",
        "-d",
        `${url}?sslmode=disable`,
        "-D",
        `${at}`,
        "--write-recovery-conf",
        "-c",
        "fast",
      ),
    );
    start(at);
  }
  return url;
}

/** Installs the certificate, and requires the password from clients that use TLS. */
function enableTls(data: string, { certificate, key }: CertificateFiles): void {
  Deno.copyFileSync(certificate, `${data}/server.crt`);
  Deno.writeFileSync(`${data}/server.key`, Deno.readFileSync(key), { mode: 0o600 });
  const rules = `${data}/pg_hba.conf`;
  Deno.writeTextFileSync(rules, `hostssl all all all scram-sha-256\n${Deno.readTextFileSync(rules)}`);
}
