import { deepEqual } from "node:assert/strict";
import type { MemberTraffic, Traffic } from "../../client/mod.ts";
import { remember, toSeries } from "./traffic_series.ts";

function member(id: number, untilMs: number, writes: MemberTraffic["writes"]): MemberTraffic {
  const unknown = { freeBytes: undefined, memoryBytes: undefined, ageMs: undefined };
  return { id, until: new Date(untilMs), reads: writes, writes, dataBytes: 0, ...unknown };
}

function trafficOf(...members: MemberTraffic[]): Traffic {
  return { stepMs: 5_000, members, databases: [], silentMembers: [] };
}

Deno.test("toSeries() sums rates per step and weights latencies by rate", () => {
  const memory = remember(
    new Map(),
    trafficOf(
      member(1, 20_000, { rates: [50, 30, 10], medianMs: [1, 1, 2], p99Ms: [5, 5, 6] }),
      // This node has not finished the latest step yet.
      member(2, 15_100, { rates: [null, 10], medianMs: [null, 5], p99Ms: [null, 9] }),
    ),
  );
  const { times, writes } = toSeries(memory, 5_000);
  deepEqual(times, [10, 15]);
  deepEqual(writes, { rates: [50, 40], medianMs: [1, 2], p99Ms: [5, 9] });
  deepEqual(toSeries(new Map(), 5_000).times, []);
});

Deno.test("remember() keeps a dead node's traffic until it expires", () => {
  const point = (rate: number) => ({ rates: [rate], medianMs: [1], p99Ms: [1] });
  const before = remember(new Map(), trafficOf(member(1, 5_000, point(7)), member(2, 5_000, point(1))));
  const after = remember(before, trafficOf(member(2, 15_000, point(2))));
  deepEqual(toSeries(after, 5_000).writes.rates, [8, null, 2]);
  const later = remember(after, trafficOf(member(2, 905_000 + 5_000, point(3))));
  deepEqual(toSeries(later, 5_000).writes.rates.filter((rate) => rate !== null), [2, 3]);
});
