/** Finds exported values that would change if `load` read them back. */
import type { SqlRowArray, SqlValue } from "../client/mod.ts";
import { DATES, ISO_DATE, SHAPE, shapeOf } from "./cell_shape.ts";
import { cut, quoted, typeOption } from "./column_types.ts";
import { type ExportFormat, guardFormulas, type WriterOptions } from "./row_writer.ts";
import type { TargetColumn } from "./tabular_types.ts";
import { looksTyped } from "./target_cells.ts";
import { convertsNothing, findColumn, requiresNumbers } from "./target_table.ts";
import { formatReal, formatValue } from "../common/value_text.ts";

const USE_JSON = "JSON and SQL preserve it";

export class ExportNotes {
  readonly #format: ExportFormat;
  readonly #names: readonly string[];
  readonly #options: WriterOptions;
  /**
   * The table column for each exported column. For a query, the entries are undefined, because it is unknown
   * which table the rows will later be loaded into.
   */
  readonly #columns: readonly (TargetColumn | undefined)[];
  /** The first note of each kind. */
  readonly #notes = new Map<string, string>();
  /** For each column that requires numbers, the storage classes found in it. */
  readonly #classes: Set<string>[];
  #rows = 0;

  constructor(format: ExportFormat, names: readonly string[], options: WriterOptions) {
    const { definition } = options;
    this.#format = format;
    this.#names = names;
    this.#options = options;
    this.#columns = names.map((name) => definition && findColumn(definition, name));
    this.#classes = names.map(() => new Set());
  }

  add(rows: readonly SqlRowArray[]): void {
    for (const row of rows) {
      this.#rows++;
      row.forEach((value, i) => this.#checkValue(value, i));
      if (this.#format === "csv") this.#checkRow(row);
    }
  }

  list(): string[] {
    const notes = [...this.#notes.values()];
    if (this.#format === "json" || this.#format === "ndjson") {
      this.#classes.forEach((classes, i) => {
        if (classes.size !== 1 || !classes.has("string")) return;
        const name = this.#names[i] as string;
        notes.push(
          `column ${quoted(name)} is numeric but has only text; load needs ${typeOption(name, "any")}`,
        );
      });
    }
    const isEmpty = this.#format === "csv" ? this.#options.header === false : this.#format !== "json";
    if (isEmpty && this.#rows === 0) {
      notes.push("there are no rows, so the file is empty; load rejects an empty file");
    }
    return notes;
  }

  #checkRow(row: SqlRowArray): void {
    const { header = true, definition } = this.#options;
    if ((!header || definition === undefined) && row.every((value) => value === null)) {
      this.#note("blank", `row ${this.#rows} has only NULLs, so it is empty in CSV; load needs --blank keep`);
    }
    if (header && row.length > 1 && row.every((value, i) => value === this.#names[i])) {
      this.#note("header", `row ${this.#rows} equals the header, so load skips it; ${USE_JSON}`);
    }
  }

  #checkValue(value: SqlValue, position: number): void {
    const column = this.#columns[position];
    if (value === null || column?.isGenerated) return;
    if (column !== undefined && requiresNumbers(column.kind)) this.#classes[position]?.add(typeof value);
    const problem = typeof value === "string" && value.includes("\ufffd")
      ? "with U+FFFD, which may have replaced bytes that are not UTF-8; walraft backup preserves them"
      : this.#format === "csv"
      ? this.#csvProblem(value, column)
      : undefined;
    if (problem === undefined) return;
    const key = `${position} ${problem}`;
    if (this.#notes.has(key)) return;
    const shown = typeof value === "string" ? `the text ${quoted(cut(value))}` : cut(formatValue(value));
    this.#note(
      key,
      `column ${quoted(this.#names[position] as string)}: row ${this.#rows} has ${shown}, ${problem}`,
    );
  }

  #csvProblem(value: NonNullable<SqlValue>, column: TargetColumn | undefined): string | undefined {
    const { guardsFormulas, delimiter, header = true } = this.#options;
    if (typeof value === "string" && guardsFormulas && guardFormulas(value, delimiter) !== value) {
      return "which gets a ' so that spreadsheets do not run it as a formula; load keeps that character";
    }
    if (column === undefined || typeof value === "bigint") return undefined;
    const { kind, type } = column;
    if (value instanceof Uint8Array) {
      return kind === "text"
        ? `a blob that CSV cannot distinguish from text in a ${type} column; ${USE_JSON}`
        : undefined;
    }
    if (typeof value === "number") {
      const isAsked = (delimiter === ";" || kind === "integer" || !header) &&
        shapeOf(formatReal(value)) === SHAPE.pointOrGroup;
      return isAsked ? "in which the point could also group digits; load may need --decimal ." : undefined;
    }
    if (kind === "text" || convertsNothing(kind)) return undefined;
    const text = value.trim();
    const isLocalDate = kind === "date" && text !== "" && (shapeOf(text) & DATES) !== 0 &&
      !ISO_DATE.test(value);
    return requiresNumbers(kind) || isLocalDate || looksTyped(value, kind)
      ? `which load converts or rejects in a ${type} column; ${USE_JSON}`
      : undefined;
  }

  #note(key: string, text: string): void {
    if (!this.#notes.has(key)) this.#notes.set(key, text);
  }
}
