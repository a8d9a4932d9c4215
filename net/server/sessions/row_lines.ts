/** The format of streamed results: a JSON line with the columns, and then a JSON array for each row. */
import { Buffer } from "node:buffer";
import { NodeError } from "../../../core/base/errors.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { JsonEncoder } from "../../../core/sql/results/json_encoder.ts";
import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";

export const ROW_LINES = "row_lines";

const ROW_END = Buffer.from("]\n");

/** Unless the result is spooled, it fails beyond one part, so that a slow client never holds much memory. */
export class RowLinesWriter implements ResultWriter {
  readonly #json = new JsonEncoder();
  #head = "";
  #columnCount = 0;
  #column = 0;

  get length(): number {
    return this.#json.length;
  }

  /** A stream has one statement, which only reads. */
  beginBatch(): void {}
  endBatch(): void {}
  outcome(): void {}

  beginRows(columns: readonly ResultColumn[]): void {
    const types = columns.map(({ declaredType }) => declaredType ?? null);
    this.#head = `${JSON.stringify({ columns: columns.map(({ name }) => name), types })}\n`;
    this.#columnCount = columns.length;
  }

  startRow(): void {
    const value = LIMITS.spoolPartBytes;
    if (this.length >= value) {
      const message =
        `Cannot stream more than ${value} bytes from this statement; run it as an ordinary query`;
      throw new NodeError("result_too_large", message, { limit: { name: "spoolPartBytes", value } });
    }
    this.#column = 0;
    this.#json.beginArray(this.#columnCount);
  }

  endRows(): void {}

  null(): void {
    this.#json.null();
    this.#endValue();
  }

  integer(value: number | bigint): void {
    this.#json.integer(value);
    this.#endValue();
  }

  real(value: number): void {
    this.#json.real(value);
    this.#endValue();
  }

  text(utf8: Uint8Array): void {
    this.#json.text(utf8);
    this.#endValue();
  }

  textAt(bytes: Uint8Array, start: number, end: number): void {
    this.#json.textAt(bytes, start, end);
    this.#endValue();
  }

  blob(bytes: Uint8Array): void {
    this.#json.blob(bytes);
    this.#endValue();
  }

  #endValue(): void {
    if (++this.#column < this.#columnCount) this.#json.separator();
    else this.#json.raw(ROW_END);
  }

  takeRows(): Uint8Array {
    return this.#json.take();
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const bytes = new Uint8Array(Buffer.concat([Buffer.from(this.#head), this.#json.take()]));
    this.clear();
    return { count: 0, bytes };
  }

  clear(): void {
    this.#head = "";
    this.#json.clear();
  }
}
