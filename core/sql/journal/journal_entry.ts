/** Replays the recorded statements of a deferred transaction, and compares their results. */
import { Buffer } from "node:buffer";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import { ResultCode, SqliteError } from "../engine.ts";
import type { SqlSession } from "../sql_session.ts";
import type { EncodedFields, Statement } from "../values.ts";
import type { Counters, Expected, Recorded } from "./recorded.ts";

export interface JournalEntry extends Statement {
  readonly recorded: Recorded;
}

export function isJournalEntry(statement: Statement | undefined): statement is JournalEntry {
  return statement?.recorded !== undefined;
}

export function isExpected(
  expected: Expected,
  { bytes, outcome }: Pick<EncodedFields, "bytes" | "outcome">,
): boolean {
  if (bytes.length !== expected.size) return false;
  if (expected.counters !== undefined && !areSameCounters(expected.counters, outcome)) return false;
  return typeof expected.bytes === "string"
    ? hexDigestOf(bytes) === expected.bytes
    : Buffer.compare(bytes, expected.bytes) === 0;
}

/** A client sees `totalChanges` only through a query, whose result is compared. */
function areSameCounters(a: Counters, b: Counters | undefined): boolean {
  return String(a.changes) === String(b?.changes) && String(a.lastInsertRowid) === String(b?.lastInsertRowid);
}

/**
 * Repeats a statement that succeeded before. The caller must roll back after an error.
 * @throws NodeError transaction_conflict unless `run` returns the result that the client received
 */
export function replay({ recorded: { expected } }: JournalEntry, run: () => EncodedFields): EncodedFields {
  let fields: EncodedFields;
  try {
    fields = run();
  } catch (error) {
    throw dependsOnData(error) ? replayConflict() : error;
  }
  if (expected !== undefined && !isExpected(expected, fields)) throw replayConflict();
  return fields;
}

/** Limits the time for which a commit keeps other writers waiting, if its statements have become slow on newer data. */
export function withinReplayTime(session: SqlSession, clock: Clock, run: () => void): void {
  const { deadlineMs } = session;
  const untilMs = Math.min(deadlineMs, clock.nowMs() + LIMITS.transactionRereadMsMax);
  session.moveDeadline(untilMs);
  try {
    run();
  } catch (error) {
    // Unlike a timeout, a conflict makes the retry take the write lock.
    throw error instanceof SqliteError && untilMs < deadlineMs && clock.nowMs() >= untilMs
      ? replayConflict()
      : error;
  } finally {
    session.moveDeadline(deadlineMs);
  }
}

const SQLITE_MISMATCH = 20;
export const SQLITE_BUSY_SNAPSHOT = 517;

/** Whether the rows or the schema caused the error, as opposed to a limit or a fault. */
export function dependsOnData(error: unknown): boolean {
  if (!(error instanceof SqliteError)) return false;
  const code = error.primaryCode;
  return code === ResultCode.error || code === ResultCode.constraint || code === SQLITE_MISMATCH;
}

export function replayConflict(): NodeError {
  return new NodeError(
    "transaction_conflict",
    "Transaction rolled back: another write changed the result of one of its statements; " +
      "retry the whole transaction, or use BEGIN IMMEDIATE to take the write lock first",
    { sqlite_code: SQLITE_BUSY_SNAPSHOT },
  );
}
