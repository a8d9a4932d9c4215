/** Tests the times that restores, branches and diffs report. */
import { deepStrictEqual, match, strictEqual } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";
import type { NodeError } from "../../core/base/errors.ts";
import type { AsOf } from "../../core/service/sql.ts";

const DIFF = { rowsMax: 10, format: "json", timeoutMs: 10_000 } as const;

Deno.test("a past state reports the time of its own last change, even after a restart", async () => {
  const cluster = await NodeCluster.start(1, { retainMs: 3_600_000 });
  const { clock } = cluster.network;
  const write = (sql: string, database = "main") => cluster.finish(cluster.write(1, sql, { database }));
  const beforeMs = clock.wallMs();
  await write("CREATE TABLE t (a)");
  const afterMs = clock.wallMs();
  await cluster.advance(1_000, 50);
  await write("CREATE TABLE t (a)", "other");
  await cluster.restart(1);
  await cluster.advance(2_000, 50);
  const asOf = { wallMs: clock.wallMs() };
  await cluster.advance(3_000, 50);
  await write("INSERT INTO t VALUES (1)");
  const node = cluster.node(1);
  const { shows } = await cluster.finish(node.branch("main", { name: "old", asOf, timeoutMs: 10_000 }));
  const { from, rest } = await cluster.finish(node.diff("main", { ...DIFF, fromAsOf: asOf }));
  await rest.return?.();
  deepStrictEqual([beforeMs <= shows.wallMs!, shows.wallMs! <= afterMs, from.wallMs], [
    true,
    true,
    shows.wallMs,
  ]);
  await cluster.close();
});

Deno.test("a diff from before a database existed reports the creation index, which works without history", async () => {
  const cluster = await NodeCluster.start(1);
  const node = cluster.node(1);
  const diff = (fromAsOf: AsOf) => cluster.finish(node.diff("main", { ...DIFF, fromAsOf }));
  const detailsAt = (wallMs: number) =>
    diff({ wallMs }).then(() => undefined, (error: NodeError) => error.details);
  await cluster.finish(cluster.write(1, "CREATE TABLE t AS SELECT 1 AS a"));
  const createdMs = cluster.network.clock.wallMs();
  await cluster.advance(1_000, 50);
  await cluster.finish(cluster.write(1, "INSERT INTO t VALUES (2)"));
  await cluster.finish(node.checkpoint("main", "full", 10_000));
  const index = (await detailsAt(createdMs - 600_000))?.created_index;
  strictEqual(index, (await cluster.finish(node.describeDatabase("main"))).id);
  const { fields, rest } = await diff({ index });
  await rest.return?.();
  match(new TextDecoder().decode(fields.bytes), /"added":2/);
  // The database existed then; only its history is gone.
  deepStrictEqual(await detailsAt(createdMs + 500), {});
  await cluster.close();
});
