import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { watch } from "../../../tests/support/call_script.ts";
import { ARRIVAL, rosterOf, ScriptedFleetNode } from "../../../tests/support/scripted_fleet_node.ts";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { decodeCheckedJson, encodeCheckedJson } from "../../codec/checked_json.ts";

const UNAVAILABLE = { code: "fleet_unavailable" };
const NOTE = { kind: "call", leader: "x", address: "a:1" } as const;

Deno.test("FleetStore writes the documented objects once", async () => {
  const { shared, objects } = new ScriptedFleetNode();
  const record = { cluster: "a", arrival: ARRIVAL };
  deepStrictEqual(await shared.decide("MyShop", 12, record), { ...record, epoch: 12, isNew: true });
  deepStrictEqual(await shared.decide("MyShop", 12, { cluster: "b" }), { ...record, epoch: 12 });
  await shared.decide("MyShop", 0, { cluster: "b" });
  await shared.announce("MyShop", 13);
  await shared.addLeaderNote("id", 0, NOTE);
  await shared.addLeaderNote("id", 0, { ...NOTE, leader: "y" });
  deepStrictEqual(
    [await shared.addRoster(rosterOf({})), await shared.addRoster(rosterOf({}))],
    [true, false],
  );
  deepStrictEqual([...objects.objects].map(([name, { bytes }]) => [name, decodeCheckedJson(bytes)]), [
    ["moves/!my!shop/00000012", { version: 1, ...record }],
    ["claims/!my!shop", { version: 1, cluster: "b" }],
    ["moves/!my!shop/00000013.intent", { version: 1 }],
    ["leaders/id/00000000", { version: 1, ...NOTE }],
    ["clusters/00000001", { version: 1, ...rosterOf({}) }],
  ]);
  deepStrictEqual([await shared.leaderNoteCount("id"), await shared.leaderNoteCount("i")], [1, 0]);
  deepStrictEqual([await shared.leaderNote("id", 0), await shared.leaderNote("id", 1)], [NOTE, undefined]);
});

Deno.test("FleetStore.roster() returns the newest revision, and rejects a store without the known one", async () => {
  const { shared } = new ScriptedFleetNode();
  const rosters = [
    rosterOf({ a: "member" }),
    ...[2, 3].map((at) => rosterOf({ a: "left", b: "member" }, at)),
  ];
  strictEqual(await shared.roster(), undefined);
  await rejects(shared.roster(rosters[0]), UNAVAILABLE);
  for (const roster of rosters) await shared.addRoster(roster);
  for (const known of [undefined, ...rosters]) deepStrictEqual(await shared.roster(known), rosters[2]);
  await rejects(shared.roster({ ...rosters[0]!, id: "other" }), UNAVAILABLE);
  await rejects(shared.roster(rosterOf({}, 4)), UNAVAILABLE);
  for (const [at, wanted] of ["a", "b"].entries()) {
    deepStrictEqual(await shared.firstRosterWith(({ name }) => name === wanted), rosters[at]);
  }
  strictEqual(await shared.firstRosterWith(() => false), undefined);
});

Deno.test("FleetStore.movedNames() gives each name's highest epoch and its open intent", async () => {
  const { shared, objects } = new ScriptedFleetNode();
  deepStrictEqual(await Array.fromAsync(shared.movedNames()), []);
  const names = "!a!b/1 !a!b/1.intent !a!b/2 !a!b/2.intent b/1.intent c/1 c/2.intent c/3.tmp d/1 d/x";
  for (const name of names.split(" ")) objects.set(`moves/${name.replace("/", "/0000000")}`);
  deepStrictEqual(await Array.fromAsync(shared.movedNames()), [
    { name: "AB", epoch: 2, hasIntent: false },
    { name: "b", epoch: 0, hasIntent: true },
    { name: "c", epoch: 1, hasIntent: true },
    { name: "d", epoch: 1, hasIntent: false },
  ]);
});

Deno.test("FleetStore never mistakes a failure or an unreadable object for a missing one", async () => {
  const { shared, objects, script } = new ScriptedFleetNode();
  for (
    const [request, call] of [
      ["get", () => shared.record("shop", 0)],
      ["put", () => shared.announce("shop", 1)],
      ["put", () => shared.addLeaderNote("id", 0, NOTE)],
      ["list", () => shared.leaderNoteCount("id")],
      ["list", () => shared.movedNames().next()],
    ] as const
  ) {
    script.fail(request);
    await rejects(call(), UNAVAILABLE);
  }
  objects.set("claims/shop", encodeCheckedJson({ version: 2, cluster: "a" }));
  await rejects(shared.record("shop", 0), { ...UNAVAILABLE, message: /version 2/ });
  objects.set("claims/shop", { version: 1, cluster: "a" });
  await rejects(shared.record("shop", 0), UNAVAILABLE);
  script.before("get", () => objects.objects.clear());
  await rejects(shared.decide("shop", 0, { cluster: "a" }), { message: /neither written nor read/ });
});

Deno.test("FleetStore.lateness() blames the store only while a request is in flight", async () => {
  const { shared, script } = new ScriptedFleetNode();
  for (const request of ["get", "put"]) {
    const release = script.hold(request);
    const state = watch(request === "get" ? shared.record("shop", 0) : shared.announce("shop", 1));
    deepStrictEqual([await state(), shared.lateness()?.code], ["pending", "fleet_unavailable"]);
    release();
    deepStrictEqual([await state(), shared.lateness()], ["done", undefined]);
  }
});

Deno.test("FleetStore.requireWriteOnce() rejects a store that fails the probe", async () => {
  const { shared, objects, script } = new ScriptedFleetNode();
  const probe = () => shared.requireWriteOnce(new SeededRandom(1));
  await probe();
  script.fail("put");
  await rejects(probe(), UNAVAILABLE);
  objects.put = () => Promise.resolve(true);
  await rejects(probe(), { code: "fleet_refused" });
});

Deno.test("FleetStore.leaderNoteCount() skips the numbers of lost notes", async () => {
  const { shared } = new ScriptedFleetNode();
  await shared.addLeaderNote("id", 4, NOTE);
  strictEqual(await shared.leaderNoteCount("id"), 5);
});
