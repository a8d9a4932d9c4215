import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { assertNeedsEveryCall, idle, pass, watch } from "../../../tests/support/call_script.ts";
import {
  ARRIVAL,
  RECOVERED_ID,
  rosterOf,
  ScriptedFleetNode,
  shop,
} from "../../../tests/support/scripted_fleet_node.ts";
import { LIMITS } from "../../base/limits.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import type { FleetStep, FleetSteps } from "../../service/fleet.ts";
import { fleetHandlers } from "./fleet_handlers.ts";
import { GroupFleet } from "./group_fleet.ts";

const PEER = { id: 2 };
const OPEN = { move: "asked", name: "shop", to: "b" };
const STAGE = { move: "m", name: "blog", from: "b", to: "a", fleet: "fleet", size: 512, archived: false };

function fleetOf(node: ScriptedFleetNode, options = {}) {
  const fleet = new GroupFleet({ store: node.objects, rollCallMs: 60_000, ...options }, node.deps);
  const tick = async (...delaysMs: number[]) => {
    for (const delayMs of delaysMs) {
      node.clock.advance(delayMs);
      fleet.tick();
      await idle();
    }
  };
  const step = <S extends FleetStep>(name: S, request: FleetSteps[S]["request"], withinMs = 0) =>
    fleet.step(name, request, node.clock.nowMs() + withinMs);
  return { node, script: node.script, fleet, tick, step };
}

/** Returns a leader that has passed its check and its roll call. */
async function start() {
  const started = fleetOf(await ScriptedFleetNode.inFleet());
  await started.tick(0, 0, 60_000);
  started.script.take();
  return started;
}

function handlersOf({ deps }: ScriptedFleetNode, fleet?: GroupFleet) {
  return fleetHandlers(fleet, deps);
}

Deno.test("GroupFleet serves, changes and vouches for nothing before its check", async () => {
  const { node, script, fleet, tick, step } = fleetOf(await ScriptedFleetNode.inFleet());
  strictEqual(node.fence.claims, fleet.owners);
  strictEqual(node.placements.rejection("shop")?.code, "fleet_unavailable");
  script.fail("get");
  await tick(0);
  match(fleet.problem!, /just started.*it failed.*--fleet-skip-check/);
  await rejects(step("survey", {}), { code: "fleet_unavailable", message: /it failed/ });
  deepStrictEqual([fleet.report(), script.take(/leaders/)], [{ store: "memory", checked: null }, []]);
  await tick(250);
  node.log({}, false);
  deepStrictEqual(
    [node.placements.rejection("shop"), fleet.report().checked],
    [undefined, {
      index: 1,
      hash: 101,
    }],
  );
  strictEqual((await step("survey", {})).clusters.length, 3);
  node.known.isSpare = true;
  node.driver.role = "follower";
  script.take();
  await tick(60_000);
  await rejects(step("survey", {}), { code: "not_leader" });
  deepStrictEqual([fleet.report().checked, script.take()], [null, []]);
});

Deno.test("GroupFleet with skipsCheck serves a recovered cluster until the store responds", async () => {
  const node = await ScriptedFleetNode.inFleet(undefined, RECOVERED_ID);
  const { fleet, tick, step } = fleetOf(node, { skipsCheck: true });
  deepStrictEqual([fleet.isChecked, fleet.problem, fleet.report().checked], [true, undefined, null]);
  await rejects(step("survey", {}), { code: "fleet_unavailable" });
  await tick(0);
  match(fleet.problem!, /was recovered/);
});

