import { crc32 } from "../../../codec/crc32.ts";
import { chunkCountOf, type ChunkHashes, hashOf, isZero, readChunk } from "../chunk_hashes.ts";
import type { LocalFile } from "../ports.ts";
import { CHUNK_BYTES, type Path, textOfPath } from "../stored_format.ts";
import type { Chunk, StoredTree } from "./stored_tree.ts";

/** Throws unless a downloaded chunk is intact. */
export function dataOf({ data, checksum }: Chunk, path: Path, tree: StoredTree): Uint8Array {
  if (data instanceof Uint8Array && crc32(data) === checksum) return data;
  throw tree.corrupt(`a chunk of ${textOfPath(path)} has a wrong checksum`);
}

/** Writes the cluster's content to a local file, and keeps the file's hashes current. */
export class HashedFile {
  readonly #file: LocalFile;
  readonly #hashes: ChunkHashes;
  #size: number;

  constructor(file: LocalFile, hashes: ChunkHashes) {
    this.#file = file;
    this.#hashes = hashes;
    this.#size = file.status().size;
  }

  /** The rest of a short chunk is zeros. Beyond the end of the file, they remain a hole. */
  put(number: number, data: Uint8Array): void {
    const at = number * CHUNK_BYTES;
    try {
      this.#file.writeAt(data, at);
      const stale = Math.min(CHUNK_BYTES, this.#size - at) - data.length;
      if (stale > 0) this.#file.writeAt(new Uint8Array(stale), at + data.length);
    } catch (error) {
      // Part of a chunk would look like a local change, if a full disk also keeps the manifest from being saved.
      this.#file.truncate(this.#size);
      this.#rehash(number);
      throw error;
    }
    if (data.length > 0) this.#size = Math.max(this.#size, at + data.length);
    this.#hashes.set(number, hashOf(data));
  }

  /** Fills a chunk with zeros, unless it is a hole already. */
  clear(number: number): void {
    if (!isZero(readChunk(this.#file, number))) this.put(number, new Uint8Array(0));
  }

  resize(size: number): void {
    if (size === this.#size) return;
    this.#file.truncate(size);
    this.#hashes.cut(chunkCountOf(size));
    if (size < this.#size && size % CHUNK_BYTES !== 0) this.#rehash(Math.floor(size / CHUNK_BYTES));
    this.#size = size;
  }

  /** Removes every chunk from this one on. */
  cut(first: number): void {
    this.resize(Math.min(this.#size, first * CHUNK_BYTES));
  }

  #rehash(number: number): void {
    this.#hashes.set(number, hashOf(readChunk(this.#file, number)));
  }
}
