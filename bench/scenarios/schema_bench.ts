/**
 * Measures tenants with a realistic schema on one node: its memory after creating 500 of them without a
 * budget, and the CPU time per request across 1,000 with `--memory 512MiB`. Linux only.
 *
 *   deno run -A bench/scenarios/schema_bench.ts [--seconds 2] [--before PATH] [--smoke]
 *
 * The CPU targets apply when `--before` is the source of version 0.5.0.
 */
import { parseArgs } from "node:util";
import { runLoad } from "../../net/cli/bench/http_load.ts";
import { prepareRequest } from "../support/prepared_request.ts";
import { connect } from "../../net/client/mod.ts";
import type { NodeProcess, ProcessCluster } from "../../tests/cluster/process_cluster.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { processMemory, processSeconds } from "../support/process_memory.ts";
import { versionsOf } from "../support/versions.ts";
import { personalize, READS, ROWS, SCHEMA, WRITES } from "./realistic_tenant.ts";
import {
  figureRow,
  printScenario,
  relativeCpuRow,
  type ScenarioOptions,
  type ScenarioRow,
} from "./scenario.ts";

const CONNECTIONS = 16;
const CREATING_CONNECTIONS = 8;
const ROUNDS = 3;
/** Fixed process counts keep the memory figure independent of the number of cores. */
const FLAGS = ["--processes", "0", "--readers", "2", "--log-level", "error"];

const random = new SeededRandom(1);

const WORKLOADS = [
  { name: "read", route: "query", statements: READS, params: () => [random.integer(1, 5)], factorMax: 0.33 },
  {
    name: "write",
    route: "execute",
    statements: WRITES,
    params: () => [random.integer(1, ROWS), "name"],
    factorMax: 0.5,
  },
] as const;

async function forTenants(
  first: number,
  end: number,
  work: (tenant: number) => Promise<unknown>,
): Promise<void> {
  let next = first;
  await Promise.all(Array.from({ length: CREATING_CONNECTIONS }, async () => {
    while (next < end) await work(next++);
  }));
}

/** Returns the MiB in use after the first half of the tenants. The node then runs with a memory budget. */
async function createTenants(cluster: ProcessCluster, count: number): Promise<number> {
  const node = await cluster.leader();
  const client = connect(node.url, { timeoutMs: 90_000, idempotencyKeys: false });
  const create = (tenant: number): Promise<unknown> =>
    client.createDatabase(`t${tenant}`, { from: "template" });
  const fill = (tenant: number): Promise<unknown> => client.database(`t${tenant}`).batch(personalize(tenant));
  const restart = async (): Promise<void> => {
    await node.stop();
    node.start();
    await cluster.ready();
  };
  await client.database("template").batch(SCHEMA);
  let bytes = 0;
  for (const step of [create, fill]) {
    await forTenants(0, count / 2, step);
    bytes = Math.max(bytes, processMemory(node.processId).resident);
  }
  node.extra.push("--memory", "512MiB");
  await restart();
  await forTenants(count / 2, count, (tenant) => create(tenant).then(() => fill(tenant)));
  // A clean stop checkpoints the new tenants, so that this work is not measured.
  await restart();
  return bytes / 2 ** 20;
}

/** Sends random statements to random tenants, and returns their number. */
async function send(
  node: NodeProcess,
  { name, route, statements, params }: typeof WORKLOADS[number],
  tenants: number,
  seconds: number,
): Promise<number> {
  const request = (): Uint8Array => {
    const sql = statements[random.integer(0, statements.length - 1)];
    return prepareRequest(`/v1/databases/t${random.integer(0, tenants - 1)}/${route}`, {
      sql,
      params: params(),
    });
  };
  const result = await runLoad({
    urls: [node.url],
    connections: CONNECTIONS,
    durationMs: seconds * 1_000,
    request,
  });
  if (result.failures > 0) throw new Error(`Cannot run a ${name}: ${result.firstFailure}`);
  return result.requests;
}

export async function run({ seconds, smoke, before }: ScenarioOptions): Promise<ScenarioRow[]> {
  const tenants = smoke ? 6 : 1_000;
  await using clusters = new AsyncDisposableStack();
  const nodes: NodeProcess[] = [];
  const rows: ScenarioRow[] = [];
  // The present version is first, so that no other node shares its code pages and lowers its memory figure.
  for (const { name, program } of versionsOf(before).toReversed()) {
    const cluster = clusters.use(await BenchCluster.start(1, FLAGS, program));
    const mib = await createTenants(cluster, tenants);
    rows.push(
      figureRow(
        `${name}: MiB after creating ${tenants / 2} tenants`,
        mib,
        nodes.length === 0 ? 800 : undefined,
      ),
    );
    nodes.push(await cluster.leader());
  }
  for (const workload of WORKLOADS) {
    for (const node of nodes) {
      // The warmup reaches nearly every tenant.
      for (let left = 4 * tenants; left > 0;) left -= await send(node, workload, tenants, seconds);
    }
    const runs = nodes.map((node) => ({ node, startSeconds: processSeconds(node.processId), requests: 0 }));
    for (let round = 0; round < ROUNDS; round++) {
      for (const each of runs) each.requests += await send(each.node, workload, tenants, seconds);
    }
    const [us = NaN, beforeUs] = runs.map(({ node, startSeconds, requests }) =>
      (processSeconds(node.processId) - startSeconds) * 1e6 / requests
    );
    const title = `${workload.name} across ${tenants.toLocaleString("en-US")} tenants in 512 MiB: CPU time`;
    rows.push(
      beforeUs === undefined
        ? figureRow(`${title} in µs`, us)
        : relativeCpuRow(`${title} relative to before`, us, beforeUs, workload.factorMax),
    );
  }
  return rows;
}

if (import.meta.main) {
  const { values } = parseArgs({
    args: Deno.args,
    options: {
      seconds: { type: "string", default: "2" },
      before: { type: "string" },
      smoke: { type: "boolean", default: false },
    },
  });
  printScenario(await run({ ...values, seconds: Number(values.seconds) }));
}
