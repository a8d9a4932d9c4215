import type { SqlValue } from "../../../../core/sql/values.ts";
import { type Functions, type Given, lenient, numberOf, strict, textOf, wholeOf } from "./arguments.ts";
import { DAYS, formatted, MONTHS, parsed } from "./date_time_formats.ts";
import {
  dateOfDay,
  dateText,
  type DateTime,
  dateTimeAt,
  dateTimeOf,
  dateTimeText,
  DAY_SECONDS,
  dayNumber,
  daysIn,
  lengthText,
  MICROS,
  realDateTime,
  secondsOf,
  timeOf,
  weekdayOf,
  weekOf,
} from "./date_times.ts";

/** The number of days from year 0 to 1970 in MySQL's calendar. */
const DAYS_TO_1970 = 719_528;
const OFFSET = /^([+-])(\d{1,2}):(\d\d)$/;

/** The length of each interval unit, in microseconds or months. */
const UNITS: Readonly<Record<string, { readonly micros: number } | { readonly months: number }>> = {
  MICROSECOND: { micros: 1 },
  SECOND: { micros: MICROS },
  MINUTE: { micros: 60 * MICROS },
  HOUR: { micros: 3_600 * MICROS },
  DAY: { micros: DAY_SECONDS * MICROS },
  WEEK: { micros: 7 * DAY_SECONDS * MICROS },
  MONTH: { months: 1 },
  QUARTER: { months: 3 },
  YEAR: { months: 12 },
};
const PARTS = ["YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND", "MICROSECOND"];

/** The first day beyond MySQL's date range. */
const BEYOND = dayNumber({ year: 10_000, month: 1, day: 1 });

function dayText(day: number): string | undefined {
  return day < BEYOND ? dateText(dateOfDay(day)) : undefined;
}

export const DATE_FUNCTIONS: Functions = {
  addtime: strict(2, ([start, length]) => timeAdded(start!, length!, 1)),
  subtime: strict(2, ([start, length]) => timeAdded(start!, length!, -1)),
  convert_tz: strict(3, ([value, from, to]) => inOtherZone(realDateTime(value), textOf(from), textOf(to))),
  date_add: strict(3, ([value, amount, unit]) => added(value!, amount!, textOf(unit).toUpperCase(), 1)),
  date_sub: strict(3, ([value, amount, unit]) => added(value!, amount!, textOf(unit).toUpperCase(), -1)),
  date_format: strict([2, 3], ([value, format]) => {
    const dateTime = dateTimeOf(value);
    return dateTime === undefined ? null : formatted(dateTime, textOf(format));
  }),
  time_format: strict(2, ([value, format]) => timeFormatted(timeOf(value), textOf(format))),
  str_to_date: strict(2, ([text, format]) => parsed(textOf(text), textOf(format))),
  dayname: named((dateTime) => DAYS[weekdayOf(dateTime)]!),
  monthname: named(({ month }) => MONTHS[month - 1]!),
  week: strict([1, 2], ([value, mode = 0]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : weekOf(dateTime, wholeOf(mode)).week;
  }),
  yearweek: strict([1, 2], ([value, mode = 0]) => {
    const dateTime = realDateTime(value);
    if (dateTime === undefined) return null;
    const { year, week } = weekOf(dateTime, wholeOf(mode) | 2);
    return year * 100 + week;
  }),
  timestampdiff: strict(3, ([unit, from, to]) => {
    const [start, end] = [realDateTime(from), realDateTime(to)];
    return start === undefined || end === undefined
      ? null
      : difference(textOf(unit).toUpperCase(), start, end);
  }),
  timediff: strict(2, ([a, b]) => {
    const [end, start] = [instantOf(a), instantOf(b)];
    return end === undefined || start === undefined ? null : lengthText(end - start);
  }),
  timestamp: strict([1, 2], ([value, length]) => {
    const dateTime = realDateTime(value);
    if (dateTime === undefined) return null;
    const whole = dateTimeText({ ...dateTime, hasTime: true })!;
    return length === undefined ? whole : timeAdded(whole, length, 1);
  }),
  to_days: strict(1, ([value]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : dayNumber(dateTime) + DAYS_TO_1970;
  }),
  to_seconds: strict(1, ([value]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : secondsOf(dateTime) + DAYS_TO_1970 * DAY_SECONDS;
  }),
  from_days: strict(1, ([days]) => dayText(wholeOf(days) - DAYS_TO_1970) ?? "0000-00-00"),
  makedate: strict(2, ([year, day]) => {
    if (wholeOf(day) < 1) return null;
    const years = wholeOf(year) + (wholeOf(year) < 70 ? 2000 : wholeOf(year) < 100 ? 1900 : 0);
    return dayText(dayNumber({ year: years, month: 1, day: 1 }) + wholeOf(day) - 1) ?? null;
  }),
  maketime: strict(3, ([hour, minute, second]) => {
    const [minutes, seconds] = [wholeOf(minute), numberOf(second)];
    if (minutes < 0 || minutes > 59 || seconds < 0 || seconds >= 60) return null;
    const length = (Math.abs(wholeOf(hour)) * 3_600 + minutes * 60 + seconds) * MICROS;
    return lengthText(wholeOf(hour) < 0 ? -length : length);
  }),
  sec_to_time: strict(1, ([seconds]) => lengthText(Math.round(numberOf(seconds) * MICROS))),
  time_to_sec: strict(1, ([value]) => {
    const time = timeOf(value);
    return time === undefined ? null : Math.trunc(time / MICROS);
  }),
  microsecond: strict(1, ([value]) => {
    const time = timeOf(value);
    return time === undefined ? null : Math.abs(time % MICROS);
  }),
  period_add: strict(2, ([period, months]) => periodAt(monthsOf(wholeOf(period)) + wholeOf(months))),
  period_diff: strict(2, ([a, b]) => monthsOf(wholeOf(a)) - monthsOf(wholeOf(b))),
  extract: lenient(2, ([unit, value]) => extracted(textOf(unit).toUpperCase(), value!)),
};

