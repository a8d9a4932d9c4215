/** Infers column types from the shapes of a file's cells, and raises questions about ambiguous values. */
import {
  COMMAS,
  DATES,
  INTEGERS,
  ISO_DATE,
  NUMBERS,
  plainShapeOf,
  POINTS,
  SHAPE,
  shapeOf,
  SQLITE_NUMBER,
  toIsoDate,
  toNumberLiteral,
} from "./cell_shape.ts";
import type { Cell } from "./csv_scanner.ts";
import { CHOSEN, type ColumnType, type Place, type Question, type ReadOptions } from "./tabular_types.ts";

const EXAMPLES_MAX = 3;
const EXAMPLE_LENGTH_MAX = 40;
/** The number of distinct numbers that a column remembers. Each takes about 60 bytes. */
const SPELLINGS_MAX = 10_000;

/** Column names that suggest identifiers. An identifier's exact text matters more than its numeric value. */
const IDENTIFIER_NAME =
  /(?:^|[^a-z])(?:version|(?:tele)?phone|tel|fax|zip|zipcode|postcode|isbn|sku|ports|ids)(?:$|[ _-]?(?:number|no|code)$)/i;

const MAY_GROUP = SHAPE.pointOrGroup | SHAPE.commaOrGroup;
const FRACTIONS = SHAPE.point | SHAPE.comma | MAY_GROUP;

/** A summary of the cell shapes in one column. */
export class ColumnProfile {
  shapes = 0;
  /** The number of cells that have a value. */
  count = 0;
  readonly examples: string[] = [];
  /** The first cell of each shape. */
  readonly #first = new Map<number, Place>();
  #fractionDigits: number | undefined;
  #isUneven = false;
  #hasGroups = false;
  #zero: Place | undefined;
  /** The first cell such as `3.0`. */
  #wholeFraction: Place | undefined;
  /** The first line of each spelling of a number, or undefined if there are too many. */
  #spellings: Map<string, number> | undefined = new Map();
  /** The first number or date that must be reformatted before SQLite can read it. */
  #localized: Place | undefined;

