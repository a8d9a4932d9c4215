import { isUtf8 } from "node:buffer";

const CAPACITY_BYTES_MIN = 256;
/** The largest buffer that is kept for the next response. */
const KEPT_BYTES_MAX = 1024 * 1024;
/** Every open session may keep a buffer of this size. */
const SMALL_BYTES_MAX = 4 * 1024;
/** The number of larger buffers that a thread keeps, because thousands of sessions may be open. */
const LARGE_COUNT_MAX = 8;

/** Beyond this length, two native calls copy and check a text faster than a loop. */
const LOOPED_BYTES_MAX = 256;
const HIGH_BITS = 0x80808080;
const NO_SOURCE = { bytes: new Uint8Array(0), view: new DataView(new ArrayBuffer(0)) };

/** The buffers that kept more than `SMALL_BYTES_MAX` after a response, oldest first. */
const large = new Set<OutputBuffer>();

/** A growable buffer for building a response. It is reused, so a small response needs only one allocation. */
export class OutputBuffer {
  bytes: Uint8Array<ArrayBuffer> = new Uint8Array(CAPACITY_BYTES_MIN);
  view: DataView = new DataView(this.bytes.buffer);
  length = 0;
  /** Reading the length of a typed array costs more than reading a field. */
  #capacity = CAPACITY_BYTES_MIN;
  /** The array that the latest text came from, which is usually SQLite's memory. */
  #source: { readonly bytes: Uint8Array; readonly view: DataView } = NO_SOURCE;

  /** Ensures capacity for `count` more bytes. This may replace `bytes` and `view`. */
  reserve(count: number): void {
    if (this.length + count > this.#capacity) this.#resize(Math.max(this.length + count, this.#capacity * 2));
  }

  #resize(capacity: number): void {
    const kept = this.bytes.subarray(0, this.length);
    this.bytes = new Uint8Array(this.#capacity = capacity);
    this.view = new DataView(this.bytes.buffer);
    this.bytes.set(kept);
  }

  append(bytes: Uint8Array): void {
    this.reserve(bytes.length);
    this.bytes.set(bytes, this.length);
    this.length += bytes.length;
  }

  byte(value: number): void {
    this.reserve(1);
    this.bytes[this.length] = value;
    this.length += 1;
  }

  /** Appends a string that is known to be ASCII, such as a key or a number. */
  ascii(text: string): void {
    this.reserve(text.length);
    for (let index = 0; index < text.length; index += 1) {
      this.bytes[this.length + index] = text.charCodeAt(index);
    }
    this.length += text.length;
  }

  /**
   * Appends the string only if it is ASCII, and returns true if it was appended. For short strings this is
   * faster than TextEncoder.
   */
  tryAscii(text: string): boolean {
    this.reserve(text.length);
    for (let index = 0; index < text.length; index += 1) {
      const unit = text.charCodeAt(index);
      if (unit >= 0x80) return false;
      this.bytes[this.length + index] = unit;
    }
    this.length += text.length;
    return true;
  }

  /** Returns a view for reading four bytes at a time. Creating one for each text would cost more than it saves. */
  viewOfSource(bytes: Uint8Array): DataView {
    if (this.#source.bytes !== bytes) {
      this.#source = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length) };
    }
    return this.#source.view;
  }

  /** Appends a part of `source` only if it is valid UTF-8, and returns true if it was appended. */
  tryUtf8(source: Uint8Array, start: number, end: number): boolean {
    const count = end - start;
    this.reserve(count);
    if (count > LOOPED_BYTES_MAX) {
      const part = source.subarray(start, end);
      if (!isUtf8(part)) return false;
      this.append(part);
      return true;
    }
    const input = this.viewOfSource(source);
    const { view, length } = this;
    let at = 0;
    let bits = 0;
    for (; at + 4 <= count; at += 4) {
      const word = input.getInt32(start + at, true);
      view.setInt32(length + at, word, true);
      bits |= word;
    }
    for (; at < count; at += 1) {
      const byte = input.getUint8(start + at);
      view.setUint8(length + at, byte);
      bits |= byte;
    }
    if (!isValidText(input, start, end, bits)) return false;
    this.length += count;
    return true;
  }

  /**
   * Moves the tail of the buffer, which starts at `middle`, to `position`. The bytes from `position` to
   * `middle` end up after the tail.
   */
  moveTailTo(position: number, middle: number): void {
    const tailLength = this.length - middle;
    this.reserve(tailLength);
    // Shift everything right by the tail's length, then copy the tail into the resulting gap.
    this.bytes.copyWithin(position + tailLength, position, this.length);
    this.bytes.copyWithin(position, this.length, this.length + tailLength);
  }

  /** Empties the buffer and returns a copy of its contents, which may be transferred to another thread. */
  take(): Uint8Array<ArrayBuffer> {
    const taken = this.bytes.slice(0, this.length);
    this.clear();
    return taken;
  }

  /** Empties the buffer, and releases its memory if it is large. */
  clear(): void {
    this.length = 0;
    this.#source = NO_SOURCE;
    if (this.bytes.length > KEPT_BYTES_MAX) this.#shrink();
    else if (this.bytes.length > SMALL_BYTES_MAX && large.add(this).size > LARGE_COUNT_MAX) {
      const [oldest] = large;
      oldest!.#shrink();
    }
  }

  /** A buffer that is in use keeps its capacity until its next `take`. */
  #shrink(): void {
    large.delete(this);
    if (this.length === 0) this.#resize(CAPACITY_BYTES_MIN);
  }
}

/**
 * Whether a part of `input` is valid UTF-8.
 * @param bits the bitwise OR of the part's bytes, taken one or four at a time
 */
export function isValidText(input: DataView, start: number, end: number, bits: number): boolean {
  return (bits & HIGH_BITS) === 0 ||
    isUtf8(new Uint8Array(input.buffer, input.byteOffset + start, end - start));
}
