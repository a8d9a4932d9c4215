import { ok } from "node:assert/strict";
import { CpuShare } from "./cpu_share.ts";

/** Simulates lanes that want the given fractions of a core. Returns the fractions that they get after 10 s. */
function granted(coresMax: number, wanted: readonly number[]): number[] {
  const share = new CpuShare(coresMax);
  const lanes = wanted.map((cores) => ({ cores, freeAtMs: -Infinity, dueMs: 0, usedMs: 0 }));
  for (let nowMs = 0; nowMs < 30_000; nowMs++) {
    for (const lane of lanes) {
      if (nowMs < lane.dueMs || nowMs < lane.freeAtMs) continue;
      lane.freeAtMs = share.charge(lane.freeAtMs, 1, nowMs);
      lane.dueMs = nowMs + 1 / lane.cores;
      if (nowMs >= 10_000) lane.usedMs++;
    }
  }
  return lanes.map(({ usedMs }) => usedMs / 20_000);
}

const isNear = (value: number, expected: number): boolean => Math.abs(value / expected - 1) < 0.1;

Deno.test("CpuShare gives one lane a third of a core, and all lanes together the node's limit", () => {
  ok(isNear(granted(2, [1])[0]!, 1 / 3));
  const [light, ...heavy] = granted(0.5, [0.005, ...Array(40).fill(1)]);
  ok(isNear(light!, 0.005), "a light lane is not slowed");
  for (const cores of heavy) ok(isNear(cores, 0.5 / 40), `${cores} cores`);
});
