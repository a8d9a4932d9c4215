import { deepEqual, equal } from "node:assert/strict";
import { formatDuration, formatNumberOf, formatRate, formatTime } from "./format.ts";

Deno.test("formatDuration() rounds to a useful precision and never shows 60 seconds", () => {
  const times = [0, 0.42, 85.4, 999.7, 1_234, 41_960, 59_600, 185_000, 7_200_000, 30 * 86_400_000];
  deepEqual(times.map(formatDuration), [
    "0 ms",
    "0.4 ms",
    "85 ms",
    "1.0 s",
    "1.2 s",
    "42 s",
    "1 min",
    "3 min 5 s",
    "2 h",
    "30 d",
  ]);
});

Deno.test("rates, counts and times are formatted for display", () => {
  deepEqual([0, 0.04, 12.34, 4_200.4].map(formatRate), ["0", "0", "12.3", "4,200"]);
  equal(formatNumberOf(1, "row"), "1 row");
  equal(formatNumberOf(2_000, "entry", "entries"), "2,000 entries");
  equal(formatTime(new Date(2026, 10, 1, 9, 5, 7)), "2026-11-01 09:05:07");
});
