import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { Ticker } from "./ticker.ts";

Deno.test("Ticker checks time limits while requests are waiting, and otherwise sets no timer", () => {
  const clock = new ManualClock();
  const seen: number[] = [];
  let waiting = 1;
  const group = {
    get waitingCount() {
      return waiting;
    },
    expireWaiting: () => void seen.push(clock.nowMs()),
  };
  const ticker = new Ticker(clock, () => group);
  strictEqual(clock.nextDueMs(), undefined);
  ticker.watch();
  ticker.watch();
  clock.advance(25);
  deepStrictEqual(seen, [10, 20]);
  waiting = 0;
  clock.advance(100);
  deepStrictEqual(seen, [10, 20, 30]);
  strictEqual(clock.nextDueMs(), undefined);
  ticker.watch();
  ticker.stop();
  ticker.watch();
  strictEqual(clock.nextDueMs(), undefined);
});
