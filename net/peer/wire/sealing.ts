/**
 * What goes over an opened connection between members with a cluster secret: their frames, cut into pieces that nobody
 * else can read, change, leave out, repeat or put in another order.
 */
import { createCipheriv, createDecipheriv } from "node:crypto";
import { encodeControl } from "./control.ts";
import { encodeFrame, type Frame, frameBytes, FrameKind } from "./frame.ts";
import { feed, FrameReader } from "./frame_reader.ts";
import { WireError } from "./wire_error.ts";

/** Deno computes AES without the processor's instructions for it: this cipher is six times faster there. */
const CIPHER = "chacha20-poly1305";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** Sealing one piece takes 0.1 ms, and that is how long the main thread is held at once. */
export const SEALED_CHUNK_BYTES_MAX = 64 * 1024;
const NO_FIELDS = encodeControl([]);
/** All that is allocated before anything is known to come from a member. */
const SEALED_FRAME_BYTES_MAX = SEALED_CHUNK_BYTES_MAX + 64;

/** Both sides count the pieces: one that is not the next does not open. */
class ChunkNonce {
  readonly #bytes = new Uint8Array(NONCE_BYTES);
  readonly #view = new DataView(this.#bytes.buffer);
  #count = 0n;

  next(): Uint8Array {
    this.#view.setBigUint64(0, this.#count, true);
    this.#count += 1n;
    return this.#bytes;
  }
}

/** Seals what is written in one direction. */
export class Sealer {
  readonly #key: Uint8Array;
  readonly #nonce = new ChunkNonce();
  /** As long as the longest piece so far: a new one for each would double the cost of sealing. */
  #buffer = new Uint8Array(0);

  /** @param key used by nobody else, or the same nonce would come twice */
  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /** Sealed pieces in the order they must be written. Each lasts until the next one is asked for. */
  *seal(bytes: Uint8Array): Generator<Uint8Array> {
    for (let start = 0; start < bytes.byteLength; start += SEALED_CHUNK_BYTES_MAX) {
      const cipher = createCipheriv(CIPHER, this.#key, this.#nonce.next(), { authTagLength: TAG_BYTES });
      const sealed = cipher.update(bytes.subarray(start, start + SEALED_CHUNK_BYTES_MAX));
      cipher.final();
      const frame = encodeFrame(FrameKind.sealed, NO_FIELDS, [sealed, cipher.getAuthTag()]);
      if (frame.byteLength > this.#buffer.byteLength) this.#buffer = new Uint8Array(frame.byteLength);
      yield frameBytes(frame, this.#buffer);
    }
  }
}

/** Reads like a `FrameReader` what a `Sealer` has written. */
export class SealedReader {
  readonly #key: Uint8Array;
  readonly #nonce = new ChunkNonce();
  readonly #chunks = new FrameReader(SEALED_FRAME_BYTES_MAX);
  readonly #frames: FrameReader;

  constructor(key: Uint8Array, frameBytesMax: number) {
    this.#key = key;
    this.#frames = new FrameReader(frameBytesMax);
  }

  get isMidFrame(): boolean {
    return this.#chunks.isMidFrame || this.#frames.isMidFrame;
  }

  space(): Uint8Array<ArrayBuffer> {
    return this.#chunks.space();
  }

  /** @throws WireError also for a piece that is not the next one of this connection */
  received(count: number): Frame[] {
    return this.#chunks.received(count).flatMap((chunk) => feed(this.#frames, this.#open(chunk)));
  }

  #open({ kind, body }: Frame): Uint8Array {
    if (kind !== FrameKind.sealed) {
      throw new WireError(`Cannot accept a frame of kind ${kind}: this connection is sealed`);
    }
    const tagStart = body.byteLength - TAG_BYTES;
    if (tagStart < 0) {
      throw new WireError(`Cannot open ${body.byteLength} sealed bytes: the tag alone is longer`);
    }
    const decipher = createDecipheriv(CIPHER, this.#key, this.#nonce.next(), { authTagLength: TAG_BYTES });
    decipher.setAuthTag(body.subarray(tagStart));
    const bytes = decipher.update(body.subarray(0, tagStart));
    try {
      decipher.final();
    } catch {
      throw new WireError(
        `Cannot open ${tagStart} sealed bytes: they were changed, repeated or moved between the members`,
      );
    }
    return bytes;
  }
}
