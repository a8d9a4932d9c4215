import { assert } from "../../../../core/base/assert.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { MessageReader } from "../../../common/tcp/message_stream.ts";
import { type Frame, FRAME_HEAD_BYTES, FrameError } from "./frame.ts";

/** The maximum memory to allocate for a body before its bytes arrive, regardless of the length in the header. */
const UNSENT_BYTES_MAX = 64 * 1024;

/** Up to this size, a byte loop is faster than creating a view and copying it. */
const SHORT_BYTES = 64;

const NOTHING = new Uint8Array(0);

interface Head {
  readonly type: number;
  readonly schema: number;
  readonly bodyBytes: number;
}

/**
 * Splits a byte stream into frames. After each `push()`, the caller must call `takeWord()` or `next()` until
 * the result is undefined. The pushed chunk must stay unchanged until then.
 *
 * Memory use is limited to 64 KiB or twice the bytes received for the current frame, whichever is larger. The
 * reader is unusable after a FrameError, because the next frame boundary is unknown.
 */
export class FrameReader implements MessageReader<Frame> {
  readonly #bodyBytesMax: number;
  #chunk: Uint8Array = NOTHING;
  #chunkEnd = 0;
  /** Number of bytes consumed from the chunk. */
  #taken = 0;
  /** Accumulates a frame header or the handshake word, either of which may span chunks. */
  readonly #word = new Uint8Array(FRAME_HEAD_BYTES);
  readonly #wordView = new DataView(this.#word.buffer);
  #wordFilled = 0;
  #head: Head | undefined;
  #body: Uint8Array = NOTHING;
  #bodyFilled = 0;

  /** @param bodyBytesMax maximum body size, checked before any allocation */
  constructor(bodyBytesMax: number = LIMITS.dqliteFrameBytesMax) {
    this.#bodyBytesMax = bodyBytesMax;
  }

  /** Whether the reader holds part of a frame. */
  get isMidMessage(): boolean {
    return this.#wordFilled > 0 || this.#head !== undefined || this.#taken < this.#chunkEnd;
  }

  /** Supplies the next chunk, up to `end`. The previous chunk must be fully consumed. */
  push(chunk: Uint8Array, end = chunk.byteLength): void {
    assert(
      this.#taken === this.#chunkEnd,
      () => `${this.#chunkEnd - this.#taken} bytes of the previous chunk were not consumed`,
    );
    this.#chunk = chunk;
    this.#chunkEnd = end;
    this.#taken = 0;
  }

  /**
   * Returns the next word, such as the handshake that precedes the first frame, or undefined if it is
   * incomplete.
   */
  takeWord(): DataView | undefined {
    assert(this.#head === undefined, "A word can be taken only between frames");
    this.#wordFilled += this.#moveInto(this.#word, this.#wordFilled, FRAME_HEAD_BYTES);
    if (this.#wordFilled < FRAME_HEAD_BYTES) return undefined;
    this.#wordFilled = 0;
    return this.#wordView;
  }

  /**
   * @returns the next complete frame, if any; its body does not share memory with the chunk
   * @throws FrameError
   */
  next(): Frame | undefined {
    if (this.#head === undefined) {
      const word = this.takeWord();
      if (word === undefined) return undefined;
      this.#head = this.#decodeHead(word);
      this.#body = new Uint8Array(Math.min(this.#head.bodyBytes, UNSENT_BYTES_MAX));
      this.#bodyFilled = 0;
    }
    const { type, schema, bodyBytes } = this.#head;
    while (this.#bodyFilled < bodyBytes && this.#taken < this.#chunkEnd) {
      if (this.#bodyFilled === this.#body.byteLength) this.#growBody(bodyBytes);
      this.#bodyFilled += this.#moveInto(this.#body, this.#bodyFilled, this.#body.byteLength);
    }
    if (this.#bodyFilled < bodyBytes) return undefined;
    const body = this.#body;
    this.#head = undefined;
    this.#body = NOTHING;
    return { type, schema, body };
  }

  #decodeHead(word: DataView): Head {
    const bodyBytes = word.getUint32(0, true) * 8;
    if (bodyBytes === 0) throw new FrameError("Cannot receive a frame without a body");
    if (bodyBytes > this.#bodyBytesMax) {
      const text = `Cannot receive a frame of ${bodyBytes} bytes: the limit is ${this.#bodyBytesMax}`;
      throw new FrameError(text);
    }
    return { type: word.getUint8(4), schema: word.getUint8(5), bodyBytes };
  }

  #growBody(bodyBytes: number): void {
    const grown = new Uint8Array(Math.min(bodyBytes, this.#body.byteLength * 2));
    grown.set(this.#body);
    this.#body = grown;
  }

  /** Copies from the chunk into `target` between `offset` and `end`, and returns the number of bytes copied. */
  #moveInto(target: Uint8Array, offset: number, end: number): number {
    const count = Math.min(end - offset, this.#chunkEnd - this.#taken);
    const from = this.#taken;
    if (count > SHORT_BYTES) target.set(this.#chunk.subarray(from, from + count), offset);
    else for (let at = 0; at < count; at++) target[offset + at] = this.#chunk[from + at]!;
    this.#taken += count;
    return count;
  }
}
