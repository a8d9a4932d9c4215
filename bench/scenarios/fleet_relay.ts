/** Compares relayed MySQL statements with direct ones. `fleet_bench.ts` runs this measurement. */
import { STABLE_LEADER } from "../../tests/cluster/process_cluster.ts";
import { ProcessFleet } from "../../tests/cluster/process_fleet.ts";
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { cpuMs } from "../support/usage.ts";
import { relativeCpuRow, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const TOKEN = "an-admin-token-for-the-benchmark-0123456789";
const STATEMENTS = {
  "point read": { sql: "SELECT body FROM t WHERE id = ?", count: 1_500 },
  "insert": { sql: "INSERT INTO t (body) VALUES (?)", count: 400 },
};
const CONNECTIONS = 16;
/** The two routes alternate this many times, after a first round that only warms up. */
const ROUNDS = 2;

async function connect(
  fleet: ProcessFleet,
  cluster: string,
  user: string,
  password: string,
): Promise<PacketClient> {
  const client = await PacketClient.connect((await fleet.cluster(cluster).leader()).protocolPort);
  if (await client.logIn(user, password) !== 0) throw new Error(`Cannot log in to ${cluster} as ${user}`);
  return client;
}

async function repeat(clients: readonly PacketClient[], sql: string, count: number): Promise<void> {
  await Promise.all(clients.map(async (client) => {
    while (count-- > 0) {
      const result = await client.executeCached(sql, [1]);
      if ("message" in result) throw new Error(`Cannot run ${sql}: ${result.message}`);
    }
  }));
}

/** Both routes end at the owner's leader, so the direct one is the cheapest that exists. */
export async function relayRows({ smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  const size = smoke ? 1 : 3;
  const setup = { protocol: "mysql", token: TOKEN, extra: [STABLE_LEADER] };
  await using fleet = await ProcessFleet.start({ a: size, b: size }, setup);
  using open = new DisposableStack();
  const admin = open.adopt(await connect(fleet, "a", "admin", TOKEN), (client) => client.close());
  await admin.run(
    "CREATE DATABASE shop",
    "USE shop",
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT)",
  );
  await admin.run("INSERT INTO t (body) VALUES ('a')", "CREATE USER app IDENTIFIED BY 'pw'");
  await admin.run("GRANT SELECT, INSERT, UPDATE, DELETE ON shop.* TO app");
  await fleet.ok("a", "move", "shop", "--to", "b");
  const routes = { a: [] as PacketClient[], b: [] as PacketClient[] };
  for (const [cluster, clients] of Object.entries(routes)) {
    while (clients.length < CONNECTIONS) {
      clients.push(open.adopt(await connect(fleet, cluster, "app", "pw"), (client) => client.close()));
      await clients.at(-1)!.run("USE shop");
    }
  }
  const processIds = ["a", "b"].flatMap((name) =>
    fleet.cluster(name).nodes.map(({ processId }) => processId)
  );
  const rows: ScenarioRow[] = [];
  for (const [name, statement] of Object.entries(STATEMENTS)) {
    for (const connections of [CONNECTIONS, 1]) {
      const count = smoke ? 50 : statement.count * Math.sqrt(connections);
      const usedMs = { a: 0, b: 0 };
      for (let round = smoke ? ROUNDS : 0; round <= ROUNDS; round++) {
        for (const cluster of ["a", "b"] as const) {
          const before = cpuMs(processIds) ?? NaN;
          await repeat(routes[cluster].slice(0, connections), statement.sql, count);
          if (round > 0) usedMs[cluster] += (cpuMs(processIds) ?? NaN) - before;
        }
      }
      const [relayed, direct] = [usedMs.a, usedMs.b].map((ms) => ms * 1_000 / count / (smoke ? 1 : ROUNDS));
      const title = `CPU time of all nodes per ${name} with ${connections} in flight, relayed against direct`;
      rows.push(relativeCpuRow(title, relayed!, direct!, 2));
    }
  }
  return rows;
}
