import { MysqlFailure } from "../failure.ts";

const UTF8 = new TextDecoder("utf-8", { ignoreBOM: true });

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
