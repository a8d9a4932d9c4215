import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { idle, pass, watch } from "../../../tests/support/call_script.ts";
import {
  ARRIVAL,
  clusterOf,
  type ClusterStates,
  ScriptedFleetNode,
  shop,
  SUSPENDED,
} from "../../../tests/support/scripted_fleet_node.ts";
import { LIMITS } from "../../base/limits.ts";
import { Locator } from "./locator.ts";

const HERE = { state: "here" };
const awayIn = (name: string) => ({ state: "away", cluster: clusterOf(name) });

async function start(own: ClusterStates[string] = "member") {
  const node = await ScriptedFleetNode.inFleet({ c: "left", a: own, b: "member", d: "member" });
  const locator = new Locator(node.deps);
  const locate = (name = "shop") => locator.locate(name, node.clock.nowMs() + 100);
  return { node, script: node.script, locate };
}

Deno.test("Locator needs no store for this cluster's databases, and ignores unpublished entries", async () => {
  const alone = new ScriptedFleetNode();
  deepStrictEqual(await new Locator(alone.deps).locate("shop", Infinity), HERE);
  const { node, script, locate } = await start();
  await rejects(locate("../x"), { code: "bad_request" });
  deepStrictEqual([await locate("_walraft"), script.take()], [HERE, []]);
  node.create("shop");
  deepStrictEqual([await locate(), script.take()], [HERE, ["catchUp"]]);
  for (const state of ["here", "lost"] as const) {
    node.place(shop(state, 1, "a", { arrival: ARRIVAL }));
    node.place(shop("away", 2, "b"), false);
    deepStrictEqual(await locate(), { state, arrival: ARRIVAL });
  }
  node.publish();
  deepStrictEqual([await locate(), script.take(/get/)], [awayIn("b"), []]);
});

Deno.test("Locator reports the owner of the highest epoch", async () => {
  for (
    const [own, records, location] of [
      ["member", [], { state: "unowned" }],
      ["member", ["a"], HERE],
      ["member", ["b", "a"], undefined],
      ["member", ["a", "b", "d"], awayIn("d")],
      ["member", ["c"], { state: "unowned" }],
      ["left", [], awayIn("b")],
      ["left", ["a"], awayIn("b")],
      ["left", ["a", "d"], awayIn("d")],
    ] as const
  ) {
    const { node, locate } = await start(own);
    if (own === "left") node.placements.suspension = SUSPENDED;
    await node.addOwners(records);
    deepStrictEqual([await locate(), await locate()], [location, location], `${own} ${records}`);
  }
  const { node, locate } = await start();
  await node.addOwners(["e"]);
  await rejects(locate(), { code: "database_moving" });
});

Deno.test("Locator fails on a suspended node, and only redirects without a quorum", async () => {
  const alone = new ScriptedFleetNode();
  alone.placements.suspension = SUSPENDED;
  await rejects(new Locator(alone.deps).locate("shop", Infinity), { code: "fleet_unavailable" });
  const { node, script, locate } = await start();
  node.place(shop("here", 1, "a"));
  script.fail("catchUp", "no_leader");
  await rejects(locate(), { code: "no_leader" });
  node.place(shop("away", 2, "b"));
  script.fail("catchUp", "no_leader");
  deepStrictEqual(await locate(), awayIn("b"));
  node.placements.suspension = SUSPENDED;
  await rejects(locate(), { code: "fleet_unavailable" });
});

Deno.test("Locator waits for the outcome of a pending move until its deadline", async () => {
  const { node, locate } = await start();
  node.place(shop("sealed", 1, "b"));
  const late = watch(locate());
  await pass(node.clock, 99);
  node.create("other");
  strictEqual(await late(), "pending");
  await pass(node.clock, 1);
  deepStrictEqual([await late(), node.onPublish.size], ["database_moving", 0]);
  const overtaken = watch(locate());
  await idle();
  node.place(shop("here", 1, "a"));
  node.place(shop("sealed", 2, "b"));
  strictEqual(await overtaken(), "database_moving");
  const location = locate();
  await idle();
  node.place(shop("away", 2, "b"));
  deepStrictEqual([await location, node.clock.timerCount], [awayIn("b"), 0]);
});

Deno.test("Locator renews an old pointer in the background, and prefers the higher epoch", async () => {
  const { node, script, locate } = await start();
  node.place(shop("away", 1, "b"));
  await node.addOwners(["a", "b", "d"]);
  await locate();
  node.clock.advance(30_000);
  deepStrictEqual([await locate(), script.take(/get/)], [awayIn("b"), []]);
  node.clock.advance(1);
  const release = script.hold("get");
  deepStrictEqual([await locate(), await locate()], [awayIn("b"), awayIn("b")]);
  deepStrictEqual(script.take(/get/), ["get moves/shop/00000001"]);
  release();
  await idle();
  deepStrictEqual(await locate(), awayIn("d"));
  node.place(shop("away", 4, "b"));
  deepStrictEqual(await locate(), awayIn("b"));
});

Deno.test("Locator rereads a pointer to this cluster or to one that has left", async () => {
  for (const first of ["a", "c"]) {
    const { node, locate } = await start();
    await node.addOwners([first]);
    await locate();
    await node.addOwners([first, "b"]);
    deepStrictEqual(await locate(), awayIn("b"));
  }
});

Deno.test("Locator limits the lookups in flight, including those that have timed out", async () => {
  const { node, script, locate } = await start();
  const releases = Array.from({ length: LIMITS.fleetLookupsMax }, () => script.hold("get"));
  const lookups = releases.map((_, at) => watch(locate(`name-${at}`)));
  await pass(node.clock, 100);
  strictEqual(await lookups.at(-1)!(), "fleet_unavailable");
  await rejects(locate(), { code: "queue_full" });
  releases[0]!();
  await idle();
  deepStrictEqual(await locate(), { state: "unowned" });
});

Deno.test("Locator waits until the outcome of a move is published", async () => {
  const { node, locate } = await start();
  node.place(shop("sealed", 1, "b"));
  node.place(shop("away", 1, "b"), false);
  const location = locate();
  strictEqual(await watch(location)(), "pending");
  node.publish();
  deepStrictEqual(await location, awayIn("b"));
});

Deno.test("Locator still redirects with an incomplete store, but reports no name as free or missing", async () => {
  const { node, locate } = await start();
  node.completeness.loss = "it is old";
  await node.addOwners(["a"], "own");
  await node.addOwners(["b"], "other");
  for (const name of ["free", "own"]) await rejects(locate(name), { code: "fleet_unavailable" });
  deepStrictEqual(await locate("other"), awayIn("b"));
});

Deno.test("Locator checks the store only periodically for a name that stays missing", async () => {
  const { node, locate } = await start();
  let count = 0;
  node.completeness.require = () => Promise.resolve(void count++);
  const checks = (name?: string): Promise<number> => locate(name).then(() => count);
  deepStrictEqual([await checks(), await checks(), await checks("other")], [1, 1, 2]);
  node.clock.advance(LIMITS.fleetAuditMs);
  deepStrictEqual([await checks(), await checks()], [3, 3]);
  await node.addOwners(["a"]);
  deepStrictEqual([await checks(), await checks()], [4, 4]);
  Object.assign(node.completeness, { isInDoubt: true });
  strictEqual(await checks(), 5);
  await node.addOwners(["b"], "other");
  deepStrictEqual(await locate("other"), awayIn("b"));
});
