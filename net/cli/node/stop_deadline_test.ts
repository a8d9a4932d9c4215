import { strictEqual } from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { STOP_MS_MAX, stopByDeadline } from "./stop_deadline.ts";

const DELAY_MS = 5_000;

/** Begins to stop a node that finishes only when the test calls `finish`. */
function beginStop(isCheckpointing: () => boolean = () => false) {
  const clock = new ManualClock();
  const { promise, resolve: finish } = Promise.withResolvers<void>();
  const result = stopByDeadline({ stop: () => promise, isCheckpointing }, clock, DELAY_MS);
  const resultAfter = (ms: number): Promise<boolean | "pending"> => {
    clock.advance(ms);
    return Promise.race([result, setImmediate("pending" as const)]);
  };
  return { clock, finish, resultAfter };
}

Deno.test("stopByDeadline abandons a hung shutdown at the deadline, which follows the delay", async () => {
  const { resultAfter } = beginStop();
  strictEqual(await resultAfter(DELAY_MS + STOP_MS_MAX - 1), "pending");
  strictEqual(await resultAfter(1), false);
});

Deno.test("stopByDeadline lets a long checkpoint finish, and leaves no timer", async () => {
  let isCheckpointing = true;
  const { clock, finish, resultAfter } = beginStop(() => isCheckpointing);
  strictEqual(await resultAfter(10 * STOP_MS_MAX), "pending");
  isCheckpointing = false;
  strictEqual(await resultAfter(2_000), "pending", "the node needs time to close its files");
  finish();
  strictEqual(await resultAfter(0), true);
  strictEqual(clock.timerCount, 0);
});

Deno.test("stopByDeadline abandons a shutdown that hangs after a checkpoint", async () => {
  let isCheckpointing = true;
  const { resultAfter } = beginStop(() => isCheckpointing);
  strictEqual(await resultAfter(DELAY_MS + STOP_MS_MAX), "pending");
  isCheckpointing = false;
  strictEqual(await resultAfter(4_000), false);
});
