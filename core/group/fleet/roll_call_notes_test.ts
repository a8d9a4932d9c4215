import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { idle, pass, watch } from "../../../tests/support/call_script.ts";
import { ScriptedFleetNode } from "../../../tests/support/scripted_fleet_node.ts";
import { RollCall } from "./roll_call.ts";

const WAIT_MS = 300;

function start() {
  const node = new ScriptedFleetNode();
  const { clock, shared, script, deps: { clusterId } } = node;
  const rollCall = new RollCall(node.deps, WAIT_MS);
  const alone = (withinMs = 0) => watch(rollCall.requireAlone("move", clock.nowMs() + withinMs));
  /** Ticks after each of these delays. */
  const tick = async (...delaysMs: number[]) => {
    for (const delayMs of delaysMs) {
      clock.advance(delayMs);
      rollCall.tick();
      await idle();
    }
  };
  const addNote = async (kind: "call" | "reply") =>
    shared.addLeaderNote(clusterId, await shared.leaderNoteCount(clusterId), {
      kind,
      leader: "x",
      address: "x:1",
    });
  const notes = async () => {
    const length = await shared.leaderNoteCount(clusterId);
    const all = await Promise.all(Array.from({ length }, (_, at) => shared.leaderNote(clusterId, at)));
    return all.map((note) => `${note?.kind} ${note?.address}`);
  };
  return { node, script, rollCall, alone, tick, addNote, notes };
}

Deno.test("RollCall passes once a read shows that its call has been the last note for the full wait", async () => {
  const { node, alone, tick, addNote, notes } = start();
  await addNote("call");
  await tick(0, 100, 199);
  strictEqual(await alone()(), "timeout");
  const waiting = alone(1_000);
  await tick(100);
  await pass(node.clock, 20);
  deepStrictEqual([await waiting(), await notes()], ["done", ["call x:1", "call a:1"]]);
  node.clock.advance(WAIT_MS - 21);
  strictEqual(await alone()(), "done");
  node.clock.advance(1);
  strictEqual(await alone()(), "timeout");
});

Deno.test("RollCall reads three times per wait, one read at a time, and distrusts a slow read", async () => {
  const { script, alone, tick } = start();
  await tick(0);
  script.take();
  await tick(99);
  deepStrictEqual(script.take(), []);
  const release = script.hold("get");
  await tick(1, WAIT_MS);
  deepStrictEqual([script.take().length, await alone()()], [1, "fleet_unavailable"]);
  release();
  await idle();
  strictEqual(await alone()(), "timeout");
  await tick(0);
  strictEqual(await alone()(), "done");
});

Deno.test("RollCall reports a later note, replies only to a call, and calls again after the wait", async () => {
  for (const kind of ["call", "reply"] as const) {
    const { node, rollCall, alone, tick, addNote, notes } = start();
    await tick(0, WAIT_MS);
    strictEqual(await alone()(), "done");
    await addNote(kind);
    await tick(100, WAIT_MS - 1);
    await rejects(rollCall.requireAlone("move", Infinity), {
      code: "fleet_refused",
      message: /advertises x:1/,
    });
    const written = ["call a:1", `${kind} x:1`, ...kind === "call" ? ["reply a:1"] : []];
    deepStrictEqual(await notes(), written);
    deepStrictEqual(node.events, kind === "call" ? [] : [{ name: "fleet_copy_running", address: "x:1" }]);
    await tick(100);
    strictEqual(await alone()(), "timeout");
    await tick(100, WAIT_MS);
    deepStrictEqual([await alone()(), await notes()], ["done", [...written, "call a:1"]]);
  }
});

Deno.test("RollCall calls again if another leader takes its number", async () => {
  const { script, tick, addNote, notes } = start();
  script.before("put", () => addNote("call"));
  await tick(0, 100, 100);
  deepStrictEqual(await notes(), ["call x:1", "call a:1"]);
});

Deno.test("RollCall neither writes nor accuses without a quorum in its own term", async () => {
  for (const change of [{ term: 2 }, { role: "follower" }, undefined]) {
    const { node, script, alone, tick, addNote, notes } = start();
    await tick(0);
    await addNote("call");
    if (change === undefined) { for (let i = 0; i < 2; i++) script.fail("catchUp", "not_leader"); }
    else script.before("catchUp", () => Object.assign(node.driver, change));
    await tick(100);
    deepStrictEqual([await alone()(), await notes()], ["not_leader", ["call a:1", "call x:1"]]);
  }
  const { node, alone } = start();
  node.driver.term++;
  strictEqual(await alone()(), "not_leader");
});

Deno.test("RollCall reports a store failure during the wait, but not an earlier one", async () => {
  const { node, script, alone, tick } = start();
  script.fail("list");
  await tick(0);
  const waiting = alone(1_000);
  strictEqual(await waiting(), "pending");
  script.fail("list");
  await tick(100);
  await pass(node.clock, 20);
  strictEqual(await waiting(), "fleet_unavailable");
});

Deno.test("RollCall calls again a full wait after the other leader's latest note", async () => {
  const { node, alone, tick, addNote } = start();
  await tick(0);
  for (let i = 0; i < 2; i++) {
    await addNote("reply");
    await tick(100);
  }
  node.clock.advance(WAIT_MS - 1);
  strictEqual(await alone()(), "fleet_refused");
  node.clock.advance(1);
  strictEqual(await alone()(), "timeout");
});

Deno.test("a restarted RollCall does not take a late note of its predecessor for a copy's", async () => {
  const { node, script, rollCall, tick, notes } = start();
  const release = script.hold("get");
  await tick(0);
  const next = rollCall.restarted();
  const tickNext = async (delayMs: number) => {
    node.clock.advance(delayMs);
    next.tick();
    await idle();
  };
  await tickNext(0);
  release();
  await idle();
  await tickNext(WAIT_MS);
  const alone = watch(next.requireAlone("move", node.clock.nowMs()));
  deepStrictEqual([await alone(), await notes()], ["done", ["call a:1"]]);
});
