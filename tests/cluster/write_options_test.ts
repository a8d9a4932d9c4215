/**
 * Tests write options in a mixed-version cluster. A node must reject an unsupported option instead of
 * ignoring it.
 */
import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { connect } from "../../net/client/client.ts";
import { RELEASES_TO_0_2, testReleases } from "./older_program.ts";
import { walraft } from "./run_walraft.ts";
import { type NodeProcess, ProcessCluster } from "./process_cluster.ts";

const FLAGS = ["--exit-with-parent", "--readers=1"];
const EXECUTE = "/v1/databases/main/execute";
const BATCH = "/v1/databases/main/batch";

/** Tries to empty the table through both `execute` and `batch`. */
async function deleteAll(node: NodeProcess, options: object): Promise<readonly [number, string, string][]> {
  const headers = { "idempotency-key": crypto.randomUUID() };
  const responses = [
    await node.request("POST", EXECUTE, { sql: "DELETE FROM t", ...options }, headers),
    await node.request("POST", BATCH, { statements: ["DELETE FROM t"], ...options }, headers),
  ];
  return responses.map(({ status, body }) => [status, body.error?.code ?? "", body.error?.message ?? ""]);
}

async function lead(cluster: ProcessCluster, node: NodeProcess): Promise<void> {
  const { body: { node_id: to } } = await node.request("GET", "/v1/cluster");
  const { status, body } = await node.request("POST", "/v1/cluster/transfer", { to });
  strictEqual(status, 200, JSON.stringify(body));
  strictEqual(await cluster.leader(), node);
}

testReleases("a mixed-version cluster ignores no write option", RELEASES_TO_0_2, async ({ program }) => {
  await using cluster = await ProcessCluster.empty(FLAGS);
  const [older, present] = [cluster.addNode(), cluster.addNode()];
  older.program = program;
  older.start();
  present.start();
  await cluster.ready();
  await older.execute("CREATE TABLE t (a)");
  await older.execute("INSERT INTO t VALUES (1), (2)");
  for (const leader of [older, present]) {
    await lead(cluster, leader);
    // The older node rejects the unknown fields in its HTTP layer, even when it is not the leader.
    for (const options of [{ guard: true }, { dry_run: true }, { queued: true }]) {
      for (const [status, code] of await deleteAll(older, options)) {
        deepStrictEqual([status, code], [400, "bad_request"]);
      }
    }
    for (const [status, code] of await deleteAll(present, { guard: true })) {
      deepStrictEqual([status, code], [400, "statement_refused"]);
    }
    for (const [status, code, message] of await deleteAll(present, { dry_run: true })) {
      if (leader === present) deepStrictEqual([status, code], [200, ""]);
      else match(`${status} ${code} ${message}`, /^400 statement_refused .*older version/);
    }
    if (leader === older) {
      for (const [status, code, message] of await deleteAll(present, { queued: true })) {
        match(`${status} ${code} ${message}`, /^400 statement_refused .*older version/);
      }
    }
    // The client tries the leader first, regardless of which version the leader runs.
    const db = connect(present.url, { database: "main" });
    await rejects(db.execute("DELETE FROM t", [], { guard: true }), {
      code: "statement_refused",
      message: /WHERE/,
    });
    await rejects(db.module("shop").buy!(), { code: "not_found", message: /has no module of that name/ });
    if (leader === older) {
      await rejects(db.queue("DELETE FROM t"), { code: "statement_refused", message: /older version/ });
    }
    const { body } = await present.query("SELECT count(*) FROM t");
    deepStrictEqual(body.rows, [[2]]);
  }
});

Deno.test("walraft shell --dry-run shows what a script would change, and changes nothing", async () => {
  await using cluster = await ProcessCluster.start(1, FLAGS);
  const [node] = cluster.nodes as [NodeProcess];
  await node.request("POST", BATCH, { statements: ["CREATE TABLE t (a)", "INSERT INTO t VALUES (1), (2)"] });
  const shell = async (sql: string) =>
    await walraft(["shell", "--url", node.url, "--dry-run", "--mode", "list", "-c", sql]);
  const alone = await shell("DELETE FROM t; SELECT count(*) AS n FROM t");
  deepStrictEqual(
    [alone.code, alone.stdout],
    [0, "table|added|changed|removed\nt|0|0|2\nn\n2\n"],
    alone.stderr,
  );
  const together = await shell("BEGIN; CREATE TABLE u (a); INSERT INTO u VALUES (1); DROP TABLE t; COMMIT");
  strictEqual(together.stdout, "table|added|changed|removed\nu|1|0|0\nt|0|0|2\nsqlite_schema|1|0|1\n");
  deepStrictEqual((await node.query("SELECT count(*) FROM t")).body.rows, [[2]]);
});