Deno.test("GroupFleet serves only while the roster lists this cluster as an active one", () => {
  for (
    const [state, change, clusterId, problem] of [
      ["founding", undefined, undefined, /^none/],
      ["left", undefined, undefined, /has left/],
      ["joining", undefined, undefined, /not finished joining/],
      ["member", "leaving", undefined, /is leaving/],
      ["member", "replacing", undefined, /is unfinished/],
      ["member", undefined, "e".repeat(32), /has replaced this one/],
    ] as const
  ) {
    const { node, fleet } = fleetOf(new ScriptedFleetNode(clusterId), { skipsCheck: true });
    strictEqual(fleet.problem, undefined);
    node.log({ membership: { cluster: "a", roster: rosterOf({ a: state }), change } }, false);
    match(fleet.problem ?? "none", problem);
    strictEqual(fleet.view(), undefined);
    node.publish();
    const view = {
      id: "fleet",
      cluster: "a",
      clusters: rosterOf({ a: state }).clusters,
      problem: fleet.problem,
    };
    deepStrictEqual(fleet.view(), view);
    node.place(shop("lost", 1, "a"));
    deepStrictEqual(fleet.view(), { ...view, hasLost: true });
  }
});

Deno.test("GroupFleet needs a roll call in each term for the steps that a copy must not run", async () => {
  const { node, script, fleet, step } = await start();
  const database = node.filled("shop");
  await step("round", { ...await step("open", OPEN), round: 1 });
  await step("stage", STAGE);
  node.placements.unappendedIndex = 9;
  fleet.onLeadershipLost();
  deepStrictEqual([fleet.unfinished(), database.viewCount, node.placements.unappendedIndex], [[], 0, 0]);
  for (const name of ["open", "seal", "stage", "arrive", "advertise", "leave"] as const) {
    await rejects(step(name, {} as never), { code: "timeout" }, name);
  }
  script.take();
  deepStrictEqual([await step("refresh", {}), script.take()[0]], [{}, "confirmTip"]);
  const outside = fleetOf(new ScriptedFleetNode());
  await outside.tick(0, 0);
  await rejects(outside.step("leave", { cluster: "a" }), { message: /belongs to no fleet/ });
  deepStrictEqual(outside.script.take(/leaders/), []);
});

Deno.test("GroupFleet.step() ends at its deadline only if the store is late", async () => {
  const { node, script, step } = await start();
  await step("survey", {}, 100);
  strictEqual(node.clock.timerCount, 0);
  for (const [call, state] of [["confirmTip", "pending"], ["get", "fleet_unavailable"]] as const) {
    const release = script.hold(call);
    const settling = watch(step("refresh", {}, 100));
    await pass(node.clock, 99);
    strictEqual(await settling(), "pending");
    await pass(node.clock, 1);
    strictEqual(await settling(), state);
    release();
  }
});

Deno.test("GroupFleet digests the source's round and the target's copy, within their bounds", async () => {
  const { node, step } = await start();
  const database = node.filled("shop", 17, 65_536);
  const { move } = await step("open", OPEN);
  const digest = async (move: string, first: number, count: number, chunks = 0) =>
    (await step("digest", { move, first, count, chunks })).digest;
  await rejects(digest(move, 1, 0), { code: "bad_request" });
  const { first } = await step("round", { move, round: 1 });
  node.write(database, { 1: 9, 18: 9 }, 18);
  strictEqual(await digest(move, 1, 16), first?.digest);
  strictEqual(await digest(move, 17, 1), (await step("read", { move, round: 1, chunk: 1 })).digest);
  for (const at of [1, 17]) await rejects(digest(move, at, at === 1 ? 17 : 2), { code: "bad_request" });
  database.expireBefore(Infinity);
  await rejects(digest(move, 1, 1), { code: "view_expired" });
  await step("stage", STAGE);
  const pages = new Uint8Array(512).fill(7);
  await step("store", { move: "m", sequence: 0, numbers: [1], pages, count: 1, digest: hexDigestOf(pages) });
  deepStrictEqual([await digest("m", 1, 1, 1), node.store.staged()[0]?.viewCount], [hexDigestOf(pages), 0]);
  await rejects(digest("m", 1, 1, 2), { code: "transaction_conflict" });
  const arrived = await step("arrive", { move: "m", name: "blog", epoch: 3, count: 1, chunks: 1 });
  deepStrictEqual(
    [arrived, await step("archive", { name: "blog" })],
    [{ state: "here", epoch: 3 }, { done: true }],
  );
});

