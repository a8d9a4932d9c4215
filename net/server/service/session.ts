import { NodeError } from "../../../core/base/errors.ts";
import {
  defersAfter,
  type ForeignKeyMode,
  foreignKeysSwitch,
} from "../../../core/sql_text/foreign_keys_switch.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { andThen, catching, type MaybePromise } from "../../../core/base/maybe_promise.ts";
import { AS_ROWS } from "../../../core/base/settings.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type {
  QueryRequest,
  QueryResponse,
  Sql,
  Transaction,
  TransactionAccess,
  TransactionRunOptions,
} from "../../../core/service/sql.ts";
import type {
  ClientState,
  EncodedFields,
  ResultFormat,
  SqlParameters,
  Statement,
} from "../../../core/sql/values.ts";
import type { CompatibilitySettings } from "./compatibility.ts";
import { ConflictHistory } from "./conflict_history.ts";
import type { ClientRetries } from "./expected_retries.ts";
import { ForeignKeySetting } from "./foreign_key_setting.ts";
import type { PendingResponses } from "./pending_responses.ts";
import { ScriptTransaction } from "./script_transaction.ts";
import { type Isolation, UncheckedTransaction } from "./unchecked_transaction.ts";
import type { WritingCalls } from "./writing_calls.ts";
import { callsOneOf, type StatementText } from "../../../core/sql_text/statements.ts";
import { timeoutPragma } from "../../../core/sql_text/statement_timeout.ts";
import { TimeoutSetting } from "./timeout_setting.ts";

/**
 * The state of a session's transaction:
 * - `none`: each statement runs in its own transaction.
 * - `lost`: the server rolled the transaction back. The session rejects statements until the client sends
 * ROLLBACK, COMMIT or BEGIN. Otherwise, the remaining statements would commit without the earlier ones.
 */
type TransactionState =
  | { readonly kind: "none" }
  | { readonly kind: "open"; readonly transaction: Transaction }
  | { readonly kind: "lost" };

/** The calls that a session makes. */
export type SessionNode = Pick<Sql, "query" | "write" | "beginTransaction" | "cancel">;

/** How to wait for the write lock. See `TransactionOptions`. */
export interface LockWait {
  readonly timeoutMs: Milliseconds;
  readonly noWait: boolean;
  readonly signal: CancelSignal;
}

export interface SessionOptions {
  readonly format: ResultFormat;
  /** The budget for buffered responses. A query fails if its result does not fit. */
  readonly responses: PendingResponses;
  readonly calls: WritingCalls;
  /** See `QueryRequest`. */
  readonly mayBeMissing?: boolean;
  /** The cluster-wide unique ID under which `Sql.activity` lists this session's writes. */
  readonly activityId?: string;
  /** Set if the client may retry a transaction in a different session. */
  readonly retries?: ClientRetries;
  /** The initial mode, if the session continues an earlier one. */
  readonly foreignKeys?: ForeignKeyMode | undefined;
  readonly compatibility?: CompatibilitySettings;
  /** Defaults to a setting with the limit of an ordinary client. */
  readonly timeout?: TimeoutSetting;
}

/** A statement's parameters and result columns, as reported by SQLite. */
interface StatementDescription {
  readonly isReadOnly: boolean;
  readonly isExplain: boolean;
  /** The parameter names including their prefix, or null for `?`. */
  readonly parameters: readonly (string | null)[];
  /** The result columns. `declaredType` is null if the column has no declared type. */
  readonly columns: readonly { readonly name: string; readonly declaredType: string | null }[];
}

const NONE: TransactionState = { kind: "none" };
const COUNTS_CHANGES = /^(?:INSERT|UPDATE|DELETE|REPLACE|WITH)$/;
/**
 * A query that calls these functions runs on the writer. The functions return per-client state, and only the
 * writer's connection can load that state.
 */
const callsStateFunction = callsOneOf("last_insert_rowid", "changes");
const ASKS_FOR_FOREIGN_KEYS = /^PRAGMA\W+(?:main\W+)?foreign_keys\b/i;
/**
 * Nondeterministic functions. A query that calls them needs the writer, because a deferred transaction could
 * not revalidate the query's result.
 */
