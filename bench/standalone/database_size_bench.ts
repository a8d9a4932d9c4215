/**
 * Measures how speed and memory use scale with database size. It grows one database on a three-node loopback
 * cluster in steps, and repeats the same measurements after each step.
 *
 *   deno run -A bench/standalone/database_size_bench.ts [--mib 10,100,1000,2000] [--seconds 3]
 */
import { parseArgs } from "node:util";
import type { NodeProcess, ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { prepareRequest } from "../support/prepared_request.ts";
import { runLoad } from "../../net/cli/bench/http_load.ts";
import { processMemory } from "../support/process_memory.ts";

export interface SizeBenchLine {
  readonly mebibytes: number;
  readonly staleReadsPerSecond: number;
  readonly staleReadP99Ms: number;
  readonly linearizableReadsPerSecond: number;
  readonly updatesPerSecond: number;
  readonly updateP50Ms: number;
  /** Time from kill -9 of the leader to the next acknowledged write. */
  readonly failoverMs: number;
  /** Time from restarting the killed node until it is ready. */
  readonly restartMs: number;
  /** The highest resident memory among the three nodes. */
  readonly residentMebibytes: number;
  readonly errors: number;
}

const MIB = 1024 * 1024;
const ROW_BYTES = 1_000;
/** Amount of data that each INSERT adds. */
const STEP_MIB = 4;
const CONNECTIONS = 16;

/** @param flags extra node options */
export async function benchDatabaseSize(
  sizesMib: readonly number[],
  seconds: number,
  flags: readonly string[],
  onLine: (line: SizeBenchLine) => void = () => {},
): Promise<SizeBenchLine[]> {
  const allFlags = ["--log-level", "error", "--log-bytes", "256MiB", ...flags];
  await using cluster = await BenchCluster.start(3, allFlags);
  const leader = await cluster.leader();
  await must(leader, "execute", "CREATE TABLE t (id INTEGER PRIMARY KEY, n INTEGER DEFAULT 0, filler BLOB)");
  const lines: SizeBenchLine[] = [];
  let rows = 0;
  for (const mebibytes of sizesMib) {
    rows = await grow(cluster, rows, Math.floor(mebibytes * MIB / ROW_BYTES));
    const line = await measure(cluster, mebibytes, rows, seconds);
    lines.push(line);
    onLine(line);
  }
  return lines;
}

async function grow(cluster: ProcessCluster, from: number, to: number): Promise<number> {
  const step = Math.floor(STEP_MIB * MIB / ROW_BYTES);
  for (let rows = from; rows < to; rows += step) {
    const sql = `WITH RECURSIVE c (i) AS (SELECT ${rows + 1} UNION ALL SELECT i + 1 FROM c WHERE i < ${
      Math.min(to, rows + step)
    }) INSERT INTO t (id, filler) SELECT i, randomblob(${ROW_BYTES - 20}) FROM c`;
    await must(await cluster.leader(), "execute", sql);
  }
  for (const node of cluster.nodes) {
    const { status, body } = await node.request("POST", "/v1/databases/main/checkpoint?mode=full");
    if (status !== 200) throw new Error(`Cannot checkpoint: ${JSON.stringify(body)}`);
  }
  return to;
}

async function measure(
  cluster: ProcessCluster,
  mebibytes: number,
  rows: number,
  seconds: number,
): Promise<SizeBenchLine> {
  const leader = await cluster.leader();
  const [follower] = await cluster.followers();
  const load = (node: NodeProcess, path: string, body: (id: number) => unknown) =>
    runLoad({
      urls: [node.url],
      connections: CONNECTIONS,
      durationMs: seconds * 1_000,
      warmupMs: 300,
      request: (connection, sequence) => {
        const id = 1 + Math.floor(Math.abs(Math.sin(connection * 7_919 + sequence * 104_729)) * (rows - 1));
        return prepareRequest(`/v1/databases/main/${path}`, body(id));
      },
    });
  const read = (level: string) => (id: number) => ({
    sql: "SELECT n, length(filler) FROM t WHERE id = ?1",
    params: [id],
    level,
  });
  const stale = await load(follower as NodeProcess, "query", read("stale"));
  const linearizable = await load(leader, "query", read("linearizable"));
  const updates = await load(leader, "execute", (id) => ({
    sql: "UPDATE t SET n = n + 1 WHERE id = ?1",
    params: [id],
  }));
  const resident = Math.max(...cluster.nodes.map((node) => processMemory(node.processId).resident));
  const killedMs = performance.now();
  await leader.kill();
  await nextWrite(cluster, leader);
  const failoverMs = performance.now() - killedMs;
  const startedMs = performance.now();
  leader.start();
  await cluster.ready();
  return {
    mebibytes,
    staleReadsPerSecond: Math.round(stale.requestsPerSecond),
    staleReadP99Ms: stale.latency.quantileMs(0.99),
    linearizableReadsPerSecond: Math.round(linearizable.requestsPerSecond),
    updatesPerSecond: Math.round(updates.requestsPerSecond),
    updateP50Ms: updates.latency.quantileMs(0.5),
    failoverMs: Math.round(failoverMs),
    restartMs: Math.round(performance.now() - startedMs),
    residentMebibytes: Math.round(resident / MIB),
    errors: stale.failures + linearizable.failures + updates.failures,
  };
}

async function nextWrite(cluster: ProcessCluster, dead: NodeProcess): Promise<void> {
  for (;;) {
    for (const node of cluster.nodes) {
      if (node === dead) continue;
      const sql = "UPDATE t SET n = n + 1 WHERE id = 1";
      const response = await node.execute(sql).catch(() => undefined);
      if (response?.status === 200) return;
    }
  }
}

async function must(node: NodeProcess, call: "execute", sql: string): Promise<void> {
  const { status, body } = await node[call](sql);
  if (status !== 200) throw new Error(`Cannot run ${sql.slice(0, 80)}: ${JSON.stringify(body)}`);
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      mib: { type: "string", default: "10,100,1000,2000" },
      seconds: { type: "string", default: "3" },
    },
  });
  const names = [
    "MiB",
    "stale/s",
    "p99 ms",
    "linear/s",
    "update/s",
    "p50 ms",
    "failover ms",
    "restart ms",
    "resident MiB",
    "errors",
  ];
  console.log(names.map((name) => name.padStart(13)).join(""));
  const flags = ["--cache-bytes", "8MiB"];
  await benchDatabaseSize(values.mib.split(",").map(Number), Number(values.seconds), flags, (line) => {
    const cells = Object.values(line) as number[];
    console.log(cells.map((cell) => String(Math.round(cell * 100) / 100).padStart(13)).join(""));
  });
}
