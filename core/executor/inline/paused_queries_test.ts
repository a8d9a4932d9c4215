import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { ManualClock } from "../../../tests/support/manual_clock.ts";
import { PAUSE_MS, PausedQueries } from "./paused_queries.ts";

const QUERY = { sql: "SELECT * FROM t LIMIT ?" };

Deno.test("a pause grows with each failure, shrinks with each success, and affects one query in one database", () => {
  const clock = new ManualClock();
  const pauses = new PausedQueries(clock);
  const fail = (): number => {
    pauses.failed(1, QUERY);
    strictEqual(pauses.has(2, QUERY) || pauses.has(1, { sql: "SELECT 1" }), false);
    let lengthMs = 0;
    for (; pauses.has(1, QUERY); lengthMs += PAUSE_MS.min) clock.advance(PAUSE_MS.min);
    return lengthMs;
  };
  deepStrictEqual(Array.from({ length: 7 }, fail), [100, 400, 1_600, 6_400, 25_600, 60_000, 60_000]);
  for (let count = 0; count < 12; count++) pauses.finished(1, QUERY);
  strictEqual(fail(), PAUSE_MS.min);
});
