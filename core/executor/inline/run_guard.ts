import type { ErrorCode } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { SessionLimits } from "../../sql/session_limits.ts";
import type { CancelFlag } from "../../sql/sql_session.ts";

/** A session polls the guard before each page read, and also once per this many VDBE operations. */
const OPERATIONS_PER_CHECK = 20;
export const CHECKS_MAX = 64;
const CHECKS_PER_TIMED = 8;
/**
 * A run may continue beyond `CHECKS_MAX` while it is within both of these limits. The count also bounds
 * it in the simulator, whose clock stands still.
 */
export const EXTENSION = { ms: 1, checksMax: 1_024 };
/** No run continues after this long. Functions of large values can take longer within `CHECKS_MAX`. */
export const RUN_MS_MAX = 10;

/**
 * Limits for sessions on the main thread. Copying larger values or results would block the thread for
 * milliseconds.
 */
export const INLINE_SESSION_LIMITS: Partial<SessionLimits> = {
  progressOperations: OPERATIONS_PER_CHECK,
  valueBytesMax: 16 * 1024,
  limitsCalls: true,
  resultBytesMax: 64 * 1024,
  // Keep the WAL small, because a checkpoint copies every WAL page into the overlay.
  walBytesMax: 1024 * 1024,
  // The guard cannot stop a commit or a rollback to a savepoint, so limit the pages that they copy.
  transactionBytesMax: 1024 * 1024,
  temporaryBytesMax: 1024 * 1024,
};

/**
 * Stops a statement that does too much work for the main thread. The earlier bytecode inspection limits only
 * the cost of each operation. The number of operations and page reads depends on the data, so it must be
 * limited at run time.
 */
export class RunGuard implements CancelFlag {
  #statements = 0;
  #checks = 0;
  #beganMs: Milliseconds = 0;
  #checkedMs: Milliseconds = 0;
  /** The longest time between two clock readings. It is probably a preemption or a garbage collection, so it does not count. */
  #gapMs: Milliseconds = 0;

  begin(statements: number): void {
    this.#statements = statements;
    this.#checks = 0;
  }

  /** Whether the latest run needed more than `CHECKS_MAX` checks per statement. */
  get isExtended(): boolean {
    return this.#checks > this.#statements * CHECKS_MAX;
  }

  /** Reading the clock costs more than the operations between two checks, so a short run mostly only counts them. */
  skipsCheck(): boolean {
    if (this.#checks % CHECKS_PER_TIMED === 0 || this.isExtended) return false;
    this.#checks++;
    return true;
  }

  isCancelled(nowMs: Milliseconds): boolean {
    if (this.#checks++ === 0) {
      this.#beganMs = nowMs;
      this.#gapMs = 0;
    } else this.#gapMs = Math.max(this.#gapMs, nowMs - this.#checkedMs);
    this.#checkedMs = nowMs;
    const runMs = nowMs - this.#beganMs - this.#gapMs;
    if (!this.isExtended) return runMs >= RUN_MS_MAX;
    return this.#checks > EXTENSION.checksMax || runMs >= EXTENSION.ms;
  }
}

/** Errors that are specific to one request and do not disqualify its SQL from running inline. */
const REQUEST_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "constraint_failed",
  "parameter_mismatch",
  "read_only",
  "transaction_conflict",
]);

/** Whether a statement that failed with this error on the main thread would also fail in an executor. */
export function isRequestError({ code }: { readonly code: ErrorCode }): boolean {
  return REQUEST_ERRORS.has(code);
}
