import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { ABORT, STOP } from "./run_guard.ts";
import { SHORT_WASTE, STALLS, WastedTime } from "./wasted_time.ts";

/** Returns the share of a long period that databases waste if they try every 10 ms. */
function shareOf(databaseCount: number, workMs: number, periodMs: number): number {
  const clock = new ManualClock();
  const waste = new WastedTime(clock);
  let wastedMs = 0;
  for (let elapsedMs = 0; elapsedMs < periodMs; elapsedMs += 10) {
    for (let id = 1; id <= databaseCount; id++) {
      if (waste.allows(id) && waste.record(id, workMs, false)) wastedMs += workMs;
    }
    ok(
      waste.allows(0) && !waste.record(0, STOP.workMs, true),
      "a database with short statements stays inline",
    );
    clock.advance(10);
  }
  return wastedMs / periodMs;
}

Deno.test("one database and many databases waste only their shares", () => {
  const cases = [[STOP.workMs, SHORT_WASTE, 30_000], [ABORT.workMs, STALLS, 1_000_000]] as const;
  for (const [workMs, { database, node }, periodMs] of cases) {
    for (const [count, { share }] of [[1, database], [50, node]] as const) {
      const ratio = shareOf(count, workMs, periodMs) / share;
      ok(ratio > 0.9 && ratio < 1.25, `${count} databases with runs of ${workMs} ms: ${ratio}`);
    }
  }
});

Deno.test("one abort bars a database only while the node is at its limit", () => {
  const waste = new WastedTime(new ManualClock());
  waste.record(1, ABORT.workMs, false);
  strictEqual(waste.allows(1), true);
  for (let id = 2; id <= 5; id++) waste.record(id, ABORT.workMs, false);
  deepStrictEqual([1, 5, 6].map((id) => waste.allows(id)), [false, false, true]);
});

Deno.test("a database is on probation after its own stall, and every database at the node's limit", () => {
  const clock = new ManualClock();
  const waste = new WastedTime(clock);
  const probations = () => [1, 9].map((id) => waste.allows(id) && waste.isOnProbation(id));
  waste.record(1, ABORT.workMs, false);
  deepStrictEqual(probations(), [true, false]);
  clock.advance(ABORT.workMs / STALLS.database.share);
  deepStrictEqual(probations(), [false, false]);
  for (let id = 2; id <= 6; id++) waste.record(id, ABORT.workMs, false);
  deepStrictEqual(probations(), [true, true]);
});

Deno.test("a run that finishes wastes only its work beyond the usual limit, unless it is a stall", () => {
  const runsUntilBarred = (workMs: number): number => {
    const waste = new WastedTime(new ManualClock());
    let count = 0;
    for (; waste.allows(1); count++) waste.record(1, workMs, true);
    return count;
  };
  deepStrictEqual([STOP.workMs + 1, 9].map(runsUntilBarred), [SHORT_WASTE.database.burstMs + 1, 3]);
});