const callsRandomFunction = callsOneOf("random", "randomblob");
/** The counters of a new connection. Reader connections always have these values. */
const FRESH: Pick<ClientState, "lastInsertRowid" | "changes"> = { lastInsertRowid: 0, changes: 0 };

/**
 * One client's connection to one database. The session holds the per-connection state that SQLite would
 * normally keep: the open transaction and the settings. Calls must not overlap. All errors are NodeErrors,
 * which each protocol translates.
 */
export class Session {
  /** The time limit for statements that only read, or undefined to use `timeout`. */
  queryTimeoutMs: Milliseconds | undefined;
  readonly #node: SessionNode;
  readonly script: ScriptTransaction;
  readonly #database: string;
  /** The format of subsequent results. */
  format: ResultFormat;
  /** The isolation of the next transaction. Do not change it while a transaction is open. */
  isolation: Isolation = "serializable";
  readonly foreignKeys: ForeignKeySetting;
  readonly timeout: TimeoutSetting;
  readonly #options: SessionOptions;
  /** Whether the open transaction is known to hold the write lock. */
  #hasWriter = false;
  readonly #conflicts = new ConflictHistory();
  /**
   * The latest transaction, if it began with a plain BEGIN and can still conflict. Undefined once `#conflicts`
   * has its outcome.
   */
  #optimistic: { firstStatement?: Statement } | undefined;
  #state: TransactionState = NONE;
  #counters = FRESH;
  #hasLostCounters = false;
  #isClosed = false;
  /**
   * The log index at which the previous statement in this request read or wrote. It is 0 before the first
   * statement and after a failed statement. It is undefined if `beginRequest` was never called; each
   * statement then counts as a separate request.
   */
  #observedIndex: LogIndex | undefined;
  /** The log index of the last transaction committed with COMMIT. */
  committedIndex: LogIndex | undefined;

  constructor(node: SessionNode, database: string, options: SessionOptions) {
    this.#node = this.script = new ScriptTransaction(node, (index) => this.committedIndex = index);
    this.#database = database;
    this.#options = options;
    this.format = options.format;
    this.timeout = options.timeout ?? new TimeoutSetting({ role: "client" });
    this.foreignKeys = new ForeignKeySetting(options.foreignKeys);
  }

  get #client(): ClientState {
    const { mode } = this.foreignKeys;
    const client = { foreignKeys: mode !== "off", ...this.#counters };
    return mode === "guarded" ? { ...client, guardsForeignKeys: true } : client;
  }

  /** Whether a transaction is open and has taken the write lock. */
  get holdsLock(): boolean {
    return this.#state.kind === "open" && this.#hasWriter;
  }

