import { assert, mustHave } from "../base/assert.ts";
import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { Clock, Random } from "../base/ports.ts";
import { withoutBlank } from "../base/blank_text.ts";
import { CompiledStatement } from "./compiled_statement.ts";
import {
  type AddedFunctions,
  type EngineConnection,
  type EngineFileSystem,
  EngineLimit,
  type EngineModule,
  EngineOption,
  type EngineStatement,
  type PreparedText,
  ResultCode,
  SqliteError,
} from "./engine.ts";
import { canBeDeeperThan, expressionDepth } from "./policy/expression_depth.ts";
import { bindParameters } from "./parameters.ts";
import { settledPragma } from "./policy/pragma_policy.ts";
import type { SessionLimits } from "./session_limits.ts";
import { isQuotedTextOfSchema, missingFunction, rejected, toSqlError } from "./sql_errors.ts";
import { StatementCache } from "./statement_cache.ts";
import { StatementPolicy } from "./policy/statement_policy.ts";
import type { TemporarySpace } from "./temporary_file.ts";
import type { SqlParameters } from "./values.ts";

export interface CancelFlag {
  /**
   * Called every few microseconds while a statement runs, but never within one of its operations.
   *
   * @param nowMs the current time, passed in because each clock read here slows a table scan by about 4%
   */
  isCancelled(nowMs: Milliseconds): boolean;
}

export interface SqlSessionOptions {
  readonly module: EngineModule;
  readonly clock: Clock;
  readonly random: Random;
  readonly cancel: CancelFlag;
  readonly limits: SessionLimits;
  readonly fileSystem: EngineFileSystem & { readonly temporarySpace: TemporarySpace };
  readonly functions?: AddedFunctions | undefined;
}

/** What a reader and a writer have in common: one connection, its policy, its statements, its end. */
export class SqlSession {
  readonly connection: EngineConnection;
  readonly policy = new StatementPolicy();
  readonly #options: SqlSessionOptions;
  readonly #cache: StatementCache;
  readonly #internal = new Map<string, EngineStatement>();
  #deadlineMs: Milliseconds = Infinity;
  #stopped: "timeout" | "cancelled" | undefined;
  #isDead = false;
  #acceptsQuotedTexts = false;
  /** What `datetime('now')` says; undefined: what the clock says. */
  wallMs: Milliseconds | undefined;
  /** Set by the writer: why its WAL refused a frame. */
  exceededByWrite: () => { readonly name: string; readonly value: number } | undefined = () => undefined;

  static async open(options: SqlSessionOptions, mode: "read_only" | "read_write"): Promise<SqlSession> {
    const { fileSystem, clock, random, limits, module } = options;
    let session: SqlSession | undefined;
    const engine = await module.createInstance({
      fileSystem,
      clock: { wallMs: () => session?.wallMs ?? clock.wallMs() },
      random,
      heapBytesMax: limits.heapBytesMax,
    });
    return session = new SqlSession(options, engine.open(mode));
  }

  constructor(options: SqlSessionOptions, connection: EngineConnection) {
    this.#options = options;
    this.connection = connection;
    this.#cache = new StatementCache(options.limits.cachedStatementCountMax);
    connection.setOption(EngineOption.defensive, true);
    connection.setOption(EngineOption.loadExtension, false);
    connection.setOption(EngineOption.foreignKeys, true);
    connection.setOption(EngineOption.quotedTextsInSchema, true);
    connection.setOption(EngineOption.quotedTexts, false);
    connection.setLimit(EngineLimit.valueBytes, options.limits.valueBytesMax);
    connection.setLimit(EngineLimit.sqlBytes, LIMITS.statementBytesMax);
    connection.setLimit(EngineLimit.operations, LIMITS.statementOperationsMax);
    connection.setLimit(EngineLimit.attached, 0);
    connection.setLimit(EngineLimit.likePatternBytes, LIMITS.likePatternBytesMax);
    connection.setLimit(EngineLimit.parameters, LIMITS.parametersPerStatementMax);
    connection.setLimit(EngineLimit.parserDepth, LIMITS.parserDepthMax);
    connection.setAuthorizer(this.policy.authorize);
    connection.setProgressHandler(options.limits.progressOperations, () => this.shouldStop());
  }

  /** What reads the database: after the writer chose its modes, or the reader its first view. */
  configure(): void {
    this.internal(`PRAGMA cache_size = -${this.#options.limits.cacheKib}`);
  }

  /** Something was thrown that is not a result of SQLite: the memory of the instance cannot be trusted (promise 7). */
  get isDead(): boolean {
    return this.#isDead;
  }

