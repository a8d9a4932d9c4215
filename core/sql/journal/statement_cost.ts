/**
 * Estimates the work of a statement, in SQLite's virtual machine operations. Unlike a time, that count does not depend
 * on the machine's load, so the same transaction takes the write lock at the same statement in every run.
 */
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import type { SqlSession } from "../sql_session.ts";

const OPERATIONS_PER_MS = 25_000;
/** The work of binding a statement's parameters, and of encoding and comparing its result. */
const STATEMENT_COST = 500;
/** One operation can be slow, such as a function call. A shorter time than this may be due to other processes. */
const TIMED_MS_MIN = 100;

/** The work of one request to a transaction, apart from running its statement. */
export const REQUEST_COST = 4_000;
/** See `LIMITS.journalMsMax`. */
export const JOURNAL_COST_MAX: number = LIMITS.journalMsMax * OPERATIONS_PER_MS;

export function withCost<T>(
  { meter }: SqlSession,
  clock: Clock,
  run: () => T,
): readonly [result: T, cost: number] {
  const [{ operations }, startMs] = [meter, clock.nowMs()];
  const result = run();
  const ms = clock.nowMs() - startMs;
  // An inline statement is aborted long before this time, so it can only have been preempted.
  const timed = ms < TIMED_MS_MIN || meter.isInline ? 0 : ms * OPERATIONS_PER_MS;
  return [result, STATEMENT_COST + Math.max(meter.operations - operations, timed)];
}
