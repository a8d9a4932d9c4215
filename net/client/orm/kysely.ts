/** `walraft/kysely`: a Kysely dialect that sends its queries through the client. */
import {
  CompiledQuery,
  type DatabaseConnection,
  type DatabaseIntrospector,
  type DatabaseMetadataOptions,
  type Dialect,
  type DialectAdapter,
  type Driver,
  type Kysely,
  type QueryCompiler,
  type QueryResult,
  SqliteAdapter,
  SqliteIntrospector,
  SqliteQueryCompiler,
  type TableMetadata,
  type Transaction as KyselyTransaction,
  type TransactionSettings,
} from "kysely";
import { foreignKeysSwitch, modeStatement } from "../../../core/sql_text/foreign_keys_switch.ts";
import { SELECT_TRIGGERS, type StoredTrigger, TriggerWatch } from "../../../core/sql_text/lost_triggers.ts";
import {
  type RebuildCheck,
  RebuildChecks,
  SELECT_DEFINITIONS,
} from "../../../core/sql_text/rebuild_checks.ts";
import { keywordOf } from "../../../core/sql_text/statements.ts";
import { LONGEST_MS } from "../calls/long_call.ts";
import { READS_AHEAD } from "../calls/read_ahead.ts";
import type { Database } from "../database.ts";
import { checkFailure } from "../migrate.ts";
import type { ExplicitTransaction } from "../transactions/explicit_transaction.ts";
import { isCertainlyRead } from "../values/call_arguments.ts";
import type { Transaction } from "../transactions/transaction.ts";
import type { CallOptions, SqlParameters } from "../values/row_types.ts";
import { invalidArgument, isWalraftError } from "../walraft_error.ts";
import { type LockRow, MigrationLock } from "./migration_lock.ts";
import { emptyIfMissing, type Target } from "./missing_database.ts";
import { requireDatabase } from "./require_database.ts";
import { hasKeywords } from "../../../core/sql_text/keywords.ts";
import { quoteName } from "../../../core/sql_text/quote_name.ts";

/** `new Kysely<Tables>({ dialect: new WalraftDialect(connect(urls, { database: "shop" })) })` */
export class WalraftDialect implements Dialect {
  readonly #database: Database;

  constructor(database: Database) {
    this.#database = requireDatabase(database, "WalraftDialect");
  }

