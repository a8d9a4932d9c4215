import {
  firstRecordAt,
  JOURNAL_HEADER_BYTES,
  PAGE_NUMBER_BYTES,
} from "../../sqlite_format/journal_format.ts";
import type { GuardedFile, WriteCall } from "../change_guard.ts";
import type { Entry } from "../entry.ts";
import type { JournalMark } from "../journal_marks.ts";
import type { Path } from "../stored_format.ts";
import type { WorkingCopy } from "../working_copy.ts";
import { PAGE_BYTES_MIN, startOf } from "./sqlite_files.ts";

/**
 * Recognizes the transactions of a SQLite that takes no POSIX locks, as with `nolock=1` or the `unix-dotfile` VFS. Unlike
 * a program that copies a journal, SQLite writes the first record's page number in a call of its own.
 */
export class LocklessWriters {
  readonly #copy: WorkingCopy;
  /** For each journal, the open files through which its last transaction writes. */
  readonly #handles = new WeakMap<
    Entry,
    { readonly journal: number | undefined; database?: number | undefined }
  >();

  constructor(copy: WorkingCopy) {
    this.#copy = copy;
  }

  /** Call for each write to a journal whose database has no write lock. */
  markFor(journal: Entry, { handle }: GuardedFile, { at, bytes }: WriteCall): JournalMark {
    const startsRecords = bytes.length === PAGE_NUMBER_BYTES && at > 0 && at % PAGE_BYTES_MIN === 0 &&
      at === firstRecordAt(startOf(this.#copy.disk, journal.paths[0]!, JOURNAL_HEADER_BYTES));
    if (startsRecords) this.#handles.set(journal, { journal: handle });
    else if (this.#handles.get(journal)?.journal !== handle) this.#handles.delete(journal);
    return this.#handles.has(journal) ? "lockless" : "stored";
  }

  /** Call for each write to a database without a lock. Returns whether it belongs to its journal's transaction. */
  mayWrite(database: Path, { handle }: GuardedFile): boolean {
    const handles = this.#handles.get(this.#copy.byPath.get(`${database}-journal`)!);
    return handles !== undefined && (handles.database ??= handle) === handle;
  }
}
