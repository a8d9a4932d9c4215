/**
 * The MySQL functions of the SQLite dialect. All other functions are SQLite's own. Do not correct these rewrites:
 * programs that were written for version 0.2 rely on their results.
 */
import { unsupported } from "../../failure.ts";
import { positionOf } from "../top_level.ts";

/** Calls without arguments. */
export const CALLS: ReadonlyMap<string, string> = new Map([
  ["NOW", "CURRENT_TIMESTAMP"],
  ["CURRENT_TIMESTAMP", "CURRENT_TIMESTAMP"],
  ["LOCALTIMESTAMP", "CURRENT_TIMESTAMP"],
  ["UTC_TIMESTAMP", "CURRENT_TIMESTAMP"],
  ["CURDATE", "CURRENT_DATE"],
  ["CURRENT_DATE", "CURRENT_DATE"],
  ["CURTIME", "CURRENT_TIME"],
  ["CURRENT_TIME", "CURRENT_TIME"],
  ["UNIX_TIMESTAMP", "unixepoch()"],
  ["UUID", "lower(hex(randomblob(16)))"],
]);

/** A rewrite needs one argument for each of its parameters. With a rest parameter, it accepts any number. */
type Rewrite = (...values: readonly string[]) => string;

/** Returns a part of a date or time as a number. */
const part = (format: string): Rewrite => (time) => `CAST(strftime('${format}', ${time}) AS INTEGER)`;

/** Calls with arguments. The arguments are already translated. */
export const FUNCTIONS: ReadonlyMap<string, Rewrite> = new Map<string, Rewrite>([
  ["CAST", (value) => cast(...partsAt("AS", value))],
  ["CHAR_LENGTH", (text) => `length(${text})`],
  ["CONCAT", (...texts) => `(${texts.length === 1 ? `${texts[0]} || ''` : texts.join(" || ")})`],
  ["CONVERT", convert],
  ["CONVERT_TZ", (time, from, to) => `datetime(${time}, ${zone(from, -1)}, ${zone(to, 1)})`],
  ["DATE_ADD", (time, interval) => moved(time, interval, 1)],
  ["DATE_FORMAT", (time, format) => `strftime(${toSqliteFormat(format)}, ${time})`],
  ["CURRENT_TIMESTAMP", () => "CURRENT_TIMESTAMP"],
  ["DATE_SUB", (time, interval) => moved(time, interval, -1)],
  ["DAY", part("%d")],
  ["DAYOFMONTH", part("%d")],
  ["DAYOFWEEK", (time) => `(1 + strftime('%w', ${time}))`],
  ["DAYOFYEAR", part("%j")],
  ["FORMAT", format],
  ["FROM_UNIXTIME", (seconds) => `datetime(${seconds}, 'unixepoch')`],
  ["GREATEST", (...values) => `max(${values.join()})`],
  ["GROUP_CONCAT", groupConcat],
  ["HOUR", part("%H")],
  ["IF", (condition, yes, no) => `iif(${condition},${yes},${no})`],
  ["ISNULL", (value) => `(${value} IS NULL)`],
  ["LAST_INSERT_ID", (value) => `(${value})`],
  ["LCASE", (text) => `lower(${text})`],
  ["LEAST", (...values) => `min(${values.join()})`],
  ["LEFT", (text, count) => `substr(${text}, 1, ${count})`],
  ["LENGTH", (text) => `octet_length(${text})`],
  ["LOCATE", (part, whole) => `instr(${whole}, ${part})`],
  ["MINUTE", part("%M")],
  ["MONTH", part("%m")],
  ["NOW", () => "CURRENT_TIMESTAMP"],
  ["QUARTER", (time) => `((strftime('%m', ${time}) + 2) / 3)`],
  ["RIGHT", (text, count) => `substr(${text}, -(${count}), ${count})`],
  ["SECOND", part("%S")],
  ["STR_TO_DATE", strToDate],
  ["TIMEDIFF", timeDifference],
  ["TIME_FORMAT", (time, format) => `strftime(${toSqliteFormat(format)}, ${time})`],
  ["UCASE", (text) => `upper(${text})`],
  ["UNIX_TIMESTAMP", (time) => `unixepoch(${time})`],
  ["YEAR", part("%Y")],
]);

/** @param name one of `FUNCTIONS` */
export function rewritten(name: string, values: readonly string[]): string {
  const rewrite = FUNCTIONS.get(name)!;
  if (rewrite.length === 0 || rewrite.length === values.length) return rewrite(...values);
  throw unsupported(`${name} with ${values.length} arguments in the SQLite dialect (pass ${rewrite.length})`);
}

const TYPE = /^\s*(\w+)\s*(?:\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\))?/;

/** SQLite treats an unknown type as numeric, so it would cast a date to its year. */
function cast(value: string, type: string): string {
  const [, word = "", length, decimals = "0"] = TYPE.exec(type) ?? [];
  switch (word.toUpperCase()) {
    case "SIGNED":
    case "UNSIGNED":
      return `CAST(iif(typeof(${value}) = 'real', round(${value}), ${value}) AS INTEGER)`;
    case "DECIMAL": {
      const number = `CAST(${value} AS NUMERIC)`;
      return `iif(typeof(${number}) = 'real', round(${number}, ${decimals}), ${number})`;
    }
    case "CHAR":
    case "NCHAR":
      return length === undefined ? `CAST(${value} AS TEXT)` : `substr(CAST(${value} AS TEXT), 1, ${length})`;
    case "BINARY":
      return `CAST(${value} AS BLOB)`;
    case "JSON":
      return `CAST(${value} AS TEXT)`;
    case "DATE":
    case "DATETIME":
    case "TIME":
      return `${word.toLowerCase()}(${value})`;
  }
  return `CAST(${value} AS ${type})`;
}

