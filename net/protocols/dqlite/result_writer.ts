import { assert } from "../../../core/base/assert.ts";
import { wellFormed } from "../../../core/sql/results/utf8.ts";
import type { ResultColumn, ResultWriter } from "../../../core/sql/results/result_writer.ts";
import type { EncodedFields } from "../../../core/sql/values.ts";
import { beginFrame, endFrame } from "./codec/frame.ts";
import { ResponseType } from "./codec/response.ts";
import { writeColumns } from "./codec/response_codec.ts";
import { EndMarker, rowHeaderBytes, ValueType, writeEndMarker } from "./tuple/tuple.ts";
import {
  type DeclaredType,
  declaredTypeOf,
  isIso8601,
  StorageClass,
  wireTypeOf,
} from "./tuple/tuple_declared_type.ts";
import { TupleWriter } from "./tuple/tuple_writer.ts";

/**
 * The target size of each Rows message in a result. dqlite uses 4 KiB, but clients accept any size, and a
 * larger size needs fewer messages.
 */
const ROWS_PART_BYTES = 64 * 1024;

const UTF8 = new TextDecoder();

/** A placeholder column that is sent when a result has no columns. Without it, go-dqlite would loop forever. */
export const UNNAMED_COLUMN: readonly ResultColumn[] = [{ name: "", declaredType: undefined }];

/** The data that is the same in every part of a statement's result. It is cached for the statement's lifetime. */
interface Opening {
  /** The frame header and column names that start every part. */
  readonly bytes: Uint8Array;
  readonly declaredTypes: readonly DeclaredType[];
}

/**
 * Encodes a result as a sequence of Rows messages, called parts. When a part's size reaches `partBytes`, the
 * part ends after the current row. The result does not include change counts, because the protocol sends
 * those in a separate response type.
 */
export class DqliteResultWriter implements ResultWriter {
  readonly isForConnections = true;
  readonly #partBytes: number;
  readonly #writer = new TupleWriter();
  readonly #openings = new WeakMap<readonly ResultColumn[], Opening>();
  #opening: Opening | undefined;
  #partStart = 0;
  /** The offset of the current row's header, and the index of the next column. */
  #header = 0;
  #column = 0;

  constructor(partBytes = ROWS_PART_BYTES) {
    this.#partBytes = partBytes;
  }

  get length(): number {
    return this.#writer.length;
  }

  beginBatch(): void {
    assert(false, "The dqlite protocol does not support batches");
  }

  endBatch(): void {}

  beginRows(given: readonly ResultColumn[]): void {
    const columns = given.length === 0 ? UNNAMED_COLUMN : given;
    this.#opening = this.#openingOf(columns);
    this.#beginPart(this.#opening);
    this.#column = columns.length;
  }

  startRow(): void {
    const opening = this.#begun;
    const { length: columns } = opening.declaredTypes;
    assert(
      this.#column === columns,
      () => `A row has ${this.#column} values, but the result has ${columns} columns`,
    );
    // Every part must contain at least one row, even if the column names alone exceed the part size.
    const bytesMin = Math.max(this.#partBytes, opening.bytes.byteLength + 1);
    if (this.length - this.#partStart >= bytesMin) {
      this.#endPart(EndMarker.more);
      this.#beginPart(opening);
    }
    this.#header = this.#writer.gap(rowHeaderBytes(columns));
    this.#column = 0;
  }

  endRows(): void {
    this.#endPart(EndMarker.done);
  }

  outcome(): void {}

  null(): void {
    this.#writer.zeros();
    this.#addType(ValueType.null);
  }

  /** A safe integer, or a bigint of at most 64 bits. */
  integer(value: number | bigint): void {
    const type = wireTypeOf(StorageClass.integer, this.#declaredType);
    if (type === ValueType.boolean) this.#writer.u64(value ? 1 : 0);
    else this.#writer.i64(value);
    this.#addType(type);
  }

  real(value: number): void {
    this.#writer.f64(value);
    this.#addType(ValueType.float);
  }

  /** Writes a text value. A NUL would terminate the text early, so text that contains a NUL is sent as a blob. */
  text(utf8: Uint8Array): void {
    const text = wellFormed(utf8);
    if (!this.#writer.textBytes(text)) return this.blob(text);
    const type = wireTypeOf(StorageClass.text, this.#declaredType);
    const isInvalidTime = type === ValueType.iso8601 && !isIso8601(UTF8.decode(text));
    this.#addType(isInvalidTime ? ValueType.text : type);
  }

  blob(bytes: Uint8Array): void {
    this.#writer.blob(bytes);
    this.#addType(ValueType.blob);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const bytes = this.#writer.peek().slice();
    this.clear();
    return { count: 0, bytes };
  }

  clear(): void {
    // Release a large buffer instead of reusing it.
    if (this.#writer.capacity > KEPT_BYTES_MAX) this.#writer.take();
    this.#writer.cut(0);
  }

  get #begun(): Opening {
    assert(this.#opening !== undefined, "Columns come before rows");
    return this.#opening;
  }

  get #declaredType(): DeclaredType {
    return this.#begun.declaredTypes[this.#column] ?? "plain";
  }

  #addType(type: ValueType): void {
    this.#writer.patchType(this.#header, this.#column++, type);
  }

  #beginPart({ bytes }: Opening): void {
    this.#partStart = this.#writer.length;
    this.#writer.bytes(bytes);
  }

  #endPart(marker: EndMarker): void {
    writeEndMarker(this.#writer, marker);
    endFrame(this.#writer, this.#partStart, ResponseType.rows);
  }

  #openingOf(columns: readonly ResultColumn[]): Opening {
    let opening = this.#openings.get(columns);
    if (opening === undefined) this.#openings.set(columns, opening = openingOf(columns));
    return opening;
  }
}

const KEPT_BYTES_MAX = 1024 * 1024;

function openingOf(columns: readonly ResultColumn[]): Opening {
  const writer = new TupleWriter();
  beginFrame(writer);
  writeColumns(writer, columns.map(({ name }) => name));
  return {
    bytes: writer.take(),
    declaredTypes: columns.map(({ declaredType }) => declaredTypeOf(declaredType)),
  };
}
