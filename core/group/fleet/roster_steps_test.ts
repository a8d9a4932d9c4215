import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { assertNeedsEveryCall } from "../../../tests/support/call_script.ts";
import {
  clusterOf,
  type ClusterStates,
  RECOVERED_ID,
  rosterOf,
  ScriptedFleetNode,
  shop,
  SUSPENDED,
} from "../../../tests/support/scripted_fleet_node.ts";
import { RosterChanges } from "./roster_changes.ts";
import type { StartupCheck } from "./startup_check.ts";

const A = { cluster: "a", urls: ["http://a"] };
const NEW_ID = "e".repeat(32);
const FIRST_RANGE = 4e14;
const rejected = (message: RegExp) => ({ code: "fleet_refused", message });

function changesOf(node: ScriptedFleetNode) {
  const check = {
    reconcileAll: (includesUnknown: boolean) => node.script.call(`reconcile ${includesUnknown}`),
  };
  const logged = () => node.placements.membership(node.store.publishedIndex);
  const entry = (name = "a") => logged()?.roster.clusters.find((each) => each.name === name);
  return {
    node,
    script: node.script,
    logged,
    entry,
    changes: new RosterChanges(node.deps, check as StartupCheck),
  };
}

async function outside(states?: ClusterStates, clusterId?: string) {
  const node = new ScriptedFleetNode(clusterId);
  if (states !== undefined) await node.addRosters(rosterOf(states));
  return changesOf(node);
}

async function inside(states?: ClusterStates, clusterId?: string) {
  return changesOf(await ScriptedFleetNode.inFleet(states, clusterId));
}

Deno.test("RosterChanges.found() logs its membership, claims every name, and then becomes a member", async () => {
  const { node, script, changes, entry } = await outside();
  for (const name of ["shop", "_walraft", "upload"]) node.create(name, { staged: name === "upload" });
  node.usedNames = ["deleted"];
  strictEqual(await changes.found(A, Infinity), 0);
  deepStrictEqual(script.take(/^(put c|place|confirm)/), [
    ...["put clusters/00000001", "place", "confirmTip"],
    ...["put claims/shop", "put claims/upload", "put claims/deleted"],
    ...["put clusters/00000002", "place"],
  ]);
  deepStrictEqual([entry(), await node.owners()], [{ ...clusterOf("a"), range: 3 }, ["a"]]);
  script.take();
  deepStrictEqual([await changes.found(A, Infinity), script.take()], [0, []]);
  await rejects(changes.found({ ...A, cluster: "b" }, Infinity), rejected(/to a fleet, as a/));
});

Deno.test("RosterChanges.found() resumes its claims, and starts again in a new term", async () => {
  const { node, script, changes, entry } = await inside({ a: "founding" });
  for (let at = 0; at < 205; at++) node.create(`name-${at}`);
  const foundSlowly = () => {
    script.before("put claims/", () => node.clock.advance(1_000));
    return changes.found(A, Infinity);
  };
  deepStrictEqual([await foundSlowly(), await foundSlowly(), entry()?.state], [105, 5, "founding"]);
  changes.onLeadershipLost();
  strictEqual(await foundSlowly(), 105);
  script.fail("put claims/name-7");
  await rejects(changes.found(A, Infinity), { code: "fleet_unavailable" });
  deepStrictEqual([await changes.found(A, Infinity), entry()?.state], [0, "member"]);
  strictEqual([...node.objects.objects.keys()].filter((name) => name.startsWith("claims/")).length, 205);
});

Deno.test("RosterChanges.found() rejects a used store and a cluster that is joining", async () => {
  const other = await outside({ a: "member" }, NEW_ID);
  await rejects(other.changes.found(A, Infinity), rejected(/already has a fleet/));
  strictEqual(other.logged(), undefined);
  const { node, changes, entry } = await outside();
  node.create("shop");
  await node.addOwners(["b"]);
  await rejects(changes.found(A, Infinity), rejected(/former fleet/));
  strictEqual(entry()?.state, "founding");
  await rejects((await inside({ a: "joining" })).changes.found(A, Infinity), rejected(/already belongs/));
});

