/** Parsing, arithmetic and formatting of dates and times, following MySQL's rules. */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { textOf } from "./arguments.ts";

export interface DateTime {
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly hour: number;
  readonly minute: number;
  readonly second: number;
  readonly micros: number;
  /** Whether the value includes a time of day. */
  readonly hasTime: boolean;
}

export const DAY_SECONDS = 86_400;
export const MICROS = 1_000_000;
/** Each field may have extra leading zeros. Their number is limited to bound backtracking. */
const DELIMITED =
  /^\s*(0{0,16}\d{1,4})[^\d\s](0{0,16}\d{1,2})[^\d\s](0{0,16}\d{1,2})(?:[T\s]+(0{0,16}\d{1,2})(?:[^\d\s](0{0,16}\d{1,2})(?:[^\d\s](0{0,16}\d{1,2})(?:\.(\d*))?)?)?)?/;
const PLAIN = /^\s*(\d{2}|\d{4})(\d\d)(\d\d)(?:T?(\d\d)(\d\d)(\d\d)(?:\.(\d*))?)?(?!\d)/;
const OFFSET = /:\d\d(?:\.\d+)?\s*([+-])(\d\d):?(\d\d)$/;
/** The largest hour in a MySQL TIME value. */
const HOURS_MAX = 838;

/** Parses a date or datetime. Returns undefined for malformed input or a day that does not exist. */
export function dateTimeOf(value: SqlValue | undefined): DateTime | undefined {
  if (value === null || value === undefined) return undefined;
  const text = textOf(value);
  const parts = DELIMITED.exec(text) ?? PLAIN.exec(text);
  if (parts === null) return undefined;
  const [, years = "", months, days, hours, minutes = 0, seconds = 0, fraction = ""] = parts;
  const isZero = Number(years) + Number(months) + Number(days) === 0;
  const year = years.length === 2 && !isZero ? fullYear(Number(years)) : Number(years);
  const [month, day, hour, minute, second] = [months, days, hours ?? 0, minutes, seconds].map(Number);
  const micros = microsOf(fraction);
  const dateTime = {
    year,
    month,
    day,
    hour,
    minute,
    second,
    micros,
    hasTime: hours !== undefined,
  } as DateTime;
  const isValid = month! <= 12 && day! <= (month === 0 ? 31 : daysIn(year, month!)) &&
    hour! < 24 && minute! < 60 && second! < 60;
  if (!isValid) return undefined;
  return micros < MICROS ? dateTime : dateTimeAt(secondsOf(dateTime) + 1);
}

/** Whether a value is a date such as February 30, which is invalid only because its month is too short. */
export function isPastMonthEnd(value: SqlValue): boolean {
  const [, year = 0, month = 0, day = 0] = (DELIMITED.exec(textOf(value)) ?? PLAIN.exec(textOf(value)) ?? [])
    .map(Number);
  return day <= 31 && day > daysIn(year, month);
}

/** Converts a value to UTC if its text ends with an offset such as `+02:00`. */
export function inUtc(found: DateTime, text: string): DateTime {
  const [, sign, hours, minutes] = OFFSET.exec(text) ?? [];
  if (sign === undefined) return found;
  const offset = Number(hours) * 3_600 + Number(minutes) * 60;
  return dateTimeAt(secondsOf(found) + (sign === "-" ? offset : -offset), found.micros);
}

/** Expands a two-digit year to the range from 1970 to 2069. */
export function fullYear(year: number): number {
  return year + (year < 70 ? 2000 : year < 100 ? 1900 : 0);
}

/** Rounds the digits after a decimal point to microseconds. The result may be a whole second. */
function microsOf(fraction: string): number {
  return fraction === "" ? 0 : Math.round(Number(fraction.slice(0, 7).padEnd(7, "0")) / 10);
}

/**
 * Like `dateTimeOf`, but also rejects dates that are unusable in arithmetic, such as `0000-00-00` and
 * `2020-01-00`.
 */
export function realDateTime(value: SqlValue | undefined): DateTime | undefined {
  const dateTime = dateTimeOf(value);
  return dateTime === undefined || dateTime.month === 0 || dateTime.day === 0 ? undefined : dateTime;
}

export function daysIn(year: number, month: number): number {
  if (month === 2) return year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0) ? 29 : 28;
  return [4, 6, 9, 11].includes(month) ? 30 : 31;
}

/** Returns the number of days since January 1, 1970 (https://howardhinnant.github.io/date_algorithms.html). */
export function dayNumber({ year, month, day }: Pick<DateTime, "year" | "month" | "day">): number {
  const shifted = month <= 2 ? year - 1 : year;
  const era = Math.floor(shifted / 400);
  const yearOfEra = shifted - era * 400;
  const dayOfYear = Math.floor((153 * (month + (month > 2 ? -3 : 9)) + 2) / 5) + day - 1;
  return era * 146_097 + yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) +
    dayOfYear -
    719_468;
}

export function dateOfDay(number: number): Pick<DateTime, "year" | "month" | "day"> {
  const date = new Date(number * DAY_SECONDS * 1_000);
  return { year: date.getUTCFullYear(), month: date.getUTCMonth() + 1, day: date.getUTCDate() };
}

