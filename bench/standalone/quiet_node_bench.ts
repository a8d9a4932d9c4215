/**
 * Measures what a lightly used cluster costs: the CPU time until a restarted node is ready, the leader's CPU time in
 * its first calls, and the memory of a node with its executors. Linux only.
 *
 *   deno run -A bench/standalone/quiet_node_bench.ts [--rounds 3] [--calls 200] [--idle 10] EXECUTABLE...
 *
 * Each executable from `deno task build` gets three nodes with default options. A round restarts every cluster, lets it
 * idle for `--idle` seconds, and makes 20 calls per second, alternating between the clusters. The table has the medians
 * of the rounds, and their ratios to the first executable's.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { connect, type Database } from "../../net/client/mod.ts";
import { eventually } from "../../tests/cluster/process_cluster.ts";
import { freePorts } from "../../tests/support/free_ports.ts";
import { childrenRunning, processMemory, processSeconds } from "../support/process_memory.ts";
import { markdownTable } from "../support/report.ts";

const MIB = 1024 * 1024;
const PACE_MS = 50;
const ROWS = 50_000;
const SCHEMA = [
  "CREATE TABLE account (id INTEGER PRIMARY KEY, email TEXT, balance INTEGER)",
  `INSERT INTO account WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${ROWS})
    SELECT i, concat('user', i, '@example.com'), 1000 FROM n`,
  "CREATE TABLE entry (id INTEGER PRIMARY KEY, account INTEGER, note TEXT)",
  "CREATE INDEX entry_account ON entry (account)",
];
const SELECT = "SELECT id, email, balance FROM account WHERE id = ?";
const INSERT = "INSERT INTO entry (account, note) VALUES (?, 'A note')";
const UPDATE = "UPDATE account SET balance = balance + ? WHERE id = ?";
const SCAN = "SELECT count(*) FROM account WHERE email LIKE '%@example.com'";

/** Of ten calls, one is a transaction, three are inserts and six are point reads. */
function call(db: Database, number: number): Promise<unknown> {
  const id = 1 + number * 7_919 % (ROWS - 1);
  if (number % 10 !== 0) return number % 10 % 3 === 2 ? db.execute(INSERT, [id]) : db.query(SELECT, [id]);
  return db.transaction(async (tx) => {
    await tx.execute(UPDATE, [-1, id]);
    await tx.execute(UPDATE, [1, id + 1]);
    await tx.execute(INSERT, [id]);
    await tx.query(SELECT, [id]);
  });
}

interface RunningNode {
  readonly child: Deno.ChildProcess;
  readonly url: string;
}

class QuietCluster implements AsyncDisposable {
  readonly samples = new Map<string, number[]>();
  readonly #directory = Deno.makeTempDirSync({ prefix: "walraft-quiet-" });
  readonly #port = freePorts(6);
  /** The leader is first. */
  #nodes: RunningNode[] = [];
  #client: ReturnType<typeof connect> | undefined;

  constructor(readonly executable: string) {}

  get db(): Database {
    return this.#client!.database("main");
  }

  get leaderId(): number {
    return this.#nodes[0]!.child.pid;
  }