/** `CONVERT(value USING charset)` has no effect, and `CONVERT(value, type)` is a CAST. */
function convert(...[value = "", type]: readonly string[]): string {
  return type === undefined ? `(${partsAt("USING", value)[0]})` : cast(value, type);
}

/** Returns the text before and after a keyword. */
function partsAt(word: string, text: string): [before: string, after: string] {
  const at = positionOf(word, text);
  return at < 0 ? [text, ""] : [text.slice(0, at).trimEnd(), text.slice(at + word.length).trim()];
}

/** SQLite's FORMAT is `printf`, whose first argument is a string. */
function format(...values: readonly string[]): string {
  if (values[0]?.trim().startsWith("'")) return `format(${values.join()})`;
  throw unsupported("FORMAT of a number in the SQLite dialect (use ROUND)");
}

/** The result may be negative or exceed 24 hours. */
function timeDifference(a: string, b: string): string {
  return `(SELECT iif(s IS NULL, NULL, format('%s%02d:%02d:%02d', iif(s < 0, '-', ''), abs(s) / 3600, abs(s) / 60 % 60, abs(s) % 60))
    FROM (SELECT unixepoch(${a}) - unixepoch(${b}) AS s))`;
}

const UNIT = /\s(\w{3,7})\s?$/;
/** Each unit as a multiple of one of SQLite's units. */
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

/** Adds an interval. A date remains a date unless the unit is shorter than a day. */
function moved(time: string, interval: string, direction: 1 | -1): string {
  const start = positionOf("INTERVAL", interval);
  const end = UNIT.exec(interval);
  const [count, unit] = UNITS[end?.[1]?.toUpperCase() ?? ""] ?? [];
  if (start < 0 || count === undefined) {
    throw unsupported(`The interval ${interval.trim()} in the SQLite dialect`);
  }
  const amount = interval.slice(start + "INTERVAL".length, end?.index);
  const step = `(${direction * count} * (${amount})) || ' ${unit}'`;
  const inTime = `datetime(${time}, ${step}, 'floor')`;
  if (/^(?:second|minute|hour)$/.test(unit!)) return inTime;
  // With `floor`, one month after January 31 is the last day of February.
  return `iif(length(${time}) = 10, date(${time}, ${step}, 'floor'), ${inTime})`;
}

/** Returns the modifier that converts from UTC to a time zone, or in the opposite direction. */
function zone(value: string, direction: 1 | -1): string {
  const name = /^\s*'([^']*)'\s*$/.exec(value)?.[1];
  // The zone is a variable or a column. An unknown zone yields NULL, as in MySQL.
  if (name === undefined) {
    const own = `iif(${value} IN ('SYSTEM', 'UTC', 'GMT'), '+00:00', ${value})`;
    return direction === 1 ? own : `(iif(${own} LIKE '-%', '+', '-') || substr(${own}, 2))`;
  }
  const [, sign, hours] = /^([+-])(\d\d:\d\d)$/.exec(/^(?:UTC|GMT|SYSTEM)$/i.test(name) ? "+00:00" : name) ??
    [];
  if (hours === undefined) {
    throw unsupported(`The time zone ${name} in the SQLite dialect (use an offset such as +02:00)`);
  }
  return `'${(sign === "+") === (direction === 1) ? "+" : "-"}${hours}'`;
}

function strToDate(text: string, format: string): string {
  const [, time] = /^\s*'%Y-%m-%d( %H:%i(?::%s)?)?'\s*$/.exec(format) ?? [undefined, null];
  if (time === null) throw unsupported(`STR_TO_DATE with the format ${format.trim()} in the SQLite dialect`);
  return `${time === undefined ? "date" : "datetime"}(${text})`;
}

/** SQLite takes the separator as an argument before ORDER BY. */
function groupConcat(...values: readonly string[]): string {
  const [all, separator] = partsAt("SEPARATOR", values.join());
  if (separator === "" || separator === "','") return `group_concat(${all})`;
  const [texts, order] = partsAt("ORDER", all);
  return `group_concat(${texts}, ${separator}${order === "" ? "" : ` ORDER ${order}`})`;
}

/** The MySQL format specifiers that SQLite has an equivalent for. */
const FORMATS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ["%d", "%H", "%I", "%j", "%m", "%p", "%S", "%w", "%Y", "%%"].map((each) => [each, each]),
  ),
  "%h": "%I",
  "%i": "%M",
  "%s": "%S",
  "%T": "%H:%M:%S",
};

function toSqliteFormat(format: string): string {
  if (!/^\s*'(?:[^']|'')*'\s*$/.test(format)) throw unsupported("A computed format in the SQLite dialect");
  return format.replace(/%./g, (letter) => {
    if (Object.hasOwn(FORMATS, letter)) return FORMATS[letter]!;
    throw unsupported(`${letter} in the format ${format.trim()} in the SQLite dialect`);
  });
}
