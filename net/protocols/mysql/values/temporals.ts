/** Converts dates and times to and from the strings that SQLite holds. See `TemporalType`. */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { type Given, textOf } from "../functions/arguments.ts";
import {
  dateText,
  type DateTime,
  dateTimeAt,
  dateTimeOf,
  lengthText,
  MICROS,
  secondsOf,
  timeOf,
  timeText,
} from "../functions/date_times.ts";
import { type MysqlType, TEMPORAL_SCALE_MAX, type TemporalType } from "./types.ts";

/** Matches values that are certain to be valid and already in stored form. */
const USUAL = {
  date: /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])$/,
  datetime: /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8]) (?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d$/,
  time: /^\d\d:[0-5]\d:[0-5]\d$/,
};
const OFFSET = /:\d\d(?:\.\d+)?\s*([+-])(\d\d):?(\d\d)$/;

/** @returns null if the value is not a valid date or time */
export function toTemporal(value: Given, from: MysqlType, to: TemporalType): SqlValue {
  const text = value === 0 && to.kind !== "time" ? "0000-00-00" : textOf(value);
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
  if (to.kind === "date" && to.isCompared !== true) return dateText(found);
  const stored = storedDateTime(roundedDateTime(inUtc(found, text), scale));
  return to.kind === "date" ? stored.replace(/ 00:00:00$/, "") : stored;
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

/** Converts a value to UTC if its text ends with an offset such as `+02:00`. */
export function inUtc(found: DateTime, text: string): DateTime {
  const [, sign, hours, minutes] = OFFSET.exec(text) ?? [];
  if (sign === undefined) return found;
  const offset = Number(hours) * 3_600 + Number(minutes) * 60;
  return dateTimeAt(secondsOf(found) + (sign === "-" ? offset : -offset), found.micros);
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
