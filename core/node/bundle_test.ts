import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../../tests/support/node_cluster.ts";
import {
  type BundledRequest,
  type BundledResponse,
  openResponses,
  sealRequests,
} from "../executor/bundle.ts";

function request(sql: string, parameters: readonly (string | number)[] = [], more = {}): BundledRequest {
  const timeoutMs = 10_000;
  const statements = [{ sql, parameters }];
  return { kind: "execute", statements, format: "json", rowShape: "arrays", timeoutMs, ...more };
}

const insert = (id: number, more = {}) => request("INSERT INTO t VALUES (?)", [id], more);

/** Sends a bundle to the leader, as a front-end process would. */
async function send(cluster: NodeCluster, requests: readonly BundledRequest[]) {
  const { member, nodeId } = cluster.node(1);
  strictEqual(nodeId, cluster.leader?.id);
  const { timeoutMs, ...bundle } = sealRequests(requests);
  const deadlineMs = cluster.network.clock.nowMs() + timeoutMs;
  const written = member.group.writes.write({ database: "main", timeoutMs, ...bundle }, deadlineMs, false);
  const { fields, index, isCancelled } = await cluster.finish(written);
  return { responses: openResponses(fields), index, isCancelled };
}

function textOf(response: BundledResponse): string {
  if (response === null) return "send again";
  if (!response.ok) return response.error.code;
  return (response.replayed ? "replayed " : "") + new TextDecoder().decode(response.fields.bytes);
}

const INSERTED = /^"changes":1,"last_insert_rowid":\d+$/;

Deno.test("a bundle is one write to the main thread, and each request in it gets its own response (promise 5)", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)"));
  const writes = metric(cluster.node(1), "writes_total");
  const first = await send(cluster, [
    insert(1),
    insert(1),
    insert(2, { idempotencyKey: "two" }),
    insert(3, { timeoutMs: 0 }),
    request("SELECT id FROM t ORDER BY id"),
  ]);
  const texts = first.responses.map(textOf);
  ok([0, 2].every((i) => INSERTED.test(texts[i]!)), texts.join("; "));
  deepStrictEqual([texts[1], texts[3]], ["constraint_failed", "timeout"]);
  ok(texts[4]?.includes('"rows":[[1],[2]]'), texts[4]);
  strictEqual(metric(cluster.node(1), "writes_total") - writes, 3, "only successful writes are counted");
  for (const id of [1, 2, 3]) deepStrictEqual(await cluster.rows(id, "SELECT id FROM t"), [[1], [2]]);

  const [again, other] = (await send(cluster, [insert(2, { idempotencyKey: "two" }), insert(4)])).responses;
  strictEqual(textOf(again!), `replayed ${texts[2]}`);
  ok(INSERTED.test(textOf(other!)));
  await cluster.close();
});

Deno.test("a bundled request that crashes SQLite fails, and the others are returned for resending (promise 7)", async () => {
  const cluster = await NodeCluster.start(1);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)"));
  // The depth check does not detect nesting through views, so this expression overflows the SQLite instance's
  // stack.
  for (let level = 0; level < 20; level++) {
    const from = level === 0 ? "(SELECT 1 AS a)" : `v${level - 1}`;
    await cluster.finish(
      cluster.write(1, `CREATE VIEW v${level} AS SELECT a${"+1".repeat(990)} AS a FROM ${from}`),
    );
  }
  // The failure affects the whole batch. This unbundled write is retried automatically, but the bundled
  // writes must be resent.
  const adjacent = cluster.write(1, "INSERT INTO t VALUES (10)");
  const { responses } = await send(cluster, [insert(1), request("SELECT a FROM v19"), insert(2)]);
  deepStrictEqual(responses.map(textOf), ["send again", "engine_failed", "send again"]);
  await cluster.finish(adjacent);
  deepStrictEqual(await cluster.rows(1, "SELECT id FROM t"), [[10]]);
  await send(cluster, [insert(1), insert(2)]);
  deepStrictEqual(await cluster.rows(1, "SELECT id FROM t"), [[1], [2], [10]]);
  await cluster.close();
});
