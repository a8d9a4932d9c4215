/**
 * Translations of the MySQL functions that clients commonly use. Any other function is passed to SQLite
 * unchanged.
 */
import { unsupported } from "../failure.ts";
import { FUNCTION_FORMS, own, RANDOM, type Rewrite, UUID } from "./function_forms.ts";
import { positionOf } from "./top_level.ts";

/** Translations of calls without arguments. */
export const CALLS: ReadonlyMap<string, string> = new Map([
  ["NOW", "CURRENT_TIMESTAMP"],
  ["CURRENT_TIMESTAMP", "CURRENT_TIMESTAMP"],
  ["LOCALTIME", "CURRENT_TIMESTAMP"],
  ["LOCALTIMESTAMP", "CURRENT_TIMESTAMP"],
  ["SYSDATE", "CURRENT_TIMESTAMP"],
  ["UTC_DATE", "CURRENT_DATE"],
  ["UTC_TIME", "CURRENT_TIME"],
  ["UTC_TIMESTAMP", "CURRENT_TIMESTAMP"],
  ["CURDATE", "CURRENT_DATE"],
  ["CURRENT_DATE", "CURRENT_DATE"],
  ["CURTIME", "CURRENT_TIME"],
  ["CURRENT_TIME", "CURRENT_TIME"],
  ["UNIX_TIMESTAMP", "unixepoch()"],
  ["RAND", RANDOM],
  ["UUID", UUID],
]);

/** Extracts one part of a datetime as a number. */
const part = (format: string): Rewrite => (dateTime) => `CAST(strftime('${format}', ${dateTime}) AS INTEGER)`;

/** Translations of calls with arguments. The arguments are already in SQLite syntax. */
export const FUNCTIONS: ReadonlyMap<string, Rewrite> = new Map<string, Rewrite>([
  ...FUNCTION_FORMS,
  ["ADDDATE", (dateTime, interval) => moved(dateTime, inDays(interval), 1)],
  ["CHAR_LENGTH", (text) => `length(${text})`],
  ["CONVERT_TZ", inOtherZone],
  ["DATE_ADD", (dateTime, interval) => moved(dateTime, interval, 1)],
  ["DATE_FORMAT", (dateTime, format) => dateTimeFormat("date_format", dateTime, format)],
  // The precision in `CURRENT_TIMESTAMP(6)` is ignored, because SQLite returns whole seconds.
  ["CURRENT_TIMESTAMP", () => "CURRENT_TIMESTAMP"],
  ["DATE_SUB", (dateTime, interval) => moved(dateTime, interval, -1)],
  ["DAY", part("%d")],
  ["DAYOFMONTH", part("%d")],
  ["DAYOFWEEK", (dateTime) => `(1 + strftime('%w', ${dateTime}))`],
  ["DAYOFYEAR", part("%j")],
  ["FORMAT", format],
  ["FROM_UNIXTIME", fromSeconds],
  ["HOUR", part("%H")],
  ["LCASE", (text) => `lower(${text})`],
  ["LEFT", (text, count) => `substr(${text}, 1, ${count})`],
  ["LENGTH", (text) => `octet_length(${text})`],
  ["LOCATE", locate],
  ["MINUTE", part("%M")],
  ["MONTH", part("%m")],
  ["NOW", () => "CURRENT_TIMESTAMP"],
  ["QUARTER", (dateTime) => `((strftime('%m', ${dateTime}) + 2) / 3)`],
  ["RIGHT", (text, count) => `substr(${text}, -(${count}), ${count})`],
  ["SECOND", part("%S")],
  ["STR_TO_DATE", strToDate],
  ["SUBDATE", (dateTime, interval) => moved(dateTime, inDays(interval), -1)],
  // The result has millisecond precision.
  ["SYSDATE", (decimals) => `substr(strftime('%Y-%m-%d %H:%M:%f000', 'now'), 1, 20 + (${decimals}))`],
  ["TIMEDIFF", timeDifference],
  ["TIME_FORMAT", (dateTime, format) => dateTimeFormat("time_format", dateTime, format)],
  ["UCASE", (text) => `upper(${text})`],
  ["UNIX_TIMESTAMP", (dateTime) => `unixepoch(${dateTime})`],
  ["YEAR", part("%Y")],
]);

/**
 * No SQLite build accepts more arguments than this. The limit also prevents a stack overflow, which would
 * occur with several times as many arguments.
 */
const ARGUMENTS_MAX = 32_767;

/** @param name a key of `FUNCTIONS` */
export function rewritten(name: string, values: readonly string[]): string {
  const rewrite = FUNCTIONS.get(name)!;
  if (values.length > ARGUMENTS_MAX) throw unsupported(`${name} with ${values.length} arguments`);
  if (rewrite.length === 0 || rewrite.length === values.length) return rewrite(...values);
  throw unsupported(`${name} with ${values.length} arguments instead of ${rewrite.length}`);
}