Deno.test("RosterChanges enters a fleet only if every node has the store and it is write-once", async () => {
  for (const step of ["found", "join", "replace"] as const) {
    const { node, script, changes } = await outside();
    node.known.current.members.push({ id: 2 });
    script.fail("report 2");
    await rejects(changes[step](A, Infinity), rejected(/node 2 is down/));
    for (const store of [null, "other"]) {
      node.reports.set(2, { store, checked: null });
      await rejects(changes[step](A, Infinity), rejected(/node 2 has (no fleet store|other)/));
    }
    node.reports.set(2, { store: "memory", checked: null });
    node.objects.put = () => Promise.resolve(true);
    await rejects(changes[step](A, Infinity), rejected(/second write/));
  }
});

Deno.test("RosterChanges.join() takes a range above all others, and admit() requires it", async () => {
  const { node, script, changes, entry, logged } = await outside({ b: "member" });
  const clusters = [{ ...clusterOf("c", "left"), range: FIRST_RANGE }, clusterOf("b")];
  script.before("put clusters/", () => node.addRosters({ id: "fleet", revision: 2, clusters }));
  script.fail("place", "commit_unknown");
  await rejects(changes.admit(Infinity), rejected(/belongs to no fleet/));
  await rejects(changes.join(A, Infinity), { code: "commit_unknown" });
  node.publish();
  await rejects(changes.admit(Infinity), rejected(/join again/));
  for (let i = 0; i < 2; i++) await changes.join(A, Infinity);
  const range = FIRST_RANGE + 4e12;
  deepStrictEqual([entry(), node.lastIndex], [{ ...clusterOf("a", "joining"), range }, range]);
  strictEqual(node.events.length, 1);
  for (let i = 0; i < 2; i++) await changes.admit(Infinity);
  deepStrictEqual(logged()?.roster, {
    id: "fleet",
    revision: 4,
    clusters: [...clusters, { ...clusterOf("a"), range }],
  });
  await rejects(changes.join({ ...A, cluster: "d" }, Infinity), rejected(/to a fleet, as a/));
  await rejects((await inside({ a: "founding" })).changes.admit(Infinity), rejected(/join again/));
});

Deno.test("RosterChanges.join() adopts its own entry, and rejects any other use of its name or ID", async () => {
  const retried = await outside({ b: "member", a: "joining" });
  await retried.changes.join(A, Infinity);
  deepStrictEqual([retried.logged()?.roster.revision, retried.script.take(/put clusters/)], [1, []]);
  for (
    const [states, clusterId, message] of [
      [undefined, undefined, /has no fleet/],
      [{ a: "left" }, NEW_ID, /had cluster a/],
      [{ e: "left" }, NEW_ID, /had cluster e/],
      [{ b: "founding" }, undefined, /b has not claimed/],
    ] as const
  ) {
    const { script, changes } = await outside(states, clusterId);
    await rejects(changes.join(A, Infinity), rejected(message));
    deepStrictEqual(script.take(/put clusters|place/), []);
  }
  const { node, changes } = await outside({ b: "member" });
  node.shared.addRoster = () => Promise.resolve(false);
  await rejects(changes.join(A, Infinity), { code: "timeout" });
  node.lastIndex = 1e15 - 2;
  node.log({});
  await rejects(changes.join(A, Infinity), rejected(/in its lifetime/));
});

Deno.test("RosterChanges.join() requires an empty cluster before and after it changes the roster", async () => {
  const { node, script, changes, logged } = await outside({ b: "member" });
  node.create("_walraft");
  const database = node.create("shop");
  await rejects(changes.join(A, Infinity), rejected(/such as shop/));
  deepStrictEqual(script.take(), []);
  node.drop(database);
  script.before("put clusters/", () => node.create("late"));
  await rejects(changes.join(A, Infinity), rejected(/such as late/));
  strictEqual(logged(), undefined);
});

