import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { andThen, catching, type MaybePromise } from "../../base/async/maybe_promise.ts";
import { AS_ROWS } from "../../base/settings.ts";
import { type ActiveStatement, cancelledByOthers } from "../../executor/monitoring/active_statement.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { Committed, Transaction, TransactionOptions, TransactionRunOptions } from "../../service/sql.ts";
import type { View } from "../../pages/database.ts";
import type { LockReason } from "../../sql/journal/lock_reason.ts";
import type { EncodedFields, Statement } from "../../sql/values.ts";
import type { ConcurrentDatabases, Participant } from "../concurrent/concurrent_databases.ts";
import { Journal, type JournalBudgets, outcomeOf, withoutFootprint } from "../concurrent/journal.ts";
import { noResult, Rehearsals, type Rehearsed } from "../concurrent/rehearsals.ts";
import { RowTurns } from "../concurrent/row_turns.ts";
import { explainingMissingData } from "../reads/read_path.ts";
import { stoppedLeading } from "./leader_log.ts";
import { conflict, databaseReplaced, expired, mayNotWrite, notOpen } from "./deferred_errors.ts";
import { areReadsValid, replayIn, type Upgrade } from "./lock_upgrade.ts";
import { type PointInTime, type SnapshotDeps, TransactionSnapshot } from "./transaction_snapshot.ts";

export interface DeferredTransactionDeps extends SnapshotDeps {
  readonly pool: SqlPool;
  readonly concurrent: ConcurrentDatabases;
  readonly budgets: JournalBudgets;
}

type DeferredOptions = Omit<TransactionOptions, "timeoutMs" | "signal">;

/** A transaction moves only forward through these phases, and may skip any of them. */
type State =
  | { readonly phase: "reading" }
  | { readonly phase: "concurrent"; readonly rehearsals: Rehearsals }
  | { readonly phase: "locked"; readonly writer: Transaction }
  | { readonly phase: "over"; readonly error: NodeError | undefined };

/**
 * A transaction that began with a plain BEGIN.
 *
 * While it is `reading`, it blocks no writer and can run on any node. Its queries see the database as of the first
 * query, and committing it involves no other node. If that query has `reserveMs`, the transaction reserves the write
 * lock before it opens its view, which does block other writers for a limited time.
 *
 * If the database allows it, the first write makes the transaction `concurrent`. Its statements are then rehearsed on
 * the view, and its commit replays the journal in the writer (`../concurrent/README.md`).
 *
 * Otherwise, a write waits for the write lock, and the journal is run again on the latest state. If all results are
 * unchanged, the transaction might as well have started now, so it continues as a `locked` write transaction.
 */
export class DeferredTransaction implements Transaction, Participant {
  readonly #name: string;
  readonly #options: DeferredOptions;
  readonly #deps: DeferredTransactionDeps;
  readonly #journal: Journal;
  #state: State = { phase: "reading" };
  readonly #snapshot: TransactionSnapshot;
  /** Whether the client expects a conflict, so that the transaction must not become concurrent. */
  #isRetry = false;
  /** Set if the next statement is a locking read. */
  #nextLock: Pick<TransactionRunOptions, "noWait"> | undefined;
  /** Set once the transaction is concurrent. It keeps its turns if it then takes the lock. */
  #turns: RowTurns | undefined;
  /** Whether the database allowed concurrent transactions at the first query. */
  #mayBeConcurrent = false;
  /** Whether the client expects rows to be locked, so that COMMIT must check them even if nothing was written. */
  #hasLockingRead = false;
  #isBusy = false;
  spooledMs: Milliseconds | undefined;
  /** The latest rehearsed statement, and the times that `active` reports. */
  #latest: Pick<ActiveStatement, "sql" | "sinceMs" | "stateSinceMs"> | undefined;

  constructor(name: string, options: DeferredOptions, deps: DeferredTransactionDeps) {
    this.#name = name;
    this.#options = options;
    this.#deps = deps;
    this.#journal = new Journal(deps.budgets);
    this.#snapshot = new TransactionSnapshot(name, options, deps);
    if (!this.isReadOnly) deps.writes.gate.admitted.add(this);
  }

