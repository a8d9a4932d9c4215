/** A streaming parser for RFC 4180 CSV and the variants that spreadsheets write. */
import { TabularError } from "./tabular_types.ts";

/** An unquoted empty cell is null, and a quoted one is `""`. */
export type Cell = string | null;

/**
 * `quoted` holds the positions of the quoted cells. It is set only if the dialect tracks quotes and the row
 * has a quoted cell.
 */
export type Row = Cell[] & { quoted?: Set<number> };

export interface Rows {
  readonly cells: Row[];
  /** The 1-based line on which each row starts. */
  readonly lines: number[];
}

export interface CsvDialect {
  /** If empty, each line is one cell. */
  readonly delimiter: string;
  /** If empty, quotes are ordinary characters. */
  readonly quote: string;
  /** The character that escapes a quote in a quoted cell. If empty, quotes are escaped by doubling. */
  readonly escape: string;
  /** The character that starts a comment line. */
  readonly comment?: string | undefined;
  /** Whether spaces after a delimiter are ignored. Spaces inside quotes are kept. */
  readonly spaced?: boolean;
  readonly tracksQuotes?: boolean;
}

/** The maximum cell length. Without this limit, an unclosed quote could consume all memory. */
const CELL_CHARACTERS_MAX = 16 * 1024 * 1024;

/**
 * Each row starts as a copy of this array. V8 tracks the lifetime of arrays from a literal. Because the rows of
 * the layout sample live long, it would allocate all later rows in the old generation, which is much slower.
 */
const EMPTY_ROW: readonly Cell[] = [];

const SPACE = 32;
const LF = 10;
const CR = 13;

/**
 * The scanner's state. `start` is before a cell's first character. `closed` is after a quote that either
 * closes the cell or begins a doubled quote. `escaped` is after the escape character.
 */
type State = "start" | "plain" | "quoted" | "closed" | "escaped" | "comment";

export class CsvScanner {
  readonly #delimiter: number;
  readonly #quote: string;
  readonly #quoteCode: number;
  /** The escape character's code, or -1 if quotes are escaped by doubling. */
  readonly #escapeCode: number;
  readonly #commentCode: number;
  readonly #isSpaced: boolean;
  readonly #tracksQuotes: boolean;
  #state: State = "start";
  /** The part of the current cell that has been scanned so far. */
  #before = "";
  #row: Row = [];
  #line = 1;
  #rowLine = 1;
  #quoteLine = 1;
  /** Whether the previous character was a CR, so that a following LF is part of the same line break. */
  #skipsLf = false;
  #rows: Rows = { cells: [], lines: [] };

  constructor({ delimiter, quote, escape, comment, spaced = false, tracksQuotes = false }: CsvDialect) {
    this.#delimiter = delimiter === "" ? -1 : delimiter.charCodeAt(0);
    this.#quote = quote;
    this.#quoteCode = quote === "" ? -1 : quote.charCodeAt(0);
    this.#escapeCode = escape === "" || escape === quote ? -1 : escape.charCodeAt(0);
    this.#commentCode = comment?.charCodeAt(0) ?? -1;
    this.#isSpaced = spaced;
    this.#tracksQuotes = tracksQuotes;
  }

