/** Runs a callback in a transaction, and reruns it if the transaction is lost. */
import { watchWrites } from "../calls/awaited_writes.ts";
import { planRetry } from "../calls/retry.ts";
import { NEVER_ABORTED } from "../calls/signals.ts";
import type { QueryTarget } from "../query_calls.ts";
import { amended, isWalraftError } from "../walraft_error.ts";
import type { TransactionTarget } from "./commit_outcome.ts";
import { Transaction, type TransactionOptions } from "./transaction.ts";
import { TransactionStream } from "./transaction_stream.ts";

/** The maximum number of attempts per transaction. The timeout is usually reached first. */
const ATTEMPTS_MAX = 8;
/** A node never takes the write lock from a younger transaction to let another write run. */
const SUSPECT_AFTER_MS = 5_000;

export function streamOptions(
  { database, runner, defaults, path }: QueryTarget,
  { timeoutMs, signal, guard, integers }: TransactionOptions,
): TransactionTarget {
  const { runtime } = runner;
  return {
    database,
    runner,
    path,
    defaults: integers === undefined ? defaults : { ...defaults, integers },
    inTransaction: true,
    guard,
    key: defaults.idempotencyKeys ? runtime.newIdempotencyKey() : undefined,
    signal,
    deadlineMs: runtime.nowMs() + Number(timeoutMs ?? defaults.timeoutMs),
    ownTimeoutMs: timeoutMs,
  };
}

/**
 * Implements `Database.transaction`.
 * @param onCommit receives `TransactionStream.committedIndex`
 */
export async function runTransaction<T>(
  target: TransactionTarget,
  work: (tx: Transaction) => Promise<T>,
  onCommit?: (index: number | undefined) => void,
): Promise<T> {
  const { runner: { runtime }, path, deadlineMs } = target;
  const signal = target.signal ?? NEVER_ABORTED;
  let { key } = target;
  for (let attempts = 1;; attempts++) {
    // Retries take the write lock up front, so that they cannot conflict with other writers again.
    const stream = new TransactionStream({
      ...target,
      key,
      begin: attempts === 1 ? "BEGIN" : "BEGIN IMMEDIATE",
    });
    const tx = new Transaction(stream, target);
    const startMs = runtime.nowMs();
    const isSuspect = (): boolean => stream.mayHoldLock && runtime.nowMs() - startMs > SUSPECT_AFTER_MS;
    let hasFollowedWrite = false;
    const onBlockedWrite = (): void => {
      if (stream.onRequest !== undefined) return;
      stream.onRequest = () => hasFollowedWrite = true;
      runtime.startTimer(0, () => stream.onRequest = undefined);
    };
    const watch = { path, isSuspect, onBlockedWrite, hasAwaitedWrite: false };
    let isCommitting = false;
    try {
      const value = await stream.unlessAborted(watchWrites(watch, () => work(tx)));
      await tx.end();
      isCommitting = true;
      await stream.commit();
      onCommit?.(stream.committedIndex);
      return value;
    } catch (error) {
      await tx.end();
      const rolledBack = stream.rollback();
      // The node of a lost transaction may be down. After an abort, the rollback is awaited only briefly.
      if (!stream.isLost || signal.aborted) await rolledBack;
      // A key that the caller did not ask for must not prevent the commit.
      if (isCommitting && limitOf(error) === "idempotency_key_bytes") key = undefined;
      else if (!stream.isLost || signal.aborted) throw error;
      // On a slow cluster, a statement can follow an unrelated write by chance.
      if (watch.hasAwaitedWrite || (hasFollowedWrite && isLockExpiry(stream.failure))) throwIfDeadlock(error);
      const plan = planRetry(
        { code: "no_leader", retry: "safe", namedNewLeader: false },
        {
          repeatable: true,
          attempts,
          attemptsMax: ATTEMPTS_MAX,
          freshNodes: 0,
          elapsedMs: runtime.nowMs() - startMs,
          timeoutMs: deadlineMs - startMs,
          random: runtime.random(),
        },
      );
      if (!plan.again) throw error;
      if (stream.hasAbandonedKey) key = runtime.newIdempotencyKey();
      // The new cluster is ready as soon as the old one reports the move.
      if (!isWalraftError(error, "database_moved")) await runtime.sleep(plan.pauseMs, signal);
    }
  }
}

function limitOf(error: unknown): string | undefined {
  return isWalraftError(error) ? error.details.limit?.name : undefined;
}

/** Whether the node took the write lock from the transaction, to let another write run. */
function isLockExpiry(error: unknown): boolean {
  return limitOf(error) === "transactionIdleMsMax" || limitOf(error) === "transactionMsMax";
}

function throwIfDeadlock(error: unknown): void {
  if (!isWalraftError(error) || error.retry !== "safe") throw error;
  if (!isLockExpiry(error)) return;
  const message = "Transaction rolled back: its callback waited for a write through db, which needed the " +
    "transaction's write lock; that write committed separately; use tx instead of db inside the callback";
  throw amended(error, { message, retry: "never", cause: error });
}
