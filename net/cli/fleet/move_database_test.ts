import { equal } from "node:assert/strict";
import { FleetClusters } from "../../../tests/support/fleet_clusters.ts";

Deno.test("moveDatabase() writes the new owner's record once, because a store may delay a second write", async () => {
  await using fleet = await FleetClusters.start({ a: 1, b: 1 });
  await fleet.execute("a", "shop", "CREATE TABLE t (a)");
  const put = fleet.store.put.bind(fleet.store);
  let count = 0;
  fleet.store.put = (name, ...rest) => {
    if (name === "moves/shop/00000001") count++;
    return put(name, ...rest);
  };
  await fleet.move("shop", "a", "b");
  equal(count, 1);
});
