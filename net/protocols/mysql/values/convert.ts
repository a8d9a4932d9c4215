/**
 * Converts a value from one MySQL type to another. Literals are converted during translation, parameters when
 * they are bound, and computed values by a SQL function. All three use this code.
 */
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { bytesOf, type Given, numberOf, textOf } from "../functions/arguments.ts";
import { decimalOf, digitsOf, doubleText, isInt64, numberOfDigits, NUMERIC_PREFIX } from "./decimals.ts";
import { isNumber, jsonDouble, parseJson, printJson } from "./json.ts";
import { printedTemporal, temporalDigits, toTemporal } from "./temporals.ts";
import { BIGINT, digitsType, DOUBLE, isNumeric, isTemporal, type MysqlType, TEXT } from "./types.ts";

/**
 * @param isStrict whether a string that is not entirely a number is an error, as it is in a write in strict mode
 * @throws MysqlFailure
 */
export function convertValue(value: SqlValue, from: MysqlType, to: MysqlType, isStrict = false): SqlValue {
  if (value === null) return null;
  if (from.kind === "json" && (isNumeric(to) || isTemporal(to))) {
    return convertValue(...jsonScalar(value), to, isStrict);
  }
  switch (to.kind) {
    case "integer":
      return toInteger(numeric(value, from, isStrict, "INTEGER"), from, to.isUnsigned);
    case "double": {
      if ("isCompared" in to && /^-?\d{1,19}$/.test(textOf(value))) return numberOfDigits(textOf(value));
      const number = numberOf(numeric(value, from, isStrict, "DOUBLE"));
      return Math.max(-Number.MAX_VALUE, Math.min(number, Number.MAX_VALUE));
    }
    case "decimal": {
      const digits = digitsOf(decimalOf(numeric(value, from, isStrict, "DECIMAL")), to.scale);
      return to.isDigits === true ? digits : numberOfDigits(digits);
    }
    case "text":
      return toText(value, from);
    case "binary":
      return value instanceof Uint8Array ? value : bytesOf(toText(value, from));
    case "json":
      return toJson(value, from);
    case "date":
    case "datetime":
    case "time":
      return toTemporal(value, from, to);
    default:
      return value;
  }
}

/** Returns a number, or a string that begins with the value's digits. */
function numeric(value: Given, from: MysqlType, isStrict: boolean, target: string): Given {
  if (typeof value === "number" || typeof value === "bigint") return value;
  if (isTemporal(from)) return temporalDigits(textOf(value), from);
  const text = textOf(value);
  if (isStrict && target === "DECIMAL" && !NUMERIC_PREFIX.test(text)) {
    throw new MysqlFailure(1366, "HY000", `Incorrect DECIMAL value: '${text.slice(0, 128)}'`);
  }
  if (isStrict && !isOnlyNumber(text)) {
    throw new MysqlFailure(1292, "22007", `Truncated incorrect ${target} value: '${text.slice(0, 128)}'`);
  }
  return text;
}

/** Whether a string is blank, or has nothing but a number that fits a double. */
export function isOnlyNumber(text: string): boolean {
  return text.slice(NUMERIC_PREFIX.exec(text)?.[0].length ?? 0).trim() === "" &&
    Math.abs(Number(text)) !== Infinity;
}

/** Returns the string or number in a JSON scalar, with its type. `true` and `false` become 1 and 0. */
function jsonScalar(given: Given): readonly [Given, MysqlType] {
  const value = parseJson(given);
  if (typeof value === "boolean") return [Number(value), BIGINT];
  if (!isNumber(value)) return [typeof value === "string" ? value : printJson(value), TEXT];
  const text = printJson(value);
  return /[.e]/.test(text) ? [Number(text), DOUBLE] : [text, digitsType(0)];
}

/** Converts like CAST: strings are truncated, doubles are rounded to even, and decimals are rounded away from zero. */
function toInteger(value: Given, from: MysqlType, isUnsigned: boolean): SqlValue {
  let integer: bigint;
  if (typeof value === "bigint") integer = value;
  else if (typeof value === "string" && (from.kind === "text" || from.kind === "binary")) {
    integer = BigInt(/^\s*([+-]?\d{1,30})/.exec(value)?.[1] ?? 0);
  } else if (typeof value === "number" && !Number.isFinite(value)) {
    integer = value < 0 ? -(2n ** 64n) : 2n ** 64n;
  } else if (typeof value === "number" && from.kind === "double") {
    integer = BigInt(Math.abs(value % 1) === 0.5 ? 2 * Math.round(value / 2) : Math.round(value));
  } else integer = BigInt(digitsOf(decimalOf(value), 0));
  if (isUnsigned) return unsignedValue(integer);
  return isInt64(integer) ? integer : integer < 0n ? -(2n ** 63n) : 2n ** 63n - 1n;
}

/**
 * Returns an integer as an unsigned 64-bit value. SQLite cannot hold 2^63 or more, so such a value becomes a
 * string of digits. The string prints correctly and sorts after every number.
 */
export function unsignedValue(integer: bigint): bigint | string {
  const bits = integer >= 2n ** 64n ? 2n ** 64n - 1n : BigInt.asUintN(64, integer);
  return isInt64(bits) ? bits : String(bits);
}

function toText(value: Given, from: MysqlType): string {
  if (from.kind === "decimal" && typeof value !== "string") return digitsOf(decimalOf(value), from.scale);
  if (from.kind === "double" && Object.is(value, -0)) return "-0";
  if (typeof value === "number" && from.kind !== "integer") return doubleText(value);
  return isTemporal(from) ? printedTemporal(textOf(value), from.scale) : textOf(value);
}

/** Returns the JSON scalar that represents a SQL value. A string is quoted, not parsed. */
function toJson(value: Given, from: MysqlType): string {
  if (from.kind === "json") return textOf(value);
  if (value instanceof Uint8Array) return `"base64:type15:${value.toBase64()}"`;
  if (from.kind === "double" && typeof value !== "string") return jsonDouble(Number(value));
  if (from.kind === "integer" && from.isBoolean === true) return String(value !== 0);
  if (from.kind === "datetime" || from.kind === "time") {
    return JSON.stringify(printedTemporal(textOf(value), 6));
  }
  const text = toText(value, from);
  // An unsigned integer of 64 bits is held as a string.
  return typeof value !== "string" || (isNumeric(from) && /^-?\d+(?:\.\d+)?$/.test(text))
    ? text
    : JSON.stringify(text);
}
