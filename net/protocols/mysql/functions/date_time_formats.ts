/** Implements the format specifiers of DATE_FORMAT and STR_TO_DATE. */
import {
  dateOfDay,
  dateText,
  type DateTime,
  dateTimeText,
  dayNumber,
  daysIn,
  timeText,
  weekdayOf,
  weekOf,
} from "./date_times.ts";

export const DAYS = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"];
export const MONTHS = "January|February|March|April|May|June|July|August|September|October|November|December"
  .split("|");
const SHORT_LENGTH = 3;

const two = (value: number): string => String(value).padStart(2, "0");
const hour12 = ({ hour }: DateTime): number => hour % 12 === 0 ? 12 : hour % 12;
const half = ({ hour }: DateTime): string => hour < 12 ? "AM" : "PM";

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
const NEEDS_DAY = /%[abDjMUuVvWwXx]/;

export function formatted(dateTime: DateTime, format: string): string | null {
  if ((dateTime.month === 0 || dateTime.day === 0) && NEEDS_DAY.test(format)) return null;
  return format.replace(/%(.)/gs, (_, letter: string) => WRITTEN[letter]?.(dateTime) ?? letter);
}

type Parts = Record<string, number>;
const NUMBERS: Readonly<Record<string, readonly [part: string, digits: number]>> = {
  ...{ Y: ["year", 4], m: ["month", 2], c: ["month", 2], d: ["day", 2], e: ["day", 2], H: ["hour", 2] },
  ...{ k: ["hour", 2], h: ["hour12", 2], I: ["hour12", 2], l: ["hour12", 2], i: ["minute", 2] },
  ...{ s: ["second", 2], S: ["second", 2], j: ["dayOfYear", 3], y: ["shortYear", 2] },
};
const SHORTHANDS: Readonly<Record<string, string>> = { "%T": "%H:%i:%S", "%r": "%h:%i:%S %p" };

/** Implements STR_TO_DATE. Returns null if the string does not match the format. */
export function parsed(text: string, format: string): string | null {
  const parts: Parts = {};
  let at = 0;
  const letters = format.replace(/%[Tr]/g, (letter) => SHORTHANDS[letter]!);
  for (const [chunk] of letters.matchAll(/%.|\s+|[^%\s]/gs)) {
    while (/\s/.test(text[at] ?? "")) at += 1;
    if (/^\s/.test(chunk)) continue;
    if (at >= text.length) break;
    const length = chunk.startsWith("%") && chunk !== "%%"
      ? readPart(text.slice(at), chunk[1]!, parts)
      : text[at] === chunk.at(-1)
      ? 1
      : 0;
    if (length === 0) return null;
    at += length;
  }
  return written(parts, letters);
}

/** @returns the number of characters consumed, or 0 if the input does not match the specifier */
function readPart(text: string, letter: string, parts: Parts): number {
  const number = NUMBERS[letter];
  if (number !== undefined) {
    const digits = new RegExp(`^\\d{1,${number[1]}}`).exec(text)?.[0] ?? "";
    if (digits !== "") parts[number[0]] = Number(digits);
    return digits.length;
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
  const isLong = /[MW]/.test(letter);
  const found = names.findIndex((name) => {
    const wanted = (isLong ? name : name.slice(0, SHORT_LENGTH)).toLowerCase();
    return text.toLowerCase().startsWith(wanted);
  });
  if (found < 0) return 0;
  if (names === MONTHS) parts["month"] = found + 1;
  return isLong ? names[found]!.length : SHORT_LENGTH;
}

function written(parts: Parts, format: string): string | null {
  const { shortYear, hour12: short, isAfternoon = 0, dayOfYear } = parts;
  const year = parts["year"] ?? (shortYear === undefined ? 0 : shortYear + (shortYear < 70 ? 2000 : 1900));
  const hour = short === undefined ? parts["hour"] ?? 0 : short % 12 + isAfternoon * 12;
  const { month = 0, day = 0, minute = 0, second = 0, micros = 0 } = parts;
  const dateTime: DateTime = {
    year,
    month,
    day,
    hour,
    minute,
    second,
    micros,
    hasTime: /%[fHIhiklpSs]/.test(format),
  };
  if (hour > 23 || minute > 59 || second > 59 || month > 12) return null;
  if (!/%[abcDdejMmUuVvWwXxYy]/.test(format)) return timeText(dateTime);
  if (dayOfYear !== undefined) {
    return dateTimeText({ ...dateTime, ...dateOfDay(dayNumber({ year, month: 1, day: 1 }) + dayOfYear - 1) });
  }
  // In strict mode, MySQL rejects dates with a zero month or an out-of-range day.
  if (month === 0 || day === 0 || day > daysIn(year, month)) return null;
  return dateTime.hasTime ? dateTimeText(dateTime) : dateText(dateTime);
}
