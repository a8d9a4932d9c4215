/** Tests the times that restores, branches and diffs report. */
import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { newestSegment, usedBytes } from "../support/disk_faults.ts";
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
  deepStrictEqual(
    [beforeMs <= shows.wallMs!, shows.wallMs! <= afterMs, from.wallMs],
    [true, true, shows.wallMs],
  );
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

/** Corrupts node 1's copy of a log entry, but none of its pages. */
async function withCorruptEntry(clockStepMs = 0) {
  const cluster = await NodeCluster.start(3);
  const write = (sql: string) => cluster.finish(cluster.write(1, sql));
  await write("CREATE TABLE t (a)");
  await cluster.advance(1_000);
  await write("INSERT INTO t VALUES (9)");
  const { disk } = cluster.member(1);
  const [segment, start] = [newestSegment(disk), usedBytes(disk)];
  cluster.network.clock.stepWall(clockStepMs);
  const { index } = await write("INSERT INTO t VALUES (1)");
  await cluster.advance(400);
  const wallMs = cluster.network.clock.wallMs();
  await cluster.advance(1_000);
  await write("INSERT INTO t VALUES (2)");
  await cluster.advance(500);
  // The restart empties the cache of recent entries.
  await cluster.restart(1);
  await cluster.until(() => cluster.node(1).isReady());
  disk.flipBit(segment, start + 40, 0);
  const diff = (fromAsOf: AsOf) => cluster.finish(cluster.node(1).diff("main", { ...DIFF, fromAsOf }));
  return { cluster, index, wallMs, diff };
}

Deno.test("a past state whose log entry is corrupt reports an earlier time", async () => {
  const { cluster, index, wallMs, diff } = await withCorruptEntry();
  const { from, rest } = await diff({ index });
  await rest.return?.();
  ok(from.wallMs! <= wallMs);
  await cluster.close();
});

Deno.test("a search by time that meets a corrupt log entry fails, and works once the entry is repaired", async () => {
  // After a small step back, an entry gets no sampled time of its own, so the search has to read it.
  const { cluster, wallMs, diff } = await withCorruptEntry(-300);
  await rejects(diff({ wallMs }), { code: "data_damaged", message: /by time/ });
  await cluster.advance(1_000);
  const { fields, rest } = await diff({ wallMs });
  await rest.return?.();
  match(new TextDecoder().decode(fields.bytes), /"added":1/);
  await cluster.close();
});
