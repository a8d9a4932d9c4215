import type { ErrorCode } from "../base/errors.ts";
import type { SessionLimits } from "../sql/session_limits.ts";
import type { CancelFlag } from "../sql/sql_session.ts";

/** A session asks whether to stop before each page that it reads, and after so many operations. */
const OPERATIONS_PER_QUESTION = 20;
export const QUESTIONS_MAX = 64;

/** Limits of sessions on the main thread: what copies larger values, or more of them, takes milliseconds. */
export const SHORT_SESSION_LIMITS: Partial<SessionLimits> = {
  progressOperations: OPERATIONS_PER_QUESTION,
  valueBytesMax: 16 * 1024,
  resultBytesMax: 64 * 1024,
  // A checkpoint into the overlay copies each page once.
  walBytesMax: 1024 * 1024,
};

/**
 * Stops a statement that does too much for the main thread. Its program tells what each operation takes, but how many there are,
 * and how many pages they read, depends on the data.
 */
export class RunGuard implements CancelFlag {
  #questionsLeft = 0;

  begin(statements: number): void {
    this.#questionsLeft = statements * QUESTIONS_MAX;
  }

  isCancelled(): boolean {
    return --this.#questionsLeft < 0;
  }
}

/** Errors that say something about a request, not about its text. */
const RESPONSES: ReadonlySet<ErrorCode> = new Set(["constraint_failed", "parameter_mismatch", "read_only"]);

/** Whether a statement that failed so on the main thread would fail so anywhere. */
export function isResponse({ code }: { readonly code: ErrorCode }): boolean {
  return RESPONSES.has(code);
}
