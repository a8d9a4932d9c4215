/**
 * Measures the CPU time of an exact vector search on one warm node, including its executors. With
 * `--sqlite-vec`, the same run measures that extension in native SQLite. Linux only.
 *
 *   deno run -A bench/vectors_bench.ts [--seconds 5] [--sqlite-vec PATH/vec0.so] [--smoke]
 */
import { deepStrictEqual } from "node:assert/strict";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { parseArgs } from "node:util";
import { connect } from "../net/client/mod.ts";
import type { ProcessCluster } from "../tests/cluster/process_cluster.ts";
import { BenchCluster } from "./bench_cluster.ts";
import { processSeconds } from "./process_memory.ts";
import { whole } from "./report.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const ROWS = 100_000;
const SMOKE_ROWS = 1_000;
const DIMENSIONS = 384;
const TARGET_MS = 250;
const WARMUPS = 2;
/** The searches take turns, so that a change in background load affects them all. */
const TURNS = 3;

interface Search {
  readonly title: string;
  readonly hasTarget?: boolean;
  /** Returns the IDs of the ten nearest rows. */
  run(vector: Uint8Array): Promise<unknown[]>;
  cpuMs(): number;
}

/** Generates the same vectors on every run. */
function* vectors(): Generator<Uint8Array, never> {
  for (let seed = 1;;) {
    const vector = new Float32Array(DIMENSIONS);
    for (let at = 0; at < DIMENSIONS; at++) {
      vector[at] = (seed = seed * 48_271 % 2_147_483_647) / 2 ** 31 - 0.5;
    }
    yield new Uint8Array(vector.buffer);
  }
}

function fill(path: string, rows: Iterable<Uint8Array>): void {
  using file = new DatabaseSync(path);
  file.exec(
    `PRAGMA page_size = 4096; BEGIN; CREATE TABLE doc (id INTEGER PRIMARY KEY, e F32_BLOB(${DIMENSIONS}))`,
  );
  const insert = file.prepare("INSERT INTO doc (e) VALUES (?)");
  for (const vector of rows) insert.run(vector);
  file.exec("COMMIT");
}

async function walraftSearches(cluster: ProcessCluster, path: string): Promise<Search[]> {
  const node = cluster.nodes[0]!;
  const database = connect(node.url).database("docs");
  await database.restore(await Deno.readFile(path));
  await database.execute("CREATE INDEX near ON doc (libsql_vector_idx(e))");
  const search = (title: string, sql: string): Search => ({
    title,
    hasTarget: true,
    run: async (vector) => (await database.query(sql, [vector])).rows.map(({ id }) => id),
    cpuMs: () => processSeconds(node.processId) * 1_000,
  });
  return [
    search("walraft, ORDER BY", "SELECT id FROM doc ORDER BY vector_distance_cos(e, ?) LIMIT 10"),
    search("walraft, vector_top_k", "SELECT id FROM vector_top_k('near', ?, 10)"),
  ];
}

/** Searches the same table with sqlite-vec's function, and a copy in its own `vec0` table format. */
function sqliteVecSearches(file: DatabaseSync, extension: string): Search[] {
  file.loadExtension(extension);
  file.exec(`PRAGMA cache_size = -8192;
    CREATE VIRTUAL TABLE copy USING vec0(e float[${DIMENSIONS}] distance_metric=cosine);
    INSERT INTO copy (rowid, e) SELECT id, e FROM doc`);
  const search = (title: string, sql: string): Search => {
    const statement = file.prepare(sql);
    return {
      title,
      run: (vector) => Promise.resolve(statement.all(vector).map(({ id }) => id)),
      cpuMs: () => {
        const { user, system } = process.threadCpuUsage();
        return (user + system) / 1_000;
      },
    };
  };
  return [
    search("sqlite-vec, ORDER BY", "SELECT id FROM doc ORDER BY vec_distance_cosine(e, ?) LIMIT 10"),
    search(
      "sqlite-vec, vec0 table",
      "SELECT rowid AS id FROM copy WHERE e MATCH ? AND k = 10 ORDER BY distance",
    ),
  ];
}

/** Returns the CPU time of each search in milliseconds, after checking that all find the same rows. */
async function measure(searches: readonly Search[], vector: Uint8Array, seconds: number): Promise<number[]> {
  const expected = await searches[0]!.run(vector);
  const totals = searches.map((search) => ({ search, cpuMs: 0, count: 0 }));
  for (const search of searches) {
    for (let run = 0; run < WARMUPS; run++) deepStrictEqual(await search.run(vector), expected, search.title);
  }
  for (let turn = 0; turn < TURNS; turn++) {
    for (const total of totals) {
      const [startCpuMs, endMs] = [total.search.cpuMs(), performance.now() + seconds * 1_000 / TURNS];
      do {
        await total.search.run(vector);
        total.count++;
      } while (performance.now() < endMs);
      total.cpuMs += total.search.cpuMs() - startCpuMs;
    }
  }
  return totals.map(({ cpuMs, count }) => cpuMs / count);
}

/** @param sqliteVec the path of the extension, such as `vec0.so` from the npm package sqlite-vec-linux-x64 */
export async function run({ seconds, smoke }: ScenarioOptions, sqliteVec?: string): Promise<ScenarioRow[]> {
  await using cluster = await BenchCluster.start(1, ["--exit-with-parent", "--log-level", "error"]);
  const path = `${cluster.directory}/vectors.db`;
  const rows = smoke ? SMOKE_ROWS : ROWS;
  fill(path, vectors().drop(1).take(rows));
  const searches = await walraftSearches(cluster, path);
  using file = new DatabaseSync(path, { allowExtension: true });
  if (sqliteVec !== undefined) searches.push(...sqliteVecSearches(file, sqliteVec));
  const cpuMs = await measure(searches, vectors().next().value, seconds);
  return searches.map(({ title, hasTarget }, at) => {
    const ms = cpuMs[at]!;
    const row = {
      workload: `top 10 of ${whole(rows)} vectors, CPU time: ${title}`,
      measured: `${whole(ms)} ms`,
    };
    return hasTarget
      ? {
        ...row,
        target: `at most ${TARGET_MS} ms`,
        ratio: TARGET_MS / Math.max(ms, 1),
        isMet: ms <= TARGET_MS,
      }
      : { ...row, target: "–", isMet: null };
  });
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "5" },
      "sqlite-vec": { type: "string" },
      smoke: { type: "boolean", default: false },
    },
  });
  const seconds = values.smoke ? 0.1 : Number(values.seconds);
  if (!(seconds > 0)) throw new Error(`--seconds must be a positive number, not "${values.seconds}"`);
  printScenario(await run({ seconds, smoke: values.smoke }, values["sqlite-vec"]));
}
