import { assert } from "../../../../core/base/assert.ts";
import { TupleError } from "./tuple_error.ts";

const UTF8 = new TextEncoder();
const CAPACITY_BYTES_MIN = 256;
/** Up to this length, a character loop is faster than calling TextEncoder. */
const SHORT_TEXT_LENGTH_MAX = 48;
/**
 * Strings up to this length get the worst-case space of three bytes per code unit. Reserving extra space is
 * cheaper than calling the encoder a second time.
 */
const MEDIUM_TEXT_LENGTH_MAX = 1_024;
const NOTHING = new Uint8Array(0);
const NOTHING_VIEW = new DataView(NOTHING.buffer);
const TWO_POW_32 = 0x1_0000_0000;

/** Returns the padding needed to reach a multiple of 8. */
export const paddingOf = (bytes: number): number => -bytes & 7;

/**
 * Appends the primitives of the tuple format to a buffer that grows by doubling. Every field except `u8` and
 * `u32` must start on an 8-byte boundary, so callers write u32 values in pairs. Padding is always zero.
 */
export class TupleWriter {
  #bytes = NOTHING;
  #view = NOTHING_VIEW;
  #length = 0;
  /** Initial size of the next buffer, which is allocated on the first write. */
  #capacityBytes: number;

  /** @param capacityBytes the expected size, to avoid reallocation */
  constructor(capacityBytes = CAPACITY_BYTES_MIN) {
    this.#capacityBytes = capacityBytes;
  }

  /** The number of bytes written, which is also the offset of the next field. */
  get length(): number {
    return this.#length;
  }

  /** The number of bytes that the buffer can hold without growing. */
  get capacity(): number {
    return this.#bytes.byteLength;
  }

  u8(value: number): void {
    const offset = this.#reserve(1);
    this.#view.setUint8(offset, value);
  }

  u32(value: number): void {
    const offset = this.#reserve(4);
    this.#view.setUint32(offset, value, true);
  }

  u64(value: number | bigint): void {
    const offset = this.#reserve(8);
    if (typeof value === "bigint") {
      if (BigInt.asUintN(64, value) !== value) this.#reject(`${value} as an unsigned 64-bit number`, offset);
      this.#view.setBigUint64(offset, value, true);
      return;
    }
    if (!Number.isSafeInteger(value) || value < 0) {
      this.#reject(`${value} as an unsigned 64-bit number`, offset);
    }
    this.#view.setUint32(offset, value, true);
    this.#view.setUint32(offset + 4, value / TWO_POW_32, true);
  }

  /** @param value a safe integer or a signed 64-bit bigint */
  i64(value: number | bigint): void {
    const offset = this.#reserve(8);
    if (typeof value === "bigint") {
      if (BigInt.asIntN(64, value) !== value) this.#reject(`${value} as a 64-bit integer`, offset);
      this.#view.setBigInt64(offset, value, true);
      return;
    }
    if (!Number.isSafeInteger(value)) this.#reject(`${value} as a 64-bit integer`, offset);
    // `setUint32` and `setInt32` reduce their argument modulo 2^32, so a negative number is written in two's
    // complement.
    this.#view.setUint32(offset, value, true);
    this.#view.setInt32(offset + 4, Math.floor(value / TWO_POW_32), true);
  }

  f64(value: number): void {
    const offset = this.#reserve(8);
    this.#view.setFloat64(offset, value, true);
  }

  /** Writes a word of zeros. */
  zeros(): void {
    const offset = this.#reserve(8);
    this.#view.setFloat64(offset, 0, true);
  }

  /**
   * Writes a NUL-terminated UTF-8 string, padded to a whole word. Lone surrogates become U+FFFD.
   * @throws TupleError `type` if the string contains a NUL, which the reader would treat as the terminator
   */
  text(value: string): void {
    const length = value.length;
    if (length > SHORT_TEXT_LENGTH_MAX) return this.#longText(value);
    const start = this.#reserve(length * 2 + 1);
    const bytes = this.#bytes;
    let offset = start;
    for (let position = 0; position < length; position++) {
      const unit = value.charCodeAt(position);
      if (unit <= 0x7f && unit !== 0) {
        bytes[offset++] = unit;
      } else if (unit >= 0x80 && unit <= 0x7ff) {
        bytes[offset++] = 0xc0 | unit >> 6;
        bytes[offset++] = 0x80 | unit & 0x3f;
      } else {
        this.#length = start;
        return this.#longText(value);
      }
    }
    this.#endText(start, offset);
  }

