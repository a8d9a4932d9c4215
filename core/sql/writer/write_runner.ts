import { assert } from "../../base/assert.ts";
import { isCall } from "../../base/call_statement.ts";
import { NodeError } from "../../base/errors.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { type ResultFormats, ResultWriters } from "../results/result_formats.ts";
import type { CompiledStatement } from "../compiled_statement.ts";
import { EngineLimit, SqliteError } from "../engine.ts";
import { DryRun } from "./dry_run.ts";
import { ForeignKeys } from "./foreign_keys.ts";
import type { IdempotencyStore } from "./idempotency.ts";
import { bindParameters } from "../parameters.ts";
import { SystemTableChanges } from "../procedures/system_table_changes.ts";
import { PROCEDURE_RESPONSE, type ProcedureContext, type Procedures } from "../procedures/procedures.ts";
import { metOutdatedIndex, rebuildIndexes } from "./outdated_indexes.ts";
import { newReservedName, reservedNames } from "./key_table.ts";
import { hashRequest } from "./request_hash.ts";
import { type SchemaChange, schemaChangeOf } from "./schema_changes.ts";
import { withTableChanges } from "../results/table_changes.ts";
import { type ResponseTarget, writeRows } from "../results/result_encoder.ts";
import type { SessionLimits } from "../session_limits.ts";
import { inBatch, rejected, tooManyStatements } from "../sql_errors.ts";
import { finishing, isOrdinary, type SqlSession } from "../sql_session.ts";
import { describeStatement } from "../statement_description.ts";
import { writeStoredResult } from "../results/stored_result.ts";
import type { ClientState, EncodedFields, SqlParameters, Statement, StatementOutcome } from "../values.ts";
import type { WalMemory } from "./wal_memory.ts";
import type { TransactionJob, WriteJob } from "./writer_session.ts";

interface Response {
  readonly fields: EncodedFields;
  readonly replayed: boolean;
}

const MSGPACK_FIXED_MAP = 0x80;

/** Up to this size a delete with its answer fits into a database that is full: a batch of a hundred, but not all that one may return. */
const DELETE_RESPONSE_BYTES_MAX = 4 * 1024;
/** Around a statement of a transaction that could fail after it has changed something. */
const STATEMENT_SAVEPOINT = "walraft_statement";

/** Runs one request as one transaction of its own: all of it, or nothing. Or a transaction, request by request. */
export class WriteRunner {
  readonly #session: SqlSession;
  readonly #wal: WalMemory;
  readonly #keys: IdempotencyStore;
  readonly #limits: SessionLimits;
  readonly #clock: Clock;
  readonly #writers: ResultWriters;
  readonly foreignKeys: ForeignKeys;
  readonly procedures: Procedures;
  readonly systemTables: SystemTableChanges;
  /** Of the request that runs, or ran last. */
  #changedSchema = false;
  #isReadOnly = true;
  #dryRun: DryRun | undefined;

  constructor(
    session: SqlSession,
    wal: WalMemory,
    keys: IdempotencyStore,
    limits: SessionLimits,
    clock: Clock,
    formats: ResultFormats | undefined,
    procedures: Procedures,
  ) {
    this.#writers = new ResultWriters(formats);
    this.#session = session;
    this.foreignKeys = new ForeignKeys(session);
    this.procedures = procedures;
    this.systemTables = new SystemTableChanges(session);
    this.#wal = wal;
    this.#keys = keys;
    this.#limits = limits;
    this.#clock = clock;
  }

  /** @throws NodeError, SqliteError; nothing was changed then */
  run(job: WriteJob): Response {
    const deadlineMs = this.#clock.nowMs() + job.runMsMax;
    const run = (): Response => {
      this.#forgetOutdated();
      this.#isReadOnly = true;
      this.#wal.onlyDeletes = true;
      this.#takeOn(job.client);
      return job.isDry === true ? this.#runDry(job) : this.#runJob(job);
    };
    const reindex = (sql: string) => this.#execute({ sql, parameters: [] }, this.#target(job));
    return this.#session.withDeadline(deadlineMs, () => this.#withIntactIndexes(run, reindex));
  }

  #runJob(job: WriteJob): Response {
    if (job.idempotencyKey !== undefined) return this.#runKeyed(job, job.idempotencyKey);
    return { fields: this.#runOnce(job, this.#target(job)), replayed: false };
  }

