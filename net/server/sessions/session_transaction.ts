import { assert } from "../../../core/base/assert.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { andThen, catching, type MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { Transaction, TransactionOptions, TransactionRunOptions } from "../../../core/service/sql.ts";
import type { EncodedFields, Statement } from "../../../core/sql/values.ts";
import type { Control } from "../../../core/sql_text/control.ts";
import { SavepointStack } from "../../../core/sql_text/savepoint_stack.ts";
import type { TemporaryNames } from "../../../core/sql_text/temporary_names.ts";
import { ConflictHistory } from "./conflict_history.ts";
import type { ClientRetries } from "./expected_retries.ts";
import type { ScriptTransaction } from "./script_transaction.ts";
import type { TimeoutSetting } from "./timeout_setting.ts";
import { assertTransition, type TransactionPhase } from "./transaction_phase.ts";
import { type Isolation, UncheckedTransaction } from "./unchecked_transaction.ts";

interface OpenState {
  readonly phase: "open";
  readonly transaction: Transaction;
  /** Whether the transaction began with an idempotency key. */
  readonly hasKey: boolean;
  /** Whether the transaction is known to hold the write lock, unless it is concurrent. */
  hasWriter: boolean;
  /** Whether a statement failed after it may have taken the write lock. */
  hasFailedWrite?: true;
  hasRun: boolean;
}

/** A phase, and the data that exists only in that phase. */
type TransactionState =
  | OpenState
  | { readonly phase: "lost"; readonly rollbackError: NodeError | undefined }
  | { readonly phase: Exclude<TransactionPhase, "open" | "lost"> };

interface SessionTransactionDeps {
  readonly script: ScriptTransaction;
  readonly database: string;
  readonly temporary: TemporaryNames;
  readonly timeout: TimeoutSetting;
  readonly retries: ClientRetries | undefined;
  /** Receives the value of `total_changes()` if a commit has corrected it. */
  readonly onTotal: (total: number) => void;
}

const IDLE: TransactionState = { phase: "idle" };

/** Begins and ends a session's transactions, and runs statements in them. */
export class SessionTransaction {
  readonly savepoints: SavepointStack<void> = new SavepointStack();
  #nextKey: string | undefined;
  readonly #deps: SessionTransactionDeps;
  readonly #conflicts = new ConflictHistory();
  /**
   * The latest transaction, if it began with a plain BEGIN and can still conflict. Undefined once `#conflicts`
   * has its outcome.
   */
  #optimistic: { isConcurrent?: true } | undefined;
  /** The first statement of that transaction, which identifies its retries. */
  #firstStatement: Statement | undefined;
  #state: TransactionState = IDLE;
  /**
   * Whether the previous statement was a COMMIT that conflicted. SQLite would have left the transaction open, so
   * clients follow it with ROLLBACK, whose error would hide the conflict.
   */
  expectsRollback = false;

  constructor(deps: SessionTransactionDeps) {
    this.#deps = deps;
  }

  get phase(): TransactionPhase {
    return this.#state.phase;
  }

  get isOpen(): boolean {
    return this.phase === "open";
  }

  /** True from BEGIN until the client ends the transaction, even if the server has already rolled it back. */
  get isBegun(): boolean {
    return this.isOpen || this.phase === "aborted" || this.phase === "lost";
  }

  /** Whether a transaction is open, but has neither run a statement nor taken the write lock. */
  get isUnused(): boolean {
    return this.#state.phase === "open" && !this.#state.hasRun && !this.#state.hasWriter;
  }

  get isReadOnly(): boolean {
    return this.#state.phase === "open" && this.#state.transaction.isReadOnly;
  }

  /** Whether a transaction is open and has taken the write lock. */
  get holdsLock(): boolean {
    return this.#state.phase === "open" && this.#state.hasWriter && !this.isConcurrent;
  }

  /** See `Transaction.shownIndex`. */
  get shownIndex(): LogIndex | undefined {
    return this.#state.phase === "open" ? this.#state.transaction.shownIndex : undefined;
  }

  /** See `Transaction.isConcurrent`. */
  get isConcurrent(): boolean {
    return this.#state.phase === "open" && this.#state.transaction.isConcurrent;
  }

