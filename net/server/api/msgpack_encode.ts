const utf8 = new TextEncoder();

/** Returns the header for a map with `count` keys. `count` must be less than 65,536. */
export function msgpackMapHeader(count: number): Uint8Array {
  return count < 16 ? Uint8Array.of(0x80 | count) : Uint8Array.of(0xde, count >> 8, count & 0xff);
}

/** Encodes an object's keys and values without the map header, omitting undefined values. */
export function msgpackFields(fields: object): Uint8Array {
  const writer = new MsgpackWriter();
  for (const [key, value] of Object.entries(fields)) {
    if (value === undefined) continue;
    writer.write(key);
    writer.write(value);
  }
  return writer.finish();
}

/** Counts the keys that `msgpackFields` writes. */
export function countFields(fields: object): number {
  let count = 0;
  for (const value of Object.values(fields)) if (value !== undefined) count++;
  return count;
}

/**
 * Encodes null, booleans, numbers, bigints, strings, bytes, and arrays and plain objects of these. Safe
 * integers use their shortest form and other numbers use float64. Undefined fields are omitted. A bigint
 * beyond 64 bits is written as `{ int64: "…" }`, as in tagged JSON. Throws TypeError for any other type.
 */
export function encodeMsgpack(value: unknown): Uint8Array {
  const writer = new MsgpackWriter();
  writer.write(value);
  return writer.finish();
}

class MsgpackWriter {
  #bytes = new Uint8Array(256);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;

  finish(): Uint8Array {
    return this.#bytes.subarray(0, this.#length);
  }

  write(value: unknown): void {
    if (value === null) this.#byte(0xc0);
    else if (typeof value === "boolean") this.#byte(value ? 0xc3 : 0xc2);
    else if (typeof value === "number") this.#number(value);
    else if (typeof value === "bigint") this.#bigint(value);
    else if (typeof value === "string") this.#string(value);
    else if (value instanceof Uint8Array) this.#binary(value);
    else if (Array.isArray(value)) {
      this.#header(value.length, 0x90, 16, 0xdc);
      for (const item of value) this.write(item);
    } else {
      if (typeof value !== "object") throw new TypeError(`Cannot write a ${typeof value} as msgpack`);
      this.#header(countFields(value), 0x80, 16, 0xde);
      for (const [key, field] of Object.entries(value)) {
        if (field === undefined) continue;
        this.write(key);
        this.write(field);
      }
    }
  }

  #number(value: number): void {
    if (!Number.isSafeInteger(value) || Object.is(value, -0)) {
      this.#typed(0xcb, 8, (at) => this.#view.setFloat64(at, value));
    } else if (value >= 0) this.#unsigned(value);
    else if (value >= -0x20) this.#byte(value & 0xff);
    else if (value >= -0x80) this.#typed(0xd0, 1, (at) => this.#view.setInt8(at, value));
    else if (value >= -0x8000) this.#typed(0xd1, 2, (at) => this.#view.setInt16(at, value));
    else if (value >= -0x80000000) this.#typed(0xd2, 4, (at) => this.#view.setInt32(at, value));
    else this.#typed(0xd3, 8, (at) => this.#view.setBigInt64(at, BigInt(value)));
  }

  #unsigned(value: number): void {
    if (value < 0x80) this.#byte(value);
    else if (value < 0x100) this.#typed(0xcc, 1, (at) => this.#view.setUint8(at, value));
    else if (value < 0x10000) this.#typed(0xcd, 2, (at) => this.#view.setUint16(at, value));
    else if (value < 0x100000000) this.#typed(0xce, 4, (at) => this.#view.setUint32(at, value));
    else this.#typed(0xcf, 8, (at) => this.#view.setBigUint64(at, BigInt(value)));
  }

  #bigint(value: bigint): void {
    if (value < -(2n ** 63n) || value >= 2n ** 64n) this.write({ int64: String(value) });
    else if (value < 0n) this.#typed(0xd3, 8, (at) => this.#view.setBigInt64(at, value));
    else this.#typed(0xcf, 8, (at) => this.#view.setBigUint64(at, value));
  }

  #string(value: string): void {
    const text = utf8.encode(value);
    if (text.length < 32) this.#byte(0xa0 | text.length);
    else this.#length8(text.length, 0xd9);
    this.#append(text);
  }

  #binary(value: Uint8Array): void {
    this.#length8(value.length, 0xc4);
    this.#append(value);
  }

  /**
   * Writes a type byte and a length. The type is `base` for a 1-byte length, `base + 1` for 2 bytes, and
   * `base + 2` for 4 bytes.
   */
  #length8(length: number, base: number): void {
    if (length < 0x100) this.#typed(base, 1, (at) => this.#view.setUint8(at, length));
    else if (length < 0x10000) this.#typed(base + 1, 2, (at) => this.#view.setUint16(at, length));
    else this.#typed(base + 2, 4, (at) => this.#view.setUint32(at, length));
  }

  #header(count: number, fixed: number, fixedMax: number, base: number): void {
    if (count < fixedMax) this.#byte(fixed | count);
    else if (count < 0x10000) this.#typed(base, 2, (at) => this.#view.setUint16(at, count));
    else this.#typed(base + 1, 4, (at) => this.#view.setUint32(at, count));
  }

  #typed(type: number, width: number, set: (at: number) => void): void {
    this.#byte(type);
    set(this.#reserve(width));
  }

  #append(bytes: Uint8Array): void {
    const at = this.#reserve(bytes.length);
    this.#bytes.set(bytes, at);
  }

  #byte(value: number): void {
    const at = this.#reserve(1);
    this.#bytes[at] = value;
  }

  /**
   * Reserves `count` bytes and returns their position. This may replace the buffer and its view, so access
   * those fields only after the call.
   */
  #reserve(count: number): number {
    const at = this.#length;
    if (at + count > this.#bytes.length) {
      const grown = new Uint8Array(Math.max(this.#bytes.length * 2, at + count));
      grown.set(this.#bytes.subarray(0, at));
      this.#bytes = grown;
      this.#view = new DataView(grown.buffer);
    }
    this.#length = at + count;
    return at;
  }
}
