import { LIMITS } from "../base/limits.ts";

/** The limits of one session. `--memory`, inline statements and tests lower the defaults. */
export interface SessionLimits {
  /** The maximum size of a transaction in memory. */
  readonly transactionBytesMax: number;
  /** The maximum size of a transaction, including the part on disk. */
  readonly spilledTransactionBytesMax: number;
  readonly spillAfterBytes: number;
  /** The maximum size of a Raft log entry. A larger transaction is split across several entries. */
  readonly entryBytesMax: number;
  readonly walBytesMax: number;
  readonly temporaryBytesMax: number;
  readonly heapBytesMax: number;
  /** The maximum size of a string, blob or row. */
  readonly valueBytesMax: number;
  readonly resultRowsMax: number;
  readonly resultBytesMax: number;
  readonly idempotencyAnswerBytesMax: number;
  readonly idempotencyKeyBytesMin: number;
  /**
   * The maximum expression depth. If this is Infinity, the check is disabled and only the stack size limits
   * the depth. See expression_depth.ts.
   */
  readonly expressionDepthMax: number;
  readonly cachedStatementCountMax: number;
  /**
   * In a database up to this size, outdated indexes are rebuilt before the first write. See
   * `outdated_indexes.ts`.
   */
  readonly reindexedAtOnceBytesMax: number;
  /** The size of SQLite's page cache, in KiB. */
  readonly cacheKib: number;
  /**
   * The number of virtual machine operations between checks for cancellation and timeout. A check costs only
   * 0.1 µs. A single operation can take milliseconds (`json_extract` on a large value), so an interval of
   * 4,000 could overrun a deadline by seconds.
   */
  readonly progressOperations: number;
}

export const DEFAULT_SESSION_LIMITS: SessionLimits = {
  transactionBytesMax: LIMITS.transactionBytesMax,
  spilledTransactionBytesMax: Infinity,
  spillAfterBytes: LIMITS.spillAfterBytes,
  entryBytesMax: LIMITS.entryBytesMax,
  walBytesMax: LIMITS.walBytesMax,
  temporaryBytesMax: LIMITS.temporaryBytesMax,
  heapBytesMax: LIMITS.engineHeapBytesMax,
  valueBytesMax: LIMITS.valueBytesMax,
  resultRowsMax: LIMITS.resultRowsMax,
  resultBytesMax: LIMITS.resultBytesMax,
  idempotencyAnswerBytesMax: LIMITS.idempotencyAnswerBytesMax,
  idempotencyKeyBytesMin: LIMITS.idempotencyKeyBytesMin,
  expressionDepthMax: LIMITS.expressionDepthMax,
  cachedStatementCountMax: LIMITS.cachedStatementCountMax,
  reindexedAtOnceBytesMax: LIMITS.reindexedAtOnceBytesMax,
  cacheKib: 8 * 1024,
  progressOperations: 200,
};

/** The default values of the limits that `--memory` lowers, by the names that errors use. */
const LOWERED_BY_BUDGET: Readonly<Record<string, number>> = {
  engine_heap_bytes: LIMITS.engineHeapBytesMax,
  temporary_bytes: LIMITS.temporaryBytesMax,
  transaction_bytes: LIMITS.transactionBytesMax,
  result_bytes: LIMITS.resultBytesMax,
};

/** Whether an exceeded limit is below its default. A client receives such an error only under `--memory`. */
export function isLoweredByBudget(
  { name, value }: { readonly name: string; readonly value: number },
): boolean {
  return value < (LOWERED_BY_BUDGET[name] ?? 0);
}
