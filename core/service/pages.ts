import type { LogIndex, Milliseconds, PageNumber, Term } from "../base/ids.ts";
import type { Frame } from "../pages/entry_body.ts";
import type { TokenAge } from "./sql.ts";

/** Page-level access to databases, for a SQLite instance that runs outside walraft. */
export interface Pages {
  /**
   * Opens a view of a database's pages. The caller must close it.
   *
   * @param at the index of a previously opened view; defaults to the latest committed state
   */
  openPages(
    name: string,
    at: LogIndex | undefined,
    timeoutMs: Milliseconds,
    token?: TokenAge,
  ): Promise<PageView>;
  /**
   * Acquires the database's write lock, waiting for it as a transaction does. Fails with `not_leader` unless
   * this node is the leader.
   */
  openPageWriter(name: string, options: PageWriterOptions): Promise<PageWriter>;
}

/**
 * A database at one point in time, as the pages of a plain `.db` file. It is readable until it is closed or
 * the Raft log fills up.
 */
export interface PageView {
  /**
   * The log index of the newest change in the view. New views have the same index until the database is
   * written.
   */
  readonly index: LogIndex;
  readonly pageSize: number;
  readonly pageCount: number;
  /**
   * Reads `count` consecutive pages, all of which must be within the file.
   * @throws NodeError `view_expired`, `data_damaged`
   */
  read(first: PageNumber, count: number): Promise<Uint8Array>;
  close(): void;
}

/**
 * Holds a database's write lock for an external SQLite instance, which commits transactions by sending pages.
 * Other writes are rejected while the lock is held.
 */
export interface PageWriter {
  /** False after `close`, a timeout, the loss of leadership, or a commit with an unknown outcome. */
  readonly isOpen: boolean;
  /**
   * The index of the newest commit, as in `PageView`, and the term of its entry. The term is 0 if it is no
   * longer known.
   */
  readonly index: LogIndex;
  readonly term: Term;
  readonly pageSize: number;
  /**
   * Commits the pages as one transaction. Resolves when the leader has appended the transaction to its Raft
   * log. The call fails with the same errors as a write.
   *
   * @param base the index that the transaction read from, which must equal `index`
   */
  commit(base: LogIndex, pages: readonly Frame[], timeoutMs: Milliseconds): PageCommit | Promise<PageCommit>;
  /**
   * Extends the lock until `holdMs` from now. If the writer has already closed, the call fails with an error
   * that explains why it closed.
   */
  renew(holdMs: Milliseconds): void | Promise<void>;
  close(): void;
}

export interface PageCommit {
  /** The entry's index and term, from which a later leader can determine whether it was committed. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Resolves when a majority has the entry. */
  readonly committed: Promise<unknown>;
}

export interface PageWriterOptions {
  /** The program's name, which appears in the errors that other clients receive. */
  readonly holder: string;
  /** The writer closes automatically if `renew` is not called for this long. */
  readonly holdMs: Milliseconds;
  readonly timeoutMs: Milliseconds;
}
