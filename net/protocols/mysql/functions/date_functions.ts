import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { roundedDateTime } from "../values/temporals.ts";
import { inZone, offsetOf } from "../values/time_zones.ts";
import { type Functions, type Given, numberOf, strict, textOf, wholeOf } from "./arguments.ts";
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
  fullYear,
  inUtc,
  leadingTime,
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

/** The length of each interval unit, in microseconds or months. */
export const UNITS = new Map<string, { readonly micros: number } | { readonly months: number }>([
  ["MICROSECOND", { micros: 1 }],
  ["SECOND", { micros: MICROS }],
  ["MINUTE", { micros: 60 * MICROS }],
  ["HOUR", { micros: 3_600 * MICROS }],
  ["DAY", { micros: DAY_SECONDS * MICROS }],
  ["WEEK", { micros: 7 * DAY_SECONDS * MICROS }],
  ["MONTH", { months: 1 }],
  ["QUARTER", { months: 3 }],
  ["YEAR", { months: 12 }],
]);
const PARTS = ["YEAR", "MONTH", "DAY", "HOUR", "MINUTE", "SECOND", "MICROSECOND"];

/** Returns the parts of a unit, such as DAY, HOUR and MINUTE for `DAY_MINUTE`. An unknown unit has no parts. */
export function partsOfUnit(unit: string): readonly string[] {
  if (UNITS.has(unit)) return [unit];
  if (!/^(?:YEAR_MONTH|(?:DAY|HOUR|MINUTE|SECOND)_[A-Z]+)$/.test(unit)) return [];
  const [first, last] = unit.split("_").map((name) => PARTS.indexOf(name));
  return last! > first! ? PARTS.slice(first, last! + 1) : [];
}

/** The first Unix time beyond MySQL's range, which ends on January 18, 3001. */
export const UNIX_SECONDS_END = 32_536_771_200;

/** The first day beyond MySQL's date range. */
const BEYOND = dayNumber({ year: 10_000, month: 1, day: 1 });

function dayText(day: number): string | undefined {
  return day < BEYOND ? dateText(dateOfDay(day)) : undefined;
}

