/**
 * Floods a node with a mixed load over many tenants, and reports how much work it still finishes in time. Needs Node.js.
 *
 *   deno run -A bench/flood/flood_bench.ts [--before PATH] [--runs 5] [--nodes 1] [--memory 640MiB] [--tls]
 *     [--protocol http|libsql|mysql] [--tenants 250] [--writes 0.3] [--factor 5] [--timeout-ms 1000] [--seconds 10]
 *
 * The capacity is the rate on 16 connections. The flood is `--factor` times that, on up to 3,000 connections. The share
 * is the rate of timely successes divided by the capacity. Only HTTP requests carry the timeout. Judge the worst run.
 */
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { TestAuthority } from "../../tests/support/certificates.ts";
import { BenchCluster } from "../support/bench_cluster.ts";
import { markdownTable } from "../support/report.ts";
import { versionsOf } from "../support/versions.ts";

type Counts = Readonly<Record<string, number>>;

/** What `load.mjs` prints. */
interface FloodResult {
  /** The capacity before the flood, and three seconds after it. */
  readonly before: number;
  readonly after: number;
  readonly timelyPerSecond: number;
  readonly p99Ms: number;
  readonly outcomes: Counts;
  readonly quiet: Counts;
  readonly ready: Counts;
  readonly writes: Counts;
  readonly stored: number;
}

const HEAD = ["version", "capacity/s", "share", "p99 ms", "afterward", "outcomes", "quiet tenant", "/readyz"];

const { values } = parseArgs({
  args: Deno.args,
  options: {
    before: { type: "string" },
    runs: { type: "string", default: "5" },
    nodes: { type: "string", default: "1" },
    memory: { type: "string" },
    tls: { type: "boolean", default: false },
    protocol: { type: "string", default: "http" },
    tenants: { type: "string", default: "250" },
    writes: { type: "string", default: "0.3" },
    factor: { type: "string", default: "5" },
    "timeout-ms": { type: "string", default: "1000" },
    seconds: { type: "string", default: "10" },
  },
});

function numberOf(name: keyof typeof values): number {
  const value = Number(values[name]);
  if (value >= 0) return value;
  throw new Error(`--${name} must be a number, not "${values[name]}"`);
}

async function flood(program: string): Promise<FloodResult> {
  using authority = await TestAuthority.create();
  const { certificate, key } = await authority.sign("node");
  await using cluster = await BenchCluster.empty([
    "--exit-with-parent",
    ...values.memory === undefined ? [] : ["--memory", values.memory],
    ...values.tls ? ["--tls-cert", certificate, "--tls-key", key] : [],
  ], program);
  const ca = values.tls ? authority.text : undefined;
  for (let count = 0; count < numberOf("nodes"); count++) {
    const node = cluster.addNode();
    node.authority = ca;
    if (values.protocol === "mysql") node.listen("mysql");
    node.start();
  }
  await cluster.ready();
  const leader = await cluster.leader();
  const term = async (): Promise<number> => (await leader.request("GET", "/v1/cluster")).body.term;
  const termBefore = await term();
  const settings = {
    protocol: values.protocol,
    httpPort: leader.httpPort,
    mysqlPort: values.protocol === "mysql" ? leader.protocolPort : undefined,
    ca,
    tenants: numberOf("tenants"),
    writeShare: numberOf("writes"),
    factor: numberOf("factor"),
    timeoutMs: numberOf("timeout-ms"),
    seconds: numberOf("seconds"),
    connections: 3_000,
  };
  const args = [fileURLToPath(new URL("load.mjs", import.meta.url)), JSON.stringify(settings)];
  const { stdout } = await new Deno.Command("node", { args, stderr: "inherit" }).output();
  const result: FloodResult = JSON.parse(new TextDecoder().decode(stdout));
  if (result.stored < (result.writes.ok ?? 0)) {
    throw new Error(`${result.writes.ok} writes were acknowledged, but only ${result.stored} are stored`);
  }
  const elections = await term() - termBefore;
  return { ...result, outcomes: { ...result.outcomes, ...elections !== 0 && { elections } } };
}

function text(counts: Counts): string {
  return Object.entries(counts).map((pair) => pair.join(" ")).join(", ");
}

const rows: string[][] = [];
for (let run = 0; run < numberOf("runs"); run++) {
  for (const { name, program } of versionsOf(values.before)) {
    const { before, after, timelyPerSecond, p99Ms, outcomes, quiet, ready } = await flood(program);
    const figures = [
      before.toFixed(0),
      (timelyPerSecond / before).toFixed(2),
      `${p99Ms}`,
      (after / before).toFixed(2),
    ];
    rows.push([name, ...figures, ...[outcomes, quiet, ready].map(text)]);
  }
}
console.log(markdownTable(HEAD, rows, 1));
