/**
 * Measures native SQLite in WAL mode on `walraft mount` with three nodes, next to a local file. Linux only.
 *
 *   deno run -A bench/standalone/mount_bench.ts [--litefs PROGRAM] [--megabytes 2000] [--smoke]
 *
 * CPU time is the sum of the application's and the mount's. `--megabytes` adds the first query and VACUUM of a
 * large database.
 */
import { strictEqual } from "node:assert/strict";
import { cpuUsage } from "node:process";
import { DatabaseSync } from "node:sqlite";
import { parseArgs } from "node:util";
import { ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { insertRows, sqlite } from "../../tests/mount/connections.ts";
import { MountProcess } from "../../tests/mount/mount_process.ts";
import { startLitefs } from "../baselines/litefs_mount.ts";
import { describeMachine, machineText } from "../support/machine.ts";
import { peakResidentBytes, threadUsage } from "../support/process_memory.ts";
import { markdownTable, whole } from "../support/report.ts";

const SCHEMA = "PRAGMA journal_mode = wal; PRAGMA synchronous = full; CREATE TABLE t (x, pad)";
const RANDOM_ROW = "rowid = (SELECT 1 + abs(random() % 1000))";
const WORKLOADS = [
  { name: "Point read", count: 20_000, sql: `SELECT x FROM t WHERE ${RANDOM_ROW}` },
  { name: "Warm scan of 21 MB", count: 10, sql: "SELECT sum(x) FROM t" },
  { name: "Commit", count: 1_000, sql: `UPDATE t SET x = x + 1 WHERE ${RANDOM_ROW}` },
] as const;
const ROUNDS = 5;

interface System {
  readonly name: string;
  readonly database: DatabaseSync;
  readonly pid: number | undefined;
}

/** Both are per operation. */
interface Round {
  readonly cpuUs: number;
  readonly wallUs: number;
}

const { values: options } = parseArgs({
  options: { litefs: { type: "string" }, megabytes: { type: "string" }, smoke: { type: "boolean" } },
});
const scale = options.smoke ? 0.01 : 1;

function cpuUsOf({ pid }: System): number {
  const { user, system } = cpuUsage();
  const threads = pid === undefined ? [] : [...threadUsage(pid).values()];
  return threads.reduce((sum, { cpuMs }) => sum + 1_000 * cpuMs, user + system);
}

function measure(system: System, sql: string, count: number): Round {
  const statement = system.database.prepare(sql);
  const beforeUs = cpuUsOf(system);
  const startMs = performance.now();
  for (let i = 0; i < count; i++) statement.all();
  return {
    wallUs: 1_000 * (performance.now() - startMs) / count,
    cpuUs: (cpuUsOf(system) - beforeUs) / count,
  };
}

/** The systems take turns. The first round warms them up, and the one with the median CPU time is reported. */
function compare(systems: readonly System[]): string {
  const rows = WORKLOADS.flatMap(({ name, sql, count }) => {
    const rounds = Array.from(
      { length: ROUNDS + 1 },
      () => systems.map((system) => measure(system, sql, Math.ceil(count * scale))),
    );
    const medians = systems.map((_, i) =>
      rounds.slice(1).map((round) => round[i]!).sort((a, b) => a.cpuUs - b.cpuUs)[ROUNDS >> 1]!
    );
    return medians.map((
      { cpuUs, wallUs },
      i,
    ) => [
      name,
      systems[i]!.name,
      cpuUs.toFixed(1),
      (cpuUs / medians[0]!.cpuUs).toFixed(1),
      wallUs.toFixed(1),
    ]);
  });
  return markdownTable(["Operation", "System", "CPU time, µs", "÷ local", "Latency, µs"], rows, 2);
}

async function measureSize(cluster: ProcessCluster, megabytes: number): Promise<string[]> {
  await using filled = await MountProcess.start(cluster, `size${megabytes}`);
  await sqlite(filled.file, `${SCHEMA}; ${insertRows(megabytes * 250, 3_900)}`);
  await filled.stop();
  await using mount = await MountProcess.start(cluster, filled.database);
  const startMs = performance.now();
  strictEqual(await sqlite(mount.file, "SELECT x FROM t WHERE rowid = 200"), "200");
  const queriedMs = performance.now();
  await sqlite(mount.file, "VACUUM").catch((cause) => Promise.reject(new Error(mount.log, { cause })));
  const vacuumMs = performance.now() - queriedMs;
  strictEqual(
    await sqlite(mount.file, "PRAGMA quick_check; SELECT count(*) FROM t"),
    `ok\n${megabytes * 250}`,
  );
  return [megabytes, queriedMs - startMs, vacuumMs, peakResidentBytes(mount.pid) / 2 ** 20].map(whole);
}

await using stack = new AsyncDisposableStack();
const cluster = stack.use(await ProcessCluster.start(3, ["--exit-with-parent", "--memory", "512MiB"]));
const files = new Map<string, { file: string; pid?: number }>([
  ["Local file", { file: `${cluster.directory}/local.db` }],
  ["walraft mount", stack.use(await MountProcess.start(cluster, "main"))],
]);
if (options.litefs !== undefined) files.set("LiteFS", await startLitefs(options.litefs, stack));
const systems = [...files].map(([name, { file, pid }]): System => {
  const database = stack.adopt(new DatabaseSync(file), (opened) => opened.close());
  database.exec(`${SCHEMA}; ${insertRows(200_000 * scale, 90)}; PRAGMA wal_checkpoint(truncate)`);
  return { name, database, pid };
});
console.log(`${machineText(describeMachine())}\n\n${compare(systems)}`);
if (options.megabytes !== undefined) {
  const rows = [await measureSize(cluster, 20), await measureSize(cluster, Number(options.megabytes))];
  console.log(
    `\n${markdownTable(["Size, MB", "First query, ms", "VACUUM, ms", "Mount's peak memory, MiB"], rows, 0)}`,
  );
}
