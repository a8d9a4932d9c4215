/**
 * Measures the CPU time of queries that depend on the order of a text key, relative to a key with a binary collation.
 *
 *     deno run -A bench/standalone/text_order_bench.ts [rows]
 */
import { ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { PacketClient } from "../../tests/mysql/packet_client.ts";
import { threadUsage } from "../support/process_memory.ts";

const ROWS = Number(Deno.args[0] ?? 100_000);
const QUERIES_PER_ROUND = 250;
/** The best round counts, because the first ones include compilation and checkpoints. */
const ROUNDS = 5;
const WORDS = "about best cheap guide how-to new review the top why".split(" ");
const word = (): string => WORDS[Math.floor(Math.random() * WORDS.length)]!;
const KEYS: Readonly<Record<string, (n: number) => string>> = {
  UUIDs: () => crypto.randomUUID(),
  slugs: (n) => `${word()}-${word()}-${word()}-${n}`,
};
const COLLATIONS = ["utf8mb4_bin", "utf8mb4_0900_ai_ci", "utf8mb4_general_ci"];
const QUERIES = [
  "SELECT * FROM $table ORDER BY k LIMIT 10",
  "SELECT * FROM $table WHERE k > '$key' ORDER BY k LIMIT 10",
  "SELECT MAX(k) FROM $table",
];

await using cluster = await ProcessCluster.serving("mysql", 1);
const node = cluster.nodes[0]!;
const client = await PacketClient.connect(node.protocolPort);
await client.logIn("root");

/** Returns the CPU time of the node and its executors for one query, in microseconds. */
async function cost(sql: string, keys: readonly string[]): Promise<number> {
  const before = threadUsage(node.processId);
  for (let n = 0; n < QUERIES_PER_ROUND; n++) await client.rows(sql.replace("$key", keys[n * 7_919 % ROWS]!));
  const used = [...threadUsage(node.processId)].map(([thread, { cpuMs }]) =>
    cpuMs - (before.get(thread)?.cpuMs ?? 0)
  );
  return used.reduce((a, b) => a + b) * 1_000 / QUERIES_PER_ROUND;
}

for (const [name, keyOf] of Object.entries(KEYS)) {
  const keys = Array.from({ length: ROWS }, (_, n) => keyOf(n));
  for (const collation of COLLATIONS) {
    await client.run(`CREATE TABLE ${collation} (k VARCHAR(60) COLLATE ${collation} PRIMARY KEY, n INT)`);
    await client.execute(`INSERT INTO ${collation} SELECT value, 1 FROM json_each(?)`, [
      JSON.stringify(keys),
    ]);
  }
  for (const query of QUERIES) {
    const best = COLLATIONS.map(() => Infinity);
    for (let round = 0; round < ROUNDS; round++) {
      for (const [at, table] of COLLATIONS.entries()) {
        best[at] = Math.min(best[at]!, await cost(query.replace("$table", table), keys));
      }
    }
    const figures = best.map((us, at) =>
      `${COLLATIONS[at]} ${us.toFixed(0)} µs (${(us / best[0]!).toFixed(1)}×)`
    );
    console.log(`${name}, ${query}: ${figures.join(", ")}`);
  }
  await client.run(`DROP TABLE ${COLLATIONS.join(", ")}`);
}
client.close();
