import { LIMITS } from "../../../core/base/limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { Databases } from "../../../core/service/databases.ts";
import type { Fleet } from "../../../core/service/fleet.ts";
import type { Sql } from "../../../core/service/sql.ts";
import type { EncodedFields, SqlParameter } from "../../../core/sql/values.ts";
import type { Tuple } from "./tuple/tuple.ts";
import { type ClientMemory, Kept } from "../../server/sessions/client_memory.ts";
import { endsInRequest } from "../../server/sessions/one_request.ts";
import { afterCommits } from "../../server/sessions/partial_scripts.ts";
import { type RunOptions, Session, type SessionOptions } from "../../server/sessions/session.ts";
import type { Principal } from "../../common/principal.ts";
import { ConnectionSettings } from "./connection_settings.ts";
import { UNNAMED_COLUMN } from "./result_writer.ts";
import { EMPTY, respond, type Result } from "./result.ts";
import { FailureError } from "./codec/failure.ts";
import { FAILURE, failureAfterCommit } from "./codec/failure_codes.ts";
import { parametersOf } from "./codec/parameters.ts";
import type {
  ExecRequest,
  ExecSqlRequest,
  FinalizeRequest,
  OpenRequest,
  PrepareRequest,
  QueryRequest,
  QuerySqlRequest,
  Unsigned,
} from "./codec/request.ts";
import { COUNTS_CHANGES, statementsOf, type StatementText } from "../../../core/sql_text/statements.ts";
import { mayShareTemporary } from "../../../core/sql_text/temporary_names.ts";
import { NO_DATABASE } from "../../../core/base/resources/shared_budget.ts";
import { plannedStatementsOf } from "../../server/sessions/statement_plan.ts";
import { StatementTable } from "../../server/sessions/statement_table.ts";

type Settings = Pick<SessionOptions, "timeout">;

/** The state of a connection after Open. */
type SqlNode = Databases & Sql & Pick<Fleet, "hasFleetStore">;

interface OpenDatabase {
  readonly session: Session;
  readonly pragmas: ConnectionSettings;
}

/** A connection has at most one database, which always has this ID. */
const DATABASE_ID = 0;
const UTF8 = new TextEncoder();

/** Handles the SQL requests of one connection and owns its database, prepared statements and transaction. */
export class SqlRequests {
  readonly #node: SqlNode;
  readonly #principal: Principal;
  readonly #createDatabases: boolean;
  readonly #memory: ClientMemory;
  readonly #settings: Settings;
  readonly #kept: Kept;
  readonly #statements: StatementTable<StatementText>;
  #database: OpenDatabase | undefined;
  #isClosed = false;

  /** @param createDatabases whether Open creates a missing database */
  constructor(
    node: SqlNode,
    principal: Principal,
    createDatabases: boolean,
    memory: ClientMemory,
    settings: Settings,
  ) {
    this.#settings = settings;
    this.#memory = memory;
    this.#kept = new Kept(memory, () => this.database);
    this.#statements = new StatementTable(this.#kept);
    this.#node = node;
    this.#principal = principal;
    this.#createDatabases = createDatabases;
  }