/**
 * MySQL's FORMAT adds thousands separators to a number, whereas SQLite's FORMAT is `printf`. If the first
 * argument is a string, the call is assumed to use SQLite's function.
 */
function format(...values: readonly string[]): string {
  if (values[0]?.trim().startsWith("'")) return `format(${values.join()})`;
  return own("format", values);
}

/** The result may be negative or exceed 24 hours. */
function timeDifference(a: string, b: string): string {
  return `(SELECT iif(s IS NULL, NULL, format('%s%02d:%02d:%02d', iif(s < 0, '-', ''), abs(s) / 3600, abs(s) / 60 % 60, abs(s) % 60))
    FROM (SELECT unixepoch(${a}) - unixepoch(${b}) AS s))`;
}

function fromSeconds(...[seconds = "", format]: readonly string[]): string {
  const dateTime = `datetime(${seconds}, 'unixepoch')`;
  return format === undefined ? dateTime : dateTimeFormat("date_format", dateTime, format);
}

/** The search is case-insensitive. */
function locate(...[part = "", whole = "", start]: readonly string[]): string {
  return start === undefined ? `instr(lower(${whole}), lower(${part}))` : own("locate", [part, whole, start]);
}

const UNIT = /\s(\w{3,})\s?$/;
/** Each interval unit as a multiple of a unit that SQLite supports. */
const UNITS: Readonly<Record<string, readonly [count: number, unit: string]>> = {
  SECOND: [1, "second"],
  MINUTE: [1, "minute"],
  HOUR: [1, "hour"],
  DAY: [1, "day"],
  WEEK: [7, "day"],
  MONTH: [1, "month"],
  QUARTER: [3, "month"],
  YEAR: [1, "year"],
};

/** A bare number, as in `ADDDATE(a, 5)`, is a number of days. */
function inDays(interval: string): string {
  return positionOf("INTERVAL", interval) < 0 ? ` INTERVAL ${interval} DAY` : interval;
}

/**
 * Adds or subtracts an interval. Adding whole days to a date yields a date rather than a datetime. This
 * matters because SQLite compares them as strings, so a date does not equal midnight on the same day.
 */
function moved(dateTime: string, interval: string, direction: 1 | -1): string {
  const start = positionOf("INTERVAL", interval);
  const end = UNIT.exec(interval);
  const [count, unit] = UNITS[end?.[1]?.toUpperCase() ?? ""] ?? [];
  if (start < 0 || end === null) throw unsupported(`The interval ${interval.trim()}`);
  const amount = interval.slice(start + "INTERVAL".length, end.index);
  if (count === undefined) {
    return own(direction > 0 ? "date_add" : "date_sub", [dateTime, amount, `'${end[1]}'`]);
  }
  const step = `(${direction * count} * (${amount})) || ' ${unit}'`;
  const inTime = `datetime(${dateTime}, ${step}, 'floor')`;
  if (/^(?:second|minute|hour)$/.test(unit!)) return inTime;
  // With `floor`, one month after January 31 is the last day of February.
  return `iif(length(${dateTime}) = 10, date(${dateTime}, ${step}, 'floor'), ${inTime})`;
}

/** SQLite supports only numeric offsets, so named time zones need walraft's function. */
function inOtherZone(dateTime: string, from: string, to: string): string {
  const [back, there] = [from, to].map((zone) => {
    const name = zone.trim().replace(/^'(?:UTC|GMT|SYSTEM)'$/i, "'+00:00'");
    return /^'([+-])(\d\d:\d\d)'$/.exec(name);
  });
  if (!back || !there) return own("convert_tz", [dateTime, from, to]);
  return `datetime(${dateTime}, '${back[1] === "+" ? "-" : "+"}${back[2]}', ${there[0]})`;
}

function strToDate(text: string, format: string): string {
  const [isKnown, time] = /^\s*'%Y-%m-%d( %H:%i(?::%s)?)?'\s*$/.exec(format) ?? [];
  if (isKnown === undefined) return own("str_to_date", [text, format]);
  return `${time === undefined ? "date" : "datetime"}(${text})`;
}

/**
 * Maps MySQL format specifiers to their SQLite equivalents. For example, `%M` is the month name in MySQL but
 * the minute in SQLite.
 */
const FORMATS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ["%d", "%H", "%I", "%j", "%m", "%p", "%S", "%w", "%Y", "%%"].map((each) => [each, each]),
  ),
  "%h": "%I",
  "%i": "%M",
  "%s": "%S",
  "%T": "%H:%M:%S",
};

/** Uses `strftime` unless the format needs day names, month names or unpadded numbers, which `strftime` lacks. */
function dateTimeFormat(name: string, dateTime: string, format: string): string {
  const isKnown = /^\s*'(?:[^']|'')*'\s*$/.test(format) &&
    (format.match(/%./g) ?? []).every((letter) => Object.hasOwn(FORMATS, letter));
  if (!isKnown) return own(name, [dateTime, format]);
  return `strftime(${format.replace(/%./g, (letter) => FORMATS[letter]!)}, ${dateTime})`;
}