  /** Returns a node's mean CPU time until it was ready. */
  async start(): Promise<number> {
    this.#nodes = [0, 1, 2].map((at) => this.#startNode(at));
    const seconds = await Promise.all(this.#nodes.map(async ({ child, url }) => {
      await eventually(`${url} is ready`, async () => await textOf(`${url}/readyz`) !== "");
      return processSeconds(child.pid);
    }));
    return seconds.reduce((sum, each) => sum + each) / seconds.length;
  }

  /** Each node unpacks its own copy of the runtime, so that it shares no memory with the others. */
  #startNode(at: number): RunningNode {
    const [data, port] = [`${this.#directory}/${at}`, this.#port + 2 * at];
    const role = at === 0 ? "--bootstrap" : `--join=127.0.0.1:${this.#port + 1}`;
    const args = [
      "serve",
      `--data=${data}`,
      `--http=127.0.0.1:${port}`,
      `--raft=127.0.0.1:${port + 1}`,
      role,
    ];
    const env = { XDG_CACHE_HOME: `${data}.cache` };
    const child = new Deno.Command(this.executable, { args, env, stdin: "null", stderr: "null" }).spawn();
    return { child, url: `http://127.0.0.1:${port}` };
  }

  async connect(): Promise<void> {
    await eventually("a leader is elected", async () => {
      const metrics = await Promise.all(this.#nodes.map(({ url }) => textOf(`${url}/metrics`)));
      const at = metrics.findIndex((text) => /^walraft_is_leader\S* 1$/m.test(text));
      if (at > 0) this.#nodes.unshift(...this.#nodes.splice(at, 1));
      return at >= 0;
    });
    this.#client = connect(this.#nodes[0]!.url, { timeoutMs: 60_000 });
  }

  record(figure: string, value: number): void {
    this.samples.set(figure, [...this.samples.get(figure) ?? [], value]);
  }

  recordMemory(phase: string): void {
    for (const [at, role] of ["leader", "follower"].entries()) {
      const { resident, anonymous } = processMemory(this.#nodes[at]!.child.pid);
      this.record(`${phase}: ${role}, MiB`, resident / MIB);
      this.record(`${phase}: ${role}, anonymous MiB`, anonymous / MIB);
    }
    this.record(`${phase}: leader's executors`, childrenRunning(this.leaderId, "executor").length);
  }

  async stop(): Promise<void> {
    this.#client?.close();
    await Promise.all(this.#nodes.splice(0).map(({ child }) => child[Symbol.asyncDispose]()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    await Deno.remove(this.#directory, { recursive: true });
  }
}

/** Returns an empty string if the request fails. */
async function textOf(url: string): Promise<string> {
  try {
    const response = await fetch(url);
    const text = await response.text();
    return response.ok ? text : "";
  } catch {
    return "";
  }
}

async function runRound(
  clusters: readonly QuietCluster[],
  calls: number,
  idleSeconds: number,
): Promise<void> {
  await Promise.all(clusters.map((cluster) => cluster.stop()));
  await Promise.all(
    clusters.map(async (cluster) => cluster.record("CPU until ready, s", await cluster.start())),
  );
  await sleep(idleSeconds * 1_000);
  for (const cluster of clusters) {
    await cluster.connect();
    cluster.recordMemory("Idle");
  }
  const before = clusters.map(({ leaderId }) => processSeconds(leaderId));
  for (let number = 0; number < calls; number++) {
    for (const { db } of clusters) await Promise.all([call(db, number), sleep(PACE_MS / clusters.length)]);
  }
  for (const [at, cluster] of clusters.entries()) {
    cluster.record(
      `Leader's CPU in the first ${calls} calls, s`,
      processSeconds(cluster.leaderId) - before[at]!,
    );
  }
  for (const { db } of clusters) await db.query(SCAN);
  // Any executor that the scan started has loaded by then.
  await sleep(1_000);
  for (const cluster of clusters) cluster.recordMemory("Light load");
}

function tableOf(clusters: readonly QuietCluster[]): string {
  const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1]!;
  const rows = [...clusters[0]!.samples.keys()].map((figure) => {
    const medians = clusters.map(({ samples }) => median(samples.get(figure)!));
    return [
      figure,
      ...medians.map((value) => `${value.toPrecision(3)} (${(value / medians[0]!).toFixed(2)})`),
    ];
  });
  return markdownTable(["per node", ...clusters.map(({ executable }) => executable)], rows, 1);
}

const { values: options, positionals: executables } = parseArgs({
  allowPositionals: true,
  options: {
    rounds: { type: "string", default: "3" },
    calls: { type: "string", default: "200" },
    idle: { type: "string", default: "10" },
  },
});
if (executables.length === 0) {
  throw new Error("Name at least one executable; `deno task build` creates dist/walraft");
}
await using stack = new AsyncDisposableStack();
const clusters = executables.map((executable) => stack.use(new QuietCluster(executable)));
// This unpacks the executables, fills their code caches and warms up the client.
for (const cluster of clusters) {
  await cluster.start();
  await cluster.connect();
  await cluster.db.batch(SCHEMA);
  for (let number = 0; number < 100; number++) await call(cluster.db, number);
}
for (let round = 0; round < Number(options.rounds); round++) {
  await runRound(
    round % 2 === 0 ? clusters : clusters.toReversed(),
    Number(options.calls),
    Number(options.idle),
  );
}
console.log(tableOf(clusters));
