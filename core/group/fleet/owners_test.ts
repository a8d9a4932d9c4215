import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { idle, watch } from "../../../tests/support/call_script.ts";
import { ARRIVAL, ScriptedFleetNode, shop, SUSPENDED } from "../../../tests/support/scripted_fleet_node.ts";
import type { Placement } from "../../pages/placements.ts";
import { Owners } from "./owners.ts";

const ARRIVED = { cluster: "a", arrival: ARRIVAL };

async function start(records: Parameters<ScriptedFleetNode["addOwners"]>[0] = [], placement?: Placement) {
  const node = await ScriptedFleetNode.inFleet();
  await node.addOwners(records);
  node.place(placement);
  return { node, script: node.script, owners: new Owners(node.deps) };
}

Deno.test("Owners.needsClaim() is true only for a fleet's names that are neither here nor claimed", async () => {
  strictEqual(new Owners(new ScriptedFleetNode().deps).needsClaim("shop"), false);
  const { node, owners } = await start();
  node.create("new", { publishes: false });
  deepStrictEqual(["shop", "new", "_walraft"].map((name) => owners.needsClaim(name)), [true, false, false]);
  await owners.claim("shop", Infinity);
  strictEqual(owners.needsClaim("shop"), false);
  for (const state of ["here", "sealed", "arriving", "lost", "away"] as const) {
    node.place(shop(state, 1, "b"), false);
    strictEqual(owners.needsClaim("shop"), state === "away", state);
  }
});

Deno.test("Owners.claim() makes one request for a new name, and can be retried after a failure", async () => {
  const { node, script, owners } = await start();
  script.fail("put");
  const failing = [owners.claim("shop", Infinity), owners.claim("shop", Infinity)];
  for (const claim of failing) await rejects(claim, { code: "fleet_unavailable" });
  strictEqual(owners.needsClaim("shop"), true);
  await owners.claim("shop", Infinity);
  await owners.claim("shop", Infinity);
  deepStrictEqual(script.take(), ["put claims/shop", "put claims/shop"]);
  deepStrictEqual([await node.owners(), node.shop], [["a"], undefined]);
});

Deno.test("Owners.claim() writes nothing for an invalid name or on a suspended node", async () => {
  const { node, script, owners } = await start();
  await rejects(owners.claim("../x", Infinity), { code: "bad_request" });
  node.placements.suspension = SUSPENDED;
  await rejects(owners.claim("shop", Infinity), { code: "fleet_unavailable" });
  deepStrictEqual(script.take(), []);
});

Deno.test("Owners.claim() follows the owner of the highest epoch", async () => {
  for (
    const [records, outcome, placement, added] of [
      [["a"], "done", undefined, []],
      [["b"], "database_moved", undefined, []],
      [["a", "a", "b"], "database_moved", undefined, []],
      [["d"], "database_moving", undefined, []],
      [["b", "c"], "done", shop("here", 2, "a"), ["a"]],
      [["b", "a"], "done", shop("here", 1, "a"), []],
    ] as const
  ) {
    const { node, owners } = await start(records);
    strictEqual(await watch(owners.claim("shop", Infinity))(), outcome, String(records));
    deepStrictEqual([node.shop, await node.owners()], [placement, [...records, ...added]]);
    strictEqual(owners.needsClaim("shop"), outcome !== "done");
  }
});

Deno.test("Owners.claim() can lose the name of a former cluster, and never reports an unknown outcome", async () => {
  const { node, script, owners } = await start(["c"]);
  script.before("put moves/shop", () => node.addOwners(["c", "b"]));
  const details = { database: "shop", cluster: "b", location: "http://b" };
  await rejects(owners.claim("shop", Infinity), { code: "database_moved", details });
  for (const [name, code] of [["commit_unknown", "database_moving"], ["not_leader", "not_leader"]] as const) {
    await node.addOwners(["c"], name);
    script.fail("place", name);
    await rejects(owners.claim(name, Infinity), { code });
  }
});

Deno.test("Owners.settle() competes for an epoch only after a majority has stored the placement", async () => {
  for (const state of ["sealed", "arriving"] as const) {
    const { node, script, owners } = await start(["a"]);
    node.place(shop(state, 1, "b"), false);
    script.fail("confirmTip", "not_leader");
    await rejects(owners.settle("shop", true, Infinity), { code: "not_leader" });
    const release = script.hold("confirmTip");
    const settling = watch(owners.settle("shop", true, Infinity));
    deepStrictEqual([await settling(), script.take()], ["pending", ["confirmTip", "confirmTip"]]);
    release();
    deepStrictEqual([await settling(), script.take()], ["done", ["put moves/shop/00000001", "place"]]);
  }
});

Deno.test("Owners.settle() confirms and returns a placement that is not pending", async () => {
  for (const placement of [undefined, shop("here", 1, "a"), shop("away", 1, "b"), shop("lost", 1, "a")]) {
    const { script, owners } = await start([], placement);
    deepStrictEqual(await owners.settle("shop", true, Infinity), placement);
    deepStrictEqual(script.take(), ["confirmTip"]);
  }
});

