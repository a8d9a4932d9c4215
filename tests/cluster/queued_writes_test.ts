/** Tests writes that are acknowledged as soon as they are queued, and the lookup of their outcome by key. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { connect } from "../../net/client/client.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const FLAGS = ["--exit-with-parent", "--readers=1"];
const WRITES_MAX = 200;

function outcome(node: NodeProcess, key: string) {
  return node.request("GET", "/v1/databases/main/outcome", undefined, { "idempotency-key": key });
}

Deno.test("across a failover, each queued write commits or is resent, and applies exactly once", async () => {
  await using cluster = await ProcessCluster.start(3, [...FLAGS, "--election-timeout-ms=300"]);
  const db = connect(cluster.nodes.map(({ url }) => url), { database: "main" });
  await db.execute("CREATE TABLE t (a INTEGER)");
  const leader = await cluster.leader();
  const keys = new Map<string, number>();
  const send = async (number: number): Promise<void> => {
    const statement = { sql: "INSERT INTO t VALUES (?)", params: [number] };
    keys.set(await db.queue(statement), number);
  };
  let killed: Promise<void> | undefined;
  for (let number = 0; number < WRITES_MAX; number++) {
    if (number === WRITES_MAX / 2) killed = leader.kill();
    await send(number);
  }
  await killed;
  strictEqual(keys.size, WRITES_MAX);

  let sentAgain = 0;
  for (const [key, number] of keys) {
    await eventually(`write ${number} is done`, async () => {
      const found = await db.outcome(key);
      if (found.state === "not_done") {
        sentAgain++;
        // Resend the write with a new key. If `not_done` was wrong and the first write committed, a duplicate
        // row will appear.
        keys.delete(key);
        await send(number);
        return true;
      }
      return found.state === "committed" && found.results[0]?.changes === 1;
    });
  }
  const { rows } = await db.query("SELECT count(*), count(DISTINCT a) FROM t", [], { rows: "arrays" });
  deepStrictEqual(rows, [[WRITES_MAX, WRITES_MAX]]);
  ok(sentAgain < WRITES_MAX / 2, `${sentAgain} writes were lost with the leader`);
  // All nodes must report the same outcome.
  const [first = ""] = keys.keys();
  for (const node of cluster.running) strictEqual((await outcome(node, first)).body.outcome, "committed");
});

Deno.test("every node reports a queued write's failure, and invalid queued writes are rejected immediately", async () => {
  await using cluster = await ProcessCluster.start(2, FLAGS);
  const db = connect(cluster.nodes.map(({ url }) => url), { database: "main" });
  await db.execute("CREATE TABLE t (a INTEGER PRIMARY KEY)");
  await db.queue(["INSERT INTO t VALUES (1)", "INSERT INTO t VALUES (1)"], { idempotencyKey: "twice" });
  for (const node of cluster.nodes) {
    await eventually(
      "the write has failed",
      async () => (await outcome(node, "twice")).body.outcome === "failed",
    );
    const { body } = await outcome(node, "twice");
    deepStrictEqual([body.error.code, body.error.statement_index], ["constraint_failed", 1]);
    strictEqual((await outcome(node, "other")).body.outcome, "not_done");
    const execute = (fields: object, headers: HeadersInit = {}) =>
      node.request(
        "POST",
        "/v1/databases/main/execute",
        { sql: "DELETE FROM t", queued: true, ...fields },
        headers,
      );
    strictEqual((await execute({})).body.error.field, "queued");
    strictEqual((await execute({ dry_run: true }, { "idempotency-key": "k" })).body.error.field, "queued");
    const response = await execute({ guard: true }, { "idempotency-key": "k" });
    strictEqual(response.body.error.code, "statement_refused");
    const queued = await execute({}, { "idempotency-key": `k-${node.name}` });
    deepStrictEqual([queued.status, queued.body.queued], [202, true]);
  }
  const failed = await db.outcome("twice");
  ok(
    failed.state === "failed" && failed.error.code === "constraint_failed" && !failed.error.mayHaveCommitted,
  );
  // After a failure, a retry with the same key is a new attempt.
  await db.queue(["INSERT INTO t VALUES (2)"], { idempotencyKey: "twice" });
  await eventually("the write has committed", async () => (await db.outcome("twice")).state === "committed");
});