Deno.test("GroupFleet lists unfinished moves until they are closed or idle", async () => {
  const { node, script, fleet, tick, step } = await start();
  for (const name of ["shop", "old"]) node.create(name);
  const { move } = await step("open", OPEN);
  await step("stage", STAGE);
  node.place({ ...shop("away", 1, "b"), name: "old" });
  node.place({ ...shop("here", 1, "a"), name: "kept" });
  node.place({ ...shop("lost", 1, "a", { arrival: ARRIVAL }), name: "gone" });
  script.take();
  deepStrictEqual(
    [(await step("unfinished", {})).moves, script.take()],
    [
      [
        { name: "old", state: "unreleased", cluster: "b", epoch: 1 },
        { name: "shop", state: "sending", cluster: "b" },
        { name: "blog", state: "receiving", cluster: "b" },
        { name: "gone", state: "lost", cluster: "b" },
      ],
      ["confirmTip"],
    ],
  );
  await step("release", { name: "old", epoch: 1 });
  for (const each of [move, "m"]) await step("close", { move: each });
  strictEqual(fleet.unfinished().length, 1);
  await step("open", OPEN);
  await step("stage", STAGE);
  await tick(LIMITS.moveIdleMsMax + 1);
  strictEqual(fleet.unfinished().length, 1);
  deepStrictEqual(await step("settle", { name: "shop", abort: true }), { state: "here", epoch: 0 });
  node.place(shop("sealed", 1, "b"));
  deepStrictEqual(fleet.unfinished().at(-1), { name: "shop", state: "sealed", cluster: "b" });
  deepStrictEqual(await step("settle", { name: "shop", abort: false }), { state: "sealed", epoch: 1 });
  deepStrictEqual(await step("settle", { name: "shop", abort: true }), { state: "here", epoch: 1 });
});

Deno.test("GroupFleet polls for the outcome of a seal, and aborts an abandoned one", async () => {
  const { node, script, tick } = await start();
  node.place(shop("sealed", 1, "b"));
  await tick(0, 249);
  deepStrictEqual(script.take(/moves/), []);
  await tick(1, 249);
  deepStrictEqual(script.take(/moves/), ["get moves/shop/00000001"]);
  const release = script.hold("get moves/");
  await tick(1, 250);
  release();
  await idle();
  strictEqual(script.take(/moves/).length, 1);
  await tick(LIMITS.moveAbandonedMs - 1_000);
  strictEqual(node.shop?.state, "sealed");
  await tick(250);
  strictEqual(node.shop?.state, "here");
  script.take();
  node.place(shop("sealed", 2, "b"), false);
  node.place(shop("here", 2, "a"), false);
  await tick(250, 250);
  deepStrictEqual(script.take(), []);
});

Deno.test("GroupFleet keeps the seal of an active mover until the time limit", async () => {
  const { node, tick, step } = await start();
  node.filled("shop");
  const seal = { ...await step("open", OPEN), round: 1 };
  await step("seal", seal);
  await tick(0);
  for (let ms = 0; ms < LIMITS.moveSealedMsMax; ms += 1_000) {
    strictEqual(node.shop?.state, "sealed");
    await step("seal", seal);
    await tick(1_000);
  }
  strictEqual(node.shop?.state, "here");
});

Deno.test("GroupFleet reads the roster every ten seconds, and reports a failing store", async () => {
  const { node, script, fleet, tick } = await start();
  await node.addRosters(rosterOf({ a: "member" }, 2));
  await tick(9_999);
  deepStrictEqual(script.take(), []);
  script.fail("confirmTip", "timeout");
  await tick(1);
  strictEqual(fleet.storeProblem, undefined);
  for (const clear of [() => fleet.onLeadershipLost(), () => tick(10_000)]) {
    script.fail("get clusters/");
    await tick(10_000);
    match(String(fleet.storeProblem), /it failed/);
    await clear();
    strictEqual(fleet.storeProblem, undefined);
  }
  strictEqual(node.placements.membership()?.roster.revision, 2);
  const release = script.hold("get clusters/");
  await tick(10_000, 10_000);
  script.take();
  release();
  await idle();
  deepStrictEqual(script.take(/confirmTip/), ["confirmTip"]);
});

