/**
 * Enforces column types on written values. SQLite alone would accept strings of any length, words in numeric
 * columns and invalid dates.
 */
import type { SqlParameter } from "../../../../core/sql/values.ts";
import { MysqlFailure } from "../failure.ts";
import { roundedDigits } from "../functions/number_functions.ts";
import { dateText, dateTimeOf, inUtc } from "../functions/date_times.ts";
import { quoted } from "./literals.ts";
import { roundedDateTime, storedDateTime } from "../values/temporals.ts";

/** A problem that is reported as a warning, or as an error in strict mode. */
export interface Warning {
  readonly code: number;
  readonly message: string;
}

/** Returns the query for SHOW WARNINGS. Like MySQL, it limits the number of warnings. */
export function warningsText(warnings: readonly Warning[]): string {
  const rows = warnings.slice(0, WARNINGS_MAX).map(({ code, message }) =>
    `('Warning', ${code}, ${quoted(message)})`
  );
  const columns = "column1 AS Level, column2 AS Code, column3 AS Message";
  return `SELECT ${columns} FROM (VALUES ${rows.join() || "(NULL, NULL, NULL)"})${
    rows.length === 0 ? " WHERE 0" : ""
  }`;
}

export interface FittingColumn {
  readonly name: string;
  /** The declared type in lowercase. */
  readonly type: string;
}

/** Describes why a value does not fit its column, and what to store instead. */
interface Misfit {
  readonly code: number;
  readonly state: string;
  readonly reason: string;
  readonly stored: string;
}

/** @returns the converted value, a `Misfit`, or undefined if the value needs no change */
type Fit = (given: string, isText: boolean) => string | Misfit | undefined;

export interface Fitter {
  readonly column: FittingColumn;
  readonly fit: Fit;
  /** Whether the column stores strings rather than numbers. */
  readonly isText: boolean;
}

