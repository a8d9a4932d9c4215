import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import type { DiskFile } from "../base/ports.ts";
import type { DatabaseFile } from "./database_file.ts";
import { NotPermitted, SideFile } from "./side_file.ts";

/** https://sqlite.org/fileformat2.html#the_rollback_journal */
const MAGIC: readonly number[] = [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7];

export const SUPER_JOURNAL_REJECTION: string =
  "one transaction cannot write several attached databases atomically; use separate transactions, or WAL mode";

/**
 * A rollback journal. The commit point is the call that invalidates it: deleting it, truncating it or zeroing its
 * header. If the commit fails, so does that call, and SQLite rolls back from the intact journal.
 *
 * The database's `fsync` is too early. SQLite can still roll back afterward, and the journal lacks the pages that
 * a shrinking transaction cuts off.
 */
export class JournalFile extends SideFile {
  readonly #database: DatabaseFile;
  readonly #isExclusive: () => boolean;
  #isActive = false;
  /** After a rejected commit, changes to the database without new journal records can only be its rollback. */
  #changes: "none" | "made" | "rejected" | "undone" = "none";
  #isClosed = false;

  /** @param isExclusive whether a connection holds the database's exclusive lock */
  constructor(storage: DiskFile, database: DatabaseFile, isExclusive: () => boolean) {
    super(storage);
    this.#database = database;
    this.#isExclusive = isExclusive;
  }

  /** Whether the journal has a valid header, which guarantees a commit point for writes to the database. */
  get isActive(): boolean {
    return this.#isActive;
  }

  /** Call before each change to the database file. */
  noteChange(): void {
    if (this.#changes === "none") this.#changes = "made";
    if (this.#changes === "rejected") this.#changes = "undone";
    this.#isClosed = false;
  }

  override write(at: number, bytes: Uint8Array): MaybePromise<void> {
    const hasMagic = MAGIC.every((byte, i) => byte === bytes[i]);
    // The magic alone ends a super-journal's name. SQLite would then ignore an error at the commit point.
    if (hasMagic && bytes.length === MAGIC.length) throw new NotPermitted(SUPER_JOURNAL_REJECTION);
    if (at === 0 && !hasMagic) {
      const copy = bytes.slice();
      return andThen(this.#end(), () => super.write(at, copy));
    }
    super.write(at, bytes);
    if (this.#changes !== "none") this.#changes = "made";
    this.#isActive ||= at === 0;
  }

  override truncate(size: number): MaybePromise<void> {
    return andThen(size === 0 ? this.#end() : undefined, () => super.truncate(size));
  }

  closing(): void {
    this.#isClosed = true;
  }

  removing(): MaybePromise<void> {
    // SQLite closes a journal before deleting it. Another program's `rm` must not commit half a transaction.
    if (this.#changes !== "none" && !this.#isClosed) throw unfinished();
    return this.#end();
  }

  #end(): MaybePromise<void> {
    if (this.#changes !== "none" && !this.#isExclusive()) throw unfinished();
    return andThen(this.#finishChanges(), () => {
      this.#changes = "none";
      this.#isActive = false;
    });
  }

  #finishChanges(): MaybePromise<void> {
    if (this.#changes === "none") return;
    return this.#database.commit(this.#changes === "undone").catch((error) => {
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
