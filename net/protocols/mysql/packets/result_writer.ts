import { assert } from "../../../../core/base/assert.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import { wellFormed } from "../../../../core/sql/results/utf8.ts";
import type { ResultColumn, ResultWriter } from "../../../../core/sql/results/result_writer.ts";
import type { EncodedFields } from "../../../../core/sql/values.ts";
import {
  ANY_DECIMALS,
  type Declared,
  Seen,
  seenInteger,
  seenText,
  type TypeOfColumn,
} from "./column_types.ts";
import { MysqlFailure } from "../failure.ts";
import { decimalOf, doubleText } from "../values/decimals.ts";
import { printedTemporal } from "../values/temporals.ts";
import { HEAD_BYTES, PACKET_BYTES_MAX, PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";
import { ColumnFlag, ColumnType, Status } from "./protocol.ts";
import { describedColumns, HAS_NULL, hasOwnFormat, type ResultColumns, writeEof } from "./result_columns.ts";

export const NULL_VALUE = 0xfb;
const ASCII = new TextDecoder();
/** The largest scale that MySQL allows. */
const DECIMALS_MAX = 30;
/** `toFixed` is fast, but it prints binary rounding errors once a number has more than 15 digits. */
const FIXED_DECIMALS_MAX = 6;
/** MySQL prints a FLOAT with this many significant digits. */
const FLOAT_DIGITS = 6;
const OVERFLOW = new MysqlFailure(1690, "22003", "DOUBLE value is out of range");

/**
 * Encodes a result as packets: columns, EOF, rows, EOF. Column types depend on the values, so the columns are
 * written once all rows are known. The sequence numbers and status flags are written as if this were a single
 * statement outside a transaction. If it is not, the connection corrects them before sending the result.
 */
export class MysqlResultWriter implements ResultWriter {
  readonly isForConnections = true;
  readonly #isPrepared: boolean;
  /** For each row, space for a packet header and a prefix, and then the values as length-encoded strings. */
  readonly #rows = new PacketWriter();
  readonly #result = new PacketWriter();
  #columns: ResultColumns | undefined;
  #declared: readonly (Declared | undefined)[] = [];
  #seen: number[] = [];
  #column = 0;
  /** The size of the marker and NULL bitmap that start a binary row. */
  #prefixBytes = 0;
  /** The offset of each row in `#rows`. */
  #starts: number[] = [];

  /** @param isPrepared whether to use the binary row format of prepared statements */
  constructor(isPrepared: boolean) {
    this.#isPrepared = isPrepared;
  }

  get length(): number {
    return this.#rows.length - this.#starts.length * (HEAD_BYTES + this.#prefixBytes) + this.#result.length;
  }

  beginBatch(): void {
    assert(false, "The MySQL protocol does not support batches");
  }

  endBatch(): void {}

  beginRows(columns: readonly ResultColumn[]): void {
    this.#columns = describedColumns(columns);
    this.#declared = this.#columns.declared;
    this.#seen = columns.map(() => 0);
    this.#prefixBytes = this.#isPrepared ? binaryPrefixBytes(columns.length) : 0;
    this.#starts = [];
  }

  startRow(): void {
    this.#starts.push(this.#rows.begin());
    for (let left = this.#prefixBytes; left > 0; left -= 1) this.#rows.byte(0);
    this.#column = 0;
  }

  /**
   * Returns each row as its length (u32), the space for its prefix, and its values as length-encoded strings. The
   * column types are not final yet, so `RowParts` makes the packets later.
   */
  takeRows(): Uint8Array {
    const { bytes, length } = this.#rows;
    const lengths = new DataView(bytes.buffer);
    this.#starts.forEach((start, row) => {
      lengths.setUint32(start, (this.#starts[row + 1] ?? length) - start - HEAD_BYTES, true);
    });
    this.#rows.length = 0;
    this.#starts = [];
    return bytes.subarray(0, length);
  }

  endRows(): void {
    const result = this.#result;
    const { bytes, number, types, keepsTextRows, keepsBinaryRows } = this.#columns!.headFor(this.#seen);
    result.append(bytes);
    const isFinal = this.#isPrepared ? keepsBinaryRows : keepsTextRows;
    const isCopied = isFinal && this.#rows.length < PACKET_BYTES_MAX;
    writeEof(result, isCopied ? this.#copyRows(number) : this.#convertRows(types, number), Status.autocommit);
    this.#rows.length = 0;
    this.#starts = [];
  }

  /** Writes rows that lack only their packet headers, and returns the next sequence number. */
  #copyRows(first: number): number {
    const rows = this.#rows;
    let end = rows.length;
    for (let row = this.#starts.length - 1; row >= 0; row -= 1) {
      const start = this.#starts[row]!;
      rows.setHead(start, end - start - HEAD_BYTES, first + row);
      end = start;
    }
    this.#result.append(rows.bytes.subarray(0, rows.length));
    return first + this.#starts.length;
  }

  /** Writes the rows value by value, and returns the next sequence number. */
  #convertRows(types: readonly TypeOfColumn[], first: number): number {
    const result = this.#result;
    const values = new PayloadReader(this.#rows.bytes);
    const isReformatted = types.some(hasOwnFormat);
    return this.#starts.reduce((number, start, row) => {
      const packet = result.begin();
      values.skip(HEAD_BYTES + this.#prefixBytes);
      if (this.#isPrepared) writeBinaryRow(result, values, types);
      else if (isReformatted) writeTextRow(result, values, types);
      else result.append(values.bytes((this.#starts[row + 1] ?? this.#rows.length) - start - HEAD_BYTES));
      return result.end(packet, number);
    }, first);
  }

  /** Does nothing, because `Reply` reports the outcome of statements that return no rows. */
  outcome(): void {}

  null(): void {
    this.#rows.byte(NULL_VALUE);
    this.#saw(HAS_NULL);
  }

  integer(value: number | bigint): void {
    const declared = this.#declared[this.#column];
    const scale = declared?.scale;
    if (scale === undefined) return this.#digits(String(value), seenInteger(value, declared));
    this.#digits(scale === 0 ? String(value) : `${value}.${"0".repeat(scale)}`, Seen.decimal);
  }

  real(value: number): void {
    const scale = this.#declared[this.#column]?.scale;
    if (scale !== undefined && scale <= DECIMALS_MAX && Number.isFinite(value)) {
      const text = scale <= FIXED_DECIMALS_MAX && Math.abs(value) < 1e9
        ? value.toFixed(scale)
        : decimalOf(value).toFixed(scale);
      if (Number(text) === value) return this.#digits(text, Seen.decimal);
    }
    if (Number.isFinite(value)) return this.#digits(doubleText(value), Seen.real);
    if (!this.#columns!.isStored(this.#column)) throw new NodeError("sql_error", OVERFLOW.encoded);
    // Another protocol stored the value. Mark it as text, because a client would misread "Infinity" as a number.
    this.#digits(doubleText(value), Seen.text);
  }

  text(utf8: Uint8Array): void {
    const text = wellFormed(utf8);
    const declared = this.#declared[this.#column];
    const seen = declared?.holds === undefined ? Seen.text : seenText(text, declared);
    const scale = seen === Seen.dateTime || seen === Seen.time ? declared!.type.decimals : 0;
    if (scale > 0) return this.#digits(printedTemporal(ASCII.decode(text), scale), seen);
    this.#saw(seen);
    this.#rows.counted(text);
  }

  textAt(bytes: Uint8Array, start: number, end: number): void {
    const rows = this.#rows;
    const mark = rows.length;
    if (this.#declared[this.#column]?.holds === undefined) {
      rows.count(end - start);
      if (rows.tryUtf8(bytes, start, end)) return this.#saw(Seen.text);
      rows.length = mark;
    }
    this.text(bytes.subarray(start, end));
  }

  blob(bytes: Uint8Array): void {
    this.#saw(Seen.blob);
    this.#rows.counted(bytes);
  }

  take(): Pick<EncodedFields, "count" | "bytes"> {
    const bytes = this.#result.take();
    this.clear();
    return { count: 0, bytes };
  }

  clear(): void {
    this.#starts = [];
    // Release the buffers so that large ones are not retained for the next result.
    this.#rows.clear();
    this.#result.clear();
  }

  #digits(given: string, seen: number): void {
    const width = this.#declared[this.#column]?.width;
    const text = width === undefined || !/^\d/.test(given) ? given : given.padStart(width, "0");
    this.#saw(seen);
    this.#rows.count(text.length);
    this.#rows.ascii(text);
  }

  #saw(seen: number): void {
    this.#seen[this.#column]! |= seen;
    this.#column += 1;
  }
}

/** Returns the size of the marker and NULL bitmap that start a binary row. */
export function binaryPrefixBytes(columnCount: number): number {
  return 1 + ((columnCount + 9) >> 3);
}

export function writeTextRow(
  writer: PacketWriter,
  reader: PayloadReader,
  types: readonly TypeOfColumn[],
): void {
  types.forEach((column) => {
    if (reader.u8() === NULL_VALUE) return writer.byte(NULL_VALUE);
    reader.back(1);
    if (!hasOwnFormat(column)) return writer.counted(reader.counted());
    const digits = ASCII.decode(reader.counted());
    if (column.type === ColumnType.bit) return writeBits(writer, digits, column.bytesMax);
    if (column.type === ColumnType.year) return writer.text(digits.padStart(4, "0"));
    const text = column.decimals === ANY_DECIMALS
      ? doubleText(Number(Number(digits).toPrecision(FLOAT_DIGITS)))
      : decimalOf(Number(digits)).toFixed(column.decimals);
    const isPadded = (column.flags & ColumnFlag.zerofill) !== 0 && !text.startsWith("-");
    writer.text(isPadded ? text.padStart(column.bytesMax, "0") : text);
  });
}

/** Writes a BIT value as big-endian bytes. */
function writeBits(writer: PacketWriter, digits: string, bits: number): void {
  const hex = BigInt(digits).toString(16).padStart(2 * Math.ceil((bits || 1) / 8), "0");
  writer.counted(Uint8Array.fromHex(hex));
}

/**
 * Converts a row from the text format to the binary format of prepared statements.
 * @param reader positioned at the row's values, which are length-encoded strings
 */
export function writeBinaryRow(
  writer: PacketWriter,
  reader: PayloadReader,
  types: readonly TypeOfColumn[],
): void {
  writer.byte(0);
  const nulls = writer.length;
  for (let left = (types.length + 9) >> 3; left > 0; left -= 1) writer.byte(0);
  types.forEach(({ type, bytesMax }, column) => {
    if (reader.u8() === NULL_VALUE) {
      const bit = column + 2;
      writer.bytes[nulls + (bit >> 3)]! |= 1 << (bit & 7);
      return;
    }
    reader.back(1);
    switch (type) {
      case ColumnType.tiny:
        return writer.byte(reader.number() & 0xff);
      case ColumnType.short:
      case ColumnType.year:
        return writer.u16(reader.number() & 0xffff);
      case ColumnType.middle:
      case ColumnType.long:
        return writer.u32(reader.number() >>> 0);
      case ColumnType.time:
        return writeTime(writer, ASCII.decode(reader.counted()));
      case ColumnType.longLong:
        return writer.i64(reader.integer());
      case ColumnType.bit:
        return writeBits(writer, ASCII.decode(reader.counted()), bytesMax);
      case ColumnType.float:
        return writer.f32(reader.number());
      case ColumnType.double:
        return writer.f64(reader.number());
      case ColumnType.date:
      case ColumnType.dateTime:
      case ColumnType.timestamp:
        return writeDateTime(writer, ASCII.decode(reader.counted()));
      default:
        return writer.counted(reader.counted());
    }
  });
}

/** Writes a binary TIME: sign, days, hour, minute, second and optional microseconds. */
function writeTime(writer: PacketWriter, text: string): void {
  const [hours = 0, minutes = 0, seconds = 0, fraction] = text.replace(/^-|\.0+$/g, "").split(/[:.]/);
  writer.byte(fraction === undefined ? 8 : 12);
  writer.byte(text.startsWith("-") ? 1 : 0);
  writer.u32(Math.floor(Number(hours) / 24));
  for (const part of [Number(hours) % 24, Number(minutes), Number(seconds)]) writer.byte(part);
  if (fraction !== undefined) writer.u32(Number(fraction.padEnd(6, "0")));
}

/** Writes a binary DATETIME: year, month and day, optionally followed by hour, minute, second and microseconds. */
function writeDateTime(writer: PacketWriter, text: string): void {
  const [year = 0, ...parts] = text.split(/[- :.]/).map(Number);
  const fraction = /\.(?!0+$)(\d+)$/.exec(text)?.[1];
  writer.byte(fraction !== undefined ? 11 : parts.length > 2 ? 7 : 4);
  writer.u16(year);
  for (const part of parts.slice(0, 5)) writer.byte(part);
  if (fraction !== undefined) writer.u32(Number(fraction.padEnd(6, "0")));
}
