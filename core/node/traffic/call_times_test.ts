import { deepStrictEqual, ok } from "node:assert/strict";
import { CallTimes } from "./call_times.ts";

Deno.test("CallTimes reports percentiles within 10% and resets after take()", () => {
  for (const scale of [0.02, 1, 1_000]) {
    const times = new CallTimes();
    for (let ms = 1; ms <= 1_000; ms++) times.time(ms * scale);
    const { medianMs, p99Ms } = times.take();
    for (const [found, wanted] of [[medianMs, 500], [p99Ms, 990]] as const) {
      ok(Math.abs((found ?? 0) / (wanted * scale) - 1) < 0.11, `${found} for ${wanted * scale}`);
    }
    deepStrictEqual(times.take(), { count: 0, medianMs: null, p99Ms: null });
  }
});

Deno.test("CallTimes accepts extremely short and long durations", () => {
  const times = new CallTimes();
  for (const ms of [0, 1e12, 1e12]) times.time(ms);
  const { medianMs } = times.take();
  ok((medianMs ?? 0) > 1e6, String(medianMs));
});

Deno.test("CallTimes scales sampled calls to the call count in its cumulative histogram", () => {
  const times = new CallTimes();
  for (const ms of [1, 100]) {
    times.count = 8;
    times.time(ms);
    times.take();
  }
  const { buckets, sum } = times.histogram();
  const counts = [0.00064, 0.00128, 0.16384, Infinity].map((bound) => new Map(buckets).get(bound));
  deepStrictEqual([counts, sum], [[0, 8, 16, 16], 0.808]);
});