  /** @param knownShape the shape of the cell, if the caller has computed it */
  add(cell: Cell, line: number, knownShape?: number): void {
    if (cell === null) return;
    this.count++;
    if (this.examples.length < EXAMPLES_MAX && !this.examples.includes(cut(cell))) {
      this.examples.push(cut(cell));
    }
    // A single text cell makes the whole column text, so there is no need to examine more.
    if (this.shapes & SHAPE.text) return;
    const plain = plainShapeOf(cell);
    const text = plain === 0 ? cell.trim() : cell;
    if (text === "") return;
    const shape = knownShape ?? (plain || shapeOf(text));
    if (plain === 0 && this.#localized === undefined && shape !== SHAPE.infinity) {
      if (!(shape & DATES ? ISO_DATE : SQLITE_NUMBER).test(text)) this.#localized = { line, value: text };
    }
    if (shape & NUMBERS && this.#spellings?.has(text) === false) {
      if (this.#spellings.set(text, line).size > SPELLINGS_MAX) this.#spellings = undefined;
    }
    if (shape & FRACTIONS) this.#noteFraction(text, line, plain !== 0);
    if ((this.shapes & shape) === shape) return;
    for (let bit = 1; bit <= SHAPE.text; bit <<= 1) {
      if (shape & bit && !(this.shapes & bit)) this.#first.set(bit, { line, value: cut(cell) });
    }
    this.shapes |= shape;
  }

  /**
   * Tracks trailing zeros after the decimal separator. A value such as 1.10 may be a version number. That is
   * unlikely if all values have the same number of decimal places, or if any value has thousands separators.
   */
  #noteFraction(text: string, line: number, isPlain: boolean): void {
    if (!isPlain && text.replace(/^-|\d/g, "").length > 1) this.#hasGroups = true;
    const separator = isPlain ? text.indexOf(".") : Math.max(text.lastIndexOf("."), text.lastIndexOf(","));
    const digits = text.length - 1 - separator;
    this.#fractionDigits ??= digits;
    if (digits !== this.#fractionDigits) this.#isUneven = true;
    if (digits > 1 && this.#zero === undefined && text.endsWith("0")) this.#zero = { line, value: text };
    if (this.#wholeFraction === undefined && text.endsWith("0") && /[.,]0+$/.test(text)) {
      this.#wholeFraction = { line, value: text };
    }
  }

  /**
   * Describes two cells that differ but are the same number, such as 1.1 and 1.10. If the column has too many
   * values to compare, describes a cell that may be one of such a pair.
   * @param keepsIntegers whether the column stores 3 and 3.0 as different values
   */
  repeatedNumber(decimal: "." | ",", keepsIntegers: boolean): string | undefined {
    const whole = this.has(INTEGERS) && !keepsIntegers ? this.#wholeFraction : undefined;
    if (whole === undefined && (this.#zero === undefined || !this.#isUneven)) return undefined;
    if (this.#spellings === undefined) {
      const padded = this.lostZero ?? whole;
      return padded &&
        `${place(padded)}, but the number of decimal places varies, so two values may be the same number`;
    }
    const seen = new Map<number, Place>();
    for (const [value, line] of this.#spellings) {
      if (keepsIntegers && !value.includes(decimal)) continue;
      const number = Number(toNumberLiteral(value, decimal));
      const other = seen.get(number);
      if (other !== undefined && !Number.isNaN(number)) {
        return `${place(other)} and ${place({ line, value })}, which are the same number`;
      }
      seen.set(number, { line, value });
    }
  }

  /**
   * A cell whose trailing zero may be significant, such as 1.10 in a column that also contains 1.9. A REAL
   * would store 1.10 as 1.1.
   */
  get lostZero(): Place | undefined {
    return this.#isUneven && !this.#hasGroups ? this.#zero : undefined;
  }

  get hasTrailingZero(): boolean {
    return this.#zero !== undefined;
  }

  /** Returns the first cell whose text would change if the column were stored as numbers or dates. */
  firstConverted(decimal: "." | ","): Place | undefined {
    return this.#localized ?? (decimal === "," ? this.firstOf(SHAPE.pointOrGroup) : undefined);
  }

  /** Returns the first cell that has any of these shapes. */
  firstOf(shapes: number): Place | undefined {
    return [...this.#first].filter(([bit]) => bit & shapes).map(([, place]) => place)
      .sort((a, b) => a.line - b.line)[0];
  }

  has(shapes: number): boolean {
    return (this.shapes & shapes) !== 0;
  }
}

export const cut = (text: string): string =>
  text.length <= EXAMPLE_LENGTH_MAX ? text : `${text.slice(0, EXAMPLE_LENGTH_MAX)}…`;

export const place = (at: Place | undefined): string =>
  at === undefined ? "" : `line ${at.line} has ${quoted(at.value)}`;
export const quoted = (value: string): string => JSON.stringify(value);

export interface Decision {
  readonly type: ColumnType;
  readonly why: string;
  readonly decimal: "." | ",";
  readonly dates: "dmy" | "mdy";
}

interface Decisions {
  readonly columns: readonly Decision[];
  readonly questions: readonly Question[];
  readonly notes: readonly string[];
}

interface TypeOptions extends Pick<ReadOptions, "decimal" | "dates"> {
  readonly delimiter: string;
  /** For each column, the type that the user or the table requires. */
  readonly given: readonly (ColumnType | undefined)[];
  /**
   * Whether the table already exists. For an existing table, column names do not influence the inferred
   * types, and a column may mix very large integers with fractions.
   */
  readonly isExisting: boolean;
  /**
   * Whether to assume that the point in a value such as `1.234` is a decimal separator, for the column at
   * `position`. The assumption applies only if the rest of the file does not reveal the separator.
   */
  readonly assumesPoint?: (position: number) => boolean;
  /** Whether the existing table's column at `position` stores text as it is, even if it looks like a number. */
  readonly keepsText?: (position: number) => boolean;
}

/**
 * Determines a column's formatting convention, such as its decimal separator. The column's own values take
 * precedence, followed by the user's option and then the file's other columns.
 */
class Convention<T> {
  readonly #one: number;
  readonly #other: number;
  readonly #values: readonly [T, T];
  readonly #given: T | undefined;
  readonly #ofFile: T | undefined;

  constructor(
    [one, other]: readonly [number, number],
    values: readonly [T, T],
    given: T | undefined,
    profiles: readonly ColumnProfile[],
  ) {
    [this.#one, this.#other, this.#values] = [one, other, values];
    const own = new Set(profiles.map((profile) => this.#own(profile)).filter((value) => value !== undefined));
    this.#given = given;
    this.#ofFile = own.size === 1 ? [...own][0] : undefined;
  }

  #own(profile: ColumnProfile): T | undefined {
    const [isOne, isOther] = [profile.has(this.#one), profile.has(this.#other)];
    return isOne === isOther ? undefined : this.#values[isOne ? 0 : 1];
  }

  /** @param trustsOthers whether to fall back on the convention that the other columns use */
  of(profile: ColumnProfile, trustsOthers = true): T | undefined {
    return this.#own(profile) ?? this.#given ?? (trustsOthers ? this.#ofFile : undefined);
  }
}

/** @param names the column names, used in messages and to recognize identifiers */
export function decideTypes(
  profiles: readonly ColumnProfile[],
  names: readonly string[],
  options: TypeOptions,
): Decisions {
  const { given } = options;
  const identifiers = profiles.map((profile, i) => isIdentifier(profile, names[i] ?? "", options));
  const kinds = profiles.map((profile, i) =>
    given[i] ?? (identifiers[i] ? "text" : kindOf(profile, options))
  );
  const numbers = profiles.filter((_, i) => ["number", "integer", "real"].includes(kinds[i] as string));
  const dated = profiles.filter((_, i) => kinds[i] === "date");
  // Select the columns that can reveal the file's decimal separator. In a comma-separated file, a value such
  // as 12.345.678 is not enough evidence that 1.250 in another column means 1250.
  const witnesses = numbers.filter((each) =>
    options.delimiter !== "," || each.has(SHAPE.comma) || !each.has(SHAPE.pointGroups)
  );
  const decimals = new Convention<"." | ",">([POINTS, COMMAS], [".", ","], options.decimal, witnesses);
  const orders = new Convention<"dmy" | "mdy">(
    [SHAPE.dayFirst, SHAPE.monthFirst],
    ["dmy", "mdy"],
    options.dates,
    dated,
  );
  const questions: Question[] = [];
  // If a column also contains integers such as `12`, then `1,000` probably means one thousand. That holds
  // even if other columns use a decimal comma, as in `3,99`.
  const isWhole = (each: ColumnProfile) => each.has(SHAPE.integer) && each.has(SHAPE.commaOrGroup);
  const isAssumed = (each: ColumnProfile) =>
    each.has(SHAPE.pointOrGroup) && decimals.of(each) === undefined &&
    !numbers.some((other) => other.has(COMMAS | SHAPE.commaOrGroup)) &&
    options.assumesPoint?.(profiles.indexOf(each)) === true;
  const unclear = numbers.find((each) =>
    each.has(MAY_GROUP) && !isAssumed(each) &&
    (decimals.of(each) === undefined ||
      (isWhole(each) && decimals.of(each, false) === undefined && decimals.of(each) === ","))
  );
  if (unclear !== undefined) questions.push(askDecimal(unclear));
  const undated = dated.find((each) => each.has(SHAPE.dayOrMonth) && orders.of(each) === undefined);
  if (undated !== undefined) questions.push(askDates(undated));
  const columns = profiles.map((profile, i) => {
    const style = { decimal: decimals.of(profile) ?? ".", dates: orders.of(profile) ?? "dmy" } as const;
    const type = given[i];
    if (type !== undefined) return { type, why: CHOSEN, ...style };
    const kind = kinds[i] as ColumnType | "number";
    const decision = kind === "number" ? numberDecision(profile, style.decimal) : {
      type: kind,
      why: identifiers[i] ? "its name suggests an identifier" : whyOf(profile, kind),
    };
    return { ...decision, ...style };
  });
  // The decimal separator decides which spellings are the same number.
  const types = unclear !== undefined ? [] : profiles.flatMap((profile, i) => {
    const isOpen = given[i] === undefined && (!options.isExisting || options.keepsText?.(i) === true);
    return isOpen && askType(profile, names[i] as string, columns[i] as Decision, options) || [];
  });
  const notes = profiles.flatMap((profile, i) =>
    given[i] === undefined
      ? conversionNotes(profile, names[i] as string, columns[i] as Decision, options)
      : []
  );
  const assumed = numbers.find(isAssumed)?.firstOf(SHAPE.pointOrGroup);
  if (assumed !== undefined) {
    notes.push(`${place(assumed)}, which is read as a fraction; if the point groups digits, use --decimal ,`);
  }
  return { columns, questions: [...questions, ...types], notes };
}

function isIdentifier(profile: ColumnProfile, name: string, options: TypeOptions): boolean {
  return !options.isExisting && IDENTIFIER_NAME.test(name) && kindOf(profile, options) === "number" &&
    (profile.hasTrailingZero || profile.firstConverted(".") !== undefined);
}

/** Formats an option such as `--type name=text`, quoted for a shell if necessary. */
export const typeOption = (name: string, type: ColumnType): string =>
  /^\w+$/.test(name) ? `--type ${name}=${type}` : `--type '${name.replaceAll("'", "'\\''")}=${type}'`;

/** Reports a column whose values are reformatted when they are stored. */
function conversionNotes(
  profile: ColumnProfile,
  name: string,
  { type, decimal, dates }: Decision,
  { isExisting }: TypeOptions,
): string[] {
  if (type === "text") return [];
  const found = type === "real" && !isExisting
    ? profile.lostZero ?? profile.firstConverted(decimal)
    : profile.firstConverted(decimal);
  if (found === undefined) return [];
  const literal = type === "date" ? toIsoDate(found.value, dates) : toNumberLiteral(found.value, decimal);
  const stored = type === "date"
    ? `the date ${literal}`
    : `the number ${type === "real" ? Number(literal) : literal}`;
  return [
    `column ${quoted(name)}: ${place(found)}, which is stored as ${stored}; to keep the values as written, ` +
    `use the type text (${typeOption(name, "text")})`,
  ];
}

function kindOf(profile: ColumnProfile, options: TypeOptions): ColumnType | "number" {
  const { shapes } = profile;
  if (shapes === 0 || shapes & SHAPE.text) return "text";
  if (!(shapes & ~NUMBERS)) {
    const isMixed = profile.has(POINTS) && profile.has(COMMAS);
    const hasFraction = profile.has(SHAPE.point | SHAPE.comma);
    // A value such as `1e5` is a number only if the column also has fractions. Among values such as `77` and
    // `12e3`, it is an identifier.
    const isCode = profile.has(SHAPE.code) && !hasFraction;
    // Digits separated by ordinary spaces may be a phone number.
    const isSpaced = profile.has(SHAPE.spaced) && !hasFraction;
    const isTooLong = !options.isExisting && profile.has(SHAPE.long) && profile.has(NUMBERS & ~INTEGERS);
    const isAddress = profile.has(SHAPE.address) && !profile.has(COMMAS);
    const isWord = !options.isExisting && shapes === SHAPE.infinity;
    return isMixed || isCode || isSpaced || isTooLong || isAddress || isWord ? "text" : "number";
  }
  if (shapes & ~DATES) return "text";
  const isMixed = profile.has(SHAPE.dayFirst) && profile.has(SHAPE.monthFirst);
  return isMixed || (profile.has(SHAPE.shortYear | SHAPE.version) && options.dates === undefined)
    ? "text"
    : "date";
}

function numberDecision(profile: ColumnProfile, decimal: "." | ","): Pick<Decision, "type" | "why"> {
  const fractions = SHAPE.code | SHAPE.infinity |
    (decimal === "." ? SHAPE.point | SHAPE.pointOrGroup : SHAPE.comma | SHAPE.commaOrGroup);
  const first = profile.firstOf(fractions);
  if (first === undefined) return { type: "integer", why: "all values are whole numbers" };
  const lost = profile.lostZero;
  const warning = lost === undefined
    ? ""
    : `; ${place(lost)}, which would lose its zero; as a version or code it needs the type text`;
  return { type: "real", why: `all values are numbers, and ${place(first)}${warning}` };
}

function whyOf(profile: ColumnProfile, kind: ColumnType): string {
  if (kind === "date") return "all values are dates";
  if (profile.shapes === 0) return "it has no values";
  if (profile.has(SHAPE.text)) return `${place(profile.firstOf(SHAPE.text))}, which is text`;
  if (profile.shapes === SHAPE.infinity) return `${place(profile.firstOf(SHAPE.infinity))}, which is text`;
  if (profile.has(SHAPE.address)) {
    return `${place(profile.firstOf(SHAPE.address))}, which may be an IP address`;
  }
  if (profile.has(SHAPE.version)) return `${place(profile.firstOf(SHAPE.version))}, which may be a version`;
  if (profile.has(SHAPE.shortYear)) {
    return `${place(profile.firstOf(SHAPE.shortYear))}, which has a two-digit year`;
  }
  if (profile.has(SHAPE.code)) return `${place(profile.firstOf(SHAPE.code))}, which may be a code`;
  if (profile.has(SHAPE.spaced)) return `${place(profile.firstOf(SHAPE.spaced))}, which may be a code`;
  if (profile.has(DATES) && profile.has(NUMBERS)) {
    return `${place(profile.firstOf(DATES))} and ${place(profile.firstOf(NUMBERS))}`;
  }
  const [one, other] = profile.has(POINTS) && profile.has(COMMAS)
    ? [POINTS, COMMAS]
    : profile.has(DATES)
    ? [SHAPE.dayFirst, SHAPE.monthFirst]
    : [SHAPE.long, NUMBERS & ~INTEGERS];
  return `${place(profile.firstOf(one))}, but ${place(profile.firstOf(other))}`;
}

/** Raises a question if a column may hold either numbers or codes, and the wrong type would give wrong results. */
function askType(
  profile: ColumnProfile,
  name: string,
  { type, decimal }: Decision,
  { isExisting }: TypeOptions,
): Question | undefined {
  const ask = (problem: string, numeric: ColumnType): Question => ({
    option: "type",
    text: `column ${quoted(name)}: ${problem}`,
    choices: [
      { value: `${name}=text`, meaning: "keep the values as written" },
      { value: `${name}=${numeric}`, meaning: "store them as numbers" },
    ],
  });
  const repeated = type === "real" ? profile.repeatedNumber(decimal, isExisting) : undefined;
  if (repeated !== undefined) return ask(repeated, "real");
  const isSpaced = profile.has(SHAPE.spaced) && !profile.has(~(INTEGERS | SHAPE.spaced | MAY_GROUP));
  if (!isSpaced || type !== "text" || isExisting || IDENTIFIER_NAME.test(name)) return undefined;
  const problem = `${place(profile.firstOf(SHAPE.spaced))}, which may be a number or a code`;
  return ask(problem, profile.has(MAY_GROUP) ? "real" : "integer");
}

function askDecimal(profile: ColumnProfile): Question {
  const found = profile.firstOf(SHAPE.pointOrGroup | SHAPE.commaOrGroup) as Place;
  const digits = found.value.trim();
  const whole = digits.replace(/[.,]/g, "");
  const isPoint = digits.includes(".");
  return {
    option: "decimal",
    text: `${place(found)}, which may be ${whole}, or a number with a fraction`,
    choices: [
      {
        value: ".",
        meaning: isPoint
          ? `the point is the decimal separator: ${digits}`
          : `the comma groups digits: ${whole}`,
      },
      {
        value: ",",
        meaning: isPoint
          ? `the point groups digits: ${whole}`
          : `the comma is the decimal separator: ${digits.replace(",", ".")}`,
      },
    ],
  };
}

function askDates(profile: ColumnProfile): Question {
  const found = profile.firstOf(SHAPE.dayOrMonth) as Place;
  return {
    option: "dates",
    text: `${place(found)}, where the day or the month may come first`,
    choices: [{ value: "dmy", meaning: "day, month, year" }, { value: "mdy", meaning: "month, day, year" }],
  };
}
