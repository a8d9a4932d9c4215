/** Tests the readers that keep pages outside the node: serving processes and embedded replicas. */
import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { FleetClusters } from "../support/fleet_clusters.ts";
import { createRows, ROW_COUNT, ViewBorrower } from "../support/view_borrower.ts";

const timeoutMs = 10_000;

Deno.test("a serving process stops reading a database that has moved, and reads the new copy after its return", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  const index = await createRows(fleet.cluster("a"), "main", 1);
  const borrower = new ViewBorrower(fleet.cluster("a"), 1);
  await borrower.warm();
  await fleet.finish(fleet.beginMove("main", "a", "b"));
  for (const level of ["stale", "linearizable"] as const) {
    strictEqual(await borrower.read({ level }), undefined);
  }
  strictEqual(fleet.service("a").changeIndex("main"), 0);
  await fleet.execute("b", "main", "UPDATE t SET v = 2");
  const other = new ViewBorrower(fleet.cluster("b"), 1);
  await other.warm();
  // Cluster a's bookmark is lower than every index of cluster b, so it would also pass on a lagging node.
  strictEqual(await other.read({ level: "index", index }), undefined);
  other.close();
  await fleet.move("main", "b", "a");
  deepStrictEqual((await borrower.warm()).values, Array(ROW_COUNT).fill(2));
  borrower.close();
});

Deno.test("an embedded replica must start again after a move, and after a move back", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const generation = await fleet.finish(fleet.service("a").startReplica("shop", timeoutMs));
  const sync = (cluster: string) =>
    fleet.finish(
      fleet.service(cluster).readFrames({ database: "shop", generation, first: 1, count: 9, timeoutMs }),
    );
  await sync("a");
  for (const [from, to] of [["a", "b"], ["b", "a"]] as const) {
    await fleet.finish(fleet.beginMove("shop", from, to));
    await fleet.execute(to, "shop", "INSERT INTO t VALUES (1)");
    await rejects(sync(from), { code: "database_moved" });
    await rejects(sync(to), { code: "view_expired", message: /or moved.*delete the local file/ });
  }
});
