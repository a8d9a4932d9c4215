import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { beginParts, count, fill, KIB, RUN, start, storeOf } from "../support/large_transactions.ts";
import { metric, type NodeCluster } from "../support/node_cluster.ts";

/** With this log, the disk reserve holds 24 parts. */
const SMALL_LOG = { logBytesMax: 8_192 * KIB };

function leaveFree(cluster: NodeCluster, id: number, bytes: number): void {
  const { disk } = cluster.member(id);
  disk.capacityBytes = disk.usedBytes + bytes;
}

const hasEvent = (cluster: NodeCluster, name: string) => cluster.events.some((event) => event.name === name);

Deno.test("a follower without space stops a transaction before its first part, unless it fits in memory", async () => {
  const cluster = await start(3, SMALL_LOG);
  leaveFree(cluster, 3, 100 * KIB);
  await rejects(cluster.execute(fill()), {
    code: "disk_full",
    message: /node 3 needs 2\d{6} more bytes of free disk space/,
  });
  ok(!hasEvent(cluster, "disk_full"));
  await cluster.execute(fill(400));
  await cluster.close();
});

for (const [role, full] of [["leader", 1], ["follower", 2]] as const) {
  Deno.test(`a ${role} whose disk fills between the parts keeps enough of its reserve to continue`, async () => {
    const cluster = await start(2, SMALL_LOG);
    await cluster.execute(fill(4_000));
    // Compact the log now, so that a later compaction frees nothing.
    cluster.node(full).member.group.options.reserve.release();
    await cluster.advance(1_500);
    if (cluster.leaderId !== 1) await cluster.finish(cluster.node(2).transferLeadership(1, 2_000));
    // This statement does not grow the database, so it may use the reserve.
    const written = cluster.write(1, "UPDATE t SET b = lower(b)");
    await cluster.until(() => storeOf(cluster, 2).spans.open.length > 0);
    leaveFree(cluster, full, 0);
    await rejects(cluster.finish(written), { code: "disk_full", message: /\d+ more (bytes|MiB)/ });
    deepStrictEqual(await cluster.rows(2, "SELECT count(*) FROM t WHERE b = upper(b)"), [[4_000]]);
    for (const sql of ["DELETE FROM t WHERE id < 100", "DROP TABLE t", "VACUUM"]) await cluster.execute(sql);
    await cluster.until(() => metric(cluster.node(full), "disk_full") === 0, 50);
    ok(!hasEvent(cluster, "log_append_stalled"));
    await cluster.close();
  });
}

Deno.test("a follower that restarts between the parts gets the whole transaction", async () => {
  const cluster = await start(2, SMALL_LOG);
  const { written } = await beginParts(cluster, 2_000);
  await cluster.restart(2);
  await cluster.finish(written);
  strictEqual(await count(cluster, 2), 2_000);
  await cluster.close();
});

Deno.test("a read that begins during a large transaction survives the forced compaction after it", async () => {
  const cluster = await start(1, { logBytesMax: 512 * KIB, retainMs: 60_000 });
  await cluster.execute(fill());
  const { written } = await beginParts(cluster, 2_000);
  const options = { access: "read", timeoutMs: 1_000 } as const;
  const reader = await cluster.finish(cluster.node(1).beginTransaction("main", options));
  const statement = { sql: "SELECT sum(length(b)) FROM t", parameters: [] };
  const read = () => cluster.finish(reader.run(statement, { ...RUN, needsWriter: false }));
  const before = await read();
  await cluster.finish(written);
  await cluster.advance(2_000, 50);
  ok(hasEvent(cluster, "log_limit_reached"));
  deepStrictEqual(await read(), before);
  // The grace ends, so that an abandoned reader cannot fill the disk.
  await cluster.execute(fill());
  await cluster.advance(2_000, 50);
  await rejects(read(), { code: "view_expired" });
  await cluster.close();
});

Deno.test("a large write does not start over when another write in its batch times out", async () => {
  const cluster = await start(1);
  const short = () => cluster.write(1, fill(1), { timeoutMs: 100 }).catch(() => {});
  await cluster.finish(Promise.all([short(), short(), cluster.write(1, fill()), short()]));
  strictEqual(cluster.events.filter(({ name }) => name === "large_commit_begun").length, 1);
  await cluster.close();
});
