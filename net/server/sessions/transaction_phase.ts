/** The phases of a session's transaction, and the transitions between them. */
import { assert } from "../../../core/base/assert.ts";

/**
 * - `idle`: each statement runs in its own transaction.
 * - `beginning`: BEGIN is in flight, and may be waiting for the write lock.
 * - `open`: statements run in the transaction.
 * - `aborted`: a statement failed and rolled the transaction back. As in SQLite, the session is back in autocommit
 * mode, and settings take effect. Other statements fail until the client sends ROLLBACK, COMMIT or BEGIN, so that the
 * rest of the transaction cannot commit alone. See `RunOptions.readsAfterAbort` for the exception.
 * - `lost`: like `aborted`, but the transaction ended between two statements, together with the previous session. The
 * client may still rely on SQLite ignoring `PRAGMA foreign_keys` inside a transaction, so that fails too.
 * - `closed`: every statement fails.
 */
export type TransactionPhase = "idle" | "beginning" | "open" | "aborted" | "lost" | "closed";

const NEXT_PHASES: Readonly<Record<TransactionPhase, readonly TransactionPhase[]>> = {
  idle: ["beginning", "lost", "closed"],
  beginning: ["open", "idle", "closed"],
  open: ["idle", "aborted", "closed"],
  aborted: ["idle", "beginning", "closed"],
  lost: ["idle", "beginning", "closed"],
  closed: [],
};

export function assertTransition(from: TransactionPhase, to: TransactionPhase): void {
  assert(NEXT_PHASES[from].includes(to), () => `A session's transaction cannot change from ${from} to ${to}`);
}