export const DATE_FUNCTIONS: Functions = {
  leading_time: strict(1, "executor", ([value]) => leadingTime(value!)),
  addtime: strict(2, "executor", ([start, length]) => timeAdded(start!, length!, 1)),
  subtime: strict(2, "executor", ([start, length]) => timeAdded(start!, length!, -1)),
  convert_tz: strict(
    3,
    "executor",
    ([value, from, to]) => inOtherZone(realDateTime(value), textOf(from), textOf(to)),
  ),
  in_zone: strict(3, "executor", ([value, from, to]) => inZone(value!, textOf(from), textOf(to))),
  date_add: strict(
    3,
    "inline",
    ([value, amount, unit]) => movedText(value!, amount!, textOf(unit).toUpperCase(), 1),
  ),
  date_sub: strict(
    3,
    "inline",
    ([value, amount, unit]) => movedText(value!, amount!, textOf(unit).toUpperCase(), -1),
  ),
  date_format: strict([2, 3], "executor", ([value, format]) => {
    const dateTime = dateTimeOf(value);
    return dateTime === undefined ? null : formatted(dateTime, textOf(format));
  }),
  time_format: strict(2, "executor", ([value, format]) => timeFormatted(timeOf(value), textOf(format))),
  str_to_date: strict(2, "executor", ([text, format]) => parsed(textOf(text), textOf(format))),
  /** STR_TO_DATE in a strict write. */
  checked_str_to_date: strict(2, "executor", ([text, format]) => {
    const result = parsed(textOf(text), textOf(format), true);
    if (result !== null) return result;
    const shown = textOf(text).slice(0, 128);
    throw new MysqlFailure(1411, "HY000", `Incorrect datetime value: '${shown}' for function str_to_date`);
  }),
  dayname: strict(1, "executor", ([value]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : DAYS[weekdayOf(dateTime)]!;
  }),
  monthname: strict(1, "executor", ([value]) => MONTHS[(dateTimeOf(value)?.month ?? 0) - 1] ?? null),
  week: strict([1, 2], "executor", ([value, mode = 0]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : weekOf(dateTime, wholeOf(mode)).week;
  }),
  yearweek: strict([1, 2], "executor", ([value, mode = 0]) => {
    const dateTime = realDateTime(value);
    if (dateTime === undefined) return null;
    const { year, week } = weekOf(dateTime, wholeOf(mode) | 2);
    return year * 100 + week;
  }),
  timestampdiff: strict(3, "executor", ([unit, from, to]) => {
    const [start, end] = [realDateTime(from), realDateTime(to)];
    return start === undefined || end === undefined
      ? null
      : difference(textOf(unit).toUpperCase(), start, end);
  }),
  timediff: strict(2, "executor", ([a, b]) => timeDifference(a!, b!)),
  unix_timestamp: strict(
    2,
    "executor",
    ([value, scale]) => unixTime(value!, Math.max(0, Math.min(wholeOf(scale), 6))),
  ),
  timestamp: strict([1, 2], "executor", ([value, length]) => {
    const dateTime = realDateTime(value);
    if (dateTime === undefined) return null;
    const whole = dateTimeText({ ...dateTime, hasTime: true })!;
    return length === undefined ? whole : timeAdded(whole, length, 1);
  }),
  to_days: strict(1, "executor", ([value]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : dayNumber(dateTime) + DAYS_TO_1970;
  }),
  to_seconds: strict(1, "executor", ([value]) => {
    const dateTime = realDateTime(value);
    return dateTime === undefined ? null : secondsOf(dateTime) + DAYS_TO_1970 * DAY_SECONDS;
  }),
  from_days: strict(
    1,
    "executor",
    ([days]) => (wholeOf(days) > 365 && dayText(wholeOf(days) - DAYS_TO_1970)) || "0000-00-00",
  ),
  makedate: strict(2, "executor", ([year, day]) => {
    if (wholeOf(day) < 1 || wholeOf(year) < 0) return null;
    return dayText(dayNumber({ year: fullYear(wholeOf(year)), month: 1, day: 1 }) + wholeOf(day) - 1) ?? null;
  }),
  maketime: strict(3, "executor", ([hour, minute, second]) => {
    const [minutes, seconds] = [wholeOf(minute), numberOf(second)];
    if (minutes < 0 || minutes > 59 || seconds < 0 || seconds >= 60) return null;
    const length = Math.round((Math.abs(wholeOf(hour)) * 3_600 + minutes * 60 + seconds) * MICROS);
    return lengthText(wholeOf(hour) < 0 ? -length : length);
  }),
  sec_to_time: strict(1, "executor", ([seconds]) => lengthText(Math.round(numberOf(seconds) * MICROS))),
  time_to_sec: strict(1, "executor", ([value]) => {
    const time = timeOf(value);
    return time === undefined ? null : Math.trunc(time / MICROS) + 0;
  }),
  microsecond: strict(1, "executor", ([value]) => {
    const time = timeOrMidnight(value!);
    return time === undefined ? null : Math.abs(time % MICROS);
  }),
  period_add: strict(
    2,
    "executor",
    ([period, months]) => periodAt(monthsOf(wholeOf(period)) + wholeOf(months)),
  ),
  period_diff: strict(2, "executor", ([a, b]) => monthsOf(wholeOf(a)) - monthsOf(wholeOf(b))),
  extract: strict(2, "executor", ([unit, value]) => extracted(textOf(unit).toUpperCase(), value!)),
};

/** Like `timeOf`, but also accepts a date. */
function timeOrMidnight(value: Given): number | undefined {
  return timeOf(value) ?? (dateTimeOf(value) && 0);
}

/** Whether an argument that may be a datetime or a time begins with a date. */
function startsWithDate(value: Given): boolean {
  return /^\s*(?:\d+[-/]\d+[-/]\d|\d{12})/.test(textOf(value));
}

function microsBetween(start: DateTime, end: DateTime): number {
  return (secondsOf(end) - secondsOf(start)) * MICROS + end.micros - start.micros;
}

/** Returns null unless both values are times, both are dates, or both are datetimes. */
function timeDifference(a: Given, b: Given): string | null {
  if (startsWithDate(a) !== startsWithDate(b)) return null;
  if (!startsWithDate(a)) {
    const [end, start] = [timeOf(a), timeOf(b)];
    return end === undefined || start === undefined ? null : lengthText(end - start);
  }
  const [end, start] = [dateTimeOf(a), dateTimeOf(b)];
  return end === undefined || start?.hasTime !== end.hasTime ? null : lengthText(microsBetween(start, end));
}

function timeAdded(start: Given, length: Given, direction: 1 | -1): string | null {
  const time = startsWithDate(length) ? undefined : timeOf(length);
  if (time === undefined) return null;
  if (startsWithDate(start)) {
    const dateTime = realDateTime(start);
    return dateTimeText(dateTime && moved({ ...dateTime, hasTime: true }, time * direction));
  }
  const own = timeOf(start);
  return own === undefined ? null : lengthText(own + time * direction);
}

