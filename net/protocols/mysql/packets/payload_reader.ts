import { MysqlFailure } from "../failure.ts";

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });
/** A double holds this many digits exactly, so one division gives the nearest double to such a decimal. */
const EXACT_DIGITS_MAX = 15;
const [ZERO, POINT, MINUS] = [0x30, 0x2e, 0x2d];

/** Reads the fields of one payload. Reading past the end throws. */
export class PayloadReader {
  readonly #bytes: Uint8Array;
  #position = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get left(): number {
    return this.#bytes.length - this.#position;
  }

  u8(): number {
    return this.#bytes[this.#advance(1)]!;
  }

  u16(): number {
    return this.u8() + this.u8() * 0x100;
  }

  u32(): number {
    return this.u16() + this.u16() * 0x1_0000;
  }

  /** Consumes the next `count` bytes and returns a DataView of them. */
  view(count: number): DataView {
    const from = this.#advance(count);
    return new DataView(this.#bytes.buffer, this.#bytes.byteOffset + from, count);
  }

  bytes(count: number): Uint8Array {
    const from = this.#advance(count);
    return this.#bytes.subarray(from, from + count);
  }

  rest(): Uint8Array {
    return this.bytes(this.left);
  }

  /** See `PacketWriter.count`. */
  count(): number {
    const first = this.u8();
    if (first < 0xfb) return first;
    if (first === 0xfc) return this.u16();
    if (first === 0xfd) return this.u16() + this.u8() * 0x1_0000;
    if (first === 0xfe) return this.u32() + this.u32() * 2 ** 32;
    throw malformed();
  }

  counted(): Uint8Array {
    return this.bytes(this.count());
  }

  /** Reads a length-encoded string as a number. */
  number(): number {
    return this.#shortDecimal() ?? Number(UTF8.decode(this.counted()));
  }

  /** Reads a length-encoded string as an integer. A long one is returned as a bigint. */
  integer(): number | bigint {
    return this.#shortDecimal() ?? BigInt(UTF8.decode(this.counted()));
  }

  /** Parses a short decimal in place, because decoding it takes much longer. Consumes nothing if it is not one. */
  #shortDecimal(): number | undefined {
    const bytes = this.#bytes;
    const length = bytes[this.#position]!;
    if (!(length <= EXACT_DIGITS_MAX)) return undefined;
    const start = this.#position + 1;
    const isNegative = length > 0 && bytes[start] === MINUS;
    let digits = 0;
    let divisor = 0;
    for (let at = isNegative ? start + 1 : start; at < start + length; at += 1) {
      const digit = bytes[at]! - ZERO;
      if (digit >= 0 && digit <= 9) {
        digits = digits * 10 + digit;
        divisor *= 10;
      } else if (bytes[at] === POINT && divisor === 0) divisor = 1;
      else return undefined;
    }
    this.#position = start + length;
    return (isNegative ? -digits : digits) / (divisor || 1);
  }

  /** Reads a NUL-terminated string. */
  text(): string {
    const end = this.#bytes.indexOf(0, this.#position);
    if (end < 0) throw malformed();
    const bytes = this.bytes(end - this.#position);
    this.#position += 1;
    return UTF8.decode(bytes);
  }

  skip(count: number): void {
    this.#advance(count);
  }

  back(count: number): void {
    this.#position -= count;
  }

  #advance(count: number): number {
    const from = this.#position;
    if (!(count <= this.left)) throw malformed();
    this.#position = from + count;
    return from;
  }
}

function malformed(): MysqlFailure {
  return new MysqlFailure(1835, "HY000", "Malformed communication packet");
}
