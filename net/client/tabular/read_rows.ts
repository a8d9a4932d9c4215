/** The rows of a file, once its layout is known. */
import { isBlank } from "./csv_layout.ts";
import { type Cell, CsvScanner, type Row, type Rows } from "./csv_scanner.ts";
import { fileText } from "./file_text.ts";
import { JsonScanner } from "./json_rows.ts";
import type { FileLayout, FileSource } from "./tabular_types.ts";

export interface RowChunk extends Rows {
  /** Bytes of the file that have been read. */
  readonly bytes: number;
}

export interface LeftOut {
  /** Rows without a value. */
  blank: number;
  /** Rows without a value that are loaded as NULLs. */
  keptBlank?: { count: number; readonly line: number };
  /** Lines in which the header comes again, as in files that were joined. */
  readonly headers: number[];
  /** Of a JSON file with several tables. */
  keys?: ReadonlySet<string>;
  /** What the JSON scanner skipped or converted. */
  notes?: readonly string[];
}

/**
 * @param names grows with the keys of a JSON file
 * @param leftOut counts what is no row
 */
export async function* readRows(
  source: FileSource,
  layout: FileLayout,
  names: string[] = [...layout.names],
  leftOut: LeftOut = { blank: 0, headers: [] },
): AsyncGenerator<RowChunk> {
  let bytes = 0;
  const text = fileText(source, layout, (read) => bytes = read);
  if (layout.format !== "csv") {
    const scanner = new JsonScanner(layout.rowDepth, names, layout.key);
    leftOut.keys = scanner.keys;
    for await (const chunk of text) {
      const rows = scanner.push(chunk);
      for (const name of scanner.names.slice(names.length)) names.push(name);
      if (rows.cells.length > 0) yield { ...rows, bytes };
    }
    leftOut.notes = scanner.finish();
    return;
  }
  const scanner = new CsvScanner(layout);
  const filter = new RowFilter(layout, leftOut);
  for await (const chunk of text) {
    const rows = filter.keep(scanner.push(chunk));
    if (rows.cells.length > 0) yield { ...rows, bytes };
  }
  yield { ...filter.keep(scanner.finish()), bytes };
}

const mayBeBlank = (first: Cell | undefined): boolean =>
  first === null || first === undefined || first.charCodeAt(0) <= 32;

/** Passes over what stands above the table, empty rows, and the header. */
class RowFilter {
  readonly #layout: FileLayout;
  readonly #leftOut: LeftOut;
  #above: number;
  #header: readonly Cell[] | undefined;
  /** Blank rows that count only if a row with values follows. They are on consecutive lines. */
  #pending = 0;

  constructor(layout: FileLayout, leftOut: LeftOut) {
    this.#layout = layout;
    this.#leftOut = leftOut;
    this.#above = layout.skip;
  }

  keep(rows: Rows): Rows {
    const kept: Rows = { cells: [], lines: [] };
    for (const [i, row] of rows.cells.entries()) {
      if (this.#above > 0) this.#above--;
      else if (this.#layout.header && this.#header === undefined) this.#header = row;
      else if (mayBeBlank(row[0]) && isBlank(row)) this.#addBlank(kept, row, rows.lines[i] as number);
      else if (this.#isHeader(row)) this.#leftOut.headers.push(rows.lines[i] as number);
      else {
        const line = rows.lines[i] as number;
        this.#leftOut.blank -= this.#pending;
        for (; this.#pending > 0; this.#pending--) this.#keepBlank(kept, [null], line - this.#pending);
        kept.cells.push(row);
        kept.lines.push(line);
      }
    }
    return kept;
  }

  #addBlank(kept: Rows, row: Row, line: number): void {
    const { blank, names } = this.#layout;
    if (blank === "keep" && row.length === names.length) return this.#keepBlank(kept, row, line);
    this.#leftOut.blank++;
    if (blank === "inner") this.#pending++;
  }

  #keepBlank(kept: Rows, row: Row, line: number): void {
    if (row.every((cell) => cell === null)) (this.#leftOut.keptBlank ??= { count: 0, line }).count++;
    kept.cells.push(row);
    kept.lines.push(line);
  }

  /** One cell that equals its header may well be a value. */
  #isHeader(row: readonly Cell[]): boolean {
    const header = this.#header;
    return header !== undefined && header.length > 1 && row[0] === header[0] &&
      row.length === header.length &&
      row.every((cell, i) => cell === header[i]);
  }
}

/** Whether a CSV row has too few cells, or values beyond the last column. */
export const isUneven = (row: readonly Cell[], width: number): boolean =>
  row.length < width || (row.length > width && row.slice(width).some((cell) => cell !== null));
