import { LIMITS } from "../../../core/base/limits.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { CancelSignal } from "../../../core/base/ports.ts";
import type { Databases } from "../../../core/service/databases.ts";
import type { Sql } from "../../../core/service/sql.ts";
import type { EncodedFields, SqlParameter, StatementOutcome } from "../../../core/sql/values.ts";
import type { Tuple } from "../../common/dqlite/tuple/tuple.ts";
import { type ClientMemory, Kept } from "../../server/service/client_memory.ts";
import { Session, type SessionOptions } from "../../server/service/session.ts";
import { UNNAMED_COLUMN } from "./result_writer.ts";
import { EMPTY, respond, type Result } from "./result.ts";
import { FailureError } from "../../common/dqlite/failure.ts";
import { FAILURE, FailureCode, failureOf, isRetriedByClients } from "../../common/dqlite/failure_codes.ts";
import { parametersOf } from "../../common/dqlite/parameters.ts";
import type {
  ExecRequest,
  ExecSqlRequest,
  FinalizeRequest,
  OpenRequest,
  PrepareRequest,
  QueryRequest,
  QuerySqlRequest,
  Unsigned,
} from "../../common/dqlite/request.ts";
import { statementsOf, type StatementText } from "../../../core/sql_text/statements.ts";
import { mayShareTemporary } from "../../../core/sql_text/temporary_names.ts";
import { StatementTable } from "../../server/service/statement_table.ts";

type Settings = Pick<SessionOptions, "compatibility" | "timeout">;

/** A connection has at most one database, which always has this ID. */
const DATABASE_ID = 0;
const UTF8 = new TextEncoder();

/** Handles the SQL requests of one connection and owns its database, prepared statements and transaction. */
export class SqlRequests {
  readonly #node: Databases & Sql;
  readonly #createDatabases: boolean;
  readonly #memory: ClientMemory;
  readonly #settings: Settings;
  readonly #kept: Kept;
  readonly #statements: StatementTable<StatementText>;
  #session: Session | undefined;
  #isClosed = false;
  #lastInsertRowid: number | bigint = 0;

  /** @param createDatabases whether Open creates a missing database */
  constructor(
    node: Databases & Sql,
    createDatabases: boolean,
    memory: ClientMemory,
    settings: Settings,
  ) {
    this.#settings = settings;
    this.#memory = memory;
    this.#kept = new Kept(memory);
    this.#statements = new StatementTable(this.#kept);
    this.#node = node;
    this.#createDatabases = createDatabases;
  }

