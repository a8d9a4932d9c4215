import { deepStrictEqual, rejects } from "node:assert/strict";
import { capturedContext } from "../../../tests/support/captured_context.ts";
import { ClientFleet } from "../../../tests/support/client_fleet.ts";
import { leaveFleet } from "./membership.ts";

Deno.test("a rejected fleet leave keeps the old copies of moved databases", async () => {
  await using fixture = await ClientFleet.start({ a: 1, b: 1 });
  const { fleet } = fixture;
  for (const name of ["moved", "shop"]) await fleet.execute("a", name, "CREATE TABLE t (a)");
  await fleet.finish(fleet.beginMove("moved", "a", "b"));
  const context = { ...capturedContext(), client: fixture.client("b") };
  await rejects(fleet.finish(leaveFleet("a", context)), /it has databases, such as shop/);
  const { moves } = await fleet.finish(fleet.steps("a")("unfinished", {}));
  deepStrictEqual(moves.map(({ name, state }) => [name, state]), [["moved", "unreleased"]]);
  await fleet.move("shop", "a", "b");
  await fleet.finish(leaveFleet("a", context));
});
