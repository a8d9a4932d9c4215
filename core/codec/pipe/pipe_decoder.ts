import { FLOAT, FLOAT_WORDS, HEAD_WORDS, Tag, TAG_BITS, TYPED_ARRAYS, WORD_BYTES } from "./pipe_format.ts";

const TAG_MASK = (1 << TAG_BITS) - 1;
const UTF8 = new TextDecoder();

/**
 * Decodes the output of one `PipeEncoder` from chunks of any size. Each frame gets its own buffer, so keeping one
 * message does not keep other messages in memory.
 */
export class PipeDecoder<M> {
  readonly #onMessage: (message: M) => void;
  readonly #known: string[] = [];
  readonly #length = new Uint32Array(1);
  readonly #lengthBytes = new Uint8Array(this.#length.buffer);
  #lengthCount = 0;
  #frame: Uint8Array<ArrayBuffer> | undefined;
  #frameCount = 0;

  constructor(onMessage: (message: M) => void) {
    this.#onMessage = onMessage;
  }

  push(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      if (this.#frame === undefined) {
        this.#lengthBytes[this.#lengthCount++] = bytes[at++]!;
        if (this.#lengthCount < WORD_BYTES) continue;
        this.#frame = new Uint8Array(new ArrayBuffer(this.#length[0]!));
        this.#lengthCount = this.#frameCount = 0;
      }
      const frame = this.#frame;
      const count = Math.min(bytes.length - at, frame.length - this.#frameCount);
      frame.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, count), this.#frameCount);
      this.#frameCount += count;
      at += count;
      if (this.#frameCount < frame.length) continue;
      this.#frame = undefined;
      this.#onMessage(new FrameValues(frame.buffer, this.#known).next() as M);
    }
  }
}

/** Reads the values of one frame. */
class FrameValues {
  readonly #frame: ArrayBuffer;
  readonly #known: string[];
  readonly #words: Int32Array;
  readonly #texts: readonly string[];
  #wordAt = HEAD_WORDS - 1;
  #textAt = 0;
  #partAt: number;

  /** @param frame a frame without its first number */
  constructor(frame: ArrayBuffer, known: string[]) {
    this.#frame = frame;
    this.#known = known;
    const words = this.#words = new Int32Array(frame, 0, Math.floor(frame.byteLength / WORD_BYTES));
    const textStart = (this.#wordAt + words[0]!) * WORD_BYTES;
    const textBytes = words[1]!;
    this.#texts = textBytes === 0 ? [] : JSON.parse(UTF8.decode(new Uint8Array(frame, textStart, textBytes)));
    this.#partAt = textStart + textBytes;
  }

  next(): unknown {
    const word = this.#word();
    const number = word >> TAG_BITS;
    switch (word & TAG_MASK) {
      case Tag.null:
        return null;
      case Tag.boolean:
        return number === 1;
      case Tag.integer:
        return number;
      case Tag.float:
        FLOAT_WORDS[0] = this.#word();
        FLOAT_WORDS[1] = this.#word();
        return FLOAT[0];
      case Tag.bigint:
        return BigInt(this.#text());
      case Tag.text:
        return this.#text();
      case Tag.newText:
        return this.#known[number] = this.#text();
      case Tag.knownText:
        return this.#known[number];
      case Tag.array:
        return this.#array(number);
      case Tag.object:
        return this.#object(number);
      case Tag.typedArray:
        return this.#typedArray(number);
      default:
        throw new Error(`Cannot decode a message from another process: unknown tag ${word & TAG_MASK}`);
    }
  }

  #array(length: number): unknown[] {
    // An array that grows would keep spare slots, and a batch has one array of parameters for each statement.
    const array = new Array<unknown>(length);
    for (let at = 0; at < length; at++) array[at] = this.next();
    return array;
  }

  #object(count: number): object {
    let object: Record<string, unknown> = {};
    for (let left = count; left > 0; left--) {
      const name = this.next() as string;
      // Assigning to `__proto__` would not create a property.
      if (name === "__proto__") object = { ...object, [name]: this.next() };
      else object[name] = this.next();
    }
    return object;
  }

  #typedArray(type: number): ArrayBufferView {
    const start = this.#partAt;
    const length = this.#word() >>> 0;
    this.#partAt += length;
    if (type === 0) return new Uint8Array(this.#frame, start, length);
    // Copy the bytes, because a typed array with multi-byte elements must be aligned in its buffer.
    return new TYPED_ARRAYS[type]!(this.#frame.slice(start, start + length));
  }

  #word(): number {
    return this.#words[this.#wordAt++]!;
  }

  #text(): string {
    return this.#texts[this.#textAt++]!;
  }
}
