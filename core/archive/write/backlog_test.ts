import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { idle } from "../../../tests/support/call_script.ts";
import { ScriptedArchive } from "../../../tests/support/scripted_archive.ts";
import { Backlog } from "./backlog.ts";
import { Backoff } from "./backoff.ts";

function start(archivedIndex = 0) {
  const node = new ScriptedArchive();
  const { script, clock } = node;
  const state = { mayBegin: true };
  const deps = { ...node.deps, uploadsMax: 2, requestsPerSecond: 80, mayBegin: () => state.mayBegin };
  const backlog = new Backlog(
    { ...deps, write: (name) => script.call(name) },
    { index: archivedIndex, nowMs: -5 },
  );
  /** Returns the names whose uploads began. */
  const tick = async (afterMs = 100) => {
    clock.advance(afterMs);
    backlog.tick();
    await idle();
    return script.take().join(" ");
  };
  return { node, script, state, backlog, tick };
}

Deno.test("Backlog uploads the names that changed or were dropped since the previous round", async () => {
  const { node, backlog, tick } = start(3);
  const [a, b] = [node.create("a"), node.create("b")];
  deepStrictEqual([await tick(0), backlog.archived], ["", { index: 3, nowMs: 0 }]);
  node.drop(b);
  node.create("c");
  deepStrictEqual([await tick(99), await tick(1)], ["", "c"]);
  node.drop(a);
  deepStrictEqual([await tick(), await tick(), backlog.doneCount], ["a", "", 2]);
  deepStrictEqual(backlog.archived, { index: 5, nowMs: 300 });
});

Deno.test("Backlog queues an idle database once after the clock steps back before its last change", async () => {
  const { node, tick } = start();
  node.create("old");
  node.clock.stepWall(60_000);
  node.create("recent");
  await tick();
  node.clock.stepWall(-30_000);
  const database = node.create("new");
  strictEqual(await tick(), "recent new");
  node.write(database, { 1: 1 }, 1);
  strictEqual(await tick(), "new");
});

Deno.test("Backlog limits concurrent uploads, and counts a change as archived only after its upload", async () => {
  const { node, script, state, backlog, tick } = start();
  const [a] = [..."abc"].map((name) => node.create(name));
  const [endA, endB] = [script.hold("a"), script.hold("b")];
  state.mayBegin = false;
  deepStrictEqual([await tick(0), await tick(), backlog.archived], ["", "", { index: 0, nowMs: -5 }]);
  state.mayBegin = true;
  deepStrictEqual([await tick(), backlog.count], ["a b", 3]);
  node.write(a!, { 1: 1 }, 1);
  await tick();
  endB();
  await idle();
  deepStrictEqual([script.take(), backlog.count, backlog.archived.index], [["c"], 2, 0]);
  const endAgain = script.hold("a");
  endA();
  await idle();
  deepStrictEqual([script.take(), backlog.archived], [["a"], { index: 3, nowMs: 200 }]);
  endAgain();
  await idle();
  deepStrictEqual([backlog.count, backlog.archived.index], [0, 4]);
});

Deno.test("Backlog keeps the oldest mark even if two rounds have the same index or time", async () => {
  const { node, state, backlog, tick } = start();
  state.mayBegin = false;
  await tick(0);
  node.create("a");
  backlog.beginRound();
  backlog.add("a");
  deepStrictEqual(backlog.archived, { index: 0, nowMs: 0 });
  const other = start();
  other.state.mayBegin = false;
  other.backlog.add("a");
  await other.tick();
  deepStrictEqual(other.backlog.archived, { index: 0, nowMs: -5 });
});

Deno.test("Backlog retries a failed upload from its earlier index, without blocking other names", async () => {
  const { node, script, backlog, tick } = start();
  const a = node.create("a");
  const { promise, reject } = Promise.withResolvers();
  script.before("a", () => promise);
  await tick();
  node.write(a, { 1: 1 }, 1);
  await tick();
  reject(new Error("it failed"));
  await idle();
  node.create("b");
  deepStrictEqual([await tick(999), backlog.problem, backlog.archived.index], ["b", "it failed", 0]);
  deepStrictEqual(
    [await tick(1), backlog.problem, backlog.archived.index, backlog.intervalMs],
    ["a", undefined, 3, 100],
  );
});

Deno.test("Backlog reports its real interval, and whether requests are spare", async () => {
  const { node, state, backlog, tick } = start();
  state.mayBegin = false;
  for (
    const [count, hasSpare, intervalMs] of [
      [2, true, 100],
      [3, false, 100],
      [8, false, 100],
      [9, false, 200],
    ] as const
  ) {
    while (node.lastIndex < count) node.create(`name-${node.lastIndex}`);
    await tick();
    deepStrictEqual([backlog.hasSpareRequests, backlog.intervalMs], [hasSpare, intervalMs]);
  }
  node.create("last");
  await tick();
  state.mayBegin = true;
  await tick(250);
  strictEqual(backlog.intervalMs, 300);
  await tick();
  deepStrictEqual([backlog.hasSpareRequests, backlog.intervalMs], [true, 100]);
});

Deno.test("Backoff doubles its pause up to a limit, and starts again after a success", () => {
  const backoff = new Backoff();
  const check = (pauseMs: number, pauseMsMax?: number) => {
    backoff.failed(5, new Error("it failed"), pauseMsMax);
    deepStrictEqual([backoff.isOver(4 + pauseMs), backoff.isOver(5 + pauseMs)], [false, true]);
  };
  for (const seconds of [1, 2, 4, 8, 16, 30]) check(1_000 * seconds);
  check(70, 70);
  backoff.failed(5, new Error("it failed again"));
  strictEqual(backoff.problem, "it failed again");
  backoff.succeeded();
  strictEqual(backoff.problem, undefined);
  check(1_000);
});
