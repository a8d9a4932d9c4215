/**
 * Runs a light mixed load on three nodes, and samples what must not grow with uptime: memory, the main processes'
 * file descriptors, and the rows of one database's system tables and of `_walraft`. Linux only.
 *
 * At the default rate, the load reaches each of these bounds within 25 minutes:
 *
 * - Raft log segments stay open for reading until they are deleted, so the log has the minimum size.
 * - Expired cache entries remain until their space is needed, so the caches are small.
 * - `used_names` has a row for each dropped name, so the names repeat.
 * - Idempotency keys last 26 hours, so large responses fill the key storage of the sampled database, which has a
 *   quota. A rejected write is retried without a key. The keys of the other databases keep growing.
 *
 *   deno run -A bench/standalone/uptime_bench.ts [--minutes 60] [--rate 3] [--samples 30]
 */
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type Database, isWalraftError } from "../../net/client/mod.ts";
import { ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { descriptorTargets, processMemory } from "../support/process_memory.ts";
import { cpuMs } from "../support/usage.ts";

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

await using cluster = await ProcessCluster.start(3, ["--exit-with-parent", "--log-bytes", "16MiB"]);
const processIds = cluster.nodes.map(({ processId }) => processId);
const clients = cluster.nodes.map(({ url }) => connect([url], { discover: false }));
const keylessClient = connect(cluster.nodes.map(({ url }) => url), { idempotencyKeys: false });
const SAMPLED = "a";
const NAMES = [SAMPLED, "b", "c", "d", "e"];
const CREATE = "CREATE TABLE note (id INTEGER PRIMARY KEY, n)";
const UPSERT = "REPLACE INTO note VALUES (?1 % 101, ?1)";
const SCRATCH_NAME_COUNT = 5;
const OPERATIONS_PER_FILL = 10;
for (const name of NAMES) {
  await clients[0]!.database(name).execute(CREATE);
  await clients[0]!.database(name).execute(`CALL cache.limit('{"bytes":4096}')`);
}
await clients[0]!.setQuota(SAMPLED, { sizeBytes: 2 ** 20 });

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

let rejectedKeyCount = 0;
/** Counts a rejection by the limit on key storage, and throws any other error. */
function countRejectedKey(error: unknown): void {
  if (!isWalraftError(error) || error.details.limit?.name !== "idempotency_key_bytes") throw error;
  rejectedKeyCount++;
}

async function runOperation(n: number): Promise<void> {
  const [operation, name] = [OPERATIONS[n % OPERATIONS.length]!, NAMES[n % NAMES.length]!];
  try {
    await operation(clients[n % clients.length]!.database(name), n);
  } catch (error) {
    countRejectedKey(error);
    await operation(keylessClient.database(name), n);
  }
}

let fillBytes = 256 * 1024;
/** Stores a large response under a key. Each rejection halves the size, so that no space remains. */
async function fillKeyStorage(n: number): Promise<void> {
  try {
    await clients[0]!.database(SAMPLED).execute(`${UPSERT} RETURNING zeroblob(?2)`, [n, fillBytes]);
  } catch (error) {
    countRejectedKey(error);
    fillBytes = Math.ceil(fillBytes / 2);
  }
}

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

/** Returns the counts of Raft log segments, other data files, sockets and all other descriptors. */
function descriptors(processId: number): string {
  const counts = { log: 0, data: 0, sockets: 0, other: 0 };
  for (const target of descriptorTargets(processId)) {
    if (target.includes("/raft/log/")) counts.log++;
    else if (target.startsWith(cluster.directory)) counts.data++;
    else if (target.startsWith("socket:")) counts.sockets++;
    else counts.other++;
  }
  return Object.values(counts).join("+");
}

let [count, errorCount] = [0, 0];
function onError(error: unknown): string {
  errorCount++;
  console.error(String(error));
  return "unknown";
}

console.log(
  "minute | operations | errors | rejected keys | % of a core | MiB | " +
    "descriptors (log+data+sockets+other) | system rows | rows in _walraft",
);
const startMs = performance.now();
for (let sample = 1; sample <= samples; sample++) {
  const before = { ms: performance.now(), cpuMs: cpuMs(processIds)! };
  await createAndDrop(`scratch-${sample % SCRATCH_NAME_COUNT}`).catch(onError);
  for (; performance.now() - startMs < minutes * 60_000 * sample / samples; count++) {
    if (count % OPERATIONS_PER_FILL === 0) await fillKeyStorage(count).catch(onError);
    await Promise.all([runOperation(count).catch(onError), sleep(1_000 / rate)]);
  }
  const cells = [
    ((performance.now() - startMs) / 60_000).toFixed(1),
    count,
    errorCount,
    rejectedKeyCount,
    Math.round(100 * (cpuMs(processIds)! - before.cpuMs) / (performance.now() - before.ms)),
    processIds.map((id) => Math.round(processMemory(id).anonymous / 2 ** 20)).join(" "),
    processIds.map(descriptors).join(" "),
    await systemRows(SAMPLED).catch(onError),
    await systemRows("_walraft").catch(onError),
  ];
  console.log(cells.join(" | "));
}
if (errorCount > 0) Deno.exitCode = 1;
