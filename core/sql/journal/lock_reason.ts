import { NodeError } from "../../base/errors.ts";

/** Why a transaction took the write lock although its database allows concurrent transactions. */
export const LOCK_REASONS = {
  statement: "a statement cannot be replayed, such as a schema change, a PRAGMA or a CALL",
  random: "a statement used randomness",
  virtual_table: "a statement wrote to a virtual table",
  error: "a statement failed",
  size: "the transaction or one of its statements was too large or too slow",
  memory: "the memory for journals was full",
  retry: "the client's recent transactions conflicted",
} as const;

export type LockReason = keyof typeof LOCK_REASONS;

/** Returns the error with which a rehearsal asks for the write lock. It never reaches a client. */
export function needsLock(reason: LockReason): NodeError {
  return new NodeError("read_only", reason);
}

/** Returns the reason for a rehearsal's error. */
export function lockReasonOf({ message }: NodeError): LockReason {
  return Object.hasOwn(LOCK_REASONS, message) ? message as LockReason : "error";
}
