/**
 * Compares the CPU time of a request on one database with the same request spread over many small databases.
 * One node serves 16 connections, and each request goes to a random database. Linux only.
 *
 *   deno run -A bench/scenarios/spread_bench.ts [--seconds 3] [--only PATTERN]
 */
import { parseArgs } from "node:util";
import { fileURLToPath } from "node:url";
import { bundleModule } from "../../net/cli/procedures/bundle_module.ts";
import type { NodeProcess } from "../../tests/cluster/process_cluster.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { prepareRequest } from "../support/prepared_request.ts";
import { runLoad } from "../../net/cli/bench/http_load.ts";
import { processSeconds } from "../support/process_memory.ts";
import { printScenario, relativeCpuRow, type ScenarioOptions, type ScenarioRow } from "./scenario.ts";

const CONNECTIONS = 16;
const ITEMS = 100;
/** The warm-up runs in steps of this length until it has reached its count. */
const WARMUP_STEP_MS = 250;

/** Sends requests to the databases that `next` names, and returns how many succeeded. */
type Load = (node: NodeProcess, databases: number, next: () => number, durationMs: number) => Promise<number>;

interface Workload {
  readonly name: string;
  readonly load: Load;
  /** The warm-up's requests: enough for V8 to optimize the code, and for every session to open. */
  readonly warmup: { readonly count: number; readonly perDatabase: number };
  /** The target for the CPU time, as a multiple of the time on one database. */
  readonly factorMax?: number;
}

const INSERT = "INSERT INTO sale (item) VALUES (7)";

const WORKLOADS: readonly Workload[] = [
  {
    name: "point read",
    load: single("query", "SELECT stock FROM item WHERE id = 7"),
    warmup: { count: 30_000, perDatabase: 20 },
    factorMax: 2,
  },
  {
    name: "insert",
    load: single("execute", INSERT),
    warmup: { count: 15_000, perDatabase: 15 },
    factorMax: 3,
  },
  {
    name: "procedure call",
    load: single("execute", `CALL shop.buy('{"item":7}')`),
    warmup: { count: 5_000, perDatabase: 5 },
    factorMax: 2,
  },
  {
    name: "procedure call with zod/mini",
    load: single("execute", `CALL zod.buy('{"item":7}')`),
    warmup: { count: 5_000, perDatabase: 5 },
    factorMax: 2,
  },
  { name: "interactive transaction", load: transactions, warmup: { count: 1_000, perDatabase: 2 } },
];

const pathOf = (database: number): string => `/v1/databases/tenant-${database}`;

function single(call: "query" | "execute", sql: string): Load {
  return async (node, databases, next, durationMs) => {
    const requests = Array.from(
      { length: databases },
      (_, database) => prepareRequest(`${pathOf(database)}/${call}`, { sql }),
    );
    const target = { urls: [node.url], connections: CONNECTIONS };
    const result = await runLoad({ ...target, durationMs, request: () => requests[next()]! });
    if (result.failures > 0) throw new Error(`Cannot run ${sql}: ${result.firstFailure}`);
    return result.requestsInAll;
  };
}

/** Runs BEGIN IMMEDIATE, an insert and COMMIT as three requests on a libSQL stream. */
async function transactions(node: NodeProcess, _: number, next: () => number, ms: number): Promise<number> {
  const endMs = performance.now() + ms;
  let count = 0;
  await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
    do {
      const path = `${pathOf(next())}/v2/pipeline`;
      let baton: unknown = null;
      for (const sql of ["BEGIN IMMEDIATE", INSERT, "COMMIT"]) {
        const requests = [
          { type: "execute", stmt: { sql } },
          ...(sql === "COMMIT" ? [{ type: "close" }] : []),
        ];
        const text = await post(node, path, { baton, requests });
        if (text.includes('"error"')) throw new Error(`Cannot run ${sql}: ${text}`);
        baton = JSON.parse(text).baton;
      }
      count++;
    } while (performance.now() < endMs);
  }));
  return count;
}

async function post(node: NodeProcess, path: string, body: object): Promise<string> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(node.url + path, { method: "POST", headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(`POST ${path} failed: ${text}`);
  return text;
}

async function createDatabases(node: NodeProcess, count: number): Promise<void> {
  const modules = await Promise.all(
    ["shop", "zod"].map(async (name) =>
      JSON.stringify({
        name,
        ...await bundleModule(fileURLToPath(new URL(`../modules/${name}_module.ts`, import.meta.url))),
      })
    ),
  );
  const numbers = `WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ITEMS})`;
  const databases = Array.from({ length: count }).keys();
  await Promise.all(Array.from({ length: CONNECTIONS }, async () => {
    for (const database of databases) {
      const path = `${pathOf(database)}/execute`;
      for (const module of modules) {
        await post(node, path, { sql: "CALL modules.deploy(?)", params: [module] });
      }
      await post(node, path, { sql: `${numbers} INSERT INTO item SELECT i, 1e9 FROM n` });
    }
  }));
}

/** Returns the CPU time of the node and its executors per request, in microseconds. */
async function measure(
  node: NodeProcess,
  { load, warmup }: Workload,
  databases: number,
  { seconds, smoke }: ScenarioOptions,
): Promise<number> {
  const random = new SeededRandom(databases);
  const next = (): number => random.integer(0, databases - 1);
  let left = smoke ? 1 : Math.max(warmup.count, warmup.perDatabase * databases);
  while (left > 0) left -= await load(node, databases, next, WARMUP_STEP_MS);
  const before = processSeconds(node.processId);
  const count = await load(node, databases, next, seconds * 1_000);
  return (processSeconds(node.processId) - before) * 1e6 / count;
}

export async function run(options: ScenarioOptions, only = /./): Promise<ScenarioRow[]> {
  const counts = options.smoke ? [3, 10] : [300, 1_000];
  await using cluster = await BenchCluster.start(1, ["--log-level", "error"]);
  const node = await cluster.leader();
  await createDatabases(node, Math.max(...counts));
  const rows: ScenarioRow[] = [];
  for (const workload of WORKLOADS.filter(({ name }) => only.test(name))) {
    const { name, factorMax } = workload;
    const oneUs = await measure(node, workload, 1, options);
    for (const count of counts) {
      const manyUs = await measure(node, workload, count, options);
      const title = `${name} over ${count.toLocaleString("en-US")} databases`;
      rows.push(relativeCpuRow(`${title}, CPU time relative to one database`, manyUs, oneUs, factorMax));
    }
  }
  return rows;
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "3" },
      only: { type: "string", default: "." },
      smoke: { type: "boolean", default: false },
    },
  });
  printScenario(await run({ seconds: Number(values.seconds), smoke: values.smoke }, new RegExp(values.only)));
}
