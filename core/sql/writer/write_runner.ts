import type { Caller } from "../../base/caller.ts";
import { assert } from "../../base/assert.ts";
import { isCall } from "../../sql_text/call_statement.ts";
import { hasRebuildMark } from "../../sql_text/copied_tables.ts";
import { hasEvidence } from "../../sql_text/rebuilds/filled_tables.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { type ResultFormats, ResultWriters } from "../results/result_formats.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { EngineLimit, SqliteError } from "../engine.ts";
import { isJournalEntry, type JournalEntry, replay, withinReplayTime } from "../journal/journal_entry.ts";
import { OrderedWrites } from "../journal/ordered_writes.ts";
import { ReservedRowids } from "../journal/reserved_rowids.ts";
import { SessionTables } from "../procedures/session_tables.ts";
import { rowsOf } from "../query_rows.ts";
import { alterColumn } from "./alter_column.ts";
import { ChangeTotal } from "./change_total.ts";
import { setConcurrent } from "./concurrent_setting.ts";
import { DryRun } from "./dry_run.ts";
import { ForeignKeys } from "./foreign_keys.ts";
import { type IdempotencyStore, omittedResponse } from "./idempotency.ts";
import { LegacyAlterTable } from "./legacy_alter_table.ts";
import { bindParameters } from "../parameters.ts";
import { SystemTableChanges } from "../procedures/system_table_changes.ts";
import { PROCEDURE_RESPONSE, type ProcedureContext, type Procedures } from "../procedures/procedures.ts";
import { isOutdatedIndexError, rebuildIndexes } from "./outdated_indexes.ts";
import { newReservedName, reservedNames } from "./key_table.ts";
import { QuotedReferences } from "./quoted_references.ts";
import { hashRequest } from "./request_hash.ts";
import { type SchemaChange, schemaChangeOf } from "./schema_changes.ts";
import { reloadSchema } from "./schema_text.ts";
import { SizeQuota } from "./size_quota.ts";
import { withTableChanges } from "../results/table_changes.ts";
import { type ResponseTarget, writeRows } from "../results/result_encoder.ts";
import type { SessionLimits } from "../session_limits.ts";
import { inBatch, rejected, tooManyStatements } from "../sql_errors.ts";
import { finishing, isOrdinary, type SqlSession } from "../sql_session.ts";
import { describeStatement } from "../statement_description.ts";
import { writeStoredResult } from "../results/stored_result.ts";
import type { ClientState, EncodedFields, SqlParameters, Statement, StatementOutcome } from "../values.ts";
import { NEEDS_SCOPE, TemporarySchema } from "./temporary_schema.ts";
import type { WalMemory } from "./wal_memory.ts";
import type { WriterFiles } from "./writer_files.ts";
import type { CommitJob, TransactionJob, WriteJob } from "./writer_session.ts";

interface Response {
  readonly fields: EncodedFields;
  readonly replayed: boolean;
}

const MSGPACK_FIXED_MAP = 0x80;

/** The savepoint for statements that could fail after they have made changes. */
const STATEMENT_SAVEPOINT = "walraft_statement";

/** Runs each request as an atomic transaction, or runs an interactive transaction one statement at a time. */
export class WriteRunner {
  readonly #session: SqlSession;
  readonly #wal: WalMemory;
  readonly #keys: IdempotencyStore;
  readonly #quota: SizeQuota;
  readonly #limits: SessionLimits;
  readonly #clock: Clock;
  readonly #writers: ResultWriters;
  readonly #temporary: TemporarySchema;
  readonly #legacyAlter: LegacyAlterTable;
  readonly #quotedReferences: QuotedReferences;
  readonly #order: OrderedWrites;
  readonly rowids: ReservedRowids;
  readonly foreignKeys: ForeignKeys;
  readonly procedures: Procedures;
  readonly changeTotal: ChangeTotal;
  readonly systemTables: SystemTableChanges;
  /** These flags describe the current or most recent request. */
  #changedSchema = false;
  #isReadOnly = true;
  /** False only while an interactive transaction has made no schema change that a rollback could undo. */
  #mayUndoSchema = true;
  /** The caller of the running request. */
  #caller: Caller | undefined;
  #dryRun: DryRun | undefined;
  /** The time limit for finishing an interactive transaction's rebuilds: the longest that one of its statements had. */
  #finishMsMax = 0;
  /** Whether the client may be a session or a script, which keep `changes()` and `last_insert_rowid()` between requests. */
  #keepsCounters = false;
  /** The value of `changes()` if the request fails. Undefined until it starts to change rows. */
  #changesOnFailure: number | undefined;

