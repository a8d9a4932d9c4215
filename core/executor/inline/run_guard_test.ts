import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { ShortRuns } from "../../../tests/support/inline_runs.ts";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { ABORT, REOPEN_MS, RunGuard, STEPS_PER_MS, STOP, STRICT_ABORT_WORK_MS } from "./run_guard.ts";

const SEEDS = 40;
/** A tenth of a millisecond of work. */
const STEPS = STEPS_PER_MS / 10;

/** Returns the work after which a run was stopped or aborted. Each tenth of a millisecond takes `delayOf` in reality. */
function endOf(kind: "query" | "write", delayOf: (tenth: number) => number): [string, number] {
  const clock = new ManualClock();
  const guard = new RunGuard(clock);
  try {
    guard[kind](() => {
      for (let tenth = 0; !guard.isCancelled(); tenth++) {
        clock.advance(delayOf(tenth));
        guard.count(STEPS);
      }
    });
    return ["stopped", guard.workMs];
  } catch {
    return ["aborted", guard.workMs];
  }
}

Deno.test("a query is stopped and a write is aborted after the same work, even if the code is cold", () => {
  for (const delayMs of [0, 0.1, 0.25]) {
    deepStrictEqual(endOf("query", () => delayMs), ["stopped", STOP.workMs + 0.1]);
    deepStrictEqual(endOf("write", () => delayMs), ["aborted", ABORT.workMs]);
  }
});

Deno.test("a slow disk ends a run early, but one preemption does not", () => {
  deepStrictEqual([endOf("query", () => 4), endOf("write", () => 4)], [["stopped", 0.6], ["aborted", 1]]);
  deepStrictEqual(endOf("query", (tenth) => tenth === 3 ? 500 : 0), ["stopped", STOP.workMs + 0.1]);
  deepStrictEqual(endOf("query", (tenth) => tenth === 3 || tenth === 5 ? 20 : 0), ["stopped", 0.6]);
});

Deno.test("a run is blamed for its real time only if it worked beyond the usual limit", () => {
  const delayAfter = (tenths: number): number => {
    const clock = new ManualClock();
    const guard = new RunGuard(clock);
    guard.query(() => {
      for (let tenth = 0; tenth < tenths; tenth++) {
        clock.advance(1);
        guard.count(STEPS);
      }
    });
    return guard.delayMs;
  };
  // The time before the first reading and the longest gap do not count.
  deepStrictEqual([15, 20].map(delayAfter), [STOP.workMs, 18]);
});

Deno.test("a strict query is aborted soon after it ignores the stop", () => {
  const guard = new RunGuard(new ManualClock());
  throws(() => guard.query(() => guard.count(3 * STEPS_PER_MS), true));
  strictEqual(guard.delayMs, STRICT_ABORT_WORK_MS + REOPEN_MS);
});

Deno.test("RunGuard counts each run separately, and nothing between runs", () => {
  const guard = new RunGuard(new ManualClock());
  throws(() => guard.write(() => guard.count(Infinity)), /too much time or memory/);
  guard.count(Infinity);
  deepStrictEqual([guard.takeWriteMs(), guard.takeWriteMs()], [ABORT.workMs + REOPEN_MS, 0]);
  guard.query(() => (guard.count(2 * STEPS_PER_MS), guard.isCancelled()));
  strictEqual(guard.wasStopped, true);
  strictEqual(guard.query(() => guard.isCancelled()), false);
});

Deno.test("an inline statement reads a bounded number of pages, regardless of its data and parameters", async () => {
  const runs = await ShortRuns.open();
  const outcomes: string[] = [];
  for (let seed = 1; seed <= SEEDS; seed++) {
    for (const { sql, outcome, pageReads } of await runs.run(seed)) {
      ok(
        pageReads <= (/^(SELECT|WITH)/.test(sql) ? 400 : 2_500),
        `seed ${seed}: ${pageReads} pages for ${sql}`,
      );
      outcomes.push(outcome);
    }
  }
  for (const outcome of ["ok", "cancelled", "engine_failed"]) {
    ok(outcomes.filter((each) => each === outcome).length > SEEDS / 4, outcome);
  }
});