  createDriver(): Driver {
    return {
      init: () => Promise.resolve(),
      destroy: () => Promise.resolve(),
      acquireConnection: () => Promise.resolve(new Connection(this.#database)),
      releaseConnection: (connection: Connection) => Promise.resolve(connection.release()),
      beginTransaction: (connection: Connection, settings) => connection.begin(settings),
      commitTransaction: (connection: Connection) => connection.end("commit"),
      rollbackTransaction: (connection: Connection) => connection.end("rollback"),
      savepoint: (connection: Connection, name) => connection.savepoint("savepoint", name),
      rollbackToSavepoint: (connection: Connection, name) => connection.savepoint("rollback to", name),
      releaseSavepoint: (connection: Connection, name) => connection.savepoint("release", name),
    };
  }

  createQueryCompiler(): QueryCompiler {
    return new SqliteQueryCompiler();
  }

  createAdapter(): DialectAdapter {
    return new Adapter();
  }

  createIntrospector(kysely: Kysely<unknown>): DatabaseIntrospector {
    return new Introspector(kysely);
  }
}

/**
 * Like `kysely.transaction().execute(work)`, but runs `work` again if the transaction is lost, as
 * `Database.transaction` does. Keep side effects out of `work`.
 */
export async function transactionWithReruns<Tables, T>(
  kysely: Kysely<Tables>,
  work: (trx: KyselyTransaction<Tables>) => Promise<T>,
  options: CallOptions = {},
): Promise<T> {
  const { database } = await connectionOf(kysely);
  // Each attempt has its own connection, so that its late statements cannot join the next attempt.
  const run = (attempt: Transaction): Promise<T> =>
    kysely.connection().execute(async (pinned) => {
      const connection = await connectionOf(pinned);
      return await connection.within(attempt, () => pinned.transaction().execute(work));
    });
  return await database.transaction(run, options);
}

/** The statement with which Kysely records a migration. The table's name is configurable. */
const RECORDS_MIGRATION = /^insert into \S+ \("name", "timestamp"\) values/;

/** Holds at most one transaction, and no socket. */
class Connection implements DatabaseConnection {
  #isMigrating = false;
  #lock: MigrationLock | undefined;
  /** Set while the migrator's transaction is open. */
  #triggers: TriggerWatch | undefined;
  #rebuilds: RebuildChecks | undefined;
  readonly database: Database;
  /** A transaction that Kysely began. */
  #own: ExplicitTransaction | undefined;
  /** A transaction that `transactionWithReruns` begins and ends, so Kysely's calls to do that have no effect. */
  #attempt: Transaction | undefined;
  /** Cancels the latest query, if that is allowed. */
  #read: AbortController | undefined;
  #hasJustRolledBack = false;
  #isReleased = false;
  /** The actions that stand in for `begin`, `commit` and `rollback`. */
  readonly #actions = new WeakMap<CompiledQuery, () => Promise<void>>();

  constructor(database: Database) {
    this.database = database;
  }

  async startMigrating(row: LockRow): Promise<void> {
    this.#isMigrating = true;
    // An open transaction contains all migrations, so its write lock excludes other migrators.
    if (this.#own !== undefined || this.#attempt !== undefined) return await this.#watchRebuilds();
    this.#lock = new MigrationLock(this.database, row);
    await this.#lock.acquire();
  }

  async releaseLock(): Promise<void> {
    const lock = this.#lock;
    this.#lock = undefined;
    await lock?.release();
  }

  /** Depending on its version, Kysely begins its transaction before or after it takes the migration lock. */
  async #watchRebuilds(): Promise<void> {
    if (!this.#isMigrating || this.#own === undefined) return;
    this.#triggers = new TriggerWatch((await this.#own.query<StoredTrigger>(SELECT_TRIGGERS)).rows);
    this.#rebuilds = new RebuildChecks((await this.#own.query<{ sql: string }>(SELECT_DEFINITIONS)).rows);
  }

  async #runChecks(checks: readonly RebuildCheck[]): Promise<void> {
    for (const check of checks) {
      await this.#target.run(check.sql, []).catch((error) => Promise.reject(checkFailure(check, error)));
    }
  }

  /** An index that already cannot read its table is not the rebuild's fault, and the migration may still replace it. */
  async #takeSnapshots(rebuilds: RebuildChecks, sql: string): Promise<void> {
    for (const check of rebuilds.note(sql)) {
      if (await this.#countRows(check) === undefined) rebuilds.forget(check);
    }
  }

  /** A check that fails here runs again at the commit, unless a later migration repairs its index. */
  async #endMigration(rebuilds: RebuildChecks): Promise<void> {
    this.#triggers?.endMigration();
    const definitions = await this.#target.run<{ sql: string }>(SELECT_DEFINITIONS, []);
    for (const check of rebuilds.nextMigration(definitions.rows)) {
      if (await this.#countRows(check) === 0) rebuilds.forget(check);
    }
  }

  /** Returns undefined if the index cannot read its table. */
  #countRows({ sql }: RebuildCheck): Promise<number | undefined> {
    return this.#target.run(sql, []).then(
      ({ rows }) => rows.length,
      (error) => isWalraftError(error, "sql_error") ? undefined : Promise.reject(error),
    );
  }

  release(): void {
    this.#isReleased = true;
  }

