import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import type { PageNumber } from "../base/ids.ts";
import type { DiskFile } from "../base/ports.ts";
import type { DatabaseFile } from "./database_file.ts";
import type { DatabaseLocks } from "./database_locks.ts";
import { holds, type Origin } from "./origin.ts";
import { PageSet } from "./page_set.ts";
import type { RangeLock } from "./range_locks.ts";
import type { RejectedPages } from "./rejected_pages.ts";
import { NotPermitted, SideFile } from "./side_file.ts";
import { uint32At } from "./sqlite_format/file_bytes.ts";
import { hasJournalMagic, JOURNAL_MAGIC, PAGE_NUMBER_BYTES } from "./sqlite_format/journal_format.ts";

/**
 * A rollback journal. The commit point is the call that invalidates it: deleting it, truncating it or zeroing its
 * header. If the commit fails, so does that call, and SQLite rolls back from the intact journal.
 *
 * The database's `fsync` is too early. SQLite can still roll back afterward, and the journal lacks the pages that
 * a shrinking transaction cuts off.
 */
export class JournalFile extends SideFile {
  readonly #database: DatabaseFile;
  readonly #locks: DatabaseLocks;
  readonly #rejected: RejectedPages;
  #isActive = false;
  /** After a rejected commit, changes to the database without new journal records can only be its rollback. */
  #changes: "none" | "made" | "rejected" | "undone" = "none";
  /** The transaction's own descriptor. While it is open, no other one may change the journal. */
  #writer: Origin | undefined;
  #isClosed = false;
  /** Whether the transaction lost its lock after changing the database. Only a rollback can follow. */
  #isHot = false;
  /** The pages that have a record, and the recorded pages that a rollback must restore. */
  readonly #recorded = new PageSet();
  readonly #unrestored = new PageSet();

  constructor(storage: DiskFile, database: DatabaseFile, locks: DatabaseLocks, rejected: RejectedPages) {
    super(storage);
    this.#database = database;
    this.#locks = locks;
    this.#rejected = rejected;
  }

  /** Whether the journal has a valid header, which guarantees a commit point for writes to the database. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** Call before each write to the database file. */
  noteChange(page: PageNumber): void {
    if (this.#changes === "none") this.#changes = "made";
    if (this.#changes === "rejected") this.#changes = "undone";
    if (!this.#isHot && this.#recorded.has(page)) this.#unrestored.add(page);
    this.#isClosed = false;
  }

  /** Call after each successful write to the database file. */
  noteWritten(page: PageNumber): void {
    if (this.#isHot) this.#unrestored.delete(page);
  }

  /** Call when a writer releases the database's lock, or dies. */
  noteUnlock(): void {
    this.#writer = undefined;
    this.#isHot = this.#changes !== "none";
  }

  override write(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void> {
    this.#admit(origin);
    const hasMagic = hasJournalMagic(bytes);
    // The magic alone ends a super-journal's name. SQLite would then ignore an error at the commit point.
    if (hasMagic && bytes.length === JOURNAL_MAGIC.length) {
      throw new NotPermitted(
        "one transaction cannot write several attached databases atomically; use separate transactions, or WAL mode",
      );
    }
    if (at === 0 && !hasMagic) return this.#writeInvalidHeader(bytes.slice(), origin);
    if (this.#isHot) throw unfinished();
    // Only a record's page starts at such an offset, because headers are aligned to sectors.
    if (at % 8 !== PAGE_NUMBER_BYTES || bytes.length !== this.#database.pageSize) {
      return this.#append(at, bytes, origin);
    }
    const page = uint32At(this.stored(at - PAGE_NUMBER_BYTES, PAGE_NUMBER_BYTES), 0);
    // A rollback ignores this record if the check fails, because its checksum is never written.
    this.#append(at, bytes, origin);
    return andThen(this.#rejected.checkOriginal(page, bytes), () => this.#recorded.add(page));
  }

  override truncate(size: number, origin: Origin): MaybePromise<void> {
    this.#admit(origin);
    return andThen(size === 0 ? this.#end() : undefined, () => this.storage.truncate(size));
  }

  /** This is also called when another program closes the file, or a child closes an inherited descriptor. */
  closing(_isRemoved: (lock: RangeLock) => boolean, origin: Origin): void {
    const writer = this.#writer;
    const isOwn = writer === undefined
      ? holds(origin, this.#locks.exclusive)
      : origin.handle === writer.handle && origin.owner === (writer.owner ?? origin.owner);
    if (!isOwn) return;
    this.#writer = undefined;
    this.#isClosed = true;
  }

  removing(origin: Origin): MaybePromise<void> {
    this.#admit(origin);
    // SQLite closes a journal before deleting it.
    if (this.#changes !== "none" && !this.#isClosed) throw unfinished();
    return this.#end();
  }

  #admit(origin: Origin): void {
    const isAdmitted = this.#writer === undefined
      ? this.#changes === "none" || holds(origin, this.#locks.exclusive)
      : origin.handle === this.#writer.handle;
    if (!isAdmitted) throw unfinished();
  }

  #append(at: number, bytes: Uint8Array, origin: Origin): void {
    this.storage.writeAt(bytes, at);
    this.#writer = origin;
    if (this.#changes !== "none") this.#changes = "made";
    this.#isActive ||= at === 0;
  }

  /** Zeros end a transaction. Any other bytes begin one, whose magic follows when the journal is synced. */
  #writeInvalidHeader(bytes: Uint8Array, origin: Origin): MaybePromise<void> {
    return andThen(this.#end(), () => {
      this.storage.writeAt(bytes, 0);
      if (bytes.some((byte) => byte !== 0)) this.#writer = origin;
    });
  }

  #end(): MaybePromise<void> {
    // SQLite overlooks a hot journal if a `stat` fails, and would then discard it.
    if (this.#isHot && !this.#unrestored.isEmpty) throw unfinished();
    return andThen(this.#finishChanges(), () => {
      this.#changes = "none";
      this.#writer = undefined;
      this.#isActive = this.#isHot = false;
      this.#recorded.clear();
      this.#unrestored.clear();
    });
  }

  #finishChanges(): MaybePromise<void> {
    if (this.#changes === "none") return;
    return this.#database.commit(this.#changes === "undone").then((hasChanged) => {
      if (hasChanged && !this.#isHot) this.#rejected.noteCommit(this.#recorded.ascending());
    }, (error) => {
      this.#changes = "rejected";
      throw error;
    });
  }
}

function unfinished(): NotPermitted {
  return new NotPermitted(
    "it belongs to an unfinished transaction; SQLite removes it when it next uses the database",
  );
}