  async open({ name }: OpenRequest): Promise<Result> {
    this.#requireLeader();
    if (this.#session !== undefined) throw new FailureError(FAILURE.databaseAlreadyOpen);
    // Check for the database before trying to create it. A client may be allowed to open databases but not to
    // create them.
    const isMissing = this.#createDatabases && this.#node.changeIndex(name) === 0;
    if (isMissing) await this.#node.createDatabase(name, false, LIMITS.requestMsDefault);
    else await this.#node.describeDatabase(name);
    const { responses, calls } = this.#memory;
    this.#session = new Session(this.#node, name, { format: "dqlite", responses, calls, ...this.#settings });
    return respond({ kind: "database", databaseId: DATABASE_ID });
  }

  async prepare({ schema, databaseId, sql }: PrepareRequest, signal: CancelSignal): Promise<Result> {
    const session = this.#sessionOf(databaseId);
    const { statement, hasTail } = onlyStatement(sql);
    if (hasTail && schema === 0) throw new FailureError(FAILURE.statementTail);
    const { parameters } = await session.describe(statement, signal);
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
    if (this.#session === undefined || databaseId !== DATABASE_ID) {
      throw new FailureError(FAILURE.databaseNotOpen);
    }
    existing(this.#statements.remove(statementId));
    return EMPTY;
  }

  exec(request: ExecRequest, signal: CancelSignal): Promise<Result> {
    const session = this.#sessionOf(request.databaseId);
    const statement = existing(this.#statements.get(request.statementId));
    rejectExcessParameters([statement], request.parameters);
    return this.#runForResult(session, [statement], request.parameters, signal);
  }

  execSql({ databaseId, sql, parameters }: ExecSqlRequest, signal: CancelSignal): Promise<Result> {
    const session = this.#sessionOf(databaseId);
    rejectExcessParameters(statementsOf(sql), parameters);
    const run = (): Promise<Result> => this.#runForResult(session, statementsOf(sql), parameters, signal);
    return mayShareTemporary(sql) ? session.script.run(run) : run();
  }

  query(request: QueryRequest, signal: CancelSignal): Result | Promise<Result> {
    const session = this.#sessionOf(request.databaseId);
    const statement = existing(this.#statements.get(request.statementId));
    return this.#runForRows(session, statement, request.parameters, signal);
  }

  querySql(
    { databaseId, sql, parameters }: QuerySqlRequest,
    signal: CancelSignal,
  ): Result | Promise<Result> {
    const session = this.#sessionOf(databaseId);
    const { statement, hasTail } = onlyStatement(sql);
    if (hasTail) throw new FailureError(FAILURE.statementTail);
    return this.#runForRows(session, statement, parameters, signal);
  }

  get isInTransaction(): boolean {
    return this.#session?.isAutocommit === false;
  }

  /** Releases the prepared statements and the session after the connection closes. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#kept.clear();
    await this.#session?.close();
  }

  /**
   * Runs the statements in order, each consuming its share of the parameters. A failure does not undo earlier
   * statements.
   */
  async #runForResult(
    session: Session,
    statements: Iterable<StatementText>,
    tuple: Tuple,
    signal: CancelSignal,
  ): Promise<Result> {
    const parameters = parametersOf(tuple);
    let changes = 0;
    let taken = 0;
    let hasCommitted = false;
    session.copies.beginRequest();
    for (const statement of statements) {
      if (this.#isClosed) break;
      const own = parametersFor(statement, parameters.slice(taken));
      taken += statement.parameterCount;
      const fields = await Promise.resolve(session.run(statement, own, signal)).catch((error) => {
        throw hasCommitted ? notRetryable(error) : error;
      });
      hasCommitted ||= statement.kind === "commit" ||
        (/^(?:write|call|savepoint)$/.test(statement.kind) && session.isAutocommit);
      const { rowCount, lastInsertRowid, ...outcome } = fields?.outcome ?? NO_OUTCOME;
      if (statement.kind === "read" && rowCount > 0) throw new FailureError(FAILURE.rowsFromExec);
      changes = Number(outcome.changes);
      this.#lastInsertRowid = lastInsertRowid || this.#lastInsertRowid;
    }
    if (session.script.isHeld) {
      await session.script.end().catch((error) => Promise.reject(notRetryable(error)));
    }
    return respond({ kind: "result", lastInsertRowid: this.#lastInsertRowid, changes });
  }

  #runForRows(
    session: Session,
    statement: StatementText,
    tuple: Tuple,
    signal: CancelSignal,
  ): Result | Promise<Result> {
    const given = parametersOf(tuple);
    if (given.length > statement.parameterCount) throw new FailureError(FAILURE.parametersTooMany);
    const parameters = parametersFor(statement, given);
    const response = session.run(statement, parameters, signal);
    return response instanceof Promise ? response.then(rowsOf) : rowsOf(response);
  }

  /**
   * Returns the session after checking that this node is the leader. dqlite also performs this check first.
   * The check is skipped inside a transaction, because the transaction itself detects a loss of leadership.
   */
  #sessionOf(databaseId: Unsigned): Session {
    if (this.#session?.isAutocommit !== false) this.#requireLeader();
    if (this.#session === undefined || databaseId !== DATABASE_ID) {
      throw new FailureError(FAILURE.databaseNotOpen);
    }
    return this.#session;
  }

  #requireLeader(): void {
    if (this.#node.runsHere("write")) return;
    throw new NodeError("not_leader", "Cannot run SQL: this node is not the leader");
  }
}

const NO_OUTCOME: StatementOutcome = { rowCount: 0, changes: 0, lastInsertRowid: 0 };

/** Returns the encoded rows, or an empty result for a statement without columns. */
function rowsOf(fields: EncodedFields | undefined): Result {
  if (fields !== undefined && fields.bytes.length > 0) return { kind: "messages", bytes: fields.bytes };
  return respond({ kind: "rows", columns: UNNAMED_COLUMN.map(({ name }) => name), rows: [], isLast: true });
}

/**
 * Changes the error's code so that clients do not retry the request. A retry would run the whole SQL text
 * again, including the statements that already committed.
 */
function notRetryable(error: unknown): unknown {
  const { code, message } = failureOf(error);
  if (!isRetriedByClients(code)) return error;
  return new FailureError({
    code: FailureCode.commitUnknown,
    message: `${message}, after earlier statements in the request were committed`,
  });
}

function existing(statement: StatementText | undefined): StatementText {
  if (statement === undefined) throw new FailureError(FAILURE.statementNotFound);
  return statement;
}

function onlyStatement(sql: string): { statement: StatementText; hasTail: boolean } {
  const statements = statementsOf(sql);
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
