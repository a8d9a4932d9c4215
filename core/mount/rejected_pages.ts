import { Buffer } from "node:buffer";
import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import type { PageNumber } from "../base/ids.ts";
import type { DatabaseFile } from "./database_file.ts";
import { PageSet } from "./page_set.ts";
import { NotPermitted } from "./side_file.ts";

/**
 * The pages of rejected writes. The kernel caches a write before the mount can reject it, so a transaction may have
 * read those bytes, and its connection may keep them indefinitely. A commit makes every other connection discard
 * its cache, so a page is safe once an intact copy of it has been changed and committed.
 */
export class RejectedPages {
  readonly #database: DatabaseFile;
  readonly #pages = new PageSet();
  /** Connections that opened their files after this handle cannot have read the bytes. */
  #newestHandle = 0;
  /** For each WAL handle whose commit failed, the pages that its connection has read again. */
  readonly #reloaded = new Map<number, PageSet>();

  constructor(database: DatabaseFile) {
    this.#database = database;
  }

  add(page: PageNumber, newestHandle: number): void {
    this.#pages.add(page);
    this.#newestHandle = newestHandle;
    this.#reloaded.clear();
  }

  /** A rollback journal shows exactly what the connection read. */
  checkOriginal(page: PageNumber, original: Uint8Array): MaybePromise<void> {
    if (!this.#pages.has(page)) return;
    const copy = original.slice();
    return andThen(this.#database.read((page - 1) * copy.length, copy.length), (stored) => {
      if (Buffer.compare(stored, copy) === 0) return;
      throw new NotPermitted(
        `the connection read page ${page} from a write that was rejected; reopen the database`,
      );
    });
  }

  /** A WAL does not show what the connection read, but SQLite reloads the pages of a commit that fails. */
  checkWalCommit(pages: readonly PageNumber[], handle: number): void {
    if (this.#pages.isEmpty || handle > this.#newestHandle) return;
    const reloaded = this.#reloaded.get(handle) ?? new PageSet();
    const doubtful = pages.filter((page) => this.#pages.has(page) && !reloaded.has(page));
    if (doubtful.length === 0) return;
    for (const page of doubtful) reloaded.add(page);
    this.#reloaded.set(handle, reloaded);
    throw new NotPermitted(
      `the connection may have read page ${
        doubtful[0]
      } from a write that was rejected; retry the transaction`,
    );
  }

  /** Call when a transaction that passed its check has committed. */
  noteCommit(pages: Iterable<PageNumber>): void {
    if (!this.#pages.isEmpty) { for (const page of pages) this.#pages.delete(page); }
  }
}
