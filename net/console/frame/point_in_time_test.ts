import { deepEqual, equal } from "node:assert/strict";
import { describePointInTime, proposePointInTime, readPointInTime, toLocalInput } from "./point_in_time.ts";

const now = new Date(2026, 10, 21, 12, 30, 5);

Deno.test("readPointInTime() accepts only past times and returns them in UTC", () => {
  const past = new Date(2026, 10, 20, 8, 0, 1);
  deepEqual(readPointInTime(toLocalInput(past), now), { asOf: past.toISOString() });
  for (const input of ["", "yesterday", toLocalInput(new Date(2026, 10, 22))]) {
    equal("problem" in readPointInTime(input, now), true, input);
  }
});

Deno.test("proposePointInTime() stays within the available history", () => {
  equal(proposePointInTime(undefined, undefined, now), "2026-11-21T12:29:05");
  equal(proposePointInTime(undefined, new Date(2026, 10, 21, 12, 30, 0), now), "2026-11-21T12:30:01");
  equal(
    proposePointInTime(new Date(2026, 10, 20, 8, 0, 1).toISOString(), undefined, now),
    "2026-11-20T08:00:01",
  );
});

Deno.test("describePointInTime() omits today's date", () => {
  equal(describePointInTime(new Date(2026, 10, 21, 9, 0, 0).toISOString(), now), "09:00:00");
  equal(describePointInTime(new Date(2026, 10, 20, 9, 0, 0).toISOString(), now), "2026-11-20 09:00:00");
  equal(describePointInTime(42, now), "log entry 42");
});
