import { Buffer } from "node:buffer";
import { FLOAT, FLOAT_WORDS, HEAD_WORDS, Tag, TAG_BITS, TYPED_ARRAYS, WORD_BYTES } from "./pipe_format.ts";

/** Frames up to this size are copied into one buffer, so that they take a single write. */
const JOINED_BYTES_MAX = 64 * 1024;
/** The table holds at most 512 KiB. It starts over when it is full. */
const KNOWN_COUNT_MAX = 512;
const KNOWN_LENGTH_MAX = 512;
/** Limits the table's cost for a message with many distinct strings, such as imported rows. */
const NEW_PER_MESSAGE_MAX = 8;
/** The capacity that is kept between messages. It is enough for a full batch of queries. */
const KEPT_WORDS = 4096;

/** Encodes the messages for one direction of a pipe (`pipe_format.ts`). */
export class PipeEncoder {
  readonly #known = new Map<string, number>();
  #words = new Int32Array(KEPT_WORDS);
  #wordCount = 0;
  #newCount = 0;
  readonly #texts: string[] = [];
  readonly #parts: Uint8Array[] = [];

  /**
   * As in JSON, properties that are undefined or functions are omitted, and such array elements become null.
   * @returns the chunks to write, in order. All of them must reach the decoder.
   */
  encode(message: object): Uint8Array[] {
    try {
      this.#wordCount = HEAD_WORDS;
      this.#newCount = 0;
      this.#value(message);
      return this.#chunks();
    } catch (error) {
      // The decoder will never receive this message's new strings.
      this.#known.clear();
      throw error;
    } finally {
      this.#texts.length = this.#parts.length = 0;
      if (this.#words.length > KEPT_WORDS) this.#words = new Int32Array(KEPT_WORDS);
    }
  }

  #chunks(): Uint8Array[] {
    const words = this.#words;
    const texts = this.#texts.length === 0 ? undefined : Buffer.from(JSON.stringify(this.#texts));
    const rest = texts === undefined ? this.#parts : [texts, ...this.#parts];
    const wordBytes = this.#wordCount * WORD_BYTES;
    const total = rest.reduce((sum, { length }) => sum + length, wordBytes);
    words[0] = total - WORD_BYTES;
    words[1] = this.#wordCount - HEAD_WORDS;
    words[2] = texts?.length ?? 0;
    const isJoined = total <= JOINED_BYTES_MAX;
    const first = Buffer.allocUnsafe(isJoined ? total : wordBytes);
    first.set(new Uint8Array(words.buffer, 0, wordBytes));
    if (!isJoined) return [first, ...rest];
    let at = wordBytes;
    for (const part of rest) {
      first.set(part, at);
      at += part.length;
    }
    return [first];
  }

  #value(value: unknown): void {
    if (typeof value === "number") this.#number(value);
    else if (typeof value === "string") this.#element(value);
    else if (typeof value === "boolean") this.#tag(Tag.boolean, value ? 1 : 0);
    else if (typeof value === "bigint") this.#text(Tag.bigint, String(value));
    else if (typeof value !== "object" || value === null) this.#tag(Tag.null);
    else if (Array.isArray(value)) {
      this.#tag(Tag.array, value.length);
      for (let at = 0; at < value.length; at++) this.#value(value[at]);
    } else if (ArrayBuffer.isView(value)) this.#typedArray(value);
    else this.#object(value as Record<string, unknown>);
  }

  #number(value: number): void {
    if (Object.is(value << TAG_BITS >> TAG_BITS, value)) return this.#tag(Tag.integer, value);
    FLOAT[0] = value;
    this.#tag(Tag.float);
    this.#word(FLOAT_WORDS[0]!);
    this.#word(FLOAT_WORDS[1]!);
  }

  #typedArray(array: ArrayBufferView): void {
    this.#tag(Tag.typedArray, Math.max(0, TYPED_ARRAYS.findIndex((type) => array instanceof type)));
    this.#word(array.byteLength);
    this.#parts.push(new Uint8Array(array.buffer, array.byteOffset, array.byteLength));
  }

  #object(object: Record<string, unknown>): void {
    const start = this.#wordCount;
    this.#tag(Tag.object);
    let count = 0;
    for (const name in object) {
      const value = object[name];
      if (value === undefined || typeof value === "function") continue;
      count++;
      this.#string(name);
      if (typeof value === "string") this.#string(value);
      else this.#value(value);
    }
    this.#words[start]! |= count << TAG_BITS;
  }

  /** After several unknown strings, array elements are probably data, and are not worth a lookup. */
  #element(text: string): void {
    if (this.#newCount < NEW_PER_MESSAGE_MAX) this.#string(text);
    else this.#text(Tag.text, text);
  }

  #string(text: string): void {
    if (text.length > KNOWN_LENGTH_MAX) return this.#text(Tag.text, text);
    const known = this.#known;
    const index = known.get(text);
    if (index !== undefined) return this.#tag(Tag.knownText, index);
    if (this.#newCount === NEW_PER_MESSAGE_MAX) return this.#text(Tag.text, text);
    this.#newCount++;
    if (known.size === KNOWN_COUNT_MAX) known.clear();
    this.#text(Tag.newText, text, known.size);
    // Store a copy, because a substring keeps its whole source in memory.
    known.set(JSON.parse(JSON.stringify(text)), known.size);
  }

  #text(tag: number, text: string, number = 0): void {
    this.#tag(tag, number);
    this.#texts.push(text);
  }

  #tag(tag: number, number = 0): void {
    this.#word(number << TAG_BITS | tag);
  }

  #word(word: number): void {
    if (this.#wordCount === this.#words.length) {
      const grown = new Int32Array(2 * this.#wordCount);
      grown.set(this.#words);
      this.#words = grown;
    }
    this.#words[this.#wordCount++] = word;
  }
}
