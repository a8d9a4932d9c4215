/** Implements the format specifiers of DATE_FORMAT and STR_TO_DATE. */
import {
  type DateTime,
  dateTimeAt,
  dateTimeText,
  DAY_SECONDS,
  dayNumber,
  daysIn,
  fullYear,
  timeText,
  weekdayOf,
  weekOf,
} from "./date_times.ts";
import { MysqlFailure } from "../failure.ts";

export const DAYS = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
export const MONTHS = "January|February|March|April|May|June|July|August|September|October|November|December"
  .split("|");
const SHORT_LENGTH = 3;

const two = (value: number): string => String(value).padStart(2, "0");
const hour12 = ({ hour }: DateTime): number => hour % 12 === 0 ? 12 : hour % 12;
const half = ({ hour }: DateTime): string => hour % 24 < 12 ? "AM" : "PM";

const WRITTEN: Readonly<Record<string, (dateTime: DateTime) => string>> = {
  a: (dateTime) => DAYS[weekdayOf(dateTime)]!.slice(0, SHORT_LENGTH),
  b: ({ month }) => MONTHS[month - 1]!.slice(0, SHORT_LENGTH),
  c: ({ month }) => String(month),
  D: ({ day }) => `${day}${day > 10 && day < 14 ? "th" : ["th", "st", "nd", "rd"][day % 10] ?? "th"}`,
  d: ({ day }) => two(day),
  e: ({ day }) => String(day),
  f: ({ micros }) => String(micros).padStart(6, "0"),
  H: ({ hour }) => two(hour),
  h: (dateTime) => two(hour12(dateTime)),
  I: (dateTime) => two(hour12(dateTime)),
  i: ({ minute }) => two(minute),
  j: (dateTime) =>
    String(dayNumber(dateTime) - dayNumber({ ...dateTime, month: 1, day: 1 }) + 1).padStart(3, "0"),
  k: ({ hour }) => String(hour),
  l: (dateTime) => String(hour12(dateTime)),
  M: ({ month }) => MONTHS[month - 1]!,
  m: ({ month }) => two(month),
  p: half,
  r: (dateTime) =>
    `${two(hour12(dateTime))}:${two(dateTime.minute)}:${two(dateTime.second)} ${half(dateTime)}`,
  S: ({ second }) => two(second),
  s: ({ second }) => two(second),
  T: (dateTime) => timeText({ ...dateTime, micros: 0 }),
  U: (dateTime) => two(weekOf(dateTime, 0).week),
  u: (dateTime) => two(weekOf(dateTime, 1).week),
  V: (dateTime) => two(weekOf(dateTime, 2).week),
  v: (dateTime) => two(weekOf(dateTime, 3).week),
  W: (dateTime) => DAYS[weekdayOf(dateTime)]!,
  w: (dateTime) => String(weekdayOf(dateTime)),
  X: (dateTime) => String(weekOf(dateTime, 2).year).padStart(4, "0"),
  x: (dateTime) => String(weekOf(dateTime, 3).year).padStart(4, "0"),
  Y: ({ year }) => String(year).padStart(4, "0"),
  y: ({ year }) => two(year % 100),
};
const NEEDS_MONTH = /%[abjMUuVvWwXx]/;

export function formatted(dateTime: DateTime, format: string): string | null {
  if (format === "" || (dateTime.month === 0 && NEEDS_MONTH.test(format))) return null;
  return format.replace(/%(.)/gs, (_, letter: string) => WRITTEN[letter]?.(dateTime) ?? letter);
}

type Parts = Record<string, number>;
const NUMBERS: Readonly<Record<string, readonly [part: string, digits: number]>> = {
  ...{ Y: ["year", 4], m: ["month", 2], c: ["month", 2], d: ["day", 2], e: ["day", 2], H: ["hour", 2] },
  ...{ k: ["hour", 2], h: ["hour12", 2], I: ["hour12", 2], l: ["hour12", 2], i: ["minute", 2] },
  ...{ s: ["second", 2], S: ["second", 2], j: ["dayOfYear", 3], y: ["year", 2], D: ["day", 2] },
  ...{ U: ["week", 2], u: ["week", 2], V: ["week", 2], v: ["week", 2], w: ["weekday", 1] },
  ...{ X: ["year", 4], x: ["year", 4] },
};
const SHORTHANDS: Readonly<Record<string, string>> = { "%T": "%H:%i:%S", "%r": "%h:%i:%S %p" };

