import { Buffer } from "node:buffer";
import { crc32 } from "../../codec/crc32.ts";
import type { LocalDirectory, LocalFile } from "./ports.ts";
import { CHUNK_BYTES, type Path } from "./stored_format.ts";
import type { Chunk, StoredTree } from "./stored_tree.ts";
import type { Turns } from "./turns.ts";

export const FILES_PER_QUERY = 500;

const ZEROS = new Uint8Array(CHUNK_BYTES);
/** It is used only between two waits. */
const BUFFER = new Uint8Array(CHUNK_BYTES);

/** A local file that should have an inode's content. Chunks from after `version` are not compared. */
export interface Claim {
  readonly path: Path;
  readonly inode: number;
  readonly version: number;
}

/** @param bytes at most a chunk */
export function isZero(bytes: Uint8Array): boolean {
  return Buffer.compare(bytes, ZEROS.subarray(0, bytes.length)) === 0;
}

/** Returns the paths whose content differs from the cluster's. It downloads only checksums. */
export async function differingFiles(
  claims: readonly Claim[],
  disk: LocalDirectory,
  tree: StoredTree,
  turns: Turns,
): Promise<Set<Path>> {
  const differing = new Set<Path>();
  for (let at = 0; at < claims.length; at += FILES_PER_QUERY) {
    const group = claims.slice(at, at + FILES_PER_QUERY);
    const chunks = new ChunkReader(tree.chunks(group.map(({ inode }) => ({ inode, after: 0 })), "checksums"));
    for (const [index, { path, version }] of group.entries()) {
      using file = disk.open(path, "read");
      const { size } = file.status();
      let isEqual = true;
      for (let number = 0; isEqual && number * CHUNK_BYTES < size; number++) {
        await turns.step();
        const chunk = await chunks.find(index, number);
        isEqual = (chunk?.version ?? 0) > version || hasChunk(file, number, chunk);
      }
      if (!isEqual) differing.add(path);
    }
  }
  return differing;
}

function hasChunk(file: LocalFile, number: number, chunk: Chunk | undefined): boolean {
  const bytes = BUFFER.subarray(0, file.readAt(BUFFER, number * CHUNK_BYTES));
  const { length, checksum } = chunk ?? { length: 0, checksum: 0 };
  return bytes.length >= length && crc32(bytes.subarray(0, length)) === checksum &&
    isZero(bytes.subarray(length));
}

/** Finds chunks in ascending order, with one page of them in memory. */
class ChunkReader {
  readonly #pages: AsyncIterator<readonly Chunk[]>;
  #page: readonly Chunk[] = [];
  #at = 0;

  constructor(pages: AsyncIterator<readonly Chunk[]>) {
    this.#pages = pages;
  }

  async find(file: number, number: number): Promise<Chunk | undefined> {
    while (true) {
      const chunk = this.#page[this.#at];
      if (chunk === undefined) {
        const { done, value } = await this.#pages.next();
        if (done) return undefined;
        [this.#page, this.#at] = [value, 0];
      } else if (chunk.file < file || chunk.file === file && chunk.number < number) {
        this.#at++;
      } else {
        return chunk.file === file && chunk.number === number ? chunk : undefined;
      }
    }
  }
}
