/**
 * Chooses the type reported for a result column: the declared type if all values fit it, or else a type
 * inferred from the values.
 */
import { BINARY_CHARSET, ColumnFlag, ColumnType, TEXT_CHARSET } from "./protocol.ts";

/** Bit flags for the kinds of values seen in a column so far. */
export const Seen = {
  /** The next five flags mark integers that need 1, 2, 3, 4 and 8 bytes, respectively. */
  integer8: 1,
  integer16: 2,
  integer24: 4,
  integer32: 8,
  integer64: 16,
  real: 32,
  /** Numbers that fit the declared scale. */
  decimal: 64,
  text: 128,
  blob: 256,
  date: 512,
  dateTime: 1_024,
  /** Datetimes with more fractional digits than declared. */
  fraction: 2_048,
  time: 4_096,
  json: 8_192,
} as const;

export interface TypeOfColumn {
  readonly type: number;
  readonly charset: number;
  readonly bytesMax: number;
  readonly flags: number;
  readonly decimals: number;
}

/** The properties of a declared column type. */
export interface Declared {
  readonly type: TypeOfColumn;
  /** The `Seen` flags of the values that fit this type. */
  readonly fits: number;
  /** The format that string values in the column are checked against. */
  readonly holds: "datetime" | "time" | "json" | "decimal" | undefined;
  /** The number of decimal places in a DECIMAL. */
  readonly scale: number | undefined;
}

const DATE_FORM = /^\d{4}-\d\d-\d\d$/;
const DATE_TIME_FORM = /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d(?:\.(\d{1,6}))?$/;
const TIME_FORM = /^-?\d{2,3}:[0-5]\d:[0-5]\d(?:\.\d{1,6})?$/;
const TIME_BYTES_MAX = 26;
const FRACTION_DIGITS = 6;
/** The value that the protocol uses to indicate a variable number of decimal places. */
const ANY_DECIMALS = 31;
const INTEGERS = Seen.integer8 | Seen.integer16 | Seen.integer24 | Seen.integer32 | Seen.integer64;

const INTEGER: TypeOfColumn = numeric(ColumnType.longLong, 20, 0);
const REAL: TypeOfColumn = numeric(ColumnType.double, 22, ANY_DECIMALS);
const DATE: TypeOfColumn = numeric(ColumnType.date, 10, 0);
const DATE_TIME: TypeOfColumn = numeric(ColumnType.dateTime, TIME_BYTES_MAX, FRACTION_DIGITS);
const TIME: TypeOfColumn = numeric(ColumnType.time, 17, FRACTION_DIGITS);
const TEXT: TypeOfColumn = {
  type: ColumnType.text,
  charset: TEXT_CHARSET,
  bytesMax: 0xffff_ffff,
  flags: ColumnFlag.longText,
  decimals: 0,
};
const BLOB: TypeOfColumn = {
  ...TEXT,
  type: ColumnType.blob,
  charset: BINARY_CHARSET,
  flags: ColumnFlag.binary | ColumnFlag.longText,
};
const JSON_TYPE: TypeOfColumn = { ...BLOB, type: ColumnType.json };

function numeric(type: number, bytesMax: number, decimals: number): TypeOfColumn {
  return { type, charset: BINARY_CHARSET, bytesMax, flags: ColumnFlag.binary, decimals };
}

/** The integer types by name. `fits` combines the `Seen` flags of all integer sizes that the type can hold. */
const INTEGER_TYPES: Readonly<Record<string, readonly [type: number, digits: number, fits: number]>> = {
  tinyint: [ColumnType.tiny, 4, 1],
  smallint: [ColumnType.short, 6, 3],
  mediumint: [ColumnType.middle, 9, 7],
  int: [ColumnType.long, 11, 15],
  integer: [ColumnType.long, 11, 15],
  bigint: [ColumnType.longLong, 20, 31],
};

