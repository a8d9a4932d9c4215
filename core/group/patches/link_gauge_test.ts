import { deepEqual, equal } from "node:assert/strict";
import { LinkGauge } from "./link_gauge.ts";

/** Returns whether the link counts as slow after each probe. `baselineMs` maps a probe's delay to its baseline's. */
function verdicts(
  delaysMs: number[],
  { bytes = 20_000, roundTripMs = 0, baselineMs = (_delayMs: number): number => 0 } = {},
) {
  const gauge = new LinkGauge();
  let nowMs = 0;
  return delaysMs.map((delayMs) => {
    while (gauge.choose(nowMs, bytes) !== "probed") nowMs += 10;
    const { baselineId, id } = gauge.startProbe(nowMs, bytes, roundTripMs);
    if (baselineMs(delayMs) <= delayMs) gauge.onEcho(nowMs + baselineMs(delayMs), baselineId);
    equal(gauge.choose(nowMs + delayMs, bytes), gauge.isSlow ? "patched" : "whole");
    gauge.onEcho(nowMs += delayMs, id);
    return gauge.isSlow;
  });
}

const repeated = (...delaysMs: number[]) => Array.from({ length: 50 }, () => delaysMs).flat();

Deno.test("a link is slow while all probes are late", () => {
  deepEqual(verdicts([500, 500, 500, 30, 1, 30]), [false, false, true, true, false, false]);
  equal(verdicts(repeated(15)).at(-1), true);
});

Deno.test("a link stays slow if it is fast enough for one append, but not for their rate", () => {
  const [bytes, bytesPerMs] = [19_000, 12_500];
  const gauge = new LinkGauge();
  const echoes = new Map<number, number>();
  for (let nowMs = 0, freeMs = 0; nowMs < 30_000; nowMs++) {
    gauge.onEcho(nowMs, echoes.get(nowMs) ?? 0);
    const form = gauge.choose(nowMs, bytes);
    freeMs = Math.max(freeMs, nowMs) + (form === "patched" ? 700 : bytes) / bytesPerMs;
    if (form === "probed") {
      const { baselineId, id } = gauge.startProbe(nowMs, bytes, 0);
      gauge.onEcho(nowMs, baselineId);
      echoes.set(Math.ceil(freeMs), id);
    }
    if (nowMs === 20_000) gauge.onDisconnected(nowMs);
    if (nowMs > 2_000) equal(gauge.isSlow, true, `at ${nowMs} ms`);
  }
});

Deno.test("a link that carries only large entries is retested, too", () => {
  deepEqual(verdicts([900, 900, 900, 20], { bytes: 1_000_000 }), [false, false, true, false]);
});

Deno.test("pauses, distance and large entries do not make a link slow", () => {
  equal(verdicts(repeated(5_000, 20, 20, 2)).includes(true), false);
  equal(verdicts(repeated(95), { roundTripMs: 80 }).includes(true), false);
  equal(verdicts(repeated(40), { bytes: 4_000_000 }).includes(true), false);
});

Deno.test("a busy CPU, which delays the baseline too, does not make a link slow", () => {
  for (const gapMs of [0, 2, -30]) {
    equal(verdicts(repeated(40, 300, 15), { baselineMs: (ms) => ms - gapMs }).includes(true), false);
  }
});

Deno.test("a slow link is detected although a busy CPU or a shared queue delays the baseline", () => {
  equal(verdicts(repeated(500), { baselineMs: (ms) => ms - 7 }).indexOf(true), 6);
});

Deno.test("a slow link stays slow if a baseline arrives after its late probe", () => {
  const baselineMs = (ms: number) => ms === 150 ? 400 : 0;
  deepEqual(verdicts([500, 500, 500, 150, 1], { baselineMs }), [false, false, true, true, false]);
});
