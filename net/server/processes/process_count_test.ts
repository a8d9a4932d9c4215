import { deepStrictEqual, equal } from "node:assert/strict";
import { type Load, ProcessCount } from "./process_count.ts";

/** Returns the decisions for a load that stays the same. */
function decide(seconds: number, load: Partial<Load>, count = new ProcessCount(3)): number[] {
  const full = { main: 0, serving: [], requestRate: 0, connectionRate: 0, connections: 64, ...load };
  return Array.from({ length: seconds }, () => count.next(full));
}

const BUSY = { main: 0.6, requestRate: 5_000 };

Deno.test("ProcessCount starts a process after two consecutive seconds of HTTP load", () => {
  deepStrictEqual(decide(2, BUSY), [0, 1]);
  const count = new ProcessCount(3);
  deepStrictEqual([BUSY, {}, BUSY].flatMap((load) => decide(1, load, count)), [0, 0, 0]);
  equal(Math.max(...decide(100, { ...BUSY, main: 0.5 })), 0);
  equal(Math.max(...decide(100, { main: 1, requestRate: 10 })), 0, "other work keeps the thread busy");
  equal(Math.max(...decide(100, { ...BUSY, connections: 1 })), 0, "a single client would get slower");
});

Deno.test("ProcessCount adds a process while the others are over half busy, up to the maximum", () => {
  deepStrictEqual(decide(2, { serving: [0.9, 0.2] }), [2, 3]);
  deepStrictEqual(decide(3, { main: 1, serving: [0.6, 0.3] }), [2, 2, 2]);
  deepStrictEqual(decide(3, { serving: [1, 1, 1] }), [3, 3, 3]);
});

Deno.test("ProcessCount ends one process a second after 30 idle seconds", () => {
  const count = new ProcessCount(3);
  deepStrictEqual(decide(30, { serving: [0, 0] }, count).slice(-2), [2, 1]);
  deepStrictEqual(decide(1, { serving: [0] }, count), [0]);
  deepStrictEqual(decide(1, {}, count), [0]);
  deepStrictEqual(decide(1, { serving: [0] }, count), [1], "a new process gets 30 seconds of its own");
});

Deno.test("ProcessCount keeps a process whose work would make the others busy", () => {
  equal(Math.min(...decide(100, { serving: [0.2, 0.2] })), 2);
  equal(Math.min(...decide(100, { main: 0.4, serving: [0.2], requestRate: 5_000 })), 1);
});

Deno.test("ProcessCount keeps an idle process until few clients are connecting", () => {
  const count = new ProcessCount(3);
  equal(Math.min(...decide(100, { serving: [0.1], connectionRate: 200 }, count)), 1);
  deepStrictEqual(decide(1, { serving: [0.1], connectionRate: 2 }, count), [0]);
});