/** Returns the number of seconds since January 1, 1970, treating the value as UTC. */
export function secondsOf(dateTime: DateTime): number {
  return dayNumber(dateTime) * DAY_SECONDS + dateTime.hour * 3_600 + dateTime.minute * 60 + dateTime.second;
}

export function dateTimeAt(seconds: number, micros = 0, hasTime = true): DateTime {
  const day = Math.floor(seconds / DAY_SECONDS);
  const rest = seconds - day * DAY_SECONDS;
  const [hour, minute, second] = [Math.floor(rest / 3_600), Math.floor(rest / 60) % 60, rest % 60];
  return { ...dateOfDay(day), hour, minute, second, micros, hasTime };
}

const two = (value: number): string => String(value).padStart(2, "0");

export function dateText({ year, month, day }: Pick<DateTime, "year" | "month" | "day">): string {
  return `${String(year).padStart(4, "0")}-${two(month)}-${two(day)}`;
}

export function timeText({ hour, minute, second, micros }: DateTime): string {
  return `${two(hour)}:${two(minute)}:${two(second)}${fractionText(micros)}`;
}

function fractionText(micros: number): string {
  return micros === 0 ? "" : `.${String(micros).padStart(6, "0")}`;
}

/** Formats a date or datetime. Returns null if the year is outside MySQL's range. */
export function dateTimeText(dateTime: DateTime | undefined): string | null {
  if (dateTime === undefined || !(dateTime.year >= 0 && dateTime.year <= 9999)) return null;
  return dateTime.hasTime ? `${dateText(dateTime)} ${timeText(dateTime)}` : dateText(dateTime);
}

/** Parses `[-][days ]h:m:s`, `hhmmss` or the time part of a datetime, and returns the duration in microseconds. */
export function timeOf(value: SqlValue | undefined): number | undefined {
  if (value === null || value === undefined) return undefined;
  const text = textOf(value).trim();
  const dateTime = /^(?:\d+\D\d+\D\d+[T ]+\d|\d{12})/.test(text) ? dateTimeOf(text) : undefined;
  if (dateTime !== undefined) {
    const { hour, minute, second, micros } = inUtc(dateTime, text);
    return (hour * 3_600 + minute * 60 + second) * MICROS + micros;
  }
  const delimited = /^(-?)(?:(\d+) )?(\d+):(\d{1,2})(?::(\d{1,2}))?(?:\.(\d*))?/.exec(text) ??
    /^(-?)(\d+) (\d\d)$/.exec(text);
  const plain = /^(-?)()(\d*?)(\d{0,2}?)(\d{1,2})(?:\.(\d*))?$/.exec(text);
  const parts = delimited ?? plain;
  if (parts === null) return undefined;
  const [, sign, days = 0, hours = 0, minutes = 0, seconds = 0, fraction = ""] = parts;
  if (Number(minutes) > 59 || Number(seconds) > 59) return undefined;
  const hour = Number(days) * 24 + Number(hours);
  const whole = hour * 3_600 + Number(minutes) * 60 + Number(seconds);
  return (sign === "-" ? -1 : 1) * (whole * MICROS + microsOf(fraction));
}

/** Where a time is expected, MySQL reads only the leading number of a string such as `2026-01-02` or `12abc`. */
export function leadingTime(value: SqlValue): SqlValue {
  if (timeOf(value) !== undefined) return value;
  return /^\s*-?\d+(?![\d:]|-\d+-\d+[T ])/.exec(textOf(value))?.[0] ?? value;
}

/** Formats a duration as a TIME value, which may be negative or exceed 24 hours. */
export function lengthText(micros: number): string {
  const most = (HOURS_MAX * 3_600 + 59 * 60 + 59) * MICROS;
  const length = Math.min(Math.abs(micros), most);
  const seconds = Math.floor(length / MICROS);
  const [hour, minute] = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60];
  const text = `${two(hour)}:${two(minute)}:${two(seconds % 60)}${fractionText(length % MICROS)}`;
  return micros < 0 ? `-${text}` : text;
}

/** Returns the day of the week, where 0 is Sunday. */
export function weekdayOf(dateTime: DateTime): number {
  return ((dayNumber(dateTime) + 4) % 7 + 7) % 7;
}

/**
 * Returns the week number and the year that the week belongs to. `mode` has the same meaning as in MySQL's
 * WEEK().
 */
export function weekOf(dateTime: DateTime, mode: number): { readonly week: number; readonly year: number } {
  const [isMonday, hasYear] = [(mode & 1) !== 0, (mode & 2) !== 0];
  // Depending on the mode, week 1 is either the first week that starts in this year, or the first week with
  // at least four days in this year.
  const isFirstDay = ((mode & 4) !== 0) === isMonday;
  const startOf = (year: number): number => {
    const first = dayNumber({ year, month: 1, day: 1 });
    // The number of days from the start of the week to January 1.
    const passed = (((first + (isMonday ? 3 : 4)) % 7) + 7) % 7;
    const isPart = isFirstDay ? passed > 0 : passed > 3;
    return first - passed + (isPart ? 7 : 0);
  };
  const day = dayNumber(dateTime);
  let { year } = dateTime;
  if (day < startOf(year)) {
    if (!hasYear) return { week: 0, year };
    year -= 1;
  } else if (hasYear && day >= startOf(year + 1)) year += 1;
  return { week: Math.floor((day - startOf(year)) / 7) + 1, year };
}