  /**
   * Writes a string that is already UTF-8, without validating it.
   * @returns false if the string contains a NUL. Nothing is written in that case, and the caller can send a
   * blob instead.
   */
  textBytes(utf8: Uint8Array): boolean {
    if (utf8.indexOf(0) !== -1) return false;
    const offset = this.#reserve(utf8.byteLength + 1 + paddingOf(utf8.byteLength + 1));
    this.#bytes.set(utf8, offset);
    this.#clear(offset + utf8.byteLength);
    return true;
  }

  /** Writes a u64 length and the bytes, padded to a whole word. */
  blob(value: Uint8Array): void {
    this.u64(value.byteLength);
    const offset = this.#reserve(value.byteLength + paddingOf(value.byteLength));
    this.#bytes.set(value, offset);
    this.#clear(offset + value.byteLength);
  }

  /** Writes raw bytes. The caller is responsible for alignment. */
  bytes(value: Uint8Array): void {
    const offset = this.#reserve(value.byteLength);
    this.#bytes.set(value, offset);
  }

  /** Reserves zeroed bytes to be patched later, and returns their offset. */
  gap(count: number): number {
    const offset = this.#reserve(count);
    this.#bytes.fill(0, offset, offset + count);
    return offset;
  }

  /** Overwrites a previously written byte. */
  patchU8(offset: number, value: number): void {
    assert(offset < this.#length, () => `Cannot patch offset ${offset} of ${this.#length}`);
    this.#view.setUint8(offset, value);
  }

  /**
   * Sets the type code of `column` in the row header at offset `header`. The column's 4 bits must still be
   * zero.
   */
  patchType(header: number, column: number, code: number): void {
    const offset = header + (column >> 1);
    this.#view.setUint8(offset, this.#view.getUint8(offset) | ((column & 1) === 0 ? code : code << 4));
  }

  /** Overwrites four previously written bytes. */
  patchU32(offset: number, value: number): void {
    assert(offset + 4 <= this.#length, () => `Cannot patch offset ${offset} of ${this.#length}`);
    this.#view.setUint32(offset, value, true);
  }

  /** Truncates the output to `length`, for example to discard a partial write after an error. */
  cut(length: number): void {
    assert(length <= this.#length, () => `Cannot cut ${this.#length} bytes at ${length}`);
    this.#length = length;
  }

  /**
   * Returns the output and transfers ownership of its buffer to the caller. The writer continues with a new
   * buffer.
   * @param capacityBytes the expected size of the next output
   */
  take(capacityBytes = CAPACITY_BYTES_MIN): Uint8Array<ArrayBuffer> {
    const taken = this.peek();
    this.#bytes = NOTHING;
    this.#view = NOTHING_VIEW;
    this.#length = 0;
    this.#capacityBytes = capacityBytes;
    return taken;
  }

  /** Returns a view of the output that is valid until the next write. */
  peek(): Uint8Array<ArrayBuffer> {
    return this.#bytes.subarray(0, this.#length);
  }

  #longText(value: string): void {
    const start = this.#length;
    if (value.includes("\0")) this.#reject("a string that contains a NUL", start);
    // A UTF-16 code unit takes at most three bytes. For a long string, first try one byte per unit, which is
    // enough for ASCII.
    let unread = value;
    for (let bytesEach = value.length <= MEDIUM_TEXT_LENGTH_MAX ? 3 : 1; unread !== ""; bytesEach = 3) {
      const offset = this.#reserve(unread.length * bytesEach);
      const { read, written } = UTF8.encodeInto(unread, this.#bytes.subarray(offset, this.#length));
      this.#length = offset + written;
      unread = unread.slice(read);
    }
    this.#endText(start, this.#length);
  }

  /** Terminates and pads the string between `start` and `end`. */
  #endText(start: number, end: number): void {
    this.#length = end;
    this.#reserve(1 + paddingOf(end - start + 1));
    this.#clear(end);
  }

  /** Zeroes the output from `offset` onward, because the buffer may contain old data after `cut()`. */
  #clear(offset: number): void {
    this.#bytes.fill(0, offset, this.#length);
  }

  #reject(what: string, offset: number): never {
    this.#length = offset;
    throw new TupleError(`Cannot write ${what} at offset ${offset}`, offset, "type");
  }

  #reserve(count: number): number {
    const offset = this.#length;
    const needed = offset + count;
    if (needed > this.#bytes.byteLength) this.#grow(needed);
    this.#length = needed;
    return offset;
  }

  #grow(needed: number): void {
    const capacityBytes = Math.max(this.#capacityBytes, CAPACITY_BYTES_MIN, this.#bytes.byteLength * 2);
    const grown = new Uint8Array(Math.max(needed, capacityBytes));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}
