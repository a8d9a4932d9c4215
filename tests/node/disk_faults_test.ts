/** One short test of each fault. `corruption_test.ts` and `full_disk_test.ts` have the longer ones. */
import { deepStrictEqual, ok, rejects } from "node:assert/strict";
import { corruptLog, fill } from "../support/disk_faults.ts";
import { NodeCluster } from "../support/node_cluster.ts";

Deno.test("a node with corruption in the middle of its log recovers the entries before it rejoins (promise 6)", async () => {
  for (const id of [1, 2]) {
    const cluster = await NodeCluster.start(3, { checkpointBytes: 50_000 });
    await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
    for (let i = 0; i < 60; i++) {
      await cluster.finish(cluster.write(2, "INSERT INTO t (bytes) VALUES (randomblob(3000))"));
    }
    cluster.crash(id);
    corruptLog(cluster.member(id).disk, 0.5);
    await cluster.boot(id);
    ok(cluster.events.some(({ name }) => name === "log_repaired"), "the corruption was not detected");
    await cluster.until(() => cluster.members.every(({ node }) => node.isReady()));
    await cluster.finish(cluster.write(id, "INSERT INTO t (bytes) VALUES ('after')"));
    deepStrictEqual(await cluster.rows(id, "SELECT count(*) FROM t"), [[61]]);
    deepStrictEqual(await cluster.rows(id, "PRAGMA integrity_check"), [["ok"]]);
    await cluster.close();
  }
});

Deno.test("a full disk rejects writes but serves reads, and the node recovers without a restart when space is freed", async () => {
  const cluster = await NodeCluster.start(1, { checkpointBytes: 1e9, logBytesMax: 4 * 1024 * 1024 });
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY, bytes BLOB)"));
  const { disk, fatal } = cluster.member(1);
  disk.capacityBytes = disk.usedBytes + 300_000;
  const acknowledged = await fill(cluster);
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[acknowledged]]);
  disk.capacityBytes = disk.usedBytes;
  await rejects(
    cluster.finish(cluster.node(1).checkpoint("main", "full", 3_000)),
    /timed out at index .* before reaching .*: .* disk is full/,
  );
  disk.capacityBytes = Infinity;
  await cluster.advance(5_000);
  await cluster.finish(cluster.write(1, "INSERT INTO t (bytes) VALUES ('after')"));
  await cluster.restart(1);
  await cluster.until(() => cluster.node(1).isReady());
  deepStrictEqual(await cluster.rows(1, "SELECT count(*) FROM t"), [[acknowledged + 1]]);
  deepStrictEqual(fatal, []);
  await cluster.close();
});