  /** Unlike `holdsLock`, this is true after a failed first write, and false as soon as the lock times out. */
  get blocksWriters(): boolean {
    if (this.#state.phase !== "open") return false;
    const { isOpen, hasWriter = this.holdsLock } = this.#state.transaction;
    return isOpen && hasWriter;
  }

  /** Unlike `holdsLock`, this is true after a failed first write, on any node. */
  get mayHoldLock(): boolean {
    if (this.#state.phase !== "open") return false;
    return this.holdsLock || (this.#state.hasFailedWrite === true && !this.isConcurrent);
  }

  /** Whether ROLLBACK still has to confirm the transaction's results. */
  get isProvisional(): boolean {
    const state = this.#state;
    if (state.phase === "lost") return state.rollbackError !== undefined;
    return state.phase === "open" && state.transaction.isProvisional;
  }

  /** False if no COMMIT can change the database or can have changed it. */
  get mayHaveChanges(): boolean {
    const state = this.#state;
    if (state.phase === "lost") return state.rollbackError?.mayHaveCommitted === true;
    return state.phase === "open" && !this.isReadOnly;
  }

  /** Makes a new session continue one that was lost during a transaction. */
  markLost(rollbackError: NodeError | undefined): void {
    if (this.phase !== "closed") this.#enter({ phase: "lost", rollbackError });
  }

  /**
   * What a commit would do now, if the transaction began with a key: store that key, or nothing. Undefined if
   * the node that runs the transaction has not confirmed either.
   */
  get commitKind(): "keyed" | "empty" | undefined {
    if (this.#state.phase !== "open" || !this.#state.hasKey) return undefined;
    const { isOpen, isKeyed, isReadOnly, hasWriter } = this.#state.transaction;
    if (isKeyed) return "keyed";
    if (!isOpen) return undefined;
    return isReadOnly || hasWriter === false ? "empty" : undefined;
  }

  /** Gives the next transaction an idempotency key. */
  useKey(key: string | undefined): void {
    this.#nextKey = key;
  }

  async begin(options: TransactionOptions, isolation: Isolation): Promise<void> {
    const key = this.#nextKey;
    this.#nextKey = undefined;
    if (key !== undefined) options = { ...options, idempotencyKey: key };
    const { script, database } = this.#deps;
    const { access } = options;
    if (this.#state.phase === "closed") throw sessionClosed();
    this.#enter({ phase: "beginning" });
    this.savepoints.note({ kind: "rollback" });
    this.#recordOutcome(this.#optimistic?.isConcurrent === true ? "wrote" : "only_read");
    this.#optimistic = access === "deferred" && isolation === "serializable" ? {} : undefined;
    this.#firstStatement = undefined;
    try {
      const transaction = access === "write" || isolation === "serializable"
        ? await script.beginTransaction(database, options)
        : new UncheckedTransaction(script, database, options, isolation);
      if (this.phase === "closed") {
        await transaction.rollback();
        throw sessionClosed();
      }
      const hasWriter = access === "write";
      this.#enter({ phase: "open", transaction, hasKey: key !== undefined, hasWriter, hasRun: false });
    } finally {
      if (this.phase === "beginning") this.#enter(IDLE);
    }
  }

  /** Records a successful BEGIN or savepoint statement. */
  note(control: Control): undefined {
    this.savepoints.note(control);
    this.#deps.temporary.noteControl(control);
  }

  run(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    const state = this.#state;
    assert(state.phase !== "beginning", "A statement overlaps BEGIN");
    if (state.phase !== "open") return Promise.reject(transactionLost());
    const { transaction } = state;
    state.hasRun = true;
    const reserveMs = this.#reserveMsFor(statement);
    const own = reserveMs === undefined ? options : { ...options, reserveMs };
    const response = catching(() => transaction.run(statement, own), (error) => {
      if (options.needsWriter === true && !isEndOfWait(error)) state.hasFailedWrite = true;
      this.#recordFailure(error);
      if (!transaction.isOpen && this.#state === state) this.#end("aborted", "rollback");
      return this.#deps.timeout.rethrow(error);
    });
    return andThen(response, (fields) => {
      state.hasWriter ||= options.needsWriter === true;
      // After rehearsals, even a transaction with the lock can conflict.
      if (this.holdsLock && this.#optimistic?.isConcurrent !== true) this.#recordOutcome("wrote");
      else if (this.isConcurrent && this.#optimistic !== undefined) this.#optimistic.isConcurrent = true;
      return fields;
    });
  }

  /** Returns the duration of the reservation, if the statement is the first of a transaction that needs one. */
  #reserveMsFor(statement: Statement): Milliseconds | undefined {
    if (this.#optimistic === undefined || this.#firstStatement !== undefined) return undefined;
    this.#firstStatement = statement;
    const conflicts = this.#deps.retries?.take(statement);
    if (conflicts !== undefined) this.#conflicts.resume(conflicts);
    return this.#conflicts.reserveMs;
  }

  #recordFailure(error: unknown): void {
    if (isConflict(error)) this.#recordOutcome("conflicted");
  }

  #recordOutcome(outcome: "wrote" | "conflicted" | "only_read"): void {
    const first = this.#firstStatement;
    if (this.#optimistic === undefined || first === undefined) return;
    const { isConcurrent } = this.#optimistic;
    this.#optimistic = undefined;
    this.#conflicts.record(outcome, isConcurrent);
    if (outcome === "conflicted") this.#deps.retries?.add(first, this.#conflicts.conflicts);
  }

  async commit(): Promise<LogIndex> {
    const state = this.#state;
    const { timeout } = this.#deps;
    if (!this.isBegun) throw rejection("cannot commit - no transaction is active");
    if (state.phase !== "open") {
      await this.rollback();
      throw transactionLost();
    }
    let mayHaveCommitted = true;
    try {
      const { index, totalChanges } = await state.transaction.commit(timeout.commitMs);
      if (totalChanges !== undefined) this.#deps.onTotal(totalChanges);
      if (this.#firstStatement !== undefined) this.#deps.retries?.finish(this.#firstStatement);
      return index;
    } catch (error) {
      if (error instanceof NodeError) mayHaveCommitted = error.mayHaveCommitted;
      this.expectsRollback = isConflict(error);
      this.#recordFailure(error);
      return timeout.rethrow(error);
    } finally {
      // As in SQLite, a deferred foreign key violation leaves the transaction open. Any other outcome ends it.
      if (!state.transaction.isOpen) this.#end("idle", mayHaveCommitted ? "commit" : "rollback");
    }
  }

  async rollback(): Promise<undefined> {
    const state = this.#state;
    if (!this.isBegun) throw rejection("cannot rollback - no transaction is active");
    this.#end("idle", "rollback");
    if (state.phase === "open") await state.transaction.rollback(LIMITS.requestMsDefault);
    else if (state.phase === "lost" && state.rollbackError !== undefined) throw state.rollbackError;
  }

  /** Unlike the other methods, this one may be called while a statement is in flight. */
  async close(): Promise<void> {
    const state = this.#state;
    this.#end("closed", "rollback");
    if (this.#deps.script.isHeld) await this.#deps.script.close();
    if (state.phase === "open") await state.transaction.rollback();
  }

  #end(phase: "idle" | "aborted" | "closed", kind: "commit" | "rollback"): void {
    const { script, temporary } = this.#deps;
    if (this.phase !== "closed") this.#enter({ phase });
    // An aborted transaction keeps its savepoints, so that the client's final RELEASE ends it.
    if (phase !== "aborted") this.savepoints.note({ kind });
    temporary.noteControl({ kind });
    if (!script.isHeld) temporary.discard();
  }

  #enter(next: TransactionState): void {
    assertTransition(this.phase, next.phase);
    this.#state = next;
  }
}

function isEndOfWait(error: unknown): boolean {
  return error instanceof NodeError && (error.code === "timeout" || error.code === "cancelled");
}

function isConflict(error: unknown): boolean {
  return error instanceof NodeError && error.code === "transaction_conflict";
}

const SQLITE_ERROR = 1;
const SQLITE_ABORT_ROLLBACK = 516;

/** Builds an error that imitates one from SQLite, including the result code. */
export function rejection(message: string): NodeError {
  return new NodeError("sql_error", `Cannot run the statement: ${message}`, { sqlite_code: SQLITE_ERROR });
}

export function sessionClosed(): NodeError {
  return new NodeError("cancelled", "Cannot run the statement: the connection is closed");
}

export function transactionLost(): NodeError {
  return new NodeError(
    "sql_error",
    "Cannot run the statement: the transaction was rolled back by the server; nothing was committed; begin again",
    { sqlite_code: SQLITE_ABORT_ROLLBACK },
  );
}
