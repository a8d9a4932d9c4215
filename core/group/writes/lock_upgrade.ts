/**
 * Checks that a deferred transaction's results still hold after it has taken the write lock. The database cannot change
 * during these checks.
 */
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { CancelSignal } from "../../base/ports.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { Transaction } from "../../service/sql.ts";
import { replayConflict } from "../../sql/journal/journal_entry.ts";
import type { Journal } from "../concurrent/journal.ts";
import { asNotLogged } from "./pending_write.ts";
import type { PointInTime, SnapshotDeps } from "./transaction_snapshot.ts";

export interface Upgrade extends SnapshotDeps {
  readonly pool: SqlPool;
  readonly name: string;
  readonly journal: Journal;
  readonly deadlineMs: Milliseconds;
  readonly signal: CancelSignal | undefined;
}

/**
 * Repeats a concurrent transaction in the writer, which compares each result.
 * @param firstIndex the index of the transaction's first view
 */
export async function replayIn(
  writer: Transaction,
  firstIndex: LogIndex | undefined,
  upgrade: Upgrade,
): Promise<void> {
  const { reads, writes, clock, name, journal, deadlineMs, signal } = upgrade;
  const latest = reads.openView(name);
  latest.close();
  const isLate = !writes.isPublished(name) || latest.index !== firstIndex;
  for (const entry of journal.entries) {
    const { format, rowShape } = entry.recorded;
    const options = { format, rowShape, timeoutMs: Math.max(1, deadlineMs - clock.nowMs()), signal };
    try {
      await writer.run({ ...entry, recorded: { ...entry.recorded, isLate } }, options);
    } catch (error) {
      // The writer's error also has the counters of the failed replay, which are not the client's.
      throw error instanceof NodeError && error.code === "transaction_conflict" ? replayConflict() : error;
    }
  }
}

/** Returns whether the queries of a transaction that has not written still have the same results. */
export async function areReadsValid({ database, index }: PointInTime, upgrade: Upgrade): Promise<boolean> {
  const { reads, pool, writes, clock, name, journal, deadlineMs } = upgrade;
  // Wait until all of the database's logged writes are published. This transaction has written nothing, so
  // a failed wait must not be reported as `commit_unknown`.
  try {
    if (!writes.isPublished(name)) await writes.barrier(deadlineMs);
  } catch (error) {
    throw asNotLogged(error);
  }
  const now = reads.openView(name);
  try {
    if (now.database === database && now.index === index) return true;
    const untilMs = clock.nowMs() + LIMITS.transactionRereadMsMax;
    return await journal.areSame(async ({ sql, options, parameters, caller, recorded }) => {
      const { format, rowShape, wallMs } = recorded;
      const query = { sql, options, parameters, caller, format, rowShape, wallMs, isRerun: true };
      return pool.readInline(now.database, query, now.index) ??
        await pool.read(now, { ...query, deadlineMs: untilMs, share: "none" });
    });
  } finally {
    now.close();
  }
}
