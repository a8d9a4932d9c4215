/** The rules with which releases before 0.14 computed due times, for the zones that changed in 2026. */
import type { Milliseconds } from "../../../base/ids.ts";
import { zoneRules } from "../../everyday/zone_rules.ts";

type OffsetAt = (atMs: Milliseconds) => Milliseconds;

const HOUR_MS = 3_600_000;
/** Until this time, the former and the present rules agree. */
const FIRST_CHANGE_MS = Date.UTC(2026, 8, 1);
/** Morocco was an hour ahead of UTC, except between these days at 02:00 UTC. A stored run is at most four years away. */
const RAMADANS = [
  ["2027-02-07", "2027-03-14"],
  ["2028-01-23", "2028-03-05"],
  ["2029-01-14", "2029-02-18"],
  ["2029-12-30", "2030-02-10"],
  ["2030-12-22", "2031-01-26"],
].map((days) => days.map((day) => Date.parse(`${day}T02:00Z`)) as [Milliseconds, Milliseconds]);

function like(name: string): OffsetAt {
  return (atMs) => zoneRules(name)!(atMs).offsetMs;
}

/** Cuba changed its clocks two hours before New York in spring, and one hour before it in fall. */
function inCuba(atMs: Milliseconds): Milliseconds {
  const hours = new Date(atMs).getUTCMonth() < 6 ? 2 : 1;
  return like("America/New_York")(atMs + hours * HOUR_MS);
}

function inMorocco(atMs: Milliseconds): Milliseconds {
  return RAMADANS.some(([fromMs, untilMs]) => fromMs <= atMs && atMs < untilMs) ? 0 : HOUR_MS;
}

const ZONES: readonly (readonly [names: readonly string[], offsetAt: OffsetAt])[] = [
  [["america/vancouver", "canada/pacific"], like("America/Los_Angeles")],
  [["america/edmonton", "america/inuvik", "america/yellowknife", "canada/mountain"], like("America/Denver")],
  [["america/winnipeg", "america/rainy_river", "canada/central"], like("America/Chicago")],
  [["america/havana", "cuba"], inCuba],
  [["africa/casablanca", "africa/el_aaiun"], inMorocco],
];

/** Returns a zone's offset by the former rules, or undefined where those cannot differ from the present ones. */
export function formerOffsetMs(timeZone: string, atMs: Milliseconds): Milliseconds | undefined {
  if (atMs < FIRST_CHANGE_MS) return undefined;
  const name = timeZone.toLowerCase();
  return ZONES.find(([names]) => names.includes(name))?.[1](atMs);
}
