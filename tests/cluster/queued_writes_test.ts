/** Tests writes that are acknowledged as soon as they are queued, and the lookup of their outcome by key. */
import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { connect } from "../../net/client/client.ts";
import { eventually, type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const FLAGS = ["--exit-with-parent", "--readers=1"];

function outcome(node: NodeProcess, key: string) {
  return node.request("GET", "/v1/databases/main/outcome", undefined, { "idempotency-key": key });
}

Deno.test("every node reports a queued write's outcome, and invalid queued writes are rejected immediately", async () => {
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
  const committed = await db.outcome("twice");
  ok(committed.state === "committed" && committed.results[0]?.changes === 1);
  strictEqual((await db.outcome("other")).state, "not_done");

  // Without a key, the client generates one.
  const key = await db.queue("INSERT INTO t VALUES (3)");
  for (const node of cluster.nodes) {
    await eventually(
      "the node reports the commit",
      async () => (await outcome(node, key)).body.outcome === "committed",
    );
  }
});
