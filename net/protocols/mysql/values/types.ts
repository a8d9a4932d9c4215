/**
 * MySQL's types, and how SQLite represents a value of each type. SQLite has only integers, doubles, strings
 * and blobs, so the translator tracks the MySQL type of every expression.
 */
import type { SqlParameter } from "../../../../core/sql/values.ts";

/**
 * How strings compare. `sqlite` applies to columns that were declared without a MySQL collation. As in SQLite,
 * such a column is case-sensitive in comparisons but case-insensitive in LIKE.
 */
export type Collation = "insensitive" | "sensitive" | "sqlite";

/**
 * A case-insensitive order other than the default one, which follows MySQL's Unicode collations. `general` is the
 * order of the `_general_ci` collations, and `latin1` is the order of `latin1_swedish_ci`. `accents` is the default order
 * under an `_as_ci` collation, which never ignores accents.
 */
export type TextOrder = "general" | "latin1" | "accents";

/**
 * MySQL's coercibility levels. If strings have different collations, the string with the lowest level
 * determines the collation.
 */
export const Coercibility = { explicit: 0, column: 2, literal: 4 } as const;

export interface IntegerType {
  readonly kind: "integer";
  /** The magnitude is at most 2^bits. Arithmetic that cannot overflow needs no range check. */
  readonly bits: number;
  readonly isUnsigned: boolean;
  /** Whether the value is a parameter that stands for a literal without a minus sign. */
  readonly isNatural?: boolean;
  /** Whether the value is the result of a condition. JSON functions store such a value as `true` or `false`. */
  readonly isBoolean?: boolean;
}

interface DecimalType {
  readonly kind: "decimal";
  readonly scale: number;
  /** The total number of digits, if a column declares it. */
  readonly precision?: number;
  /**
   * If true, SQLite holds the value as a string of digits with exactly `scale` decimal places. Computed values
   * use this form, because they can exceed the 15 digits of a double. Otherwise SQLite holds a number.
   */
  readonly isDigits?: boolean;
}

export interface TextType {
  readonly kind: "text";
  readonly collation: Collation;
  readonly order?: TextOrder | undefined;
  readonly coercibility: number;
  /** Whether the string is known to be ASCII. SQLite has built-in case-insensitive comparison for such strings. */
  readonly isAscii?: boolean;
  /** Whether an explicit `_cs` collation applies, whose order is not implemented. */
  readonly lacksOrder?: boolean;
  /** Whether a parameter remains a string if it does not fit the type of the values next to it. */
  readonly isKept?: boolean;
  /** The values of an ENUM column, in declaration order. */
  readonly members?: readonly string[];
  /** The values of a SET column, lowest bit first. */
  readonly flags?: readonly string[];
}

/** SQLite holds `2026-01-02`, `2026-01-02 03:04:05` or `03:04:05`. A nonzero fraction has three or six digits. */
export interface TemporalType {
  readonly kind: "date" | "datetime" | "time";
  /** The number of fractional digits that MySQL prints. */
  readonly scale: number;
  /**
   * Set on the target type when a value is converted for a comparison. Such a conversion does not round, and
   * leaves an unparsable value unchanged. A conversion to a date keeps the time of day, unless the time is
   * midnight.
   */
  readonly isCompared?: boolean;
  /** Whether the value comes from an unmarked table, and so may be stored in any form. See `date_forms.ts`. */
  readonly hasAnyForm?: boolean;
}

/**
 * `unknown` is the type of expressions that only SQLite understands, such as an untyped column. They are never
 * converted. SQLite holds `binary` as a blob, and `json` as JSON text or a number.
 */
export type MysqlType =
  | { readonly kind: "unknown" | "null" | "double" | "binary" | "json" }
  | IntegerType
  | DecimalType
  | TextType
  | TemporalType;

export const UNKNOWN: MysqlType = { kind: "unknown" };
export const NULL: MysqlType = { kind: "null" };
export const DOUBLE: MysqlType = { kind: "double" };
/**
 * The target type for a string that is compared with a number. Unlike a plain double, it keeps a 64-bit id
 * exact.
 */
export const COMPARED_NUMBER = { kind: "double", isCompared: true } as const;
export const BINARY: MysqlType = { kind: "binary" };
export const JSON_TYPE: MysqlType = { kind: "json" };
export const BIGINT: IntegerType = { kind: "integer", bits: 63, isUnsigned: false };
export const UNSIGNED: IntegerType = { kind: "integer", bits: 63, isUnsigned: true };
export const INT: IntegerType = { kind: "integer", bits: 31, isUnsigned: false };
export const BOOLEAN: IntegerType = { kind: "integer", bits: 1, isUnsigned: false, isBoolean: true };
export const TEXT: TextType = { kind: "text", collation: "insensitive", coercibility: Coercibility.literal };
export const ASCII_TEXT: TextType = { ...TEXT, isAscii: true };
export const DATE: TemporalType = { kind: "date", scale: 0 };
export const DATETIME: TemporalType = { kind: "datetime", scale: 0 };
export const TIME: TemporalType = { kind: "time", scale: 0 };

/** The largest scales that MySQL allows. */
export const DECIMAL_SCALE_MAX = 30;
export const TEMPORAL_SCALE_MAX = 6;
const DISPLAY_WIDTH_MAX = 255;

