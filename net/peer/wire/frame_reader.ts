import { crc32 } from "../../../core/codec/crc32.ts";
import { assert } from "../../../core/base/assert.ts";
import { type Frame, FRAME_HEAD_BYTES, FRAME_REST_BYTES_MIN } from "./frame.ts";
import { WireError } from "./wire_error.ts";
import { pooledBytes } from "../../../core/base/collections/byte_pool.ts";

/** The size of each connection's read buffer, which lets one read receive many small frames. */
const CHUNK_BYTES = 64 * 1024;
/** If at least this many bytes of a frame have yet to arrive, they are read directly into the frame's buffer. */
const DIRECT_BYTES_MIN = 16 * 1024;
const NO_BODY = new Uint8Array(0);

/**
 * Splits an arbitrarily chunked byte stream into frames. The caller reads from its socket into `space()` and
 * then calls `received()`. Each byte is copied at most once, from the read buffer to its frame's buffer. Most
 * of a large frame is read into its buffer directly.
 *
 * The reader is unusable after a WireError, because the next frame boundary is unknown.
 */
export class FrameReader {
  readonly #frameBytesMax: number;
  readonly #chunk: Uint8Array<ArrayBuffer>;
  readonly #chunkView: DataView;
  /** The bytes of `#chunk` from `#start` up to `#end` (exclusive) have been received but not yet consumed. */
  #start = 0;
  #end = 0;
  /** The part of the current frame that follows its head. It is allocated once the length has been validated. */
  #rest: Uint8Array<ArrayBuffer> | undefined;
  #restFilled = 0;
  #restChecksum = 0;
  #direct = false;

  /** @param frameBytesMax the maximum value of the length field, checked before allocating */
  constructor(frameBytesMax: number) {
    this.#frameBytesMax = frameBytesMax;
    this.#chunk = new Uint8Array(Math.min(CHUNK_BYTES, frameBytesMax + FRAME_HEAD_BYTES));
    this.#chunkView = new DataView(this.#chunk.buffer);
  }

  /** Whether part of a frame has been received. */
  get isMidFrame(): boolean {
    return this.#rest !== undefined || this.#end > this.#start;
  }

  /** Returns the buffer for the next read. It is never empty. */
  space(): Uint8Array<ArrayBuffer> {
    if (this.#rest !== undefined && this.#rest.byteLength - this.#restFilled >= DIRECT_BYTES_MIN) {
      this.#direct = true;
      return this.#rest.subarray(this.#restFilled);
    }
    this.#direct = false;
    if (this.#start === this.#end) {
      this.#start = this.#end = 0;
      return this.#chunk;
    }
    if (this.#start > 0) {
      this.#chunk.copyWithin(0, this.#start, this.#end);
      this.#end -= this.#start;
      this.#start = 0;
    }
    return this.#chunk.subarray(this.#end);
  }

  /**
   * Consumes `count` bytes that the caller read into the start of the buffer most recently returned by
   * `space()`.
   * @returns the frames that are now complete
   * @throws WireError
   */
  received(count: number): Frame[] {
    if (this.#direct) this.#restFilled += count;
    else this.#end += count;
    assert(
      this.#end <= this.#chunk.byteLength,
      () => `Received ${count} bytes: more than there was space for`,
    );
    const frames: Frame[] = [];
    for (let frame = this.#next(); frame !== undefined; frame = this.#next()) frames.push(frame);
    return frames;
  }

  #next(): Frame | undefined {
    if (this.#rest === undefined && !this.#begin()) return undefined;
    const rest = this.#rest;
    assert(rest !== undefined, "A frame must be in progress");
    const count = Math.min(rest.byteLength - this.#restFilled, this.#end - this.#start);
    if (count > 0) {
      rest.set(this.#chunk.subarray(this.#start, this.#start + count), this.#restFilled);
      this.#restFilled += count;
      this.#start += count;
    }
    if (this.#restFilled < rest.byteLength) return undefined;
    this.#rest = undefined;
    return this.#finish(rest);
  }

  /** Consumes the head of the next frame. Returns false if only part of the head has arrived. */
  #begin(): boolean {
    if (this.#end - this.#start < FRAME_HEAD_BYTES) return false;
    const length = this.#chunkView.getUint32(this.#start, true);
    if (length > this.#frameBytesMax) {
      throw new WireError(`Cannot receive a frame of ${length} bytes: the limit is ${this.#frameBytesMax}`);
    }
    if (length < FRAME_REST_BYTES_MIN) {
      throw new WireError(
        `Cannot receive a frame of ${length} bytes: the minimum is ${FRAME_REST_BYTES_MIN}`,
      );
    }
    this.#restChecksum = this.#chunkView.getUint32(this.#start + 4, true);
    this.#start += FRAME_HEAD_BYTES;
    // A body may be cached for too long to share a buffer.
    const hasNoBody = this.#end - this.#start >= length &&
      this.#chunkView.getUint32(this.#start + 1, true) === length - FRAME_REST_BYTES_MIN;
    this.#rest = hasNoBody ? pooledBytes(length) : new Uint8Array(length);
    this.#restFilled = 0;
    return true;
  }

  #finish(rest: Uint8Array<ArrayBuffer>): Frame {
    const checksum = crc32(rest);
    if (checksum !== this.#restChecksum) {
      throw new WireError(
        `Cannot accept a frame of ${rest.byteLength} bytes: its checksum is ${checksum}, not ${this.#restChecksum}`,
      );
    }
    const controlBytes = (rest[1]! | rest[2]! << 8 | rest[3]! << 16 | rest[4]! << 24) >>> 0;
    const bodyOffset = FRAME_REST_BYTES_MIN + controlBytes;
    if (bodyOffset > rest.byteLength) {
      throw new WireError(
        `Cannot accept a frame: its control part of ${controlBytes} bytes is longer than the frame`,
      );
    }
    return {
      kind: rest[0]!,
      control: rest.subarray(FRAME_REST_BYTES_MIN, bodyOffset),
      body: bodyOffset === rest.length ? NO_BODY : rest.subarray(bodyOffset),
    };
  }
}

/**
 * Returns the complete frames in `bytes`, ignoring a partial one at the end. Used for tests and captured
 * streams.
 */
export function readFrames(bytes: Uint8Array, frameBytesMax: number, chunkBytes?: number): Frame[] {
  return feed(new FrameReader(frameBytesMax), bytes, chunkBytes);
}

/**
 * Feeds in-memory bytes to a reader as if they arrived in chunks from a socket.
 *
 * @returns the frames that are now complete
 * @throws WireError
 */
export function feed(
  reader: Pick<FrameReader, "space" | "received">,
  bytes: Uint8Array,
  chunkBytes = bytes.byteLength,
): Frame[] {
  const frames: Frame[] = [];
  for (let offset = 0; offset < bytes.byteLength;) {
    const space = reader.space();
    const count = Math.min(space.byteLength, chunkBytes, bytes.byteLength - offset);
    space.set(bytes.subarray(offset, offset + count));
    for (const frame of reader.received(count)) frames.push(frame);
    offset += count;
  }
  return frames;
}
