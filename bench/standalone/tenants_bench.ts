/**
 * Measures what the tenants of one node cost, and how they affect each other. `--only` selects from these parts:
 *
 * - `long`: the latency of single-row writes and point reads, first alone, and then alongside one long write and
 *   eight long queries in two other databases
 * - `neighbors`: one tenant's scans while another saturates the node
 * - `costs`: CPU time and memory for up to `--tenants` databases of 30 tables, with and without `--memory`
 * - `overload`: the writes that succeed at three times the node's capacity
 *
 * All but the first need Linux and Node.js, and warm up for as long as they measure.
 *
 *   deno run -A bench/standalone/tenants_bench.ts [--only PATTERN] [--databases 30] [--tenants 400] [--seconds 6]
 *     [--before PATH]
 */
import { dirname } from "node:path";
import { parseArgs } from "node:util";
import type { NodeProcess } from "../../tests/cluster/process_cluster.ts";
import { TenantWorkloads, WORKLOADS_HEAD } from "../client/tenant_workloads.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { LatencyHistogram } from "../../net/cli/bench/latency_histogram.ts";
import { markdownTable } from "../support/report.ts";
import { type Version, versionsOf } from "../support/versions.ts";

export interface TenantsResult {
  readonly writes: LatencyHistogram;
  readonly reads: LatencyHistogram;
  readonly failures: number;
}

const CLIENTS = 4;
/** Delay between a client's calls, which keeps the node busy but not overloaded. */
const PAUSE_MS = 5;
const LONG_QUERIES = 8;
const COUNT =
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?) SELECT count(*) FROM n";
const SAMPLE_ROWS = 300_000;

/**
 * @param seconds how long each of the two measurements runs, which is also the duration of the longest
 * statement
 * @param program the node's `main.ts`; defaults to the `main.ts` in this source tree
 */
export async function benchTenants(
  databases: number,
  seconds: number,
  program?: string,
): Promise<{ alone: TenantsResult; beside: TenantsResult }> {
  await using cluster = await BenchCluster.start(1, ["--log-level", "error"], program);
  const [node] = cluster.nodes as [NodeProcess];
  const names = Array.from({ length: databases }, (_, i) => `tenant-${i}`);
  for (const name of [...names, "writes", "asks"]) {
    await call(node, name, "execute", "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER)");
  }
  // Warm up, so that the statements are classified and the sessions are open.
  await load(node, names, 1_000);
  const beganMs = performance.now();
  await call(node, "asks", "query", COUNT, SAMPLE_ROWS);
  const rowsPerSecond = SAMPLE_ROWS / ((performance.now() - beganMs) / 1_000);
  const alone = await load(node, names, seconds * 1_000);
  const long = [
    call(node, "writes", "execute", `INSERT INTO t (n) ${COUNT}`, Math.round(rowsPerSecond * seconds)),
    ...Array.from(
      { length: LONG_QUERIES },
      () => call(node, "asks", "query", COUNT, Math.round(rowsPerSecond * seconds / 4)),
    ),
  ];
  const beside = await load(node, names, seconds * 1_000);
  const failures = (await Promise.all(long)).filter((isIntact) => !isIntact).length;
  return { alone, beside: { ...beside, failures: beside.failures + failures } };
}

async function load(node: NodeProcess, names: readonly string[], forMs: number): Promise<TenantsResult> {
  const [writes, reads] = [new LatencyHistogram(), new LatencyHistogram()];
  const untilMs = performance.now() + forMs;
  let next = 0;
  let failures = 0;
  const timed = async (times: LatencyHistogram, ...asked: Parameters<typeof call>): Promise<void> => {
    const askedMs = performance.now();
    if (!await call(...asked)) failures++;
    times.record(performance.now() - askedMs);
  };
  const client = async (): Promise<void> => {
    do {
      const name = names[next++ % names.length] as string;
      await timed(writes, node, name, "execute", "INSERT INTO t (n) VALUES (?)", next);
      await timed(reads, node, name, "query", "SELECT n FROM t WHERE id = ?", 1);
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    } while (performance.now() < untilMs);
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return { writes, reads, failures };
}

async function call(
  node: NodeProcess,
  database: string,
  path: "execute" | "query",
  sql: string,
  ...params: number[]
): Promise<boolean> {
  const { status } = await node.request("POST", `/v1/databases/${database}/${path}`, { sql, params });
  return status === 200;
}

async function longTable(versions: readonly Version[], databases: number, seconds: number): Promise<string> {
  const rows: string[][] = [];
  for (const { name, program } of versions) {
    const results = await benchTenants(databases, seconds, program);
    rows.push(
      ...Object.entries(results).flatMap(([when, { writes, reads, failures }]) =>
        Object.entries({ writes, reads }).map(([what, times]) => [
          name,
          `${what}, ${when === "alone" ? "alone" : "during long statements"}`,
          ...[String(times.count), ...[0.5, 0.99, 1].map((part) => times.quantileMs(part).toFixed(1))],
          String(failures),
        ])
      ),
    );
  }
  const head = ["version", "what", "calls", "p50 ms", "p99 ms", "longest ms", "failed"];
  return markdownTable(head, rows, 2);
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      only: { type: "string", default: "" },
      databases: { type: "string", default: "30" },
      tenants: { type: "string", default: "400" },
      seconds: { type: "string", default: "6" },
      before: { type: "string" },
    },
  });
  const [versions, seconds, only] = [
    versionsOf(values.before),
    Number(values.seconds),
    new RegExp(values.only),
  ];
  if (only.test("long")) console.log(await longTable(versions, Number(values.databases), seconds));
  const parts = (["neighbors", "costs", "overload"] as const).filter((part) => only.test(part));
  for (const { name, program } of parts.length === 0 ? [] : versions) {
    await using stack = new AsyncDisposableStack();
    const workloads = await TenantWorkloads.start(
      stack,
      dirname(program),
      Number(values.tenants),
      seconds * 1_000,
    );
    for (const part of parts) await workloads[part]();
    console.log(`\n${name}\n\n${markdownTable(WORKLOADS_HEAD, workloads.rows, 1)}`);
  }
}
