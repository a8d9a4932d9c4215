import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import { OutputBuffer } from "../../../core/sql/results/output_buffer.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { visible } from "../../common/table_format.ts";

const UTF8 = new TextEncoder();
/** The decoder tolerates invalid UTF-8, because SQLite can store arbitrary bytes as text. */
const TEXT = new TextDecoder("utf-8", { ignoreBOM: true });

/**
 * Formats results as a human-readable table: column names, then one line per row, with `|` between values.
 * For a statement that returns no rows, the table has a single row that reports the changes. A blank line
 * separates the results of different statements.
 */
export class TableWriter implements ResultWriter {
  readonly #out = new OutputBuffer();
  #isFirst = true;
  #hasRows = false;

  get length(): number {
    return this.#out.length;
  }

  beginBatch(): void {}
  endBatch(): void {}

  outcome(changes: number | bigint, lastInsertRowid: number | bigint): void {
    if (!this.#hasRows) {
      this.#beginResult();
      this.#out.ascii(`changes|last_insert_rowid\n${changes}|${lastInsertRowid}\n`);
    }
    this.#hasRows = false;
  }

  beginRows(columns: readonly ResultColumn[]): void {
    this.#beginResult();
    this.#hasRows = true;
    for (const { name } of columns) this.#put(visible(name));
  }

  startRow(): void {
    this.#out.ascii("\n");
    this.#isFirst = true;
  }

  endRows(): void {
    this.#out.ascii("\n");
  }

  null(): void {
    this.#put("NULL");
  }

  integer(value: number | bigint): void {
    this.#put(String(value));
  }

  /** Appends `.0` to whole numbers to distinguish them from integers. */
  real(value: number): void {
    const text = Object.is(value, -0) ? "-0" : String(value);
    this.#put(/^-?\d+$/.test(text) ? `${text}.0` : text);
  }

  text(utf8: Uint8Array): void {
    this.#put(visible(TEXT.decode(utf8)));
  }

  blob(bytes: Uint8Array): void {
    this.#put(`x'${bytes.toHex()}'`);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const bytes = this.#out.take();
    this.clear();
    return { count: 0, bytes };
  }

  clear(): void {
    this.#out.length = 0;
    this.#hasRows = false;
  }

  #beginResult(): void {
    if (this.#out.length > 0) this.#out.ascii("\n");
    this.#isFirst = true;
  }

  #put(text: string): void {
    if (!this.#isFirst) this.#out.ascii("|");
    this.#isFirst = false;
    if (!this.#out.tryAscii(text)) this.#out.append(UTF8.encode(text));
  }
}
