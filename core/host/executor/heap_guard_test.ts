import { deepEqual } from "node:assert/strict";
import { heapGuard } from "./heap_guard.ts";

/** Returns what a guard with a limit of 100 bytes does when it is called at the given times. */
function actionsOf(liveBytes: number, garbageBytes: number, times: readonly number[] = [0]): string[] {
  const actions: string[] = [];
  const check = heapGuard(100, {
    usedBytes: () => liveBytes + garbageBytes,
    collectGarbage() {
      actions.push("collect");
      garbageBytes = 0;
    },
    onExceeded: (bytes) => actions.push(`exceeded with ${bytes}`),
  });
  for (const nowMs of times) check(nowMs);
  return actions;
}

Deno.test("heapGuard() collects garbage only above the limit, and reports only live data", () => {
  deepEqual(actionsOf(60, 40), []);
  deepEqual(actionsOf(100, 1), ["collect"]);
  deepEqual(actionsOf(101, 50), ["collect", "exceeded with 101"]);
});

Deno.test("heapGuard() measures at most once in 10 ms", () => {
  deepEqual(actionsOf(101, 0, [0, 5, 9, 10]).filter((action) => action === "collect").length, 2);
});