Deno.test("RosterChanges.leave() logs that it is leaving before it changes the roster", async () => {
  const { node, script, changes, entry, logged } = await inside();
  node.place(shop("away", 1, "b"));
  node.place({ ...shop("here", 1, "a"), name: "dropped" });
  script.fail("put clusters/");
  await rejects(changes.leave("a", Infinity), { code: "fleet_unavailable" });
  deepStrictEqual([logged()?.change, entry()?.state], ["leaving", "member"]);
  node.placements.suspension = SUSPENDED;
  script.fail("put clusters/");
  await rejects(changes.leave("a", Infinity), { message: /it failed/ });
  await node.addRosters(rosterOf({ a: "left", b: "member" }, 2));
  await changes.leave("a", Infinity);
  deepStrictEqual([entry()?.state, logged()?.change, script.take(/put/)], ["left", "leaving", []]);
  await changes.leave("a", Infinity);
  deepStrictEqual(script.take(), []);
  await rejects(changes.advertise(["http://new"], Infinity), rejected(/has left/));
});

Deno.test("RosterChanges.leave() requires an empty, serving cluster and another member", async () => {
  for (
    const [error, prepare] of [
      [rejected(/such as shop/), (node) => node.create("shop")],
      [rejected(/such as shop/), (node) => node.create("shop", { staged: true })],
      [rejected(/such as shop/), (node) => node.place(shop("lost", 1, "a"))],
      [rejected(/such as shop/), (node) => node.place(shop("arriving", 1, "b"))],
      [{ code: "timeout" }, (node) => node.log({}, false)],
      [{ code: "fleet_unavailable" }, (node) => node.placements.suspension = SUSPENDED],
    ] as [object, (node: ScriptedFleetNode) => unknown][]
  ) {
    const { node, script, changes } = await inside();
    prepare(node);
    await rejects(changes.leave("a", Infinity), error);
    deepStrictEqual(script.take(), []);
  }
  await rejects(
    (await inside({ a: "member", b: "joining" })).changes.leave("a", Infinity),
    rejected(/only member/),
  );
  const { node, changes, entry } = await inside({ a: "joining", b: "member" });
  node.placements.suspension = SUSPENDED;
  await changes.leave("a", Infinity);
  strictEqual(entry()?.state, "left");
});

Deno.test("RosterChanges.leave() removes another cluster only if it never finished joining", async () => {
  const { changes, logged } = await inside({ a: "member", b: "member", c: "joining" });
  await rejects(changes.leave("b", Infinity), rejected(/send the request to that cluster/));
  await rejects(changes.leave("d", Infinity), rejected(/no such cluster/));
  for (let i = 0; i < 2; i++) await changes.leave("c", Infinity);
  deepStrictEqual(logged(), { cluster: "a", roster: rosterOf({ a: "member", b: "member", c: "left" }, 2) });
});

Deno.test("RosterChanges.advertise() changes only the entry that still has this cluster's ID", async () => {
  const { changes, entry } = await inside();
  await changes.advertise(["http://new"], Infinity);
  deepStrictEqual([entry()?.urls, entry("b")?.urls], [["http://new"], ["http://b"]]);
  await rejects((await inside(undefined, NEW_ID)).changes.advertise([], Infinity), rejected(/has replaced/));
});

Deno.test("RosterChanges.refresh() logs only a newer roster, and none during a replacement", async () => {
  const { node, script, changes, logged } = await inside();
  await changes.refresh(Infinity);
  deepStrictEqual(script.take(/place|confirm/), ["confirmTip"]);
  await node.addRosters(rosterOf({ a: "member" }, 2));
  await changes.refresh(Infinity);
  node.log({ membership: { ...logged()!, change: "replacing" } });
  await node.addRosters(rosterOf({ a: "member" }, 3));
  await changes.refresh(Infinity);
  strictEqual(logged()?.roster.revision, 2);
});

