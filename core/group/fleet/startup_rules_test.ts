import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { assertNeedsEveryCall, idle } from "../../../tests/support/call_script.ts";
import {
  ARRIVAL,
  clusterOf,
  RECOVERED_ID,
  rosterOf,
  ScriptedFleetNode,
  shop,
} from "../../../tests/support/scripted_fleet_node.ts";
import { Owners } from "./owners.ts";
import { StartupCheck } from "./startup_check.ts";

const ARRIVED = { cluster: "a", arrival: ARRIVAL };

function checkOf(node: ScriptedFleetNode, role = "leader") {
  node.driver.role = role;
  const check = new StartupCheck(node.deps, new Owners(node.deps));
  const passes = async (afterMs = 250) => {
    node.clock.advance(afterMs);
    check.tick();
    await idle();
    return check.isPassed;
  };
  return { node, script: node.script, check, passes };
}

Deno.test("StartupCheck trusts only a checked node with the same log, even while the store hangs", async () => {
  const { node, script, passes } = checkOf(await ScriptedFleetNode.inFleet(), "follower");
  node.known.current.members.push({ id: 2 }, { id: 3 });
  node.reports.set(3, { store: "memory", checked: null });
  script.hold("get");
  for (const checked of [null, { index: 1, hash: 7 }]) {
    node.reports.set(2, { store: "memory", checked });
    strictEqual(await passes(), false);
  }
  deepStrictEqual(script.take(/get|report 1/), ["get clusters/00000001"]);
  for (const checked of [{ index: 1, hash: 101 }, { index: 1, hash: null }, { index: 0, hash: 7 }]) {
    const { passes } = checkOf(node, "follower");
    node.reports.set(2, { store: "memory", checked });
    script.hold("get");
    script.fail(`reach ${checked.index}`, "timeout");
    deepStrictEqual([await passes(), await passes(249), await passes(1)], [false, false, true]);
  }
});

Deno.test("StartupCheck runs neither on a spare, nor twice at a time, nor after it has passed", async () => {
  const { node, script, passes } = checkOf(await ScriptedFleetNode.inFleet());
  node.known.current.members.push({ id: 2 });
  node.known.isSpare = true;
  deepStrictEqual([await passes(), script.take()], [false, []]);
  node.known.isSpare = false;
  const release = script.hold("report");
  script.fail("get");
  deepStrictEqual([await passes(), await passes(), script.take(/report/)], [false, false, ["report 2"]]);
  release();
  await idle();
  strictEqual(await passes(), true);
  script.take();
  deepStrictEqual([await passes(), script.take()], [true, []]);
});

Deno.test("StartupCheck logs a store failure once, and does not blame the store for a lost quorum", async () => {
  const { node, script, check, passes } = checkOf(await ScriptedFleetNode.inFleet());
  script.fail("confirmTip", "not_leader");
  deepStrictEqual([await passes(), check.problem, script.take()], [false, undefined, ["confirmTip"]]);
  for (const request of ["get", "list"]) {
    script.fail(request);
    deepStrictEqual([await passes(), check.problem?.endsWith("it failed")], [false, true]);
  }
  deepStrictEqual([await passes(), check.problem], [true, undefined]);
  deepStrictEqual(node.events.map(({ name }) => name), ["fleet_check_failed"]);
});

Deno.test("StartupCheck passes outside a fleet, but a follower must catch up first", async () => {
  for (const states of [undefined, { b: "member" }, { a: "joining" }] as const) {
    const { node, script, passes } = checkOf(new ScriptedFleetNode(), "follower");
    if (states !== undefined) await node.addRosters(rosterOf(states));
    script.fail("catchUp", "no_leader");
    deepStrictEqual([await passes(), await passes()], [false, true]);
    script.before("catchUp", () => node.log({ membership: { cluster: "a", roster: rosterOf({}) } }, false));
    strictEqual(await checkOf(node, "follower").passes(), false);
  }
});

Deno.test("StartupCheck fails on a follower that lacks an epoch, and the leader corrects it", async () => {
  for (
    const [records, hasIntent, hasCopy, before, after] of [
      [["b", "d"], false, false, undefined, undefined],
      [["a", "b"], false, true, undefined, shop("away", 1, "b")],
      [["a"], true, false, undefined, shop("here", 1, "a")],
      [["a", "b"], false, false, shop("away", 1, "b"), undefined],
      [["a", "b", "d"], false, false, shop("away", 1, "b"), shop("away", 2, "d")],
      [["a", "a"], true, true, shop("here", 1, "a"), shop("here", 2, "a")],
      [["a"], true, true, shop("sealed", 1, "b"), undefined],
    ] as const
  ) {
    const node = await ScriptedFleetNode.inFleet();
    await node.addOwners(records);
    if (hasIntent) await node.shared.announce("shop", records.length);
    if (hasCopy) node.create("shop");
    node.place(before);
    strictEqual(await checkOf(node, "follower").passes(), after === undefined, String(records));
    strictEqual(node.script.take(/catchUp/).length, hasCopy || before ? 0 : 1);
    deepStrictEqual([await checkOf(node).passes(), node.shop], [true, after ?? before]);
  }
});