/**
 * Returns the Unix time as an integer if `scale` is 0, and as a decimal string otherwise. An invalid date
 * gives 0.
 */
function unixTime(value: Given, scale: number): SqlValue {
  const found = realDateTime(value);
  const dateTime = found && roundedDateTime(inUtc(found, textOf(value)), scale);
  const seconds = dateTime === undefined ? 0 : secondsOf(dateTime);
  const [whole, micros] = seconds > 0 && seconds < UNIX_SECONDS_END ? [seconds, dateTime!.micros] : [0, 0];
  return scale === 0 ? whole : `${whole}.${String(micros).padStart(6, "0").slice(0, scale)}`;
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
export function movedText(value: Given, amount: Given, unit: string, direction: 1 | -1): string | null {
  const names = partsOfUnit(unit);
  if (names.length === 0) throw new Error(`Unknown interval unit ${unit}`);
  const found = realDateTime(value);
  // Only seconds may be fractional.
  const numbers = names.length > 1
    ? compoundAmounts(textOf(amount), names)
    : [unit === "SECOND" ? numberOf(amount) : wholeOf(amount)];
  if (found === undefined || numbers.length > names.length) return null;
  let [months, micros] = [0, 0];
  for (const [at, number] of numbers.entries()) {
    const length = UNITS.get(names.at(at - numbers.length)!)!;
    if ("months" in length) months += direction * number * length.months;
    else micros += Math.round(direction * number * length.micros);
  }
  const start = { ...inUtc(found, textOf(value)), hasTime: found.hasTime || /HOUR|MINUTE|SECOND/.test(unit) };
  return dateTimeText(months === 0 ? moved(start, micros) : movedMonths(start, months));
}

/** Parses the numbers in a compound interval. Parsing stops after one more number than the unit has parts. */
function compoundAmounts(text: string, names: readonly string[]): readonly number[] {
  const digits = text.matchAll(/\d+/g).take(names.length + 1).map(([each]) => each).toArray();
  // The last number is a fraction of a second, so the 5 in `1.5` means 500,000 microseconds.
  if (names.at(-1) === "MICROSECOND" && digits.length > 0) digits.push(digits.pop()!.padEnd(6, "0"));
  return digits.map((each) => text.trimStart().startsWith("-") ? -Number(each) : Number(each));
}

function difference(unit: string, start: DateTime, end: DateTime): number {
  const micros = microsBetween(start, end);
  const known = UNITS.get(unit.replace("SQL_TSI_", ""));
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
  const text = formatted({ ...dateTime, year: 0, month: 0, day: 0 }, format);
  return text === null ? null : sign + text;
}

function monthsOf(period: number): number {
  if (period <= 0 || period % 100 === 0 || period % 100 > 12) {
    throw new MysqlFailure(1210, "HY000", `Incorrect period ${period}; use the form YYYYMM or YYMM`);
  }
  return fullYear(Math.floor(period / 100)) * 12 + period % 100 - 1;
}

function periodAt(months: number): number {
  return Math.floor(months / 12) * 100 + months % 12 + 1;
}

/**
 * Implements EXTRACT. For a compound unit such as `DAY_MINUTE`, the result is the concatenated digits of
 * every part from the day to the minute.
 */
function extracted(unit: string, value: Given): number | null {
  const names = partsOfUnit(unit);
  if (names.length === 0) throw new Error(`Unknown unit ${unit}`);
  const isTime = /^(?:HOUR|MINUTE|SECOND|MICRO)/.test(unit) ||
    (unit.startsWith("DAY_") && !startsWithDate(value));
  const time = isTime ? timeOrMidnight(value) : 0;
  const dateTime = isTime ? { ...dateTimeAt(0), day: 0, ...partsOfTime(time ?? 0) } : dateTimeOf(value);
  if (dateTime === undefined || time === undefined) return null;
  const { year, month, day, hour, minute, second, micros } = dateTime;
  if (unit === "QUARTER") return Math.ceil(month / 3);
  if (unit === "WEEK") return month === 0 || day === 0 ? null : weekOf(dateTime, 0).week;
  const values = [year, month, day, hour, minute, second, micros];
  const digits = names.reduce(
    (all, name) => all * (name === "MICROSECOND" ? MICROS : 100) + values[PARTS.indexOf(name)]!,
    0,
  );
  return time < 0 ? 0 - digits : digits;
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
  if (after === undefined) return null;
  // MySQL does not convert a value outside the range of Unix times.
  const isInRange = instant > 0 && instant < UNIX_SECONDS_END;
  return dateTimeText(dateTimeAt(isInRange ? instant + after : local, dateTime.micros));
}
