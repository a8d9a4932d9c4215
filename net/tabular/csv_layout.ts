/** Detects a CSV file's delimiter, header and title rows from a sample of its beginning. */
import { NUMBERS, SHAPE, shapeOf } from "./cell_shape.ts";
import { type Cell, type CsvDialect, CsvScanner, type Row } from "./csv_scanner.ts";
import {
  type FileLayout,
  type Question,
  type ReadOptions,
  TabularError,
  type TargetTable,
} from "./tabular_types.ts";
import { convertsNothing, findColumn, namesByPosition, plainName } from "./target_table.ts";

/**
 * Candidate delimiters in tie-breaking order. The comma is last because it also appears in numbers and
 * sentences.
 */
const DELIMITERS = ["\t", ";", "|", ","] as const;
const DELIMITER_NAMES: Readonly<Record<string, string>> = { none: "", tab: "\t" };
/** Matches text that looks like a title rather than a column name: a comment, a label or a long phrase. */
const TITLE_TEXT = /^\s*(?:#|\/\/)|:|\S\s+\S+\s+\S|\S\s+\d/;
/** Matches common labels for a totals row. */
export const TOTAL = /^\s*(?:(?:grand |sub)?totals?|sum|summe|gesamt|somme|suma|totale|итого)[\s:]*$/iu;
/** Matches common placeholders for a missing value. */
const MISSING = /^\s*(?:#?n\/?a|nan|null|none|\\N|[-?.]+)\s*$/i;
/** The maximum number of title or blank rows above a table. Further rows are treated as data. */
const TITLE_ROWS_MAX = 20;

export interface CsvLayout extends CsvDialect {
  readonly skip: number;
  readonly header: boolean;
  readonly names: readonly string[];
  /** Whether a space follows each delimiter. */
  readonly spaced: boolean;
  readonly tracksQuotes: boolean;
  readonly blank: FileLayout["blank"];
  /**
   * Whether the file looks as if `export` wrote it from the target table. Such a file starts with all of the
   * table's column names, followed by a line feed.
   */
  readonly looksExported: boolean;
  readonly questions: readonly Question[];
  readonly notes: readonly string[];
}

/** Whether a row has no values. A quoted empty string counts as a value. */
export const isBlank = (row: readonly Cell[]): boolean =>
  row.every((cell) => cell === null || (cell !== "" && cell.trim() === ""));
const valuesOf = (row: readonly Cell[]): number =>
  row.filter((cell) => cell !== null && cell.trim() !== "").length;

/**
 * @param sample the beginning of the file's text
 * @param isWhole whether the sample is the entire file
 */
export function findLayout(sample: string, isWhole: boolean, options: ReadOptions): CsvLayout {
  const named = /^\ufeff?"?sep=(.)"?\r?\n/i.exec(sample)?.[1];
  const quote = options.quote ?? '"';
  const escape = options.escape ?? "";
  const comment = options.comment === "none" ? undefined : options.comment;
  const given = DELIMITER_NAMES[options.delimiter ?? ""] ?? options.delimiter ?? named;
  const candidates = given === undefined ? DELIMITERS : [given];
  const attempt = (delimiter: string) =>
    tryDelimiter(sample, isWhole, { delimiter, quote, escape, comment, tracksQuotes: true });
  const tried = candidates.map(attempt);
  const above = options.skip ?? (named === undefined ? 0 : 1);
  const { target } = options;
  const matching = options.header === false
    ? []
    : tried.filter(({ rows }) => namesColumns(rows[above], target));
  let best = (matching.length > 0 ? matching : tried).reduce((a, b) => b.score > a.score ? b : a);
  // If the header names a single column, any delimiter characters are part of the values.
  const isOneColumn = matching.length > 0 && best.rows[above]?.length === 1 && usualWidth(best.rows) > 1;
  if (given === undefined && (isOneColumn || (best.score === 0 && best.rows[above]?.length === 1))) {
    const whole = attempt("");
    if (whole.failure === undefined) best = whole;
  }
  if (best.rows.length === 0 && best.failure !== undefined) throw best.failure;
  const { rows, dialect: { delimiter } } = best;
  const sure = matching.length > 0 ? { skip: above, header: true } : {};
  const header = findHeader(
    rows,
    above,
    { ...options, ...sure },
    given === undefined ? delimiter : undefined,
    hasCommentedHeader(sample, best.dialect),
  );
  const looksExported = matching.length > 0 && above === 0 && !/^[^\n]*\r/.test(sample) &&
    header.names.length === target?.columns.length;
  // Some programs quote every cell, in which case the quotes do not indicate a cell's type.
  const tracksQuotes = target?.columns.some(({ kind }) => convertsNothing(kind)) === true &&
    rows.some((row) => row.some((cell, i) => cell !== null && row.quoted?.has(i) !== true));
  const blank = options.blank ?? blankRule(header.names, target, looksExported);
  return {
    ...header,
    delimiter,
    quote,
    escape,
    comment,
    spaced: isSpaced(rows),
    tracksQuotes,
    blank,
    looksExported,
  };
}

/** Whether the last comment above the table has several cells, and so may hold the column names. */
function hasCommentedHeader(sample: string, { comment, delimiter }: CsvDialect): boolean {
  if (comment === undefined || delimiter === "") return false;
  const lines = sample.split(/[\r\n]+/);
  return lines[lines.findIndex((line) => !line.startsWith(comment)) - 1]?.includes(delimiter) === true;
}

/** Whether the row contains only the table's column names, ignoring trailing empty cells. */
function namesColumns(row: readonly Cell[] | undefined, target: TargetTable | undefined): boolean {
  if (row === undefined || target === undefined) return false;
  const names = row.slice(0, row.findLastIndex((cell) => cell !== null) + 1);
  return names.length > 0 && names.every((cell) => findColumn(target, cell ?? "") !== undefined);
}

/**
 * Decides whether blank rows are loaded. Blank rows are usually just spreadsheet padding. However, they
 * represent NULLs if the file has a single column or was written by `export`.
 */
function blankRule(
  names: readonly string[],
  target: TargetTable | undefined,
  looksExported: boolean,
): FileLayout["blank"] {
  if (target !== undefined && names.some((name) => findColumn(target, name)?.isNullable === false)) {
    return "skip";
  }
  return looksExported ? "keep" : names.length === 1 ? "inner" : "skip";
}

/**
 * Whether a space consistently follows the delimiter. If so, the space counts as part of the delimiter. The
 * scanner has already removed the space before quoted cells.
 */
function isSpaced(rows: readonly (readonly Cell[])[]): boolean {
  const cells = rows.flatMap((row) => row.slice(1)).filter((cell) => cell !== null && cell !== "");
  const spaced = cells.filter((cell) => cell?.startsWith(" ")).length;
  return spaced > 0 && spaced > cells.length / 2 &&
    rows.every((row) =>
      row.length < 2 || isBlank(row) || row.slice(1).some((cell) => cell?.startsWith(" ") ?? true)
    );
}

interface Trial {
  readonly dialect: CsvDialect;
  readonly rows: readonly Row[];
  readonly score: number;
  readonly failure: unknown;
}

/**
 * Scores a candidate delimiter by how evenly it splits the rows. The score is the fraction of rows that have
 * the most common length. A delimiter that splits no row scores 0.
 */
function tryDelimiter(sample: string, isWhole: boolean, dialect: CsvDialect): Trial {
  const scanner = new CsvScanner(dialect);
  let rows: Row[] = [];
  let failure: unknown;
  try {
    rows = scanner.push(sample).cells;
    if (isWhole) rows = rows.concat(scanner.finish().cells);
  } catch (error) {
    if (!(error instanceof TabularError)) throw error;
    failure = error;
    rows = rows.concat(scanner.take().cells);
  }
  const width = usualWidth(rows);
  const filled = rows.filter((row) => !isBlank(row));
  const score = width < 2
    ? 0
    : filled.filter((row) => row.length === width).length / Math.max(1, filled.length);
  // A wrong delimiter leaves quotes in the middle of cells, so penalize parse errors.
  return { dialect, rows, score: failure === undefined ? score : score / 10, failure };
}

/** Returns the most common row length, preferring the larger one in a tie. */
function usualWidth(rows: readonly (readonly Cell[])[]): number {
  const counts = new Map<number, number>();
  for (const row of rows) if (!isBlank(row)) counts.set(row.length, (counts.get(row.length) ?? 0) + 1);
  return [...counts].reduce((a, b) => b[1] > a[1] || (b[1] === a[1] && b[0] > a[0]) ? b : a, [0, 0])[0];
}

type Header = Pick<CsvLayout, "skip" | "header" | "names" | "questions" | "notes">;

/**
 * @param above the number of leading rows that are certainly not part of the table
 * @param guessed the detected delimiter, or undefined if the user or the file specified one
 * @param isCommentedOut whether a skipped comment may be the header
 */
function findHeader(
  all: readonly (readonly Cell[])[],
  above: number,
  options: ReadOptions,
  guessed: string | undefined,
  isCommentedOut: boolean,
): Header {
  const width = usualWidth(all);
  const start = findStart(all, above, options, guessed);
  const { skip, question = askLaterHeader(all, skip, options) ?? askTotal(all.slice(above, skip), above) } =
    start;
  const notes = all.slice(above, skip).flatMap((row, i) =>
    isBlank(row)
      ? []
      : [`row ${above + i + 1} is above the table and is skipped: ${JSON.stringify(firstOf(row))}`]
  );
  const first = all[skip] ?? [];
  const below = all.slice(skip + 1).filter((row) => !isBlank(row));
  const isDoubtful = isCommentedOut && !first.some((_, i) => isTypedColumn(below, i));
  const found = options.header ??
    (namesColumns(first, options.target) || (isDoubtful ? undefined : judgeHeader(first, below)));
  // The header may be missing one name. R omits the first column's name, and some other programs omit the
  // last column's name.
  const lacksName = found === true && options.header === undefined &&
    below.some((row) => row.slice(first.length, width).some((cell) => cell !== null));
  const isUnclear = found === undefined || lacksName;
  const questions = question !== undefined
    ? [question]
    : isUnclear
    ? [askHeader(first, skip, lacksName)]
    : [];
  const header = found ?? true;
  const byPosition = header ? undefined : namesByPosition(options.target, width, options.header === false);
  if (byPosition !== undefined && options.header === undefined) {
    notes.push(`the file has no header, so its columns are matched by position: ${byPosition.join(", ")}`);
  }
  const names = nameColumns(
    header ? first : byPosition ?? [],
    header ? Math.max(width, first.length) : width,
  );
  return { skip, header, names, questions, notes: [...notes, ...header ? renamingNotes(first, names) : []] };
}

/** Finds the first row of the table. Raises a question if the preceding row could be either a title or data. */
function findStart(
  all: readonly (readonly Cell[])[],
  above: number,
  options: ReadOptions,
  guessed: string | undefined,
): { readonly skip: number; readonly question?: Question } {
  const width = usualWidth(all);
  let skip = above;
  for (; skip < Math.min(all.length - 1, above + TITLE_ROWS_MAX); skip++) {
    const row = all[skip] as readonly Cell[];
    const mayBeTitle = options.skip === undefined && width > 1 && !isBlank(row) &&
      (row.length !== width || options.header !== false) && isAboveTable(row, all.slice(skip + 1), width);
    if (!mayBeTitle && !isBlank(row)) break;
  }
  const [first = [], ...below] = all.slice(skip).filter((row) => !isBlank(row));
  const isNamed = first.some((cell, i) => shapeOfCell(cell) & SHAPE.text && isTypedColumn(below, i));
  if (namesColumns(first, options.target) || (isNamed && options.header !== false)) return { skip };
  const isData = options.header === false || judgeHeader(first, below) === false;
  for (; skip > above && !isBlank(all[skip - 1] ?? []); skip--) {
    const row = all[skip - 1] as readonly Cell[];
    const isSingleText = valuesOf(row) === 1 && !row.some(isTyped);
    if (TITLE_TEXT.test(firstOf(row)) && !isTyped(firstOf(row)) && (isSingleText || row.length < width)) {
      break;
    }
    if (row.length === 1 && isSingleText) {
      return guessed === undefined ? { skip } : { skip, question: askDelimiter(row, first, skip, guessed) };
    }
    if (isSingleText && (!isData || isTypedColumn(below, row.findIndex((cell) => cell !== null)))) break;
    if (isSingleText || !isData) return { skip, question: askSkip(row, skip) };
  }
  return { skip };
}

/** Whether most of a column's values are numbers or dates. An occasional `NA` does not make it a text column. */
function isTypedColumn(rows: readonly (readonly Cell[])[], position: number): boolean {
  const shapes = rows.map((row) => shapeOfCell(row[position])).filter((shape) => shape !== 0);
  return shapes.filter((shape) => !(shape & SHAPE.text)).length > shapes.length / 2;
}

/** @param rowNumber the 1-based row number of `single` */
function askDelimiter(
  single: readonly Cell[],
  next: readonly Cell[],
  rowNumber: number,
  delimiter: string,
): Question {
  const name = JSON.stringify(firstOf(single));
  const value = JSON.stringify(next.join(delimiter).slice(0, 60));
  return {
    option: "delimiter",
    text: `row ${rowNumber} has ${name}, which may be the name of the only column or a title above ${value}`,
    choices: [
      { value: "none", meaning: "each line is one value" },
      {
        value: delimiter === "\t" ? "tab" : delimiter,
        meaning: `${next.length} columns, without row ${rowNumber}`,
      },
    ],
  };
}

function askSkip(row: readonly Cell[], rowNumber: number): Question {
  return {
    option: "skip",
    text: `row ${rowNumber} has few values and may be a title or part of the table: ${
      JSON.stringify(firstOf(row))
    }`,
    choices: [
      { value: String(rowNumber - 1), meaning: "it is part of the table" },
      { value: String(rowNumber), meaning: "it is a title and is skipped" },
    ],
  };
}

/** Raises a question if the header may come later, after a title or total that is as wide as the table. */
function askLaterHeader(
  all: readonly (readonly Cell[])[],
  skip: number,
  options: ReadOptions,
): Question | undefined {
  const [first = [], ...below] = all.slice(skip);
  if (options.skip !== undefined || options.header !== undefined || first.length < 2) return undefined;
  const isData = judgeHeader(first, below.filter((row) => !isBlank(row))) === false;
  const isName = (cell: Cell): boolean => (shapeOfCell(cell) & SHAPE.text) !== 0 && !MISSING.test(cell!);
  const at = below.slice(0, TITLE_ROWS_MAX).findIndex((row, i) => {
    const isRepeated = row.every((cell, column) => cell === first[column]);
    if (isRepeated || row.length < first.length || !row.every(isName)) return false;
    if (namesColumns(row, options.target)) return true;
    const rest = below.slice(i + 1);
    const namesValues = row.some((_, column) => isTypedColumn(rest, column));
    // A table with a header may have text in a column of numbers, so only a blank row suggests a later start.
    if (!isBlank(below[i - 1] ?? first)) return isData && namesValues;
    return namesValues || first.some(isTyped) || valuesOf(first) < row.length;
  });
  if (at < 0) return undefined;
  const titles = skip + at + 1;
  return {
    option: "skip",
    text: `row ${titles + 1} may be the header, below a title or total: ${
      JSON.stringify(firstOf(below[at]!))
    }`,
    choices: [
      { value: String(skip), meaning: `the table starts at row ${skip + 1}` },
      { value: String(titles), meaning: `the rows above row ${titles + 1} are skipped` },
    ],
  };
}

/** Raises a question if the rows that would be skipped as titles include a total. */
function askTotal(titles: readonly (readonly Cell[])[], above: number): Question | undefined {
  const at = titles.findIndex((row) => TOTAL.test(firstOf(row)) && row.some(isTyped));
  if (at < 0) return undefined;
  return {
    option: "skip",
    text: `row ${above + at + 1} is above the table and may be a total; to load it, move it below the header`,
    choices: [{ value: String(above + titles.length), meaning: "the rows above the table are skipped" }],
  };
}

/**
 * Whether a row comes before the start of the table. Such a row is either a title or a row that labels groups
 * of columns. A title has few values. A row of group labels has fewer values than the header below it.
 */
function isAboveTable(row: readonly Cell[], below: readonly (readonly Cell[])[], width: number): boolean {
  if (valuesOf(row) <= width / 2) return below.some((each) => valuesOf(each) > width / 2);
  const [next = [], ...others] = below.filter((each) => !isBlank(each));
  const isGroup = valuesOf(row) < valuesOf(next) && next.every((cell) => shapeOfCell(cell) & SHAPE.text);
  return isGroup && judgeHeader(next, others) === true && others.some((each) => each.some(isTyped));
}

const isTyped = (cell: Cell): boolean => shapeOfCell(cell) !== 0 && !(shapeOfCell(cell) & SHAPE.text);

const firstOf = (row: readonly Cell[]): string => (row.find((cell) => cell !== null) ?? "").slice(0, 60);

const shapeOfCell = (cell: Cell | undefined): number => {
  const text = cell?.trim() ?? "";
  const shape = text === "" ? 0 : shapeOf(text);
  // Treat `Inf` as text here, because it is also a plausible column name.
  return shape === SHAPE.infinity ? SHAPE.text : shape;
};

/** Whether the first row is a header. Returns undefined if that is ambiguous. */
function judgeHeader(first: readonly Cell[], below: readonly (readonly Cell[])[]): boolean | undefined {
  const own = first.map(shapeOfCell);
  if (below.length === 0) return !first.some(isTyped);
  let [hasNames, hasValues, isRepeated] = [false, false, false];
  for (const [i, shape] of own.entries()) {
    const areTyped = isTypedColumn(below, i);
    if (areTyped && shape & SHAPE.text) hasNames = true;
    else if (areTyped && shape !== 0) hasValues = true;
    else if (shape & SHAPE.text && below.some((row) => row[i] === first[i])) isRepeated = true;
  }
  // Years can be column names even though they look like the numbers below them.
  const numbers = first.filter((_, i) => (own[i] ?? 0) & NUMBERS);
  const areYears = numbers.every((cell) => /^\s*(?:19|20)\d\d\s*$/.test(cell ?? ""));
  if (hasValues && areYears) return hasNames || (numbers.length > 1 ? undefined : false);
  if (hasValues) return hasNames ? undefined : false;
  if (hasNames) return true;
  const isWholeRepeated = below.some((row) => first.every((cell, i) => cell === row[i]));
  return isRepeated && !isWholeRepeated ? undefined : true;
}

function askHeader(first: readonly Cell[], skip: number, lacksName: boolean): Question {
  const shown = first.slice(0, 4).map((cell) => JSON.stringify(cell ?? "")).join(", ");
  return {
    option: "header",
    text: lacksName
      ? `row ${
        skip + 1
      } has fewer names than there are columns: ${shown}; add the missing name, or continue as is`
      : `row ${skip + 1} may hold names or values: ${shown}`,
    choices: [
      { value: "true", meaning: lacksName ? "the names of the first columns" : "the names of the columns" },
      { value: "false", meaning: "values" },
    ],
  };
}

/** Returns column names that are unique in SQLite, which ignores case. */
export function nameColumns(cells: readonly Cell[], width: number): string[] {
  const taken = new Set<string>();
  return Array.from({ length: width }, (_, i) => {
    const own = plainName(cells[i] ?? "") || `column_${i + 1}`;
    let name = own;
    for (let n = 2; taken.has(name.toLowerCase()); n++) name = `${own}_${n}`;
    taken.add(name.toLowerCase());
    return name;
  });
}

/** Returns notes about duplicate column names, which `nameColumns` made unique by adding a number. */
export function renamingNotes(cells: readonly Cell[], names: readonly string[]): string[] {
  return cells.flatMap((cell, i) => {
    const own = plainName(cell ?? "");
    return own === "" || own === names[i] ? [] : [
      `the column name ${JSON.stringify(own)} repeats, so column ${i + 1} is named ${
        JSON.stringify(names[i])
      }`,
    ];
  });
}
