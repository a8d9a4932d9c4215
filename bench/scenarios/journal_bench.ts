/**
 * Measures the leader's CPU time for one client's transactions of 10 to 1,000 statements, with concurrent transactions
 * and with the write lock. The two databases take turns.
 *
 *     deno run -A bench/scenarios/journal_bench.ts [--smoke]
 */
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { startMysqlNodes } from "../support/mysql_nodes.ts";
import { startCpuMeter } from "../support/process_costs.ts";
import { printScenario, relativeCpuRow, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const ROWS = 5_000;
const TURNS = 2;
/** The number of statements in each turn. */
const STATEMENTS = 1_000;
const FACTOR_MAX = 3;

/** Each returns the statement at a position of the transaction. */
const WORKLOADS: Readonly<Record<string, (at: number, length: number) => string>> = {
  "inserts": (at) => `INSERT INTO log (v) VALUES (${at})`,
  "point updates": (at) => `UPDATE t SET v = v + 1 WHERE id = ${at + 1}`,
  "one update, then point reads": (at) => at === 0 ? "UPDATE t SET v = v + 1 WHERE id = 1" : read(at),
  [`updates that scan ${ROWS} rows, then point reads`]: (at, length) =>
    at < Math.min(40, length / 2) ? `UPDATE t SET v = v + 1 WHERE sku = ${at + 1}` : read(at),
};

function read(at: number): string {
  return `SELECT v FROM t WHERE id = ${at + 1}`;
}

export async function run({ smoke }: ScenarioOptions): Promise<ScenarioRow[]> {
  const nodes = await startMysqlNodes(freePorts);
  await using cluster = nodes.cluster;
  const { processId } = await cluster.leader();
  const clients = [await create(nodes.port, "ON"), await create(nodes.port, "OFF")];
  const rows: ScenarioRow[] = [];
  for (const [name, statementAt] of Object.entries(WORKLOADS)) {
    for (const length of smoke ? [10] : [10, 20, 100, 1_000]) {
      const statements = Array.from({ length }, (_, at) => statementAt(at, length));
      const count = smoke ? 1 : STATEMENTS / length;
      const us = [0, 0];
      // The first turn only warms up.
      for (let turn = smoke ? TURNS : 0; turn <= TURNS; turn++) {
        for (const [at, client] of clients.entries()) {
          const stop = startCpuMeter(processId!);
          for (let i = 0; i < count; i++) await client.run("BEGIN", ...statements, "COMMIT");
          if (turn > 0) us[at]! += stop(count * TURNS).total;
        }
      }
      rows.push(relativeCpuRow(`${length} statements: ${name}`, us[0]!, us[1]!, FACTOR_MAX));
    }
  }
  for (const client of clients) client.close();
  return rows;
}

async function create(port: number, setting: "ON" | "OFF"): Promise<PacketClient> {
  const client = await PacketClient.connect(port);
  await client.logIn("root");
  const name = `mode_${setting.toLowerCase()}`;
  await client.run(
    `CREATE DATABASE ${name}`,
    `USE ${name}`,
    `PRAGMA concurrent_transactions = ${setting}`,
    "CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, v INT)",
    "CREATE TABLE t (id INT PRIMARY KEY, sku INT, v INT)",
    `INSERT INTO t VALUES ${Array.from({ length: ROWS }, (_, at) => `(${at + 1}, ${at + 1}, 0)`)}`,
  );
  return client;
}

if (import.meta.main) printScenario(await run({ seconds: 0, smoke: Deno.args.includes("--smoke") }));
