/** Marks the error with which a MySQL statement asks its session to call a lock function. */
export const DEFERRED_CALL = "deferred lock call";

/** The client never receives such an error, because the session runs the statement again. */
export function isDeferredCall(error: unknown): boolean {
  return error instanceof Error && error.message.includes(`'${DEFERRED_CALL} `);
}
