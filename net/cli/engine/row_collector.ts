import { Buffer } from "node:buffer";
import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import type { SqlValue } from "../../client/mod.ts";

/** Converts the UTF-8 text between two offsets, which are valid only during the call. */
export type TextReader<Text> = (bytes: Buffer, start: number, end: number) => Text;

/** Like a node's responses, this replaces invalid characters. */
export const decodeText: TextReader<string> = (bytes, start, end) => bytes.toString("utf8", start, end);

/** The approximate size of a number or NULL as text. */
const SCALAR_BYTES = 8;

/** Collects a statement's rows as arrays, with INTEGER values as bigints. */
export class RowCollector<Text> implements ResultWriter {
  columns: string[] = [];
  rows: (SqlValue | Text)[][] = [];
  /** The approximate size of the rows as text. */
  length = 0;
  /** If false, each row is discarded when the next one starts. */
  keepsRows = true;
  readonly #readText: TextReader<Text>;
  #row: (SqlValue | Text)[] = [];
  /** A view of SQLite's memory, which becomes empty when that memory grows. */
  #memory: Buffer = Buffer.alloc(0);

  constructor(readText: TextReader<Text>) {
    this.#readText = readText;
  }

  beginRows(columns: readonly ResultColumn[]): void {
    this.columns = columns.map(({ name }) => name);
  }

  startRow(): void {
    this.#row = [];
    if (this.keepsRows) this.rows.push(this.#row);
  }

  null(): void {
    this.#add(null, 0);
  }

  integer(value: number | bigint): void {
    this.#add(BigInt(value), 0);
  }

  real(value: number): void {
    this.#add(value, 0);
  }

  text({ buffer, byteOffset, length }: Uint8Array): void {
    this.#add(this.#readText(Buffer.from(buffer, byteOffset, length), 0, length), length);
  }

  textAt(memory: Uint8Array, start: number, end: number): void {
    if (this.#memory.length !== memory.length) this.#memory = Buffer.from(memory.buffer);
    this.#add(this.#readText(this.#memory, start, end), end - start);
  }

  blob(bytes: Uint8Array): void {
    this.#add(bytes.slice(), bytes.length);
  }

  #add(value: SqlValue | Text, bytes: number): void {
    this.#row.push(value);
    this.length += SCALAR_BYTES + bytes;
  }

  clear(): void {
    this.columns = [];
    this.rows = [];
    this.length = 0;
  }

  /** The rows stay in `rows`, so the encoded output is empty. */
  take(): { count: number; bytes: Uint8Array } {
    return { count: 0, bytes: new Uint8Array(0) };
  }

  beginBatch(): void {}

  endBatch(): void {}

  endRows(): void {}

  outcome(): void {}
}
