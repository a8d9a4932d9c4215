import { deepStrictEqual, notStrictEqual, ok } from "node:assert/strict";
import { ShortRuns } from "../../../tests/support/inline_runs.ts";
import { CHECKS_MAX, EXTENSION, RUN_MS_MAX, RunGuard } from "./run_guard.ts";

const SEEDS = 60;

Deno.test("RunGuard allows further checks only during the first millisecond", () => {
  const guard = new RunGuard();
  const checksAt = (msPerCheck: number): number => {
    guard.begin(1);
    let checks = 0;
    while (!guard.isCancelled(7 + checks * msPerCheck)) checks++;
    return checks;
  };
  deepStrictEqual([0.1, 1 / 256, 0].map(checksAt), [CHECKS_MAX, 257, EXTENSION.checksMax]);
  deepStrictEqual(checksAt(RUN_MS_MAX / 2), 3, "slow operations end a run before it has used its checks");
});

Deno.test("RunGuard does not count one preemption against a statement, but does count a second", () => {
  const guard = new RunGuard();
  const isStopped = (...preemptedAt: number[]): boolean => {
    guard.begin(1);
    let nowMs = 0;
    return Array.from({ length: 200 }, (_, check) => nowMs += preemptedAt.includes(check) ? 20 : 0.002)
      .some((timeMs) => guard.isCancelled(timeMs));
  };
  deepStrictEqual(
    [isStopped(10), isStopped(100), isStopped(10, 100), isStopped(100)],
    [false, false, true, false],
  );
});

Deno.test("an inline statement never blocks the main thread, regardless of its data and parameters", async () => {
  const runs = await ShortRuns.open();
  let stopped = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    for (const { sql, outcome, pageReads } of await runs.run(seed)) {
      // The first page is read without polling the guard.
      ok(pageReads <= EXTENSION.checksMax + 1, `seed ${seed}: ${pageReads} pages for ${sql}`);
      notStrictEqual(outcome, "engine_failed", sql);
      if (outcome === "cancelled") stopped++;
    }
  }
  ok(stopped > SEEDS / 2, "many of the statements should need stopping");
});
