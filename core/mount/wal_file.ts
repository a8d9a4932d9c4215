import { Buffer } from "node:buffer";
import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import { sleep } from "../base/async/sleep.ts";
import type { PageNumber } from "../base/ids.ts";
import type { DiskFile } from "../base/ports.ts";
import type { DatabaseFile } from "./database_file.ts";
import { PageSet } from "./page_set.ts";
import type { PageTransaction, RemoteDatabase } from "./remote_database.ts";
import { NotPermitted, SideFile } from "./side_file.ts";
import { FRAME_HEADER_BYTES, sealFrame, uint32At, WAL_HEADER_BYTES, WalHeader } from "./wal_format.ts";

/** Sealing yields after this many frames, so that a large WAL does not delay the lease's renewal. */
const FRAMES_PER_TURN = 256;

/**
 * A write-ahead log. The commit point is the write that completes a commit frame. Later calls are too late:
 * SQLite ignores an error from unlocking, and may never sync. A valid checksum cannot be required either,
 * because SQLite writes some checksums later, and old versions omit some.
 *
 * Frames are counted from 0.
 */
export class WalFile extends SideFile {
  readonly #remote: RemoteDatabase;
  readonly #database: DatabaseFile;
  readonly #onCommit: () => void;
  /** How many frames the cluster has, and how many of those are known to have valid checksums. */
  #committed = 0;
  #sealed = 0;
  /** The page in each frame after the committed ones. */
  #pending: PageNumber[] = [];
  /** The pages that a checkpoint must still copy. */
  readonly #uncopied = new PageSet();
  #newest: PageTransaction | undefined;
  #isCommitting = false;
  #isRemoved = false;

  constructor(storage: DiskFile, remote: RemoteDatabase, database: DatabaseFile, onCommit: () => void) {
    super(storage);
    this.#remote = remote;
    this.#database = database;
    this.#onCommit = onCommit;
  }

  get hasCommits(): boolean {
    return this.#committed > 0;
  }