  constructor(
    session: SqlSession,
    { wal, temporarySpace }: WriterFiles,
    keys: IdempotencyStore,
    limits: SessionLimits,
    clock: Clock,
    formats: ResultFormats | undefined,
    procedures: Procedures,
  ) {
    this.#writers = new ResultWriters(formats);
    this.#session = session;
    this.foreignKeys = new ForeignKeys(session);
    this.#temporary = new TemporarySchema(session, this.foreignKeys, temporarySpace, limits.cacheKib);
    this.#legacyAlter = new LegacyAlterTable(session);
    this.#quotedReferences = new QuotedReferences(session);
    this.rowids = new ReservedRowids(session, "writer");
    this.#order = new OrderedWrites(session, this.rowids);
    this.procedures = procedures;
    this.changeTotal = new ChangeTotal(session.connection);
    this.systemTables = new SystemTableChanges(session);
    this.#wal = wal;
    this.#keys = keys;
    this.#quota = new SizeQuota(session, wal, keys, limits.idempotencyKeyBytesMin);
    this.#limits = limits;
    this.#clock = clock;
  }

  /** @throws NodeError or SqliteError, in which case nothing was changed */
  run(job: WriteJob): Response {
    const deadlineMs = this.#clock.nowMs() + job.runMsMax;
    const run = (): Response => {
      this.#forgetOutdated();
      this.#isReadOnly = this.#mayUndoSchema = true;
      this.#wal.onlyDeletes = true;
      this.#wal.isWithinQuota = undefined;
      this.#caller = job.caller;
      this.#loadClientState(job.client);
      this.#keepsCounters ||= job.statements.length === 1 && !isCall(job.statements[0]!.sql);
      return finishing(
        () => job.isDry === true ? this.#runDry(job) : this.#runJob(job),
        this.#temporary.discard,
      );
    };
    const reindex = (sql: string) => this.#execute({ sql, parameters: [] }, this.#target(job));
    return this.#session.withDeadline(deadlineMs, () => this.#withIntactIndexes(run, reindex));
  }

  #runJob(job: WriteJob): Response {
    if (job.statements.length > 0 && job.statements.every(isJournalEntry)) {
      return this.#runJournal(job.statements, job);
    }
    if (job.idempotencyKey !== undefined) return this.#runKeyed(job, job.idempotencyKey);
    return { fields: this.#runOnce(job, this.#target(job)), replayed: false };
  }

