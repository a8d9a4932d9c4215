/**
 * Measures the CPU time of an exact vector search on one node, including its executors. Linux only.
 *
 *   deno run -A bench/scenarios/vectors_bench.ts [--seconds 5] [--rows 100000] [--smoke] [OPTION…] [-- NODE_FLAG…]
 *
 *   --sqlite-vec PATH/vec0.so  compare times and rows with that extension (npm package sqlite-vec-linux-x64)
 *   --vectors FILE             use raw float32 vectors with 384 dimensions; the last 50 are the queries
 *   --idle                     also search after a minute without requests
 *   --tenfold                  also search ten times as many rows
 */
import { deepStrictEqual } from "node:assert/strict";
import process from "node:process";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type Database } from "../../net/client/mod.ts";
import type { ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { processSeconds } from "../support/process_memory.ts";
import { whole } from "../support/report.ts";
import { printScenario, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const ROWS = 100_000;
const SMOKE_ROWS = 1_000;
const DIMENSIONS = 384;
const QUERIES = 50;
/** The searches take turns, so that a change in background load affects them all. */
const TURNS = 3;
const WRITES_PER_SECOND = 100;
/** The search rate during writes. Each search must then catch up with ten changed rows. */
const SEARCHES_PER_SECOND = 10;
const IDLE_MS = 60_000;
const FACTORS_MAX = { warm: 0.1, changing: 0.3, tenfold: 11, filtered: 3, selective: 1.05 };
/** `flag` is 0 or 1, and the other values range from 0 to 999. `flag` and `keyed` have ordinary indexes. */
const FILTERS = {
  half: ["plain < 500", "flag = 1", "flag = 1 AND id > 500", "keyed < 500", "meta ->> 'n' < 500"],
  selective: ["plain = 7", "keyed = 7", "keyed < 110 AND plain = 7", "keyed > 0 AND keyed % 1000 = 7"],
};
const NODE_FLAGS = ["--exit-with-parent", "--log-level", "error"];
/** Scanning a million rows can exceed the default timeout. */
const SLOW = { timeoutMs: 60_000 };

interface VectorOptions {
  readonly rows?: number | undefined;
  readonly sqliteVec?: string | undefined;
  readonly vectors?: string | undefined;
  readonly idle?: boolean | undefined;
  readonly tenfold?: boolean | undefined;
  readonly nodeFlags?: readonly string[];
}

/** Returns a row's vector. The queries have negative positions. */
type Vectors = (position: number) => Uint8Array;

interface Search {
  /** Returns the IDs of the ten rows nearest to the query with this number. */
  run(query: number): Promise<unknown[]>;
  cpuMs(): number;
}

interface Table {
  readonly rows: number;
  /** The SQLite file from which the database was restored. */
  readonly path: string;
  readonly database: Database;
  readonly topK: Search;
  readonly orderBy: Search;
  /** A search that cannot use the index. */
  readonly scan: Search;
  search(sql: string): Search;
}

function randomVector(position: number): Uint8Array {
  const random = new SeededRandom(position + QUERIES);
  return new Uint8Array(new Float32Array(DIMENSIONS).map(() => random.next() - 0.5).buffer);
}

/** If the file has too few vectors, they are reused with their elements rotated, so that all rows differ. */
function readVectors(path: string): Vectors {
  const [bytes, size] = [Deno.readFileSync(path), DIMENSIONS * Float32Array.BYTES_PER_ELEMENT];
  const rows = bytes.length / size - QUERIES;
  if (!Number.isInteger(rows) || rows < 1) {
    throw new Error(`${path} must hold more than ${QUERIES} vectors of ${size} bytes each`);
  }
  return (position) => {
    if (position < 0) return bytes.subarray(position * size).slice(0, size);
    const source = bytes.subarray(position % rows * size).subarray(0, size);
    const shift = Math.floor(position / rows) * Float32Array.BYTES_PER_ELEMENT % size;
    const vector = new Uint8Array(size);
    vector.set(source.subarray(shift));
    vector.set(source.subarray(0, shift), size - shift);
    return vector;
  };
}

function queryVector(vectors: Vectors, query: number): Uint8Array {
  return vectors(query % QUERIES - QUERIES);
}

function fill(path: string, vectors: Vectors, rows: number): void {
  using file = new DatabaseSync(path);
  file.exec(
    `PRAGMA page_size = 4096; BEGIN; CREATE TABLE doc (id INTEGER PRIMARY KEY, flag, plain, keyed, meta, e F32_BLOB(${DIMENSIONS}))`,
  );
  const insert = file.prepare("INSERT INTO doc VALUES (NULL, ?1 % 2, ?1, ?1, json_object('n', ?1), ?2)");
  for (let row = 0; row < rows; row++) insert.run(BigInt(row % 1_000), vectors(row));
  file.exec("CREATE INDEX by_keyed ON doc (keyed); CREATE INDEX by_flag ON doc (flag); COMMIT");
}

async function load(cluster: ProcessCluster, vectors: Vectors, rows: number): Promise<Table> {
  const [node, path] = [cluster.nodes[0]!, `${cluster.directory}/vectors.db`];
  fill(path, vectors, rows);
  const database = connect(node.url).database("docs");
  await database.restore((await Deno.open(path)).readable);
  await database.execute("CREATE INDEX near ON doc (libsql_vector_idx(e))", [], SLOW);
  const search = (sql: string): Search => ({
    run: async (query) =>
      (await database.query(sql, [queryVector(vectors, query)], SLOW)).rows.map(({ id }) => id),
    cpuMs: () => processSeconds(node.processId) * 1_000,
  });
  return {
    rows,
    path,
    database,
    search,
    topK: search("SELECT id FROM vector_top_k('near', ?, 10)"),
    orderBy: search("SELECT id FROM doc ORDER BY vector_distance_cos(e, ?) LIMIT 10"),
    scan: search("SELECT id FROM doc ORDER BY +vector_distance_cos(e, ?) LIMIT 10"),
  };
}

/** Searches a copy of the table in sqlite-vec's own `vec0` format. */
function sqliteVecSearch(file: DatabaseSync, extension: string, vectors: Vectors): Search {
  file.loadExtension(extension);
  file.exec(`PRAGMA cache_size = -8192;
    CREATE VIRTUAL TABLE copy USING vec0(e float[${DIMENSIONS}] distance_metric=cosine);
    INSERT INTO copy (rowid, e) SELECT id, e FROM doc`);
  const statement = file.prepare("SELECT rowid AS id FROM copy WHERE e MATCH ? AND k = 10 ORDER BY distance");
  return {
    run: (query) => Promise.resolve(statement.all(queryVector(vectors, query)).map(({ id }) => id)),
    cpuMs: () => {
      const { user, system } = process.threadCpuUsage();
      return (user + system) / 1_000;
    },
  };
}

async function cpuMsOf(search: Search, work: () => Promise<unknown>): Promise<number> {
  const startMs = search.cpuMs();
  await work();
  return search.cpuMs() - startMs;
}

/** Times single searches. Linux reports their CPU time in steps of 10 ms. */
async function singleSearches(workload: string, search: Search, count: number): Promise<ScenarioRow> {
  const times = [];
  for (let query = 0; query < count; query++) {
    times.push(whole(await cpuMsOf(search, () => search.run(query))));
  }
  return { workload, measured: `${times.join(" / ")} ms`, target: "–", isMet: null };
}

/** Returns the number of queries for which both searches return the same rows in the same order. */
async function countIdentical(a: Search, b: Search): Promise<number> {
  let count = 0;
  for (let query = 0; query < QUERIES; query++) {
    if (String(await a.run(query)) === String(await b.run(query))) count++;
  }
  return count;
}

/** Returns the mean CPU time of each search in milliseconds. */
async function measure(searches: readonly Search[], seconds: number): Promise<number[]> {
  const totals = searches.map((search) => ({ search, cpuMs: 0, count: 0 }));
  for (let turn = 0; turn < TURNS; turn++) {
    for (const total of totals) {
      const endMs = performance.now() + seconds * 1_000 / TURNS;
      total.cpuMs += await cpuMsOf(total.search, async () => {
        do await total.search.run(total.count++); while (performance.now() < endMs);
      });
    }
  }
  return totals.map(({ cpuMs, count }) => cpuMs / count);
}

/** Starts `work` at a fixed rate, without waiting for earlier calls. */
function paced(perSecond: number, seconds: number, work: () => Promise<unknown>): Promise<unknown> {
  return Promise.all(
    Array.from(
      { length: Math.ceil(perSecond * seconds) },
      (_, at) => delay(at * 1_000 / perSecond).then(work),
    ),
  );
}

/** Returns the CPU time that each search adds to a node that is updating random rows. */
async function measureChanging(
  { database, rows, topK, scan }: Table,
  vectors: Vectors,
  seconds: number,
): Promise<number> {
  const random = new SeededRandom(1);
  let [written, searched, addedMs] = [0, 0, 0];
  const update = () =>
    database.execute("UPDATE doc SET e = ? WHERE id = ?", [
      vectors(rows + written++),
      random.integer(1, rows),
    ]);
  const write = () => paced(WRITES_PER_SECOND, seconds / 2, update);
  const search = () => paced(SEARCHES_PER_SECOND, seconds / 2, () => topK.run(searched++));
  await Promise.all([write(), search()]);
  searched = 0;
  for (let turn = 0; turn < TURNS; turn++) {
    addedMs += await cpuMsOf(topK, () => Promise.all([write(), search()]));
    addedMs -= await cpuMsOf(topK, write);
    deepStrictEqual(await topK.run(turn), await scan.run(turn));
  }
  return addedMs / searched;
}

/** @param factorMax the target, as a multiple of the time in `base` */
function timeRow(
  workload: string,
  ms: number,
  base?: { name: string; ms: number },
  factorMax = 1,
): ScenarioRow {
  const measured = `${ms.toFixed(1)} ms`;
  if (base === undefined) return { workload, measured, target: "–", isMet: null };
  const factor = ms / base.ms;
  return {
    workload,
    measured: `${measured} (${factor.toFixed(2)}×)`,
    target: `at most ${factorMax}× ${base.name}`,
    ratio: factorMax / factor,
    isMet: factor <= factorMax,
  };
}

/** Compares a filter that half of the rows pass with no filter, and a selective one with a search without the index. */
async function measureFilters(
  { orderBy, search }: Table,
  title: (what: string) => string,
  seconds: number,
): Promise<ScenarioRow[]> {
  const results = [];
  for (const filter of [...FILTERS.half, ...FILTERS.selective]) {
    const filtered = search(`SELECT id FROM doc WHERE ${filter} ORDER BY vector_distance_cos(e, ?) LIMIT 10`);
    const scan = search(`SELECT id FROM doc WHERE ${filter} ORDER BY +vector_distance_cos(e, ?) LIMIT 10`);
    for (let query = 0; query < TURNS; query++) {
      deepStrictEqual(await filtered.run(query), await scan.run(query));
    }
    const [name, base, factorMax] = FILTERS.half.includes(filter)
      ? ["no filter", orderBy, FACTORS_MAX.filtered]
      : ["no vector index", scan, FACTORS_MAX.selective];
    const [ms, baseMs] = await measure([filtered, base], seconds / 2);
    results.push(timeRow(title(`WHERE ${filter}`), ms!, { name, ms: baseMs! }, factorMax));
  }
  return results;
}

export async function run(
  { seconds, smoke }: ScenarioOptions,
  options: VectorOptions = {},
): Promise<ScenarioRow[]> {
  const { rows = smoke ? SMOKE_ROWS : ROWS, sqliteVec, nodeFlags = [] } = options;
  const vectors = options.vectors === undefined ? randomVector : readVectors(options.vectors);
  const title = (what: string, count = rows): string =>
    `top 10 of ${whole(count)} vectors, CPU time: ${what}`;
  await using cluster = await BenchCluster.start(1, [...NODE_FLAGS, ...nodeFlags]);
  const table = await load(cluster, vectors, rows);
  const { topK, orderBy, scan } = table;
  using file = new DatabaseSync(table.path, { allowExtension: true });
  const peers = sqliteVec === undefined ? [] : [sqliteVecSearch(file, sqliteVec, vectors)];

  const results = [await singleSearches(title("first searches"), topK, 4)];
  deepStrictEqual(await countIdentical(topK, orderBy), QUERIES);
  const [topKMs, orderByMs, scanMs, peerMs] = await measure([topK, orderBy, scan, ...peers], seconds);
  const vec0 = peerMs === undefined ? undefined : { name: "vec0", ms: peerMs };
  results.push(
    timeRow(title("vector_top_k"), topKMs!, vec0, FACTORS_MAX.warm),
    timeRow(title("ORDER BY"), orderByMs!, vec0, FACTORS_MAX.warm),
    timeRow(title("full scan"), scanMs!),
  );
  for (const peer of peers) {
    const count = await countIdentical(topK, peer);
    results.push(timeRow(title("sqlite-vec, vec0 table"), peerMs!), {
      workload: "queries with the same rows as vec0",
      measured: `${count} of ${QUERIES}`,
      target: "all",
      isMet: count === QUERIES,
    });
  }
  for (const row of await measureFilters(table, title, seconds)) results.push(row);
  const changingMs = await measureChanging(table, vectors, seconds);
  results.push(
    timeRow(
      title(`while ${WRITES_PER_SECOND} rows per second change`),
      changingMs,
      vec0,
      FACTORS_MAX.changing,
    ),
  );
  if (options.idle) {
    await delay(IDLE_MS);
    results.push(await singleSearches(title("after an idle minute"), topK, 1));
  }
  if (options.tenfold) {
    await using second = await BenchCluster.start(1, [...NODE_FLAGS, ...nodeFlags]);
    const large = await load(second, vectors, 10 * rows);
    results.push(await singleSearches(title("first searches", large.rows), large.topK, 4));
    deepStrictEqual(await large.topK.run(0), await large.scan.run(0));
    const [ms] = await measure([large.topK], seconds);
    const base = { name: `${whole(rows)} vectors`, ms: topKMs! };
    results.push(timeRow(title("vector_top_k", large.rows), ms!, base, FACTORS_MAX.tenfold));
  }
  return results;
}

if (import.meta.main) {
  const { values, positionals: nodeFlags } = parseArgs({
    args: Deno.args,
    allowPositionals: true,
    options: {
      seconds: { type: "string", default: "5" },
      rows: { type: "string" },
      "sqlite-vec": { type: "string" },
      vectors: { type: "string" },
      idle: { type: "boolean" },
      tenfold: { type: "boolean" },
      smoke: { type: "boolean", default: false },
    },
  });
  const seconds = values.smoke ? 0.1 : Number(values.seconds);
  if (!(seconds > 0)) throw new Error(`--seconds must be a positive number, not "${values.seconds}"`);
  const rows = values.rows === undefined ? undefined : Number(values.rows);
  if (rows !== undefined && !(rows >= 1)) {
    throw new Error(`--rows must be a positive number, not "${values.rows}"`);
  }
  printScenario(
    await run(
      { seconds, smoke: values.smoke },
      { ...values, rows, sqliteVec: values["sqlite-vec"], nodeFlags },
    ),
  );
}
