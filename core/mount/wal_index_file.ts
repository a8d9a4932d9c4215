import type { MaybePromise } from "../base/async/maybe_promise.ts";
import { MemoryStorage } from "./memory_storage.ts";
import type { RangeLock } from "./range_locks.ts";
import { SideFile } from "./side_file.ts";

/** https://sqlite.org/walformat.html */
const WRITE_LOCK = 120;
const CHECKPOINT_LOCK = 121;
const HEADER_BYTES = 48;

/** Overwrites the start of a file in the memory of every process that has mapped it. */
export type StoreMapped = (bytes: Uint8Array) => MaybePromise<void>;

/** The WAL index (`-shm`), which SQLite's connections share as mapped memory. */
export class WalIndexFile extends SideFile {
  readonly #storeMapped: StoreMapped;
  /** The write lock under which the last transaction committed. */
  #writer: RangeLock | undefined;

  constructor(storeMapped: StoreMapped) {
    super(new MemoryStorage());
    this.#storeMapped = storeMapped;
  }

  get isCheckpointing(): boolean {
    return this.locks.writerAt(CHECKPOINT_LOCK) !== undefined;
  }

  /** Call when the cluster has accepted a commit. */
  noteCommit(): void {
    this.#writer = this.locks.writerAt(WRITE_LOCK);
  }

  /**
   * A writer that dies after the commit point may not have added its transaction to this index. An invalid header
   * makes the next connection rebuild the index from the WAL.
   */
  closing(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    const writer = this.locks.writerAt(WRITE_LOCK);
    if (writer === undefined || writer !== this.#writer || !isRemoved(writer)) return;
    const invalid = new Uint8Array(HEADER_BYTES);
    this.storage.writeAt(invalid, 0);
    return this.#storeMapped(invalid);
  }

  removing(): void {}
}