  /** Commits a concurrent transaction. It stores its key as any other interactive transaction does. */
  #runJournal(
    entries: readonly JournalEntry[],
    { idempotencyKey: key, keyTable, format }: WriteJob,
  ): Response {
    this.#inTransaction(() => {
      withinReplayTime(this.#session, this.#clock, () => {
        for (const entry of entries) this.#session.policy.inTransaction(() => this.#replay(entry));
      });
      if (key === undefined) return;
      this.#keys.commitOnce(key, (hash, response) => this.#quota.addKey(key, hash, response, keyTable));
    });
    // The outcome receives the value of `total_changes()`, which may differ from the rehearsed one.
    const outcome = { rowCount: 0, changes: 0, lastInsertRowid: 0 };
    return { fields: { format, count: 0, bytes: new Uint8Array(0), outcome }, replayed: false };
  }

  /** Statistics do not count a replayed statement, because they have counted its rehearsal. */
  #replay(entry: JournalEntry): EncodedFields {
    const { parameters, recorded } = entry;
    const run = (compiled: CompiledStatement): EncodedFields => {
      const target = this.#target(recorded);
      if (recorded.counters !== undefined) {
        return this.changeTotal.addTo(this.#inside(compiled, parameters, target));
      }
      bindParameters(compiled.engine, parameters);
      return rowsOf(compiled, target);
    };
    this.#session.wallMs = recorded.wallMs;
    return finishing(
      () => replay(entry, () => this.rowids.asReserved(this.#session.use(this.rowids.apply(entry), run))),
      () => this.#session.wallMs = undefined,
    );
  }

  /**
   * Runs the request normally, but makes the WAL reject the commit frame. A dry run therefore fails in the
   * same ways as a real run, but changes nothing.
   */
  #runDry(job: WriteJob): Response {
    const { commits } = this.#wal;
    const dryRun = this.#dryRun = new DryRun(this.#session);
    this.#wal.isDry = true;
    try {
      const { fields, replayed } = this.#runJob(job);
      assert(this.#wal.commits === commits, "A dry run committed");
      return { fields: withTableChanges(fields, dryRun.changes), replayed };
    } finally {
      this.#wal.isDry = this.#wal.hasRejectedCommit = false;
      this.#wal.dropUncommitted();
      this.#dryRun = undefined;
      // Cached statements may have been compiled against a schema that was rolled back.
      this.#changedSchema = true;
      this.#keys.forget();
      if (this.#session.connection.failure === undefined) dryRun.stop();
    }
  }

  /** Compiles and runs one of the request's statements. */
  #use<T extends EncodedFields | StatementOutcome>(
    statement: Statement,
    work: (compiled: CompiledStatement) => T,
  ): T {
    // A name in a cached statement may now refer to a different table.
    if (this.#temporary.isInUse) this.#forgetOutdated();
    // The rest of a request that changes the schema gets no reserved rowids, because the change may be undone.
    if (this.#changedSchema) statement = { ...statement, rowids: undefined };
    return this.#session.meter.measure(statement.sql, () => {
      this.#order.beforeStatement(statement);
      return (this.#dryRun ?? this.#session).use(this.rowids.apply(statement), work);
    });
  }

  /**
   * Calls `run`. If it fails on an index that another SQLite build wrote, this method rebuilds the indexes
   * and retries once.
   */
  #withIntactIndexes<T>(run: () => T, reindex: (sql: string) => unknown): T {
    try {
      return run();
    } catch (error) {
      if (!isOutdatedIndexError(error) || this.#session.connection.failure !== undefined) throw error;
      rebuildIndexes(this.#session, reindex);
      return run();
    }
  }

  /** Loads the client's state into the connection, where it stays until the next request. */
  #loadClientState(client: ClientState | undefined): void {
    const { connection } = this.#session;
    this.procedures.beginTransaction();
    this.foreignKeys.load(client);
    this.rowids.beginTransaction();
    this.#order.beginTransaction();
    this.#legacyAlter.reset();
    this.#quotedReferences.reset();
    connection.setLastInsertRowid(client?.lastInsertRowid ?? 0);
    connection.setChanges(client?.changes ?? 0);
    this.changeTotal.load(client);
    this.#keepsCounters = client?.lastInsertRowid !== undefined;
  }

  /** Runs a request or statement through `SqlSession.guard`. A failed write's error includes the counters. */
  guard<T>(work: () => T): T {
    this.#changesOnFailure = undefined;
    try {
      return this.#session.guard(work);
    } catch (error) {
      const { connection, isDead } = this.#session;
      if (
        !(error instanceof NodeError) || isDead || !this.#keepsCounters ||
        this.#changesOnFailure === undefined
      ) throw error;
      const changes = connection.isAutocommit() ? 0 : this.#changesOnFailure;
      const total = this.changeTotal.reported;
      const counters = {
        changes,
        rowid: String(connection.lastInsertRowid()),
        ...(total !== undefined && { total }),
      };
      throw new NodeError(error.code, error.message, { ...error.details, counters }, { cause: error });
    }
  }

  /** Opens an interactive transaction. `run` must not be called until the transaction ends. */
  begin(client: ClientState | undefined): void {
    this.#forgetOutdated();
    this.#mayUndoSchema = false;
    this.#finishMsMax = LIMITS.statementMsMax;
    this.#isReadOnly = this.#wal.onlyDeletes = true;
    this.#loadClientState(client);
    this.#session.internal("BEGIN IMMEDIATE");
    this.#quota.onBegin();
  }

  /**
   * Runs one statement in the interactive transaction. On failure, SQLite determines whether the transaction
   * stays open.
   *
   * @throws NodeError, SqliteError
   */
  runInside(job: TransactionJob): EncodedFields {
    this.#forgetOutdated();
    const { policy } = this.#session;
    const { sql, parameters, caller } = job.statement;
    this.#caller = caller;
    this.#finishMsMax = Math.max(this.#finishMsMax, job.runMsMax);
    const target = this.#target(job);
    const change = job.isDescribed ? undefined : schemaChangeOf(sql, parameters);
    const run = () => {
      if (isJournalEntry(job.statement)) {
        this.#order.beforeReplay(job.statement);
        return this.#replay(job.statement);
      }
      if (change !== undefined) return this.#changeSchema(change, target);
      if (job.isDescribed) return describeStatement(this.#session, sql, target);
      if (isCall(sql)) return this.#inSavepoint(undefined, () => this.#call(job.statement, target));
      const obeyed = this.foreignKeys.obeyMode(this.#legacyAlter.obey(sql));
      return this.#use({ ...job.statement, sql: obeyed }, (compiled) => {
        this.foreignKeys.beforeChange(compiled.facts);
        return this.#inside(compiled, parameters, target);
      });
    };
    try {
      return this.#session.withDeadline(this.#clock.nowMs() + job.runMsMax, () => policy.inTransaction(run));
    } catch (error) {
      const { connection } = this.#session;
      // After an outdated index error, SQLite keeps the statement's partial changes, so roll back the
      // transaction.
      const isConflict = error instanceof NodeError && error.code === "transaction_conflict";
      if ((isOutdatedIndexError(error) || isConflict) && connection.failure === undefined) this.rollBack();
      // SQLite may have rolled back the transaction automatically, which would also undo any schema changes.
      if (isOrdinary(error) && connection.failure === undefined) {
        this.#changedSchema ||= connection.isAutocommit() || this.#temporary.isInUse;
        this.#temporary.discard();
      }
      throw error;
    }
  }

  #inside(compiled: CompiledStatement, parameters: SqlParameters, target: ResponseTarget): EncodedFields {
    this.#note(compiled);
    // Rolling back to a savepoint may undo schema changes.
    this.#changedSchema ||= this.#mayUndoSchema && compiled.facts.savepoint === "ROLLBACK";
    if (compiled.isVacuum) {
      throw rejected("VACUUM cannot run inside a transaction; send it as a separate request");
    }
    const run = () => this.#statement(compiled, parameters, target);
    const mayFailLate = !compiled.isReadOnly &&
      (compiled.returnsRows || compiled.facts.altersTable || this.foreignKeys.isGuarded);
    // These changes run several statements, so SQLite cannot undo them after an error.
    if ((compiled.columnChange ?? compiled.concurrentSwitch) !== undefined) {
      return this.#inSavepoint(undefined, run);
    }
    return mayFailLate ? this.#inSavepoint(compiled, run) : run();
  }

  /** Runs a procedure. Its statements behave as they would in an interactive transaction. */
  #call(statement: Statement, target: ResponseTarget, context?: ProcedureContext): EncodedFields {
    const outcome = this.#writeCall(statement, target, context);
    return { format: target.format, ...target.writer.take(), outcome };
  }

  #writeCall(
    { sql, parameters }: Statement,
    target: ResponseTarget,
    context: ProcedureContext = this.#procedureContext,
  ): StatementOutcome {
    const statement = { sql, parameters, caller: this.#caller };
    return this.#session.meter.measureCall(sql, () => {
      const response = this.#temporary.scoped(() => this.procedures.call(statement, context));
      return this.#session.use(
        PROCEDURE_RESPONSE,
        (compiled) => this.#writeResult(compiled, response, target),
      );
    });
  }

  readonly #procedureContext: ProcedureContext = {
    moduleRejection: () => this.systemTables.moduleRejection,
    onWrite: (what, isExempt = false) => {
      this.systemTables.onWrite(what);
      this.#changedSchema ||= what !== "rows";
      this.#isReadOnly = false;
      this.#wal.onlyDeletes &&= isExempt;
    },
    run: (statement, target) => {
      const { sql, parameters } = statement;
      if (isCall(sql)) return this.#inSavepoint(undefined, () => this.#call(statement, target));
      return this.#session.policy.inTransaction(() =>
        this.#use(statement, (compiled) => this.#inside(compiled, parameters, target))
      );
    },
    runBatch: (statements, target) =>
      this.#temporary.scoped(() =>
        this.foreignKeys.inside(() => this.#legacyAlter.inside(() => this.#batch({ statements }, target)))
      ),
    reading: {
      run: (statement, target) => {
        const { sql, parameters } = statement;
        if (isCall(sql)) return this.#call(statement, target, this.#procedureContext.reading);
        return this.#use(statement, (compiled) => {
          if (!compiled.isReadOnly) throw declaredToRead();
          return this.#inside(compiled, parameters, target);
        });
      },
    },
  };

  #changeSchema(change: SchemaChange, target: ResponseTarget): EncodedFields {
    this.#changedSchema = true;
    this.#isReadOnly = this.#wal.onlyDeletes = false;
    this.rowids.forgetTables();
    return this.#inSavepoint(undefined, () => change(this.#session, this.foreignKeys, target));
  }

  /**
   * Runs a statement in a savepoint, so that the statement can be undone after it finishes. This is needed
   * if, for example, its result is too large or it used a reserved name.
   */
  #inSavepoint<T>(compiled: CompiledStatement | undefined, work: () => T): T {
    const { connection } = this.#session;
    const { rebuildState } = this.foreignKeys;
    this.#session.internal(`SAVEPOINT ${STATEMENT_SAVEPOINT}`);
    try {
      const result = work();
      this.#session.internal(`RELEASE ${STATEMENT_SAVEPOINT}`);
      return result;
    } catch (error) {
      if (!isOrdinary(error) || connection.failure !== undefined || connection.isAutocommit()) throw error;
      // A savepoint cannot be released while a write statement is still active.
      compiled?.engine.reset();
      // Roll back only if the error did not come from SQLite. After its own errors, SQLite has already undone
      // the statement, except for changes that `OR FAIL` keeps.
      if (compiled === undefined || !(error instanceof SqliteError)) {
        this.#session.internal(`ROLLBACK TO ${STATEMENT_SAVEPOINT}`);
        this.foreignKeys.noteFailure(rebuildState);
      }
      this.#session.internal(`RELEASE ${STATEMENT_SAVEPOINT}`);
      throw error;
    }
  }

  /**
   * Deferred foreign keys are checked here. If the check fails, the transaction stays open.
   * @param mayChangeSchema false on the main thread, whose statements are approved for one schema version
   */
  commit({ idempotencyKey: key, keyTable }: CommitJob, mayChangeSchema: boolean): void {
    const commitAfter = (prepare: () => void): void => {
      // With a deadline, counting a large key table on the main thread hands the commit to an executor.
      this.#session.withDeadline(this.#clock.nowMs() + LIMITS.statementMsMax, prepare);
      this.#temporary.commit();
    };
    finishing(() => {
      this.#session.withDeadline(
        this.#clock.nowMs() + this.#finishMsMax,
        () => this.foreignKeys.finishRebuilds(),
      );
      this.#quotedReferences.finish();
      if (key === undefined || this.#isReadOnly) return commitAfter(() => this.#quota.checkData());
      if (!mayChangeSchema && !this.#keys.hasTable(keyTable)) {
        throw new Error("An executor must create the key table");
      }
      this.#keys.commitOnce(
        key,
        (hash, response) => commitAfter(() => this.#quota.addKey(key, hash, response, keyTable)),
      );
    }, this.#temporary.discard);
  }

  rollBack(): void {
    // Cached statements may depend on schema changes that are being rolled back.
    this.#changedSchema ||= this.#mayUndoSchema;
    if (!this.#session.connection.isAutocommit()) this.#session.internal("ROLLBACK");
    this.#temporary.discard();
  }

  /**
   * Clears the statement cache after a schema change. A change such as a new trigger can make a cached
   * statement access different tables.
   */
  #forgetOutdated(): void {
    if (this.#changedSchema) {
      this.#session.forgetStatements();
      this.rowids.forgetSchema();
      this.#order.forgetSchema();
    }
    this.#mayUndoSchema ||= this.#changedSchema;
    this.#changedSchema = false;
  }

  #target(job: Pick<WriteJob, "format" | "rowShape">): ResponseTarget {
    const limits = {
      rowsMax: this.#limits.resultRowsMax,
      bytesMax: this.#limits.resultBytesMax,
      bytesName: "result_bytes",
    };
    return { writer: this.#writers.get(job.format, job.rowShape), format: job.format, limits };
  }

  #runOnce(job: WriteJob, target: ResponseTarget): EncodedFields {
    if (job.kind === "batch") return this.#inTransaction(() => this.#batch(job, target));
    const statement = onlyStatement(job);
    if (this.#dryRun !== undefined) return this.#inTransaction(() => this.#runSingle(statement, target));
    return this.#execute(statement, target);
  }

  #note(compiled: CompiledStatement): void {
    if (!compiled.isReadOnly) this.procedures.beforeWrite();
    this.rowids.note(compiled);
    this.#changedSchema ||= compiled.facts.changesSchema;
    this.#isReadOnly &&= compiled.isReadOnly;
    if (compiled.facts.adds) this.#wal.onlyDeletes = false;
  }

  /** Like `#note`, for a statement that is a whole transaction. */
  #noteAlone(compiled: CompiledStatement): void {
    if (compiled.facts.createsTemporary && !compiled.isReadOnly) throw rejected(NEEDS_SCOPE);
    this.#note(compiled);
  }

  /** Runs a simple statement in autocommit mode, which is cheaper than BEGIN and COMMIT. */
  #execute(statement: Statement, target: ResponseTarget): EncodedFields {
    const { sql, parameters } = statement;
    if (isCall(sql)) return this.#inTransaction(() => this.#call(statement, target));
    return this.#use(statement, (compiled) => {
      this.#noteAlone(compiled);
      if (compiled.isVacuum) return this.#vacuum(compiled, parameters, target);
      const run = () => this.#statement(compiled, parameters, target);
      const needsCheck = this.foreignKeys.isGuarded || this.rowids.needsTransaction ||
        (compiled.facts.changesSchema && (hasRebuildMark(sql) || hasEvidence(sql))) ||
        (this.#quota.isSet && compiled.facts.adds);
      if (compiled.needsTransaction || needsCheck) return this.#inTransaction(run);
      return this.#checked(() => {
        const fields = run();
        if (compiled.facts.isPragma) this.#endPragma();
        return fields;
      });
    });
  }

  /** Runs an empty transaction to reset `defer_foreign_keys`, which would otherwise leak into the next request. */
  #endPragma(): void {
    this.#session.internal("BEGIN IMMEDIATE");
    this.#session.internal("COMMIT");
  }

  #vacuum(compiled: CompiledStatement, parameters: SqlParameters, target: ResponseTarget): EncodedFields {
    const { connection, policy } = this.#session;
    connection.setLimit(EngineLimit.attached, 1);
    const run = () =>
      this.#checked(() => policy.inVacuum(() => this.#statement(compiled, parameters, target)));
    return finishing(run, () => connection.setLimit(EngineLimit.attached, 0));
  }

  #batch(
    { statements, client }: Pick<WriteJob, "statements" | "client">,
    target: ResponseTarget,
  ): EncodedFields {
    const { writer } = target;
    if (statements.length > LIMITS.statementsPerBatchMax) throw tooManyStatements(statements.length);
    writer.beginBatch(statements.length);
    this.foreignKeys.beginBatch(client);
    let outcome: StatementOutcome = { rowCount: 0, changes: 0, lastInsertRowid: 0 };
    statements.forEach((statement, index) => {
      try {
        outcome = this.#batchStatement(statement, target);
      } catch (error) {
        if (error instanceof NodeError) throw inBatch(error, index, statements.length);
        if (!(error instanceof SqliteError) || this.#session.connection.failure !== undefined) throw error;
        throw inBatch(this.#session.toNodeError(error), index, statements.length);
      }
    });
    this.foreignKeys.endBatch();
    writer.endBatch();
    return { format: target.format, ...writer.take(), outcome };
  }

  #batchStatement(statement: Statement, target: ResponseTarget): StatementOutcome {
    const { sql, parameters } = statement;
    if (isCall(sql)) return this.#writeCall(statement, target);
    return this.#use(
      { ...statement, sql: this.foreignKeys.obey(this.#legacyAlter.obey(sql)) },
      (compiled) => {
        this.#note(compiled);
        this.foreignKeys.beforeChange(compiled.facts);
        if (compiled.isVacuum) {
          throw rejected(
            "VACUUM cannot run inside a batch; send it with execute, without an idempotency key",
          );
        }
        return this.#writeResult(compiled, parameters, target);
      },
    );
  }

  #statement(compiled: CompiledStatement, parameters: SqlParameters, target: ResponseTarget): EncodedFields {
    const outcome = this.#writeResult(compiled, parameters, target);
    return { format: target.format, ...target.writer.take(), outcome };
  }

  #writeResult(
    compiled: CompiledStatement,
    parameters: SqlParameters,
    target: ResponseTarget,
  ): StatementOutcome {
    const { connection } = this.#session;
    bindParameters(compiled.engine, parameters);
    if (compiled.concurrentSwitch !== undefined) {
      return this.#switchConcurrent(compiled.concurrentSwitch, target);
    }
    const counted = () => this.changeTotal.counting(compiled, () => this.#step(compiled, parameters, target));
    const step = () => this.rowids.step(compiled, counted);
    if (!compiled.countsChanges) return step();
    this.#changesOnFailure = 0;
    try {
      const outcome = step();
      connection.setChanges(outcome.changes);
      return outcome;
    } catch (error) {
      if (!isOrdinary(error) || connection.failure !== undefined) throw error;
      // SQLite counts the rows that OR FAIL keeps.
      if (error instanceof SqliteError) this.#changesOnFailure = Number(connection.changes());
      connection.setChanges(this.#changesOnFailure);
      throw error;
    }
  }

  #switchConcurrent(isOn: boolean, { writer }: ResponseTarget): StatementOutcome {
    setConcurrent(
      this.#session,
      new SessionTables(this.#session, this.#clock, this.#procedureContext.onWrite),
      isOn,
    );
    const lastInsertRowid = this.#session.connection.lastInsertRowid();
    writer.outcome(0, lastInsertRowid);
    return { rowCount: 0, changes: 0, lastInsertRowid };
  }

  #step(compiled: CompiledStatement, parameters: SqlParameters, target: ResponseTarget): StatementOutcome {
    const { connection } = this.#session;
    const { writer } = target;
    const { engine } = compiled;
    const reserved = compiled.facts.altersTable ? reservedNames(this.#session) : undefined;
    this.#temporary.beforeStatement(compiled.facts);
    this.#quotedReferences.beforeStatement(compiled);
    const rowidBefore = connection.lastInsertRowid();
    this.foreignKeys.beforeStatement(compiled);
    const totalBefore = connection.totalChanges();
    const { analyzedCount } = this.#session.policy;
    let hasRow = false;
    if (compiled.columnChange === undefined) {
      hasRow = this.foreignKeys.step(compiled, parameters, () => this.#legacyAlter.step(compiled));
    } else alterColumn(this.#session, this.foreignKeys, compiled.columnChange);
    let rowCount = 0;
    if (compiled.returnsRows) {
      rowCount = writeRows(writer, engine, hasRow, compiled.columns(), target.limits);
    } else {
      // PRAGMA incremental_vacuum returns a row with no columns for each page that it frees.
      while (hasRow) hasRow = engine.step();
    }
    this.#temporary.afterStatement(compiled.facts);
    this.foreignKeys.afterStatement(compiled, totalBefore);
    // Check for reserved names here, because SQLite does not pass a renamed table's new name to the
    // authorizer.
    const taken = reserved === undefined ? undefined : newReservedName(this.#session, reserved);
    if (taken !== undefined) throw rejected(`the name ${taken} belongs to walraft`);
    // Restore the last rowid, because virtual tables and VACUUM insert rows internally.
    if (compiled.facts.changesSchema || compiled.isVacuum) connection.setLastInsertRowid(rowidBefore);
    // SQLite updates the change count only for INSERT, UPDATE and DELETE. After other statements, the count
    // keeps its previous value.
    const isCounted = !compiled.facts.changesSchema && connection.totalChanges() !== totalBefore;
    const changes = isCounted ? connection.changes() : 0;
    const lastInsertRowid = connection.lastInsertRowid();
    // PRAGMA optimize compiles its ANALYZE statements while it runs.
    if (
      compiled.isOptimize ? this.#session.policy.analyzedCount > analyzedCount : compiled.changesStatistics
    ) {
      // SQLite loads planner statistics only together with the schema.
      reloadSchema(this.#session);
      // EXPLAIN does not check the schema version, so load the schema now.
      this.#session.internal("SELECT 1 FROM sqlite_schema LIMIT 0");
      this.#changedSchema = true;
    }
    writer.outcome(changes, lastInsertRowid);
    return { rowCount, changes, lastInsertRowid };
  }

  #runKeyed(job: WriteJob, key: string): Response {
    const hash = hashRequest(job.kind, job.statements);
    let replayed = true;
    const stored = this.#inTransaction(() => {
      const found = this.#keys.find(key, hash);
      if (found !== undefined) return found;
      replayed = false;
      return this.#runAndStore(job, key, hash);
    });
    return { fields: this.#fromStored(stored, job), replayed };
  }

  #runAndStore(job: WriteJob, key: string, hash: Uint8Array): Uint8Array {
    const { idempotencyAnswerBytesMax: storedBytesMax, resultBytesMax } = this.#limits;
    const mayOmit = job.mayOmitResponse === true && resultBytesMax > storedBytesMax;
    const target: ResponseTarget = {
      writer: this.#writers.get("msgpack", "arrays"),
      format: "msgpack",
      limits: {
        rowsMax: this.#limits.resultRowsMax,
        bytesMax: mayOmit ? resultBytesMax : storedBytesMax,
        bytesName: mayOmit ? "result_bytes" : "idempotency_answer_bytes",
      },
    };
    const totalBefore = this.#wal.commits;
    const { bytes, count } = job.kind === "batch"
      ? this.#batch(job, target)
      : this.#runSingle(onlyStatement(job), target);
    assert(this.#wal.commits === totalBefore, "A keyed request committed before its response was stored");
    const response = new Uint8Array(bytes.length + 1);
    response[0] = MSGPACK_FIXED_MAP | count;
    response.set(bytes, 1);
    // Responses to read-only requests are not stored, because rerunning such a request is harmless and
    // returns fresher data.
    const stored = mayOmit && bytes.length > storedBytesMax
      ? omittedResponse(hash)
      : [hash, response] as const;
    if (!this.#isReadOnly) this.#quota.addKey(key, ...stored, job.keyTable);
    return response;
  }

  /**
   * Runs a single-statement request inside an explicit transaction. Dry runs and requests with an idempotency
   * key need such a transaction.
   */
  #runSingle(statement: Statement, target: ResponseTarget): EncodedFields {
    const { sql, parameters } = statement;
    if (isCall(sql)) return this.#call(statement, target);
    return this.#use(statement, (compiled) => {
      this.#noteAlone(compiled);
      if (compiled.isVacuum) {
        throw rejected(
          this.#dryRun === undefined
            ? "VACUUM cannot have an idempotency key; send it without one, and retry if there is no response"
            : "VACUUM changes no rows, so a dry run has nothing to report",
        );
      }
      return this.#statement(compiled, parameters, target);
    });
  }

  #fromStored(stored: Uint8Array, { format, rowShape }: WriteJob): EncodedFields {
    const writer = this.#writers.get(format, rowShape);
    const outcome = writeStoredResult(stored, writer);
    return { format, ...writer.take(), outcome };
  }

  #inTransaction<T>(work: () => T): T {
    return this.#checked(() => {
      this.#session.internal("BEGIN IMMEDIATE");
      this.#quota.onBegin();
      const result = work();
      this.foreignKeys.finishRebuilds();
      this.#quotedReferences.finish();
      // A request with a key was checked before the key was added.
      if (this.#wal.isWithinQuota === undefined) this.#quota.checkData();
      this.#end();
      return result;
    });
  }

  /** Commits, which also checks deferred foreign keys. */
  #end(): void {
    this.#dryRun?.beforeEnd();
    try {
      this.#temporary.commit();
    } catch (error) {
      if (!this.#wal.hasRejectedCommit) throw error;
    }
  }

  /** Ensures that a failed request changes nothing (promise 5). */
  #checked<T>(work: () => T): T {
    const { connection } = this.#session;
    const commits = this.#wal.commits;
    try {
      return work();
    } catch (error) {
      if (!isOrdinary(error) || connection.failure !== undefined) throw error;
      // SQLite rolls back automatically after some errors.
      if (!connection.isAutocommit()) this.#session.internal("ROLLBACK");
      this.#keys.forget();
      assert(this.#wal.commits === commits, "A request failed after it was committed");
      throw error;
    }
  }
}

function onlyStatement(job: WriteJob): Statement {
  const [statement] = job.statements;
  if (statement !== undefined && job.statements.length === 1) return statement;
  throw new NodeError("bad_request", `Cannot execute ${job.statements.length} statements: use batch`);
}

function declaredToRead(): NodeError {
  const message =
    "Cannot run the statement: it writes, but its procedure is declared to read; remove the procedure from reads()";
  return new NodeError("read_only", message);
}
