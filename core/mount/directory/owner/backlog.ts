import type { Entry } from "../entry.ts";
import { CHUNK_BYTES, type Path } from "../stored_format.ts";

/** The estimated size of a row of `files`. */
const ROW_BYTES = 256;

export interface FileChange {
  readonly chunks: Set<number>;
  /** The smallest size to which the file was cut. */
  smallestSize: number;
}

/** What has changed since the last batch. It holds no content, because the batch reads that from the disk. */
export class Backlog {
  readonly files: Map<Entry, FileChange> = new Map();
  readonly removedPaths: Set<Path> = new Set();
  /** The inodes whose chunks are no longer needed. */
  readonly droppedInodes: Set<number> = new Set();
  /** Whether the batch marks the first copy as complete. */
  completes = false;
  /** Whether the batch stores the mode of the directory itself. */
  hasTopMode = false;
  /** The estimated size of the batch. It is above 0 if anything has changed. */
  bytes = 0;
  readonly #onChange: () => void;

  constructor(onChange: () => void) {
    this.#onChange = onChange;
  }

  /** Notes a change of a file's names or attributes, and of the given bytes. */
  touch(entry: Entry, at = 0, length = 0): FileChange {
    let change = this.files.get(entry);
    if (change === undefined) {
      this.files.set(entry, change = { chunks: new Set(), smallestSize: Infinity });
      this.#grow(ROW_BYTES * Math.max(1, entry.paths.length));
    }
    const { chunks } = change;
    for (
      let number = Math.floor(at / CHUNK_BYTES);
      length > 0 && number * CHUNK_BYTES < at + length;
      number++
    ) {
      // A chunk is sent whole, but a new file is usually much smaller than its first chunk.
      if (number === 0 && !entry.isStored) this.#grow(Math.min(length, CHUNK_BYTES));
      else if (!chunks.has(number)) this.#grow(CHUNK_BYTES);
      chunks.add(number);
    }
    entry.beginChange();
    return change;
  }

  removePath(path: Path): void {
    this.removedPaths.add(path);
    this.#grow(ROW_BYTES);
  }

  /** Discards an entry's content, both here and in the cluster. */
  drop(entry: Entry): void {
    this.files.delete(entry);
    if (!entry.isStored || entry.type !== "file") return;
    this.droppedInodes.add(entry.inode);
    this.#grow(ROW_BYTES);
  }

  touchTop(): void {
    this.hasTopMode = true;
    this.#grow(ROW_BYTES);
  }

  complete(): void {
    this.completes = true;
    this.touchTop();
  }

  /** Takes back the changes of a batch that failed, so that the next batch is again one instant. */
  restore(earlier: Backlog): void {
    for (const path of earlier.removedPaths) this.removedPaths.add(path);
    for (const inode of earlier.droppedInodes) this.droppedInodes.add(inode);
    for (const [entry, { chunks, smallestSize }] of earlier.files) {
      const later = this.files.get(entry);
      for (const number of later?.chunks ?? []) chunks.add(number);
      this.files.set(entry, {
        chunks,
        smallestSize: Math.min(smallestSize, later?.smallestSize ?? Infinity),
      });
    }
    this.completes ||= earlier.completes;
    this.hasTopMode ||= earlier.hasTopMode;
    this.bytes += earlier.bytes;
  }

  #grow(bytes: number): void {
    this.bytes += bytes;
    this.#onChange();
  }
}
