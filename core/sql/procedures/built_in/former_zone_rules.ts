/** The rules with which releases before 0.14 computed due times, for the zones that changed in 2026. */
import type { Milliseconds } from "../../../base/ids.ts";
import { zoneRules } from "../../everyday/zone_rules.ts";

type OffsetAt = (atMs: Milliseconds) => Milliseconds;

const HOUR_MS = 3_600_000;
/** Until September 2026, the former and the present rules agree. */
const FIRST_CHANGE_MS = 1_788_220_800_000;
/** Morocco was an hour ahead of UTC, except between these times. A stored run is at most four years away. */
const RAMADANS = [
  [1_801_965_600_000, 1_804_989_600_000], // 2027-02-07 to 2027-03-14
  [1_832_205_600_000, 1_835_834_400_000], // 2028-01-23 to 2028-03-05
  [1_863_050_400_000, 1_866_074_400_000], // 2029-01-14 to 2029-02-18
  [1_893_290_400_000, 1_896_919_200_000], // 2029-12-30 to 2030-02-10
  [1_924_135_200_000, 1_927_159_200_000], // 2030-12-22 to 2031-01-26
] as const;

function like(name: string): OffsetAt {
  return (atMs) => zoneRules(name)!(atMs).offsetMs;
}

/** Cuba changed its clocks two hours before New York in spring, and one hour before it in fall. */
function inCuba(atMs: Milliseconds): Milliseconds {
  const inNewYork = like("America/New_York");
  return Math.max(inNewYork(atMs + HOUR_MS), inNewYork(atMs + 2 * HOUR_MS));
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
