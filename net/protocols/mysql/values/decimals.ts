/** Exact decimal numbers. */
import { Decimal } from "decimal.js";
import type { SqlValue } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { textOf } from "../functions/arguments.ts";

/** MySQL computes with 81 digits. The extra digits keep a quotient exact until it is truncated. */
const Exact = Decimal.clone({ precision: 120, rounding: Decimal.ROUND_HALF_UP, modulo: Decimal.ROUND_DOWN });
export type { Decimal };

/** Matches the leading number of a string, which is all that MySQL reads. */
export const NUMERIC_PREFIX = /^\s*([+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/i;
/** Longer numbers are truncated, because arithmetic takes quadratic time and MySQL keeps at most 81 digits. */
const LENGTH_MAX = 400;
const INTEGER_DIGITS_MAX = 81;
const INT64_MAX = 2n ** 63n - 1n;

/** Reads a number. A double stands for its shortest decimal form, so 0.1 is exactly one tenth. */
export function decimalOf(value: NonNullable<SqlValue>): Decimal {
  if (typeof value === "number") return new Exact(value);
  return new Exact(NUMERIC_PREFIX.exec(textOf(value).slice(0, LENGTH_MAX))?.[1] ?? 0);
}

/**
 * Prints a number with exactly `scale` decimal places. Halves round away from zero unless `isTruncated` is
 * set.
 * @throws MysqlFailure if the number is beyond MySQL's DECIMAL range
 */
export function digitsOf(value: Decimal, scale: number, isTruncated = false): string {
  if (!value.isFinite() || value.e >= INTEGER_DIGITS_MAX) {
    throw new MysqlFailure(1690, "22003", `DECIMAL value ${value.toPrecision(6)} is out of range`);
  }
  // Round first, because `toFixed` alone would print -0.00.
  return value.toDecimalPlaces(scale, isTruncated ? Decimal.ROUND_DOWN : Decimal.ROUND_HALF_UP).toFixed(
    scale,
  );
}

/** Returns the SQLite number that is closest to a string of digits. */
export function numberOfDigits(digits: string): number | bigint {
  const number = Number(digits);
  if (Math.abs(number) <= Number.MAX_SAFE_INTEGER) return number;
  const whole = /^-?\d+(?=\.0*$|$)/.exec(digits)?.[0];
  return whole !== undefined && isInt64(BigInt(whole)) ? BigInt(whole) : number;
}

export function isInt64(value: bigint): boolean {
  return value <= INT64_MAX && value >= -INT64_MAX - 1n;
}

/** Whether a SQLite number can hold these digits without loss. */
export function fitsNumber(digits: string): boolean {
  return digits.length <= 15 || decimalOf(numberOfDigits(digits)).equals(decimalOf(digits));
}

/** Prints a double as MySQL does, with the shortest digits and an exponent only for extreme values. */
export function doubleText(value: number): string {
  const size = Math.abs(value);
  if (size === 0 || !Number.isFinite(value) || (size >= 1e-6 && size < 1e15)) return String(value);
  // MySQL avoids the exponent if the digits reach past the decimal point.
  const isPlain = size < 1 ? size >= 1e-15 : !Number.isInteger(value);
  return isPlain ? new Exact(value).toFixed() : value.toExponential().replace("+", "");
}

/** MySQL computes decimals in groups of nine digits, and extends a quotient to a whole number of groups. */
const WORD_DIGITS = 9;

/** Returns the number of decimal places that MySQL computes. */
export function resultScale(a: number, sign: string, b: number, increment: number): number {
  if (sign !== "/") return sign === "*" ? a + b : Math.max(a, b);
  const filled = (digits: number): number => Math.ceil(digits / WORD_DIGITS) * WORD_DIGITS;
  return Math.max(filled(a) + filled(b), filled(a + b + increment));
}

const OPERATIONS = new Map(Object.entries({ "-": "minus", "*": "times", "/": "div", "%": "mod" } as const));

/** Calculates with the scales that the operands are written with. As in MySQL, most zero results have no decimals. */
export function unpaddedResult(left: string, sign: string, right: string, increment: number): string | null {
  const [a, b] = [decimalOf(left), decimalOf(right)];
  if ((sign === "/" || sign === "%") && b.isZero()) return null;
  const result = a[OPERATIONS.get(sign) ?? "plus"](b);
  if (result.isZero() && !(sign === "+" && a.isZero())) return "0";
  const places = (digits: string): number => /\.(\d{1,81})/.exec(digits)?.[1]?.length ?? 0;
  return digitsOf(result, resultScale(places(left), sign, places(right), increment), true);
}