Deno.test("Owners.settle() ends a seal only with the epoch's owner record", async () => {
  const sealed = shop("sealed", 1, "b", { arrival: ARRIVAL });
  const [here, away] = [shop("here", 1, "a", { arrival: ARRIVAL }), shop("away", 1, "b")];
  for (
    const [records, aborts, after, count, name] of [
      [["a"], false, sealed, undefined, undefined],
      [["a"], true, here, "aborted", "move_aborted"],
      [["a", "a"], false, here, "aborted", "move_aborted"],
      [["a", "b"], false, away, "sent", "database_moved"],
      [["a", "b"], true, away, "sent", "database_moved"],
    ] as const
  ) {
    const { node, owners } = await start(records, sealed);
    deepStrictEqual([await owners.settle("shop", aborts, Infinity), node.shop], [after, after]);
    deepStrictEqual(await node.shared.record("shop", 1), count && { cluster: after.cluster, epoch: 1 });
    deepStrictEqual(owners.moveCounts, { sent: 0, received: 0, aborted: 0, ...count && { [count]: 1 } });
    deepStrictEqual(node.events, name ? [{ name, database: "shop", owner: after.cluster, epoch: 1 }] : []);
  }
});

Deno.test("Owners.settle() bids for an arriving database only while it has the copy", async () => {
  const arrival = { arrival: ARRIVAL };
  for (
    const [records, hasCopy, after, record, count] of [
      [["b"], true, shop("here", 1, "a", arrival), ARRIVED, "received"],
      [["b", "b"], true, shop("away", 1, "b"), { cluster: "b" }, "aborted"],
      [["b"], false, shop("away", 1, "b"), { cluster: "b" }, "aborted"],
      [["b", ARRIVED], false, shop("lost", 1, "a", arrival), ARRIVED, "received"],
    ] as const
  ) {
    const { node, owners } = await start(records);
    const copy = node.create("shop", { staged: true });
    node.place(shop("arriving", 1, "b", { ...arrival, databaseId: copy.id }));
    if (!hasCopy) node.drop(copy, false);
    deepStrictEqual(await owners.settle("shop", false, Infinity), after);
    deepStrictEqual(await node.shared.record("shop", 1), { ...record, epoch: 1 });
    deepStrictEqual([node.store.find("shop") === copy, node.store.staged()], [after.state === "here", []]);
    strictEqual(owners.moveCounts[count], 1);
  }
});

Deno.test("Owners logs nothing if the term or the placement changes during a store request", async () => {
  for (const before of [shop("sealed", 1, "b"), shop("here", 0, "a")]) {
    for (const changesTerm of [true, false]) {
      const { node, script, owners } = await start(["a", "b"], before);
      script.before("get moves/", () => changesTerm ? node.driver.term++ : node.place(shop("here", 3, "a")));
      await rejects(owners.reconcile("shop", false, Infinity), { code: "not_leader" });
      deepStrictEqual(script.take(/place/), []);
    }
  }
});

Deno.test("Owners.reconcile() corrects a placement that disagrees with the store", async () => {
  const arrived = shop("here", 1, "a", { arrival: ARRIVAL });
  for (
    const [records, before, hasCopy, hasIntent, after] of [
      [[], undefined, true, true, undefined],
      [["a"], undefined, true, false, undefined],
      [["a", "b", "d"], undefined, true, true, shop("away", 2, "d")],
      [["a", "a", "a"], undefined, true, false, shop("here", 2, "a")],
      [["a"], undefined, true, true, shop("here", 1, "a")],
      [["a"], shop("sealed", 1, "b"), true, false, shop("here", 1, "a")],
      [["b", ARRIVED], arrived, true, false, arrived],
      [["b", ARRIVED, "a"], arrived, true, false, { ...arrived, epoch: 2 }],
      [["b", "a", "a"], shop("lost", 1, "a"), false, false, shop("lost", 2, "a")],
      [["b", ARRIVED, "a"], undefined, false, false, shop("lost", 2, "a", { arrival: ARRIVAL })],
      [["b", "a", "b", ARRIVED], undefined, false, true, shop("lost", 4, "a", { arrival: ARRIVAL })],
      [["a", "c", "a"], shop("away", 1, "c"), true, false, shop("lost", 2, "a")],
      [["a", "c", "a"], shop("away", 1, "c"), false, false, shop("here", 2, "a")],
    ] as const
  ) {
    const { node, script, owners } = await start(records, before);
    if (hasCopy) node.create("shop");
    await owners.reconcile("shop", hasIntent, Infinity);
    deepStrictEqual([node.shop, script.take(/place/).length], [after, after === before ? 0 : 1]);
    strictEqual((await node.owners()).length, records.length === 0 ? 0 : (after?.epoch ?? 0) + 1);
    const lost = after?.state === "lost"
      ? [{ name: "database_lost", database: "shop", epoch: after.epoch }]
      : [];
    deepStrictEqual(node.events.filter(({ name }) => name === "database_lost"), lost);
  }
});