  /**
   * Does a part of a request. SQLite's errors come out as those of walraft; anything else ends the session.
   *
   * @throws NodeError
   */
  guard<T>(work: () => T): T {
    assert(!this.#isDead, "The session is dead");
    this.#stopped = undefined;
    this.#options.fileSystem.temporarySpace.wasExceeded = false;
    try {
      const result = work();
      if (this.connection.failure !== undefined) throw this.connection.failure;
      return result;
    } catch (error) {
      const failure = this.connection.failure;
      if (failure === undefined && error instanceof NodeError) throw error;
      if (failure === undefined && error instanceof SqliteError) throw this.toNodeError(error);
      this.#isDead = true;
      throw engineFailed(failure ?? error);
    }
  }

  toNodeError(error: SqliteError): NodeError {
    return toSqlError(error, {
      refusal: this.policy.refusal,
      stopped: this.#stopped,
      exceeded: this.#exceededLimit(error),
    });
  }

  #exceededLimit(error: SqliteError): { name: string; value: number } | undefined {
    const { limits, fileSystem } = this.#options;
    if (error.primaryCode === ResultCode.noMemory) {
      return { name: "engine_heap_bytes", value: limits.heapBytesMax };
    }
    if (error.primaryCode !== ResultCode.full) return undefined;
    const exceeded = this.exceededByWrite();
    if (exceeded !== undefined) return exceeded;
    if (!fileSystem.temporarySpace.wasExceeded) return undefined;
    return { name: "temporary_bytes", value: limits.temporaryBytesMax };
  }

  /**
   * Compiles one statement of a user, or takes it from the cache, and hands it to `work`.
   *
   * @throws NodeError, SqliteError
   */
  use<T>(sql: string, work: (compiled: CompiledStatement) => T): T {
    const compiled = this.#compile(sql);
    if (compiled.meetsQuotedTexts) this.#acceptQuotedTexts(true);
    return finishing(() => work(compiled), () => this.#release(sql, compiled));
  }

  #compile(sql: string): CompiledStatement {
    const known = this.#cache.take(sql);
    this.policy.begin();
    if (known !== undefined) return known;
    this.#checkText(sql);
    const isShort = sql.length <= LIMITS.cachedStatementLengthMax;
    const { statement, rest } = this.#prepare(settledPragma(sql) ?? sql, isShort);
    if (statement === undefined) throw rejected("the text holds no statement");
    const compiled = new CompiledStatement(
      statement,
      sql,
      this.policy.facts(),
      isShort,
      this.#acceptsQuotedTexts,
    );
    if (withoutBlank(rest) === "") return compiled;
    statement.finalize();
    throw rejected("the text holds several statements; send them as the statements of one batch");
  }

