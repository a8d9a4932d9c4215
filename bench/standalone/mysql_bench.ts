/**
 * Compares point reads and inserts over the MySQL protocol and over HTTP, with one node process and 16
 * connections.
 *
 *     deno run -A bench/standalone/mysql_bench.ts [seconds]
 */
import { Command } from "../../net/protocols/mysql/packets/protocol.ts";
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { prepareRequest } from "../support/prepared_request.ts";
import { runLoad } from "../../net/cli/bench/http_load.ts";
import { WARM_UP_SECONDS_MAX, warmUp } from "../support/warm_up.ts";

const CONNECTIONS = 16;
const ROWS = 10_000;
const INSERT = "INSERT INTO person (name) VALUES ('Ada')";
const SELECT = "SELECT id, name FROM person WHERE id = 4711";
/**
 * Packets per response: a column count, two columns, EOF, a row and EOF for the query; a single OK for the
 * insert.
 */
const PACKETS = { [SELECT]: 6, [INSERT]: 1 };

const seconds = Number(Deno.args[0] ?? 3);
await using cluster = await BenchCluster.serving("mysql", 1);
const [node] = cluster.nodes;
const port = node!.protocolPort;
const setUp = await PacketClient.connect(port);
await setUp.logIn("bench");
await setUp.run("CREATE TABLE person (id INTEGER PRIMARY KEY, name TEXT)");
const rows = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${ROWS})`;
await setUp.run(`INSERT INTO person ${rows} SELECT i, CONCAT('name ', i) FROM n`);
setUp.close();

for (const [sql, method] of [[SELECT, "query"], [INSERT, "execute"]] as const) {
  const request = prepareRequest(`/v1/databases/main/${method}`, { sql });
  const load = { urls: [node!.url], connections: CONNECTIONS, warmupMs: 0, request: () => request };
  const overHttp = async (seconds: number): Promise<number> =>
    (await runLoad({ ...load, durationMs: seconds * 1_000 })).requestsPerSecond;
  const overMysql = (seconds: number): Promise<number> => mysqlRate(sql, seconds * 1_000);
  await warmUp(
    [overHttp, overMysql],
    (run, turn) => run(turn),
    seconds < 1 ? seconds / 4 : WARM_UP_SECONDS_MAX,
  );
  const [http, mysql] = [await overHttp(seconds), await overMysql(seconds)];
  console.log(`${method.padEnd(8)} HTTP ${http.toFixed(0)}/s  MySQL ${mysql.toFixed(0)}/s`);
}

async function mysqlRate(sql: keyof typeof PACKETS, runMs: number): Promise<number> {
  const clients = await Promise.all(Array.from({ length: CONNECTIONS }, () => PacketClient.connect(port)));
  await Promise.all(clients.map((client) => client.logIn("bench")));
  const startedMs = performance.now();
  let count = 0;
  await Promise.all(clients.map(async (client) => {
    for (; performance.now() - startedMs < runMs; count += 1) {
      await client.ask(Command.query, sql);
      for (let packet = 1; packet < PACKETS[sql]!; packet += 1) await client.next();
    }
    client.close();
  }));
  return count / (performance.now() - startedMs) * 1_000;
}