  /** Call when a checkpoint has written to the database file. */
  noteCopied(at: number, length: number): void {
    const { pageSize } = this.#remote;
    for (let page = Math.floor(at / pageSize) + 1; page * pageSize <= at + length; page++) {
      // If SQLite failed after the newest commit point, it copies older versions of that transaction's pages.
      const newest = this.#newest && pageIn(this.#newest, page);
      if (newest === undefined || this.#database.hasLocalPage(page, newest)) this.#uncopied.delete(page);
    }
  }

  /** Recovery starts by reading the header, and must then find every frame that the cluster has. */
  override read(at: number, length: number): MaybePromise<Uint8Array> {
    return andThen(at === 0 ? this.#seal() : undefined, () => this.stored(at, length));
  }

  override write(at: number, bytes: Uint8Array): MaybePromise<void> {
    if (this.#isRemoved) throw new NotPermitted("it was deleted while in use; reopen the database");
    if (at < WAL_HEADER_BYTES) return this.#writeHeader(at, bytes);
    const frame = Math.floor((at - WAL_HEADER_BYTES) / this.#frameBytes);
    const end = at + bytes.length;
    if (end > this.#startOf(frame + 1) || frame > this.#committed + this.#pending.length) throw notSqlite();
    if (frame < this.#committed) {
      // SQLite is adding a checksum, which `#seal` does when it is needed.
      if (end <= this.#startOf(frame) + FRAME_HEADER_BYTES) return;
      throw this.#diverged();
    }
    this.storage.writeAt(bytes, at);
    if (end === this.#startOf(frame + 1)) return this.#complete(frame);
  }

  override truncate(size: number): void {
    if (size < this.#startOf(this.#committed)) this.#restart();
    this.storage.truncate(size);
    // A transaction whose frames were cut off must not commit.
    if (size < this.#startOf(this.#committed + this.#pending.length)) this.#pending = [];
  }

  removing(): void {
    this.#restart();
    this.#isRemoved = true;
  }

  get #frameBytes(): number {
    return FRAME_HEADER_BYTES + this.#remote.pageSize;
  }

  #startOf(frame: number): number {
    return WAL_HEADER_BYTES + frame * this.#frameBytes;
  }

  #writeHeader(at: number, bytes: Uint8Array): void {
    if (at !== 0 || bytes.length !== WAL_HEADER_BYTES) throw notSqlite();
    if (uint32At(bytes, WalHeader.pageSize) !== this.#remote.pageSize) throw notSqlite();
    if (!this.#uncopied.isEmpty) throw this.#diverged();
    this.#restart();
    this.storage.writeAt(bytes, 0);
  }

  #restart(): void {
    if (this.#isCommitting || !this.#uncopied.isEmpty) {
      throw new NotPermitted(
        "it holds transactions that no checkpoint has copied; run PRAGMA wal_checkpoint",
      );
    }
    if (this.hasCommits) this.#database.settle();
    this.#committed = 0;
    this.#sealed = 0;
    this.#newest = undefined;
    this.#pending = [];
  }

  #complete(frame: number): MaybePromise<void> {
    const header = this.stored(this.#startOf(frame), 8);
    const page = uint32At(header, 0);
    const pageCount = uint32At(header, 4);
    if (page === 0) throw notSqlite();
    this.#pending[frame - this.#committed] = page;
    // A reader with an older snapshot still reads this page from the database file.
    return pageCount === 0 ? this.#database.keep(page) : this.#commit(frame, page, pageCount);
  }

  async #commit(last: number, lastPage: PageNumber, pageCount: number): Promise<void> {
    const countBefore = this.#remote.pageCount;
    const transaction = this.#transaction(last, pageCount);
    this.#isCommitting = true;
    try {
      await this.#database.keep(lastPage);
      for (let page = pageCount + 1; page <= countBefore; page++) await this.#database.keep(page);
      if (!this.#isPadding(transaction, lastPage)) {
        await this.#remote.commit(transaction);
        this.#newest = transaction;
      }
    } catch (error) {
      // Recovery must not find this commit frame.
      this.storage.writeAt(new Uint8Array(FRAME_HEADER_BYTES), this.#startOf(last));
      throw error;
    } finally {
      this.#isCommitting = false;
    }
    for (const page of transaction.pageNumbers) this.#uncopied.add(page);
    for (let page = pageCount + 1; page <= countBefore; page++) this.#uncopied.delete(page);
    this.#committed = last + 1;
    this.#pending = [];
    this.#onCommit();
  }

  /** Selects the newest version of each page. Frames after `last` were rolled back. */
  #transaction(last: number, pageCount: number): PageTransaction {
    const first = this.#committed;
    const pages = this.#pending.slice(0, last - first + 1);
    const newest = pages.map((_, offset) => offset)
      .sort((a, b) => pages[a]! - pages[b]!)
      .filter((offset, i, sorted) =>
        pages[offset]! <= pageCount && pages[offset] !== pages[sorted[i + 1] ?? -1]
      );
    return {
      pageSize: this.#remote.pageSize,
      pageCount,
      pageNumbers: newest.map((offset) => pages[offset]!),
      read: (index, into) =>
        this.storage.readAt(into, this.#startOf(first + newest[index]!) + FRAME_HEADER_BYTES),
    };
  }

  /** SQLite may repeat a commit frame to fill a sector. That must not fail, because the transaction has committed. */
  #isPadding(transaction: PageTransaction, page: PageNumber): boolean {
    if (transaction.pageNumbers.length > 1 || transaction.pageCount !== this.#newest?.pageCount) return false;
    const previous = pageIn(this.#newest, page);
    return previous !== undefined && Buffer.compare(previous, pageIn(transaction, page)!) === 0;
  }

  /** Gives every committed frame its salt and checksum. */
  async #seal(): Promise<void> {
    while (this.#sealed < this.#committed) {
      const start = this.#startOf(this.#sealed);
      const frame = this.stored(start, this.#frameBytes);
      const header = this.stored(0, WAL_HEADER_BYTES);
      const previous = this.#sealed === 0
        ? header
        : this.stored(start - this.#frameBytes, FRAME_HEADER_BYTES);
      sealFrame(frame, header, previous);
      this.storage.writeAt(frame.subarray(0, FRAME_HEADER_BYTES), start);
      if (++this.#sealed % FRAMES_PER_TURN === 0) await sleep(this.#remote.lease.ports.clock, 0);
    }
  }

  #diverged(): Error {
    return this.#remote.lease.end(
      new Error(
        `A connection tried to overwrite a transaction that is committed to ${this.#remote.name}, so the mount ` +
          "stops. The cluster has every commit; check the local disk's free space, and start the mount again",
      ),
    );
  }
}

function pageIn({ pageNumbers, pageSize, read }: PageTransaction, page: PageNumber): Uint8Array | undefined {
  let low = 0;
  let high = pageNumbers.length;
  while (low < high) {
    const middle = low + high >>> 1;
    if (pageNumbers[middle]! < page) low = middle + 1;
    else high = middle;
  }
  if (pageNumbers[low] !== page) return undefined;
  const bytes = new Uint8Array(pageSize);
  read(low, bytes);
  return bytes;
}

function notSqlite(): NotPermitted {
  return new NotPermitted(
    "the write does not follow SQLite's sequence of frames; change the database only with SQLite",
  );
}
