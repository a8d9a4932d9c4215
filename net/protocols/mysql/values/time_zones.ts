/** Converts datetimes between time zones. A zone is an offset such as `+02:00`, or a name such as `Europe/Paris`. */
import { zoneRules } from "../../../../core/sql/everyday/zone_rules.ts";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { textOf } from "../functions/arguments.ts";
import { dateTimeAt, DAY_SECONDS, inUtc, realDateTime, secondsOf } from "../functions/date_times.ts";
import { storedDateTime } from "./temporals.ts";

export const UTC = "UTC";
const OFFSET = /^([+-])(\d{1,2}):(\d\d)$/;

/**
 * Returns a datetime in another zone, in stored form. A zero or invalid date is returned unchanged.
 * @param from the zone of a value that does not end with an offset of its own
 */
export function inZone(value: SqlValue, from: string, to: string): SqlValue {
  const given = value === null ? undefined : realDateTime(value);
  if (given === undefined) return value;
  const utc = inUtc(given, textOf(value));
  const hasOffset = utc !== given || textOf(value).endsWith("Z");
  if (from === to && !hasOffset) return value;
  const instant = hasOffset ? secondsOf(utc) : instantOf(secondsOf(given), from);
  const result = dateTimeAt(instant + (offsetOf(to, instant) ?? 0), given.micros);
  return result.year < 1 || result.year > 9999 ? value : storedDateTime(result);
}

/** As in MySQL, a local time that occurs twice stands for the earlier instant. */
function instantOf(local: number, zone: string): number {
  const offsets = [-DAY_SECONDS, DAY_SECONDS].map((shift) => offsetOf(zone, local + shift) ?? 0);
  return local - (offsets.find((offset) => offsetOf(zone, local - offset) === offset) ?? offsets[0]!);
}

/** Returns the zone's UTC offset in seconds at `instant`, or undefined for an unknown zone. */
export function offsetOf(zone: string, instant: number): number | undefined {
  if (/^(?:SYSTEM|UTC|GMT)$/i.test(zone)) return 0;
  const [, sign, hours, minutes] = OFFSET.exec(zone) ?? [];
  if (hours !== undefined) return (sign === "-" ? -1 : 1) * (Number(hours) * 3_600 + Number(minutes) * 60);
  const period = zoneRules(zone)?.(instant * 1_000);
  return period && period.offsetMs / 1_000;
}
