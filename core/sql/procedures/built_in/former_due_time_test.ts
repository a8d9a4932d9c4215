import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { Cron } from "croner";
import { zoneRules } from "../../everyday/zone_rules.ts";
import { nextCronTime } from "./cron_times.ts";
import { dueTimeOf } from "./former_due_time.ts";

const HOUR_MS = 3_600_000;
/** For each zone, one that has its former offset in January. */
const FORMER_ZONES: Readonly<Record<string, string>> = {
  "America/Vancouver": "Etc/GMT+8",
  "Canada/Mountain": "Etc/GMT+7",
  "America/Winnipeg": "Etc/GMT+6",
  "America/Havana": "Etc/GMT+5",
  "Africa/Casablanca": "Etc/GMT-1",
  "Europe/Oslo": "Etc/GMT-1",
};
const START_MS = Date.parse("2027-01-11T00:00Z");

function formerNext(cron: string, zone: string, afterMs: number): number {
  const timezone = FORMER_ZONES[zone]!;
  return new Cron(cron, { timezone, fixedTimeRule: "no-wildcard" }).nextRun(new Date(afterMs))!.getTime();
}

/** Runs a timer on the former rules until the upgrade and on the present ones afterward, and counts its runs. */
function countRuns(cron: string, time_zone: string, upgradeMs: number, endMs: number): number {
  const zone = zoneRules(time_zone)!;
  let run = {
    cron,
    time_zone,
    due_ms: formerNext(cron, time_zone, START_MS),
    scheduled_ms: START_MS,
    ran_ms: null as number | null,
  };
  for (let count = 0;; count++) {
    const isFormer = run.due_ms < upgradeMs;
    const nowMs = (isFormer ? run.due_ms : Math.max(upgradeMs, dueTimeOf(run))) + 50;
    if (nowMs > endMs) return count;
    const due_ms = isFormer ? formerNext(cron, time_zone, nowMs) : nextCronTime(cron, zone, nowMs);
    run = { ...run, due_ms, scheduled_ms: nowMs, ran_ms: nowMs };
    if (!isFormer) strictEqual(dueTimeOf(run), due_ms, "a time by the present rules was corrected");
  }
}

Deno.test("an upgrade at any hour neither skips nor repeats a run", () => {
  for (const zone of Object.keys(FORMER_ZONES)) {
    for (const [cron, expected] of [["0 9 * * *", 3], ["30 6,12 * * *", 6], ["0 9 12 1 *", 1]] as const) {
      for (let hour = 24; hour < 48; hour++) {
        const count = countRuns(cron, zone, START_MS + hour * HOUR_MS + 600_000, START_MS + 72 * HOUR_MS);
        strictEqual(count, expected, `${cron} in ${zone}, upgraded in hour ${hour}`);
      }
    }
  }
});

Deno.test("an upgrade between runs in consecutive hours does not repeat the first one", () => {
  const endMs = START_MS + 48 * HOUR_MS;
  strictEqual(countRuns("0 9,10 * * *", "Africa/Casablanca", Date.parse("2027-01-12T08:30Z"), endMs), 4);
  strictEqual(countRuns("0 9,10 * * *", "America/Vancouver", Date.parse("2027-01-12T17:30Z"), endMs), 4);
});

Deno.test("dueTimeOf() gives the scheduled local time, and keeps a retry's time", () => {
  const run = { cron: "0 9 15 1 *", time_zone: "America/Vancouver", scheduled_ms: START_MS, ran_ms: null };
  const dueAt = (time: string, more = {}) =>
    new Date(dueTimeOf({ ...run, due_ms: Date.parse(`2027-01-15T${time}Z`), ...more })).toISOString().slice(
      11,
      16,
    );
  deepStrictEqual(
    [
      dueAt("17:00"),
      dueAt("16:00"),
      dueAt("17:23"),
      dueAt("17:00", { time_zone: "Mars" }),
      dueAt("17:00", { cron: "x" }),
    ],
    ["16:00", "16:00", "17:23", "17:00", "17:00"],
  );
});