  /** Unlike `holdsLock`, this is true after a failed first write, and false as soon as the lock times out. */
  get blocksWriters(): boolean {
    if (this.#state.kind !== "open") return false;
    const { isOpen, hasWriter = this.#hasWriter } = this.#state.transaction;
    return isOpen && hasWriter;
  }

  /** False from BEGIN until the transaction ends for any reason. */
  get isAutocommit(): boolean {
    return this.#state.kind === "none" || this.#state.kind === "lost";
  }

  /** True from BEGIN until the client ends the transaction, even if the server has already rolled it back. */
  get hasTransaction(): boolean {
    return this.#state.kind !== "none";
  }

  /** Whether the session still has the state of a new connection. */
  get isUnused(): boolean {
    return this.hasOnlyCounters && this.#counters === FRESH && !this.#hasLostCounters;
  }

  /** Whether the session's only state is the values of `last_insert_rowid()` and `changes()`. */
  get hasOnlyCounters(): boolean {
    return this.#state.kind === "none" && this.foreignKeys.isInitial && this.timeout.isDefault;
  }

  /**
   * Marks the session as the replacement of a lost one. Until the next insert, statements that call
   * `last_insert_rowid()` or `changes()` fail, because those functions would silently return 0.
   */
  loseCounters(): void {
    this.#hasLostCounters = true;
  }

  /**
   * Starts a request, which includes all statements until the next `beginRequest`. Only the request's first
   * query needs a linearizable read. Later queries do not have to see changes that other clients committed
   * after the request arrived.
   */
  beginRequest(): void {
    this.#observedIndex = 0;
  }

  /**
   * Runs a statement. The statement's kind determines whether it runs in the open transaction, as a query, as
   * a write, or on the session itself. A query returns synchronously when possible.
   * @param signal cancels a query. It also cancels a statement inside a transaction, even while the statement
   * waits for the write lock. A write outside a transaction ignores the signal, because a disconnect also
   * triggers the signal. Use `cancelWrite` to cancel such a write.
   * @returns the result, or undefined for BEGIN, COMMIT, ROLLBACK and settings
   */
  run(
    statement: StatementText,
    parameters: SqlParameters,
    signal?: CancelSignal,
  ): MaybePromise<EncodedFields | undefined> {
    const { kind, keyword, text } = statement;
    if (this.#hasLostCounters && callsStateFunction(text)) return Promise.reject(countersLost());
    const { foreignKeys, hasTransaction } = this;
    if (!hasTransaction && (keyword === "PRAGMA" || foreignKeys.defersNext)) {
      foreignKeys.defersNext = defersAfter(statement, foreignKeys.defersNext);
    }
    const setting = keyword === "PRAGMA" ? foreignKeysSwitch(text) : undefined;
    if (setting !== undefined) {
      return hasTransaction
        ? foreignKeys.runInTransaction(setting, this.#database, this.#options.compatibility)
        : foreignKeys.runPragma(setting);
    }
    const pragma = keyword === "PRAGMA" ? timeoutPragma(text) : undefined;
    if (pragma !== undefined) return this.#runTimeoutPragma(pragma.ms, signal);
    switch (kind) {
      case "begin":
        return this.#begin("deferred", signal);
      case "begin_immediate":
        return this.#begin("write", signal);
      case "begin_read_only":
        return this.#begin("read", signal);
      case "commit":
        return this.#commit();
      case "rollback":
        return this.#rollback();
      case "savepoint":
        if (this.#state.kind === "none") {
          return Promise.reject(rejection("SAVEPOINT needs a transaction: run BEGIN first"));
        }
        // A read-only transaction has nothing to roll back, so savepoints are no-ops.
        if (this.onlyReads) return undefined;
        return this.#runInTransaction(statement, parameters, signal);
      case "read":
        if (this.#state.kind !== "none") {
          return andThen(this.#runInTransaction(statement, parameters, signal), this.#withSpace);
        }
        if (this.#asksForState(text)) return this.#write(text, parameters);
        return andThen(this.#query(text, parameters, signal), this.#withSpace);
      case "call":
        if (this.#state.kind !== "none") return this.#runInTransaction(statement, parameters, signal);
        return this.#options.calls.run(
          this.#database,
          text,
          () => this.#ask(this.#queryOf(text, parameters, signal)),
          () => this.#write(text, parameters),
        );
      case "write":
        return andThen(
          this.#state.kind === "none"
            ? this.#write(text, parameters)
            : this.#runInTransaction(statement, parameters, signal),
          (fields) => this.#recordChanges(keyword, fields),
        );
    }
  }

  /**
   * Compiles a statement without running it, on the connection that would run it.
   * @throws NodeError if SQLite rejects the statement
   */
  async describe(
    { kind, keyword, text }: StatementText,
    signal?: CancelSignal,
  ): Promise<StatementDescription> {
    // The session handles these statements itself, and the executors' connections reject them.
    if (
      !/^(?:read|call|write)$/.test(kind) || (foreignKeysSwitch(text) ?? timeoutPragma(text)) !== undefined
    ) {
      return { isReadOnly: kind !== "begin_immediate", isExplain: false, parameters: [], columns: [] };
    }
    // Never compile a PRAGMA inside the transaction. Some PRAGMAs take effect during compilation and could
    // affect other clients.
    const isInside = this.#state.kind === "open" && keyword !== "PRAGMA";
    const options = { ...RESPONSE, format: "json", isDescribed: true, signal };
    return toDescription(
      isInside
        ? await this.#inTransaction(text, [], options)
        : await this.#ask({ ...this.#queryOf(text, [], signal), ...options }),
    );
  }

  /**
   * Cancels this session's write on whichever node is running it. `activityId` identifies the write. Other
   * statements are canceled through their signal.
   */
  async cancelWrite(): Promise<void> {
    const { activityId } = this.#options;
    if (activityId === undefined || this.#state.kind === "open") return;
    try {
      await this.#node.cancel(this.#database, activityId);
    } catch (error) {
      const hasEnded = error instanceof NodeError && error.code === "not_found";
      if (!hasEnded) throw error;
    }
  }

  /**
   * If a transaction is open, takes the write lock and holds it until the transaction ends. Otherwise, this
   * method only waits until all earlier holders of the lock have committed or rolled back.
   */
  async lock(wait: LockWait): Promise<void> {
    const options = { ...AS_ROWS, ...wait, needsWriter: true };
    if (this.#state.kind !== "none") {
      if (!this.#hasWriter) await this.#inTransaction(NO_OP, [], options);
      return;
    }
    const { activityId } = this.#options;
    const transaction = await this.#node.beginTransaction(this.#database, {
      ...wait,
      access: "write",
      activityId,
    });
    // The statement returns only after the previous holder's commit has reached a majority.
    await Promise.resolve(transaction.run({ sql: NO_OP, parameters: [] }, options))
      .finally(() => transaction.rollback());
  }

  /** Closes the session and rolls back any open transaction. */
  async close(): Promise<void> {
    this.#isClosed = true;
    const state = this.#state;
    this.#state = NONE;
    if (this.script.isHeld) await this.script.close();
    if (state.kind === "open") await state.transaction.rollback();
  }

  async #runTimeoutPragma(
    ms: Milliseconds | undefined,
    signal?: CancelSignal,
  ): Promise<EncodedFields | undefined> {
    if (ms === undefined) {
      return await this.#query(`SELECT ${this.timeout.ms} AS statement_timeout`, [], signal);
    }
    this.timeout.set(ms);
  }

  /** Whether the statement reads connection state that this session has changed. */
  #asksForState(text: string): boolean {
    const { changes, lastInsertRowid } = this.#counters;
    if (this.foreignKeys.mode === "off" && ASKS_FOR_FOREIGN_KEYS.test(text)) return true;
    const hasWritten = changes !== FRESH.changes || lastInsertRowid !== FRESH.lastInsertRowid;
    return hasWritten && callsStateFunction(text);
  }

  /** Whether a read-only transaction is open. */
  get onlyReads(): boolean {
    return this.#state.kind === "open" && this.#state.transaction.isReadOnly === true;
  }

  /** Records the values that `changes()` and `last_insert_rowid()` must return next. */
  #recordChanges(keyword: string, fields: EncodedFields): EncodedFields {
    if (fields.outcome !== undefined && COUNTS_CHANGES.test(keyword)) {
      const { changes, lastInsertRowid } = fields.outcome;
      this.#counters = { lastInsertRowid, changes };
      if (lastInsertRowid !== FRESH.lastInsertRowid) this.#hasLostCounters = false;
    }
    return fields;
  }

  /** Rejects with `queue_full` if there is no memory to buffer the result. */
  readonly #withSpace = (fields: EncodedFields): MaybePromise<EncodedFields> => {
    const rejection = this.#options.responses.queryRejection(fields.bytes.length);
    return rejection === undefined ? fields : Promise.reject(rejection);
  };

  #query(
    sql: string,
    parameters: SqlParameters,
    signal?: CancelSignal,
  ): MaybePromise<EncodedFields> {
    const response = this.#ask(this.#queryOf(sql, parameters, signal));
    if (!(response instanceof Promise)) return response;
    return response.catch((error) => {
      // Some statements, such as certain PRAGMAs, turn out to be writes only when they run.
      if (error instanceof NodeError && error.code === "read_only") return this.#write(sql, parameters);
      throw error;
    });
  }

  #ask(request: QueryRequest): MaybePromise<EncodedFields> {
    const response = this.#node.query(request);
    return response instanceof Promise
      ? response.then(this.#fieldsOf, this.timeout.rethrow)
      : this.#fieldsOf(response);
  }

  readonly #fieldsOf = ({ fields, index }: Pick<QueryResponse, "fields" | "index">): EncodedFields => {
    this.#observeIndex(index);
    return fields;
  };

  #observeIndex(index: LogIndex): void {
    if (this.#observedIndex !== undefined) this.#observedIndex = index;
  }

  #queryOf(sql: string, parameters: SqlParameters, signal?: CancelSignal): QueryRequest {
    const { rowShape } = RESPONSE;
    const timeoutMs = this.queryTimeoutMs ?? this.timeout.ms;
    const database = this.#database;
    const { format } = this;
    const { mayBeMissing } = this.#options;
    const index = this.#observedIndex;
    this.#observeIndex(0);
    const level = index === undefined || index === 0 ? "linearizable" : "index";
    return { database, format, mayBeMissing, sql, parameters, level, index, timeoutMs, rowShape, signal };
  }

