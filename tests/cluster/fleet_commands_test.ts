import { deepStrictEqual, equal } from "node:assert/strict";
import { ProcessFleet } from "./process_fleet.ts";

Deno.test("a database moves with its token, and the emptied cluster leaves", async () => {
  await using fleet = await ProcessFleet.start({ a: 1, b: 1 }, { token: "admin-secret-0123456789" });
  await fleet.client("a").database("shop").execute("CREATE TABLE t AS SELECT 1 AS a");
  const token = (await fleet.ok("a", "token", "create", "--database", "shop")).trim();
  await fleet.ok("a", "move", "shop", "--to", "b");
  await fleet.ok("b", "fleet", "leave", "a");
  deepStrictEqual((await fleet.client("b", { token }).database("shop").query("SELECT * FROM t")).rows, [{
    a: 1,
  }]);
  equal(JSON.parse(await fleet.ok("b", "fleet", "--json")).clusters.length, 1);
});
