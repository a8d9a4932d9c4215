import assert from "node:assert/strict";
import { zoneRules } from "../../everyday/zone_rules.ts";
import { nextCronTime } from "./cron_times.ts";

/** Returns the next run times in UTC, without the year and the seconds. */
function runs(expression: string, zone: string, after: string, count: number): string[] {
  let atMs = Date.parse(`${after}Z`);
  return Array.from({ length: count }, () => {
    atMs = nextCronTime(expression, zoneRules(zone)!, atMs);
    return new Date(atMs).toISOString().slice(5, 16);
  });
}

Deno.test("nextCronTime() follows the time zone, and matches the day of the month or the weekday", () => {
  assert.deepEqual(runs("0 9 * * MON", "Europe/Berlin", "2026-03-20T00:00", 2), [
    "03-23T08:00",
    "03-30T07:00",
  ]);
  assert.deepEqual(runs("@daily", "Asia/Kolkata", "2026-01-01T18:30", 1), ["01-02T18:30"]);
  assert.deepEqual(runs("0 0 1 * MON", "UTC", "2026-01-25T00:00", 2), ["01-26T00:00", "02-01T00:00"]);
  assert.deepEqual(runs("0 0 L * *", "UTC", "2028-02-01T00:00", 1), ["02-29T00:00"]);
});

Deno.test("nextCronTime() requires both day fields if one of them starts with *", () => {
  assert.deepEqual(runs("0 9 1-7 * */7", "UTC", "2026-01-01T00:00", 2), ["01-04T09:00", "02-01T09:00"]);
  assert.deepEqual(runs("0 9 */2 * MON", "UTC", "2026-01-01T00:00", 2), ["01-05T09:00", "01-19T09:00"]);
});

Deno.test("when clocks move forward, a fixed time runs after the gap, and a wildcard skips the gap", () => {
  // Berlin skips from 02:00 to 03:00 at 01:00 UTC.
  assert.deepEqual(runs("30 2 * * *", "Europe/Berlin", "2026-03-28T00:00", 3), [
    "03-28T01:30",
    "03-29T01:00",
    "03-30T00:30",
  ]);
  assert.deepEqual(runs("30 2,14 * * *", "Europe/Berlin", "2026-03-29T00:00", 2), [
    "03-29T01:00",
    "03-29T12:30",
  ]);
  assert.deepEqual(runs("30 * * * *", "Europe/Berlin", "2026-03-29T00:00", 2), [
    "03-29T00:30",
    "03-29T01:30",
  ]);
  // In Nuuk, the gap lasts until the next day.
  assert.deepEqual(runs("30 23 * * *", "America/Nuuk", "2026-03-28T12:00", 2), [
    "03-29T01:00",
    "03-30T00:30",
  ]);
  // Santiago skips midnight.
  assert.deepEqual(runs("@daily", "America/Santiago", "2026-09-05T12:00", 2), ["09-06T04:00", "09-07T03:00"]);
});

Deno.test("when clocks move back, a fixed time runs once, and a wildcard runs in both hours", () => {
  // Berlin repeats the hour after 02:00 from 01:00 UTC.
  assert.deepEqual(runs("30 2 * * *", "Europe/Berlin", "2026-10-24T12:00", 2), [
    "10-25T00:30",
    "10-26T01:30",
  ]);
  assert.deepEqual(
    runs("30 2 * * *", "Europe/Berlin", "2026-10-25T01:10", 1),
    ["10-26T01:30"],
    "after a late run",
  );
  assert.deepEqual(runs("30 * * * *", "Europe/Berlin", "2026-10-25T00:00", 3), [
    "10-25T00:30",
    "10-25T01:30",
    "10-25T02:30",
  ]);
});

Deno.test("nextCronTime() has the rules of 2026, and fails if every match is in a gap", () => {
  assert.deepEqual(runs("0 9 * * *", "America/Vancouver", "2026-10-31T00:00", 3), [
    "10-31T16:00",
    "11-01T16:00",
    "11-02T16:00",
  ]);
  assert.throws(() => runs("*/5 2 * 3 SUN#2", "America/New_York", "2026-01-01T00:00", 1), /no future date/);
  assert.throws(() => runs("0 0 31 2 *", "UTC", "2026-01-01T00:00", 1), /no future date/);
});