Deno.test("fleetHandlers() responds without --fleet, and reads only with a quorum", async () => {
  const node = new ScriptedFleetNode();
  const handlers = handlersOf(node);
  deepStrictEqual(await handlers.fleet_report({}, 9, PEER), { store: null, checked: null });
  await rejects(handlers.fleet_step({ step: "survey", request: {} }, 9, PEER), { code: "fleet_refused" });
  strictEqual(await handlers.fleet_view({}, 9, PEER), null);
  deepStrictEqual(await handlers.fleet_locate({ name: "shop" }, 9, PEER), { state: "here" });
  for (const name of ["d", "c", "e"]) node.place({ ...shop("away", 1, "b"), name });
  node.place({ ...shop("here", 1, "a"), name: "a" });
  node.place({ ...shop("here", 1, "a", { arrival: ARRIVAL }), name: "b" }, false);
  deepStrictEqual(await handlers.fleet_moved({ limit: 2 }, 9, PEER), ["b", "c"]);
  deepStrictEqual(await handlers.fleet_moved({ after: "c" }, 9, PEER), ["d", "e"]);
  deepStrictEqual(node.script.take(), Array(4).fill("confirmTip"));
});

Deno.test("fleet_locate waits for a seal, and reconciles a name that this cluster lacks", async () => {
  const { node, script, fleet } = await start();
  const handlers = handlersOf(node, fleet);
  await node.addOwners(["b", { cluster: "a", arrival: ARRIVAL }]);
  node.placements.sealing.add("shop");
  const location = handlers.fleet_locate({ name: "shop" }, 100, PEER);
  await pass(node.clock, 10);
  deepStrictEqual(script.take(), []);
  node.placements.sealing.clear();
  await pass(node.clock, 10);
  deepStrictEqual(await location, { state: "lost", arrival: ARRIVAL });
  script.take();
  await handlers.fleet_locate({ name: "shop" }, 100, PEER);
  deepStrictEqual(script.take(), ["confirmTip", "catchUp"]);
  deepStrictEqual(await handlers.fleet_step({ step: "unfinished", request: {} }, 9, PEER), {
    moves: fleet.unfinished(),
  });
  deepStrictEqual(
    [await handlers.fleet_view({}, 9, PEER), await handlers.fleet_report({}, 9, PEER)],
    [fleet.view(), fleet.report()],
  );
});

Deno.test("GroupFleet claims the founder's names again after it loses the leadership", async () => {
  const { node, script, fleet, tick, step } = fleetOf(await ScriptedFleetNode.inFleet({ a: "founding" }));
  await tick(0);
  for (let at = 0; at < 101; at++) node.create(`name-${at}`);
  for (let term = 1; term <= 2; term++) {
    script.before("put claims/", () => node.clock.stall(1_000));
    deepStrictEqual(await step("found", { cluster: "a", urls: [] }), { left: 1 });
    fleet.onLeadershipLost();
  }
});

Deno.test("GroupFleet waits for every call that a move needs", async () => {
  const withShop = () => start().then((started) => (started.node.filled("shop"), started));
  await assertNeedsEveryCall(withShop, async ({ node, fleet, step }) => {
    const handlers = handlersOf(node, fleet);
    await step("seal", { ...await step("open", OPEN), round: 1 });
    await step("settle", { name: "shop", abort: true });
    await step("release", { name: "shop", epoch: 1 });
    await step("unfinished", {});
    await fleet.owners.claim("new", Infinity);
    await handlers.fleet_locate({ name: "other" }, 9, PEER);
    await step("stage", STAGE);
    await step("arrive", { move: "m", name: "blog", epoch: 1, count: 0, chunks: 0 });
  }, /^closeWriter/);
});

