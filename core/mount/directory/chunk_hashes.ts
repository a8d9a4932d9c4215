import { Buffer } from "node:buffer";
import { digestOf, PAGE_DIGEST_BYTES as HASH_BYTES } from "../../codec/page_digest.ts";
import type { LocalDirectory, LocalFile } from "./ports.ts";
import { bytesOfPath, CHUNK_BYTES, type Path } from "./stored_format.ts";
import type { Turns } from "./turns.ts";

const ZEROS = new Uint8Array(CHUNK_BYTES);
const HASH_OF_ZEROS = ZEROS.subarray(0, HASH_BYTES);
const ENCODED_ZEROS = HASH_OF_ZEROS.toBase64();
const NO_HASHES = new Uint8Array(0);
/** It is used only between two waits. */
const BUFFER = new Uint8Array(CHUNK_BYTES);

/** @param bytes at most a chunk */
export function isZero(bytes: Uint8Array): boolean {
  return Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0;
}

/** Zeros at the end are omitted, because extending a file must not change the hash of its last chunk. */
export function hashOf(chunk: Uint8Array): Uint8Array {
  return isZero(chunk) ? HASH_OF_ZEROS : digestOf(withoutTrailingZeros(chunk));
}

/** Returns a whole chunk, with zeros beyond the end of the file. It is valid only until the next call. */
export function readChunk(file: LocalFile, number: number): Uint8Array {
  return BUFFER.fill(0, file.readAt(BUFFER, number * CHUNK_BYTES));
}

export function chunkCountOf(size: number): number {
  return Math.ceil(size / CHUNK_BYTES);
}

/**
 * The first 128 bits of the SHA-256 of each of a file's chunks, so that a small change hashes little. A chunk that
 * was never set holds zeros. A symbolic link's target is its only chunk.
 */
export class ChunkHashes {
  /** A download may include chunks that are newer than the file's row, but none from after this version. */
  newestVersion = 0;
  /** A single hash is kept in Base64, because a typed array would take 160 bytes more for each small file. */
  #stored: Uint8Array | string = NO_HASHES;

  get #bytes(): Uint8Array {
    return typeof this.#stored === "string" ? Uint8Array.fromBase64(this.#stored) : this.#stored;
  }

  set #bytes(bytes: Uint8Array) {
    this.#stored = bytes.length === HASH_BYTES ? bytes.toBase64() : bytes;
  }

  static async ofFile(file: LocalFile, turns: Turns): Promise<ChunkHashes> {
    const hashes = new ChunkHashes();
    const count = chunkCountOf(file.status().size);
    for (let number = 0; number < count; number++) {
      await turns.step();
      hashes.set(number, hashOf(BUFFER.subarray(0, file.readAt(BUFFER, number * CHUNK_BYTES))));
    }
    return hashes;
  }

  static ofLink(disk: LocalDirectory, path: Path): ChunkHashes {
    const hashes = new ChunkHashes();
    hashes.set(0, hashOf(bytesOfPath(disk.readLink(path))));
    return hashes;
  }

  static decode(text: string): ChunkHashes {
    const hashes = new ChunkHashes();
    const [version, base64] = text.split(":");
    hashes.newestVersion = Number(version);
    if (base64) hashes.#bytes = Uint8Array.fromBase64(base64);
    return hashes;
  }

  /** At least the number of chunks up to the last one that has data. */
  get count(): number {
    return typeof this.#stored === "string" ? 1 : this.#stored.length / HASH_BYTES;
  }

  /** Whether the file has only zeros, if anything. */
  get isZero(): boolean {
    return this.#used().length === 0;
  }

  copy(): ChunkHashes {
    const hashes = new ChunkHashes();
    hashes.#bytes = this.#bytes.slice();
    return hashes;
  }

  get(number: number): Uint8Array {
    return number < this.count
      ? this.#bytes.subarray(number * HASH_BYTES, (number + 1) * HASH_BYTES)
      : HASH_OF_ZEROS;
  }

  has(number: number, hash: Uint8Array): boolean {
    return Buffer.compare(this.get(number), hash) === 0;
  }

  set(number: number, hash: Uint8Array): void {
    let bytes = this.#bytes;
    if (number >= this.count) {
      const grown = new Uint8Array(Math.max(number + 1, Math.ceil(this.count * 1.25)) * HASH_BYTES);
      grown.set(bytes);
      bytes = grown;
    }
    bytes.set(hash, number * HASH_BYTES);
    this.#bytes = bytes;
  }

  /** Makes every chunk from this one on zeros. */
  cut(first: number): void {
    this.#bytes = this.#bytes.fill(0, first * HASH_BYTES);
  }

  equals(other: ChunkHashes): boolean {
    return Buffer.compare(this.#used(), other.#used()) === 0;
  }

  encode(): string {
    const isEncoded = typeof this.#stored === "string" && this.#stored !== ENCODED_ZEROS;
    return `${this.newestVersion}:${isEncoded ? this.#stored : this.#used().toBase64()}`;
  }

  #used(): Uint8Array {
    return this.#bytes.subarray(
      0,
      Math.ceil(withoutTrailingZeros(this.#bytes).length / HASH_BYTES) * HASH_BYTES,
    );
  }
}

function withoutTrailingZeros(bytes: Uint8Array): Uint8Array {
  let length = bytes.length;
  while (length > 0 && bytes[length - 1] === 0) length--;
  return bytes.subarray(0, length);
}
