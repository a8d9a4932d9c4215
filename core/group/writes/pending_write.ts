import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { ActiveStatement, CancelOutcome } from "../../executor/monitoring/active_statement.ts";
import type { PageWriter } from "../../service/pages.ts";
import type { Transaction, TransactionOptions, WriteRequest } from "../../service/sql.ts";
import type { LockReason } from "../../sql/journal/lock_reason.ts";
import { ADD_MIGRATION, ADD_POSITION } from "../../sql/procedures/built_in/migration_table.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import type { Committed } from "./commit_queue.ts";
import type { WriteLockHolder } from "./write_lock_holder.ts";

interface WriteResult {
  readonly fields: EncodedFields;
  /** Whether the idempotency key was already known. If so, this is the original result and nothing was written. */
  readonly replayed: boolean;
}

export interface WriteCommitted extends Committed {
  readonly result: WriteResult;
}

/** The fields common to all requests for a database's write lock. */
export interface Turn<T> {
  /** The time by which a write must have finished, or a transaction or claim must have begun. */
  readonly deadlineMs: Milliseconds;
  readonly queuedMs: Milliseconds;
  readonly resolve: (value: T) => void;
  readonly reject: (error: NodeError) => void;
}

/** A write that is waiting for the write lock. */
export interface PendingWrite extends Turn<WriteCommitted> {
  readonly request: WriteRequest;
  readonly bytes: number;
  /** Whether the write must run in its own batch, because it previously crashed an executor or asked for its own log entry. */
  readonly runsAlone?: boolean;
  /** Whether another node is waiting for the result. It reports `commit_unknown` soon after the deadline. */
  readonly isForwarded?: boolean;
  /** Set after the write did not fit on a disk. It then runs again without overwriting the pages that it frees. */
  keepsDeleted?: true;
}

/** An interactive transaction that is waiting for the write lock. */
export interface PendingTransaction extends
  Turn<Transaction>,
  Pick<
    TransactionOptions,
    "client" | "activityId" | "tokenId" | "noWait" | "keepsLock" | "isPipelined" | "idempotencyKey"
  > {
  readonly request?: never;
  readonly holder?: never;
  /** If this reservation still holds the lock, the transaction takes the lock over without waiting. */
  readonly replaces?: WriteLockHolder | undefined;
  readonly lockReason?: LockReason | undefined;
  /**
   * The log's last index when a statement requested the lock. `BEGIN IMMEDIATE` has none, because its first query
   * must also see the writes that are acknowledged after that request.
   */
  readonly requestIndex?: LogIndex | undefined;
}

/** A reservation that is waiting for the write lock. */
export interface PendingReservation
  extends Turn<boolean>, Pick<TransactionOptions, "activityId" | "tokenId"> {
  readonly request?: never;
  readonly holder?: never;
  readonly reservation: WriteLockHolder;
  /** The longest time that the reservation blocks other requests, or waits for a single lock holder. */
  readonly holdMs: Milliseconds;
}

/** An external SQLite instance that is waiting for the write lock so that it can commit its own pages. */
export interface PendingClaim extends Turn<PageWriter> {
  readonly request?: never;
  readonly activityId?: never;
  readonly tokenId?: never;
  /** The client's name, shown in the errors that other writers get. */
  readonly holder: string;
  /** The claim ends after this long without a heartbeat from the client. */
  readonly holdMs: Milliseconds;
}

export type Pending = PendingWrite | PendingTransaction | PendingReservation | PendingClaim;

export function isReservation(waiting: Pending): waiting is PendingReservation {
  return "reservation" in waiting;
}

export function isWrite(waiting: Pending): waiting is PendingWrite {
  return waiting.request !== undefined;
}

/** Applications often set a timeout of a minute or so for all their statements. */
const ORDINARY_TIMEOUT_MS_MAX = 100_000;

/** Whether the client raised its timeout so far that it probably expects a long statement. */
export function mayBeLong({ deadlineMs, queuedMs }: Pending): boolean {
  return deadlineMs - queuedMs > ORDINARY_TIMEOUT_MS_MAX;
}

export function noExecutor(): NodeError {
  const message = "Write timed out while waiting for an executor; nothing was logged; " +
    "try again, and check walraft activity for slow statements and walraft status for failing executors";
  return new NodeError("timeout", message);
}

/** @param what the start of the message, such as `Write stopped: the executor` */
export function engineLost(what: string, isTimeout = false): NodeError {
  const reason = isTimeout
    ? "was replaced because the statement exceeded its time limit; nothing was logged; make it faster or raise the timeout"
    : "was lost; nothing was logged";
  return new NodeError("engine_failed", `${what} ${reason}`);
}

/**
 * Converts `commit_unknown` to `timeout` for a failed statement. The statement wrote nothing, so its outcome
 * is known even if the state that it read never commits.
 */
export function asNotLogged(error: unknown): NodeError {
  if (error instanceof NodeError && error.code !== "commit_unknown") return error;
  return new NodeError(
    "timeout",
    "The statement failed, and the data that it read could not be confirmed in time",
  );
}

/** Maximum number of statements shown per write. This many are enough to recognize the write. */
const STATEMENTS_MAX = 8;

/** Returns the SQL of a write's first statements, for display. */
export function textOf(statements: readonly Statement[]): string {
  // The statements that record a migration would hide the migration itself.
  const first = statements[ADD_POSITION]?.sql === ADD_MIGRATION ? ADD_POSITION + 1 : 0;
  return statements.slice(first, first + STATEMENTS_MAX).map(({ sql }) => sql).join("; ");
}

/**
 * Describes a write, transaction or claim for `NodeService.activity`. The SQL that runs on a claimed database
 * is unknown.
 */
export function describePending(
  pending: Pending,
  { stateSinceMs = pending.queuedMs, ...how }:
    & Pick<ActiveStatement, "state" | "waitsFor">
    & { readonly stateSinceMs?: Milliseconds | undefined },
  cancel: () => CancelOutcome,
): ActiveStatement {
  const { activityId, tokenId } = pending.request ?? pending;
  const [kind, sql] = isWrite(pending)
    ? ["write", textOf(pending.request.statements)] as const
    : ["transaction", pending.holder === undefined ? "BEGIN" : `MOUNTED BY "${pending.holder}"`] as const;
  const what = {
    subject: pending,
    activityId,
    tokenId,
    kind,
    sql,
    isReservation: isReservation(pending) || undefined,
    lockReason: "lockReason" in pending ? pending.lockReason : undefined,
  };
  return { ...what, ...how, sinceMs: pending.queuedMs, stateSinceMs, cancel };
}

export function idempotencyKeyOf(pending: Pending): string | undefined {
  return "idempotencyKey" in pending ? pending.idempotencyKey : pending.request?.idempotencyKey;
}
