/** Tests that each quota reaches the clients of a real cluster. `tests/node/quotas_test.ts` tests the rules. */
import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { WireClient } from "../dqlite/wire_client.ts";
import { runCommand } from "../support/run_command.ts";
import { eventually, type JsonResponse, type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const KIB_200 = "INSERT INTO t VALUES (zeroblob(204800))";
const ENDLESS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";

async function quota(node: NodeProcess, ...words: string[]): Promise<string> {
  const { code, out, err } = await runCommand("quota", "--url", node.url, ...words);
  strictEqual(code, 0, err);
  return out;
}

function execute(
  node: NodeProcess,
  database: string,
  sql: string,
  headers: HeadersInit = {},
): Promise<JsonResponse> {
  return node.request("POST", `/v1/databases/${database}/execute`, { sql }, headers);
}

function query(node: NodeProcess, database: string, sql: string, timeoutMs = 10_000): Promise<JsonResponse> {
  return node.request("POST", `/v1/databases/${database}/query`, { sql, timeout_ms: timeoutMs });
}

function assertSuccess({ status, body }: JsonResponse): void {
  strictEqual(status, 200, JSON.stringify(body));
}

/** Checks that every node and protocol reports the size quota with the same message. */
async function assertFull(cluster: ProcessCluster, database: string, bytes: number): Promise<void> {
  const words = new RegExp(`the database is full \\(its quota is ${bytes} bytes`);
  for (const node of cluster.running) {
    const { status, body } = await execute(node, database, KIB_200);
    const { code, retry, limit, message } = body.error;
    deepStrictEqual([status, code, retry], [422, "database_full", "never"]);
    deepStrictEqual(limit, { name: "size_bytes", value: bytes });
    match(message, words);

    const requests = [{ type: "execute", stmt: { sql: KIB_200 } }];
    const libsql = await node.request("POST", `/v1/databases/${database}/v2/pipeline`, { requests });
    const { error } = libsql.body.results[0];
    strictEqual(error.code, "SQLITE_FULL");
    match(error.message, words);
  }
  const dqlite = await WireClient.connect((await cluster.leader()).protocolPort);
  await dqlite.expect("database", { kind: "open", name: database, flags: 0, vfs: "" });
  const [code, message] = await dqlite.failure(KIB_200);
  dqlite.close();
  strictEqual(code, 13);
  match(message, words);
}

Deno.test("quota errors give the quota's name and value, and other databases are unaffected", async (test) => {
  await using cluster = await ProcessCluster.serving("dqlite", 2);
  const [first, second] = cluster.nodes as [NodeProcess, NodeProcess];
  for (const name of ["greedy", "modest"]) assertSuccess(await execute(first, name, "CREATE TABLE t (v)"));
  const assertNeighborWorks = async (): Promise<void> => {
    for (const node of cluster.running) {
      assertSuccess(await execute(node, "modest", KIB_200));
      assertSuccess(await query(node, "modest", "SELECT count(*) FROM t"));
    }
  };

  await test.step("a size quota blocks growth but allows reads, deletes and drops", async () => {
    match(await quota(second, "greedy", "--size", "100KiB"), /greedy +100KiB +- +-/);
    assertSuccess(await execute(second, "greedy", "INSERT INTO t VALUES (zeroblob(80000))"));
    await assertFull(cluster, "greedy", 102_400);
    await assertNeighborWorks();
    assertSuccess(await query(first, "greedy", "SELECT count(*) FROM t"));
    assertSuccess(await execute(first, "greedy", "DELETE FROM t", { "idempotency-key": "make room" }));
    assertSuccess(await execute(first, "greedy", "INSERT INTO t VALUES (zeroblob(80000))"));
    await quota(first, "greedy", "--size", "400KiB");
    assertSuccess(await execute(second, "greedy", KIB_200));
    await quota(first, "doomed", "--size", "4KiB");
    strictEqual((await execute(first, "doomed", "CREATE TABLE t (v)")).body.error.code, "database_full");
    await quota(first, "doomed", "--size", "8KiB");
    assertSuccess(await execute(first, "doomed", "CREATE TABLE t (v)"));
    assertSuccess(await first.request("DELETE", "/v1/databases/doomed"));
  });

  await test.step("a write rate quota does not limit reads", async () => {
    await quota(first, "greedy", "--writes", "1/s");
    const write = (node: NodeProcess): Promise<Response> =>
      fetch(`${node.url}/v1/databases/greedy/execute`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ sql: "DELETE FROM t" }),
      });
    for (const node of cluster.nodes) {
      // Even on a slow machine, 30 concurrent writes exceed the quota of one write per second.
      const responses = await Promise.all(Array.from({ length: 30 }, () => write(node)));
      const bodies = await Promise.all(responses.map((response) => response.json()));
      const at = responses.findIndex(({ status }) => status === 429);
      ok(at >= 0, JSON.stringify(bodies));
      const { code, retry, limit } = bodies[at].error;
      deepStrictEqual(
        [code, retry, limit],
        ["rate_limited", "safe", {
          name: "writes_per_second",
          value: 1,
        }],
      );
      strictEqual(responses[at]!.headers.get("retry-after"), "1");
      const reads = Array.from({ length: 30 }, () => query(node, "greedy", "SELECT count(*) FROM t"));
      (await Promise.all(reads)).forEach(assertSuccess);
    }
    await assertNeighborWorks();
  });

  await test.step("an executor share quota limits concurrent queries", async () => {
    await quota(first, "greedy", "--share", "1%");
    await eventually("the second query fails with the quota's name", async () => {
      const long = query(first, "greedy", ENDLESS, 2_000);
      const { status, body } = await query(first, "greedy", ENDLESS, 200);
      await assertNeighborWorks();
      await long;
      const { code, limit } = body.error;
      // The quota was not enforced this time. Either this query ran before the long query, or the node had
      // not received the quota yet.
      if (limit === undefined) return false;
      deepStrictEqual([status, code, limit], [504, "timeout", { name: "executor_percent", value: 1 }]);
      return true;
    });
  });

  await test.step("removing the quotas lifts all limits", async () => {
    strictEqual((await quota(first, "greedy", "--remove")).includes("greedy"), false);
    for (let i = 0; i < 5; i++) assertSuccess(await execute(first, "greedy", KIB_200));
  });
});
