/**
 * Bit flags that describe what a cell looks like. A cell can have several flags, and a column accumulates the
 * flags of all its cells.
 */

export const SHAPE = {
  /** An integer such as `12` or `-7`. It has no leading zeros and fits exactly in a JavaScript number. */
  integer: 1,
  /** An integer that fits in 64 bits but that a REAL cannot hold exactly. */
  long: 1 << 1,
  /** A number with a decimal point: `1.5`, `0.123`, `1,234.5`. */
  point: 1 << 2,
  /** A number with a decimal comma: `1,5`, `1.234,5`. */
  comma: 1 << 3,
  /** A number such as `1.234`, where the point may be a decimal or thousands separator. */
  pointOrGroup: 1 << 4,
  /** A number such as `1,234`, where the comma may be a decimal or thousands separator. */
  commaOrGroup: 1 << 5,
  /**
   * A number with commas as thousands separators, such as `1,234,567`. It implies that the decimal separator
   * is a point.
   */
  commaGroups: 1 << 6,
  /**
   * A number with points as thousands separators, such as `1.234.567`. It implies that the decimal separator
   * is a comma.
   */
  pointGroups: 1 << 7,
  /** Digits grouped with ordinary spaces, such as `1 234`, which may also be a phone number. */
  spaced: 1 << 8,
  /** A value such as `1e5`, which may be a number or an identifier. */
  code: 1 << 9,
  /** An unambiguous date such as 2024-01-31, 31.01.2024 or 31 Jan 2024, with an optional time. */
  date: 1 << 10,
  /** A date that is valid only if the day comes first, such as 31/01/2024. */
  dayFirst: 1 << 11,
  /** A date that is valid only if the month comes first, such as 01/31/2024. */
  monthFirst: 1 << 12,
  /** A date that is valid in either order, such as 01/02/2024. */
  dayOrMonth: 1 << 13,
  /** A date with a two-digit year, such as 31/12/99. */
  shortYear: 1 << 14,
  /** A value such as `192.168.100.200`, which may be an IP address or a number with grouped digits. */
  address: 1 << 15,
  /** A value such as `2024.1.3` or `6.1.7601`, which is a valid date but more likely a version or part number. */
  version: 1 << 16,
  /** An infinity, such as `Inf` or `-Infinity`. */
  infinity: 1 << 17,
  /** Everything else. */
  text: 1 << 18,
} as const;

export const INTEGERS = SHAPE.integer | SHAPE.long;
export const POINTS = SHAPE.point | SHAPE.commaGroups;
export const COMMAS = SHAPE.comma | SHAPE.pointGroups;
export const NUMBERS = INTEGERS | POINTS | COMMAS | SHAPE.pointOrGroup | SHAPE.commaOrGroup | SHAPE.spaced |
  SHAPE.code | SHAPE.address | SHAPE.infinity;
export const DATES = SHAPE.date | SHAPE.dayFirst | SHAPE.monthFirst | SHAPE.dayOrMonth | SHAPE.shortYear |
  SHAPE.version;

const INT64_MAX = "9223372036854775807";
const INT64_MIN = "-9223372036854775808";
/** A REAL represents every integer with up to this many digits exactly. */
const EXACT_DIGITS = 15;
/** The maximum number of significant digits that a REAL can preserve. */
const REAL_DIGITS_MAX = 17;

const COMMA = 44;
const MINUS = 45;
const POINT = 46;
const ZERO = 48;

const EXPONENT = /^-?(\d+)([.,]\d+)?[eE]([+-]?)\d{1,3}$/;
const INFINITY = /^-?(?:Inf|inf|Infinity)$/;
const DECIMAL = /^-?(\d*)([.,])(\d+)$/;
/**
 * Matches a number with thousands separators and an optional fraction. `\u00a0`, `\u202f` and `\u2009` are
 * typographic spaces.
 */