  async #write(sql: string, parameters: SqlParameters): Promise<EncodedFields> {
    const own = { client: this.#client, activityId: this.#options.activityId, timeoutMs: this.timeout.ms };
    const request = { ...RESPONSE, ...own, format: this.format, database: this.#database };
    this.#observeIndex(0);
    return this.#fieldsOf(
      await this.#node.write({ ...request, kind: "execute", statements: [{ sql, parameters }] })
        .catch(this.timeout.rethrow),
    );
  }

  async #begin(access: TransactionAccess, signal?: CancelSignal): Promise<undefined> {
    if (this.#state.kind === "open") throw rejection("cannot start a transaction within a transaction");
    this.#state = NONE;
    const { activityId, mayBeMissing } = this.#options;
    const timeoutMs = this.timeout.ms;
    if (this.#optimistic?.firstStatement !== undefined) this.#conflicts.record("only_read");
    this.#optimistic = access === "deferred" && this.isolation === "serializable" ? {} : undefined;
    const client = this.#client;
    this.foreignKeys.beginTransaction();
    const options = { access, timeoutMs, client, activityId, mayBeMissing, signal, isPipelined: true };
    this.#observeIndex(0);
    this.#hasWriter = access === "write";
    const transaction = access === "write" || this.isolation === "serializable"
      ? await this.#node.beginTransaction(this.#database, options)
      : new UncheckedTransaction(this.#node, this.#database, options, this.isolation);
    if (this.#isClosed) {
      await transaction.rollback();
      throw new NodeError("cancelled", "Cannot begin a transaction: the connection is closed");
    }
    this.#state = { kind: "open", transaction };
  }

  #runInTransaction(
    { kind, keyword, text }: StatementText,
    parameters: SqlParameters,
    signal?: CancelSignal,
  ): MaybePromise<EncodedFields> {
    const mayWrite = kind === "call" ? !this.onlyReads : kind !== "read";
    const isValidated = this.isolation === "serializable";
    const needsWriter = mayWrite || this.#asksForState(text) ||
      (!this.onlyReads && (keyword === "PRAGMA" || (isValidated && callsRandomFunction(text))));
    const timeoutMs = (mayWrite ? undefined : this.queryTimeoutMs) ?? this.timeout.ms;
    const options = { rowShape: RESPONSE.rowShape, timeoutMs, format: this.format, needsWriter, signal };
    if (!this.foreignKeys.isPending || this.onlyReads || !(mayWrite || keyword === "PRAGMA")) {
      return this.#inTransaction(text, parameters, options);
    }
    return this.foreignKeys.apply((sql) => this.#inTransaction(sql, [], { ...options, ...AS_ROWS }))
      .then(() => this.#inTransaction(text, parameters, options));
  }

  #inTransaction(
    sql: string,
    parameters: SqlParameters,
    options: TransactionRunOptions,
  ): MaybePromise<EncodedFields> {
    if (this.#state.kind !== "open") return Promise.reject(transactionLost());
    const { transaction } = this.#state;
    const statement = { sql, parameters };
    const reserveMs = this.#reserveMsFor(statement);
    const own = reserveMs === undefined ? options : { ...options, reserveMs };
    const response = catching(() => transaction.run(statement, own), (error) => {
      if (error instanceof NodeError && error.code === "transaction_conflict") {
        this.#recordOutcome("conflicted");
      }
      if (!transaction.isOpen) this.#state = { kind: "lost" };
      return this.timeout.rethrow(error);
    });
    return andThen(response, (fields) => {
      this.#hasWriter ||= options.needsWriter === true;
      if (this.#hasWriter) this.#recordOutcome("wrote");
      return fields;
    });
  }

  /** Returns the duration of the reservation, if the statement is the first of a transaction that needs one. */
  #reserveMsFor(statement: Statement): Milliseconds | undefined {
    if (this.#optimistic === undefined || this.#optimistic.firstStatement !== undefined) return undefined;
    this.#optimistic.firstStatement = statement;
    const conflicts = this.#options.retries?.take(statement);
    if (conflicts !== undefined) this.#conflicts.resume(conflicts);
    return this.#conflicts.reserveMs;
  }

  #recordOutcome(outcome: "wrote" | "conflicted"): void {
    const first = this.#optimistic?.firstStatement;
    if (first === undefined) return;
    this.#optimistic = undefined;
    this.#conflicts.record(outcome);
    if (outcome === "conflicted") this.#options.retries?.add(first, this.#conflicts.conflicts);
  }

  async #commit(): Promise<undefined> {
    const state = this.#state;
    if (state.kind === "none") throw rejection("cannot commit - no transaction is active");
    if (state.kind === "lost") {
      this.#state = NONE;
      throw transactionLost();
    }
    try {
      this.committedIndex =
        (await state.transaction.commit(this.timeout.commitMs).catch(this.timeout.rethrow)).index;
      this.#observeIndex(this.committedIndex);
    } finally {
      // As in SQLite, a deferred foreign key violation leaves the transaction open. Any other outcome ends
      // it.
      if (!state.transaction.isOpen) this.#state = NONE;
    }
  }

  async #rollback(): Promise<undefined> {
    const state = this.#state;
    if (state.kind === "none") throw rejection("cannot rollback - no transaction is active");
    this.#state = NONE;
    if (state.kind === "open") await state.transaction.rollback(RESPONSE.timeoutMs);
  }
}

const RESPONSE = { rowShape: "arrays", timeoutMs: LIMITS.requestMsDefault } as const;
const NO_OP = "SELECT 1";
const SQLITE_ERROR = 1;
const SQLITE_ABORT_ROLLBACK = 516;

/** Builds an error that imitates one from SQLite, including the result code. */
function rejection(message: string): NodeError {
  return new NodeError("sql_error", `Cannot run the statement: ${message}`, { sqlite_code: SQLITE_ERROR });
}

function countersLost(): NodeError {
  return rejection(
    "last_insert_rowid() and changes() are unknown because the previous stream was lost; use RETURNING instead",
  );
}

function transactionLost(): NodeError {
  return new NodeError(
    "sql_error",
    "Cannot run the statement: the transaction was rolled back by the server; nothing was committed; begin again",
    { sqlite_code: SQLITE_ABORT_ROLLBACK },
  );
}

/** See `core/sql/statement_description.ts`. */
function toDescription({ bytes }: EncodedFields): StatementDescription {
  const { rows } = JSON.parse(`{${new TextDecoder().decode(bytes)}}`) as {
    rows: [part: string, name: string | number | null, detail: string | number | null][];
  };
  const [[, isReadOnly, isExplain] = []] = rows;
  const named = (wanted: string) => rows.filter(([part]) => part === wanted);
  return {
    isReadOnly: isReadOnly === 1,
    isExplain: isExplain === 1,
    parameters: named("parameter").map(([, name]) => name as string | null),
    columns: named("column").map(([, name, type]) => ({
      name: name as string,
      declaredType: type as string | null,
    })),
  };
}
