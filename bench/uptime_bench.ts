/**
 * Runs a light mixed load on three nodes, and samples what must not grow with uptime: memory, the main processes'
 * file descriptors, and the rows of one database's system tables and of `_walraft`. Idempotency keys last 26 hours,
 * so they level off only in a longer run. Linux only.
 *
 *   deno run -A bench/uptime_bench.ts [--minutes 60] [--rate 3] [--samples 30]
 */
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type Database } from "../net/client/mod.ts";
import { ProcessCluster } from "../tests/cluster/process_cluster.ts";
import { descriptorCount, processMemory } from "./process_memory.ts";
import { cpuMs } from "./usage.ts";

const { values } = parseArgs({
  args: Deno.args,
  options: {
    minutes: { type: "string", default: "60" },
    rate: { type: "string", default: "3" },
    samples: { type: "string", default: "30" },
  },
});
const [minutes, rate, samples] = [Number(values.minutes), Number(values.rate), Number(values.samples)];
if (!(minutes > 0 && rate > 0 && samples > 0)) {
  throw new Error("--minutes, --rate and --samples must be positive");
}

await using cluster = await ProcessCluster.start(3, ["--exit-with-parent"]);
const processIds = cluster.nodes.map(({ processId }) => processId);
const clients = cluster.nodes.map(({ url }) => connect([url], { discover: false }));
const NAMES = ["a", "b", "c", "d", "e"];
const CREATE = "CREATE TABLE note (id INTEGER PRIMARY KEY, n)";
const UPSERT = "REPLACE INTO note VALUES (?1 % 101, ?1)";
for (const name of NAMES) await clients[0]!.database(name).execute(CREATE);

/** The numbers of operations, nodes and databases have no common factor, so every combination occurs. */
const OPERATIONS: readonly ((db: Database, n: number) => Promise<unknown>)[] = [
  (db, n) => db.execute(UPSERT, [n]),
  (db, n) => db.query("SELECT * FROM note WHERE id = ?", [n % 101]),
  (db, n) => db.query(`SELECT count(*) AS distinct_text_${n} FROM note`),
  (db, n) => db.transaction((tx) => tx.execute(UPSERT, [n])),
  (db, n) => db.cache.set(`key ${n}`, n, { ttlMs: 60_000 }),
  async (db, n) => {
    await db.jobs.add("mail", { n });
    for await (const job of db.jobs("mail", { signal: AbortSignal.timeout(30_000) })) return await job.done();
  },
  async (db) => {
    for await (const rows of db.live("SELECT max(n) FROM note")) return rows;
  },
];

async function createAndDrop(name: string): Promise<void> {
  await clients[0]!.database(name).execute(CREATE);
  await clients[0]!.dropDatabase(name);
}

/** Reads a backup, because clients cannot query all system tables. */
async function systemRows(database: string): Promise<string> {
  const path = `${cluster.directory}/sample.db`;
  await Deno.writeFile(path, await cluster.nodes[0]!.backup(database));
  using file = new DatabaseSync(path);
  const tables = file.prepare("SELECT name FROM sqlite_schema WHERE type = 'table' AND name != 'note'").all();
  return tables.map(({ name }) => `${name} ${file.prepare(`SELECT count(*) AS n FROM ${name}`).get()!.n}`)
    .join(", ").replaceAll("sqlite_walraft_", "");
}

let [count, errorCount] = [0, 0];
function onError(error: unknown): string {
  errorCount++;
  console.error(String(error));
  return "unknown";
}

console.log(
  "minute | operations | errors | % of a core | MiB | descriptors | system rows | rows in _walraft",
);
const startMs = performance.now();
for (let sample = 1; sample <= samples; sample++) {
  const before = { ms: performance.now(), cpuMs: cpuMs(processIds)! };
  await createAndDrop(`scratch-${sample}`).catch(onError);
  for (; performance.now() - startMs < minutes * 60_000 * sample / samples; count++) {
    const db = clients[count % clients.length]!.database(NAMES[count % NAMES.length]!);
    await Promise.all([
      OPERATIONS[count % OPERATIONS.length]!(db, count).catch(onError),
      sleep(1_000 / rate),
    ]);
  }
  const cells = [
    ((performance.now() - startMs) / 60_000).toFixed(1),
    count,
    errorCount,
    Math.round(100 * (cpuMs(processIds)! - before.cpuMs) / (performance.now() - before.ms)),
    processIds.map((id) => Math.round(processMemory(id).anonymous / 2 ** 20)).join(" "),
    processIds.map(descriptorCount).join(" "),
    await systemRows(NAMES[0]!).catch(onError),
    await systemRows("_walraft").catch(onError),
  ];
  console.log(cells.join(" | "));
}
if (errorCount > 0) Deno.exitCode = 1;
