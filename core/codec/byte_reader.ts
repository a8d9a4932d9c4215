const TEXT = new TextDecoder("utf-8", { fatal: true });

/** Thrown when the input does not have the expected layout. The message names the field. */
export class ByteReadError extends Error {
  override name = "ByteReadError";
}

/**
 * Reads little-endian fields sequentially. Each method takes a field name, which appears in the ByteReadError
 * if the input is malformed. Lengths are checked against the remaining input before anything is allocated.
 */
export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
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

  u16(field: string): number {
    return this.#view.getUint16(this.#advance(2, field), true);
  }

  u32(field: string): number {
    return this.#view.getUint32(this.#advance(4, field), true);
  }

  /** Reads an unsigned 64-bit integer, and throws if it is not a safe integer. */
  u64(field: string): number {
    const offset = this.#advance(8, field);
    const value = this.#view.getUint32(offset + 4, true) * 0x1_0000_0000 + this.#view.getUint32(offset, true);
    if (!Number.isSafeInteger(value)) throw new ByteReadError(`Cannot read ${field}: it is above 2^53`);
    return value;
  }

  i64(field: string): bigint {
    return this.#view.getBigInt64(this.#advance(8, field), true);
  }

  f64(field: string): number {
    return this.#view.getFloat64(this.#advance(8, field), true);
  }

  /** Returns the next `length` bytes without copying them. */
  bytes(length: number, field: string): Uint8Array {
    const offset = this.#advance(length, field);
    return this.#bytes.subarray(offset, offset + length);
  }

  /** Reads a u32 length and then that many bytes, without copying them. */
  bytesWithLength(lengthMax: number, field: string): Uint8Array {
    const length = this.u32(field);
    if (length > lengthMax) {
      throw new ByteReadError(`Cannot read ${field}: its length ${length} is above the limit ${lengthMax}`);
    }
    return this.bytes(length, field);
  }

  /** Reads a u32 byte length and then a UTF-8 string. */
  text(bytesMax: number, field: string): string {
    const bytes = this.bytesWithLength(bytesMax, field);
    try {
      return TEXT.decode(bytes);
    } catch {
      throw new ByteReadError(`Cannot read ${field}: it is not UTF-8`);
    }
  }

  /** Throws if any input remains, since trailing bytes indicate an unknown format. */
  end(what: string): void {
    if (this.remaining !== 0) {
      throw new ByteReadError(`Cannot read ${what}: ${this.remaining} bytes are left after its last field`);
    }
  }

  #advance(count: number, field: string): number {
    const offset = this.#offset;
    if (count > this.remaining) {
      throw new ByteReadError(
        `Cannot read ${field} at offset ${offset}: it takes ${count} bytes, ${this.remaining} are left`,
      );
    }
    this.#offset = offset + count;
    return offset;
  }
}
