import { deepStrictEqual, strictEqual } from "node:assert/strict";
// deno-lint-ignore no-import-prefix -- only this test loads the package's own reader
import moment from "npm:moment-timezone@0.6.6";
import { offsetOf } from "../../../net/protocols/mysql/values/time_zones.ts";
import { runLocaleMethod } from "../procedures/locale_methods.ts";
import { atTimeZone } from "./at_time_zone.ts";
import { ZONE_DATA_VERSION, zoneRules } from "./zone_rules.ts";

const HOUR_MS = 3_600_000;

Deno.test("zoneRules() agrees with the package's own reader around the changes of every zone", () => {
  strictEqual(ZONE_DATA_VERSION, moment.tz.dataVersion);
  for (const name of moment.tz.names()) {
    const [{ untils, offsets }, zone] = [moment.tz.zone(name)!, zoneRules(name.toUpperCase())!];
    for (const [at, untilMs] of untils.entries()) {
      if (untilMs > Date.parse("2050-01-01") && untilMs < Infinity) break;
      const period = zone(Math.min(untilMs - 1, Date.parse("2060-01-01") + 200 * 365 * 24 * HOUR_MS));
      const expected = {
        offsetMs: 0 - Math.round(offsets[at]! * 60_000),
        fromMs: untils[at - 1] ?? -Infinity,
        untilMs,
      };
      deepStrictEqual(period, expected, name);
    }
  }
});

Deno.test("zoneRules() takes offsets and aliases, and continues after the data's last year", () => {
  const hoursAt = (name: string, time: string) =>
    (zoneRules(name)?.(Date.parse(time)).offsetMs ?? NaN) / HOUR_MS;
  deepStrictEqual(
    ["+05:30", "-0200", "JST", "utc", "Mars/Olympus", "", "oslo", "Abidjan|LMT GMT"].map((name) =>
      hoursAt(name, "2027-01-15")
    ),
    [5.5, -2, 9, 0, NaN, NaN, NaN, NaN],
  );
  deepStrictEqual(
    ["2498-07-01", "2499-12-01", "2500-07-01", "9999-01-15"].map((time) => hoursAt("Europe/Oslo", time)),
    [2, 1, 2, 1],
  );
});

Deno.test("SQL, MySQL and procedures have the rules of 2026", () => {
  const hours = { "America/Vancouver": -7, "America/Edmonton": -6, "Africa/Casablanca": 0, "Europe/Oslo": 1 };
  const noonMs = Date.parse("2027-01-15T12:00Z");
  for (const [timeZone, offset] of Object.entries(hours)) {
    const time = `${String(12 + offset).padStart(2, "0")}:00:00`;
    strictEqual(atTimeZone("2027-01-15 12:00", timeZone), `2027-01-15 ${time}`);
    strictEqual(offsetOf(timeZone, noonMs / 1_000), offset * 3_600);
    const settings = JSON.stringify(["time", "en-GB", { timeZone }]);
    deepStrictEqual(JSON.parse(runLocaleMethod(settings, `["${noonMs}"]`)), { result: time });
  }
});