export function isTemporal(type: MysqlType): type is TemporalType {
  return type.kind === "date" || type.kind === "datetime" || type.kind === "time";
}

export function isNumeric({ kind }: MysqlType): boolean {
  return kind === "integer" || kind === "decimal" || kind === "double";
}

export function isDigits(type: MysqlType): type is DecimalType & { readonly isDigits: true } {
  return type.kind === "decimal" && type.isDigits === true;
}

export function digitsType(scale: number): DecimalType {
  return { kind: "decimal", scale: Math.min(scale, DECIMAL_SCALE_MAX), isDigits: true };
}

/** Returns the number of fractional digits of an exact number or a time, and 0 for other types. */
export function scaleOf(type: MysqlType): number {
  return "scale" in type ? type.scale : 0;
}

const NON_ASCII = /[^\0-\x7f]/;
const NUL_OR_NON_ASCII = /[\0\x80-\uffff]/;

export function isAscii(text: string): boolean {
  return !NON_ASCII.test(text);
}

/** Whether SQLite's NOCASE can compare the string. It ignores everything after a NUL. */
export function suitsNocase(text: string): boolean {
  return !NUL_OR_NON_ASCII.test(text);
}

/** Returns the type of a parameter or variable. Values that need the same translation share one type object. */
export function typeOfValue(value: SqlParameter): MysqlType {
  if (value === null) return NULL;
  if (typeof value === "string") return suitsNocase(value) ? ASCII_TEXT : TEXT;
  if (value instanceof Uint8Array) return BINARY;
  if (typeof value === "object") return DOUBLE;
  return typeof value !== "number" || (Number.isSafeInteger(value) && !Object.is(value, -0))
    ? BIGINT
    : DOUBLE;
}

const DECLARED = /^(\w*)[^(]*(?:\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\))?/;
const INTEGER_BITS: Readonly<Record<string, number>> = {
  bool: 8,
  boolean: 8,
  tinyint: 8,
  year: 16,
  smallint: 16,
  mediumint: 24,
  int: 32,
  integer: 32,
  bit: 64,
};
const MEMBER = /'((?:[^']|'')*)'/g;

/** Whether the type is an ENUM or SET, whose strings also have a numeric value. */
export function hasLabels(type: MysqlType): boolean {
  return type.kind === "text" && (type.members ?? type.flags) !== undefined;
}

/** Returns the values of an ENUM or SET type. */
export function membersOf(declared: string): readonly string[] {
  return Array.from(declared.matchAll(MEMBER), ([, own]) => own!.replaceAll("''", "'"));
}

/**
 * Returns the type of a column. A type name that MySQL lacks follows SQLite's affinity rules.
 * @param declared the declared type in lowercase, except for the values of an ENUM
 */
export function typeOfDeclared(declared: string, collation: Collation, order?: TextOrder): MysqlType {
  const [, name = "", size, scale = "0"] = DECLARED.exec(declared)!;
  const text: TextType = {
    kind: "text",
    collation,
    coercibility: Coercibility.column,
    ...order && { order },
  };
  switch (name) {
    case "dec":
    case "decimal":
    case "fixed":
    case "numeric":
      return size === undefined
        ? UNKNOWN
        : { kind: "decimal", precision: Number(size), scale: Number(scale) };
    case "date":
      return DATE;
    case "datetime":
    case "timestamp":
    case "time":
      return {
        kind: name === "time" ? name : "datetime",
        scale: Math.min(Number(size ?? 0), TEMPORAL_SCALE_MAX),
      };
    case "json":
      return JSON_TYPE;
    case "enum":
      return {
        ...text,
        members: membersOf(declared),
      };
    case "set":
      return { ...text, flags: membersOf(declared) };
  }
  const bits = INTEGER_BITS[name] ?? (/int\d*$/.test(name) ? 64 : undefined);
  if (bits !== undefined) {
    const isUnsigned = declared.includes("unsigned");
    return { kind: "integer", bits: Math.min(isUnsigned ? bits : bits - 1, 63), isUnsigned };
  }
  if (/char|clob|text/.test(name)) return text;
  if (/blob|binary/.test(name)) return BINARY;
  return /real|floa|doub/.test(name) ? DOUBLE : UNKNOWN;
}

/** Returns the number of characters to which a type such as `int(5) unsigned zerofill` pads its values. */
export function zerofillWidth(declared: string): number | undefined {
  if (!/[ ,]zerofill(?:,exact)?$/.test(declared)) return undefined;
  const [, name, size, scale = "0"] = DECLARED.exec(declared)!;
  if (size === undefined) return name === "float" ? 12 : 22;
  // The size of a DECIMAL excludes its point.
  return Math.min(Number(size), DISPLAY_WIDTH_MAX) + Number(name === "decimal" && scale !== "0");
}

export function hasAnyForm(type: MysqlType): boolean {
  return "hasAnyForm" in type && type.hasAnyForm === true;
}

/** The type that a datetime is converted to for a comparison. */
export const COMPARED_DATETIME: MysqlType = { ...DATETIME, scale: TEMPORAL_SCALE_MAX, isCompared: true };
