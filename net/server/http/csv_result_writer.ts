import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import { OutputBuffer } from "../../../core/sql/results/output_buffer.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { csvField, formatReal } from "../../common/value_text.ts";

const UTF8 = new TextEncoder();
/** Decoding is lenient because SQLite can store invalid UTF-8 as text. */
const TEXT = new TextDecoder("utf-8", { ignoreBOM: true });

/** Writes query results as CSV (RFC 4180) with a header row. NULL is written as an empty cell. */
export class CsvResultWriter implements ResultWriter {
  readonly #out = new OutputBuffer();
  #isFirst = true;

  get length(): number {
    return this.#out.length;
  }

  beginBatch(): void {}
  endBatch(): void {}
  outcome(): void {}

  beginRows(columns: readonly ResultColumn[]): void {
    this.#isFirst = true;
    for (const { name } of columns) this.#put(csvField(name));
  }

  startRow(): void {
    this.#out.ascii("\r\n");
    this.#isFirst = true;
  }

  endRows(): void {
    this.#out.ascii("\r\n");
  }

  null(): void {
    this.#put("");
  }

  integer(value: number | bigint): void {
    this.#put(String(value));
  }

  real(value: number): void {
    this.#put(formatReal(value));
  }

  text(utf8: Uint8Array): void {
    this.#put(csvField(TEXT.decode(utf8)));
  }

  blob(bytes: Uint8Array): void {
    this.#put(`x'${bytes.toHex()}'`);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    return { count: 0, bytes: this.#out.take() };
  }

  clear(): void {
    this.#out.length = 0;
  }

  #put(text: string): void {
    if (!this.#isFirst) this.#out.ascii(",");
    this.#isFirst = false;
    if (!this.#out.tryAscii(text)) this.#out.append(UTF8.encode(text));
  }
}