  /** Other calls must not yield before they reach the client, which would lose the application's stack frames. */
  get #mayBeLate(): boolean {
    return this.#hasJustRolledBack || this.#isReleased;
  }

  /** Older versions of Kysely keep sending a failed callback's remaining statements, which must not autocommit. */
  async #rejectIfLate(): Promise<void> {
    if (this.#hasJustRolledBack) {
      // Kysely releases the connection a few microtasks after the rollback, unless the application pinned it.
      await new Promise((resolve) => setTimeout(resolve, 0));
      this.#hasJustRolledBack = false;
    }
    if (!this.#isReleased) return;
    throw invalidArgument(
      "Cannot run the query: its transaction or connection has ended; await it inside the callback",
    );
  }

  get #target(): Target {
    return this.#attempt ?? this.#own ?? emptyIfMissing(this.database);
  }

  async executeQuery<Row>(
    query: CompiledQuery,
    options?: { readonly signal?: unknown },
  ): Promise<QueryResult<Row>> {
    const action = this.#actions.get(query);
    // Only a query that has a signal can be canceled. A write continues, so that its outcome is known.
    const mayCancel = options?.signal !== undefined && isCertainlyRead(query.sql);
    this.#read = mayCancel ? new AbortController() : undefined;
    if (action === undefined) return await this.#run<Row>(query, this.#read?.signal);
    await action();
    return { rows: [] };
  }

  /** Kysely 0.29 calls this for the abort strategy "cancel query". */
  cancelQuery(): Promise<void> {
    return Promise.resolve(this.#read?.abort());
  }

  /** Runs an action in place of a statement. Kysely logs only what passes through `executeQuery`. */
  async #logAs(sql: string, action: () => Promise<void>): Promise<void> {
    const query = CompiledQuery.raw(sql);
    this.#actions.set(query, action);
    await this.executeQuery(query);
  }

  async #run<Row>(
    { sql, parameters, query }: CompiledQuery,
    signal?: AbortSignal,
  ): Promise<QueryResult<Row>> {
    if (this.#mayBeLate) await this.#rejectIfLate();
    if (this.#lock !== undefined && (this.#attempt ?? this.#own) === undefined) await this.#lock.confirm();
    // On a file, Kysely migrates outside a transaction, where this PRAGMA takes effect.
    const mode = this.#isMigrating && this.#own !== undefined ? foreignKeysSwitch(sql) : undefined;
    const text = mode === undefined ? sql : modeStatement(mode);
    if (this.#rebuilds !== undefined) await this.#takeSnapshots(this.#rebuilds, sql);
    const { rows, columns, changes, lastInsertRowid } = await this.#target.run<Row & object>(
      text,
      parameters as SqlParameters,
      signal && { signal },
    );
    this.#triggers?.note(sql);
    if (this.#rebuilds !== undefined && RECORDS_MIGRATION.test(sql)) await this.#endMigration(this.#rebuilds);
    if (query.kind === "SelectQueryNode" || (columns.length > 0 && isRead(sql))) return { rows };
    return { rows, numAffectedRows: BigInt(changes), insertId: BigInt(lastInsertRowid) };
  }

  async *streamQuery<Row>(
    query: CompiledQuery,
    chunkSize: number = 100,
    { signal }: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncIterableIterator<QueryResult<Row>> {
    if (!isCertainlyRead(query.sql)) return yield await this.#run<Row>(query);
    if (this.#mayBeLate) await this.#rejectIfLate();
    const transaction = this.#attempt ?? this.#own;
    // Kysely's users expect a call inside the loop to work, even if their HTTP pool has no other connection.
    const options = { [READS_AHEAD]: true, ...signal && { signal } };
    // An abort would end the transaction, whereas Kysely only abandons the stream.
    const stream = transaction?.stream<Row & object>(query.sql, query.parameters as SqlParameters) ??
      this.database.stream<Row & object>(query.sql, query.parameters as SqlParameters, options);
    const rows: Row[] = [];
    let hasYielded = false;
    try {
      for await (const row of stream) {
        if (rows.push(row) < chunkSize) continue;
        hasYielded = true;
        yield { rows: rows.splice(0) };
      }
    } catch (error) {
      if (hasYielded || !needsPlainQuery(error)) throw error;
      return yield await this.#run<Row>(query);
    }
    yield { rows };
  }

  /** Transactions are serializable, which satisfies every isolation level. */
  begin({ accessMode }: TransactionSettings): Promise<void> {
    return this.#logAs("begin", async () => {
      if (this.#attempt !== undefined) return;
      const mode = accessMode === "read only" ? "read" : "immediate";
      this.#own = await this.database.begin({ mode, ...this.#isMigrating && { timeoutMs: LONGEST_MS } });
      try {
        if (mode === "immediate") await this.#lock?.confirmIn(this.#own);
        await this.#watchRebuilds();
      } catch (error) {
        // Kysely does not roll back after a failed begin.
        await this.end("rollback");
        throw error;
      }
    });
  }

  async end(how: "commit" | "rollback"): Promise<void> {
    this.#triggers?.endMigration();
    const problem = this.#triggers?.problem;
    const checks = this.#rebuilds?.end(() => []).checks ?? [];
    this.#triggers = this.#rebuilds = undefined;
    // Kysely rolls back after this error.
    if (how === "commit" && problem !== undefined) {
      throw invalidArgument(`Cannot apply the migrations: ${problem}`);
    }
    if (how === "commit" && checks.length > 0) await this.#runChecks(checks);
    // After a failure, the ended transaction stays in place, so that late statements cannot autocommit.
    await this.#logAs(how, async () => await this.#own?.[how]());
    this.#own = undefined;
    this.#lock?.resume();
    this.#hasJustRolledBack = how === "rollback";
  }

  async savepoint(verb: string, name: string): Promise<void> {
    await this.executeQuery(CompiledQuery.raw(`${verb} ${quoteName(name)}`));
  }

  async within<T>(attempt: Transaction, work: () => Promise<T>): Promise<T> {
    this.#attempt = attempt;
    try {
      return await work();
    } finally {
      this.#attempt = undefined;
    }
  }
}

const hasReturning = hasKeywords("returning");

/** Whether a statement that has result columns is a read. */
function isRead(sql: string): boolean {
  const keyword = keywordOf(sql);
  return keyword === "WITH" ? !hasReturning(sql) : /^(?:SELECT|VALUES|EXPLAIN|PRAGMA)$/.test(keyword);
}

/** Whether an ordinary query may succeed: a node is too old or cannot spool, or the database does not exist yet. */
function needsPlainQuery(error: unknown): boolean {
  return isWalraftError(error) &&
    !/^(?:sql_error|cancelled|timeout|statement_timeout|network_error)$/.test(error.code);
}

function connectionOf<Tables>(pinned: Kysely<Tables>): Promise<Connection> {
  return pinned.getExecutor().provideConnection((connection) =>
    connection instanceof Connection
      ? Promise.resolve(connection)
      : Promise.reject(invalidArgument("Cannot rerun transactions: this Kysely does not use WalraftDialect"))
  );
}

class Adapter extends SqliteAdapter {
  override get supportsTransactionalDdl(): boolean {
    return true;
  }

  /** Without this, Kysely 0.29 runs one query at a time. */
  // @ts-ignore: Kysely 0.28 has no such member to override.
  override get supportsMultipleConnections(): boolean {
    return true;
  }

  override async acquireMigrationLock(pinned: Kysely<unknown>, row: LockRow): Promise<void> {
    await (await connectionOf(pinned)).startMigrating(row);
  }

  override async releaseMigrationLock(pinned: Kysely<unknown>): Promise<void> {
    await (await connectionOf(pinned)).releaseLock();
  }
}

class Introspector extends SqliteIntrospector {
  /** `emptyIfMissing` needs a transaction, which not every connection offers. */
  override getTables(options?: DatabaseMetadataOptions): Promise<TableMetadata[]> {
    return super.getTables(options).catch((error) =>
      isWalraftError(error, "database_not_found") ? [] : Promise.reject(error)
    );
  }
}