  /**
   * The WAL refuses the last step of the commit. So whatever could fail has had its chance, and nothing is left behind, however the
   * request came to its end.
   */
  #runDry(job: WriteJob): Response {
    const { commits } = this.#wal;
    const dryRun = this.#dryRun = new DryRun(this.#session);
    this.#wal.isDry = true;
    this.#wal.hasRejectedCommit = false;
    try {
      const { fields, replayed } = this.#runJob(job);
      assert(this.#wal.commits === commits, "A dry run committed");
      return { fields: withTableChanges(fields, dryRun.changes), replayed };
    } finally {
      this.#wal.isDry = false;
      this.#wal.dropUncommitted();
      this.#dryRun = undefined;
      // What was compiled may know a schema that never was.
      this.#changedSchema = true;
      this.#keys.forget();
      if (this.#session.connection.failure === undefined) dryRun.stop();
    }
  }

  /** Compiles a statement of the request, and runs it. */
  #use<T>(sql: string, work: (compiled: CompiledStatement) => T): T {
    return (this.#dryRun ?? this.#session).use(sql, work);
  }

  /** Runs it again if it meets an index that another build of SQLite has written. */
  #withIntactIndexes<T>(run: () => T, reindex: (sql: string) => unknown): T {
    try {
      return run();
    } catch (error) {
      if (!metOutdatedIndex(error) || this.#session.connection.failure !== undefined) throw error;
      rebuildIndexes(this.#session, reindex);
      return run();
    }
  }

  /** The connection is that of the client until the next request. */
  #takeOn(client: ClientState | undefined): void {
    const { connection } = this.#session;
    this.procedures.beginTransaction();
    this.foreignKeys.enforce(client?.foreignKeys ?? true);
    connection.setLastInsertRowid(client?.lastInsertRowid ?? 0);
    connection.setChanges(client?.changes ?? 0);
  }

  /** Opens a transaction over several requests; `run` must not be called before it has ended. */
  begin(client: ClientState | undefined): void {
    this.#forgetOutdated();
    this.#wal.onlyDeletes = true;
    this.#takeOn(client);
    this.#session.internal("BEGIN IMMEDIATE");
  }

  /**
   * One statement inside it. When it fails the transaction stays open or not, as SQLite decides.
   *
   * @throws NodeError, SqliteError
   */
  runInside(job: TransactionJob): EncodedFields {
    this.#forgetOutdated();
    const { policy } = this.#session;
    const { sql, parameters } = job.statement;
    const target = this.#target(job);
    const change = job.isDescribed ? undefined : schemaChangeOf(sql, parameters);
    const run = () => {
      if (change !== undefined) return this.#changeSchema(change, target);
      if (job.isDescribed) return describeStatement(this.#session, sql, target);
      if (isCall(sql)) return this.#inSavepoint(undefined, () => this.#call(job.statement, target));
      return this.#session.use(sql, (compiled) => this.#inside(compiled, parameters, target));
    };
    try {
      return this.#session.withDeadline(this.#clock.nowMs() + job.runMsMax, () => policy.inTransaction(run));
    } catch (error) {
      const { connection } = this.#session;
      // SQLite leaves what the statement did before it met the index.
      if (metOutdatedIndex(error) && connection.failure === undefined) this.rollBack();
      // SQLite may have rolled back by itself, and with it changes of the schema.
      if (isOrdinary(error) && connection.failure === undefined) {
        this.#changedSchema ||= connection.isAutocommit();
      }
      throw error;
    }
  }

  #inside(compiled: CompiledStatement, parameters: SqlParameters, target: ResponseTarget): EncodedFields {
    this.#note(compiled);
    // It may take changes of the schema back.
    this.#changedSchema ||= compiled.facts.savepoint === "ROLLBACK";
    if (compiled.isVacuum) throw rejected("VACUUM is a transaction of its own; send it outside of one");
    const run = () => this.#statement(compiled, parameters, target);
    const mayFailLate = !compiled.isReadOnly && (compiled.returnsRows || compiled.facts.altersTable);
    return mayFailLate ? this.#inSavepoint(compiled, run) : run();
  }

  /** Runs a procedure, whose statements are those of a transaction over several requests. */
  #call(statement: Statement, target: ResponseTarget, context?: ProcedureContext): EncodedFields {
    const outcome = this.#writeCall(statement, target, context);
    return { format: target.format, ...target.writer.take(), outcome };
  }

