/**
 * Measures the CPU time of a full-text query and a table scan on one warm node, including its executors. The
 * same run measures native SQLite in this process and, with `--rqlite`, one rqlite node. Linux only.
 *
 *   deno run -A bench/scenarios/scans_bench.ts [--seconds 2] [--rqlite PATH] [--before PATH] [--smoke]
 */
import { deepStrictEqual } from "node:assert/strict";
import process from "node:process";
import { DatabaseSync, type StatementSync } from "node:sqlite";
import { parseArgs } from "node:util";
import type { NodeProcess, ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { childProcessIds, processSeconds } from "../support/process_memory.ts";
import { postToRqlite, RQLITE, startRqlite } from "../baselines/rqlite_baseline.ts";
import { printScenario, relativeCpuRow, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";
import { ServerProcesses } from "../baselines/server_processes.ts";
import { medianRound, ROUNDS, versionsOf } from "../support/versions.ts";

interface Query {
  readonly title: string;
  readonly sql: string;
  /** The number of runs before measuring. V8 needs about this many to optimize the code in every executor. */
  readonly warmups: number;
  /** The target for a commit and the query, as a multiple of native SQLite's CPU time. */
  readonly nativeFactorMax?: number;
}

const QUERIES: readonly Query[] = [
  {
    title: "full-text query",
    sql: "SELECT rowid, title FROM docs WHERE docs MATCH 'w7' ORDER BY rank, rowid LIMIT 10",
    warmups: 2_000,
    nativeFactorMax: 2.5,
  },
  { title: "table scan", sql: "SELECT count(*), sum(k) FROM items WHERE k % 10 < 3", warmups: 100 },
];
/** Changes one page of the scanned table without changing any query's result. */
const COMMIT = "UPDATE items SET changes = changes + 1 WHERE id = 1";
const NATIVE = "native SQLite";
const ITEMS = 100_000;
const DOCS = 10_000;
/** Each document has this many of the 500 distinct words, so a word matches about 400 documents. */
const WORDS_PER_DOC = 20;
const SMOKE_DIVISOR = 100;
const CONNECTIONS = 16;
const WARMUP_TURNS = 5;

/** A system under test. */
interface System {
  readonly name: string;
  execute(sql: string): Promise<unknown>;
  query(sql: string): Promise<unknown[][]>;
  cpuMs(): number;
}

function schema(divisor: number): string[] {
  const series = (count: number): string =>
    `WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count / divisor})`;
  const words = Array.from(
    { length: WORDS_PER_DOC },
    (_, at) => `'w' || ((i * ${WORDS_PER_DOC} + ${at}) * 2654435761 % 1000003 % 500)`,
  );
  return [
    "CREATE TABLE items (id INTEGER PRIMARY KEY, k INTEGER, changes INTEGER, v TEXT)",
    `INSERT INTO items ${series(ITEMS)} SELECT i, i * 7919 % 1000, 0, printf('%.32c', 'x') || i FROM n`,
    "CREATE VIRTUAL TABLE docs USING fts5(title, body)",
    `INSERT INTO docs ${series(DOCS)} SELECT 'title ' || i, ${words.join(" || ' ' || ")} FROM n`,
  ];
}

class Walraft implements System {
  /** The process IDs of all executors seen so far. An executor lives for at least several seconds. */
  readonly executors = new Set<number>();
  readonly #cluster: ProcessCluster;
  readonly #node: NodeProcess;

  constructor(readonly name: string, cluster: ProcessCluster) {
    this.#cluster = cluster;
    this.#node = cluster.nodes[0]!;
  }

  execute(sql: string): Promise<unknown> {
    return this.#post("execute", sql);
  }

  async query(sql: string): Promise<unknown[][]> {
    return (await this.#post("query", sql)).rows;
  }

  cpuMs(): number {
    for (const id of childProcessIds(this.#node.processId)) this.executors.add(id);
    return processSeconds(this.#node.processId) * 1_000;
  }

  async #post(route: string, sql: string): Promise<{ rows: unknown[][] }> {
    const { status, body } = await this.#node.request("POST", `/v1/databases/main/${route}`, { sql });
    if (status !== 200) throw new Error(`walraft returned ${JSON.stringify(body)}`);
    return body as { rows: unknown[][] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cluster[Symbol.asyncDispose]();
  }
}

async function startWalraft(name: string, program?: string): Promise<Walraft> {
  return new Walraft(
    name,
    await BenchCluster.start(1, ["--exit-with-parent", "--log-level", "error"], program),
  );
}

/** One connection with prepared statements and the same cache size as a walraft reader. */
function openNative(directory: string): System & AsyncDisposable {
  const database = new DatabaseSync(`${directory}/native.db`);
  database.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -8192");
  const statements = new Map<string, StatementSync>();
  const query = (sql: string): Promise<unknown[][]> => {
    if (!statements.has(sql)) statements.set(sql, database.prepare(sql));
    return Promise.resolve(statements.get(sql)!.all().map((row) => Object.values(row)));
  };
  return {
    name: NATIVE,
    execute: query,
    query,
    cpuMs: () => {
      const { user, system } = process.threadCpuUsage();
      return (user + system) / 1_000;
    },
    [Symbol.asyncDispose]: () => Promise.resolve(database.close()),
  };
}

async function openRqlite(servers: ServerProcesses, program: string): Promise<System> {
  const port = await startRqlite(servers, program, 1);
  return {
    name: RQLITE,
    execute: (sql) => postToRqlite(port, "/db/execute", sql),
    query: async (sql) => JSON.parse(await postToRqlite(port, "/db/query", sql)).results[0].values ?? [],
    cpuMs: () => processSeconds(servers.processIds[0]!) * 1_000,
  };
}

/** Runs `step` on each connection while `isActive` returns true, and returns the number of steps. */
async function repeat(
  connections: number,
  step: () => Promise<unknown>,
  isActive: (count: number) => boolean,
): Promise<number> {
  let count = 0;
  await Promise.all(Array.from({ length: connections }, async () => {
    while (isActive(count)) {
      count++;
      await step();
    }
  }));
  return count;
}

/**
 * Returns each system's queries per CPU second in its median round. The systems take turns. With `commits`, a single connection alternates
 * between a commit and the query, and the result includes the commit.
 */
async function measure(
  systems: readonly System[],
  { sql, warmups }: Query,
  commits: boolean,
  { seconds, smoke }: ScenarioOptions,
): Promise<{ perSecond: number; spread: number }[]> {
  const expected = await systems[0]!.query(sql);
  const connections = commits ? 1 : CONNECTIONS;
  const runs = systems.map((system) => {
    const step = async (): Promise<void> => {
      if (commits) await system.execute(COMMIT);
      deepStrictEqual(await system.query(sql), expected, `${system.name} returned different rows for ${sql}`);
    };
    return { system, step, rounds: [] as { perSecond: number }[] };
  });
  // The warm-up alternates too, because an executor exits if it waits too long for the other systems.
  const warmupCount = smoke ? 1 : warmups / WARMUP_TURNS;
  for (let turn = 0; turn < WARMUP_TURNS; turn++) {
    for (const { step } of runs) await repeat(connections, step, (count) => count < warmupCount);
  }
  for (let round = 0; round < ROUNDS; round++) {
    for (const { system, step, rounds } of runs) {
      const [startCpuMs, endMs] = [system.cpuMs(), performance.now() + seconds * 1_000];
      const count = await repeat(connections, step, (count) => count === 0 || performance.now() < endMs);
      rounds.push({ perSecond: count * 1_000 / (system.cpuMs() - startCpuMs) });
    }
  }
  return runs.map(({ rounds }) => medianRound(rounds));
}

/** @param before the source directory of another version to measure as well */
export async function run(options: ScenarioOptions, before?: string): Promise<ScenarioRow[]> {
  await using stack = new AsyncDisposableStack();
  const servers = stack.use(await ServerProcesses.open("scans"));
  const walraft = stack.use(await startWalraft("walraft"));
  const systems: System[] = [walraft, stack.use(openNative(servers.directory))];
  for (const { name, program } of versionsOf(before).slice(0, -1)) {
    systems.push(stack.use(await startWalraft(name, program)));
  }
  if (options.rqlite !== undefined) systems.push(await openRqlite(servers, options.rqlite));
  for (const system of systems) {
    for (const sql of schema(options.smoke ? SMOKE_DIVISOR : 1)) await system.execute(sql);
  }
  const rows: ScenarioRow[] = [];
  for (const commits of [false, true]) {
    for (const query of QUERIES) {
      const [own, ...others] = await measure(systems, query, commits, options);
      const title = `${commits ? "commit and " : ""}${query.title}`;
      for (const [at, { name }] of systems.slice(1).entries()) {
        const nativeFactorMax = commits && name === NATIVE ? query.nativeFactorMax : undefined;
        const factorMax = name === RQLITE ? 1 : nativeFactorMax;
        const pair = [own!, others[at]!];
        const [ownUs, otherUs] = pair.map(({ perSecond }) => 1_000_000 / perSecond);
        const row = relativeCpuRow(`${title}, CPU time ÷ ${name}`, ownUs!, otherUs!, factorMax);
        const spreads = pair.map(({ spread }) => spread.toFixed(2)).join(", ");
        rows.push({ ...row, measured: `${row.measured}; spread ${spreads}` });
      }
    }
  }
  const executors = String(walraft.executors.size);
  return [...rows, {
    workload: "executors started for these queries",
    measured: executors,
    target: "–",
    isMet: null,
  }];
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "2" },
      rqlite: { type: "string" },
      before: { type: "string" },
      smoke: { type: "boolean", default: false },
    },
  });
  const seconds = values.smoke ? 0.1 : Number(values.seconds);
  if (!(seconds > 0)) throw new Error(`--seconds must be a positive number, not "${values.seconds}"`);
  printScenario(await run({ ...values, seconds }, values.before));
}
