import type { Milliseconds } from "../../base/ids.ts";

/** Statements that poll for cancellation at most this often do little work. */
const FEW_CHECKS = 64;
/** The most CPU time that is reported for a statement that did little work. */
const LITTLE_WORK_MS = 0.5;
/** The most CPU time that is attributed to a new session's empty statement and page caches. */
const COLD_MS_MAX = 5;

/**
 * Returns the CPU time to report for successful statements. If they did little work in a new session, the time went
 * into filling its caches. Reporting it would queue this SQL behind longer statements in every database.
 */
export function reportedCostMs(
  statementCount: number,
  checkCount: number,
  usedMs: Milliseconds,
  isNewSession: boolean,
): Milliseconds {
  const isCold = isNewSession && checkCount <= FEW_CHECKS && usedMs <= COLD_MS_MAX;
  return isCold ? Math.min(usedMs, statementCount * LITTLE_WORK_MS) : usedMs;
}
