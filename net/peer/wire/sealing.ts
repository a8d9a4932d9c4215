/**
 * Authenticated encryption for connections that use a cluster secret. The frame stream is split into sealed
 * chunks. An attacker cannot read them, and any attempt to modify, drop, replay or reorder them is detected.
 */
import { chacha20poly1305 } from "@noble/ciphers/chacha.js";
import { createCipheriv, createDecipheriv } from "node:crypto";
import { encodeControl } from "./control.ts";
import { encodeFrame, type Frame, frameBytes, FrameKind } from "./frame.ts";
import { feed, FrameReader } from "./frame_reader.ts";
import { WireError } from "./wire_error.ts";

/** In Deno, this cipher is six times faster than AES, because Deno does not use the CPU's AES instructions. */
const CIPHER = "chacha20-poly1305";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** Sealing a chunk of this size blocks the main thread for 0.1 ms. */
export const SEALED_CHUNK_BYTES_MAX = 64 * 1024;
/** For a chunk up to this size, such as a heartbeat, a library is faster than creating the runtime's cipher. */
export const SHORT_BYTES_MAX = 128;
const NO_FIELDS = encodeControl([]);
/** The maximum number of bytes to allocate for data that has not been authenticated yet. */
const SEALED_FRAME_BYTES_MAX = SEALED_CHUNK_BYTES_MAX + 64;

/** Both sides use the chunk count as the nonce, so an out-of-order chunk fails to decrypt. */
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

/** Encrypts one direction of a connection. */
export class Sealer {
  readonly #key: Uint8Array;
  readonly #nonce = new ChunkNonce();
  /**
   * A reusable buffer that grows to fit the largest chunk. Allocating a new buffer for each chunk would
   * double the cost of sealing.
   */
  #buffer = new Uint8Array(0);

  /** @param key must be unique to this sealer, or nonces would be reused */
  constructor(key: Uint8Array) {
    this.#key = key;
  }

  /**
   * Yields sealed chunks in the order in which they must be written. Each chunk is valid only until the next
   * is requested.
   */
  *seal(bytes: Uint8Array): Generator<Uint8Array> {
    for (let start = 0; start < bytes.byteLength; start += SEALED_CHUNK_BYTES_MAX) {
      const bodies = this.#encrypt(bytes.subarray(start, start + SEALED_CHUNK_BYTES_MAX));
      const frame = encodeFrame(FrameKind.sealed, NO_FIELDS, bodies);
      if (frame.byteLength > this.#buffer.byteLength) this.#buffer = new Uint8Array(frame.byteLength);
      yield frameBytes(frame, this.#buffer);
    }
  }

  #encrypt(chunk: Uint8Array): Uint8Array[] {
    const nonce = this.#nonce.next();
    if (chunk.byteLength <= SHORT_BYTES_MAX) return [chacha20poly1305(this.#key, nonce).encrypt(chunk)];
    const cipher = createCipheriv(CIPHER, this.#key, nonce, { authTagLength: TAG_BYTES });
    const sealed = cipher.update(chunk);
    cipher.final();
    return [sealed, cipher.getAuthTag()];
  }
}

/** Decrypts the output of a `Sealer`, with the same interface as `FrameReader`. */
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

  /** @throws WireError if a chunk is malformed, forged or out of order */
  received(count: number): Frame[] {
    return this.#chunks.received(count).flatMap((chunk) => feed(this.#frames, this.#open(chunk)));
  }

  #open({ kind, body }: Frame): Uint8Array {
    if (kind !== FrameKind.sealed) {
      throw new WireError(`Cannot accept an unencrypted frame of kind ${kind}: this connection is encrypted`);
    }
    const tagStart = body.byteLength - TAG_BYTES;
    if (tagStart < 0) {
      throw new WireError(
        `Cannot decrypt ${body.byteLength} bytes: the chunk is shorter than its authentication tag`,
      );
    }
    const nonce = this.#nonce.next();
    try {
      if (tagStart <= SHORT_BYTES_MAX) return chacha20poly1305(this.#key, nonce).decrypt(body);
      const decipher = createDecipheriv(CIPHER, this.#key, nonce, { authTagLength: TAG_BYTES });
      decipher.setAuthTag(body.subarray(tagStart));
      const bytes = decipher.update(body.subarray(0, tagStart));
      decipher.final();
      return bytes;
    } catch {
      throw new WireError(
        `Cannot decrypt ${tagStart} bytes: they were modified, replayed or reordered in transit`,
      );
    }
  }
}