const GROUPED = /^-?([1-9]\d{0,2})(?:([.,' \u00a0\u202f\u2009\u2019])\d{3})(?:\2\d{3})*(?:([.,])(\d+))?$/;

/** Longer cells are always text. The limit also keeps the regular expressions below from being slow. */
const LENGTH_MAX = 100;

/**
 * A fast path for the most common cells, which SQLite reads as they are: short numbers such as `-12` and
 * `0.5`, and ISO dates. Returns 0 for any other text.
 */
export function plainShapeOf(text: string): number {
  if (text.length >= 10 && text.charCodeAt(4) === MINUS) return SURE_DATE.test(text) ? SHAPE.date : 0;
  if (text.length > EXACT_DIGITS) return 0;
  const start = text.charCodeAt(0) === MINUS ? 1 : 0;
  let point = -1;
  for (let at = start; at < text.length; at++) {
    const code = text.charCodeAt(at);
    if (code === POINT && point < 0) point = at;
    else if (code < ZERO || code > ZERO + 9) return 0;
  }
  const wholeDigits = (point < 0 ? text.length : point) - start;
  const isZero = text.charCodeAt(start) === ZERO;
  if (wholeDigits === 0 || (isZero && wholeDigits > 1) || point === text.length - 1) return 0;
  if (point < 0) return isZero && start > 0 ? 0 : SHAPE.integer;
  return text.length - point === 4 && wholeDigits <= 3 && !isZero ? SHAPE.pointOrGroup : SHAPE.point;
}

/** @param text a trimmed, nonempty cell */
export const shapeOf = (text: string): number => plainShapeOf(text) || generalShapeOf(text);

/** Like `shapeOf`, but without the fast path. */
export function generalShapeOf(text: string): number {
  if (text.length > LENGTH_MAX) return SHAPE.text;
  const code = text.charCodeAt(0);
  const isDigit = code >= ZERO && code <= ZERO + 9;
  if (!isDigit && INFINITY.test(text)) return SHAPE.infinity;
  if (!isDigit && code !== MINUS && code !== POINT && code !== COMMA) {
    return isMonthFirstName(text) ? dateShape(text) : SHAPE.text;
  }
  if (text === "0") return SHAPE.integer;
  return numberShape(text) || (isDigit ? dateShape(text) : SHAPE.text);
}

function numberShape(text: string): number {
  if (/^-?\d+$/.test(text)) {
    const digits = text.replace("-", "");
    // Leading zeros indicate an identifier rather than a number.
    if (digits.startsWith("0")) return SHAPE.text;
    if (text === INT64_MIN) return SHAPE.long;
    if (digits.length < INT64_MAX.length || (digits.length === INT64_MAX.length && digits <= INT64_MAX)) {
      return Number.isSafeInteger(Number(text)) ? SHAPE.integer : SHAPE.long;
    }
    return SHAPE.text;
  }
  const decimal = DECIMAL.exec(text);
  if (decimal !== null) return decimalShape(decimal);
  const grouped = GROUPED.exec(text);
  if (grouped !== null) return groupedShape(grouped);
  const exponent = EXPONENT.exec(text);
  if (exponent === null) return 0;
  const [, whole = "", fraction, sign] = exponent;
  if (!fitsReal(text.replace(",", "."))) return SHAPE.text;
  if (fraction !== undefined) return fraction.startsWith(",") ? SHAPE.comma : SHAPE.point;
  return sign === "" || whole.length > 1 ? SHAPE.code : SHAPE.point;
}

/** Whether a REAL holds this number without overflow, underflow or a loss of digits. */
export function fitsReal(literal: string): boolean {
  const digits = literal.replace(/[eE].*|\D/g, "").replace(/^0+/, "");
  if (digits === "") return true;
  const value = Number(literal);
  if (!Number.isFinite(value) || value === 0) return false;
  if (!/[1-9]/.test(digits.slice(REAL_DIGITS_MAX))) return true;
  // NumPy and C can print more digits than a REAL needs. Accept the extra digits if they match the REAL's
  // exact value.
  return digits.length <= LENGTH_MAX &&
    value.toExponential(digits.length - 1).replace(/e.*|\D/g, "") === digits;
}

function decimalShape([, whole = "", sign, fraction = ""]: RegExpExecArray): number {
  // A value with leading zeros, such as 007.5, is not a number.
  if (whole.length > 1 && whole.startsWith("0")) return SHAPE.text;
  const digits = (whole + fraction).replace(/^0+/, "").replace(/0+$/, "");
  if (digits.length > REAL_DIGITS_MAX) return SHAPE.text;
  const mayGroup = fraction.length === 3 && whole.length >= 1 && whole.length <= 3 && whole !== "0";
  if (sign === ".") return mayGroup ? SHAPE.pointOrGroup : SHAPE.point;
  return mayGroup ? SHAPE.commaOrGroup : SHAPE.comma;
}

function groupedShape([text, , group, decimal]: RegExpExecArray): number {
  if (group === decimal || text.replace(/\D/g, "").length > REAL_DIGITS_MAX) return SHAPE.text;
  if (decimal === ".") return group === " " ? SHAPE.point | SHAPE.spaced : SHAPE.point;
  if (decimal === ",") return group === " " ? SHAPE.comma | SHAPE.spaced : SHAPE.comma;
  if (group === ",") return SHAPE.commaGroups;
  if (group === ".") {
    const parts = text.split(".").map(Number);
    const isAddress = parts.length === 4 && parts.every((part) => part >= 0 && part <= 255);
    return isAddress ? SHAPE.address : SHAPE.pointGroups;
  }
  return group === " " ? SHAPE.spaced : SHAPE.integer;
}

const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const MONTH = "(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\\.?";
const TIME = "(?:(?:[ T]|, )(\\d{1,2}):(\\d\\d)(?::(\\d\\d)(\\.\\d{1,9})?)?(?: ?([AaPp])\\.?[Mm]\\.?)?" +
  "( ?(?:Z|UTC|[+-]\\d\\d:?\\d\\d|[+-](?:0\\d|1[0-4])))?)?$";
const YEAR_FIRST = new RegExp(`^(\\d{4})([-/.])(\\d{1,2})\\2(\\d{1,2})${TIME}`);
const YEAR_LAST = new RegExp(`^(\\d{1,2})([-/.])(\\d{1,2})\\2(\\d{4}|\\d\\d)${TIME}`);
const NAMED_MIDDLE = new RegExp(`^(\\d{1,2})[-. ]{1,2}${MONTH}[- ,]{1,2}(\\d{4})${TIME}`, "i");
const NAMED_FIRST = new RegExp(`^${MONTH} (\\d{1,2}),? (\\d{4})${TIME}`, "i");

/** The days that exist in every year. */
const SURE_DAY =
  "(?:(?:0[1-9]|1[0-2])-(?:0[1-9]|1\\d|2[0-8])|(?:0[13-9]|1[0-2])-(?:29|30)|(?:0[13578]|1[02])-31)";
const SURE_TIME = "[T ](?:[01]\\d|2[0-3]):[0-5]\\d(?::[0-5]\\d(?:\\.\\d{1,9})?)?Z?";
/**
 * Matches ISO dates and times that are valid without consulting a calendar. The year 0000 is accepted only
 * without a time and with a day up to 28.
 */
const SURE_DATE = new RegExp(
  `^(?:(?!0000)\\d{4}-${SURE_DAY}(?:${SURE_TIME})?|0000-(?:0[1-9]|1[0-2])-(?:0[1-9]|1\\d|2[0-8]))$`,
);

/**
 * Matches the formats that SQLite's date functions accept. Those functions do not accept `PM`, `UTC` or
 * offsets such as `+0100` and `+01`.
 */
export const ISO_DATE = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?: ?(?:Z|[+-]\d\d:\d\d))?)?$/;

const isMonthFirstName = (text: string): boolean => text.length <= 50 && NAMED_FIRST.test(text);

interface DateParts {
  readonly year: number;
  readonly month: number;
  readonly day: number;
  readonly time: string;
}

/**
 * Formats the matched time, such as `14:30`, with its zone if there is one. Returns undefined if the time is
 * invalid.
 */
function timeOf(match: RegExpExecArray, from: number): string | undefined {
  const [hour, minute, second, fraction = "", half, zone = ""] = match.slice(from);
  if (hour === undefined) return "";
  const isAfternoon = half?.toLowerCase() === "p";
  if (half !== undefined && (Number(hour) < 1 || Number(hour) > 12)) return undefined;
  const hours = half === undefined ? Number(hour) : Number(hour) % 12 + (isAfternoon ? 12 : 0);
  if (hours > 23 || Number(minute) > 59 || Number(second ?? 0) > 59) return undefined;
  const offset = zone.trim().replace("UTC", "Z").replace(
    /^([+-]\d\d)(\d\d)?$/,
    (_, whole, minutes = "00") => `${whole}:${minutes}`,
  );
  const seconds = second === undefined ? "" : `:${second}${fraction}`;
  return ` ${String(hours).padStart(2, "0")}:${minute}${seconds}${offset}`;
}

function toParts(year: number, month: number, day: number, time: string | undefined): DateParts | undefined {
  const date = new Date(Date.UTC(year, month - 1, day));
  const exists = year >= 1 && date.getUTCMonth() === month - 1 && date.getUTCDate() === day;
  return exists && time !== undefined ? { year, month, day, time } : undefined;
}

/** Maps two-digit years to 1970–2069, which is close to the POSIX rule. */
const fullYear = (text: string): number =>
  text.length === 4 ? Number(text) : Number(text) + (Number(text) < 70 ? 2000 : 1900);

function readDate(text: string, order: "dmy" | "mdy"): DateParts | undefined {
  let match = YEAR_FIRST.exec(text);
  if (match !== null) {
    return toParts(Number(match[1]), Number(match[3]), Number(match[4]), timeOf(match, 5));
  }
  match = YEAR_LAST.exec(text);
  if (match !== null) {
    const [, first, sign, second, year = ""] = match;
    const isDayFirst = sign === "." || order === "dmy";
    const [day, month] = isDayFirst ? [first, second] : [second, first];
    return toParts(fullYear(year), Number(month), Number(day), timeOf(match, 5));
  }
  match = NAMED_MIDDLE.exec(text);
  if (match !== null) {
    return toParts(Number(match[3]), monthOf(match[2]), Number(match[1]), timeOf(match, 4));
  }
  match = NAMED_FIRST.exec(text);
  if (match === null) return undefined;
  return toParts(Number(match[3]), monthOf(match[1]), Number(match[2]), timeOf(match, 4));
}

const monthOf = (name = ""): number => MONTHS.indexOf(name.slice(0, 3).toLowerCase()) + 1;

/** Years outside this range suggest a version or a part number. 9999 is a common placeholder for "never". */
const PLAUSIBLE_YEAR = /^(?:1[5-9]\d\d|2[01]\d\d|9999|0001)$/;

function mayBeVersion(text: string): boolean {
  const [, first = "", sign, second = "", third = ""] = /^(\d+)([-/.])(\d+)\2(\d+)$/.exec(text) ?? [];
  if (sign === undefined || ISO_DATE.test(text)) return false;
  if (first.length < 4) return third.length === 4 && !PLAUSIBLE_YEAR.test(third);
  return !PLAUSIBLE_YEAR.test(first) || (sign === "." && second.length + third.length < 4);
}

function dateShape(text: string): number {
  const shape = calendarShape(text);
  return shape !== SHAPE.text && mayBeVersion(text) ? shape | SHAPE.version : shape;
}

function calendarShape(text: string): number {
  if (text.length > 50) return SHAPE.text;
  const last = YEAR_LAST.exec(text);
  if (last === null) return readDate(text, "dmy") === undefined ? SHAPE.text : SHAPE.date;
  const [, first, sign, second, year = ""] = last;
  const [isDayFirst, isMonthFirst] = [
    readDate(text, "dmy") !== undefined,
    readDate(text, "mdy") !== undefined,
  ];
  if (!isDayFirst && !isMonthFirst) return SHAPE.text;
  const short = year.length === 2 ? SHAPE.shortYear : 0;
  if (sign === "." || first === second) return SHAPE.date | short;
  if (isDayFirst && isMonthFirst) return SHAPE.dayOrMonth | short;
  return (isDayFirst ? SHAPE.dayFirst : SHAPE.monthFirst) | short;
}

/**
 * Converts a date to the ISO 8601 form that SQLite's date functions accept. Returns undefined if the text is
 * not a date.
 */
export function toIsoDate(text: string, order: "dmy" | "mdy"): string | undefined {
  const trimmed = text.trim();
  // Dates that are already in this form are returned unchanged.
  if (SURE_DATE.test(trimmed)) return trimmed;
  if (ISO_DATE.test(trimmed)) {
    return readDate(trimmed, order) === undefined ? undefined : trimmed;
  }
  const parts = readDate(trimmed, order);
  if (parts === undefined) return undefined;
  const { year, month, day, time } = parts;
  const two = (value: number) => String(value).padStart(2, "0");
  return `${String(year).padStart(4, "0")}-${two(month)}-${two(day)}${time}`;
}

/** Number patterns for each decimal separator. Thousands separators are optional but must be consistent. */
const NUMBER = {
  ".":
    /^[+-]?(?:\d+|\d{1,3}([,' \u00a0\u202f\u2009\u2019])\d{3}(?:\1\d{3})*|(?=\.))(?:\.(\d+))?(?:[eE][+-]?\d{1,3})?$/,
  ",":
    /^[+-]?(?:\d+|\d{1,3}([.' \u00a0\u202f\u2009\u2019])\d{3}(?:\1\d{3})*|(?=,))(?:,(\d+))?(?:[eE][+-]?\d{1,3})?$/,
} as const;
const GROUP_SIGNS = { ".": /[,' \u00a0\u202f\u2009\u2019]/g, ",": /[.' \u00a0\u202f\u2009\u2019]/g } as const;

/**
 * Converts a number to a JSON literal that SQLite reads exactly. Returns undefined if the text is not a
 * number.
 */
export function toNumberLiteral(text: string, decimal: "." | ","): string | undefined {
  const trimmed = text.trim();
  const isPlain = decimal === "." ? /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/ : /^-?(?:0|[1-9]\d*)$/;
  if (isPlain.test(trimmed)) return trimmed;
  if (INFINITY.test(trimmed)) return trimmed.startsWith("-") ? "-1e999" : "1e999";
  if (!NUMBER[decimal].test(trimmed)) return undefined;
  const plain = trimmed.replace(GROUP_SIGNS[decimal], "").replace(",", ".").replace("+", "");
  return plain.replace(/^(-?)0*(?=\d)/, "$1").replace(/^(-?)\./, "$10.").replace(/e(?=\d)/i, "e+");
}

/** Text that SQLite converts to a number in a column with numeric affinity. */
export const SQLITE_NUMBER = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?$/;
