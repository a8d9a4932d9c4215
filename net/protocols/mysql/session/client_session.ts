import { andThen, catching, type MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import type { EncodedFields, SpooledResult, SqlParameter } from "../../../../core/sql/values.ts";
import type { RunOptions, Session } from "../../../server/sessions/session.ts";
import type { Accounts } from "../accounts.ts";
import { alterTables } from "../tables/alter_tables.ts";
import { afterCreation } from "../tables/created_tables.ts";
import {
  BEGIN,
  type ClientStatement,
  COMMIT,
  only,
  RELEASE,
  ROLLBACK,
  SAVEPOINT,
  toSqlite,
  toStatement,
  UNDO,
  withTableCheck,
  withTriggerRules,
  withTypes,
} from "../sql/client_statement.ts";
import { type DescribedColumn, KnownResponses } from "./known_responses.ts";
import { KnownTables } from "../tables/known_tables.ts";
import { MysqlFailure, unsupported } from "../failure.ts";
import { failureOf } from "../failure_codes.ts";
import { VERSION } from "../packets/protocol.ts";
import type { NamedLocks } from "./named_locks.ts";
import { ClientTransactions, type ClientTransactionsDeps } from "./client_transactions.ts";
import { readingThrough } from "./session_schema.ts";
import { SessionLocks } from "./session_locks.ts";
import { runWrite, type WritePlace, type Written } from "../tables/row_writes.ts";
import { withCurrentTables } from "../tables/changed_tables.ts";
import { analyzeTables } from "./analyze_tables.ts";
import { ControlStatements } from "./control_statements.ts";
import { needsNoDatabase, NO_DATABASE } from "./default_database.ts";
import { LiteralStatements } from "./literal_statements.ts";
import { PointReads } from "./point_reads.ts";
import { SchemaBrowser } from "./schema_browser.ts";
import { planText } from "./explained_plan.ts";
import { changeDatabases, killOther } from "./server_statements.ts";
import { TemporaryTables } from "./temporary_tables.ts";
import { asNoWaitFailure, withinWait } from "./writer_wait.ts";
import type { Done, Rows } from "../packets/reply.ts";
import { type JsonValue, OwnVariables } from "./own_variables.ts";
import { requireSafeUpdate } from "./safe_updates.ts";
import {
  queryTimeoutOf,
  type RunPlan,
  runPlanOf,
  type SqlitePlan,
  sqlitePlanOf,
  withSelectLimit,
} from "../sql/run_plan.ts";
import type { TableFacts } from "../sql/table_facts.ts";
import { quotedName } from "../sql/literals.ts";
import { type LockCall, valuesOf, withValues } from "../sql/parameter_sources.ts";
import { warningsText } from "../sql/warnings.ts";
import { warn, type Warning } from "../values/assignment.ts";
import { requireConsecutiveIds } from "../sql/setting_effects.ts";
import { settingsOf } from "../sql/settings.ts";
import { isSystemSchema } from "../sql/server_tables.ts";
import { FOUND_ROWS } from "../sql/sql_writer.ts";
import { hasCounters, hasTable, requireUnreferenced } from "../tables/table_columns.ts";
import { preparedScript } from "../sql/script.ts";
import { type ServerFacts, type SqliteStatement } from "../sql/translate.ts";
import { afterFailure } from "./failed_queries.ts";

/** A result set, or the outcome of a statement that returns no rows. */
export type Result = Rows | Written;

type ShownQuery = ClientStatement & { readonly parameters: readonly SqlParameter[] };

export interface ClientSessionDeps extends ClientTransactionsDeps {
  /** See `Capability.foundRows`. */
  readonly countsFound: boolean;
  /** The named locks shared by all connections to this node. */
  readonly locks: NamedLocks;
  readonly accounts: Accounts;
  /**
   * Interrupts another connection's statement, and closes the connection if `ends` is set. Returns false for
   * an unknown id.
   */
  readonly kill: (connectionId: number, ends: boolean) => Promise<boolean>;
}

const DONE: Done = { changes: 0, insertId: 0 };
/** MySQL commits an open transaction before these statements, and applications rely on that. */
const CHANGES_SCHEMA = /^(?:CREATE|DROP|ALTER|TRUNCATE|RENAME)$/;

/**
 * Runs one client's statements and maintains its MySQL session state: the last insert id, warnings and
 * variables.
 */
export class ClientSession implements ServerFacts {
  readonly #deps: ClientSessionDeps;
  readonly transactions: ClientTransactions;
  readonly #browser: SchemaBrowser;
  readonly #responses = new KnownResponses();
  readonly #locks: SessionLocks;
  /** The warnings from the last statement that used a table or caused a warning. */
  #warnings: readonly Warning[] = [];
  /** The session that is running an autocommit write, if any. `cancelWrite` cancels that write. */
  #writing: Session | undefined;
  /** The number of rows that the last statement changed. */
  #changes: Done["changes"] = 0;
  /** The last automatically generated row id. */
  #insertId: Done["insertId"] = 0;
  readonly #own: OwnVariables;
  /** The latest spooled result of the current command. Earlier ones have already been sent. */
  #spooled: SpooledResult | undefined;
  /** Whether COMMIT RELEASE or ROLLBACK RELEASE has asked to close the connection. */
  isReleased = false;
  readonly temporary: TemporaryTables;
  /** Set while a query is translated for a snapshot that is older than its tables' definitions. */
  #snapshotTables: KnownTables | undefined;
  /** Counts the reads of facts whose changes `version` does not track. Each read changes the version. */
  #untrackedReads = 0;
  readonly controlStatements: ControlStatements = new ControlStatements(this);
  readonly pointReads: PointReads = new PointReads(this);
  readonly literalStatements: LiteralStatements = new LiteralStatements(this);

  constructor(deps: ClientSessionDeps) {
    this.#deps = deps;
    this.transactions = new ClientTransactions(deps);
    const nowMs = (): number => deps.clock.nowMs();
    const temporary = this.temporary = new TemporaryTables(deps.node, this.transactions);
    this.#browser = new SchemaBrowser({ ...deps, temporary, variables: this.transactions.variables, nowMs });
    this.#locks = new SessionLocks(deps.locks, deps.connectionId);
    this.#own = new OwnVariables(deps.memory);
  }

  get database(): string {
    return this.transactions.database;
  }

  get knownTables(): KnownTables {
    return this.#snapshotTables ?? this.temporary.knownTables;
  }

  /** Increases whenever a fact that a translation has read may have changed. It is NaN if that is not tracked. */
  get version(): number {
    const { transactions, temporary, database } = this;
    if (this.#snapshotTables !== undefined) return NaN;
    // With version 11, a cluster also has all earlier features.
    if (!this.hasVersion11 || temporary.isInUse || !transactions.session.temporary.isEmpty) return NaN;
    return transactions.variables.version + this.#deps.compatibility.versionOf(database) +
      this.knownTables.versionIn(database) + this.#untrackedReads;
  }

  get countsFound(): boolean {
    return this.#deps.countsFound;
  }

  get isUpgraded(): boolean {
    return this.#deps.node.isUpgraded();
  }

  get hasVersion8(): boolean {
    return this.#deps.node.isUpgraded(8);
  }

  get hasVersion11(): boolean {
    return this.#deps.node.isUpgraded(11);
  }

  variable(name: string): string | number | undefined {
    if (name !== "warning_count") return this.transactions.variables.get(name);
    this.#untrackedReads++;
    return this.#warnings.length;
  }

  fact(name: string): string | number | bigint | undefined {
    switch (name) {
      case "VERSION":
        return VERSION;
      case "USER":
      case "CURRENT_USER":
      case "SESSION_USER":
      case "SYSTEM_USER":
        return this.#deps.accounts.name;
      case "CONNECTION_ID":
        return this.#deps.connectionId;
      case "LAST_INSERT_ID":
        return this.#insertId;
      case "ROW_COUNT":
        return this.#changes;
      case FOUND_ROWS:
        return this.#own.foundRows;
    }
    return undefined;
  }

  lock(call: LockCall): SqlParameter {
    return this.#locks.resultOf(call);
  }

  own(name: string): SqlParameter {
    this.#untrackedReads++;
    return this.#own.get(name);
  }

  table(database: string, name: string): TableFacts | undefined {
    return this.knownTables.get(database, name);
  }

  isTemporary(database: string, name: string): boolean {
    return this.temporary.has(database, name);
  }

  isDiscarded(database: string, name: string): boolean {
    return this.temporary.isDiscarded(database, name);
  }

  async columnsOf(table: string): Promise<readonly string[]> {
    const statement = only(`SELECT * FROM ${quotedName(table)}`);
    return (await this.transactions.session.describe(statement)).columns.map(({ name }) => name);
  }

  /** Returns the columns that a query will produce, or an empty list if they are known only after it runs. */
  async resultColumnsOf(statement: ClientStatement): Promise<readonly DescribedColumn[]> {
    const { database = this.database } = statement;
    if (statement.isSqliteDialect) return [];
    const responses = this.temporary.isInUse ? new KnownResponses() : this.#responses;
    return await responses.columnsOf(statement, database, async () => {
      const session = this.transactions.sessionFor(statement.database);
      return (await session.describe({ ...statement, text: withTypes(statement) })).columns;
    });
  }

  /** Rolls back uncommitted work and releases session state when the client disconnects or resets. */
  async close(): Promise<void> {
    this.#locks.close();
    this.#own.clear();
    await this.transactions.close();
  }

  /**
   * Runs a statement. A query that needs no waiting returns synchronously.
   * @param values the parameter values that the client sent
   * @param translate translates the statement again, if one of its tables has changed before it could run
   * @throws NodeError or MysqlFailure
   */
  run(
    { statement, direct }: RunPlan,
    translate: () => ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): MaybePromise<Result> {
    return withCurrentTables(
      this.knownTables,
      statement,
      { translate, translateForSnapshot: () => this.#translateForSnapshot(statement, translate) },
      (current) =>
        direct !== undefined && current === statement && !this.temporary.isInUse
          ? this.#runDirect(direct, values, format, signal)
          : this.#runTranslated(current, values, format, signal),
    );
  }

  #translateForSnapshot(
    { kind, database }: ClientStatement,
    translate: () => ClientStatement,
  ): Promise<ClientStatement> | undefined {
    const session = this.transactions.sessionFor(database);
    if (kind !== "read" || session.holdsLock || session.script.isHeld) return undefined;
    const tables = new KnownTables(readingThrough(this.#deps.node, database ?? this.database, session));
    this.#snapshotTables = tables;
    return Promise.try(() => tables.withTables(translate)).finally(() => this.#snapshotTables = undefined);
  }

  /** The short path, which skips everything that `runPlanOf` has ruled out. */
  #runDirect(
    plan: SqlitePlan,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): MaybePromise<Result> {
    const { statement } = plan;
    this.#requireAllowed(statement);
    return andThen(this.transactions.enter(statement, signal), () => {
      const warnings = [...statement.warnings];
      const bind: WritePlace["bind"] = (sources) => valuesOf(sources, values, this, warnings);
      return this.#runPlan(plan, bind, warnings, format, signal);
    });
  }

  #runTranslated(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): MaybePromise<Result> {
    const usesTemporary = statement.isTemporary || this.temporary.isInUse;
    if (!usesTemporary && statement.overrides === undefined) {
      return this.#run(statement, values, format, signal);
    }
    const run = (statement: ClientStatement): Promise<Result> =>
      this.transactions.withOverrides(
        statement.overrides,
        async () => await this.#run(statement, values, format, signal),
      );
    return usesTemporary ? this.temporary.run(statement, run) : run(statement);
  }

  #run(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): MaybePromise<Result> {
    const { action, locking, sources } = statement;
    return andThen(locking && this.transactions.lock(statement, locking, signal), () => {
      if (action.kind === "set") return this.#setAll(statement, values, signal);
      const evaluated = this.#locks.evaluate(sources, values, this.database, signal);
      const dispatch = (): MaybePromise<Result> => this.#dispatch(statement, values, format, signal);
      if (locking?.waitSeconds !== 0) return andThen(evaluated, dispatch);
      // A concurrent transaction finds out only now whether another one has the rows.
      return catching(() => andThen(evaluated, dispatch), (error) => Promise.reject(asNoWaitFailure(error)));
    });
  }

  #dispatch(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): MaybePromise<Result> {
    const { action, sources } = statement;
    const parameters = (): readonly SqlParameter[] => valuesOf(sources, values, this);
    const respond = (sql: string): MaybePromise<Result> =>
      this.#runIn({ ...statement, ...only(sql), definitions: "" }, () => [], format, signal);
    switch (action.kind) {
      case "account": {
        const warnings: Warning[] = this.#warnings = [];
        return this.#deps.accounts.run(
          action.account,
          (message) => warnings.push({ code: 1105, message }),
        ).then((shown) => shown === undefined ? { ...DONE, warnings } : respond(shown));
      }
      case "warnings":
        return respond(
          action.isCount
            ? `SELECT ${this.#warnings.length} AS "@@session.warning_count"`
            : warningsText(this.#warnings),
        );
      case "explain":
        return this.#rowsOf(statement, parameters(), signal)
          .then((steps) => respond(planText(steps.map((step) => String(step[3])))));
      case "analyze": {
        const { database = this.database } = statement;
        return analyzeTables(action, { ...this.#deps, transactions: this.transactions, database, signal })
          .then(respond);
      }
      case "execute":
        return this.#execute(action.name, parameters(), format, signal);
      case "use":
        return this.transactions.use(action.database).then(() => DONE);
      case "kill": {
        const { node, kill } = this.#deps;
        const id = action.id ?? String(parameters()[0]);
        return killOther(node, this.database, id, action.isQueryOnly, kill).then(() => DONE);
      }
      case "begin":
        return this.transactions.start(action).then(() => DONE);
      case "end":
        return this.transactions.finish(action.commits, action.chains).then(() => {
          this.isReleased = action.disconnects;
          return DONE;
        });
      case "nothing":
        return DONE;
      case "query": {
        const isPlain = statement.into !== undefined ||
          (statement.command === "WITH" && statement.kind === "write");
        const shown = isPlain ? undefined : this.#shown(statement, parameters());
        if (shown) return shown.then((query) => this.#runShown(query, statement, format, signal));
      }
    }
    if (statement.command === "SAVEPOINT" && this.transactions.commitsEachStatement) return DONE;
    if (CHANGES_SCHEMA.test(statement.command)) return this.#changeSchema(statement, values, format, signal);
    this.#requireAllowed(statement);
    const entered = this.transactions.enter(statement, signal);
    return andThen(entered, (runs) => runs ? this.#runInSqlite(statement, values, format, signal) : DONE);
  }

  async #changeSchema(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): Promise<Result> {
    const { command, text } = statement;
    const commits = !statement.isTemporary;
    if (commits) this.temporary.requireNoneAtCommit(command);
    // Changing the collation is a write, which would wait for the client's own transaction.
    if (commits && command === "ALTER") await this.transactions.end(COMMIT);
    if (await changeDatabases(this.#deps.node, text, this.database)) {
      this.knownTables.forget();
      return DONE;
    }
    this.#requireAllowed(statement);
    if (commits) await this.transactions.end(COMMIT);
    else await this.transactions.enter(statement, signal);
    return await this.#changeTables(statement, values, format, signal).finally(() => {
      if (commits) this.knownTables.forget();
    });
  }

  async #changeTables(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): Promise<Result> {
    const { text, database = this.database, alterations, unless, emptied, command } = statement;
    const isChecked = this.transactions.variables.get("foreign_key_checks") !== 0;
    if (alterations.length > 0) {
      await alterTables(this.transactions.sessionFor(statement.database), statement, database, signal, this);
      return DONE;
    }
    if (text === "") return DONE;
    const { node } = this.temporary;
    if (unless !== undefined && await hasTable(node, database, unless)) return DONE;
    if (isChecked && emptied.length > 0) {
      await requireUnreferenced(node, database, emptied, command === "TRUNCATE");
    }
    const more = await this.#following(statement);
    const result = await this.#runInSqlite({ ...statement, more }, values, format, signal);
    if (statement.created !== undefined) {
      await afterCreation(
        this.transactions.sessionFor(statement.database),
        statement.created,
        database,
        signal,
        this,
      );
    }
    return result;
  }

  #requireAllowed(statement: ClientStatement): void {
    if (statement.kind !== "write") return;
    this.transactions.requireWritePermission(statement.database);
    if (statement.command !== "TRUNCATE") requireSafeUpdate(statement, this.transactions.variables);
  }

  /**
   * Translates a statement about the server or schema into a SQLite query. Returns undefined for other
   * statements.
   */
  #shown(
    statement: ClientStatement,
    parameters: readonly SqlParameter[],
  ): Promise<ShownQuery> | undefined {
    return this.#browser.query(statement, parameters, this.database)
      ?.then((query) => ({ ...statement, ...only(query.text), ...query, definitions: "" }));
  }

  /** Announces the warning of a partial listing in the result, because no client would otherwise ask for it. */
  async #runShown(
    query: ShownQuery,
    original: ClientStatement,
    format: string,
    signal: CancelSignal,
  ): Promise<Result> {
    const result = await this.#runIn(query, () => query.parameters, format, signal);
    return query.warnings === original.warnings ? result : { ...result, warningCount: query.warnings.length };
  }

  /** Runs a statement such as `EXECUTE s USING @a`. */
  async #execute(
    name: string,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): Promise<Result> {
    const script = preparedScript(name, this, values);
    const translated = await this.knownTables.withTables(() => script.next());
    if (translated!.parameterCount !== values.length) {
      throw new MysqlFailure(1210, "HY000", "Incorrect arguments to EXECUTE");
    }
    return await this.run(
      runPlanOf(toStatement(translated!), this),
      () => toStatement(script.again()),
      values,
      format,
      signal,
    );
  }

  /** Applies the assignments in order, because each may use the values set before it. */
  async #setAll(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    signal: CancelSignal,
  ): Promise<Done> {
    const warnings = [...statement.warnings];
    for (const each of [statement, ...statement.more]) {
      await this.#locks.evaluate(each.sources, values, this.database, signal);
      const parameters = valuesOf(each.sources, values, this);
      if (each.into !== undefined) await this.#keep(statement, each, parameters, signal);
      else {
        const isComputed = each.sources.some((source) => !Object.hasOwn(Object(source), "value"));
        for (const setting of settingsOf(withValues(each.text, parameters))) {
          const warning = await this.transactions.set({ ...setting, isComputed });
          if (warning) warn(warnings, warning.code, warning.message);
        }
      }
    }
    this.#warnings = warnings;
    return { ...DONE, warnings };
  }

  /** Runs a single-row query and stores the row in user variables or as the value of FOUND_ROWS(). */
  async #keep(
    statement: ClientStatement,
    part: SqliteStatement,
    parameters: readonly SqlParameter[],
    signal: CancelSignal,
  ): Promise<Done> {
    const asked = { ...statement, ...only(part.text) };
    const shown = await this.#shown(asked, parameters);
    if (shown === undefined && statement.command === "SET") await this.transactions.enter(asked, signal);
    const query = shown ?? { ...asked, parameters };
    // A failed check runs the whole statement again, so it must precede all assignments.
    const isChecked = shown === undefined && part === statement;
    const rows = await this.#rowsOf(query, query.parameters, signal, undefined, isChecked);
    return { changes: this.#own.keep(rows, part.into!), insertId: 0 };
  }

  async #rowsOf(
    query: ClientStatement,
    parameters: readonly SqlParameter[],
    signal: CancelSignal,
    session = this.transactions.sessionFor(query.database),
    checksTables = false,
  ): Promise<readonly (readonly JsonValue[])[]> {
    query.ownText?.report(this.#deps.node, query.database ?? this.database, query.text);
    const text = checksTables ? withTableCheck(query, query.text) : query.text;
    const sent = query.isSqliteDialect ? toSqlite(query, text) : { ...query, text };
    const queryTimeoutMs = query.fillsTable ? undefined : queryTimeoutOf(this);
    const fields = await session.run(sent, parameters, signal, { format: AS_ROWS.format, queryTimeoutMs });
    return toRows(fields!.bytes);
  }

  #runInSqlite(
    statement: ClientStatement,
    values: readonly SqlParameter[],
    format: string,
    signal: CancelSignal,
  ): MaybePromise<Result> {
    const { text, into, more: [count] } = statement;
    if (text === "") return DONE;
    const warnings = [...statement.warnings];
    const bind: WritePlace["bind"] = (sources) => valuesOf(sources, values, this, warnings);
    if (into !== undefined) return this.#keep(statement, statement, bind(statement.sources), signal);
    if (count !== undefined && count.into === undefined) {
      return this.#runTogether({ ...statement, warnings }, bind, format, signal);
    }
    const limited = { ...withSelectLimit(statement, this), warnings };
    const response = this.#runIn(limited, bind, format, signal);
    if (count === undefined) return response;
    return andThen(
      response,
      (result) => this.#keep(statement, count, bind(count.sources), signal).then(() => result),
    );
  }

  /** Returns the remaining SQLite statements if the client's statement translates to more than one. */
  async #following(statement: ClientStatement): Promise<readonly SqliteStatement[]> {
    const { command, more, database = this.database } = statement;
    if (command !== "TRUNCATE" || statement.isTemporary) return more;
    return await hasCounters(this.temporary.node, database) ? more : more.slice(0, -1);
  }

  /** Runs several SQLite statements atomically. */
  async #runTogether(
    statement: ClientStatement,
    bind: WritePlace["bind"],
    format: string,
    signal: CancelSignal,
  ): Promise<Done> {
    const session = this.transactions.sessionFor(statement.database);
    const isInside = session.transaction.isBegun;
    await session.run(isInside ? SAVEPOINT : BEGIN, [], undefined, { endsInRequest: () => true });
    let [changes, insertId]: [number | bigint, number | bigint] = [0, 0];
    let generated: number | bigint | undefined;
    try {
      for (const { text, sources, write } of [statement, ...statement.more]) {
        const part = { ...statement, ...only(text), sources, write };
        if (statement.fillsTable && part.kind === "read") {
          changes = Number((await this.#rowsOf(part, [], signal, session))[0]![0]);
          continue;
        }
        const done = await this.#runIn(part, bind, format, signal, session);
        if (!("changes" in done)) {
          throw unsupported("RETURNING in a statement that needs multiple SQLite statements");
        }
        changes = BigInt(changes) + BigInt(done.changes);
        generated ??= done.lastId;
        insertId = generated ?? done.insertId;
      }
      await session.run(isInside ? RELEASE : COMMIT, []);
    } catch (error) {
      if (isInside && !session.isAutocommit) {
        await session.run(UNDO, []);
        await session.run(RELEASE, []);
      } else if (!isInside && session.transaction.isBegun) await session.run(ROLLBACK, []);
      throw error;
    }
    if (CHANGES_SCHEMA.test(statement.command) && !statement.fillsTable) return DONE;
    this.#changes = changes;
    this.#insertId = generated ?? this.#insertId;
    return { changes, insertId, warnings: statement.warnings };
  }

  /** Runs a statement in the database that the statement specifies. */
  #runIn(
    statement: ClientStatement,
    bind: WritePlace["bind"],
    format: string,
    signal: CancelSignal,
    session?: Session,
  ): MaybePromise<Result> {
    return this.#runPlan(sqlitePlanOf(statement, this), bind, statement.warnings, format, signal, session);
  }

  /** @param warnings the list to which `bind` adds */
  #runPlan(
    plan: SqlitePlan,
    bind: WritePlace["bind"],
    warnings: readonly Warning[],
    format: string,
    signal: CancelSignal,
    session = this.transactions.sessionFor(plan.statement.database),
  ): MaybePromise<Result> {
    const { statement, sql, queryTimeoutMs } = plan;
    const { kind, database = this.database } = statement;
    if (kind === "write" || kind === "call") {
      return this.#write(plan, bind, warnings, format, signal, session);
    }
    const options = { format, queryTimeoutMs };
    statement.ownText?.report(this.#deps.node, database, statement.text);
    const values = bind(statement.sources);
    const run = (session: Session, own: RunOptions = options): MaybePromise<EncodedFields | undefined> =>
      session.run(sql, values, signal, own);
    const response = catching(
      () => run(session),
      (error) => {
        if (!needsNoDatabase(statement, session, error)) {
          return afterFailure(plan, format, session, run, error);
        }
        const other = this.transactions.sessionFor(NO_DATABASE);
        return catching(() => run(other), (error) => afterFailure(plan, format, other, run, error));
      },
    );
    return andThen(response, (fields) => {
      const result = this.#counted(this.#found(fields), database, statement, warnings);
      if (fields?.spooled === undefined) return result;
      this.#spooled = fields.spooled;
      return { ...result, spooled: fields.spooled };
    });
  }

  async #write(
    { statement, sql: whole }: SqlitePlan,
    bind: WritePlace["bind"],
    warnings: readonly Warning[],
    format: string,
    signal: CancelSignal,
    session: Session,
  ): Promise<Result> {
    const { kind, database = this.database } = statement;
    requireConsecutiveIds(this, statement.write, bind);
    if (isSystemSchema(database)) this.#requireDatabase(database);
    if (session.transaction.isBegun) this.transactions.noteWrite();
    else this.#writing = session;
    const run: WritePlace["run"] = (text, values) => {
      statement.ownText?.report(this.#deps.node, database, text);
      const sql = text === statement.text ? whole : toSqlite(statement, text);
      return session.run(sql, values, signal, { format });
    };
    const rows: WritePlace["rows"] = (text, values) =>
      this.#rowsOf(
        { ...statement, ...only(text), text: withTriggerRules(statement, text) },
        values,
        signal,
        session,
      );
    const write = async (): Promise<Written | Uint8Array> =>
      kind === "call"
        ? (await run(statement.text, bind(statement.sources)))!.bytes
        : await runWrite(statement, { node: this.#deps.node, database, bind, run, rows });
    try {
      const result = session.holdsLock ? write() : withinWait(write, this.transactions.waitIn(database));
      return this.#counted(await result, database, statement, warnings);
    } catch (error) {
      // MySQL treats a view as a missing table here, but SQLite rejects the statement.
      if (statement.text.startsWith("DROP TABLE IF EXISTS") && failureOf(error).number === 1051) return DONE;
      throw error;
    } finally {
      this.#writing = undefined;
    }
  }

  /**
   * Rejects writes to a system schema, because new tables there would be invisible. The write is allowed if a
   * real database has the same name.
   */
  #requireDatabase(database: string): void {
    if (this.#deps.node.changeIndex(database) > 0) return;
    throw new MysqlFailure(1044, "42000", `Access denied to database '${database}': it is a system schema`);
  }

  #found(fields: EncodedFields | undefined): Uint8Array | Done {
    // An empty result comes from a statement such as SAVEPOINT, because a query's result always contains at
    // least the column definitions.
    if (fields === undefined || fields.bytes.length === 0) return DONE;
    this.#own.foundRows = fields.outcome?.rowCount ?? 0;
    return fields.bytes;
  }

  /** Records the values that SHOW WARNINGS, ROW_COUNT() and LAST_INSERT_ID() will return. */
  #counted(
    result: Written | Uint8Array,
    database: string,
    { tables, kind, namesTables }: ClientStatement,
    warnings: readonly Warning[],
  ): Result {
    if (result instanceof Uint8Array) {
      this.#changes = -1;
      if (warnings.length > 0 || namesTables) this.#warnings = warnings;
      return { bytes: result, database, tables, isOfCall: kind === "call", isOfWrite: kind === "write" };
    }
    this.#warnings = warnings;
    this.#changes = result.changes;
    this.#insertId = result.lastId ?? this.#insertId;
    return { ...result, warnings };
  }

  /** Call this after each command, because a statement can fail between spooling its rows and sending them. */
  releaseSpooled(): void {
    if (this.#spooled !== undefined) this.#deps.node.closeSpooled(this.#spooled);
    this.#spooled = undefined;
  }

  /** Cancels an autocommit write. This needs a separate method because such writes ignore the cancel signal. */
  async cancelWrite(): Promise<void> {
    await this.#writing?.cancelWrite();
  }
}
