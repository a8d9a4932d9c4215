import { Buffer } from "node:buffer";
import { assert } from "../base/assert.ts";
import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import { sleep } from "../base/async/sleep.ts";
import type { PageNumber } from "../base/ids.ts";
import type { DiskFile } from "../base/ports.ts";
import type { DatabaseFile } from "./database_file.ts";
import { holds, type Origin } from "./origin.ts";
import { PageSet } from "./page_set.ts";
import type { RangeLock } from "./range_locks.ts";
import type { RejectedPages } from "./rejected_pages.ts";
import type { PageTransaction, RemoteDatabase } from "./remote_database.ts";
import { NotPermitted, SideFile } from "./side_file.ts";
import { uint32At } from "./sqlite_format/file_bytes.ts";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  sealFrame,
  WAL_HEADER_BYTES,
  WalHeader,
} from "./sqlite_format/wal_format.ts";

/** Sealing yields after this many frames, so that a large WAL does not delay the lease's renewal. */
const FRAMES_PER_TURN = 256;

/** The connections that share a WAL. */
export interface WalUsers {
  /** The lock of the one that may write. A connection can also commit without locks. */
  writer(): RangeLock | undefined;
  noteCommit(frameCount: number): void;
}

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
  readonly #rejected: RejectedPages;
  readonly #users: WalUsers;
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

  constructor(
    storage: DiskFile,
    remote: RemoteDatabase,
    database: DatabaseFile,
    rejected: RejectedPages,
    users: WalUsers,
  ) {
    super(storage);
    this.#remote = remote;
    this.#database = database;
    this.#rejected = rejected;
    this.#users = users;
  }

  get hasCommits(): boolean {
    return this.#committed > 0;
  }

  /** Whether a writer reads this page from the WAL instead of the database file. */
  hides(page: PageNumber): boolean {
    return this.#uncopied.has(page);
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

  /** Recovery starts by reading the header, and must then find exactly the frames that the cluster has. */
  override read(at: number, length: number): MaybePromise<Uint8Array> {
    return andThen(at === 0 ? this.#seal() : undefined, () => this.#withoutLaterCommits(at, length));
  }

  override write(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void> {
    this.#admit(origin);
    if (this.#isRemoved) throw new NotPermitted("it was deleted while in use; reopen the database");
    if (at < WAL_HEADER_BYTES) return this.#writeHeader(at, bytes);
    const frame = this.#frameAt(at);
    const end = at + bytes.length;
    if (end > this.#startOf(frame + 1) || frame > this.#committed + this.#pending.length) throw notSqlite();
    if (frame < this.#committed) {
      // SQLite is adding a checksum, which `#seal` does when it is needed.
      if (end <= this.#startOf(frame) + FRAME_HEADER_BYTES) return;
      throw this.#diverged();
    }
    this.storage.writeAt(bytes, at);
    if (end === this.#startOf(frame + 1)) return this.#complete(frame, origin);
  }

  override truncate(size: number, origin: Origin): void {
    this.#admit(origin);
    if (size < this.#startOf(this.#committed)) this.#restart();
    this.storage.truncate(size);
    // A transaction whose frames were cut off must not commit.
    if (size < this.#startOf(this.#committed + this.#pending.length)) this.#pending = [];
  }

  removing(origin: Origin): void {
    this.#admit(origin);
    this.#restart();
    this.#isRemoved = true;
  }

  get #frameBytes(): number {
    return FRAME_HEADER_BYTES + this.#remote.pageSize;
  }

  #frameAt(offset: number): number {
    return Math.floor((offset - WAL_HEADER_BYTES) / this.#frameBytes);
  }

  #startOf(frame: number): number {
    return WAL_HEADER_BYTES + frame * this.#frameBytes;
  }

  #admit(origin: Origin): void {
    // The only open file must be the writer's, even if a forked child now uses it.
    if (origin.handle !== undefined && this.openCount === 1) return;
    const writer = this.#users.writer();
    if (writer !== undefined && !holds(origin, writer)) {
      throw new NotPermitted(
        "another process holds SQLite's write lock; change the database only with SQLite",
      );
    }
  }

  /**
   * Clears the commit mark of every frame that the cluster lacks. Such a frame can be valid before its page is
   * written, because a restarted WAL keeps its old bytes.
   */
  #withoutLaterCommits(at: number, length: number): Uint8Array {
    const bytes = this.stored(at, length);
    const first = Math.max(this.#committed, this.#frameAt(at));
    for (let start = this.#startOf(first) - at; start < bytes.length; start += this.#frameBytes) {
      bytes.fill(0, Math.max(0, start + FrameHeader.pageCount), Math.max(0, start + FrameHeader.salt));
    }
    return bytes;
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

  #complete(frame: number, origin: Origin): MaybePromise<void> {
    const header = this.stored(this.#startOf(frame), FrameHeader.salt);
    const page = uint32At(header, FrameHeader.page);
    const pageCount = uint32At(header, FrameHeader.pageCount);
    if (page === 0) throw notSqlite();
    this.#pending[frame - this.#committed] = page;
    // A reader with an older snapshot still reads this page from the database file.
    return pageCount === 0 ? this.#database.keep(page) : this.#commit(frame, page, pageCount, origin);
  }

  async #commit(last: number, lastPage: PageNumber, pageCount: number, origin: Origin): Promise<void> {
    assert(!this.#isCommitting, "Two system calls wait for the same transaction");
    const countBefore = this.#remote.pageCount;
    const transaction = this.#transaction(last, pageCount);
    this.#isCommitting = true;
    try {
      this.#rejected.checkWalCommit(transaction.pageNumbers, origin.handle!);
      await this.#database.keep(lastPage);
      for (let page = pageCount + 1; page <= countBefore; page++) await this.#database.keep(page);
      if (!this.#isPadding(transaction, lastPage)) {
        assert(
          transaction.pageNumbers.every((page) => this.#database.isLocal(page)),
          "A commit would change the database file before a checkpoint",
        );
        await this.#remote.commit(transaction);
        this.#newest = transaction;
      }
    } catch (error) {
      // A later write to this frame's page must not commit it.
      this.storage.writeAt(new Uint8Array(FRAME_HEADER_BYTES), this.#startOf(last));
      throw error;
    } finally {
      this.#isCommitting = false;
    }
    for (const page of transaction.pageNumbers) this.#uncopied.add(page);
    for (let page = pageCount + 1; page <= countBefore; page++) this.#uncopied.delete(page);
    this.#committed = last + 1;
    this.#pending = [];
    this.#rejected.noteCommit(transaction.pageNumbers);
    this.#users.noteCommit(this.#committed);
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
      sealFrame(frame, header, previous.subarray(-8));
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
