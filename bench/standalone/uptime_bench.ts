/**
 * Runs a light mixed load on three nodes with an archive: every protocol, jobs, live queries, and clients that vanish. It
 * samples what must not grow with uptime: memory, the main processes' file descriptors, disk use, latency, and the rows of
 * one database's system tables and of `_walraft`. It exits with 1 after an error, or if a figure has not leveled off. Linux only.
 *
 * At the default rate, the load reaches each of these bounds within 25 minutes:
 *
 * - Raft log segments stay open for reading until they are deleted, so the log has the minimum size.
 * - `used_names` has a row for each dropped name, so the names repeat.
 * - Idempotency keys last 26 hours, so large responses fill the key storage of the sampled database, which has a
 *   quota. A rejected write is retried without a key. The keys of the other databases keep growing.
 *
 * The archive keeps its history for longer than the run, so its size is shown but not judged.
 *
 *   deno run -A bench/standalone/uptime_bench.ts [--minutes 60] [--rate 3] [--samples 30]
 */
import { readdirSync, statSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type Database, isWalraftError } from "../../net/client/mod.ts";
import { ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { descriptorTargets, processMemory } from "../support/process_memory.ts";
import { cpuMs } from "../support/usage.ts";
import * as vanishing from "../support/vanishing_clients.ts";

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

await using cluster = await ProcessCluster.empty(["--exit-with-parent", "--log-bytes", "16MiB"]);
const archive = `${cluster.directory}/archive`;
const ports = Array.from({ length: 3 }, () => {
  const own = Object.fromEntries(vanishing.PROTOCOLS.map((protocol) => [protocol, freePorts(1)]));
  const listeners = Object.entries(own).flatMap((
    [protocol, port],
  ) => ["--listen", `${protocol}=127.0.0.1:${port}`]);
  cluster.addNode().extra.push("--archive", archive, ...listeners);
  return own as vanishing.Target["ports"];
});
for (const node of cluster.nodes) node.start();
await cluster.ready();
const processIds = cluster.nodes.map(({ processId }) => processId);
const clients = cluster.nodes.map(({ url }) => connect([url], { discover: false }));
const keylessClient = connect(cluster.nodes.map(({ url }) => url), { idempotencyKeys: false });
const SAMPLED = "a";
const NAMES = [SAMPLED, "b", "c", "d", "e"];
const CREATE = "CREATE TABLE note (id INTEGER PRIMARY KEY, n)";
const UPSERT = "REPLACE INTO note VALUES (?1 % 101, ?1)";
const SCRATCH_NAME_COUNT = 5;
const OPERATIONS_PER_FILL = 10;
/** The second half of a shorter run would still be filling the bounded stores. */
const MINUTES_TO_LEVEL_OFF = 50;
for (const name of NAMES) await clients[0]!.database(name).execute(CREATE);
await clients[0]!.setQuota(SAMPLED, { sizeBytes: 2 ** 20 });

function targetOf(database: string, node: number): vanishing.Target {
  return { database, httpPort: cluster.nodes[node % 3]!.httpPort, ports: ports[node % 3]! };
}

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
  ...[
    vanishing.mysql,
    vanishing.libsqlOverHttp,
    vanishing.libsqlOverWebSocket,
    vanishing.line,
    vanishing.download,
  ]
    .map((visit) => (db: Database, n: number) => visit(targetOf(db.name, n), n)),
  async (db, n) => vanishing.dqlite(targetOf(db.name, cluster.nodes.indexOf(await cluster.leader())), n),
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

function mebibytesIn(directory: string): number {
  const sizeOf = (name: string): number =>
    statSync(`${directory}/${name}`, { throwIfNoEntry: false })?.blocks ?? 0;
  return readdirSync(directory, { recursive: true, encoding: "utf8" }).reduce(
    (sum, name) => sum + sizeOf(name),
    0,
  ) / 2_048;
}

const median = (numbers: readonly number[]): number =>
  numbers.toSorted((a, b) => a - b)[numbers.length >> 1] ?? NaN;
const sumOver = <T>(items: readonly T[], of: (item: T) => number): number =>
  items.reduce((sum, item) => sum + of(item), 0);

/** Each figure's samples, and the factor by which its last quarter may exceed the quarter before. */
const TRENDS: Readonly<Record<string, { readonly samples: number[]; readonly factorMax: number }>> = {
  memory: { samples: [], factorMax: 1.1 },
  descriptors: { samples: [], factorMax: 1.1 },
  disk: { samples: [], factorMax: 1.2 },
  // Other programs on the machine affect latency most.
  latency: { samples: [], factorMax: 2 },
};

let [count, errorCount] = [0, 0];
function onError(error: unknown): string {
  errorCount++;
  console.error(String(error));
  return "unknown";
}

console.log(
  "minute | operations | errors | rejected keys | % of a core | median ms | MiB | disk MiB | archive MiB | " +
    "descriptors (log+data+sockets+other) | system rows | rows in _walraft",
);
const startMs = performance.now();
for (let sample = 1; sample <= samples; sample++) {
  const before = { ms: performance.now(), cpuMs: cpuMs(processIds)! };
  await createAndDrop(`scratch-${sample % SCRATCH_NAME_COUNT}`).catch(onError);
  // Starting a mounting client is expensive.
  await vanishing.mount(targetOf(SAMPLED, sample)).catch(onError);
  const latencies: number[] = [];
  for (; performance.now() - startMs < minutes * 60_000 * sample / samples; count++) {
    if (count % OPERATIONS_PER_FILL === 0) await fillKeyStorage(count).catch(onError);
    const beganMs = performance.now();
    const operation = runOperation(count).then(() => latencies.push(performance.now() - beganMs), onError);
    await Promise.all([operation, sleep(1_000 / rate)]);
  }
  const memory = processIds.map((id) => processMemory(id).anonymous / 2 ** 20);
  const disk = cluster.nodes.map(({ dataDirectory }) => mebibytesIn(dataDirectory));
  TRENDS.memory!.samples.push(sumOver(memory, Number));
  TRENDS.descriptors!.samples.push(sumOver(processIds, (id) => descriptorTargets(id).length));
  TRENDS.disk!.samples.push(sumOver(disk, Number));
  TRENDS.latency!.samples.push(median(latencies));
  const cells = [
    ((performance.now() - startMs) / 60_000).toFixed(1),
    count,
    errorCount,
    rejectedKeyCount,
    Math.round(100 * (cpuMs(processIds)! - before.cpuMs) / (performance.now() - before.ms)),
    median(latencies).toFixed(1),
    memory.map(Math.round).join(" "),
    disk.map(Math.round).join(" "),
    mebibytesIn(archive).toFixed(1),
    processIds.map(descriptors).join(" "),
    await systemRows(SAMPLED).catch(onError),
    await systemRows("_walraft").catch(onError),
  ];
  console.log(cells.join(" | "));
}
for (const [name, { samples: all, factorMax }] of Object.entries(TRENDS)) {
  const quarter = Math.ceil(all.length / 4);
  const [earlier, last] = [median(all.slice(-2 * quarter, -quarter)), median(all.slice(-quarter))];
  const verdict = minutes < MINUTES_TO_LEVEL_OFF
    ? "too short to judge"
    : last > earlier * factorMax
    ? "GROWS"
    : "level";
  console.log(
    `${name}: ${earlier.toFixed(1)} in the third quarter, ${last.toFixed(1)} in the last; ${verdict}`,
  );
  if (verdict === "GROWS") Deno.exitCode = 1;
}
if (errorCount > 0) Deno.exitCode = 1;
