/**
 * Measures the share of a point read's CPU time that statement statistics use. One node serves stale reads over
 * HTTP, with statistics switched on and off in alternating turns. Linux only.
 *
 *   deno run -A bench/standalone/statistics_bench.ts [--rounds 100]
 */
import { parseArgs } from "node:util";
import { fileURLToPath } from "node:url";
import { BenchCluster } from "../support/bench_cluster.ts";
import { NODE_FLAGS, prepareTables, SIZES } from "../main/cluster_lines.ts";
import { LoadClient } from "../support/load_client.ts";
import { startCpuMeter } from "../support/process_costs.ts";
import { workloads } from "../main/workloads.ts";

const PROGRAM = fileURLToPath(new URL("./statistics_node.ts", import.meta.url));
const ROWS = 10_000;
/** Turns are short, so that the machine's speed changes little within a round. */
const TURN_MS = 200;

const rounds = Number(parseArgs({ options: { rounds: { type: "string", default: "100" } } }).values.rounds);
await using cluster = await BenchCluster.start(
  1,
  [...NODE_FLAGS, "--exit-with-parent", "--processes=0"],
  PROGRAM,
);
await using client = new LoadClient();
const node = await cluster.leader();
await prepareTables(node, ROWS);
const { requests } = workloads({ ...SIZES, rows: ROWS }).find(({ id }) => id === "read_stale_leader")!;

/** Returns the node's CPU time per read in microseconds, and then switches statistics on or off. */
async function turn(): Promise<number> {
  const cpu = startCpuMeter(node.processId);
  const load = { port: node.httpPort, connections: 16, durationMs: TURN_MS, warmupMs: 0, requests };
  const [outcome] = await client.run({ loads: [load] });
  if (outcome?.failures !== 0) throw new Error(`Cannot measure: a read failed: ${outcome?.firstFailure}`);
  const { total } = cpu(outcome.callsInAll);
  Deno.kill(node.processId, "SIGUSR2");
  return total;
}

const pairs: { on: number; off: number }[] = [];
const warmupRounds = Math.floor(rounds / 4);
while (pairs.length < warmupRounds + rounds) pairs.push({ on: await turn(), off: await turn() });
pairs.splice(0, warmupRounds);

function quantile(values: readonly number[], share: number): string {
  return values.toSorted((a, b) => a - b)[Math.round(share * (values.length - 1))]!.toFixed(1);
}

const costs = pairs.map(({ on, off }) => 100 * (on / off - 1));
// The 95% confidence interval of a median spans about this share of the sorted sample on each side.
const margin = Math.min(0.5, 1 / Math.sqrt(rounds));
console.log(`CPU time per read without statistics: ${quantile(pairs.map(({ off }) => off), 0.5)} µs`);
console.log(
  `Median cost of statistics: ${quantile(costs, 0.5)}% ` +
    `(95% confidence: ${quantile(costs, 0.5 - margin)} to ${quantile(costs, 0.5 + margin)}%)`,
);
