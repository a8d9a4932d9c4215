import { deepStrictEqual, equal, rejects } from "node:assert/strict";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { stepsOf } from "./run_step.ts";

Deno.test("stepsOf() moves a database between pinned clients, which follow nothing", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  const client = fixture.client("a");
  await fleet.execute("a", "shop", "CREATE TABLE t AS SELECT zeroblob(3000000) AS a");
  const [a, b] = (await fleet.finish(client.fleet()))!.clusters.map((cluster) => client.pinned(cluster));
  await fleet.move("shop", "a", "b", { source: stepsOf(a!), target: stepsOf(b!) });
  equal((await fleet.finish(client.locate("shop"))).cluster?.name, "b");
  equal((await fleet.finish(b!.locate("shop"))).arrival?.from, "a");
  deepStrictEqual(await fleet.finish(b!.database("shop").first("SELECT length(a) AS n FROM t")), { n: 3e6 });
  deepStrictEqual(await fleet.finish(a!.databases({ prefix: "shop" })), []);
  await rejects(fleet.finish(a!.database("shop").query("SELECT 1")), { code: "database_moved" });
  const listing = await fleet.finish(fixture.fetch(`${fleet.urlsOf("a")[0]}/v1/databases`, {}));
  equal((await listing.json()).error.code, "fleet_refused");
});
