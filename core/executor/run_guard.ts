import type { ErrorCode } from "../base/errors.ts";
import type { SessionLimits } from "../sql/session_limits.ts";
import type { CancelFlag } from "../sql/sql_session.ts";

/** A session polls the guard before each page read, and also once per this many VDBE operations. */
const OPERATIONS_PER_CHECK = 20;
export const CHECKS_MAX = 64;

/**
 * Limits for sessions on the main thread. Copying larger values or results would block the thread for
 * milliseconds.
 */
export const INLINE_SESSION_LIMITS: Partial<SessionLimits> = {
  progressOperations: OPERATIONS_PER_CHECK,
  valueBytesMax: 16 * 1024,
  resultBytesMax: 64 * 1024,
  // Keep the WAL small, because a checkpoint copies every WAL page into the overlay.
  walBytesMax: 1024 * 1024,
};

/**
 * Stops a statement that does too much work for the main thread. The earlier bytecode inspection limits only
 * the cost of each operation. The number of operations and page reads depends on the data, so it must be
 * limited at run time.
 */
export class RunGuard implements CancelFlag {
  #checksLeft = 0;

  begin(statements: number): void {
    this.#checksLeft = statements * CHECKS_MAX;
  }

  isCancelled(): boolean {
    return --this.#checksLeft < 0;
  }
}

/** Errors that are specific to one request and do not disqualify its SQL from running inline. */
const REQUEST_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "constraint_failed",
  "parameter_mismatch",
  "read_only",
]);

/** Whether a statement that failed with this error on the main thread would also fail in an executor. */
export function isRequestError({ code }: { readonly code: ErrorCode }): boolean {
  return REQUEST_ERRORS.has(code);
}
