import { deepEqual, equal } from "node:assert/strict";
import type { Sample } from "./cluster_watch.ts";
import { laneShapes, topRate } from "./lane_shapes.ts";

const samples: readonly Sample[] = [
  { atMs: 0, state: "follows", index: 0 },
  { atMs: 1_000, state: "follows", index: 100 },
  { atMs: 2_000, state: "leads", index: 125 },
  { atMs: 3_000, state: "unreachable", index: 125 },
  { atMs: 4_000, state: "catches_up", index: 5_000 },
];
const size = { width: 400, height: 10, nowMs: 4_000, spanMs: 4_000, top: 100 };

Deno.test("laneShapes() returns one shape per state, with bars for received entries", () => {
  deepEqual(laneShapes(samples, size), [
    { state: "follows", x: 0, width: 100, columns: "M0 10V0H100V10Z" },
    { state: "leads", x: 100, width: 100, columns: "M100 10V5H200V10Z" },
    { state: "unreachable", x: 200, width: 100, columns: "" },
    { state: "catches_up", x: 300, width: 100, columns: "M300 10V0H400V10Z" },
  ]);
});

Deno.test("laneShapes() drops old samples, and topRate() ignores catch-up traffic", () => {
  deepEqual(laneShapes(samples, { ...size, spanMs: 2_000 }).map(({ x, width }) => [x, width]), [
    [0, 200],
    [200, 200],
  ]);
  equal(topRate([samples]), 100);
  equal(topRate([]), 0);
});
