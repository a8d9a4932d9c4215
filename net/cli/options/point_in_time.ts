import { isCalendarDay } from "../../../core/base/text/time_text.ts";
import type { AsOf } from "../../client/mod.ts";
import { parseDuration } from "../../common/duration.ts";
import { UsageError } from "../../common/usage_error.ts";

/** An example time for help and error messages. */
export const TIME_EXAMPLE = "2026-11-21T10:00:00Z";

/** The format that nodes accept. A time in this format is sent unchanged. */
const EXACT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;
const AGO = /^(\d+)\s*(ms|s|sec|second|m|min|minute|h|hour|d|day)s?(\s+ago)?$/i;

const CLOCK = String.raw`(?<hour>\d\d?)(?<minutes>:\d\d(?::\d\d(?:[.,]\d+)?)?)`;
/**
 * Matches a time zone. Abbreviations such as CST are ambiguous, so they are accepted only after a numeric
 * offset. Go prints times in that form.
 */
const ZONE = String.raw`(?:(?<utc>Z|UTC|GMT)|(?<offset>[+-]\d\d(?::?\d\d)?)(?: [a-z]{1,5})?)`;
const WEEKDAY = "(?:(?:mon|tue|wed|thu|fri|sat|sun),? +)?";
const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const MONTH = `(?<month>${MONTHS.join("|")})`;
/**
 * The accepted formats, in order: ISO 8601 and SQL timestamps; email and HTTP header dates; the output of
 * `date`; and the output of `git log`.
 */
const FORMATS: readonly RegExp[] = [
  String.raw`${WEEKDAY}(?:(?<day>\d{4}-\d\d-\d\d|today|yesterday)(?:[T\s]\s*|$))?(?:${CLOCK}\s*${ZONE}?)?`,
  String.raw`${WEEKDAY}(?<date>\d\d?) ${MONTH} (?<year>\d{4}) ${CLOCK}\s*${ZONE}?`,
  String.raw`${WEEKDAY}${MONTH} +(?<date>\d\d?) ${CLOCK} ${ZONE} (?<year>\d{4})`,
  String.raw`${WEEKDAY}${MONTH} +(?<date>\d\d?) ${CLOCK} (?<year>\d{4})\s*${ZONE}?`,
].map((format) => new RegExp(`^${format}$`, "i"));

/**
 * Parses a point in time. The text may be a log index, a time with a zone, a local time (`2026-11-21 10:00`,
 * `10:00`, `yesterday 10:00`) or an age (`10m`, `2 hours ago`). Returns undefined for anything else,
 * including dates that do not exist.
 */
export function readPointInTime(text: string, nowMs: number = Date.now()): AsOf | undefined {
  if (/^\d{1,15}$/.test(text)) return Number(text);
  const [, count, unit = ""] = AGO.exec(text.trim().toLowerCase()) ?? [];
  const ageMs = parseDuration(`${count}${unit === "ms" ? unit : unit.charAt(0)}`);
  const time = ageMs === undefined ? readTime(text.trim(), nowMs) : new Date(nowMs - ageMs);
  if (time === undefined || Number.isNaN(time.getTime())) return undefined;
  return EXACT.test(text) ? text : time.toISOString();
}

/**
 * The maximum amount by which a time may be in the future. This margin is larger than typical clock skew and
 * smaller than any time zone offset.
 */
const AHEAD_MS_MAX = 5 * 60_000;

/**
 * Throws UsageError for a future time. Nodes treat a future time as the present. Without this check, a
 * rollback with the wrong zone or year would appear to succeed.
 */
export function checkNotFuture(pointInTime: AsOf, nowMs: number = Date.now()): void {
  if (typeof pointInTime === "number" || new Date(pointInTime).getTime() <= nowMs + AHEAD_MS_MAX) return;
  const [then, now] = [pointInTime, nowMs].map((time) => new Date(time).toISOString());
  throw new UsageError(
    `Cannot use ${then}: it is in the future (the time is now ${now}); check the date and time zone`,
  );
}

function readTime(text: string, nowMs: number): Date | undefined {
  const parts = FORMATS.map((format) => format.exec(text)?.groups).find((groups) => groups !== undefined) ??
    {};
  const { year, month, date, hour, minutes = ":00", utc, offset } = parts;
  const day = month === undefined
    ? parts.day?.toLowerCase()
    : dayText(Number(year), MONTHS.indexOf(month.toLowerCase()), Number(date));
  const zone = utc === undefined ? offset?.padEnd(5, "0") ?? "" : "Z";
  const clock = `${(hour ?? "0").padStart(2, "0")}${minutes.replace(",", ".")}`;
  if (day !== undefined && day !== "today" && day !== "yesterday") return timeOn(day, clock, zone);
  // Require a time of day, since "yesterday" alone is ambiguous. Reject a zone, since the current day depends
  // on the zone.
  if (hour === undefined || zone !== "") return undefined;
  const isYesterday = day === "yesterday" ||
    (day === undefined && Date.parse(`${localDay(nowMs, 0)}T${clock}`) > nowMs);
  return timeOn(localDay(nowMs, isYesterday ? 1 : 0), clock, "");
}

function timeOn(day: string, clock: string, zone: string): Date | undefined {
  if (!isCalendarDay(day)) return undefined;
  const time = new Date(`${day}T${clock}${zone}`);
  // If a local time does not exist because of daylight saving time, Date silently moves it to the next hour.
  return zone === "" && time.getHours() !== Number.parseInt(clock) % 24 ? undefined : time;
}

function localDay(nowMs: number, daysAgo: number): string {
  const date = new Date(nowMs);
  date.setDate(date.getDate() - daysAgo);
  return dayText(date.getFullYear(), date.getMonth(), date.getDate());
}

function dayText(year: number, monthIndex: number, date: number): string {
  return [year, monthIndex + 1, date].map((part) => String(part).padStart(2, "0")).join("-");
}
