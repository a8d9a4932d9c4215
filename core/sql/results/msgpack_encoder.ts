import { wellFormed } from "./utf8.ts";
import { OutputBuffer } from "./output_buffer.ts";
import type { ValueEncoder } from "./value_encoder.ts";

/** The longest string whose length fits in its tag byte. */
const FIX_TEXT_LENGTH_MAX = 31;
const TWO_POWER_32 = 0x1_0000_0000;
const TEXT = new TextEncoder();

/**
 * Encodes msgpack (https://github.com/msgpack/msgpack/blob/master/spec.md): INTEGER as the shortest int, REAL
 * as float 64, text as str, and blobs as bin.
 */
export class MsgpackEncoder implements ValueEncoder {
  readonly #out = new OutputBuffer();

  get length(): number {
    return this.#out.length;
  }

  separator(): void {}

  beginMap(count: number): void {
    this.#head(count, 0x80, 15, 0, 0xde);
  }

  endMap(): void {}

  key(name: string): void {
    this.string(name);
  }

  encodeKey(name: string): Uint8Array {
    const writer = new MsgpackEncoder();
    writer.string(name);
    return writer.take();
  }

  raw(bytes: Uint8Array): void {
    this.#out.append(bytes);
  }

  beginArray(count: number): void {
    this.#head(count, 0x90, 15, 0, 0xdc);
  }

  endArray(): void {}

  beginOpenArray(): number {
    const mark = this.#out.length;
    this.#tagged32(0xdd, 0);
    return mark;
  }

  endOpenArray(mark: number, count: number): void {
    this.#out.view.setUint32(mark + 1, count);
  }

  null(): void {
    this.#out.byte(0xc0);
  }

  boolean(value: boolean): void {
    this.#out.byte(value ? 0xc3 : 0xc2);
  }

  /** Writes a uint 64. In contrast, `integer` writes every 64-bit value as an int 64. */
  uint64(value: bigint): void {
    const at = this.#tag(0xcf, 8);
    this.#out.view.setBigUint64(at, value);
  }

  integer(value: number | bigint): void {
    if (typeof value === "bigint") {
      const at = this.#tag(0xd3, 8);
      this.#out.view.setBigInt64(at, value);
    } else if (value >= 0) this.#unsigned(value);
    else this.#negative(value);
  }

  #unsigned(value: number): void {
    if (value < 0x80) this.#out.byte(value);
    else if (value <= 0xff) this.#tagged8(0xcc, value);
    else if (value <= 0xffff) this.#tagged16(0xcd, value);
    else if (value < TWO_POWER_32) this.#tagged32(0xce, value);
    else this.#int64(value);
  }

  #negative(value: number): void {
    if (value >= -32) this.#out.byte(value & 0xff);
    else if (value >= -0x80) this.#tagged8(0xd0, value & 0xff);
    else if (value >= -0x8000) this.#tagged16(0xd1, value & 0xffff);
    else if (value >= -0x8000_0000) this.#tagged32(0xd2, value >>> 0);
    else this.#int64(value);
  }

  #int64(value: number): void {
    const at = this.#tag(0xd3, 8);
    this.#out.view.setInt32(at, Math.floor(value / TWO_POWER_32));
    this.#out.view.setUint32(at + 4, value >>> 0);
  }

  real(value: number): void {
    const at = this.#tag(0xcb, 8);
    this.#out.view.setFloat64(at, value);
  }

  text(utf8: Uint8Array): void {
    const text = wellFormed(utf8);
    this.#head(text.length, 0xa0, FIX_TEXT_LENGTH_MAX, 0xd9, 0xda);
    this.#out.append(text);
  }

  textAt(source: Uint8Array, start: number, end: number): void {
    const out = this.#out;
    const mark = out.length;
    this.#head(end - start, 0xa0, FIX_TEXT_LENGTH_MAX, 0xd9, 0xda);
    if (out.tryUtf8(source, start, end)) return;
    out.length = mark;
    this.text(source.subarray(start, end));
  }

  string(value: string): void {
    if (value.length <= FIX_TEXT_LENGTH_MAX) {
      const start = this.#out.length;
      this.#out.byte(0xa0 | value.length);
      if (this.#out.tryAscii(value)) return;
      this.#out.length = start;
    }
    const bytes = TEXT.encode(value);
    this.#head(bytes.length, 0xa0, FIX_TEXT_LENGTH_MAX, 0xd9, 0xda);
    this.#out.append(bytes);
  }

  blob(bytes: Uint8Array): void {
    this.#head(bytes.length, 0, -1, 0xc4, 0xc5);
    this.#out.append(bytes);
  }

  /**
   * Writes a tag and a length. A small length fits in the tag itself, and a larger length follows in one, two
   * or four bytes. Pass 0 as `tag8` if the type has no one-byte form.
   */
  #head(count: number, fixTag: number, fixMax: number, tag8: number, tag16: number): void {
    if (count <= fixMax) this.#out.byte(fixTag | count);
    else if (tag8 !== 0 && count <= 0xff) this.#tagged8(tag8, count);
    else if (count <= 0xffff) this.#tagged16(tag16, count);
    else this.#tagged32(tag16 + 1, count);
  }

  /** Writes a tag, and returns the position of the `count` bytes that follow it. */
  #tag(tag: number, count: number): number {
    const out = this.#out;
    out.reserve(1 + count);
    const at = out.length;
    out.bytes[at] = tag;
    out.length = at + 1 + count;
    return at + 1;
  }

  #tagged8(tag: number, value: number): void {
    const at = this.#tag(tag, 1);
    this.#out.bytes[at] = value;
  }

  #tagged16(tag: number, value: number): void {
    const at = this.#tag(tag, 2);
    this.#out.view.setUint16(at, value);
  }

  #tagged32(tag: number, value: number): void {
    const at = this.#tag(tag, 4);
    this.#out.view.setUint32(at, value);
  }

  moveTailTo(position: number, middle: number): void {
    this.#out.moveTailTo(position, middle);
  }

  /** Returns the output without copying it. The result is valid only until the encoder is used again. */
  view(): Uint8Array {
    return this.#out.bytes.subarray(0, this.#out.length);
  }

  take(): Uint8Array {
    return this.#out.take();
  }

  clear(): void {
    this.#out.length = 0;
  }
}
