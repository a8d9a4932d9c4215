/** Starts a three-node MariaDB Galera cluster on loopback, with default durability: each node syncs each commit. */
import { cp } from "node:fs/promises";
import { eventually } from "../../tests/cluster/process_cluster.ts";
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { isOnPath, type ServerProcesses } from "./server_processes.ts";

const NODES = 3;
/** Clients, group communication, incremental state transfer and full state transfer. */
const PORTS_PER_NODE = 4;
const PROVIDER = "/usr/lib/galera/libgalera_smm.so";
/**
 * A state snapshot transfer (SST) method for nodes that already have a copy of the data. It passes only a
 * position, through a file. The standard methods need more packages and open a network listener.
 */
const POSITION_SST = `#!/bin/sh
while [ $# -gt 0 ]; do
  case $1 in --role) role=$2 ;; --address) address=$2 ;; --gtid) position=$2 ;; esac
  shift
done
if [ "$role" = donor ]; then
  echo "$position 0" > "$0.position"
  echo "done $position"
else
  echo "ready $address"
  while [ -e "$0" ] && [ ! -s "$0.position" ]; do sleep 0.1; done
  cat "$0.position" && rm "$0.position"
fi
`;

/** Whether Debian's `mariadb-server-core` and `galera-4` are installed. */
export async function isGaleraInstalled(): Promise<boolean> {
  const hasProvider = await Deno.stat(PROVIDER).then(() => true, () => false);
  return hasProvider && await isOnPath("mariadbd") && await isOnPath("mariadb-install-db");
}

/**
 * Returns the first node's client port, once all nodes have joined. The user `root` has no password.
 * @param takePorts returns the first of `count` consecutive free ports
 */
export async function startGalera(
  servers: ServerProcesses,
  takePorts: (count: number) => number,
): Promise<number> {
  const ports = Array.from({ length: NODES }, () => takePorts(PORTS_PER_NODE));
  const [first] = ports as [number];
  const { directory } = servers;
  await Deno.writeTextFile(`${directory}/wsrep_sst_position`, POSITION_SST, { mode: 0o755 });
  const environment = { PATH: `${directory}:${Deno.env.get("PATH")}` };
  for (const port of ports) await Deno.mkdir(`${directory}/${port}.tmp`);
  await initialize(directory, first);
  for (const port of ports.slice(1)) {
    await cp(`${directory}/${first}`, `${directory}/${port}`, { recursive: true });
  }
  for (const [at, port] of ports.entries()) {
    servers.start(
      "mariadbd",
      serverFlags(directory, port, at === 0 ? "" : `127.0.0.1:${first + 1}`),
      environment,
    );
    await untilSynced(directory, port, at + 1);
  }
  return first;
}

/**
 * Sets the isolation level of new connections to one node. Galera enforces `SERIALIZABLE` only among the clients of
 * a single node. With `wsrep_sync_wait`, its reads also see all earlier commits, as walraft's do.
 */
export async function setSerializable(port: number, isSerializable: boolean): Promise<void> {
  const client = await PacketClient.connect(port);
  await client.logIn("root", "", "mysql_native_password");
  await client.run(
    `SET GLOBAL TRANSACTION ISOLATION LEVEL ${isSerializable ? "SERIALIZABLE" : "REPEATABLE READ"}`,
    `SET GLOBAL wsrep_sync_wait = ${isSerializable ? 1 : 0}`,
  );
  client.close();
}

/** Creates the data directory of a cleanly stopped one-node cluster. Nodes that start from a copy can join it. */
async function initialize(directory: string, port: number): Promise<void> {
  const { success, stderr } = await new Deno.Command("mariadb-install-db", {
    args: [...directoryFlags(directory, port), "--auth-root-authentication-method=normal", "--skip-test-db"],
  }).output();
  if (!success) throw new Error(`mariadb-install-db failed: ${new TextDecoder().decode(stderr)}`);
  // Disposing the process sends SIGTERM and waits for it to exit.
  await using _server = new Deno.Command("mariadbd", {
    args: serverFlags(directory, port, ""),
    stderr: "null",
  }).spawn();
  await untilSynced(directory, port, 1);
}

function directoryFlags(directory: string, port: number): string[] {
  return [
    "--no-defaults",
    `--datadir=${directory}/${port}`,
    // A server deletes all temporary tables in this directory when it starts, so it cannot be shared.
    `--tmpdir=${directory}/${port}.tmp`,
    ...(Deno.uid() === 0 ? ["--user=root"] : []),
  ];
}

/** @param peer the node to join, or an empty string to bootstrap the cluster */
function serverFlags(directory: string, port: number, peer: string): string[] {
  const provider = [
    `gmcast.listen_addr=tcp://127.0.0.1:${port + 1}`,
    `ist.recv_addr=127.0.0.1:${port + 2}`,
    `ist.recv_bind=127.0.0.1:${port + 2}`,
  ];
  return [
    ...directoryFlags(directory, port),
    `--log-error=${directory}/${port}.log`,
    "--log-warnings=1",
    `--socket=${directory}/${port}.socket`,
    "--bind-address=127.0.0.1",
    `--port=${port}`,
    "--wsrep-on=ON",
    `--wsrep-provider=${PROVIDER}`,
    `--wsrep-provider-options=${provider.join(";")}`,
    `--wsrep-cluster-address=gcomm://${peer}`,
    `--wsrep-node-address=127.0.0.1:${port + 1}`,
    `--wsrep-node-incoming-address=127.0.0.1:${port}`,
    `--wsrep-sst-receive-address=127.0.0.1:${port + 3}`,
    "--wsrep-sst-method=position",
    "--wsrep-slave-threads=4",
    "--binlog-format=ROW",
    "--innodb-autoinc-lock-mode=2",
  ];
}

async function untilSynced(directory: string, port: number, size: number): Promise<void> {
  try {
    await eventually(`Galera node ${size} has joined`, () => isSynced(port, size));
  } catch (cause) {
    const log = await Deno.readTextFile(`${directory}/${port}.log`);
    throw new Error(`Galera node ${size} did not start:\n${log}`, { cause });
  }
}

async function isSynced(port: number, size: number): Promise<boolean> {
  const client = await PacketClient.connect(port);
  try {
    await client.logIn("root", "", "mysql_native_password");
    const result = await client.query(
      "SHOW STATUS WHERE variable_name IN ('wsrep_cluster_size', 'wsrep_local_state_comment')",
    );
    const values = "rows" in result ? result.rows.map(([, value]) => value) : [];
    return values.includes("Synced") && values.includes(String(size));
  } finally {
    client.close();
  }
}
