import { DelimitedWriter } from "../../../core/sql/results/delimited_writer.ts";
import type { ResultColumn } from "../../../core/sql/results/result_writer.ts";
import { visible } from "../../common/visible_text.ts";

/**
 * Formats results as a human-readable table: column names, then one line per row, with `|` between values.
 * For a statement that returns no rows, the table has a single row that reports the changes. A blank line
 * separates the results of different statements.
 */
export class TableWriter extends DelimitedWriter {
  #hasRows = false;

  constructor() {
    super({ delimiter: "|", lineEnd: "\n", null: "NULL", real: withPoint, text: visible });
  }

  override outcome(changes: number | bigint, lastInsertRowid: number | bigint): void {
    if (!this.#hasRows) {
      this.#beginResult();
      this.out.ascii(`changes|last_insert_rowid\n${changes}|${lastInsertRowid}\n`);
    }
    this.#hasRows = false;
  }

  override beginRows(columns: readonly ResultColumn[]): void {
    this.#beginResult();
    this.#hasRows = true;
    super.beginRows(columns);
  }

  override clear(): void {
    super.clear();
    this.#hasRows = false;
  }

  #beginResult(): void {
    if (this.length > 0) this.out.ascii("\n");
  }
}

/** Appends `.0` to whole numbers to distinguish them from integers. */
function withPoint(value: number): string {
  const text = Object.is(value, -0) ? "-0" : String(value);
  return /^-?\d+$/.test(text) ? `${text}.0` : text;
}
