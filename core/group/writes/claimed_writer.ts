import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, Term } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import {
  type ActiveStatement,
  cancelledByOthers,
  type CancelOutcome,
} from "../../executor/monitoring/active_statement.ts";
import type { PageCommit, PageWriter } from "../../service/pages.ts";
import { encodePages, type Frame } from "../../pages/entry_body.ts";
import { FileView } from "../reads/file_view.ts";
import type { EntryAt } from "./commit_queue.ts";
import { checkOutsidePages } from "./outside_pages.ts";
import { describePending, type PendingClaim } from "./pending_write.ts";
import type { HeldWriter, WriteLockHolder } from "./write_lock_holder.ts";

/**
 * Holds a database's write lock while an external SQLite instance has the database claimed. That instance
 * caches pages, so no other client may write. Other writes fail immediately with an error that names the lock
 * holder. No session is open during the claim, and the next session reads the changes from the log.
 */
export class ClaimedWriter implements PageWriter, WriteLockHolder {
  readonly requestCount = 1;
  /** A claim survives a leader change, because the next leader can determine what was committed. */
  readonly needsLeader = false;
  readonly #pending: PendingClaim;
  readonly #writer: HeldWriter;
  #untilMs: Milliseconds;
  /** The log index of the latest commit, and page 1 as of that commit. */
  #index: LogIndex = 0;
  #first: Uint8Array | undefined;
  #hasBegun = false;
  #isCommitting = false;
  #hasCommitted = false;
  /** When `#isCommitting` last changed. */
  #sinceMs: Milliseconds;
  /** The reason why the claim ended. */
  #end: NodeError | undefined;

  constructor(pending: PendingClaim, writer: HeldWriter) {
    this.#pending = pending;
    this.#writer = writer;
    this.#sinceMs = writer.deps.clock.nowMs();
    this.#untilMs = this.#sinceMs + pending.holdMs;
  }

  get isOpen(): boolean {
    return this.#end === undefined;
  }

  get index(): LogIndex {
    return this.#index;
  }

  get term(): Term {
    return this.#writer.deps.log.termAt(this.#index) ?? 0;
  }

  get pageSize(): number {
    return this.#writer.database.pageSize;
  }

  begin(): void {
    const { database, deps: { pool } } = this.#writer;
    // Close the session, because it would not see the pages that the external SQLite writes.
    pool.closeWriter(database);
    void this.#begin();
  }

  /** Waits until all entries now in the Raft log are committed, and then hands the write lock to the client. */
  async #begin(): Promise<void> {
    const { database, deps: { log, pool } } = this.#writer;
    try {
      await log.confirmed(log.tip(), this.#pending.deadlineMs);
      const view = new FileView(database.openView(), pool.pages);
      try {
        this.#first = await view.read(1, 1);
        this.#index = view.index;
      } finally {
        view.close();
      }
      if (this.#end !== undefined) throw this.#end;
      this.#hasBegun = true;
      this.#pending.resolve(this);
    } catch (error) {
      this.#finish(notClaimed());
      this.#pending.reject(error as NodeError);
    }
  }

  commit(
    base: LogIndex,
    pages: readonly Frame[],
    timeoutMs: Milliseconds,
  ): PageCommit {
    const { database, deps: { clock, quotas } } = this.#writer;
    this.#checkBase(base);
    if (pages.length === 0) return { index: base, term: this.term, committed: Promise.resolve() };
    assert(this.#first !== undefined, "A mount committed before it began");
    quotas.countWrite(database);
    const { frames, pageCount } = checkOutsidePages(database, this.#first, pages);
    if (pageCount > database.tipPageCount) {
      quotas.requireWithinQuota(database.name, pageCount * database.pageSize);
    }
    const bodies = encodePages(frames, {
      wallMs: clock.wallMs(),
      databaseId: database.id,
      pageSize: database.pageSize,
      pageCount,
      entryBytesMax: LIMITS.entryBytesMax,
    });
    const entered = this.#writer.propose(this, bodies);
    this.#hasCommitted = true;
    const first = frames[0]?.pageNumber === 1 ? frames[0].bytes : this.#first;
    const committed = this.#settle(entered, first, clock.nowMs() + timeoutMs);
    // The caller may have stopped waiting.
    committed.catch(() => {});
    return { ...entered, committed };
  }

  async #settle(entered: EntryAt, first: Uint8Array, deadlineMs: Milliseconds): Promise<void> {
    this.#setCommitting(true);
    try {
      this.#index = await this.#writer.deps.log.committed(entered, deadlineMs);
      this.#first = first;
    } catch (error) {
      // The database's state is now unknown, so end the claim.
      this.#finish(notClaimed());
      throw error;
    } finally {
      this.#setCommitting(false);
    }
  }

  #setCommitting(isCommitting: boolean): void {
    this.#isCommitting = isCommitting;
    this.#sinceMs = this.#writer.deps.clock.nowMs();
  }

  #checkBase(base: LogIndex): void {
    if (this.#end !== undefined) throw this.#end;
    const { name } = this.#writer.database;
    if (this.#isCommitting) {
      throw new NodeError("bad_request", `Cannot commit pages to ${name}: another commit is in progress`);
    }
    if (base === this.#index) return;
    throw new NodeError(
      "bad_request",
      `Cannot commit pages to ${name} that were made at index ${base}: the database is at ${this.#index}`,
    );
  }

  renew(holdMs: Milliseconds): void {
    if (this.#end !== undefined) throw this.#end;
    this.#untilMs = this.#writer.deps.clock.nowMs() + holdMs;
  }

  close(): void {
    this.#finish(notClaimed());
  }

  #finish(end: NodeError): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    const { database, deps: { systemTables } } = this.#writer;
    // The client may have copied in a file that has system tables, so add them to the list. If that fails, it
    // is retried at the next system table change.
    if (this.#hasCommitted) systemTables.addFrom(database).catch(() => {});
    this.#writer.leave(this);
  }

  /** Ends the claim because leadership was lost or the database was dropped. */
  lose(error: NodeError): void {
    this.#end ??= error;
  }

  /** Ends a claim that its client has not renewed in time. */
  expire(nowMs: Milliseconds): void {
    if (nowMs < this.#untilMs || this.#isCommitting) return;
    this.#finish(this.#hasBegun ? notClaimed() : notBegun(this.#writer.database.name));
  }

  active(): ActiveStatement[] {
    const state = this.#isCommitting ? "waits_for_majority" : "idle";
    const cancel = (): CancelOutcome => {
      this.#finish(cancelledByOthers("The mount ended"));
      return this.#isCommitting ? "logged" : "cancelled";
    };
    return [describePending(this.#pending, { state, stateSinceMs: this.#sinceMs }, cancel)];
  }

  /** Returns the error for other clients that try to write. */
  rejection(): NodeError {
    const { database, deps: { clock } } = this.#writer;
    const seconds = Math.max(1, Math.ceil((this.#untilMs - clock.nowMs()) / 1_000));
    return new NodeError(
      "database_mounted",
      `Cannot write to ${database.name}: ${this.#pending.holder} has mounted it for writing until it closes the database, ` +
        `or for ${seconds} s if it stops responding; nothing was logged`,
    );
  }
}

function notBegun(name: string): NodeError {
  return new NodeError("timeout", `Timed out while taking the write lock of ${name}; try again`);
}

function notClaimed(): NodeError {
  return new NodeError(
    "not_found",
    "Cannot commit pages: the database is no longer mounted, so other clients may write to it; mount it again",
  );
}
