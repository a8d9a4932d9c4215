/**
 * The canonical formats for stored and compared dates, which SQLite compares as strings. A DATE is
 * `2026-01-02`. A DATETIME is `2026-01-02 03:04:05`, followed by three or six digits if it has fractional
 * seconds.
 */
import {
  dateText,
  type DateTime,
  dateTimeAt,
  dateTimeOf,
  secondsOf,
  timeText,
} from "../functions/date_times.ts";

export type DateTimeKind = "date" | "datetime";

const WHOLE = /^\s*\d{4}-\d\d?-\d\d?(?:[T ]+[\d:.]+\s*(?:Z|[+-]\d\d:?\d\d)?)?\s*$/;
const STORED: Readonly<Record<DateTimeKind, RegExp>> = {
  date: /^\d{4}-\d\d-\d\d$/,
  datetime: /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d$/,
};
const OFFSET = /:\d\d(?:\.\d+)?\s*([+-])(\d\d):?(\d\d)$/;

/** @param declared the column's declared type */
export function dateTimeKind(declared: string): DateTimeKind | undefined {
  const [word = ""] = /^\w+/.exec(declared.toLowerCase()) ?? [];
  return word === "date" ? "date" : word === "datetime" || word === "timestamp" ? "datetime" : undefined;
}

export function mayBeDateTime(text: string): boolean {
  return text[4] === "-" && WHOLE.test(text);
}

/**
 * Converts a value to the format of a column of this kind. Other strings are unchanged, and a time other than
 * midnight is kept even for a DATE column.
 */
export function comparedDateTime(given: string, kind: DateTimeKind): string {
  if (STORED[kind].test(given) || !mayBeDateTime(given)) return given;
  const found = dateTimeOf(given);
  if (found === undefined) return given;
  const text = dateTimeText(inUtc(found, given));
  return kind === "date" ? text.replace(/ 00:00:00$/, "") : text;
}

export function dateTimeText(dateTime: DateTime): string {
  const { micros } = dateTime;
  const fraction = micros === 0 ? "" : `.${String(micros).padStart(6, "0").replace(/000$/, "")}`;
  return `${dateText(dateTime)} ${timeText({ ...dateTime, micros: 0 })}${fraction}`;
}

/** Converts a value with an offset such as `+02:00` to UTC. */
export function inUtc(found: DateTime, given: string): DateTime {
  const [, sign, hours, minutes] = OFFSET.exec(given) ?? [];
  if (sign === undefined) return found;
  const offset = Number(hours) * 3_600 + Number(minutes) * 60;
  return dateTimeAt(secondsOf(found) + (sign === "-" ? offset : -offset), found.micros);
}
