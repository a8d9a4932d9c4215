/**
 * Converts a value to the form in which a column stores it, or rejects the value. SQLite alone would accept strings
 * of any length, words in numeric columns and invalid dates.
 */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure, unsupported } from "../failure.ts";
import { bytesOf, type Given, textOf } from "../functions/arguments.ts";
import { isPastMonthEnd, MICROS, timeOf } from "../functions/date_times.ts";
import { foldCase } from "./collation.ts";
import { convertValue } from "./convert.ts";
import { decimalOf, digitsOf, fitsNumber, isInt64, numberOfDigits, NUMERIC_PREFIX } from "./decimals.ts";
import { normalizedJson } from "./json.ts";
import { toTemporal } from "./temporals.ts";
import { inZone, UTC } from "./time_zones.ts";
import {
  DATETIME,
  DECIMAL_SCALE_MAX,
  DOUBLE,
  isNumeric,
  isTemporal,
  membersOf,
  type MysqlType,
  TEMPORAL_SCALE_MAX,
  type TemporalType,
  TEXT,
  typeOfDeclared,
  typeOfValue,
} from "./types.ts";

/** A column, and the parts of `sql_mode` that affect it. */
export interface Destination {
  readonly name: string;
  readonly declared: string;
  readonly isMarked: boolean;
  /** Whether the table rejects invalid values although it is unmarked. Converting from release 0.3 stores this. */
  readonly isChecked?: boolean;
  readonly isCaseSensitive: boolean;
  /** Whether a value that does not fit is an error. Otherwise the closest value is stored, with a warning. */
  readonly isStrict: boolean;
  readonly allowsInvalidDates?: boolean;
  readonly rejectsZeroDate: boolean;
  readonly rejectsZeroInDate: boolean;
  /** Whether excess digits of a second are dropped instead of rounded. */
  readonly truncatesFraction?: boolean | undefined;
  /** The time zone of the given datetimes, unless it is UTC. */
  readonly zone?: string | undefined;
}

export interface Warning {
  readonly code: number;
  readonly message: string;
}

/** @throws MysqlFailure if the value does not fit */
export type Assign = (value: SqlValue, from: MysqlType, row: number, warnings?: Warning[]) => SqlValue;

/** Describes why a value does not fit its column. */
class Misfit {
  /**
   * @param closest the value to store outside strict mode. If it is undefined, the misfit is an error in every mode.
   * @param warningCode the code to report outside strict mode
   */
  constructor(
    readonly code: number,
    readonly reason: string,
    readonly closest: Given | undefined,
    readonly warningCode = code,
  ) {}
}

type Rule = (value: Given, from: MysqlType) => Given | Misfit;

const STATES: Readonly<Record<number, string>> = {
  1264: "22003",
  1265: "01000",
  1292: "22007",
  1406: "22001",
  3140: "22032",
  3156: "22018",
};
/** MySQL also keeps only this many warnings by default. */
const WARNINGS_MAX = 1_024;
const BYTES = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function warn(warnings: Warning[] | undefined, code: number, message: string): void {
  if (warnings !== undefined && warnings.length < WARNINGS_MAX) warnings.push({ code, message });
}

/** @returns undefined if the column stores every value unchanged */
export function assignerOf(to: Destination): Assign | undefined {
  const rule = ruleOf(to);
  if (rule === undefined) return undefined;
  const isChecked = to.isMarked || to.isChecked === true;
  return (value, from, row, warnings) => {
    if (value === null || (value instanceof Uint8Array && !to.isMarked)) return value;
    const result = rule(value, from.kind === "unknown" || from.kind === "null" ? typeOfValue(value) : from);
    if (!(result instanceof Misfit)) return result;
    const message = `${result.reason} for column '${to.name}' at row ${row}`;
    if (isChecked && (to.isStrict || result.closest === undefined)) {
      throw new MysqlFailure(result.code, STATES[result.code] ?? "HY000", message);
    }
    warn(warnings, result.warningCode, message);
    // Version 0.2 accepted every value, so unchecked tables still do. Their INTEGER and date
    // columns often hold Unix times, which must be preserved even outside strict mode.
    const isKept = !isChecked &&
      (to.isStrict || (typeof value !== "string" && UNIX_TIME.test(to.declared)));
    return isKept ? value : result.closest ?? value;
  };
}

