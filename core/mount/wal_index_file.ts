import type { MaybePromise } from "../base/async/maybe_promise.ts";
import { MemoryStorage } from "./memory_storage.ts";
import type { RangeLock } from "./range_locks.ts";
import { SideFile } from "./side_file.ts";

/** https://sqlite.org/walformat.html */
const WRITE_LOCK = 120;
const CHECKPOINT_LOCK = 121;
const READ_LOCKS = { first: 123, last: 127 } as const;
const HEADER_BYTES = 48;
const FRAME_COUNT_OFFSET = 16;

/** The start of a file, in the memory of every process that has mapped it. */
export interface MappedMemory {
  /** Returns no bytes if the kernel has written them back and evicted them, and undefined if it refuses. */
  load(length: number): Promise<Uint8Array | undefined>;
  store(bytes: Uint8Array): MaybePromise<void>;
}

/**
 * The WAL index (`-shm`), which SQLite's connections share as mapped memory. A writer adds its transaction after the
 * commit point, so it can die or fail first. An invalid header then makes the next connection rebuild the index
 * from the WAL.
 */
export class WalIndexFile extends SideFile {
  readonly #mapped: MappedMemory;
  /** The write lock under which the last transaction committed, and the WAL's frame count afterward. */
  #committer: RangeLock | undefined;
  #frameCount = 0;

  constructor(mapped: MappedMemory) {
    super(new MemoryStorage());
    this.#mapped = mapped;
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

  /** Call when the cluster has accepted a commit. */
  noteCommit(frameCount: number): void {
    this.#committer = this.writer;
    this.#frameCount = frameCount;
  }

  unlocking(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    if (this.#endsCommit(isRemoved)) return this.#requireFrames();
  }

  closing(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void> {
    if (this.#endsCommit(isRemoved)) return this.invalidate();
  }

  invalidate(): MaybePromise<void> {
    const invalid = new Uint8Array(HEADER_BYTES);
    this.storage.writeAt(invalid, 0);
    return this.#mapped.store(invalid);
  }

  removing(): void {}

  #endsCommit(isRemoved: (lock: RangeLock) => boolean): boolean {
    const { writer } = this;
    return writer !== undefined && writer === this.#committer && isRemoved(writer);
  }

  async #requireFrames(): Promise<void> {
    const mapped = await this.#mapped.load(HEADER_BYTES);
    if (mapped === undefined) return;
    const header = new Uint8Array(HEADER_BYTES);
    header.set(mapped.length > 0 ? mapped : this.stored(0, HEADER_BYTES));
    // The index has the machine's byte order.
    if (new Uint32Array(header.buffer)[FRAME_COUNT_OFFSET / 4] !== this.#frameCount) await this.invalidate();
  }
}
