import { deepStrictEqual, rejects } from "node:assert/strict";
import { assertNeedsEveryCall } from "../../../tests/support/call_script.ts";
import { ScriptedFleetNode, shop, SUSPENDED } from "../../../tests/support/scripted_fleet_node.ts";
import { handOver } from "./name_handover.ts";
import { Owners } from "./owners.ts";

async function start(records = ["a"]) {
  const node = await ScriptedFleetNode.inFleet();
  const { script } = node;
  await node.addOwners(records);
  const firstUse = {
    isUsed: (name: string) => script.call("isUsed").then(() => node.usedNames.includes(name)),
  };
  const give = (change = {}) =>
    handOver({ ...node.deps, firstUse }, new Owners(node.deps), {
      name: "shop",
      to: "b",
      ifUnused: true,
      ...change,
    }, Infinity);
  return { node, script, give };
}

Deno.test("handOver() announces and seals an epoch before it names the new owner", async () => {
  for (const isUnused of [true, undefined]) {
    const { node, script, give } = await start();
    if (!isUnused) node.usedNames = ["shop"];
    await give({ ifUnused: false });
    deepStrictEqual(script.take(/put|place|confirm/), [
      "confirmTip",
      "confirmTip",
      "put moves/shop/00000001.intent",
      "place",
      "put moves/shop/00000001",
      "confirmTip",
      "place",
    ]);
    deepStrictEqual(
      [node.shop, (await node.shared.record("shop", 1))?.isUnused],
      [shop("away", 1, "b"), isUnused],
    );
  }
  await assertNeedsEveryCall(start, ({ give }) => give());
});

Deno.test("handOver() does nothing with a name that is used, or is not this cluster's", async () => {
  const cases: [string[], (node: ScriptedFleetNode) => unknown][] = [
    [[], () => {}],
    [["b"], () => {}],
    [["a"], (node) => node.create("shop")],
    [["a"], (node) => node.usedNames = ["shop"]],
    [["a", "a"], (node) => node.place(shop("away", 1, "b"))],
    [["a"], (node) => node.script.before("isUsed", () => node.addOwners(["a", "b"]))],
  ];
  for (const [records, prepare] of cases) {
    const { node, script, give } = await start(records);
    prepare(node);
    await give();
    deepStrictEqual(script.take(/put|place/), [], String(prepare));
  }
});

Deno.test("handOver() seals nothing if a precondition fails, even during a store request", async () => {
  const cases: [string, string, (node: ScriptedFleetNode) => unknown][] = [
    [
      "confirmTip",
      "fleet_refused",
      (node) => node.log({ membership: { ...node.placements.membership()!, isRestoring: true } }),
    ],
    ["isUsed", "fleet_unavailable", (node) => node.completeness.loss = "it is old"],
    ["put", "fleet_unavailable", (node) => node.placements.suspension = SUSPENDED],
    ["isUsed", "transaction_conflict", (node) => node.driver.term++],
    ["put", "transaction_conflict", (node) => node.driver.term++],
    ["put", "transaction_conflict", (node) => node.create("shop")],
  ];
  for (const [call, code, disturb] of cases) {
    const { node, script, give } = await start();
    script.before(call, () => disturb(node));
    await rejects(give(), { code });
    deepStrictEqual([node.shop, await node.owners()], [undefined, ["a"]]);
  }
  for (const to of ["a", "c", "d"]) await rejects((await start()).give({ to }), { code: "fleet_refused" });
});

Deno.test("handOver() names no owner if the store becomes incomplete after the seal", async () => {
  const { node, script, give } = await start();
  script.before("place", () => node.completeness.loss = "it is old");
  await rejects(give(), { code: "fleet_unavailable" });
  deepStrictEqual([node.shop?.state, await node.owners()], ["sealed", ["a"]]);
});