  /** Parses a chunk and returns the rows that are now complete. Throws TabularError on malformed input. */
  push(text: string): Rows {
    let at = 0;
    while (at < text.length) {
      if (this.#skipsLf) {
        this.#skipsLf = false;
        if (text.charCodeAt(at) === LF) {
          at++;
          continue;
        }
      }
      if (this.#state === "quoted") at = this.#quoted(text, at);
      else if (this.#state === "closed") at = this.#closed(text, at);
      else if (this.#state === "escaped") at = this.#escaped(text, at);
      else if (
        this.#state === "comment" || (text.charCodeAt(at) === this.#commentCode && this.#isBetweenRows)
      ) {
        at = this.#comment(text, at);
      } else {
        const end = this.#simpleCells(text, at);
        at = end > at ? end : this.#plain(text, at);
      }
    }
    if (this.#before.length > CELL_CHARACTERS_MAX) {
      if (this.#isInQuotes) throw this.#notClosed();
      throw new TabularError(
        `line ${this.#rowLine} has a cell of more than ${CELL_CHARACTERS_MAX} characters`,
      );
    }
    return this.take();
  }

  /** Returns the last row if it has no trailing line break. */
  finish(): Rows {
    if (this.#isInQuotes) throw this.#notClosed();
    if (!this.#isBetweenRows && this.#state !== "comment") this.#endRow();
    return this.take();
  }

  /** Returns and clears the completed rows. After `push` throws, these are the rows before the error. */
  take(): Rows {
    const rows = this.#rows;
    this.#rows = { cells: [], lines: [] };
    return rows;
  }

  get #isInQuotes(): boolean {
    return this.#state === "quoted" || this.#state === "escaped";
  }

  get #isBetweenRows(): boolean {
    return this.#row.length === 0 && this.#state === "start" && this.#before === "";
  }

  /** Skips to the end of a comment line or of the chunk. */
  #comment(text: string, from: number): number {
    this.#state = "comment";
    for (let at = from; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code !== LF && code !== CR) continue;
      this.#state = "start";
      this.#skipsLf = code === CR;
      this.#rowLine = ++this.#line;
      return at + 1;
    }
    return text.length;
  }

  #notClosed(): TabularError {
    return new TabularError(
      `the quote opened on line ${this.#quoteLine} is not closed; if quotes are ordinary characters in this file, ` +
        "use --quote none",
    );
  }

  /**
   * A fast path for consecutive unquoted cells in one row. It stops before a cell that starts with a quote or a
   * space, or that continues in the next chunk.
   */
  #simpleCells(text: string, from: number): number {
    if (this.#state !== "start" || this.#before !== "" || this.#isSpaced) return from;
    const delimiter = this.#delimiter;
    const row = this.#row;
    let start = from;
    for (let at = from; at < text.length; at++) {
      let code = text.charCodeAt(at);
      if (code === this.#quoteCode || code === SPACE) break;
      while (code !== delimiter && code !== LF && code !== CR) {
        if (++at === text.length) return start;
        code = text.charCodeAt(at);
      }
      row.push(at === start ? null : text.slice(start, at));
      start = at + 1;
      if (code === delimiter) continue;
      this.#afterCell(code);
      break;
    }
    return start;
  }

  /** Scans from `from` to the end of an unquoted cell or of the chunk. */
  #plain(text: string, from: number): number {
    const delimiter = this.#delimiter;
    if (this.#state === "start") {
      // Spaces may precede an opening quote.
      let at = from;
      while (text.charCodeAt(at) === SPACE && delimiter !== SPACE) at++;
      if (text.charCodeAt(at) === this.#quoteCode && this.#before.trim() === "") {
        this.#before = "";
        this.#quoteLine = this.#line;
        if (this.#tracksQuotes) (this.#row.quoted ??= new Set()).add(this.#row.length);
        this.#state = "quoted";
        return at + 1;
      }
      if (at === text.length) {
        this.#before += text.slice(from);
        return at;
      }
      this.#state = "plain";
    }
    for (let at = from; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code !== delimiter && code !== LF && code !== CR) continue;
      this.#endPlain(text.slice(from, at));
      this.#afterCell(code);
      return at + 1;
    }
    this.#before += text.slice(from);
    return text.length;
  }

  /** @param rest the part of the cell that is in the current chunk */
  #endPlain(rest: string): void {
    const cell = this.#before + rest;
    this.#before = "";
    this.#row.push((this.#isSpaced ? cell.trimStart() : cell) || null);
  }

  #quoted(text: string, from: number): number {
    const end = this.#endOfStretch(text, from);
    // Search only `part`. Searching `text` would take quadratic time on a long line with many quotes.
    const part = text.slice(from, end);
    for (let at = part.indexOf("\n"); at >= 0; at = part.indexOf("\n", at + 1)) this.#line++;
    this.#before += part;
    if (end === text.length) return end;
    this.#state = text.charCodeAt(end) === this.#quoteCode ? "closed" : "escaped";
    return end + 1;
  }

  /** Returns the position of the next quote or escape character, or the end of the chunk. */
  #endOfStretch(text: string, from: number): number {
    if (this.#escapeCode < 0) {
      const found = text.indexOf(this.#quote, from);
      return found < 0 ? text.length : found;
    }
    for (let at = from; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code === this.#quoteCode || code === this.#escapeCode) return at;
    }
    return text.length;
  }

  /** `\"` and `\\` each stand for one character. A backslash before anything else is literal, as in `C:\dir`. */
  #escaped(text: string, at: number): number {
    this.#state = "quoted";
    const code = text.charCodeAt(at);
    const isEscaped = code === this.#quoteCode || code === this.#escapeCode;
    this.#before += String.fromCharCode(isEscaped ? code : this.#escapeCode);
    return isEscaped ? at + 1 : at;
  }

  #closed(text: string, at: number): number {
    const code = text.charCodeAt(at);
    if (code === this.#quoteCode) {
      this.#before += this.#quote;
      this.#state = "quoted";
    } else if (code === this.#delimiter || code === LF || code === CR) {
      this.#row.push(this.#before);
      this.#before = "";
      this.#afterCell(code);
    } else if (code !== SPACE && code !== 9) {
      const cell = this.#before.slice(-40);
      throw new TabularError(
        `line ${this.#line} continues after a closing quote: …${cell}${this.#quote}${
          text.slice(at, at + 20)
        }; ` +
          'use --escape "\\" if the file escapes quotes as \\", or --quote none if they are ordinary characters',
      );
    }
    return at + 1;
  }

  /** @param code the character that ended the cell */
  #afterCell(code: number): void {
    this.#state = "start";
    if (code === this.#delimiter) return;
    this.#skipsLf = code === CR;
    this.#line++;
    this.#rows.cells.push(this.#row);
    this.#rows.lines.push(this.#rowLine);
    this.#row = EMPTY_ROW.slice();
    this.#rowLine = this.#line;
  }

  #endRow(): void {
    if (this.#state === "closed") {
      this.#row.push(this.#before);
      this.#before = "";
    } else this.#endPlain("");
    this.#afterCell(LF);
  }
}
