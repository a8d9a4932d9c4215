const CAPACITY_BYTES_MIN = 256;
/** The largest buffer that is kept for the next response. */
const KEPT_BYTES_MAX = 1024 * 1024;
/** Every open session may keep a buffer of this size. */
const SMALL_BYTES_MAX = 4 * 1024;
/** The number of larger buffers that a thread keeps, because thousands of sessions may be open. */
const LARGE_COUNT_MAX = 8;

/** The buffers that kept more than `SMALL_BYTES_MAX` after a response, oldest first. */
const large = new Set<OutputBuffer>();

/** A growable buffer for building a response. It is reused, so a small response needs only one allocation. */
export class OutputBuffer {
  bytes: Uint8Array<ArrayBuffer> = new Uint8Array(CAPACITY_BYTES_MIN);
  length = 0;

  /** Ensures capacity for `count` more bytes. This may replace the `bytes` array. */
  reserve(count: number): void {
    const needed = this.length + count;
    if (needed <= this.bytes.length) return;
    const grown = new Uint8Array(Math.max(needed, this.bytes.length * 2));
    grown.set(this.bytes.subarray(0, this.length));
    this.bytes = grown;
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
    if (this.bytes.length > KEPT_BYTES_MAX) this.#shrink();
    else if (this.bytes.length > SMALL_BYTES_MAX && large.add(this).size > LARGE_COUNT_MAX) {
      const [oldest] = large;
      oldest!.#shrink();
    }
  }

  /** A buffer that is in use keeps its capacity until its next `take`. */
  #shrink(): void {
    large.delete(this);
    if (this.length === 0) this.bytes = new Uint8Array(CAPACITY_BYTES_MIN);
  }
}
