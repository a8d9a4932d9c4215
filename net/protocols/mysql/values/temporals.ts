/** Converts dates and times to and from the strings that SQLite holds. See `TemporalType`. */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { type Given, textOf } from "../functions/arguments.ts";
import {
  dateText,
  type DateTime,
  dateTimeAt,
  dateTimeOf,
  inUtc,
  lengthText,
  MICROS,
  secondsOf,
  timeOf,
  timeText,
} from "../functions/date_times.ts";
import { isNumeric, type MysqlType, TEMPORAL_SCALE_MAX, type TemporalType } from "./types.ts";

/** Matches values that are certain to be valid and already in stored form. */
const USUAL = {
  date: /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])$/,
  datetime: /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8]) (?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d$/,
  time: /^\d\d:[0-5]\d:[0-5]\d$/,
};

/** @returns null if the value is not a valid date or time */
export function toTemporal(value: Given, from: MysqlType, to: TemporalType): SqlValue {
  const text = isNumeric(from) && to.kind !== "time" ? paddedDigits(textOf(value)) : textOf(value);
  if (USUAL[to.kind].test(text)) return text;
  const scale = to.isCompared === true ? TEMPORAL_SCALE_MAX : to.scale;
  const invalid = to.isCompared === true ? value : null;
  if (to.kind === "time") {
    const micros = from.kind === "date" ? 0 : timeOf(text);
    return micros === undefined
      ? invalid
      : lengthText(roundedMicros(micros, scale)).replace(/(\.\d{3})000$/, "$1");
  }
  const found = dateTimeOf(text);
  if (found === undefined) return invalid;
  if (to.kind === "date" && to.isCompared !== true) return dateText(inUtc(found, text));
  const rounded = roundedDateTime(inUtc(found, text), scale);
  if (rounded.year > 9999) return invalid;
  const stored = storedDateTime(rounded);
  return to.kind === "date" ? stored.replace(/ 00:00:00$/, "") : stored;
}

/** Restores the leading zeros of a number that stands for a date, such as 50102 for January 2, 2005. */
function paddedDigits(number: string): string {
  return number.replace(
    /^\d+/,
    (digits) => digits.padStart(digits.length <= 6 ? 6 : digits.length > 8 ? 12 : 0, "0"),
  );
}

function roundedMicros(micros: number, scale: number): number {
  const unit = 10 ** (TEMPORAL_SCALE_MAX - scale);
  return Math.sign(micros) * Math.round(Math.abs(micros) / unit) * unit;
}

export function roundedDateTime(found: DateTime, scale: number): DateTime {
  const micros = roundedMicros(found.micros, scale);
  return micros < MICROS ? { ...found, micros } : dateTimeAt(secondsOf(found) + 1, 0);
}

export function storedDateTime(dateTime: DateTime): string {
  return `${dateText(dateTime)} ${timeText(dateTime).replace(/(\.\d{3})000$/, "$1")}`;
}

/** Returns a stored value as MySQL prints it, with the fraction padded to `scale` digits. */
export function printedTemporal(stored: string, scale: number): string {
  if (scale === 0 || !/:\d\d(?:\.\d+)?$/.test(stored)) return stored;
  const [whole, fraction = ""] = stored.split(".");
  return `${whole}.${fraction.replace(/0+$/, "").padEnd(scale, "0")}`;
}

/** Returns the number that a stored value stands for in arithmetic, such as 20260131 for January 31, 2026. */
export function temporalDigits(stored: string, { kind }: TemporalType): string {
  return stored.replace(kind === "time" ? /:/g : /[-: T]/g, "");
}