Deno.test("RosterChanges.replace() gives a new cluster a new range, and reconciles it before it serves", async () => {
  const { node, script, changes, entry, logged } = await outside({ a: "member", b: "member" }, NEW_ID);
  const request = { cluster: "a", urls: ["http://e"] };
  await rejects(changes.replace(request, Infinity), { code: "not_leader" });
  deepStrictEqual(script.take(/place|put clusters|reconcile/), ["place", "put clusters/00000002"]);
  deepStrictEqual([logged()?.change, node.lastIndex], ["replacing", FIRST_RANGE]);
  await changes.replace(request, Infinity);
  await changes.replace(request, Infinity);
  deepStrictEqual(script.take(/place|put clusters|reconcile/), ["reconcile true", "place"]);
  deepStrictEqual(
    [logged()?.change, entry()],
    [undefined, {
      ...clusterOf("e"),
      name: "a",
      range: FIRST_RANGE,
    }],
  );
});

Deno.test("RosterChanges.replace() keeps the range and the databases of a recovered cluster", async () => {
  const { node, changes, entry } = await inside(undefined, RECOVERED_ID);
  node.create("shop");
  await rejects(changes.replace({ ...A, cluster: "b" }, Infinity), rejected(/to a fleet, as a/));
  await changes.replace(A, Infinity);
  deepStrictEqual(entry(), { ...clusterOf("a"), clusterId: RECOVERED_ID });
});

Deno.test("RosterChanges.replace() rejects a replacement that could give a database two owners", async () => {
  await rejects((await inside(undefined, NEW_ID)).changes.replace(A, Infinity), rejected(/itself replaced/));
  const { node, script, changes } = await outside({ a: "member", c: "left" }, NEW_ID);
  for (const cluster of ["c", "d"]) {
    await rejects(changes.replace({ ...A, cluster }, Infinity), rejected(/no such cluster/));
  }
  const database = node.create("shop");
  await rejects(changes.replace(A, Infinity), rejected(/such as shop/));
  node.drop(database);
  const clusters = [{ ...clusterOf("d"), name: "a" }];
  script.before("place", () => node.addRosters({ id: "fleet", revision: 2, clusters }));
  for (let i = 0; i < 2; i++) await rejects(changes.replace(A, Infinity), rejected(/meanwhile/));
});

Deno.test("RosterChanges waits for every request and every entry", async () => {
  const joining = () => inside({ a: "joining", b: "member" });
  for (
    const [start, work] of [
      [() => outside(), (changes) => changes.found(A, Infinity)],
      [() => outside({ b: "member" }), (changes) => changes.join(A, Infinity)],
      [joining, (changes) => changes.admit(Infinity)],
      [() => inside({ a: "member", b: "joining" }), (changes) => changes.leave("b", Infinity)],
      [() => inside(), (changes) => changes.leave("a", Infinity)],
      [() => inside(), (changes) => changes.refresh(Infinity)],
      [() => inside(undefined, RECOVERED_ID), (changes) => changes.replace(A, Infinity)],
    ] as [typeof joining, (changes: RosterChanges) => Promise<unknown>][]
  ) await assertNeedsEveryCall(start, ({ changes }) => work(changes), /^remove probes/);
});

Deno.test("RosterChanges neither joins nor leaves with an incomplete store, and joins with no member's archive", async () => {
  const joining = await outside({ b: "member", c: "left" });
  const leaving = await inside();
  for (const { node } of [joining, leaving]) node.completeness.loss = "it is old";
  await rejects(leaving.changes.leave("a", Infinity), { code: "fleet_unavailable" });
  const { node, changes, entry } = joining;
  await rejects(changes.join(A, Infinity), { code: "fleet_unavailable" });
  delete node.completeness.loss;
  node.archive.otherOwner = () => Promise.resolve(clusterOf("b").clusterId);
  await rejects(changes.join(A, Infinity), rejected(/archive of cluster b/));
  node.archive.otherOwner = () => Promise.resolve(clusterOf("c").clusterId);
  await changes.join(A, Infinity);
  strictEqual(entry()?.state, "joining");
});

Deno.test("RosterChanges.setRestoring() needs a quorum even if nothing changes", async () => {
  const { script, changes, logged } = await inside();
  for (const isRestoring of [true, false]) {
    await changes.setRestoring(isRestoring, Infinity);
    strictEqual(logged()?.isRestoring ?? false, isRestoring);
    script.fail("confirmTip", "not_leader");
    await rejects(changes.setRestoring(isRestoring, Infinity), { code: "not_leader" });
  }
});