Deno.test("StartupCheck on a follower relies only on published entries, after it has caught up", async () => {
  const { node, script, passes } = checkOf(await ScriptedFleetNode.inFleet(), "follower");
  await node.addOwners(["a", "b"]);
  script.before("catchUp", () => idle().then(() => node.create("shop")));
  deepStrictEqual([await passes(), await passes(0)], [false, false]);
  node.place(shop("away", 1, "b"), false);
  strictEqual(await passes(), false);
  node.publish();
  await node.addOwners(["a", "b", "d"], "blog");
  node.place({ ...shop("away", 1, "b"), name: "blog" }, false);
  script.before("catchUp", () => node.publish());
  deepStrictEqual([await passes(), script.take(/catchUp/)], [false, ["catchUp"]]);
  node.place({ ...shop("away", 2, "d"), name: "blog" });
  const roster = rosterOf({ a: "member" }, 2);
  await node.addRosters(roster);
  node.log({ membership: { cluster: "a", roster } }, false);
  strictEqual(await passes(), false);
  node.publish();
  strictEqual(await passes(), true);
});

Deno.test("StartupCheck finds the lost databases of a cluster that left before it logs that roster", async () => {
  const { node, script, passes } = checkOf(new ScriptedFleetNode());
  const last = rosterOf({ a: "member", b: "left" }, 2);
  await node.addRosters(rosterOf({ a: "member", b: "member" }), last);
  await node.addOwners(["b", ARRIVED]);
  const revision = () => node.placements.membership()?.roster.revision;
  deepStrictEqual([await passes(), revision()], [false, 1]);
  script.fail("list moves/");
  deepStrictEqual([await passes(), revision()], [false, 1]);
  deepStrictEqual([await passes(), node.shop?.state], [true, "lost"]);
  deepStrictEqual(node.placements.membership(), { cluster: "a", roster: last });
});

Deno.test("StartupCheck keeps an unfinished change, and never overwrites a concurrent one", async () => {
  const { node, script, passes } = checkOf(await ScriptedFleetNode.inFleet());
  const roster = rosterOf({ a: "member", b: "member", c: "left" }, 2);
  await node.addRosters(roster);
  await node.addOwners(["b", ARRIVED]);
  script.before(
    "get",
    () => node.log({ membership: { ...node.placements.membership()!, change: "leaving" } }),
  );
  deepStrictEqual([await passes(), await passes(), node.shop], [false, true, undefined]);
  deepStrictEqual(node.placements.membership(), { cluster: "a", roster, change: "leaving" });
});

Deno.test("StartupCheck gives a replaced or recovered cluster the roster, but competes for nothing", async () => {
  for (const clusterId of [undefined, RECOVERED_ID]) {
    const { node, script, passes } = checkOf(new ScriptedFleetNode(clusterId));
    const clusters = [{ ...clusterOf("e"), name: "a" }, clusterOf("b", "left")];
    await node.addRosters(rosterOf({ a: "member", b: "member" }), { id: "fleet", revision: 2, clusters });
    await node.addOwners(["a"]);
    await node.shared.announce("shop", 1);
    script.take();
    deepStrictEqual([await passes(), await passes(), script.take(/put/)], [false, true, []]);
    deepStrictEqual(node.placements.membership()?.roster.clusters, clusters);
  }
});

Deno.test("StartupCheck.reconcileAll() must begin and end with a quorum in one term", async () => {
  const { node, script, check } = checkOf(await ScriptedFleetNode.inFleet());
  await check.reconcileAll();
  deepStrictEqual(script.take(), ["confirmTip", "list moves/", "confirmTip"]);
  script.before("list", () => node.driver.term++);
  await rejects(check.reconcileAll(), { code: "not_leader" });
});

Deno.test("StartupCheck on a follower with disks from before the fleet waits for the leader's correction", async () => {
  const { node, script, passes } = checkOf(new ScriptedFleetNode(), "follower");
  await node.addRosters(rosterOf({ a: "member" }));
  node.fence.place = () => script.call("place");
  deepStrictEqual([await passes(), script.take(/place/)], [false, []]);
});

Deno.test("StartupCheck does not pass if any request or entry fails", async () => {
  await assertNeedsEveryCall(async () => {
    const node = await ScriptedFleetNode.inFleet();
    await node.addRosters(rosterOf({ a: "member" }, 2));
    await node.addOwners(["a", "b"]);
    node.create("shop");
    return checkOf(node);
  }, async ({ passes }) => strictEqual(await passes(), true));
});
