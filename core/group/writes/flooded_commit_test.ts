import { strictEqual } from "node:assert/strict";
import { NodeCluster } from "../../../tests/support/node_cluster.ts";

Deno.test("a flooded leader waits longer for a logged write before it reports an unknown outcome", async () => {
  for (const [isFlooded, expected] of [[false, "commit_unknown"], [true, "committed"]] as const) {
    const cluster = await NodeCluster.start(2);
    await cluster.execute("CREATE TABLE t (a)");
    cluster.node(1).admission.intake = { delayMs: 0, isFlooded };
    cluster.network.partition([1], [2]);
    const outcome = cluster.write(1, "INSERT INTO t VALUES (1)", { timeoutMs: 50 })
      .then(() => "committed", ({ code }) => code);
    await cluster.advance(150);
    cluster.network.partition([1], [2], false);
    strictEqual(await cluster.finish(outcome), expected);
    await cluster.close();
  }
});
