import type { EncodedFields } from "../values.ts";
import { OutputBuffer } from "./output_buffer.ts";
import type { ResultColumn, ResultWriter } from "./result_writer.ts";

const UTF8 = new TextEncoder();
/** The decoder tolerates invalid UTF-8, because SQLite can store arbitrary bytes as text. */
const TEXT = new TextDecoder("utf-8", { ignoreBOM: true });

/** The parts in which delimited formats differ. */
interface DelimitedFormat {
  readonly delimiter: string;
  readonly lineEnd: string;
  readonly null: string;
  real(value: number): string;
  /** Quotes or escapes a string or a column name. */
  text(value: string): string;
}

/** Writes results as text: a line of column names, then one line per row. */
export class DelimitedWriter implements ResultWriter {
  protected readonly out: OutputBuffer = new OutputBuffer();
  readonly #format: DelimitedFormat;
  #isFirst = true;

  constructor(format: DelimitedFormat) {
    this.#format = format;
  }

  get length(): number {
    return this.out.length;
  }

  beginBatch(): void {}
  endBatch(): void {}
  outcome(_changes: number | bigint, _lastInsertRowid: number | bigint): void {}

  beginRows(columns: readonly ResultColumn[]): void {
    this.#isFirst = true;
    for (const { name } of columns) this.#put(this.#format.text(name));
  }

  startRow(): void {
    this.out.ascii(this.#format.lineEnd);
    this.#isFirst = true;
  }

  endRows(): void {
    this.out.ascii(this.#format.lineEnd);
  }

  null(): void {
    this.#put(this.#format.null);
  }

  integer(value: number | bigint): void {
    this.#put(String(value));
  }

  real(value: number): void {
    this.#put(this.#format.real(value));
  }

  text(utf8: Uint8Array): void {
    this.#put(this.#format.text(TEXT.decode(utf8)));
  }

  blob(bytes: Uint8Array): void {
    this.#put(`x'${bytes.toHex()}'`);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const bytes = this.out.take();
    this.clear();
    return { count: 0, bytes };
  }

  clear(): void {
    this.out.length = 0;
  }

  #put(text: string): void {
    if (!this.#isFirst) this.out.ascii(this.#format.delimiter);
    this.#isFirst = false;
    if (!this.out.tryAscii(text)) this.out.append(UTF8.encode(text));
  }
}