function named(write: (dateTime: DateTime) => string): Functions[string] {
  return strict(1, ([value]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : write(dateTime);
  });
}

/** Converts a datetime to microseconds since 1970, or a time to its duration in microseconds. */
function instantOf(value: SqlValue | undefined): number | undefined {
  const dateTime = /^\d+-\d+-\d/.test(textOf(value)) ? realDateTime(value) : undefined;
  return dateTime === undefined ? timeOf(value) : secondsOf(dateTime) * MICROS + dateTime.micros;
}

function timeAdded(start: Given, length: Given, direction: 1 | -1): string | null {
  const [dateTime, time] = [
    /^\d+-\d+-\d/.test(textOf(start)) ? realDateTime(start) : undefined,
    timeOf(length),
  ];
  if (time === undefined) return null;
  if (dateTime !== undefined) return dateTimeText(moved({ ...dateTime, hasTime: true }, time * direction));
  const own = timeOf(start);
  return own === undefined ? null : lengthText(own + time * direction);
}

function moved(dateTime: DateTime, micros: number): DateTime {
  const all = dateTime.micros + micros;
  const seconds = Math.floor(all / MICROS);
  return dateTimeAt(secondsOf(dateTime) + seconds, all - seconds * MICROS, dateTime.hasTime);
}

function movedMonths(dateTime: DateTime, months: number): DateTime | undefined {
  const all = dateTime.year * 12 + dateTime.month - 1 + months;
  const [year, month] = [Math.floor(all / 12), ((all % 12) + 12) % 12 + 1];
  if (year < 0 || year > 9999) return undefined;
  return { ...dateTime, year, month, day: Math.min(dateTime.day, daysIn(year, month)) };
}

/**
 * Adds an interval. For a compound unit such as `DAY_HOUR`, the amount is a list of numbers with arbitrary
 * separators, ending with the smallest unit.
 */
function added(value: Given, amount: Given, unit: string, direction: 1 | -1): string | null {
  const start = realDateTime(value);
  if (start === undefined) return null;
  const [first = "", last] = unit.split("_");
  const names = last === undefined ? [first] : PARTS.slice(PARTS.indexOf(first), PARTS.indexOf(last) + 1);
  const text = textOf(amount);
  const numbers = last === undefined
    ? [numberOf(amount)]
    : (text.match(/\d+/g) ?? []).map(Number).slice(-names.length);
  const sign = (last !== undefined && text.trim().startsWith("-") ? -1 : 1) * direction;
  const hasTime = start.hasTime || names.some((name) => /HOUR|MINUTE|SECOND/.test(name));
  let dateTime: DateTime | undefined = { ...start, hasTime };
  for (const [at, number] of numbers.entries()) {
    const known = UNITS[names[names.length - numbers.length + at]!];
    if (known === undefined) throw new Error(`Unknown interval unit ${unit}`);
    if (dateTime === undefined) return null;
    // Only seconds may be fractional.
    const whole = unit === "SECOND" ? number : Math.sign(number) * Math.round(Math.abs(number));
    dateTime = "months" in known
      ? movedMonths(dateTime, sign * whole * known.months)
      : moved(dateTime, Math.round(sign * whole * known.micros));
  }
  return dateTimeText(dateTime);
}

