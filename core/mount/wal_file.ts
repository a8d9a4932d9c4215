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
import { WalCommits } from "./sqlite_format/wal_commits.ts";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  sealedHeader,
  WAL_HEADER_BYTES,
  WalHeader,
  WalLayout,
} from "./sqlite_format/wal_format.ts";
import type { WalEnd } from "./wal_index_file.ts";

export const EMPTY_WAL: WalEnd = { frameCount: 0, page: 0, pageCount: 0 };

/** Sealing yields after this many frames, so that a large WAL does not delay the lease's renewal. */
const FRAMES_PER_TURN = 256;

/** The connections that share a WAL. */
export interface WalUsers {
  /** The lock of the one that may write. A connection can also commit without locks. */
  writer(): RangeLock | undefined;
  noteWrite(): void;
  noteCommit(): void;
}

/**
 * A write-ahead log. The commit point is the write that `WalCommits` finds. Later calls are too late: SQLite ignores
 * an error from unlocking, and may never sync.
 *
 * Frames are counted from 0.
 */
export class WalFile extends SideFile {
  readonly #remote: RemoteDatabase;
  readonly #database: DatabaseFile;
  readonly #rejected: RejectedPages;
  readonly #users: WalUsers;
  /** Its committed frames are the ones that the cluster has. */
  #commits: WalCommits;
  #end: WalEnd = EMPTY_WAL;
  /** How many of the committed frames are known to have valid checksums. */
  #sealed = 0;
  /** The page that each frame after the committed ones names. */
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
    this.#commits = new WalCommits(new WalLayout(remote.pageSize), 0);
  }

  get end(): WalEnd {
    return this.#end;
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
    if (this.#users.writer() === undefined && !this.#isInSequence(at, bytes.length)) throw notSqlite();
    this.#users.noteWrite();
    const [first, second] = this.#commits.layout.pieces(at, at + bytes.length);
    if (second !== undefined) return this.#writeFrames(at, bytes.slice(), origin);
    if (first !== undefined) return this.#writeInFrame(at, bytes, origin);
  }

  override truncate(size: number, origin: Origin): void {
    this.#admit(origin);
    if (size < this.#startOf(this.#committed)) this.#restart();
    this.storage.truncate(size);
    // A transaction whose frames were cut off must not commit.
    this.#commits.noteTruncation(size);
    this.#pending.splice(Math.max(0, this.#frameAt(size) - this.#committed));
  }

  removing(origin: Origin): void {
    this.#admit(origin);
    this.#restart();
    this.#isRemoved = true;
  }

  get #committed(): number {
    return this.#commits.count;
  }

  #frameAt(offset: number): number {
    return this.#commits.layout.frameAt(offset);
  }

  #startOf(frame: number): number {
    return this.#commits.layout.startOf(frame);
  }

  /** Without a lock, only the shape of its writes tells SQLite from a program that copies another WAL here. */
  #isInSequence(at: number, length: number): boolean {
    if (at < WAL_HEADER_BYTES) return at === 0 && length === WAL_HEADER_BYTES;
    const frame = this.#frameAt(at);
    return at + length <= this.#startOf(frame + 1) && frame <= this.#committed + this.#pending.length;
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
   * Clears the salt of every frame that the cluster lacks. Such a frame can be valid before its page is written,
   * because a restarted WAL keeps its old bytes. The writer reads the other fields when it adds the checksums.
   */
  #withoutLaterCommits(at: number, length: number): Uint8Array {
    const bytes = this.stored(at, length);
    for (
      let frame = Math.max(this.#committed, this.#frameAt(at));
      this.#startOf(frame) < at + bytes.length;
      frame++
    ) {
      const start = this.#startOf(frame) - at;
      bytes.fill(0, Math.max(0, start + FrameHeader.salt), Math.max(0, start + FrameHeader.checksum));
    }
    return bytes;
  }

  async #writeFrames(at: number, bytes: Uint8Array, origin: Origin): Promise<void> {
    for (let start = at, end; start < at + bytes.length; start = end) {
      end = this.#startOf(this.#frameAt(start) + 1);
      await this.#writeInFrame(start, bytes.subarray(start - at, end - at), origin);
    }
  }

  #writeInFrame(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void> {
    if (at < WAL_HEADER_BYTES) return this.#writeHeader(at, bytes);
    const frame = this.#frameAt(at);
    const change = this.#commits.changeOf(this.storage, at, bytes);
    if (change === "nothing") return;
    if (change === "content") throw this.#diverged();
    this.storage.writeAt(bytes, at);
    this.#sealed = Math.min(this.#sealed, frame);
    let page: PageNumber = 0;
    if (change === undefined && at < this.#startOf(frame) + FrameHeader.pageCount) {
      page = this.#pending[frame - this.#committed] = this.#fieldOf(frame, FrameHeader.page);
    }
    const last = this.#commits.noteWrite(this.storage, at, at + bytes.length, origin.handle);
    if (last !== undefined) return this.#commitAll(last, origin);
    // A reader with an older snapshot still reads this page from the database file.
    if (page > 0) return this.#database.keep(page);
  }

  #fieldOf(frame: number, offset: number): number {
    return uint32At(this.stored(this.#startOf(frame) + offset, 4), 0);
  }

  #writeHeader(at: number, bytes: Uint8Array): void {
    const namesPageSize = at <= WalHeader.pageSize && at + bytes.length >= WalHeader.pageSize + 4;
    if (namesPageSize && uint32At(bytes, WalHeader.pageSize - at) !== this.#remote.pageSize) {
      throw notSqlite();
    }
    if (!this.#uncopied.isEmpty) {
      if (Buffer.compare(bytes, this.stored(at, bytes.length)) === 0) return;
      throw this.#diverged();
    }
    this.#restart();
    this.storage.writeAt(bytes, at);
  }

  #restart(): void {
    if (this.#isCommitting || !this.#uncopied.isEmpty) {
      throw new NotPermitted(
        "it holds transactions that no checkpoint has copied; run PRAGMA wal_checkpoint",
      );
    }
    if (this.hasCommits) this.#database.settle();
    this.#commits = new WalCommits(new WalLayout(this.#remote.pageSize), 0, this.#commits);
    this.#end = EMPTY_WAL;
    this.#sealed = 0;
    this.#newest = undefined;
    this.#pending = [];
  }

  async #commitAll(first: number, origin: Origin): Promise<void> {
    let last: number | undefined = first;
    for (; last !== undefined; last = this.#commits.nextValid(this.storage)) await this.#commit(last, origin);
  }

  async #commit(last: number, origin: Origin): Promise<void> {
    assert(!this.#isCommitting, "Two system calls wait for the same transaction");
    const countBefore = this.#remote.pageCount;
    const lastPage = this.#fieldOf(last, FrameHeader.page);
    const pageCount = this.#fieldOf(last, FrameHeader.pageCount);
    const transaction = this.#transaction(last, pageCount);
    this.#isCommitting = true;
    try {
      if (transaction.pageNumbers[0] === 0) throw notSqlite();
      this.#rejected.checkWalCommit(transaction.pageNumbers, origin.handle!);
      for (const page of transaction.pageNumbers) {
        if (!this.#database.isLocal(page)) await this.#database.keep(page);
      }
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
      this.#commits.reject(last);
      this.storage.writeAt(new Uint8Array(FRAME_HEADER_BYTES), this.#startOf(last));
      throw error;
    } finally {
      this.#isCommitting = false;
    }
    for (const page of transaction.pageNumbers) this.#uncopied.add(page);
    for (let page = pageCount + 1; page <= countBefore; page++) this.#uncopied.delete(page);
    this.#pending.splice(0, last + 1 - this.#committed);
    this.#commits.accept(last);
    this.#end = { frameCount: last + 1, page: lastPage, pageCount };
    this.#rejected.noteCommit(transaction.pageNumbers);
    this.#users.noteCommit();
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
      const header = sealedHeader(this.storage, this.#commits.layout, this.#sealed);
      this.storage.writeAt(header, this.#startOf(this.#sealed));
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
