import { deepStrictEqual } from "node:assert/strict";
import { GarbageGauge } from "./garbage_gauge.ts";

const MIB = 1024 * 1024;

/** Returns the steps at which a collection is due. Each step has the large and the small objects in MiB. */
function dueAt(...steps: [number, number][]): number[] {
  const gauge = new GarbageGauge(16 * MIB);
  return steps.flatMap(([large, small], at) =>
    gauge.isDue({ largeBytes: large * MIB, smallBytes: small * MIB }) ? [at] : []
  );
}

Deno.test("GarbageGauge forces a collection for buffers, but not for a flood of small requests", () => {
  deepStrictEqual(dueAt([0, 40], [16, 41], [17, 42]), [2]);
  deepStrictEqual(dueAt([0, 40], [17, 60], [30, 90]), []);
  deepStrictEqual(dueAt([0, 96], [64, 96]), []);
});

Deno.test("GarbageGauge does not repeat a collection that V8 has just made", () => {
  deepStrictEqual(dueAt([0, 40], [35, 200], [35, 50], [5, 50], [22, 50]), [4]);
});
