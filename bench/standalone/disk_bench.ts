/**
 * Measures the bytes that one insert makes a node write to its block device, including the file system's own writes.
 * The count covers the whole device of the temporary directory, so nothing else may write to it. Linux only.
 *
 *   deno run -A bench/standalone/disk_bench.ts [--rows 500000] [--log-megabytes 1024]
 *
 * Each workload runs until the Raft log has grown by `--log-megabytes`, so that it includes checkpoints.
 */
import { execFileSync } from "node:child_process";
import { tmpdir } from "node:os";
import { parseArgs } from "node:util";
import { runLoad } from "../../net/cli/bench/http_load.ts";
import { prepareRequest } from "../support/prepared_request.ts";
import { webRuntime } from "../../net/client/calls/runtime.ts";
import { connect } from "../../net/client/mod.ts";
import { IndexedTable } from "../scenarios/indexed_table.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { markdownTable, whole } from "../support/report.ts";
import { metricIn } from "../support/usage.ts";

const SECTOR_BYTES = 512;
const WORKLOADS = [
  { name: "Insert", connections: 1, hasKey: false },
  { name: "Insert with an idempotency key", connections: 1, hasKey: true },
  { name: "The same with 64 connections", connections: 64, hasKey: true },
];
type Workload = typeof WORKLOADS[number];

const { values: options } = parseArgs({
  options: {
    rows: { type: "string", default: "500000" },
    "log-megabytes": { type: "string", default: "1024" },
  },
});
const { newIdempotencyKey } = webRuntime();
const device = execFileSync("stat", ["--format=%Hd:%Ld", tmpdir()], { encoding: "utf8" }).trim();
const table = new IndexedTable(Number(options.rows));
await using cluster = await BenchCluster.start(1, []);
const node = await cluster.leader();
await connect(node.url).database("disk").restore(table.file);

async function counters(): Promise<{ deviceBytes: number; logBytes: number }> {
  execFileSync("sync", ["--file-system", tmpdir()]);
  const sectors = Deno.readTextFileSync(`/sys/dev/block/${device}/stat`).trim().split(/\s+/)[6];
  const { body } = await node.request("GET", "/metrics");
  return {
    deviceBytes: Number(sectors) * SECTOR_BYTES,
    logBytes: metricIn(body, "walraft_log_bytes_total")!,
  };
}

async function measure({ name, connections, hasKey }: Workload): Promise<string[]> {
  const request = (): Uint8Array => {
    const headers = hasKey ? { "idempotency-key": newIdempotencyKey() } : {};
    return prepareRequest("/v1/databases/disk/execute", table.insert(), headers);
  };
  const before = await counters();
  let [after, writeCount] = [before, 0];
  while (after.logBytes - before.logBytes < Number(options["log-megabytes"]) * 2 ** 20) {
    const result = await runLoad({ urls: [node.url], connections, durationMs: 2_000, request });
    if (result.failures > 0) throw new Error(`Cannot run "${name}": ${result.firstFailure}`);
    writeCount += result.requestsInAll;
    after = await counters();
  }
  const perWrite = (field: keyof typeof after): string => whole((after[field] - before[field]) / writeCount);
  return [name, perWrite("deviceBytes"), perWrite("logBytes")];
}

// The first checkpoints wait until the history has filled its part of the Raft log.
await measure(WORKLOADS.at(-1)!);
const rows: string[][] = [];
for (const workload of WORKLOADS) rows.push(await measure(workload));
console.log(markdownTable(["Write", "Disk bytes", "Raft log bytes"], rows, 1));