  get #phase(): State["phase"] {
    return this.#state.phase;
  }

  get #writer(): Transaction | undefined {
    return this.#state.phase === "locked" ? this.#state.writer : undefined;
  }

  /** Whether the journal holds writes that exist nowhere else. */
  get #hasRehearsedWrites(): boolean {
    return this.#state.phase === "concurrent" && this.#state.rehearsals.hasWritten;
  }

  get isOpen(): boolean {
    return this.#writer?.isOpen ?? this.#phase !== "over";
  }

  /** A follower that receives this index acknowledges the commit without asking the leader. */
  get shownIndex(): LogIndex | undefined {
    return this.#phase === "reading" ? this.#snapshot.shownIndex : undefined;
  }

  get isReadOnly(): boolean {
    return this.#options.access === "read";
  }

  get hasWriter(): boolean {
    return this.#phase === "locked";
  }

  get isConcurrent(): boolean {
    return this.#phase === "concurrent";
  }

  get pendingKey(): string | undefined {
    const mayCommit = this.#hasRehearsedWrites && this.#deps.writes.gate.admitted.has(this);
    return mayCommit ? this.#options.idempotencyKey : undefined;
  }

  get isKeyed(): boolean {
    return this.#writer?.isKeyed ?? (this.#hasRehearsedWrites && this.#options.idempotencyKey !== undefined);
  }

  get isProvisional(): boolean {
    return this.#writer?.isProvisional === true;
  }

  run(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    if (this.#writer !== undefined) return this.#runLocked(this.#writer, statement, options);
    try {
      this.#requireIdle();
      this.#isRetry ||= options.reserveMs !== undefined;
      if (options.needsWriter === true || (this.isConcurrent && options.isDescribed !== true)) {
        return this.#write(statement, options);
      }
      const { pointInTime } = this.#snapshot;
      return this.#whileBusy(
        pointInTime === undefined
          ? this.#readFirst(statement, options)
          : this.#read(statement, options, pointInTime),
      );
    } catch (error) {
      return Promise.reject(error);
    }
  }

  #runLocked(
    writer: Transaction,
    statement: Statement,
    options: TransactionRunOptions,
  ): MaybePromise<EncodedFields> {
    if (this.#turns === undefined) return writer.run(statement, options);
    return catching(() => writer.run(statement, options), (error) => {
      if (!writer.isOpen) this.#turns?.close();
      return Promise.reject(this.#afterFailure(error));
    });
  }

  async #commitLocked(writer: Transaction, timeoutMs: Milliseconds): Promise<Committed> {
    try {
      const committed = await writer.commit(timeoutMs);
      this.#turns?.noteCommit(committed.index);
      return committed;
    } finally {
      if (!writer.isOpen) this.#turns?.close();
    }
  }

  async commit(timeoutMs: Milliseconds): Promise<Committed> {
    if (this.#writer !== undefined) return await this.#commitLocked(this.#writer, timeoutMs);
    this.#requireIdle();
    if (this.#hasRehearsedWrites || this.#hasLockingRead) {
      return await this.#whileBusy(this.#commitJournal(timeoutMs));
    }
    this.#end();
    return { index: this.#snapshot.pointInTime?.index ?? 0 };
  }

  async rollback(timeoutMs?: Milliseconds): Promise<void> {
    this.#turns?.close();
    if (this.#writer === undefined) this.#end();
    else await this.#writer.rollback(timeoutMs);
  }

  /** Describes an idle concurrent transaction. A running statement or commit is listed by whatever runs it. */
  active(): ActiveStatement[] {
    if (!this.isConcurrent || this.#isBusy || this.#latest === undefined) return [];
    const { activityId, tokenId } = this.#options;
    const cancel = (): "cancelled" => {
      this.#end(cancelledByOthers("Transaction rolled back"));
      return "cancelled";
    };
    const how = { kind: "transaction", state: "idle", isConcurrent: true } as const;
    return [{ subject: this, activityId, tokenId, ...how, ...this.#latest, cancel }];
  }

  /** @param error the error for further calls, if the client did not end the transaction */
  #end(error?: NodeError): void {
    if (this.#phase !== "over") this.#enter({ phase: "over", error });
  }

  /** Enters a phase that needs neither the journal nor the view. */
  #enter(state: State & { phase: "locked" | "over" }): void {
    assert(
      this.#phase === "reading" || this.isConcurrent,
      () => `A ${this.#phase} transaction changed its phase`,
    );
    this.#state = state;
    if (state.phase === "over") this.#turns?.close();
    this.#journal.close();
    this.#letViewGo();
  }

  #requireOpen(): void {
    if (this.#state.phase === "over") throw this.#state.error ?? notOpen();
  }

  #requireIdle(): void {
    this.#requireOpen();
    if (!this.#isBusy) return;
    throw new NodeError(
      "bad_request",
      "Cannot run the statement: the previous statement has not finished yet",
    );
  }

  /** Another leader may already have reported to the client that this transaction will never commit. */
  #requireAdmitted(): void {
    if (this.#deps.writes.gate.admitted.has(this)) return;
    this.#end(stoppedLeading());
    this.#requireOpen();
  }

  #whileBusy<T>(result: MaybePromise<T>): MaybePromise<T> {
    if (!(result instanceof Promise)) return result;
    this.#isBusy = true;
    return result.finally(() => this.#becomeFree());
  }

  async #readFirst(statement: Statement, options: TransactionRunOptions): Promise<EncodedFields> {
    const deadlineMs = this.#deps.clock.nowMs() + options.timeoutMs;
    return await this.#read(statement, options, await this.#pin(deadlineMs, options), deadlineMs);
  }

  /** @param deadlineMs set if the statement has already used some of its time */
  #read(
    { sql, options, parameters, caller }: Statement,
    { timeoutMs, signal, format, rowShape, isDescribed, spooling }: TransactionRunOptions,
    { wallMs }: PointInTime,
    deadlineMs?: Milliseconds,
  ): MaybePromise<EncodedFields> {
    const { pool, clock } = this.#deps;
    const view = this.#snapshot.requireView();
    const query = {
      sql,
      options,
      parameters,
      caller,
      format,
      rowShape,
      isDescribed,
      wallMs,
      isMeasured: (this.#mayBeConcurrent && spooling === undefined) || undefined,
    };
    if (spooling !== undefined) {
      const onProgress = (): void => void (this.spooledMs = clock.nowMs());
      const own = { ...query, tokenId: this.#options.tokenId, signal };
      return this.#deps.reads.spools.run(view, own, spooling, onProgress).then((fields) => {
        // The result is too large to revalidate, so a later write conflicts unless the database is unchanged.
        this.#journal.close();
        return fields;
      }, (error) => Promise.reject(explainingMissingData(error, view, this.#name)));
    }
    const record = (outcome: EncodedFields | NodeError): EncodedFields => {
      // A read-only transaction never revalidates its queries.
      if (isDescribed !== true && !this.isReadOnly) this.#journal.addQuery(query, query, outcome);
      if (outcome instanceof NodeError) throw explainingMissingData(outcome, view, this.#name);
      return withoutFootprint(outcome);
    };
    return andThen(isDescribed === true ? undefined : pool.readInTurn(view, query, signal), (fields) => {
      if (fields !== undefined) return record(fields);
      deadlineMs ??= clock.nowMs() + timeoutMs;
      const { tokenId } = this.#options;
      return outcomeOf(pool.read(view, { ...query, deadlineMs, tokenId, signal, share: "transaction" })).then(
        record,
      );
    });
  }

  async #pin(deadlineMs: Milliseconds, options: TransactionRunOptions): Promise<PointInTime> {
    const { concurrent } = this.#deps;
    await this.#snapshot.prepare(deadlineMs, options);
    const isOn = !this.isReadOnly && !this.#isRetry && concurrent.isOn(this.#name);
    this.#mayBeConcurrent = isOn !== false && await isOn;
    // From now on, other writers reserve their rowids, so that this transaction's inserts can avoid them.
    if (this.#mayBeConcurrent && this.#snapshot.isWanted) concurrent.join(this.#name, this);
    return this.#snapshot.open(() => this.#onViewLimit(), options);
  }

  /** A spooled result restarts the limit, so that a dump can continue with its next table. */
  #onViewLimit(): Milliseconds | undefined {
    const leftMs = (this.spooledMs ?? -Infinity) + LIMITS.transactionAloneMsMax - this.#deps.clock.nowMs();
    if (this.isConcurrent) this.#end(expired());
    else if (leftMs > 0) return leftMs;
    else this.#letViewGo();
    return undefined;
  }

  #becomeFree(): void {
    this.#isBusy = false;
    if (!this.#snapshot.isWanted) this.#letViewGo();
  }

  /** Closes the view now, or as soon as the running query ends. */
  #letViewGo(): void {
    this.#deps.writes.gate.admitted.delete(this);
    this.#deps.concurrent.leave(this.#name, this);
    this.#snapshot.giveUp();
    if (!this.#isBusy) this.#snapshot.close();
  }

  /** Runs a statement that needs more than a reader: as a rehearsal if possible, and otherwise under the lock. */
  #write(statement: Statement, options: TransactionRunOptions): MaybePromise<EncodedFields> {
    if (this.isReadOnly) throw mayNotWrite();
    const lock = options.isRowLock === true ? undefined : this.#nextLock;
    this.#nextLock = undefined;
    if (lock?.noWait === true) options = { ...options, noWait: true };
    const isOn = this.isConcurrent || this.#deps.concurrent.isOn(this.#name);
    const rehearse = (): MaybePromise<Rehearsed | undefined> =>
      andThen(
        isOn,
        (isOn) =>
          isOn
            ? this.#reasonToLock(options) ?? this.#rehearse(statement, options, lock !== undefined)
            : undefined,
      );
    return andThen(
      this.#whileBusy(catching(rehearse, (error) => Promise.reject(this.#afterFailure(error)))),
      (result) =>
        typeof result === "object"
          ? result
          : this.#takeWriter(options, result).then((writer) => this.#runLocked(writer, statement, options)),
    );
  }

  #reasonToLock({ needsWriter, mayRehearse, isRowLock }: TransactionRunOptions): LockReason | undefined {
    if (this.#isRetry) return "retry";
    if (needsWriter === true && mayRehearse !== true && isRowLock !== true) return "statement";
    // A transaction whose view has expired can still continue under the lock.
    return this.#snapshot.isUsable ? undefined : "size";
  }

  #rehearse(
    statement: Statement,
    options: TransactionRunOptions,
    isLockingRead: boolean,
  ): MaybePromise<Rehearsed> {
    this.#requireOpen();
    this.#requireAdmitted();
    const problem = this.#journal.makeSpace(statement, 0);
    if (problem !== undefined) return problem;
    const rehearsals = this.#state.phase === "concurrent" ? this.#state.rehearsals : this.#becomeConcurrent();
    const nowMs = this.#deps.clock.nowMs();
    const deadlineMs = nowMs + options.timeoutMs;
    this.#latest = { sql: statement.sql, sinceMs: this.#latest?.sinceMs ?? nowMs, stateSinceMs: nowMs };
    const result = andThen(this.#snapshot.pointInTime ?? this.#pin(deadlineMs, options), () => {
      this.#requireOpen();
      if (options.isRowLock !== true) {
        return rehearsals.run(statement, { ...options, deadlineMs, isLockingRead });
      }
      this.#nextLock = { noWait: options.noWait };
      return noResult(options.format);
    });
    return andThen(result, (rehearsed) => {
      this.#requireOpen();
      this.#hasLockingRead ||= isLockingRead;
      return rehearsed;
    });
  }

  #becomeConcurrent(): Rehearsals {
    const { pool, clock, concurrent } = this.#deps;
    const { client, tokenId } = this.#options;
    const { rowids } = concurrent.join(this.#name, this);
    const turns = this.#turns = new RowTurns(concurrent.turns, this.#name);
    const view = (needsLatest: boolean): View => {
      this.#requireOpen();
      if (needsLatest) {
        this.#requireSameDatabase();
        this.#snapshot.moveToLatest();
      }
      return this.#snapshot.requireView();
    };
    const deps = { pool, clock, journal: this.#journal, rowids, turns, view, client, tokenId };
    const rehearsals = new Rehearsals(deps, this.#snapshot.view);
    this.#state = { phase: "concurrent", rehearsals };
    return rehearsals;
  }

  /** Equal results do not show that the rehearsed writes were meant for a database that took this one's name. */
  #requireSameDatabase(): void {
    if (!this.#hasRehearsedWrites) return;
    if (this.#deps.writes.isReplaced(this.#name, this.#snapshot.pointInTime!.database)) {
      throw databaseReplaced(this.#name);
    }
  }

  /** Counts a conflict, which ends a concurrent transaction. Returns the error. */
  #afterFailure(error: unknown): unknown {
    if (!(error instanceof NodeError) || error.code !== "transaction_conflict") return error;
    this.#deps.concurrent.counts.conflicts++;
    if (this.isConcurrent) this.#end();
    return error;
  }

  /** Queues the journal like any other write, so that it shares a batch and a log entry with other commits. */
  async #commitJournal(timeoutMs: Milliseconds): Promise<Committed> {
    const { writes, clock, concurrent } = this.#deps;
    const { client, activityId, tokenId } = this.#options;
    const idempotencyKey = this.#hasRehearsedWrites ? this.#options.idempotencyKey : undefined;
    this.#requireAdmitted();
    const request = {
      database: this.#name,
      kind: "batch",
      statements: this.#journal.entries,
      mustExist: true,
      ...AS_ROWS,
      ...{ client, activityId, tokenId, timeoutMs },
      ...idempotencyKey !== undefined && { idempotencyKey },
    } as const;
    try {
      this.#requireSameDatabase();
      const { index, fields: { outcome } } = await writes.write(request, clock.nowMs() + timeoutMs, false);
      concurrent.counts.concurrentCommits++;
      this.#turns?.noteCommit(index);
      this.#end();
      return outcome?.totalChanges === undefined ? { index } : { index, totalChanges: outcome.totalChanges };
    } catch (error) {
      this.#afterFailure(error);
      // As in SQLite, a deferred foreign key violation leaves the transaction open.
      if (!(error instanceof NodeError) || error.code !== "constraint_failed") this.#end();
      throw error;
    }
  }

  /**
   * Upgrades to a write transaction. A conflict ends a concurrent transaction. After any other failure the
   * transaction is unchanged, so the client can retry or roll back.
   * @param lockReason set if the database allows concurrent transactions
   */
  async #takeWriter(
    { timeoutMs, signal, noWait }: TransactionRunOptions,
    lockReason: LockReason | undefined,
  ): Promise<Transaction> {
    const { writes, clock, concurrent } = this.#deps;
    const deadlineMs = clock.nowMs() + timeoutMs;
    this.#requireIdle();
    this.#isBusy = true;
    try {
      const options = { ...this.#options, access: "write", signal, noWait } as const;
      const upgrade = { replaces: this.#snapshot.reservation, lockReason };
      const writer = await writes.beginTransaction(this.#name, options, deadlineMs, upgrade);
      try {
        this.#requireOpen();
        await this.#validate(writer, {
          ...this.#deps,
          name: this.#name,
          journal: this.#journal,
          deadlineMs,
          signal,
        });
        this.#requireOpen();
      } catch (error) {
        await writer.rollback();
        throw this.#afterFailure(error);
      }
      if (lockReason !== undefined) concurrent.counts.locks[lockReason]++;
      this.#enter({ phase: "locked", writer });
      return writer;
    } finally {
      this.#becomeFree();
    }
  }

  async #validate(writer: Transaction, upgrade: Upgrade): Promise<void> {
    const { pointInTime, firstIndex } = this.#snapshot;
    if (this.isConcurrent) {
      this.#requireAdmitted();
      this.#requireSameDatabase();
      return await replayIn(writer, firstIndex, upgrade);
    }
    const isSame = pointInTime === undefined || await areReadsValid(pointInTime, upgrade);
    this.#requireOpen();
    if (!isSame) throw conflict();
  }
}
