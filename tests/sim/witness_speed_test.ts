/** Checks when a client uses a witness, and what a bad one costs. All times are simulated. */
import { deepStrictEqual, equal, ok, rejects } from "node:assert/strict";
import { EntryKind } from "../../net/common/call_messages.ts";
import { EntryLog } from "../support/memory_sockets.ts";
import type { SocketClient } from "./socket_client.ts";
import { DATABASE, DISTANT_MS, WitnessScene } from "./witness_scene.ts";

/** Reads one at a time, and returns each read's duration. */
async function durationsOf(scene: WitnessScene, reader: SocketClient, count: number): Promise<number[]> {
  const durations = [];
  while (durations.length < count) {
    const startMs = scene.cluster.clock.nowMs();
    await scene.finish(scene.ping(reader));
    durations.push(scene.cluster.clock.nowMs() - startMs);
  }
  return durations;
}

/** Returns a function that counts the entries of a kind that the client has sent since this call. */
function countEntries(reader: SocketClient): (kind: keyof typeof EntryKind, slot?: number) => number {
  const logs = new Map<number, EntryLog>();
  reader.onWrite = (slot, bytes) => logs.getOrInsert(slot, new EntryLog(true)).push(bytes);
  return (kind, slot) =>
    [...logs].flatMap(([to, log]) => to === (slot ?? to) ? log.entries : []).filter(([each]) =>
      each === EntryKind[kind]
    ).length;
}

/** Returns the time of a read with a round, after making a round take 20 ms more. */
async function slowDownRounds(scene: WitnessScene): Promise<number> {
  for (const { memberId } of scene.followers) {
    scene.cluster.network.link(memberId, scene.leader.memberId).delayMs = 20;
  }
  const older = scene.connect();
  older.link(scene.leader).hasWitnesses = false;
  return Math.max(...(await durationsOf(scene, older, 20)).slice(10));
}

Deno.test("a client uses the quickest witness, and concurrent reads share a question", () =>
  WitnessScene.play(async (scene) => {
    const roundMs = await slowDownRounds(scene);
    const [reader, [slower, quickest]] = [scene.connect(), scene.followers];
    reader.link(slower).delayMs = 10;
    await durationsOf(scene, reader, 40);
    const count = countEntries(reader);
    ok(Math.max(...await durationsOf(scene, reader, 100)) <= roundMs - 15);
    deepStrictEqual([count("witnessedQuery"), count("query")], [100, 0]);
    equal(count("term", slower.slot), count("witnesses"));
    ok(count("witnesses") < 10, "a steady client rarely needs a round");
    const before = count("term", quickest.slot) - count("witnesses");
    await scene.finish(Promise.all(Array.from({ length: 10 }, () => scene.ping(reader))));
    equal(count("term", quickest.slot) - count("witnesses"), before + 1);
    await scene.finish(reader.client.database(DATABASE).query("SELECT 1", [], { level: "stale" }));
    equal(count("witnessedQuery"), 110);
  }));

Deno.test("a client never waits for a distant witness", () =>
  WitnessScene.play(async (scene) => {
    const reader = scene.connect();
    for (const follower of scene.followers) reader.link(follower).delayMs = DISTANT_MS;
    const count = countEntries(reader);
    await durationsOf(scene, reader, 300);
    equal(count("witnessedQuery"), 0);
    ok(count("witnesses") < 15, "the surveys become rare");
  }));

const TROUBLES = {
  // The witness then misses no deadline, but takes longer than a round.
  "slower than a round": { delayMs: 20, slowCountMax: 25 },
  distant: { delayMs: DISTANT_MS, slowCountMax: 1 },
  frozen: { delayMs: Infinity, slowCountMax: 1 },
};

for (const [name, { delayMs, slowCountMax }] of Object.entries(TROUBLES)) {
  Deno.test(`a witness that becomes ${name} delays few reads, and the client returns to it later`, () =>
    WitnessScene.play(async (scene) => {
      const roundMs = await slowDownRounds(scene);
      const reader = await scene.withWitness();
      const [witness, other] = scene.followers;
      reader.link(other).isHeld = true;
      Object.assign(reader.link(witness), delayMs === Infinity ? { isHeld: true } : { delayMs });
      const slow = (await durationsOf(scene, reader, 100)).filter((ms) => ms > roundMs);
      ok(slow.length >= 1 && slow.length <= slowCountMax && Math.max(...slow) <= roundMs + 40, `${slow} ms`);
      Object.assign(reader.link(witness), { isHeld: false, delayMs: 0 });
      await scene.withWitness(reader);
    }));
}

Deno.test("a client changes to the other follower when its witness stops, and to a new leader's followers", () =>
  WitnessScene.play(async (scene) => {
    const reader = await scene.withWitness();
    const { leader, followers: [witness, other] } = scene;
    scene.cluster.kill(witness);
    await scene.finish(scene.ping(reader));
    await scene.withWitness(reader, other);
    void scene.cluster.boot(witness);
    await scene.finish(leader.node!.transferLeadership(other.memberId, 2_000));
    await scene.finish(scene.ping(reader));
    // The client looks for the leader this often.
    await scene.pass(30_000);
    await scene.withWitness(reader, leader);
  }));

Deno.test("a long query whose witness is frozen starts again before it ends, and a waiting read can be aborted", () =>
  WitnessScene.play(async (scene) => {
    const [slow, aborted] = [await scene.withWitness(), await scene.withWitness()];
    for (const reader of [slow, aborted]) reader.link(scene.followers[0]).isHeld = true;
    const count = countEntries(slow);
    slow.link(scene.leader).isHeld = aborted.life.isPaused = true;
    const controller = new AbortController();
    const waiting = aborted.client.database(DATABASE).query("SELECT 1", [], { signal: controller.signal });
    const reading = scene.ping(slow);
    await scene.pass(300);
    deepStrictEqual([count("witnessedQuery"), count("query"), count("cancel", scene.leader.slot)], [1, 1, 1]);
    controller.abort();
    await rejects(waiting, { code: "cancelled" });
    await scene.finishAfterHealing(reading);
  }));

Deno.test("a read that the leader confirms itself does not wait for the witness", () =>
  WitnessScene.play(async (scene) => {
    const reader = await scene.withWitness();
    await scene.growTo(5);
    reader.link(scene.followers[0]).isHeld = reader.life.isPaused = true;
    const count = countEntries(reader);
    await durationsOf(scene, reader, 100);
    deepStrictEqual([count("witnessedQuery"), count("query")], [1, 99]);
    ok(count("term") <= 3, "the client asks only the followers that the leader lists");
  }));

Deno.test("a client asks no witness while the leader has a lease", () =>
  WitnessScene.play(async (scene) => {
    const reader = scene.connect();
    await durationsOf(scene, reader, 200);
    const count = countEntries(reader);
    await durationsOf(scene, reader, 200);
    deepStrictEqual([count("query"), count("term")], [200, 0]);
  }, { leaseMs: 250 }));

Deno.test("a node that does not announce witness reads gets none of their entries", () =>
  WitnessScene.play(async (scene) => {
    for (const older of [scene.leader, scene.followers[0]]) {
      const reader = scene.connect();
      reader.link(older).hasWitnesses = false;
      const count = countEntries(reader);
      await durationsOf(scene, reader, 100);
      equal(
        count("term", older.slot) + count("witnesses", older.slot) + count("witnessedQuery", older.slot),
        0,
      );
      equal(count("witnessedQuery") > 0, older !== scene.leader);
    }
  }));
