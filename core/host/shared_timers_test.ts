import { deepEqual, equal, ok, throws } from "node:assert/strict";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { SeededRandom } from "../../tests/support/seeded_random.ts";
import { SharedTimers } from "./shared_timers.ts";

/** Its runtime timers fire up to 1 ms early, as real ones can. */
function fixture() {
  const clock = new ManualClock();
  const timers = new SharedTimers({
    nowMs: () => clock.nowMs(),
    wakeAfter: (delayMs, callback) => {
      ok(delayMs >= 0 && delayMs < 2 ** 31);
      return clock.after(delayMs > 1 ? delayMs - 1 : delayMs, callback);
    },
  });
  return { clock, timers };
}

Deno.test("shared timers fire on time and in order, unless they are canceled", () => {
  const { clock, timers } = fixture();
  const random = new SeededRandom(1);
  const below = (count: number): number => Math.floor(random.next() * count);
  const fired: [dueMs: number, id: number][] = [];
  const expected = new Map<number, number>();
  const cancels: (() => void)[] = [];
  for (let id = 0; id < 500; id++) {
    const delayMs = 1 + below(40);
    expected.set(id, clock.nowMs() + delayMs);
    cancels.push(timers.after(delayMs, () => fired.push([clock.nowMs(), id])));
    const other = Math.max(0, id - below(60));
    cancels[other]!();
    if (expected.get(other)! > clock.nowMs()) expected.delete(other);
    clock.advance(below(2));
  }
  clock.advance(100);
  deepEqual(fired, [...expected].map(([id, dueMs]) => [dueMs, id] as const).sort(([a], [b]) => a - b));
  equal(clock.nextDueMs(), undefined);
});

Deno.test("a shared timer's callback may cancel a due timer, set a new one, and throw", () => {
  const { clock, timers } = fixture();
  const fired: string[] = [];
  timers.after(10, () => {
    cancel();
    timers.after(5, () => fired.push("new"));
    throw new Error("planted");
  });
  const cancel = timers.after(10, () => fired.push("canceled"));
  timers.after(10, () => fired.push("due"));
  throws(() => clock.advance(10), /planted/);
  clock.advance(5);
  deepEqual(fired, ["due", "new"]);
});

Deno.test("a shared timer may exceed the runtime's maximum delay", () => {
  const { clock, timers } = fixture();
  let count = 0;
  timers.after(2 ** 32, () => count++);
  timers.release();
  clock.advance(2 ** 32 - 1);
  equal(count, 0);
  clock.advance(1);
  equal(count, 1);
});