/** The specifiers that skip digits, letters and punctuation. */
const SKIPPED: Readonly<Record<string, RegExp>> = { "%#": /\d/, "%@": /[a-z]/i, "%.": /[!-/:-@[-`{-~]/ };
/** No specifier reads more characters than this. */
const PART_LENGTH_MAX = 12;

/** Returns the type that STR_TO_DATE returns for a format. */
export function kindOfFormat(format: string): "date" | "datetime" | "time" {
  if (!/%[fHIhiklrSsT]/.test(format)) return "date";
  return /%[abcDdejMmUuVvWwXxYy]/.test(format) ? "datetime" : "time";
}

/**
 * Implements STR_TO_DATE. Returns null if the string does not match the format.
 * @param isStrict whether text after the last specifier is an error
 */
export function parsed(text: string, format: string, isStrict = false): string | null {
  const parts: Parts = {};
  let at = 0;
  const letters = format.replace(/%[Tr]/g, (letter) => SHORTHANDS[letter]!);
  for (const [chunk] of letters.matchAll(/%.|\s+|[^%\s]/gs)) {
    while (/\s/.test(text[at] ?? "")) at += 1;
    if (/^\s/.test(chunk)) continue;
    if (at >= text.length) break;
    if (Object.hasOwn(SKIPPED, chunk)) {
      while (SKIPPED[chunk]!.test(text[at] ?? "")) at += 1;
      continue;
    }
    const length = chunk.startsWith("%") && chunk !== "%%"
      ? readPart(text.slice(at, at + PART_LENGTH_MAX), chunk[1]!, parts)
      : text[at] === chunk.at(-1)
      ? 1
      : 0;
    if (length === 0) return null;
    at += length;
  }
  const result = written(parts, letters);
  if (result === null || !isStrict || text.slice(at).trim() === "") return result;
  throw new MysqlFailure(
    1292,
    "22007",
    `Truncated incorrect ${kindOfFormat(format)} value: '${text.slice(0, 128)}'`,
  );
}

/** @returns the number of characters consumed, or 0 if the input does not match the specifier */
function readPart(text: string, letter: string, parts: Parts): number {
  const number = NUMBERS[letter];
  if (number !== undefined) {
    const digits = new RegExp(`^\\d{1,${number[1]}}`).exec(text)?.[0] ?? "";
    parts[number[0]] = number[0] === "year" && digits.length <= 2 ? fullYear(Number(digits)) : Number(digits);
    // %D is followed by a suffix such as "nd".
    return letter === "D" && digits !== "" ? digits.length + 2 : digits.length;
  }
  if (letter === "f") {
    const digits = /^\d{1,6}/.exec(text)?.[0] ?? "";
    parts["micros"] = Number(digits.padEnd(6, "0"));
    return digits.length;
  }
  if (letter === "p") {
    const found = /^[ap]m/i.exec(text)?.[0] ?? "";
    parts["isAfternoon"] = found.toLowerCase() === "pm" ? 1 : 0;
    return found.length;
  }
  const names = /[Mb]/.test(letter) ? MONTHS : /[Wa]/.test(letter) ? DAYS : [];
  // Any unambiguous prefix of a name matches.
  const word = /^[a-z]*/.exec(text.toLowerCase())![0];
  const length = /[MW]/.test(letter) ? undefined : SHORT_LENGTH;
  const [name, other] = names.filter((each) => each.slice(0, length).toLowerCase().startsWith(word));
  if (name === undefined || other !== undefined) return 0;
  if (names === MONTHS) parts["month"] = names.indexOf(name) + 1;
  else parts["weekday"] = names.indexOf(name);
  return word.length;
}

function written(parts: Parts, format: string): string | null {
  const { hour12: short, isAfternoon, year = 0, month = 0, day = 0, minute = 0, second = 0, micros = 0 } =
    parts;
  if (short === undefined ? isAfternoon !== undefined : short < 1 || short > 12) return null;
  const hour = short === undefined ? parts["hour"] ?? 0 : short % 12 + (isAfternoon ?? 0) * 12;
  if (hour > 23 || minute > 59 || second > 59 || month > 12) return null;
  const kind = kindOfFormat(format);
  const time = { hour, minute, second, micros, hasTime: kind !== "date" };
  if (kind === "time") return timeText({ year, month, day, ...time });
  if (parts["dayOfYear"] !== undefined || parts["week"] !== undefined) {
    const date = countedDate(year, parts, format);
    return dateTimeText(date && { ...date, ...time });
  }
  // As in MySQL's default mode, a zero month or day is invalid.
  if (month === 0 || day === 0 || day > daysIn(year, month)) return null;
  return dateTimeText({ year, month, day, ...time });
}

/** Computes the date from the day of the year, or from the week number and the weekday. */
function countedDate(
  year: number,
  { dayOfYear, week, weekday }: Parts,
  format: string,
): DateTime | undefined {
  const dateAt = (days: number): DateTime =>
    dateTimeAt((dayNumber({ year, month: 1, day: 1 }) + days) * DAY_SECONDS);
  if (dayOfYear !== undefined) return dayOfYear === 0 ? undefined : dateAt(dayOfYear - 1);
  if (weekday === undefined || weekday > 6 || week! > 53) return undefined;
  const isMonday = /%[uv]/.test(format);
  // Week 1 contains January 4 if weeks start on Monday, and January 7 otherwise.
  const [anchor, shift] = isMonday ? [3, 6] : [6, 0];
  return dateAt(anchor - (weekdayOf(dateAt(anchor)) + shift) % 7 + (week! - 1) * 7 + (weekday + shift) % 7);
}
