import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { metric, NodeCluster } from "../../../tests/support/node_cluster.ts";

Deno.test("a requested checkpoint completes if a snapshot replaces its database", async () => {
  const cluster = await NodeCluster.start(3, { logBytesMax: 512 * 1024 });
  await cluster.execute("CREATE TABLE t (a)");
  // The open view keeps the checkpoint waiting.
  await cluster.finish(cluster.node(3).openPages("main", undefined, 1_000));
  const { index } = await cluster.execute("INSERT INTO t VALUES (1)");
  const checkpoint = cluster.node(3).checkpoint("main", "full", 60_000);
  await cluster.advance(200);
  cluster.network.partition([3], [1, 2]);
  while (metric(cluster.node(1), "log_first_index") <= index + 1) {
    await cluster.execute("INSERT INTO t VALUES (randomblob(100000))");
  }
  cluster.network.partition([3], [1, 2], false);
  await cluster.until(() => cluster.events.some(({ name }) => name === "snapshot_installed"));
  await cluster.advance(200);
  deepStrictEqual(cluster.member(3).fatal, []);
  strictEqual((await cluster.finish(checkpoint)).complete, true);
  await cluster.close();
});