Deno.test("GroupFleet writes an attempt's settings in order, and never for a session that was rebuilt", async () => {
  const { script, step } = await start();
  const { receipt } = await step("stage", STAGE);
  const write = (sequence: number, sql: string) =>
    step("settings", { move: "m", receipt: receipt!, sequence, statements: [{ sql, parameters: [] }] });
  const conflict = { code: "transaction_conflict" };
  await rejects(write(1, "early"), conflict);
  for (const [sequence, sql] of [[0, "first"], [1, "second"], [0, "first"]] as const) {
    await write(sequence, sql);
  }
  const release = script.hold("changeSettings");
  const slow = write(2, "slow");
  await idle();
  const rival = watch(step("stage", { ...STAGE, move: "rival" }));
  strictEqual(await rival(), "pending");
  release();
  await slow;
  strictEqual(await rival(), "done");
  await step("stage", STAGE);
  await rejects(write(0, "first"), conflict);
  await rejects(
    step("arrive", { move: "m", receipt, name: "blog", epoch: 1, count: 0, chunks: 0 }),
    conflict,
  );
  deepStrictEqual(script.take(/changeSettings/).map((call) => call.split(" ")[1]), [
    "first",
    "second",
    "slow",
  ]);
});

Deno.test("GroupFleet seals no database whose owner record names another cluster", async () => {
  const { node, step } = await start();
  node.filled("shop");
  await node.addOwners(["b"]);
  await rejects(step("seal", { ...await step("open", OPEN), round: 1 }), {
    message: /record of database shop/,
  });
  await idle();
  deepStrictEqual([node.shop, (await node.shared.openAlarms()).length], [undefined, 1]);
});

Deno.test("GroupFleet accepts no repair that has ended, or that has missed an arrival", async () => {
  const { node, step } = await start();
  const [repair, refused] = [{ repair: "r" }, { code: "fleet_refused" }];
  await step("begin_repair", repair);
  await step("inventory", repair);
  node.place(shop("arriving", 1, "b"));
  await rejects(step("accept_repair", repair), refused);
  await step("conclude", { ...repair, name: "shop", epoch: 1, cluster: "b" });
  await step("accept_repair", repair);
  await step("end_repair", repair);
  await step("begin_repair", repair);
  await rejects(step("accept_repair", repair), refused);
});

Deno.test("GroupFleet rebuilds a lost arrival, so that old disks do not take the database for a free name", async () => {
  const { node, step } = await start();
  node.create("shop");
  node.place(shop("here", 2, "a", { arrival: ARRIVAL }));
  // Only the record of an aborted move has survived.
  await node.shared.decide("shop", 2, { cluster: "a" });
  await step("begin_repair", { repair: "r" });
  await step("rebuild", { repair: "r", names: [{ name: "shop", epoch: 0 }] });
  const old = await start();
  await old.node.addOwners(
    (await node.shared.recordsFrom("shop", 0)).map(({ epoch: _, ...record }) => record),
  );
  await old.fleet.owners.catchUp("shop", Infinity);
  strictEqual(old.node.shop?.state, "lost");
});

Deno.test("GroupFleet forgets its attempts and claims with the leadership, so only an arrival accepts a ping", async () => {
  const { node, fleet, step } = await start();
  const ping = () => step("ping", { move: "m", name: "blog" });
  await step("stage", STAGE);
  await fleet.owners.claim("shop", Infinity);
  await ping();
  fleet.onLeadershipLost();
  strictEqual(fleet.owners.needsClaim("shop"), true);
  await rejects(ping(), { code: "transaction_conflict" });
  node.place(shop("arriving", 1, "b", { name: "blog" }));
  await ping();
});
