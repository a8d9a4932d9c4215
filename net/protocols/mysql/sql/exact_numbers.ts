/**
 * Numbers with more digits than SQLite keeps. It has integers of 64 bits and doubles, and rounds all others without a word, where
 * MySQL has unsigned integers of 64 bits and decimals of 65 digits.
 */

/** Doubles keep every number of so many digits. */
const DIGITS_MAX = 15;
const INT64_MAX = 2n ** 63n - 1n;
const NUMBER = /^\s*([-+]?)(\d*)\.?(\d*)(?:e([-+]?\d{1,9}))?\s*$/i;
const IS_WHOLE = /int|serial|^bit\b/;
const DECIMAL = /^(?:decimal|numeric|dec|fixed)\b(?:\s*\(\s*\d+\s*(?:,\s*(\d+)\s*)?\))?/;
/** Beyond these nothing is left of a double. */
const EXPONENT_MAX = 400;
const DIGITS_READ_MAX = 1_000;

interface Decimal {
  readonly isNegative: boolean;
  /** Without zeros at either end. */
  readonly digits: string;
  /** Of ten, by which they are multiplied. */
  readonly exponent: number;
}

/** @returns undefined for what is no number, or is far out of range */
function decimalOf(text: string): Decimal | undefined {
  const [, sign, whole = "", fraction = "", exponent = "0"] = NUMBER.exec(text) ?? [];
  const all = whole + fraction;
  if (sign === undefined || all === "" || all.length > DIGITS_READ_MAX) return undefined;
  const power = Number(exponent);
  if (Math.abs(power) > EXPONENT_MAX) return undefined;
  const significant = all.replace(/0+$/, "");
  const digits = significant.replace(/^0+/, "");
  const zeros = all.length - significant.length;
  return { isNegative: sign === "-", digits, exponent: digits === "" ? 0 : power - fraction.length + zeros };
}

function isSame(a: Decimal, b: Decimal | undefined): boolean {
  return b !== undefined && a.digits === b.digits && a.exponent === b.exponent;
}

function integerOf({ isNegative, digits, exponent }: Decimal): bigint | undefined {
  if (exponent < 0 || digits.length + exponent > 20) return undefined;
  const value = BigInt(`${digits || "0"}${"0".repeat(exponent)}`);
  return isNegative ? -value : value;
}

function isInt64(value: bigint | undefined): value is bigint {
  return value !== undefined && value <= INT64_MAX && value >= -INT64_MAX - 1n;
}

/** Whether a number is the same when SQLite has read it. True for all other texts. */
export function isKept(text: string): boolean {
  if (text.length <= DIGITS_MAX) return true;
  const decimal = decimalOf(text);
  if (decimal === undefined || decimal.digits.length <= DIGITS_MAX) return true;
  if (/^\s*[-+]?\d+\s*$/.test(text) && isInt64(integerOf(decimal))) return true;
  return isSame(decimal, decimalOf(String(Number(text))));
}

/** A number with zeros behind its point as SQLite keeps it: `12345678901234567.00` would be a double, and end with an 8. */
export function withoutZeros(text: string): string {
  if (text.length <= DIGITS_MAX || !/^\d+\.0+$/.test(text)) return text;
  const whole = text.slice(0, text.indexOf("."));
  return whole.length > DIGITS_MAX && isInt64(BigInt(whole)) ? whole : text;
}

/**
 * The digits behind the point that a column keeps in MySQL.
 *
 * @param type as it was declared, in small letters
 * @returns undefined where it keeps texts, or doubles
 */
function scaleOf(type: string): number | undefined {
  if (IS_WHOLE.test(type)) return 0;
  const found = DECIMAL.exec(type);
  return found === null ? undefined : Number(found[1] ?? 0);
}

/** Whether a column keeps the number as MySQL would: rounded to its digits, and none of these lost. */
export function fits(text: string, type: string): boolean {
  const scale = scaleOf(type);
  const decimal = decimalOf(text);
  if (scale === undefined || decimal === undefined) return true;
  const { isNegative, digits, exponent } = decimal;
  const dropped = -exponent - scale;
  const rounded = dropped <= 0
    ? decimal
    : decimalOf(`${isNegative ? "-" : ""}${roundedOff(digits, dropped)}e${-scale}`);
  if (rounded === undefined) return false;
  const integer = integerOf(rounded);
  if (IS_WHOLE.test(type)) return isInt64(integer);
  if (rounded.digits.length <= DIGITS_MAX) return true;
  // SQLite reads it as an integer only where it was written as one.
  if (isInt64(integer) && /^\s*[-+]?\d+\s*$/.test(text)) return true;
  return isSame(
    rounded,
    decimalOf(`${rounded.isNegative ? "-" : ""}${Number(`${rounded.digits}e${rounded.exponent}`)}`),
  );
}

function roundedOff(digits: string, dropped: number): bigint {
  if (dropped > digits.length) return 0n;
  const isUp = digits[digits.length - dropped]! >= "5";
  return BigInt(digits.slice(0, -dropped) || "0") + (isUp ? 1n : 0n);
}
