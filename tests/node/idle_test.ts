import { deepStrictEqual } from "node:assert/strict";
import { NodeCluster } from "../support/node_cluster.ts";

Deno.test("an idle cluster sets no timer other than the tick between health polls", async () => {
  const cluster = await NodeCluster.start(3);
  await cluster.finish(cluster.write(1, "CREATE TABLE t (id INTEGER PRIMARY KEY)"));
  await cluster.advance(2_000);
  const { clock } = cluster.network;
  const after = clock.after.bind(clock);
  const delays = new Set<number>();
  clock.after = (delayMs, callback) => {
    // The fixture implements the end of a turn as a timer without a delay.
    if (delayMs > 0) delays.add(delayMs);
    return after(delayMs, callback);
  };
  await cluster.advance(3_000);
  deepStrictEqual([...delays], [cluster.node(1).member.options.tickMs]);
  await cluster.close();
});