function difference(unit: string, start: DateTime, end: DateTime): number {
  const micros = (secondsOf(end) - secondsOf(start)) * MICROS + end.micros - start.micros;
  const known = UNITS[unit.replace("SQL_TSI_", "")];
  if (known === undefined) throw new Error(`Unknown unit ${unit}`);
  if ("micros" in known) return Math.trunc(micros / known.micros) + 0;
  const [from, to] = micros < 0 ? [end, start] : [start, end];
  const rest = ({ day, hour, minute, second, micros }: DateTime): number =>
    (((day * 24 + hour) * 60 + minute) * 60 + second) * MICROS + micros;
  const months = (to.year - from.year) * 12 + to.month - from.month - (rest(to) < rest(from) ? 1 : 0);
  return Math.floor(months / known.months) * (micros < 0 ? -1 : 1) + 0;
}

function timeFormatted(micros: number | undefined, format: string): string | null {
  if (micros === undefined) return null;
  const [length, sign] = [Math.abs(micros), micros < 0 ? "-" : ""];
  const hours = Math.floor(length / MICROS / 3_600);
  const dateTime = { ...dateTimeAt(Math.floor(length / MICROS), length % MICROS), hour: hours };
  return sign + formatted({ ...dateTime, year: 0, month: 0, day: 0 }, format);
}

function monthsOf(period: number): number {
  const year = Math.floor(period / 100);
  return (year + (year < 70 ? 2000 : year < 100 ? 1900 : 0)) * 12 + period % 100 - 1;
}

function periodAt(months: number): number {
  return Math.floor(months / 12) * 100 + months % 12 + 1;
}

/**
 * Implements EXTRACT. For a compound unit such as `DAY_MINUTE`, the result is the concatenated digits of
 * every part from the day to the minute.
 */
function extracted(unit: string, value: SqlValue): number | null {
  const dateTime = /^\s*-?\d+:/.test(textOf(value)) ? undefined : dateTimeOf(value);
  const time = dateTime === undefined ? timeOf(value) : undefined;
  if (dateTime === undefined && time === undefined) return null;
  const { year, month, day, hour, minute, second, micros } = dateTime ??
    { ...dateTimeAt(0), ...{ year: 0, month: 0, day: 0 }, ...partsOfTime(time!) };
  if (unit === "QUARTER") return Math.ceil(month / 3);
  if (unit === "WEEK") return dateTime === undefined ? null : weekOf(dateTime, 0).week;
  const values = [year, month, day, hour, minute, second, micros];
  const [first = "", last = first] = unit.split("_");
  const [from, to] = [PARTS.indexOf(first), PARTS.indexOf(last)];
  if (from < 0 || to < from) throw new Error(`Unknown unit ${unit}`);
  return values.slice(from, to + 1).reduce((all, part, at) =>
    all * (PARTS[from + at] === "MICROSECOND" ? MICROS : 100) + part
  );
}

function partsOfTime(time: number): Pick<DateTime, "hour" | "minute" | "second" | "micros"> {
  const seconds = Math.floor(Math.abs(time) / MICROS);
  const [hour, minute] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  return { hour, minute, second: seconds % 60, micros: Math.abs(time) % MICROS };
}

function inOtherZone(dateTime: DateTime | undefined, from: string, to: string): string | null {
  if (dateTime === undefined) return null;
  const local = secondsOf(dateTime);
  const before = offsetOf(from, local);
  if (before === undefined) return null;
  // The first lookup treated local time as UTC, so look up the offset again at the corrected instant.
  const instant = local - (offsetOf(from, local - before) ?? before);
  const after = offsetOf(to, instant);
  return after === undefined ? null : dateTimeText(dateTimeAt(instant + after, dateTime.micros));
}

const zones = new Map<string, Intl.DateTimeFormat>();
/** The cache size limit. There are about 600 time zone names. */
const ZONES_MAX = 1_000;

/** Returns the zone's UTC offset in seconds at `instant`, or undefined for an unknown zone. */
export function offsetOf(zone: string, instant: number): number | undefined {
  if (/^(?:SYSTEM|UTC|GMT)$/i.test(zone)) return 0;
  const [, sign, hours, minutes] = OFFSET.exec(zone) ?? [];
  if (hours !== undefined) return (sign === "-" ? -1 : 1) * (Number(hours) * 3_600 + Number(minutes) * 60);
  try {
    let format = zones.get(zone);
    if (format === undefined) {
      format = new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" });
      if (zones.size >= ZONES_MAX) zones.clear();
      zones.set(zone, format);
    }
    const name = format.formatToParts(instant * 1_000).find(({ type }) => type === "timeZoneName")?.value ??
      "";
    return name === "GMT" ? 0 : offsetOf(name.replace("GMT", ""), instant);
  } catch {
    return undefined;
  }
}