Deno.test("Owners.reconcile() accepts that the target of a forgotten seal wins the epoch", async () => {
  const { node, script, owners } = await start(["a"]);
  script.before("put moves/", () => node.addOwners(["a", "b"]));
  await owners.reconcile("shop", true, Infinity);
  deepStrictEqual(node.shop, shop("away", 1, "b"));
});

Deno.test("Owners.catchUp() reconciles a missing name, and never aborts a move", async () => {
  const { node, script, owners } = await start(["b", "a"]);
  script.fail("confirmTip", "not_leader");
  await rejects(owners.catchUp("shop", Infinity), { code: "not_leader" });
  await owners.catchUp("shop", Infinity);
  deepStrictEqual([node.shop, await node.owners()], [shop("here", 1, "a"), ["b", "a"]]);
  node.place(shop("sealed", 2, "b"));
  script.take();
  await owners.catchUp("shop", Infinity);
  deepStrictEqual(script.take(), ["confirmTip"]);
});

Deno.test("Owners changes one name at a time, also after a failure", async () => {
  const { script, owners } = await start();
  const [first, second] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const turns = [
    owners.inTurn("shop", () => first.promise),
    owners.inTurn("shop", () => second.promise),
    owners.settle("shop", true, Infinity),
    owners.reconcile("shop", false, Infinity),
    owners.catchUp("shop", Infinity),
    owners.claim("shop", Infinity),
  ].map(watch);
  strictEqual(await owners.inTurn("other", () => Promise.resolve(7)), 7);
  first.reject(SUSPENDED());
  deepStrictEqual([await turns[0]!(), owners.isBusy("shop"), script.take()], ["fleet_unavailable", true, []]);
  second.resolve();
  deepStrictEqual([await turns[1]!(), await turns[5]!(), owners.isBusy("shop")], ["done", "done", false]);
});

Deno.test("Owners neither claims a name nor ends a move with an incomplete store", async () => {
  const sealed = shop("sealed", 1, "b");
  const { node, owners } = await start(["a", "b"], sealed);
  node.completeness.loss = "it is old";
  const unavailable = { code: "fleet_unavailable" };
  await rejects(owners.claim("blog", Infinity), unavailable);
  for (const aborts of [true, false]) await rejects(owners.settle("shop", aborts, Infinity), unavailable);
  await rejects(owners.reconcile("shop", false, Infinity), unavailable);
  deepStrictEqual(node.shop, sealed);
  // Old disks still learn that the database has moved on.
  await node.addOwners(["a", "a", "b"], "blog");
  node.place({ ...sealed, name: "blog" });
  await owners.reconcile("blog", false, Infinity);
  strictEqual(node.placements.at("blog")?.state, "away");
});

Deno.test("Owners.reconcile() gives up a database to a contradicting record only after a repair", async () => {
  for (
    const [last, outcome] of [
      ["d", "fleet_unavailable"],
      [{ cluster: "d", isRebuilt: true }, "done"],
    ] as const
  ) {
    const { node, owners } = await start(["b", last]);
    node.create("shop");
    strictEqual(await watch(owners.reconcile("shop", false, Infinity))(), outcome);
    strictEqual(node.shop?.state, outcome === "done" ? "away" : undefined);
  }
});

Deno.test("Owners.reconcile() does not count a recorded drop as a loss", async () => {
  const { node, owners } = await start(["b", ARRIVED], shop("here", 1, "a", { arrival: ARRIVAL }));
  owners.onDropped("shop");
  const replacement = await start(["b", ARRIVED]);
  await idle();
  for (const [name, object] of node.objects.objects) replacement.node.objects.objects.set(name, object);
  await replacement.owners.reconcile("shop", false, Infinity);
  deepStrictEqual(replacement.node.shop, node.shop);
});

Deno.test("Owners forgets a claim after a drop, an election or a doubt about the store", async () => {
  const { node, script, owners } = await start();
  script.before("put", () => node.driver.term++);
  await rejects(owners.claim("shop", Infinity), { code: "not_leader" });
  strictEqual(owners.needsClaim("shop"), true);
  const doubt = () => Object.assign(node.completeness, { isInDoubt: true });
  for (const forget of [() => owners.onDropped("shop"), () => owners.onLeadershipLost(), doubt]) {
    await owners.claim("shop", Infinity);
    forget();
    strictEqual(owners.needsClaim("shop"), true);
  }
});

Deno.test("Owners relies on no record that it read from an incomplete store", async () => {
  const { node, script, owners } = await start(["b", "a"]);
  script.before("get moves", () => node.completeness.loss = "it is old");
  await rejects(owners.claim("shop", Infinity), { code: "fleet_unavailable" });
  await rejects(owners.catchUp("shop", Infinity), { code: "fleet_unavailable" });
  strictEqual(node.shop, undefined);
});

Deno.test("Owners.reconcile() leaves a forgotten seal open only if the store is incomplete", async () => {
  const { node, script, owners } = await start(["a"]);
  script.fail("put");
  await rejects(owners.reconcile("shop", true, Infinity), { code: "fleet_unavailable" });
  node.completeness.loss = "it is old";
  await owners.reconcile("shop", true, Infinity);
  deepStrictEqual(await node.owners(), ["a"]);
});