/** @param text the type as written in CREATE TABLE */
export function declaredType(text: string | undefined): Declared | undefined {
  const [, name = "", size, scale = "0"] =
    /^(\w+)(?:\s*\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\))?/.exec(text ?? "") ?? [];
  const word = name.toLowerCase();
  const known = INTEGER_TYPES[word];
  const plain = { holds: undefined, scale: undefined };
  if (known !== undefined) {
    // Clients treat TINYINT(1) as a boolean.
    const digits = word === "tinyint" && size === "1" ? 1 : known[1];
    return { ...plain, type: numeric(known[0], digits, 0), fits: known[2] };
  }
  const decimals = Math.min(Number(size ?? 0), FRACTION_DIGITS);
  switch (word) {
    // In the SQLite dialect, the declared type only determines whether strings can be dates.
    case "untyped":
      if (!/^untyped (?:date|datetime|timestamp)\b/i.test(text!)) return undefined;
      return { ...plain, type: TEXT, fits: 0, holds: "datetime" };
    case "bool":
    case "boolean":
      return { ...plain, type: numeric(ColumnType.tiny, 1, 0), fits: Seen.integer8 };
    case "double":
    case "float":
    case "real":
      return { ...plain, type: REAL, fits: INTEGERS | Seen.real };
    case "dec":
    case "decimal":
    case "numeric":
      if (size === undefined) return undefined;
      return {
        holds: "decimal",
        type: numeric(ColumnType.decimal, Number(size) + 2, Number(scale)),
        fits: Seen.decimal,
        scale: Number(scale),
      };
    case "date":
      return { ...plain, type: DATE, fits: Seen.date, holds: "datetime" };
    case "datetime":
    case "timestamp":
      return { ...plain, type: { ...DATE_TIME, decimals }, fits: Seen.dateTime, holds: "datetime" };
    case "time":
      return { ...plain, type: { ...TIME, decimals }, fits: Seen.time, holds: "time" };
    case "json":
      return { ...plain, type: JSON_TYPE, fits: Seen.json | INTEGERS | Seen.real, holds: "json" };
  }
  return undefined;
}

/**
 * Returns a type that fits all values of a column. A SQLite column can mix types, and clients would misread a
 * string in a numeric column, so mixed columns are reported as text.
 * @param seen the `Seen` flags, or 0 if all values were NULL
 */
export function typeOf(seen: number, declared?: Declared): TypeOfColumn {
  if (declared !== undefined && (seen & ~declared.fits) === 0) return declared.type;
  if ((seen & Seen.blob) !== 0) return BLOB;
  if (seen === 0) return TEXT;
  if ((seen & ~INTEGERS) === 0) return INTEGER;
  if ((seen & ~(INTEGERS | Seen.real | Seen.decimal)) === 0) return REAL;
  if (seen === Seen.date) return DATE;
  if ((seen & ~(Seen.dateTime | Seen.fraction)) === 0) return DATE_TIME;
  return TEXT;
}

export function seenInteger(value: number | bigint): number {
  if (value >= -0x80 && value < 0x80) return Seen.integer8;
  if (value >= -0x8000 && value < 0x8000) return Seen.integer16;
  if (value >= -0x80_0000 && value < 0x80_0000) return Seen.integer24;
  return value >= -0x8000_0000 && value < 0x8000_0000 ? Seen.integer32 : Seen.integer64;
}

/** Returns the `Seen` flags for a string in a date, time, DECIMAL or JSON column. */
export function seenText(utf8: Uint8Array, { holds, type }: Declared): number {
  if (holds === "json") return isJson(utf8) ? Seen.json : Seen.text;
  if (holds === "decimal") {
    return /^-?\d{1,81}(?:\.\d{1,30})?$/.test(UTF8.decode(utf8)) ? Seen.decimal : Seen.text;
  }
  if (utf8.length > TIME_BYTES_MAX) return Seen.text;
  const text = String.fromCharCode(...utf8);
  if (holds === "time") return TIME_FORM.test(text) ? Seen.time : Seen.text;
  if (DATE_FORM.test(text)) return Seen.date;
  const [found, fraction = ""] = DATE_TIME_FORM.exec(text) ?? [];
  if (found === undefined) return Seen.text;
  return fraction.replace(/0+$/, "").length > type.decimals ? Seen.dateTime | Seen.fraction : Seen.dateTime;
}

const UTF8 = new TextDecoder();

/**
 * Clients parse JSON columns as soon as they receive them, so one invalid value would make the entire result
 * fail.
 */
function isJson(utf8: Uint8Array): boolean {
  try {
    JSON.parse(UTF8.decode(utf8));
    return true;
  } catch {
    return false;
  }
}
