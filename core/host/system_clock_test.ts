import assert from "node:assert/strict";
import { SystemClock } from "./system_clock.ts";

Deno.test("SystemClock advances, fires timers and cancels them", async () => {
  const clock = new SystemClock();
  const before = clock.nowMs();
  const cancelled = clock.after(0, () => assert.fail("was cancelled"));
  cancelled();
  await new Promise<void>((resolve) => {
    clock.after(1, resolve);
  });
  assert.ok(clock.nowMs() > before);
  assert.ok(clock.wallMs() > Date.UTC(2024, 0));
});

Deno.test("a timer with slack fires once with another timer, but never before its delay", async () => {
  const clock = new SystemClock();
  const HOUR_MS = 3_600_000;
  const fired: string[] = [];
  const cancelEarly = clock.after(HOUR_MS, () => fired.push("early"), HOUR_MS);
  clock.after(0, () => fired.push("canceled"), HOUR_MS)();
  const cancelDue = clock.after(1, () => fired.push("due"), HOUR_MS);
  for (let i = 0; i < 2; i++) await new Promise<void>((resolve) => void clock.after(5, resolve));
  cancelEarly();
  cancelDue();
  assert.deepEqual(fired, ["due"]);
});

Deno.test("a timer with slack fires without another timer", async () => {
  await new Promise<void>((resolve) => void new SystemClock().after(1, resolve, 1));
});

Deno.test("long timers share a runtime timer, which ends with the clock's last timer", () => {
  const { setTimeout: set, clearTimeout: clear } = globalThis;
  const pending = new Set<number>();
  let count = 0;
  Object.assign(globalThis, {
    setTimeout: () => pending.add(++count) && count,
    clearTimeout: (timer: number) => pending.delete(timer),
  });
  try {
    const clock = new SystemClock();
    const cancelTick = clock.after(100, () => {});
    for (let i = 0; i < 100; i++) {
      const cancel = clock.after(30_000, () => {});
      cancel();
      cancel();
    }
    assert.equal(count, 2);
    cancelTick();
    assert.equal(pending.size, 0);
    clock.after(30_000, () => {})();
    assert.equal(pending.size, 0);
  } finally {
    Object.assign(globalThis, { setTimeout: set, clearTimeout: clear });
  }
});