  /**
   * Texts in double quotes are SQLite's own default, so schemas made elsewhere have them. In a query they would hide misspelt
   * names. So triggers and views may have them, and what a caller sends may not.
   */
  #prepare(sql: string, isShort: boolean): PreparedText {
    this.#acceptQuotedTexts(false);
    try {
      return this.#prepareWithFunctions(sql, isShort);
    } catch (error) {
      if (!isQuotedTextOfSchema(error, sql)) throw error;
      this.#acceptQuotedTexts(true);
      return this.#prepareWithFunctions(sql, isShort);
    }
  }

  /** Functions of protocols are added when a text first calls them: most sessions need none. */
  #prepareWithFunctions(sql: string, isShort: boolean): PreparedText {
    const { functions } = this.#options;
    for (;;) {
      try {
        return this.connection.prepare(sql, isShort);
      } catch (error) {
        const name = functions === undefined ? undefined : missingFunction(error);
        const added = name === undefined ? undefined : functions!.get(name.toLowerCase());
        // With any number of arguments: the same function is never missing twice.
        if (added === undefined) throw error;
        this.connection.addFunction(name!, added, () => this.shouldStop());
      }
    }
  }

  /** After a change SQLite compiles every kept statement anew. */
  #acceptQuotedTexts(on: boolean): void {
    if (on === this.#acceptsQuotedTexts) return;
    this.#acceptsQuotedTexts = on;
    this.connection.setOption(EngineOption.quotedTexts, on);
  }

  #checkText(sql: string): void {
    if (sql.includes("\0")) {
      throw rejected("the text holds a NUL character, at which SQLite would stop reading");
    }
    const depthMax = this.#options.limits.expressionDepthMax;
    if (!canBeDeeperThan(depthMax, sql.length) || expressionDepth(sql, depthMax) <= depthMax) return;
    throw new NodeError(
      "sql_error",
      `Cannot run the statement: an expression may be deeper than ${depthMax} levels (limit expression_depth); ` +
        "use IN, a table of values, or parameters",
      { limit: { name: "expression_depth", value: depthMax } },
    );
  }

  #release(sql: string, compiled: CompiledStatement): void {
    compiled.engine.reset();
    if (!compiled.isKept) {
      compiled.engine.finalize();
      return;
    }
    compiled.engine.clearBindings();
    this.#cache.put(sql, compiled);
  }

  /** To be asked after each run that has succeeded. True once for each text and schema: with the second run. */
  isUsedAgain(sql: string): boolean {
    const compiled = this.#cache.find(sql);
    return compiled !== undefined && !compiled.facts.changesSchema && ++compiled.runs === 2;
  }

  /** Kept statements no longer say the truth about what they touch. */
  forgetStatements(): void {
    this.#cache.clear();
  }

  /** Runs `work` with a deadline on the clock port. */
  withDeadline<T>(deadlineMs: Milliseconds, work: () => T): T {
    this.#deadlineMs = deadlineMs;
    try {
      return work();
    } finally {
      this.#deadlineMs = Infinity;
    }
  }

  /** SQLite asks once more whether to stop, after the commit: a statement would fail although it is done. */
  cannotStopAnyMore(): void {
    this.#deadlineMs = Infinity;
  }

  /** Of the present request. */
  get isStopped(): boolean {
    return this.#stopped !== undefined;
  }

  /** The time is up, or the caller has given up. */
  shouldStop(): boolean {
    if (this.#deadlineMs === Infinity) return false;
    const nowMs = this.#options.clock.nowMs();
    if (this.#options.cancel.isCancelled(nowMs)) this.#stopped = "cancelled";
    else if (nowMs >= this.#deadlineMs) this.#stopped = "timeout";
    return this.#stopped !== undefined;
  }

  /**
   * Runs a statement of walraft's own, past the policy and without a deadline, and keeps it compiled. Returns what `read` makes of the
   * first row.
   */
  internal<T>(
    sql: string,
    parameters: SqlParameters = [],
    read?: (row: EngineStatement) => T,
  ): T | undefined {
    const deadlineMs = this.#deadlineMs;
    this.#deadlineMs = Infinity;
    try {
      return this.policy.internally(() => {
        const statement = this.#internalStatement(sql);
        const run = (): T | undefined => {
          bindParameters(statement, parameters);
          return statement.step() && read !== undefined ? read(statement) : undefined;
        };
        return finishing(run, () => {
          statement.reset();
          statement.clearBindings();
        });
      });
    } finally {
      this.#deadlineMs = deadlineMs;
    }
  }

  /**
   * Runs a query of walraft's own that may take long: its time counts as that of the request. Returns what `read` makes of each
   * row.
   */
  examine<T>(sql: string, parameters: SqlParameters, read: (row: EngineStatement) => T): T[] {
    return this.policy.internally(() => {
      const statement = mustHave(this.connection.prepare(sql, false).statement, "statement");
      return finishing(() => readAll(statement, parameters, read), () => {
        statement.reset();
        statement.clearBindings();
        statement.finalize();
      });
    });
  }

  /** As `examine`, and keeps it compiled: for texts of which there are few. */
  examineAgain<T>(sql: string, parameters: SqlParameters, read: (row: EngineStatement) => T): T[] {
    return this.policy.internally(() => {
      const statement = this.#internalStatement(sql);
      return finishing(() => readAll(statement, parameters, read), () => {
        statement.reset();
        statement.clearBindings();
      });
    });
  }

  #internalStatement(sql: string): EngineStatement {
    const known = this.#internal.get(sql);
    if (known !== undefined) return known;
    const { statement } = this.connection.prepare(sql, true);
    assert(statement !== undefined, () => `No statement in ${sql}`);
    // PRAGMAs act while they are compiled: nothing is gained by keeping them.
    this.#internal.set(sql, statement);
    return statement;
  }

  /** A dead instance is only dropped: a call into it could throw again. */
  close(): void {
    if (this.#isDead) return;
    this.#isDead = true;
    this.#cache.clear();
    for (const statement of this.#internal.values()) statement.finalize();
    this.connection.close();
  }
}

function readAll<T>(
  statement: EngineStatement,
  parameters: SqlParameters,
  read: (row: EngineStatement) => T,
): T[] {
  const rows: T[] = [];
  bindParameters(statement, parameters);
  while (statement.step()) rows.push(read(statement));
  return rows;
}

/** After anything but a result of SQLite the instance must not be called again, not even to tidy up. */
export function finishing<T>(work: () => T, tidy: () => void): T {
  let result: T;
  try {
    result = work();
  } catch (error) {
    if (isOrdinary(error)) tidy();
    throw error;
  }
  tidy();
  return result;
}

/** An error that leaves the instance sound. */
export function isOrdinary(error: unknown): boolean {
  return error instanceof NodeError || error instanceof SqliteError;
}

function engineFailed(cause: unknown): NodeError {
  if (cause instanceof NodeError) return cause;
  const text = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
  return new NodeError(
    "engine_failed",
    `Cannot finish the statement: its SQLite instance was lost (${text}); nothing was changed`,
    {},
    { cause },
  );
}