  async open({ name }: OpenRequest): Promise<Result> {
    this.#requireLeader();
    if (this.#database !== undefined) throw new FailureError(FAILURE.databaseAlreadyOpen);
    // Check for the database before trying to create it. A client may be allowed to open databases but not to
    // create them.
    const isMissing = this.#createDatabases && this.#node.changeIndex(name) === 0;
    if (isMissing) {
      await this.#node.createDatabase(name, false, LIMITS.requestMsDefault).catch(async (error) => {
        if (!(error instanceof NodeError) || error.code !== "forbidden" || !this.#node.hasFleetStore()) {
          throw error;
        }
        // Another cluster may have the database.
        await this.#node.describeDatabase(name).catch((next) => {
          throw next instanceof NodeError && next.code === "database_not_found" ? error : next;
        });
      });
    } else await this.#node.describeDatabase(name);
    const { responses, calls } = this.#memory;
    const retries = this.#memory.expectedRetries.of(() => `dqlite ${this.#principal.id} ${name}`);
    const options = {
      format: "dqlite",
      isConnection: true,
      responses,
      calls,
      retries,
      ...this.#settings,
    } as const;
    this.#database = {
      session: new Session(this.#node, name, options),
      pragmas: new ConnectionSettings(this.#principal, name),
    };
    return respond({ kind: "database", databaseId: DATABASE_ID });
  }

  async prepare({ schema, databaseId, sql }: PrepareRequest, signal: CancelSignal): Promise<Result> {
    const { session, pragmas } = this.#databaseOf(databaseId);
    const { statement, hasTail } = onlyStatement(sql);
    if (hasTail && schema === 0) throw new FailureError(FAILURE.statementTail);
    const { parameters } = await session.describe(pragmas.translate(statement), signal);
    const response = {
      kind: "statement",
      databaseId: DATABASE_ID,
      statementId: this.#statements.add(statement),
      parameterCount: parameters.length,
    } as const;
    if (schema === 0) return respond(response);
    return respond({ ...response, tailOffset: UTF8.encode(sql.slice(0, statement.end)).byteLength });
  }

  finalize({ databaseId, statementId }: FinalizeRequest): Result {
    if (this.#database === undefined || databaseId !== DATABASE_ID) {
      throw new FailureError(FAILURE.databaseNotOpen);
    }
    existing(this.#statements.remove(statementId));
    return EMPTY;
  }

  exec(request: ExecRequest, signal: CancelSignal): Promise<Result> {
    const database = this.#databaseOf(request.databaseId);
    const statement = existing(this.#statements.get(request.statementId));
    rejectExcessParameters([statement], request.parameters);
    return this.#runForResult(database, [statement], request.parameters, signal);
  }

  execSql({ databaseId, sql, parameters }: ExecSqlRequest, signal: CancelSignal): Promise<Result> {
    const database = this.#databaseOf(databaseId);
    rejectExcessParameters(plannedStatementsOf(sql), parameters);
    const run = (): Promise<Result> =>
      this.#runForResult(database, plannedStatementsOf(sql), parameters, signal, sql);
    return mayShareTemporary(sql) ? database.session.script.run(run) : run();
  }

  query(request: QueryRequest, signal: CancelSignal): Result | Promise<Result> {
    const database = this.#databaseOf(request.databaseId);
    const statement = existing(this.#statements.get(request.statementId));
    return this.#runForRows(database, statement, request.parameters, signal);
  }

  querySql(
    { databaseId, sql, parameters }: QuerySqlRequest,
    signal: CancelSignal,
  ): Result | Promise<Result> {
    const database = this.#databaseOf(databaseId);
    const { statement, hasTail } = onlyStatement(sql);
    if (hasTail) throw new FailureError(FAILURE.statementTail);
    return this.#runForRows(database, statement, parameters, signal);
  }

  get database(): string {
    return this.#database?.session.database ?? NO_DATABASE;
  }

  get isInTransaction(): boolean {
    return this.#database?.session.isAutocommit === false;
  }

  /** Releases the prepared statements and the session after the connection closes. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#kept.clear();
    await this.#database?.session.close();
  }

  /**
   * Runs the statements in order, each consuming its share of the parameters. A failure does not undo earlier
   * statements.
   * @param script the text that the statements come from, if there may be several
   */
  async #runForResult(
    database: OpenDatabase,
    statements: Iterable<StatementText>,
    tuple: Tuple,
    signal: CancelSignal,
    script = "",
  ): Promise<Result> {
    const parameters = parametersOf(tuple);
    const { session } = database;
    let counters = session.counters.values;
    let taken = 0;
    let hasCommitted = false;
    for (const statement of statements) {
      if (this.#isClosed) break;
      const own = parametersFor(statement, parameters.slice(taken));
      taken += statement.parameterCount;
      const options = {
        endsInRequest: () => endsInRequest(statement, statementsOf(script.slice(statement.end))),
      };
      const fields = await Promise.resolve().then(() =>
        runStatement(database, statement, own, signal, options)
      ).catch(
        (error) => {
          throw hasCommitted ? notRetryable(error) : error;
        },
      );
      hasCommitted ||= statement.kind === "commit" ||
        (/^(?:write|call|savepoint)$/.test(statement.kind) && session.isAutocommit);
      const rowCount = fields?.outcome?.rowCount ?? 0;
      if (statement.kind === "read" && rowCount > 0) throw new FailureError(FAILURE.rowsFromExec);
      // As in SQLite, only INSERT, UPDATE and DELETE change the session's counters. A procedure has its own.
      counters = (statement.kind === "call" ? fields?.outcome : undefined) ?? session.counters.values;
    }
    if (session.script.isHeld) {
      await session.script.end().catch((error) => Promise.reject(notRetryable(error)));
    }
    const { lastInsertRowid, changes } = counters;
    return respond({ kind: "result", lastInsertRowid, changes: Number(changes) });
  }

  #runForRows(
    database: OpenDatabase,
    statement: StatementText,
    tuple: Tuple,
    signal: CancelSignal,
  ): Result | Promise<Result> {
    const given = parametersOf(tuple);
    if (given.length > statement.parameterCount) throw new FailureError(FAILURE.parametersTooMany);
    const parameters = parametersFor(statement, given);
    const response = runStatement(database, statement, parameters, signal);
    return response instanceof Promise ? response.then(rowsOf) : rowsOf(response);
  }

  /**
   * Returns the open database after checking that this node is the leader. dqlite also performs this check first.
   * The check is skipped inside a transaction, because the transaction itself detects a loss of leadership.
   */
  #databaseOf(databaseId: Unsigned): OpenDatabase {
    if (!this.isInTransaction) this.#requireLeader();
    if (this.#database === undefined || databaseId !== DATABASE_ID) {
      throw new FailureError(FAILURE.databaseNotOpen);
    }
    return this.#database;
  }

  #requireLeader(): void {
    if (this.#node.runsHere("write")) return;
    throw new NodeError("not_leader", "Cannot run SQL: this node is not the leader");
  }
}

