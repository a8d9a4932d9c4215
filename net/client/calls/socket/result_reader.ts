/** Decodes the MessagePack of a query's result. Only Node.js has call sockets, so `Buffer` exists. */
import type { SqlValue } from "../../values/row_types.ts";

interface NodeBuffer extends Uint8Array {
  toString(encoding?: "latin1" | "utf8", start?: number, end?: number): string;
}

declare const Buffer: { from(buffer: ArrayBufferLike, offset: number, length: number): NodeBuffer };

/** Its methods throw if the input is invalid. */
export class ResultReader {
  /** The position of the next value. */
  at = 0;
  readonly #bytes: NodeBuffer;
  readonly #view: DataView;
  readonly #asBigint: boolean;

  constructor({ buffer, byteOffset, length }: Uint8Array, asBigint: boolean) {
    this.#bytes = Buffer.from(buffer, byteOffset, length);
    this.#view = new DataView(buffer, byteOffset, length);
    this.#asBigint = asBigint;
  }

  /** Returns a part of the input, with one character for each byte. */
  latin1(start: number, end: number): string {
    return this.#bytes.toString("latin1", start, end);
  }

  /** Reads a key, and the head of its array. */
  field(name: string): number {
    if (this.value() !== name) throw new Error(`Expected the field ${name}`);
    return this.arrayLength();
  }

  arrayLength(): number {
    const tag = this.#size(0);
    if (tag >> 4 !== 0x9 && tag !== 0xdc && tag !== 0xdd) throw new Error("Expected an array");
    const length = tag < 0xdc ? tag & 0x0f : this.#size(tag - 0xdb);
    if (length > this.#bytes.length) throw new Error("An array is too long");
    return length;
  }

  /** @param values an array to reuse */
  values(count: number, values: SqlValue[] = new Array(count)): SqlValue[] {
    for (let at = 0; at < count; at++) values[at] = this.value();
    return values;
  }

  value(): SqlValue {
    const view = this.#view;
    const tag = view.getUint8(this.at++);
    if (tag >> 5 === 0b101) return this.#text(tag & 0x1f);
    if (tag >= 0xd9 && tag <= 0xdb) return this.#text(this.#size(tag - 0xd9));
    if (tag === 0xc0) return null;
    if (tag === 0xcb) return view.getFloat64(this.#skip(8));
    if (tag >= 0xc4 && tag <= 0xc6) {
      const start = this.#skip(this.#size(tag - 0xc4));
      return new Uint8Array(this.#bytes.subarray(start, this.at));
    }
    const integer = this.#integer(tag);
    return this.#asBigint ? BigInt(integer) : integer;
  }

  #integer(tag: number): number | bigint {
    const view = this.#view;
    if (tag < 0x80) return tag;
    if (tag >= 0xe0) return tag - 0x100;
    if (tag >= 0xcc && tag <= 0xce) return this.#size(tag - 0xcc);
    if (tag === 0xd0) return view.getInt8(this.#skip(1));
    if (tag === 0xd1) return view.getInt16(this.#skip(2));
    if (tag === 0xd2) return view.getInt32(this.#skip(4));
    if (tag !== 0xd3) throw new Error(`Unknown tag ${tag}`);
    const at = this.#skip(8);
    const value = view.getInt32(at) * 2 ** 32 + view.getUint32(at + 4);
    return Number.isSafeInteger(value) ? value : view.getBigInt64(at);
  }

  /** Reads an unsigned integer of `2 ** power` bytes. */
  #size(power: number): number {
    const view = this.#view;
    const { at } = this;
    this.at += 1 << power;
    return power === 0 ? view.getUint8(at) : power === 1 ? view.getUint16(at) : view.getUint32(at);
  }

  /** Returns the position of the skipped bytes. */
  #skip(count: number): number {
    if ((this.at += count) > this.#bytes.length) throw new Error("A value is incomplete");
    return this.at - count;
  }

  /** Slices of one long string would be faster for short texts, but each would keep that string in memory. */
  #text(length: number): string {
    const start = this.#skip(length);
    return this.#bytes.toString("utf8", start, start + length);
  }
}