  #writeCall(
    { sql, parameters }: Statement,
    target: ResponseTarget,
    context: ProcedureContext = this.#procedureContext,
  ): StatementOutcome {
    const response = this.procedures.call(sql, parameters, context);
    return this.#session.use(PROCEDURE_RESPONSE, (compiled) => this.#writeResult(compiled, response, target));
  }

  readonly #procedureContext: ProcedureContext = {
    onWrite: (what) => {
      this.systemTables.onWrite(what);
      this.#changedSchema ||= what !== "rows";
      this.#isReadOnly = this.#wal.onlyDeletes = false;
    },
    run: (statement, target) => {
      const { sql, parameters } = statement;
      if (isCall(sql)) return this.#inSavepoint(undefined, () => this.#call(statement, target));
      return this.#session.policy.inTransaction(() =>
        this.#use(sql, (compiled) => this.#inside(compiled, parameters, target))
      );
    },
    runBatch: (statements, target) => this.foreignKeys.inside(() => this.#batch({ statements }, target)),
    reading: {
      run: (statement, target) => {
        const { sql, parameters } = statement;
        if (isCall(sql)) return this.#call(statement, target, this.#procedureContext.reading);
        return this.#use(sql, (compiled) => {
          if (!compiled.isReadOnly) throw declaredToRead();
          return this.#inside(compiled, parameters, target);
        });
      },
    },
  };

  #changeSchema(change: SchemaChange, target: ResponseTarget): EncodedFields {
    this.#changedSchema = true;
    this.#isReadOnly = this.#wal.onlyDeletes = false;
    return this.#inSavepoint(undefined, () => change(this.#session, this.foreignKeys, target));
  }

  /** The answer may be too large, or the new name a reserved one, after the statement has done its work. */
  #inSavepoint<T>(compiled: CompiledStatement | undefined, work: () => T): T {
    const { connection } = this.#session;
    this.#session.internal(`SAVEPOINT ${STATEMENT_SAVEPOINT}`);
    try {
      const result = work();
      this.#session.internal(`RELEASE ${STATEMENT_SAVEPOINT}`);
      return result;
    } catch (error) {
      if (!isOrdinary(error) || connection.failure !== undefined || connection.isAutocommit()) throw error;
      // A savepoint cannot be released while a statement that writes still runs.
      compiled?.engine.reset();
      // What SQLite refused it has undone itself, but for what `OR FAIL` keeps.
      if (compiled === undefined || !(error instanceof SqliteError)) {
        this.#session.internal(`ROLLBACK TO ${STATEMENT_SAVEPOINT}`);
      }
      this.#session.internal(`RELEASE ${STATEMENT_SAVEPOINT}`);
      throw error;
    }
  }

  /** Foreign keys that were deferred are checked here; when one fails the transaction stays open. */
  commit(): void {
    this.#session.internal("COMMIT");
  }

  rollBack(): void {
    // Kept statements may know a schema that is taken back.
    this.#changedSchema = true;
    if (!this.#session.connection.isAutocommit()) this.#session.internal("ROLLBACK");
  }

  /** What a kept statement touches, triggers above all, may be different now. */
  #forgetOutdated(): void {
    if (this.#changedSchema) this.#session.forgetStatements();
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
    if (this.#dryRun !== undefined) return this.#inTransaction(() => this.#insideOwn(statement, target));
    return this.#execute(statement, target);
  }

  #note(compiled: CompiledStatement): void {
    if (!compiled.isReadOnly) this.procedures.beforeWrite();
    this.#changedSchema ||= compiled.facts.changesSchema;
    this.#isReadOnly &&= compiled.isReadOnly;
    if (compiled.facts.adds) this.#wal.onlyDeletes = false;
  }

  /** A plain statement is a transaction by itself, which costs less than BEGIN and COMMIT around it. */
  #execute(statement: Statement, target: ResponseTarget): EncodedFields {
    const { sql, parameters } = statement;
    if (isCall(sql)) return this.#inTransaction(() => this.#call(statement, target));
    return this.#session.use(sql, (compiled) => {
      this.#note(compiled);
      if (compiled.isVacuum) return this.#vacuum(compiled, parameters, target);
      const run = () => this.#statement(compiled, parameters, target);
      if (compiled.needsTransaction) return this.#inTransaction(run);
      return this.#checked(() => {
        const fields = run();
        if (compiled.facts.isPragma) this.#endPragma();
        return fields;
      });
    });
  }

  /** `defer_foreign_keys` lasts until the end of a transaction: it must not reach that of the next request. */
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
    return this.#use(this.foreignKeys.obey(sql), (compiled) => {
      this.#note(compiled);
      this.foreignKeys.beforeChange(compiled.facts);
      if (compiled.isVacuum) {
        throw rejected("VACUUM is a transaction of its own; send it with execute, without a key");
      }
      return this.#writeResult(compiled, parameters, target);
    });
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
    const { writer } = target;
    const { engine } = compiled;
    bindParameters(engine, parameters);
    const reserved = compiled.facts.altersTable ? reservedNames(this.#session) : undefined;
    const totalBefore = connection.totalChanges();
    const rowidBefore = connection.lastInsertRowid();
    let hasRow = engine.step();
    let rowCount = 0;
    if (compiled.returnsRows) {
      rowCount = writeRows(writer, engine, hasRow, compiled.columns(), target.limits);
    } else {
      // PRAGMA incremental_vacuum gives a row without columns for each page that it frees.
      while (hasRow) hasRow = engine.step();
    }
    // SQLite does not tell its authorizer the new name of a table.
    const taken = reserved === undefined ? undefined : newReservedName(this.#session, reserved);
    if (taken !== undefined) throw rejected(`the name ${taken} belongs to walraft`);
    // Virtual tables and VACUUM insert rows for themselves.
    if (compiled.facts.changesSchema || compiled.isVacuum) connection.setLastInsertRowid(rowidBefore);
    // SQLite counts only INSERT, UPDATE and DELETE, and keeps the number of the last one.
    const isCounted = !compiled.facts.changesSchema && connection.totalChanges() !== totalBefore;
    const changes = isCounted ? connection.changes() : 0;
    if (!compiled.isReadOnly && !compiled.facts.changesSchema) connection.setChanges(changes);
    const lastInsertRowid = connection.lastInsertRowid();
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
    const target: ResponseTarget = {
      writer: this.#writers.get("msgpack", "arrays"),
      format: "msgpack",
      limits: {
        rowsMax: this.#limits.resultRowsMax,
        bytesMax: this.#limits.idempotencyAnswerBytesMax,
        bytesName: "idempotency_answer_bytes",
      },
    };
    const totalBefore = this.#wal.commits;
    const { bytes, count } = job.kind === "batch"
      ? this.#batch(job, target)
      : this.#insideOwn(onlyStatement(job), target);
    assert(this.#wal.commits === totalBefore, "A keyed request committed before its answer was stored");
    const response = new Uint8Array(bytes.length + 1);
    response[0] = MSGPACK_FIXED_MAP | count;
    response.set(bytes, 1);
    if (response.length > DELETE_RESPONSE_BYTES_MAX) this.#wal.onlyDeletes = false;
    // Reading again is harmless, and a better answer.
    if (!this.#isReadOnly) this.#keys.add(key, hash, response, job.keyTable);
    return response;
  }

  /** The only statement of a request, in a transaction that has more to do than run it. */
  #insideOwn(statement: Statement, target: ResponseTarget): EncodedFields {
    const { sql, parameters } = statement;
    if (isCall(sql)) return this.#call(statement, target);
    return this.#use(sql, (compiled) => {
      this.#note(compiled);
      if (compiled.isVacuum) {
        throw rejected(
          this.#dryRun === undefined
            ? "VACUUM cannot have an idempotency key; send it without one, and again if there is no answer"
            : "VACUUM changes no rows, so that a dry run has nothing to tell",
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
      const result = work();
      this.#end();
      return result;
    });
  }

  /** Foreign keys that were deferred are checked here. */
  #end(): void {
    this.#dryRun?.beforeEnd();
    try {
      this.#session.internal("COMMIT");
    } catch (error) {
      if (!this.#wal.hasRejectedCommit) throw error;
    }
  }

  /** Promise 5: what fails has changed nothing. */
  #checked<T>(work: () => T): T {
    const { connection } = this.#session;
    const commits = this.#wal.commits;
    try {
      return work();
    } catch (error) {
      if (!isOrdinary(error) || connection.failure !== undefined) throw error;
      // SQLite rolls back by itself after some errors.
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
    "Cannot run the statement: it writes, and its procedure is declared to read; take it out of reads()";
  return new NodeError("read_only", message);
}
