/**
 * Tests that executor processes isolate statements, so that a slow or crashed executor affects no other
 * request.
 */
import { match, ok, strictEqual } from "node:assert/strict";
import process from "node:process";
import { childrenRunning } from "../../bench/support/process_memory.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";
import { walraft } from "./run_walraft.ts";

/** This query would take hours to finish. */
const ENDLESS =
  "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1e12) SELECT count(*) FROM n";
const TABLE = "CREATE TABLE t (n)";

const ask = (node: NodeProcess, database: string, path: string, body: object) =>
  node.request("POST", `/v1/databases/${database}/${path}`, body);

async function count(node: NodeProcess, database: string): Promise<unknown> {
  const { body } = await ask(node, database, "query", { sql: "SELECT count(*) FROM t" });
  return body.rows[0][0];
}

function executorsOf(node: NodeProcess): number[] {
  const numbers = new Uint32Array(Deno.readFileSync(`${node.dataDirectory}/executors`).buffer);
  const serving = Deno.build.os === "linux" ? childrenRunning(node.processId, "serving") : [];
  return [...numbers].filter((id, at) => at % 2 === 1 && id !== 0 && !serving.includes(id));
}

function isRunning(processId: number): boolean {
  try {
    return process.kill(processId, 0);
  } catch {
    return false;
  }
}

function signal(processId: number, name: Deno.Signal): void {
  try {
    Deno.kill(processId, name);
  } catch {
    // The process has already exited.
  }
}

Deno.test("long statements do not block other databases, and their executors exit with a killed node (promise 7)", async () => {
  await using cluster = await ProcessCluster.start(1);
  const [node] = cluster.nodes as [NodeProcess];
  for (const name of ["quick", "slow"]) {
    strictEqual((await ask(node, name, "execute", { sql: TABLE })).status, 200);
  }
  let ended = 0;
  const long = [
    ask(node, "slow", "execute", { sql: `INSERT INTO t ${ENDLESS}` }),
    ...[1, 2, 3, 4].map(() => ask(node, "slow", "query", { sql: ENDLESS })),
  ].map((asked) => asked.catch(() => {}).finally(() => ended++));
  for (let i = 1; i <= 20; i++) {
    if (i === 10) {
      await eventually("every long statement runs", () => Promise.resolve(executorsOf(node).length > 5));
    }
    strictEqual((await ask(node, "quick", "execute", { sql: "INSERT INTO t VALUES (1)" })).status, 200);
    strictEqual(await count(node, "quick"), i);
  }
  strictEqual(ended, 0, "the short statements waited for a long one");
  const executors = executorsOf(node);
  ok(executors.length > 5);
  await node.kill();
  await Promise.all(long);
  await eventually("the node's executors have exited", () => Promise.resolve(!executors.some(isRunning)));
});

Deno.test("an unresponsive executor is killed when its statement times out (promise 7)", async () => {
  await using cluster = await ProcessCluster.start(1);
  const [node] = cluster.nodes as [NodeProcess];
  await ask(node, "main", "execute", { sql: TABLE });
  const stopped = executorsOf(node);
  for (const processId of stopped) Deno.kill(processId, "SIGSTOP");
  // An executor that gets no statement stays stopped, and would keep the node's output open forever.
  using _resume = {
    [Symbol.dispose]: () => stopped.forEach((processId) => signal(processId, "SIGCONT")),
  };
  const { body } = await ask(node, "main", "query", { sql: "SELECT count(*), 1 FROM t", timeout_ms: 500 });
  strictEqual(body.error.code, "timeout");
  strictEqual(await count(node, "main"), 0);
});

Deno.test("kill -9 of all executors fails only the statements that they were running (promise 7)", async () => {
  await using cluster = await ProcessCluster.start(1);
  const [node] = cluster.nodes as [NodeProcess];
  await ask(node, "main", "execute", { sql: TABLE });
  for (let round = 1; round <= 2; round++) {
    const running = ask(node, "main", "query", { sql: ENDLESS, timeout_ms: 60_000 });
    await ask(node, "main", "execute", { sql: "INSERT INTO t VALUES (1)" });
    await eventually("the query runs", async () => {
      const { body } = await node.request("GET", "/metrics");
      return /^walraft_waiting_reads 0$/m.test(body);
    });
    let hasEnded = false;
    void running.finally(() => hasEnded = true);
    // The query is rerun twice before it fails.
    await eventually("the query fails", async () => {
      const { body } = await node.request("GET", "/v1/databases/main/activity");
      if (!JSON.stringify(body).includes('"running"')) return hasEnded;
      for (const processId of executorsOf(node)) signal(processId, "SIGKILL");
      return false;
    });
    strictEqual((await running).body.error.code, "engine_failed");
    // A query sent right after the kill may also be assigned to a dead executor.
    await eventually("queries succeed", async () => {
      return (await ask(node, "main", "query", { sql: "SELECT 1" })).status === 200;
    });
    strictEqual(await count(node, "main"), round);
  }
});

/**
 * With large values, this LIKE runs for a minute without checking for cancellation. With small values it is
 * fast.
 */
const COMPARE = "replace(hex(zeroblob(?)), '0', 'a') LIKE '%' || replace(hex(zeroblob(?)), '0', 'a') || 'b'";
const DEADLY = [2_000_000, 2_000];

Deno.test("a statement that hangs executors affects no other, and all nodes reject it after two attempts (promise 7)", async () => {
  await using cluster = await ProcessCluster.start(3);
  const [first] = cluster.nodes as [NodeProcess];
  strictEqual((await ask(first, "main", "execute", { sql: TABLE })).status, 200);
  const query = (node: NodeProcess, params: number[], timeout_ms: number) =>
    ask(node, "main", "query", { sql: `SELECT ${COMPARE}`, params, level: "stale", timeout_ms });
  let isOver = false;
  /** Errors received by a client that retries the statement on each node in turn. */
  const tries: string[] = [];
  const persistent = (async () => {
    while (tries.length < 12 && !tries.at(-1)?.includes("all nodes reject it")) {
      const node = cluster.nodes[tries.length % 3]!;
      tries.push((await query(node, DEADLY, 300)).body.error.message);
    }
    isOver = true;
  })();
  const innocents = cluster.nodes.map(async (node) => {
    for (let i = 0; !isOver; i++) {
      const responses = await Promise.all([
        query(node, [i % 100, 1], 30_000),
        ask(node, "main", "execute", { sql: `INSERT INTO t SELECT ${COMPARE}`, params: [i % 100, 1] }),
      ]);
      for (const { status, body } of responses) strictEqual(status, 200, JSON.stringify(body));
    }
  });
  await Promise.all([persistent, ...innocents]);
  for (const node of cluster.nodes) {
    await eventually(`${node.name} rejects the statement`, async () => {
      return /it timed out \d+ times/.test((await query(node, DEADLY, 300)).body.error.message);
    });
    const { stdout } = await walraft(["status", "--url", node.url]);
    match(
      stdout,
      /trouble: database main has quarantined a statement for 5 min.* timed out \d+ times.*: SELECT replace/,
    );
  }
});