const UNIX_TIME = /^(?:(?:int|integer)\b(?!.*unsigned)|date|timestamp)/;
const DECLARED = /^(\w*)[^(]*(?:\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\))?/;
/** The types whose values are converted in an unmarked table. */
const IN_UNMARKED =
  /^(?:(?:(?:tiny|small|medium|big)?int|integer|bool|boolean|date|datetime|timestamp|double|float|real)\b|(?:dec|decimal|numeric|char|varchar)\s*\()/;
/** These bounds are MySQL's. They also limit the memory that a direct call to the SQL function can take. */
const BINARY_LENGTH_MAX = 255;
const PRECISION_MAX = 65;
const FLOAT_MAX = 3.4028234663852886e38;

function ruleOf(to: Destination): Rule | undefined {
  const { declared, isMarked } = to;
  if (to.isChecked === true && /^json\b/.test(declared)) return unchangedJson;
  if (!isMarked && !IN_UNMARKED.test(declared)) return undefined;
  const [, name = "", size, decimals] = DECLARED.exec(declared)!;
  const length = Number(size ?? Infinity);
  const scale = Math.min(Number(decimals ?? 0), DECIMAL_SCALE_MAX);
  const isUnsigned = /unsigned(?: zerofill)?$/.test(declared);
  if (name === "enum" || name === "set") return choice(membersOf(declared), name === "set", to);
  if (name === "year") return year;
  if (name === "bit") return bits(Math.min(Number(size ?? 1), 64));
  const type = typeOfDeclared(declared, "sensitive");
  switch (type.kind) {
    case "integer": {
      const count = type.bits === 63 && type.isUnsigned ? 64 : type.bits;
      const limit = 2n ** BigInt(count);
      return integer(type.isUnsigned ? 0n : -limit, limit - 1n, isMarked);
    }
    case "decimal":
      return decimal(Math.min(length, PRECISION_MAX), scale, isUnsigned, isMarked);
    case "double": {
      const max = name === "float" && isMarked ? FLOAT_MAX : Number.MAX_VALUE;
      return decimals === undefined || !isMarked ? double(max, isUnsigned, undefined) : double(
        Math.min(max, Number((10 ** (length - scale) - 10 ** -scale).toFixed(scale))),
        isUnsigned,
        scale,
      );
    }
    case "text":
      return text(name.endsWith("text") ? Infinity : length, name === "char" && isMarked, to);
    case "binary":
      return name === "binary"
        ? binary(Math.min(length, BINARY_LENGTH_MAX), true)
        : binary(name === "varbinary" ? length : Infinity, false);
    case "json":
      return json;
    case "time":
      return truncating(time(type), type, to);
    case "date":
    case "datetime":
      return truncating(
        dateTime(isMarked ? type : { ...type, scale: type.scale || TEMPORAL_SCALE_MAX }, to),
        type,
        to,
      );
  }
  return undefined;
}

/** Returns the value that MySQL stores in a NOT NULL column in place of NULL, outside strict mode. */
export function implicitDefault(declared: string, type: MysqlType): Given {
  if (type.kind === "text") return "";
  if (type.kind === "binary") return new Uint8Array(Number(/^binary\((\d+)/.exec(declared)?.[1] ?? 0));
  return isTemporal(type) ? ZEROS[type.kind] : type.kind === "json" ? "null" : 0;
}

const ZEROS = { date: "0000-00-00", datetime: "0000-00-00 00:00:00", time: "00:00:00" };

const shown = (value: Given): string => textOf(value).slice(0, 128);
const outOfRange = (closest: Given): Misfit => new Misfit(1264, "Out of range value", closest);
const truncated = (closest: Given | undefined): Misfit => new Misfit(1265, "Data truncated", closest);
const tooLong = (closest: Given): Misfit => new Misfit(1406, "Data too long", closest, 1265);
const closestOf = (result: Given | Misfit): Given | undefined =>
  result instanceof Misfit ? result.closest : result;

export const NUMBER_LIMITS = "integers are limited to signed 64 bits, and other numbers to 15 digits";

function inexact(digits: string): Misfit {
  return new Misfit(1264, `Out of range value ${digits.slice(0, 70)} (${NUMBER_LIMITS})`, undefined);
}

/**
 * Applies a rule for numbers to a value of any type.
 * @param rule receives a number or a string of digits
 */
function numeric(kind: "integer" | "decimal" | "double", rule: Rule): Rule {
  return (value, from) => {
    // SQLite would store a negative zero as a REAL.
    if (value === 0 && kind !== "double") return rule(0, from);
    if (typeof value === "number" || typeof value === "bigint") return rule(value, from);
    if (from.kind === "json") {
      const scalar = textOf(value).replace(/^"(.*)"$/, "$1").replace(/^true$/, "1").replace(/^false$/, "0");
      return NUMERIC_PREFIX.exec(scalar)?.[0] === scalar
        ? rule(scalar, /^\d+[.e]/.test(textOf(value).replace("-", "")) ? DOUBLE : from)
        : new Misfit(3156, `Invalid JSON value for CAST to ${kind.toUpperCase()}`, 0);
    }
    const text = textOf(
      isTemporal(from) ? convertValue(value, from, { ...from, kind: "decimal", isDigits: true }) : value,
    );
    const [prefix = "", digits] = NUMERIC_PREFIX.exec(text) ?? [];
    // Limit the exponent, because the digits are written out later.
    const number = Number(digits ?? 0);
    const result = rule(Math.abs(number) < 1e70 ? digits ?? 0 : number, from);
    if (digits !== undefined && text.slice(prefix.length).trim() === "") return result;
    if (result instanceof Misfit && kind !== "decimal") return result;
    return kind === "double" || (kind === "integer" && digits !== undefined)
      ? truncated(closestOf(result))
      : new Misfit(1366, `Incorrect ${kind} value: '${shown(text)}'`, closestOf(result));
  };
}

function integer(min: bigint, max: bigint, isMarked: boolean): Rule {
  return numeric("integer", (value, from) => {
    if (typeof value === "number" && Math.abs(value) > 2 ** 65) return outOfRange(value < 0 ? min : max);
    if (min === 0n && from.kind === "decimal" && Number(value) < 0) return outOfRange(0);
    const whole = typeof value === "bigint" || Number.isSafeInteger(value)
      ? value as number | bigint
      : BigInt(
        from.kind === "double" && isMarked ? roundedToEven(Number(value)) : digitsOf(decimalOf(value), 0),
      );
    if (whole < min) return outOfRange(min);
    if (typeof whole === "bigint" && !isInt64(whole) && !isInt64(max)) return inexact(String(whole));
    return whole > max ? outOfRange(max) : typeof whole === "bigint" ? numberOfDigits(String(whole)) : whole;
  });
}

function roundedToEven(value: number): number {
  return Math.abs(value % 1) === 0.5 ? 2 * Math.round(value / 2) : Math.round(value);
}

function decimal(precision: number, scale: number, isUnsigned: boolean, isMarked: boolean): Rule {
  const unit = 10 ** scale;
  const plainMax = 10 ** (Math.min(precision, 15) - scale);
  const nines = `${"9".repeat(Math.max(precision - scale, 0)) || "0"}.${"9".repeat(scale)}`;
  return numeric("decimal", (value) => {
    const number = Number(value);
    if (isUnsigned && number < 0) return outOfRange(0);
    const isRounded = typeof value === "number" && Math.round(value * unit) / unit === value;
    if (isRounded && Math.abs(number) < plainMax) return value;
    const digits = Math.abs(number) < 1e70 ? digitsOf(decimalOf(value), scale) : undefined;
    if (digits === undefined || /[1-9]\d*|$/.exec(digits.split(".")[0]!)![0].length > precision - scale) {
      return fitsNumber(nines)
        ? outOfRange(numberOfDigits(number < 0 ? `-${nines}` : nines))
        : new Misfit(1264, "Out of range value", undefined);
    }
    return fitsNumber(digits) || !isMarked ? numberOfDigits(digits) : inexact(digits);
  });
}

function double(max: number, isUnsigned: boolean, scale: number | undefined): Rule {
  return numeric("double", (value) => {
    const number = scale === undefined ? Number(value) : Number(Number(value).toFixed(scale));
    if (isUnsigned && number < 0) return outOfRange(0);
    return Math.abs(number) > max ? outOfRange(Math.sign(number) * max) : number;
  });
}

const anyInteger = integer(-(2n ** 63n), 2n ** 63n - 1n, true);

function year(value: Given, from: MysqlType): Given | Misfit {
  if (from.kind === "date" || from.kind === "datetime") return Number(textOf(value).slice(0, 4));
  const result = anyInteger(value, from);
  if (result instanceof Misfit) {
    return result.code === 1264 ? outOfRange(0) : new Misfit(result.code, result.reason, 0);
  }
  const number = Number(result);
  // The number 0 and the string '0000' are the zero year, but the string '0' is 2000.
  if (number === 0 && (isNumeric(from) || textOf(value).length === 4)) return 0;
  if (number >= 0 && number < 100) return number + (number < 70 ? 2000 : 1900);
  return number > 1900 && number <= 2155 ? number : outOfRange(0);
}

/** A BIT column holds an integer. A string stands for the number that its bytes form. */
function bits(count: number): Rule {
  const max = 2n ** BigInt(count) - 1n;
  return (value, from) => {
    const digits = isNumeric(from) ? undefined : bytesOf(value).toHex().replace(/^0+/, "").slice(0, 17);
    const number = digits === undefined ? closestOf(anyInteger(value, from)) as number : `0x0${digits}`;
    const own = digits === undefined ? BigInt.asUintN(64, BigInt(number)) : BigInt(number);
    if (own > max && count < 64) return new Misfit(1406, "Data too long", max, 1264);
    return isInt64(own) ? numberOfDigits(String(own)) : inexact(String(own));
  };
}

/** Excess trailing spaces are removed without an error, and CHAR removes all trailing spaces. */
function text(length: number, isTrimmed: boolean, { isMarked, isStrict }: Destination): Rule {
  const rule: Rule = (value, from) => {
    if (value instanceof Uint8Array) {
      try {
        return rule(BYTES.decode(value), TEXT);
      } catch {
        const valid = isStrict ? value : closestOf(rule(validPrefix(value), TEXT));
        return new Misfit(1366, `Incorrect string value: 0x${value.subarray(0, 16).toHex()}`, valid);
      }
    }
    const given = isMarked ? convertValue(value, from, TEXT) as string : textOf(value);
    const own = isTrimmed ? withoutPadding(given) : given;
    if (own.length <= length) return isMarked ? own : value;
    const fewer = from.kind === "double" && isMarked ? withFewerDigits(Number(value), length) : undefined;
    const kept = fewer ?? [...own.slice(0, 2 * length)].slice(0, length).join("");
    if (fewer !== undefined || withoutPadding(own).length <= kept.length) return kept;
    return tooLong(isTrimmed ? withoutPadding(kept) : kept);
  };
  return rule;
}

/** Returns the characters before the first byte that is not valid UTF-8. */
export function validPrefix(bytes: Uint8Array): string {
  const repaired = bytesOf(textOf(bytes));
  let end = repaired.findIndex((byte, at) => byte !== bytes[at]);
  // The invalid bytes may begin like the replacement character.
  while ((repaired[end]! & 0xc0) === 0x80) end -= 1;
  return textOf(bytes.subarray(0, end));
}

function withoutPadding(text: string): string {
  let end = text.length;
  while (text[end - 1] === " ") end -= 1;
  return text.slice(0, end);
}

/** MySQL rounds a double to the digits that fit in a string column. */
function withFewerDigits(value: number, length: number): string | undefined {
  for (let digits = 17; digits > 0; digits -= 1) {
    const rounded = Number(value.toPrecision(digits));
    const forms = [convertValue(rounded, DOUBLE, TEXT) as string, rounded.toExponential().replace("+", "")];
    const found = forms.find((form) => form.length <= length);
    if (found !== undefined) return found;
  }
  return undefined;
}

function binary(length: number, isPadded: boolean): Rule {
  return (value, from) => {
    const bytes = value instanceof Uint8Array ? value : bytesOf(convertValue(value, from, TEXT)!);
    if (bytes.length > length) return tooLong(bytes.subarray(0, length));
    if (!isPadded || bytes.length === length) return bytes;
    const padded = new Uint8Array(length);
    padded.set(bytes);
    return padded;
  };
}

/** Defines the rule for ENUM or SET. Both also accept a number: a position for ENUM, and a bit mask for SET. */
function choice(members: readonly string[], isSet: boolean, to: Destination): Rule {
  const keyOf = (label: string): string => to.isCaseSensitive ? label : foldCase(label);
  const positions = new Map(members.map((member, at) => [keyOf(member), at]));
  const listed = (has: (at: number) => boolean): string => members.filter((_, at) => has(at)).join();
  return (value, from) => {
    const label = withoutPadding(textOf(isNumeric(from) ? value : convertValue(value, from, TEXT)));
    const labels = isNumeric(from) ? [] : isSet ? label.split(",") : [label];
    const found = new Set(labels.map((each) => positions.get(keyOf(each))));
    const isNamed = labels.length > 0 && !found.has(undefined);
    const digits = isNamed
      ? undefined
      : (isNumeric(from) ? /^\d{1,20}(?=\.|$)/ : /^\d{1,20}$/).exec(label)?.[0];
    if (isSet) {
      if (digits === undefined) {
        return isNamed || label === ""
          ? listed((at) => found.has(at))
          : truncated(listed((at) => found.has(at)));
      }
      const stored = listed((at) => (BigInt(digits) >> BigInt(at) & 1n) === 1n);
      return BigInt(digits) >> BigInt(members.length) === 0n ? stored : truncated(stored);
    }
    return members[isNamed ? [...found][0]! : Number(digits) - 1] ?? truncated("");
  };
}

/** MySQL rejects invalid JSON in every mode. */
function json(value: Given, from: MysqlType): Given | Misfit {
  if (isNumeric(from) || isTemporal(from)) {
    return new Misfit(3140, "Invalid JSON text: the value is not a string; use CAST(… AS JSON)", undefined);
  }
  try {
    return normalizedJson(value, from.kind !== "json");
  } catch (error) {
    if (!(error instanceof MysqlFailure) || error.number !== 3141) throw error;
    return new Misfit(3140, "Invalid JSON text", undefined);
  }
}

/** An unmarked table stores valid JSON as it was given. */
function unchangedJson(value: Given): Given | Misfit {
  try {
    if (typeof value === "string") JSON.parse(value);
    return value;
  } catch {
    return new Misfit(3140, "Invalid JSON text", undefined);
  }
}

const TIME_MICROS_MAX = (839 * 3_600 - 1) * MICROS;
/** Matches a string that has nothing after its date or time except a time zone. */
const WHOLE_TEMPORAL = /^[^a-z]*(?:T[^a-z]*)?(?:Z\s*)?$/i;

/** Applies TIME_TRUNCATE_FRACTIONAL before a rule. */
function truncating(rule: Rule, { scale }: TemporalType, to: Destination): Rule {
  if (to.truncatesFraction !== true || !to.isMarked) return rule;
  const kept = (fraction: string): string => scale === 0 ? "" : fraction.slice(0, scale + 1);
  return (value, from) => rule(textOf(value).replace(/(?<=:\d\d?|^-?\d{1,14})\.\d+(?![\d.])/, kept), from);
}

function time(type: TemporalType): Rule {
  return (value, from) => {
    if (value === "") return ZEROS.time;
    const own = convertValue(value, from, type);
    const isValid = own !== null && (from.kind === "json" || WHOLE_TEMPORAL.test(textOf(value)));
    if (isValid && !(/^-?838/.test(textOf(own)) && Math.abs(timeOf(value) ?? 0) > TIME_MICROS_MAX)) {
      return own;
    }
    return new Misfit(1292, `Incorrect time value: '${shown(value)}'`, own ?? ZEROS.time, 1265);
  };
}

function dateTime(type: TemporalType, to: Destination): Rule {
  const zeros = ZEROS[type.kind];
  const isTimestamp = to.isMarked && to.declared.startsWith("timestamp");
  const incorrect = (value: Given, closest = zeros): Misfit =>
    new Misfit(1292, `Incorrect ${type.kind} value: '${shown(value)}'`, closest, 1265);
  return (value, from) => {
    const { zone = UTC } = to;
    const local = from.kind === "time"
      ? `${textOf(inZone(new Date().toISOString(), UTC, zone)).slice(0, 10)} ${textOf(value)}`
      : value;
    const given = zone === UTC ? local : inZone(local, zone, isTimestamp ? UTC : zone)!;
    // MySQL rounds to whole seconds before it drops the time of day.
    const isRounded = type.kind === "date" && to.isMarked && textOf(given).length > ZEROS.datetime.length;
    const converted = from.kind === "json"
      ? convertValue(given, from, type)
      : toTemporal(given, given === local ? from : TEXT, isRounded ? DATETIME : type);
    if (converted === null && to.allowsInvalidDates && to.isMarked && isPastMonthEnd(value)) {
      throw unsupported(
        `Storing the date '${shown(value)}' with ALLOW_INVALID_DATES (use a day that exists)`,
      );
    }
    if (typeof converted !== "string") return incorrect(value);
    const own = type.kind === "date" ? converted.slice(0, zeros.length) : converted;
    if (own === zeros) return to.rejectsZeroDate ? incorrect(value) : own;
    const hasZero = own.startsWith("00", 5) || own.startsWith("00", 8);
    if (hasZero && (to.rejectsZeroInDate || !to.isMarked)) return incorrect(value);
    if (isTimestamp && (hasZero || own < "1970-01-01 00:00:01" || own >= "2038-01-19 03:14:08")) {
      return incorrect(value);
    }
    const isWhole = own === value || !to.isMarked || from.kind === "json" ||
      WHOLE_TEMPORAL.test(textOf(value));
    return isWhole ? own : incorrect(value, own);
  };
}