const INTEGER_BITS: Readonly<Record<string, number>> = {
  tinyint: 8,
  smallint: 16,
  mediumint: 24,
  int: 32,
  integer: 32,
};
const WARNINGS_MAX = 64;
const MICROS_DIGITS = 6;
const LITERAL = /^(?:'(?:[^']|'')*'|-?[\d.]+)$/;
const INVALID_JSON = 3140;
const NUMBER = /^\s*([+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)/i;
/** A fast path for common dates that are certain to be valid. */
const USUAL_DATE = /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8])$/;
const USUAL_DATE_TIME = /^\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\d|2[0-8]) (?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d$/;
const ZERO_DATE = /^0000-00-00/;
const ZERO_TIME = "00:00:00";

/** @param allowsZeroDates whether `0000-00-00` is valid, as in MySQL without NO_ZERO_DATE */
export function fitterOf(column: FittingColumn, allowsZeroDates: boolean): Fitter | undefined {
  const [, word = "", size, scale = "0", sign] =
    /^(\w+)(?:\s*\(\s*(\d+)\s*(?:,\s*(\d+)\s*)?\))?\s*(unsigned)?/.exec(column.type) ?? [];
  const bits = INTEGER_BITS[word];
  const isUnsigned = sign !== undefined;
  if (bits !== undefined) {
    const half = 2 ** (bits - 1);
    return {
      column,
      fit: whole(isUnsigned ? 0 : -half, isUnsigned ? 2 * half - 1 : half - 1),
      isText: false,
    };
  }
  switch (word) {
    case "bigint":
      // No upper bound is needed, because a separate check rejects values that SQLite would round.
      return { column, fit: whole(isUnsigned ? 0 : -Infinity, Infinity), isText: false };
    case "bool":
    case "boolean":
      return { column, fit: whole(-128, 127), isText: false };
    case "dec":
    case "decimal":
    case "numeric":
      return size === undefined
        ? undefined
        : { column, fit: decimal(Number(size), Number(scale), isUnsigned), isText: false };
    case "double":
    case "float":
    case "real":
      return { column, fit: real(isUnsigned), isText: false };
    case "char":
    case "varchar":
      return size === undefined ? undefined : { column, fit: short(Number(size)), isText: true };
    case "date":
      return { column, fit: dateTime(undefined, allowsZeroDates), isText: true };
    case "datetime":
    case "timestamp":
      return { column, fit: dateTime(Number(size ?? 0), allowsZeroDates), isText: true };
    case "json":
      return { column, fit: json, isText: true };
  }
  return undefined;
}

function outOfRange(stored: number | string): Misfit {
  return { code: 1264, state: "22003", reason: "Out of range value", stored: String(stored) };
}

/** MySQL reports different errors for `'12abc'` and `'abc'`. */
function noNumber(kind: string, given: string): Misfit | undefined {
  const stored = NUMBER.exec(given)?.[1];
  if (stored === undefined) {
    return {
      code: 1366,
      state: "HY000",
      reason: `Incorrect ${kind} value: '${given.slice(0, 64)}'`,
      stored: "0",
    };
  }
  if (given.trim().length === stored.length) return undefined;
  return { code: 1265, state: "01000", reason: "Data truncated", stored };
}

const SHORT_DIGITS = /^\d{1,2}$/;

function whole(min: number, max: number): Fit {
  return (given, isText) => {
    if (SHORT_DIGITS.test(given)) return undefined;
    const misfit = isText ? noNumber("integer", given) : undefined;
    if (misfit !== undefined) return { ...misfit, stored: String(Math.trunc(Number(misfit.stored))) };
    const value = Number(given);
    if (value < min || value > max) return outOfRange(value < min ? min : max);
    return Number.isInteger(value) ? undefined : String(roundedDigits(value, 0, true));
  };
}

function real(isUnsigned: boolean): Fit {
  return (given, isText) => {
    const misfit = isText ? noNumber("double", given) : undefined;
    return misfit ?? (isUnsigned && Number(given) < 0 ? outOfRange(0) : undefined);
  };
}

function decimal(precision: number, scale: number, isUnsigned: boolean): Fit {
  const most = 10 ** (precision - scale);
  return (given, isText) => {
    const misfit = isText ? noNumber("decimal", given) : undefined;
    if (misfit !== undefined) return misfit;
    if (isUnsigned && Number(given) < 0) return outOfRange(0);
    const [, decimals = ""] = /^[^e.]*\.(\d*)$/i.exec(given) ?? [];
    const own = decimals.length > scale ? roundedDigits(given.trim(), scale, true) : given;
    if (Math.abs(Number(own)) < most) return own === given ? undefined : own;
    const nines = `${"9".repeat(precision - scale) || "0"}${scale === 0 ? "" : `.${"9".repeat(scale)}`}`;
    return outOfRange(Number(given) < 0 ? `-${nines}` : nines);
  };
}

/** Enforces a maximum length. Excess trailing spaces are truncated silently. */
function short(length: number): Fit {
  return (given) => {
    if (given.length <= length) return undefined;
    const letters = [...given];
    if (letters.length <= length) return undefined;
    const stored = letters.slice(0, length).join("");
    if (letters.slice(length).every((letter) => letter === " ")) return stored;
    return { code: 1406, state: "22001", reason: "Data too long", stored };
  };
}

/** @param decimals the fractional-second precision, or undefined for a DATE */
function dateTime(decimals: number | undefined, allowsZeroDates: boolean): Fit {
  const kind = decimals === undefined ? "date" : "datetime";
  const zeros = decimals === undefined ? "0000-00-00" : `0000-00-00 ${ZERO_TIME}`;
  const usual = decimals === undefined ? USUAL_DATE : USUAL_DATE_TIME;
  return (given) => {
    if (usual.test(given)) return undefined;
    const found = dateTimeOf(given);
    const isReal = found !== undefined && found.month > 0 && found.day > 0;
    if (!isReal && !(allowsZeroDates && ZERO_DATE.test(given))) {
      return {
        code: 1292,
        state: "22007",
        reason: `Incorrect ${kind} value: '${given.slice(0, 64)}'`,
        stored: zeros,
      };
    }
    const written = !isReal
      ? zeros
      : decimals === undefined
      ? dateText(found)
      : storedDateTime(roundedDateTime(inUtc(found, given), decimals || MICROS_DIGITS));
    return written === given ? undefined : written;
  };
}

function json(given: string, isText: boolean): Misfit | undefined {
  try {
    if (isText) JSON.parse(given);
    return undefined;
  } catch {
    return { code: INVALID_JSON, state: "22032", reason: "Invalid JSON text", stored: "null" };
  }
}

/** Converts values to their column types and collects the warnings. */
export class ValueFitting {
  readonly warnings: Warning[] = [];
  readonly #isStrict: boolean;
  readonly #given: readonly SqlParameter[];
  /**
   * A copy of the parameters. The list can be long, so it is copied only once, when the first parameter
   * changes.
   */
  #changed: SqlParameter[] | undefined;
  row = 1;

  constructor(isStrict: boolean, parameters: readonly SqlParameter[]) {
    this.#isStrict = isStrict;
    this.#given = parameters;
  }

  /** The client's parameters with any conversions applied. */
  get parameters(): readonly SqlParameter[] {
    return this.#changed ?? this.#given;
  }

  /**
   * @param value a SQLite expression; only literals and parameters are converted
   * @returns the replacement literal, or undefined if the expression needs no change
   * @throws MysqlFailure in strict mode if the value does not fit
   */
  fitted(value: string, fitter: Fitter): string | undefined {
    if (value.startsWith("?")) return this.#fitParameter(Number(value.slice(1)) - 1, fitter);
    const isText = value.startsWith("'");
    // A value that starts with a quote may be an expression such as `'a' || 'b'`.
    const isPlain = isText && value.indexOf("'", 1) === value.length - 1;
    if (!isPlain && !LITERAL.test(value)) return undefined;
    const given = isText ? value.slice(1, -1) : value;
    const own = this.#fit(isPlain || !isText ? given : given.replaceAll("''", "'"), isText, fitter);
    if (own === undefined) return undefined;
    return fitter.isText ? quoted(own) : own;
  }

  #fitParameter(at: number, fitter: Fitter): undefined {
    const value = this.parameters[at];
    const isText = typeof value === "string";
    if (!isText && typeof value !== "number" && typeof value !== "bigint") return;
    const own = this.#fit(String(value), isText, fitter);
    if (own === undefined) return;
    this.#changed ??= [...this.#given];
    this.#changed[at] = fitter.isText ? own : Number(own);
  }

  #fit(given: string, isText: boolean, { column, fit }: Fitter): string | undefined {
    const own = fit(given, isText);
    if (typeof own !== "object") return own;
    const message = `${own.reason} for column '${column.name}' at row ${this.row}`;
    // MySQL rejects invalid JSON in every mode.
    if (this.#isStrict || own.code === INVALID_JSON) throw new MysqlFailure(own.code, own.state, message);
    this.warnings.push({ code: own.code, message });
    return own.stored;
  }
}
