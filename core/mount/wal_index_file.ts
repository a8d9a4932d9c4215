import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import type { PageNumber } from "../base/ids.ts";
import { type MappedMemory, readMapped } from "./mapped_memory.ts";
import { MemoryStorage } from "./memory_storage.ts";
import type { RangeLock } from "./range_locks.ts";
import { SideFile } from "./side_file.ts";
import {
  CHECKPOINT_LOCK,
  INDEX_HEADER_BYTES,
  INDEX_HEADERS_BYTES,
  indexHeaderOf,
  numberAt,
  pageNumberOffset,
  READ_LOCKS,
  WRITE_LOCK,
} from "./sqlite_format/wal_index_format.ts";

/** The end of the commits that the mount has recognized in the WAL. */
export interface WalEnd {
  readonly frameCount: number;
  /** These describe the last frame, and are 0 if there is none. */
  readonly page: PageNumber;
  readonly pageCount: number;
}

/**
 * The WAL index (`-shm`), which SQLite's connections share as mapped memory. A writer adds its transaction after the
 * commit point, so it can die or fail first. An invalid header then makes the next connection rebuild the index
 * from the WAL.
 *
 * The index is also SQLite's own record of what it committed, so it reveals a commit that the mount did not recognize.
 */
export class WalIndexFile extends SideFile {
  readonly #mapped: MappedMemory;
  readonly #walEnd: () => WalEnd;
  /** The write locks under which the WAL was last written, and under which the last transaction committed. */
  #walWriter: RangeLock | undefined;
  #committer: RangeLock | undefined;

  constructor(mapped: MappedMemory, walEnd: () => WalEnd) {
    super(new MemoryStorage());
    this.#mapped = mapped;
    this.#walEnd = walEnd;
  }

  get writer(): RangeLock | undefined {
    return this.locks.writerAt(WRITE_LOCK);
  }

  get checkpointer(): RangeLock | undefined {
    return this.locks.writerAt(CHECKPOINT_LOCK);
  }

  get hasTransaction(): boolean {
    return this.locks.some(({ first, last }) => first <= READ_LOCKS.last && last >= READ_LOCKS.first);
  }

  noteWalWrite(): void {
    this.#walWriter = this.writer;
  }

  /** Call when the cluster has accepted a commit. */
  noteCommit(): void {
    this.#committer = this.writer;
  }

  unlocking(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    const { writer } = this;
    if (writer === undefined || writer !== this.#walWriter || !isRemoved(writer)) return;
    return andThen(this.#checkAgainstWal(), (isCurrent) => {
      if (isCurrent === false && writer === this.#committer) return this.invalidate();
    });
  }

  closing(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    const { writer } = this;
    const endsCommit = writer !== undefined && writer === this.#committer && isRemoved(writer);
    return endsCommit ? this.invalidate() : this.unlocking(isRemoved);
  }

  invalidate(): MaybePromise<void> {
    const invalid = new Uint8Array(INDEX_HEADER_BYTES);
    this.storage.writeAt(invalid, 0);
    return this.#mapped.store(invalid);
  }

  removing(): void {}

  /**
   * Returns whether the index has every recognized commit, or undefined if it cannot be read. Throws if it has any
   * other commit.
   */
  async #checkAgainstWal(): Promise<boolean | undefined> {
    const { frameCount, page, pageCount } = this.#walEnd();
    const [start, entry] = await Promise.all([
      readMapped(this.#mapped, this.storage, 0, INDEX_HEADERS_BYTES),
      readMapped(this.#mapped, this.storage, pageNumberOffset(Math.max(0, frameCount - 1)), 4),
    ]);
    if (start === undefined || entry === undefined) return undefined;
    const header = indexHeaderOf(start);
    if (header === undefined || header.frameCount < frameCount) return false;
    if (header.frameCount > frameCount) {
      throw notFollowed(
        `SQLite committed ${header.frameCount} WAL frames, but the mount recognized ${frameCount}`,
      );
    }
    if (frameCount > 0 && (numberAt(entry, 0) !== page || header.pageCount !== pageCount)) {
      throw notFollowed(
        `SQLite's last commit ends with page ${numberAt(entry, 0)} of ${header.pageCount}, but the mount ` +
          `recognized page ${page} of ${pageCount}`,
      );
    }
    return true;
  }
}

function notFollowed(difference: string): Error {
  return new Error(
    `${difference}. The cluster may lack that transaction or have a wrong copy of it, so check the database. ` +
      "Upgrade walraft, or use the SQLite version that the application had before",
  );
}
