import { Buffer } from "node:buffer";
import { TupleError } from "./tuple_error.ts";
import { paddingOf } from "./tuple_writer.ts";

const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/**
 * ASCII strings up to this length are decoded fastest from an array of character codes. Longer ASCII strings
 * are decoded with `Buffer`.
 */
const SHORT_TEXT_BYTES_MAX = 16;
/**
 * Scratch arrays for character codes, one for each string length. All readers can share the arrays, because
 * strings are decoded one at a time.
 */
const CODES = Array.from(
  { length: SHORT_TEXT_BYTES_MAX + 1 },
  (_, length) => new Array<number>(length).fill(0),
);
const TWO_POW_32 = 0x1_0000_0000;

/**
 * Reads the primitives of the tuple format sequentially. Every length is checked against the remaining input
 * before any allocation. Padding is not validated, because dqlite leaves it uninitialized.
 *
 * All methods throw TupleError with reason `malformed`.
 */
export class TupleReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  /** A Buffer view of the input, created for the first long string. */
  #buffer: Buffer | undefined;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get offset(): number {
    return this.#offset;
  }

  get remaining(): number {
    return this.#bytes.byteLength - this.#offset;
  }

  u8(field: string): number {
    return this.#view.getUint8(this.#advance(1, field));
  }

  u32(field: string): number {
    return this.#view.getUint32(this.#advance(4, field), true);
  }

  /** Reads an unsigned 64-bit integer, as a bigint if it exceeds 2^53 - 1. */
  u64(field: string): number | bigint {
    const offset = this.#advance(8, field);
    const value = this.#view.getUint32(offset + 4, true) * TWO_POW_32 + this.#view.getUint32(offset, true);
    return Number.isSafeInteger(value) ? value : this.#view.getBigUint64(offset, true);
  }

  /** Reads a signed 64-bit integer, as a bigint if it is not a safe integer. */
  i64(field: string): number | bigint {
    const offset = this.#advance(8, field);
    const value = this.#view.getInt32(offset + 4, true) * TWO_POW_32 + this.#view.getUint32(offset, true);
    return Number.isSafeInteger(value) ? value : this.#view.getBigInt64(offset, true);
  }

  f64(field: string): number {
    return this.#view.getFloat64(this.#advance(8, field), true);
  }

  /**
   * Reads an item count (u64) and checks that the remaining input can hold that many items. Each item takes
   * at least `bytesEach` bytes. The checked count is safe to use as an allocation size.
   */
  count(bytesEach: number, field: string): number {
    const offset = this.#offset;
    const value = this.u64(field);
    if (value > this.remaining / bytesEach) {
      this.#fail(field, offset, `it announces ${value}, ${this.remaining} bytes are left`);
    }
    return Number(value);
  }

  /** Reads a NUL-terminated UTF-8 string and skips its padding. */
  text(field: string): string {
    const start = this.#offset;
    const bytes = this.#bytes;
    const limit = bytes.byteLength;
    let end = start;
    let union = 0;
    for (let byte = 1; end < limit; end++) {
      byte = bytes[end] ?? 0;
      if (byte === 0) break;
      union |= byte;
    }
    if (end === limit) this.#fail(field, start, "its end is missing");
    const text = union > 0x7f ? this.#decode(start, end, field) : this.#ascii(start, end);
    this.#skipTo(end + 1);
    return text;
  }

  /** Reads a blob with a u64 length prefix and skips its padding. Returns a view, not a copy. */
  blob(field: string): Uint8Array {
    const length = this.count(1, field);
    const offset = this.#advance(length, field);
    this.#skipTo(this.#offset);
    return this.#bytes.subarray(offset, offset + length);
  }

  /** A view of the next `length` bytes, not a copy. */
  bytes(length: number, field: string): Uint8Array {
    const offset = this.#advance(length, field);
    return this.#bytes.subarray(offset, offset + length);
  }

  /** If the next 8 bytes all have the same value, returns that value. Does not consume any input. */
  peekUniformWord(): number | undefined {
    if (this.remaining < 8) return undefined;
    const low = this.#view.getUint32(this.#offset, true);
    const byte = low & 0xff;
    if (low !== byte * 0x0101_0101) return undefined;
    return this.#view.getUint32(this.#offset + 4, true) === low ? byte : undefined;
  }

  #ascii(start: number, end: number): string {
    const length = end - start;
    const codes = CODES[length];
    if (codes !== undefined) {
      for (let position = 0; position < length; position++) {
        codes[position] = this.#bytes[start + position] ?? 0;
      }
      return String.fromCharCode.apply(undefined, codes);
    }
    this.#buffer ??= Buffer.from(this.#bytes.buffer, this.#bytes.byteOffset, this.#bytes.byteLength);
    return this.#buffer.toString("latin1", start, end);
  }

  #decode(start: number, end: number, field: string): string {
    try {
      return UTF8.decode(this.#bytes.subarray(start, end));
    } catch {
      this.#fail(field, start, "it is not UTF-8");
    }
  }

  /**
   * Advances to `offset`, rounded up to a word boundary. Bodies are whole words, so the padding is always
   * present.
   */
  #skipTo(offset: number): void {
    this.#offset = Math.min(offset + paddingOf(offset), this.#bytes.byteLength);
  }

  #advance(count: number, field: string): number {
    const offset = this.#offset;
    if (count > this.#bytes.byteLength - offset) {
      this.#fail(field, offset, `it takes ${count} bytes, ${this.remaining} are left`);
    }
    this.#offset = offset + count;
    return offset;
  }

  #fail(field: string, offset: number, reason: string): never {
    throw new TupleError(`Cannot read ${field} at offset ${offset}: ${reason}`, offset);
  }
}
