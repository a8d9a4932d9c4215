import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { TimerDelays } from "./timer_delays.ts";

Deno.test("TimerDelays keeps cumulative bucket counts and the longest delay", () => {
  const delays = new TimerDelays();
  for (const lateMs of [0.2, 1, 3, 19, 250]) delays.record(lateMs);
  deepStrictEqual(delays.buckets.map(({ boundMs, count }) => [boundMs, count]), [
    [1, 2],
    [5, 3],
    [20, 4],
    [100, 4],
  ]);
  strictEqual(delays.count, 5);
  strictEqual(delays.longestMs, 250);
  strictEqual(delays.sumMs, 273.2);
});