function runStatement(
  { session, pragmas }: OpenDatabase,
  statement: StatementText,
  parameters: readonly SqlParameter[],
  signal: CancelSignal,
  options?: RunOptions,
): MaybePromise<EncodedFields | undefined> {
  pragmas.obey(statement);
  const translated = pragmas.translate(statement);
  if (!pragmas.forbids(statement)) return session.run(translated, parameters, signal, options);
  // As in SQLite, an error in the statement itself takes precedence.
  return session.describe(translated, signal).then(() => {
    const { counters } = session;
    if (COUNTS_CHANGES.test(statement.keyword)) counters.record({ ...counters.values, changes: 0 });
    throw new FailureError(FAILURE.queryOnly);
  });
}

/** Returns the encoded rows, or an empty result for a statement without columns. */
function rowsOf(fields: EncodedFields | undefined): Result {
  if (fields !== undefined && fields.bytes.length > 0) return { kind: "messages", bytes: fields.bytes };
  return respond({ kind: "rows", columns: UNNAMED_COLUMN.map(({ name }) => name), rows: [], isLast: true });
}

function notRetryable(error: unknown): unknown {
  const reworded = afterCommits(error);
  const failure = failureAfterCommit(reworded);
  return failure === undefined ? reworded : new FailureError(failure);
}

function existing(statement: StatementText | undefined): StatementText {
  if (statement === undefined) throw new FailureError(FAILURE.statementNotFound);
  return statement;
}

function onlyStatement(sql: string): { statement: StatementText; hasTail: boolean } {
  const statements = plannedStatementsOf(sql);
  const first = statements.next();
  if (first.done) throw new FailureError(FAILURE.statementEmpty);
  return { statement: first.value, hasTail: !statements.next().done };
}

/** Rejects excess parameters before any statement runs. */
function rejectExcessParameters(statements: Iterable<StatementText>, { values }: Tuple): void {
  let left = values.length;
  if (left === 0) return;
  for (const { parameterCount } of statements) left -= parameterCount;
  if (left > 0) throw new FailureError(FAILURE.parametersTooMany);
}

/** Returns exactly as many parameters as the statement expects, padding with NULL. */
function parametersFor(
  { parameterCount }: StatementText,
  given: readonly SqlParameter[],
): readonly SqlParameter[] {
  if (parameterCount > LIMITS.parametersPerStatementMax) throw new FailureError(FAILURE.parametersRejected);
  if (given.length === parameterCount) return given;
  return Array.from({ length: parameterCount }, (_, index) => given[index] ?? null);
}
