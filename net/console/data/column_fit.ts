/** Checks user input against a column's declared type, which SQLite enforces only in STRICT tables. */
import type { SqlValue } from "../../client/mod.ts";
import { realText } from "../grid/cell.ts";
import { jsonError } from "./editors/json_text.ts";
import { parseNumber } from "./row_filter.ts";
import { affinityOf } from "./table_schema.ts";

interface Mismatch {
  /** What the column expects, such as `an integer`. */
  readonly expected: string;
  /** How SQLite would store the input, such as `text`. */
  readonly storedAs: string;
  /** Advice on how to enter a value that fits the column. */
  readonly hint: string;
}

/**
 * The kind `other` covers declared types that imply no format, such as UUID and ANY, and columns without a
 * type.
 */
type ColumnKind = "integer" | "number" | "boolean" | "json" | "date" | "time" | "blob" | "other";

/**
 * Maps declared types to column kinds, using the first match. SQLite's affinity is too coarse for this
 * purpose: POINT has integer affinity, and DATE, JSON and BOOLEAN all have numeric affinity.
 */
const KINDS: readonly (readonly [RegExp, ColumnKind])[] = [
  [/bool/i, "boolean"],
  [/json/i, "json"],
  [/date|timestamp/i, "date"],
  [/^time/i, "time"],
  [/\b(u|tiny|small|medium|big)?int(eger|\d+)?\b|serial|^year/i, "integer"],
  [/real|floa|doub|\bdec|numeric|number|money/i, "number"],
  [/blob/i, "blob"],
];

const INTEGER_RANGE = "Integers range from -9223372036854775808 to 9223372036854775807.";
const NUMBER_FORMAT = "Use a period as the decimal separator and no thousands separators, as in 1234.5.";

/**
 * Returns undefined if the text fits the column.
 *
 * @param before the value being replaced; null in a new row
 */
export function findMismatch(
  text: string,
  type: string,
  { isStrict, before }: { readonly isStrict: boolean; readonly before: SqlValue },
): Mismatch | undefined {
  const affinity = affinityOf(type, isStrict);
  if (affinity === "text" || (affinity === "none" && typeof before === "string")) return undefined;
  const number = storedNumber(text);
  const storedAs = number === undefined ? "text" : `the number ${numberText(number)}`;
  const unless = (fits: boolean, expected: string, hint: string): Mismatch | undefined =>
    fits ? undefined : { expected, storedAs, hint };
  const kind = before instanceof Uint8Array && affinity === "none" ? "blob" : kindOf(type);
  switch (kind) {
    case "integer": {
      const isWhole = typeof number === "bigint" ||
        (Number.isSafeInteger(number) && !isRounded(text, number));
      const isLarge = typeof number === "number" && Math.abs(number) >= 2 ** 63;
      return unless(isWhole, "an integer", isLarge ? INTEGER_RANGE : "Use digits only, as in 1234.");
    }
    case "number":
      if (number === undefined) return unless(false, "a number", NUMBER_FORMAT);
      return findRounding(text, affinity === "real" ? Number(number) : number);
    case "boolean":
      if (typeof before === "string" && booleanPairOf(before)?.includes(text)) return undefined;
      return unless(number === 0n || number === 1n, "0 or 1", "Use 1 for true and 0 for false.");
    case "json": {
      const error = jsonError(text);
      return unless(error === undefined, "valid JSON", `${error}.`) ?? findRounding(text, number);
    }
    case "date": {
      const fits = isDate(text) || (number !== undefined && isNumericTime(number, before));
      return unless(fits, "a valid date", "Use YYYY-MM-DD or YYYY-MM-DD HH:MM:SS.");
    }
    case "time": {
      const fits = TIME_ONLY.test(text) || (number !== undefined && isNumber(before));
      return unless(fits, "a valid time", "Use HH:MM or HH:MM:SS.");
    }
    case "blob":
      return unless(false, "a blob", "Use pairs of hexadecimal digits, as in x'00ff'.");
    default:
      // Warn about codes such as 007 or 12e4, which would change when SQLite converts them to numbers.
      return unless(
        number === undefined || numberText(number) === text.trim(),
        "stored exactly as typed",
        "Only a TEXT column keeps text that looks like a number.",
      );
  }
}

/** The ways in which applications write false and true. */
const BOOLEAN_PAIRS = [
  ["0", "1"],
  ["false", "true"],
  ["False", "True"],
  ["FALSE", "TRUE"],
  ["f", "t"],
] as const;

export function booleanPairOf(text: string): readonly [no: string, yes: string] | undefined {
  return BOOLEAN_PAIRS.find((pair) => pair.some((each) => each === text));
}

export function kindOf(type: string): ColumnKind {
  return KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? "other";
}

/** Returns the number that SQLite would convert the text to, or undefined if SQLite would store it as text. */
function storedNumber(text: string): bigint | number | undefined {
  // JavaScript trims no-break spaces, but SQLite does not.
  if (/[^\t-\r -~]/.test(text)) return undefined;
  const number = parseNumber(text) as bigint | { readonly real: number } | undefined;
  return typeof number === "object" ? number.real : number;
}

function numberText(number: bigint | number): string {
  return typeof number === "bigint" ? String(number) : realText(number);
}

function findRounding(text: string, number: bigint | number | undefined): Mismatch | undefined {
  if (number === undefined || !isRounded(text, number)) return undefined;
  return {
    expected: "exactly representable",
    storedAs: `the number ${numberText(number)}`,
    hint: "A floating-point number keeps about 15 digits.",
  };
}

function isRounded(text: string, number: bigint | number | undefined): boolean {
  const digitsOf = (each: string) => each.replace(/e.*/is, "").replace(/\D/g, "").replace(/^0+|0+$/g, "");
  return typeof number === "number" && digitsOf(text) !== digitsOf(String(number));
}

const TIME = String.raw`([01]\d|2[0-3]):[0-5]\d(:[0-5]\d(\.\d+)?)? ?(Z|[+-](0\d|1[0-4]):[0-5]\d)?`;
const TIME_ONLY = new RegExp(`^${TIME}$`);
const DATE = new RegExp(String.raw`^(\d{4}-\d\d-\d\d)([ T]${TIME})?$`);

/** Whether the text is a valid calendar date in a format that SQLite's date functions accept. */
function isDate(text: string): boolean {
  const day = DATE.exec(text)?.[1];
  return day !== undefined && new Date(`${day}T00:00Z`).toJSON()?.startsWith(day) === true;
}

/** Smaller numbers, such as 2026 or 20260231, are more likely mistyped dates than Unix times. */
const UNIX_TIME_MIN = 100_000_000;

/** Whether a number is plausible in a date column. Applications may store dates as Unix times or Julian days. */
function isNumericTime(number: bigint | number, before: SqlValue): boolean {
  return isNumber(before) || (before === null && number >= UNIX_TIME_MIN);
}

function isNumber(value: SqlValue): boolean {
  return typeof value === "bigint" || typeof value === "number";
}
