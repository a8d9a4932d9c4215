import type { LogIndex, Milliseconds, PageNumber, Term } from "../base/ids.ts";
import type { Frame } from "../pages/entry_body.ts";

/** Databases as pages, for a SQLite outside of walraft. */
export interface Pages {
  /**
   * The pages of a database, for a SQLite outside of walraft; whoever opens them closes them.
   *
   * @param at index of a view that was open before; undefined: everything that is committed now
   */
  openPages(
    name: string,
    at: LogIndex | undefined,
    timeoutMs: Milliseconds,
    tokenCreatedMs?: Milliseconds,
  ): Promise<PageView>;
  /** Waits for the writer of the database, as a transaction does, and keeps it. On the leader only: elsewhere `not_leader`. */
  openPageWriter(name: string, options: PageWriterOptions): Promise<PageWriter>;
}

/** A database at one moment, as the pages of a plain `.db` file. Readable until it is closed, or until the log is full. */
export interface PageView {
  /** Log index of the newest change that the view shows. The same as long as nothing is written. */
  readonly index: LogIndex;
  readonly pageSize: number;
  readonly pageCount: number;
  /** `count` pages one after the other, all within the file. @throws NodeError `view_expired`, `data_damaged` */
  read(first: PageNumber, count: number): Promise<Uint8Array>;
  close(): void;
}

/** The writer of a database for a SQLite outside of walraft, which sends the pages of its transactions. Others are refused meanwhile. */
export interface PageWriter {
  /** False after `close`, its time limit, the loss of leadership, or a commit whose outcome is unknown. */
  readonly isOpen: boolean;
  /** The newest commit, as `PageView` names it, and the term of its entry; 0 where nobody knows it any more. */
  readonly index: LogIndex;
  readonly term: Term;
  readonly pageSize: number;
  /**
   * Makes one transaction of the pages, and resolves when the leader has logged it. Errors as of a write.
   *
   * @param base the index that the transaction has read; refused unless it is `index`
   */
  commit(base: LogIndex, pages: readonly Frame[], timeoutMs: Milliseconds): PageCommit | Promise<PageCommit>;
  /** Keeps the writer for so long from now on. Once the writer has ended, this fails with the reason. */
  renew(holdMs: Milliseconds): void | Promise<void>;
  close(): void;
}

export interface PageCommit {
  /** Index and term of its entry. By these the next leader can tell whether it was committed. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Resolves when a majority has it. */
  readonly committed: Promise<unknown>;
}

export interface PageWriterOptions {
  /** Name of the program, for errors of other clients. */
  readonly holder: string;
  /** The writer closes by itself after so long without `renew`. */
  readonly holdMs: Milliseconds;
  readonly timeoutMs: Milliseconds;
}
