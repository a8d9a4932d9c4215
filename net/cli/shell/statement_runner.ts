/** Runs the shell's statements one at a time, except that a script's BEGIN … COMMIT block runs as one batch. */
import {
  DEFER_FOREIGN_KEYS,
  defersAfter,
  foreignKeysSwitch,
} from "../../../core/sql_text/foreign_keys_switch.ts";
import type {
  AsOf,
  Client,
  Database,
  QueryOptions,
  SqlRowArray,
  SqlStatement,
  WriteFacts,
} from "../../client/mod.ts";
import { isWalraftError, WalraftError } from "../../client/mod.ts";
import { checkStillEmpty, findContent } from "../backup/upload.ts";
import { requestBytesOf } from "../scripts/divide_statement.ts";
import { LastWrite } from "../../client/last_write.ts";
import { keywordOf, type StatementText } from "../../../core/sql_text/statements.ts";
import { createsTemporary } from "../../../core/sql_text/temporary_names.ts";
import type { LargeTransaction } from "./large_transaction.ts";
import { toHranaStatement, toStatementResult } from "../../client/transactions/hrana_values.ts";
import { ServerTransaction } from "./server_transaction.ts";
import type { ShellLevel } from "./shell.ts";
import { LONGEST_MS } from "../../client/calls/long_call.ts";
import { timeoutPragma } from "../../../core/sql_text/statement_timeout.ts";
import { REQUEST } from "../connection/client_command.ts";

export interface StatementOutcome {
  readonly columns: readonly string[];
  readonly rows: readonly SqlRowArray[];
  /** The log index in the response, or undefined if nothing was sent. */
  readonly index: number | undefined;
  readonly nodeMs: number | undefined;
  readonly warnings?: readonly string[];
  /** The number of changed rows, or undefined if nothing was sent. */
  readonly changes?: number;
  /** A status message for interactive sessions. */
  readonly note: string | undefined;
}

/**
 * The maximum size of a transaction, which is buffered until COMMIT. It leaves space for JSON overhead within
 * the 16 MiB request limit.
 */
const TRANSACTION_BYTES_MAX = 12 * 1024 * 1024;
const TRANSACTION_STATEMENTS_MAX = 100_000;

/** These options preserve duplicate column names and the difference between REAL and INTEGER. */
const EXACT_ROWS = { rows: "arrays", integers: "bigint" } as const;

function reject(message: string): WalraftError {
  return new WalraftError({ code: "invalid_argument", message, retry: "never", mayHaveCommitted: false });
}

const noted = (note: string): StatementOutcome => ({
  columns: [],
  rows: [],
  index: undefined,
  nodeMs: undefined,
  note,
});

export class StatementRunner implements Disposable {
  readonly #client: Client;
  #database: Database;
  level: ShellLevel;
  /** Whether to report what would change without changing it. */
  dryRun = false;
  timeoutMs: number = REQUEST.defaultMs;
  #asOf: AsOf | undefined;
  #server: ServerTransaction | undefined;
  /** The statements buffered since BEGIN. Never set together with `#server`. */
  #transaction: SqlStatement[] | undefined;
  #transactionBytes = 0;
  /** Holds the transaction's statements once they no longer fit in one request. */
  #large: LargeTransaction | undefined;
  #lastWrite = new LastWrite();
  #foreignKeys: "on" | "off" = "on";
  /** The foreign key setting at the time of BEGIN. */
  #transactionForeignKeys: "on" | "off" = "on";
  #defersForeignKeys = false;

  constructor(client: Client, database: string, level: ShellLevel) {
    this.#client = client;
    this.#database = client.database(database);
    this.level = level;
  }

  get client(): Client {
    return this.#client;
  }

  /** The point in time that queries read. If undefined, they read the current state at `level`. */
  get asOf(): AsOf | undefined {
    return this.#asOf;
  }

  /** The query options that select the read level or point in time. */
  get view(): Pick<QueryOptions, "level" | "asOf"> {
    return this.#asOf === undefined ? { level: this.level } : { asOf: this.#asOf };
  }

  get database(): Database {
    return this.#database;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined || this.#server !== undefined;
  }

  /** The current transaction, unless it is buffered. */
  get serverTransaction(): ServerTransaction | undefined {
    return this.#server;
  }

  /** Runs a query for the shell itself. The query sees uncommitted changes, and cannot cause a conflict. */
  async inspect(statement: SqlStatement, signal: AbortSignal): Promise<readonly SqlRowArray[]> {
    await this.#server?.refresh();
    if (this.#server?.state === "locked") {
      // The signal is not passed, because canceling the request would end the transaction.
      const result = await this.#server.run(toHranaStatement(statement, "params"), {
        timeoutMs: this.timeoutMs,
      });
      return toStatementResult<SqlRowArray>(result, EXACT_ROWS).rows;
    }
    const options = { ...EXACT_ROWS, ...this.view, signal };
    return (await this.#database.query<SqlRowArray>(statement.sql, statement.params, options)).rows;
  }

  /** Switches databases. Throws if a transaction is open. */
  useDatabase(name: string): void {
    if (this.isInTransaction) {
      throw reject("Cannot change the database in a transaction: COMMIT or ROLLBACK first");
    }
    this.#database = this.#client.database(name);
    this.#lastWrite = new LastWrite();
  }

  /** Sets the point in time for queries. Throws if a transaction is open. */
  showPointInTime(asOf: AsOf | undefined): void {
    if (this.isInTransaction) {
      throw reject("Cannot change .asof in a transaction: COMMIT or ROLLBACK first");
    }
    this.#asOf = asOf;
  }

  #checkWritable(): void {
    if (this.#asOf !== undefined) {
      throw reject("Cannot write to an earlier state; use .asof off to return to the present");
    }
  }

  /** Emulates `PRAGMA foreign_keys`. Unlike in SQLite, it also works inside a transaction. */
  async switchForeignKeys(to: "on" | "off", signal: AbortSignal): Promise<StatementOutcome> {
    this.#foreignKeys = to;
    const sql = `PRAGMA foreign_keys = ${to}`;
    if (this.#transaction !== undefined) return await this.#buffer({ sql }, signal);
    return noted(`Foreign keys are ${to} from now on.`);
  }

  /** @param isTyped whether the statement was entered on a terminal, where BEGIN starts a transaction on the server */
  async run(statement: StatementText, signal: AbortSignal, isTyped = false): Promise<StatementOutcome[]> {
    this.#defersForeignKeys = !this.isInTransaction &&
      defersAfter(statement, this.#defersForeignKeys);
    const foreignKeys = foreignKeysSwitch(statement.text);
    if (foreignKeys !== undefined) return [await this.switchForeignKeys(foreignKeys, signal)];
    // The switch above works even in an ended transaction, so that a failed script turns foreign keys back on.
    if (statement.kind !== "rollback") this.#server?.requireOpen();
    const timeout = timeoutPragma(statement.text);
    if (timeout !== undefined) return [this.#runTimeoutPragma(timeout.ms)];
    if (this.#server !== undefined && statement.keyword !== "BEGIN") {
      return [await this.#continueOnServer(this.#server, statement, signal)];
    }
    if (isTyped && !this.dryRun && !this.isInTransaction) {
      if (keywordOf(statement.text) === "BEGIN") return [await this.#beginOnServer(statement.text, signal)];
      if (statement.kind === "savepoint") {
        throw reject("Cannot use a savepoint outside a transaction: run BEGIN first");
      }
    }
    switch (statement.keyword) {
      case "BEGIN":
        return [this.#begin()];
      case "COMMIT":
      case "END":
        return await this.#commit(signal);
      case "ROLLBACK":
        return [this.#rollback(statement.text)];
      case "SAVEPOINT":
      case "RELEASE":
        throw reject(`Cannot run ${statement.keyword}: a transaction is sent as a whole at COMMIT`);
    }
    if (this.#transaction !== undefined) return [await this.#buffer({ sql: statement.text }, signal)];
    // The node rejects this statement with advice. In a batch, the object would silently disappear.
    if (createsTemporary(statement.text)) return await this.#runAlone(statement, signal);
    // Only a batch can turn foreign keys off, so while they are off, each statement is sent as a batch. There
    // are two exceptions: VACUUM cannot run in a batch, and queries cannot violate a foreign key.
    if (this.#foreignKeys === "on" || statement.kind === "read" || statement.keyword === "VACUUM") {
      return await this.#runAlone(statement, signal);
    }
    return await this.runTogether([{ sql: statement.text }], signal);
  }

  /** Runs statements in the open transaction. If no transaction is open, they run in a new one. */
  async runTogether(statements: readonly SqlStatement[], signal: AbortSignal): Promise<StatementOutcome[]> {
    if (this.isInTransaction) {
      const server = this.#server;
      const outcomes: StatementOutcome[] = [];
      for (const statement of statements) {
        outcomes.push(
          await (server ? this.#runOnServer(server, statement, signal) : this.#buffer(statement, signal)),
        );
      }
      return outcomes;
    }
    this.#checkWritable();
    // If foreign keys are off, also allow dangling references. These statements may be one step of a larger
    // change, such as dropping a table to rebuild it.
    return await this.#send(statements, this.#foreignKeys === "on" ? "on" : "unchecked", signal);
  }

  #runTimeoutPragma(ms: number | undefined): StatementOutcome {
    if (ms !== undefined) this.timeoutMs = Math.min(ms || Infinity, LONGEST_MS);
    const outcome = noted(`Statements time out after ${this.timeoutMs} ms.`);
    return ms === undefined
      ? { ...outcome, columns: ["statement_timeout"], rows: [[BigInt(this.timeoutMs)]] }
      : outcome;
  }

  /** If BEGIN fails, the transaction remains as `ended`, so that the statements after it do not autocommit. */
  async #beginOnServer(begin: string, signal: AbortSignal): Promise<StatementOutcome> {
    this.#checkWritable();
    const settings = this.#defersForeignKeys ? [DEFER_FOREIGN_KEYS] : [];
    this.#server = new ServerTransaction(this.#database, () => this.#foreignKeys);
    if (await this.#server.begin([...settings, begin], { timeoutMs: this.timeoutMs, signal })) {
      return noted("Transaction started.");
    }
    this.#server = undefined;
    return this.#begin();
  }

  async #continueOnServer(
    server: ServerTransaction,
    { kind, text }: StatementText,
    signal: AbortSignal,
  ): Promise<StatementOutcome> {
    if (kind === "commit") await server.commit({ timeoutMs: this.timeoutMs, signal });
    else if (kind === "rollback") await server.end();
    else return await this.#runOnServer(server, { sql: text }, signal);
    this.#server = undefined;
    return noted(kind === "commit" ? "Committed." : `${server.outcome}.`);
  }

  async #runOnServer(
    server: ServerTransaction,
    statement: SqlStatement,
    signal: AbortSignal,
  ): Promise<StatementOutcome> {
    const [rewritten = statement] = this.#lastWrite.rewrite([statement]);
    const response = await server.run(toHranaStatement(rewritten, "params"), {
      timeoutMs: this.timeoutMs,
      signal,
    });
    const result = toStatementResult<SqlRowArray>(response, EXACT_ROWS);
    this.#lastWrite.note([statement], [result]);
    const { rows, changes } = result;
    const columns = result.columns.map(LastWrite.columnOf);
    const note = columns.length > 0 ? undefined : `${countRows(changes)}.`;
    return { columns, rows, changes, note, index: undefined, nodeMs: undefined };
  }

  #begin(): StatementOutcome {
    if (this.isInTransaction) {
      throw reject("Cannot BEGIN within a transaction: COMMIT or ROLLBACK first");
    }
    this.#checkWritable();
    this.#transaction = this.#defersForeignKeys ? [{ sql: DEFER_FOREIGN_KEYS }] : [];
    this.#transactionBytes = 0;
    this.#transactionForeignKeys = this.#foreignKeys;
    return noted("Statements are buffered until COMMIT sends them as one transaction.");
  }

  async #buffer(statement: SqlStatement, signal: AbortSignal): Promise<StatementOutcome> {
    const transaction = this.#transaction as SqlStatement[];
    this.#transactionBytes += requestBytesOf(statement);
    const isLarge = transaction.length >= TRANSACTION_STATEMENTS_MAX ||
      this.#transactionBytes > TRANSACTION_BYTES_MAX;
    if (isLarge && this.#large === undefined) await this.#becomeLarge(transaction, signal);
    if (this.#large === undefined) transaction.push(statement);
    else await this.#large.add(statement);
    return noted(`${this.#large?.count ?? transaction.length} buffered.`);
  }

  async #becomeLarge(transaction: SqlStatement[], signal: AbortSignal): Promise<void> {
    if (this.dryRun) {
      throw reject("Cannot dry-run a transaction this large, because it must be uploaded as a file");
    }
    const { name } = this.#database;
    const { bytes } = await findContent(this.#client, name, { signal });
    if (bytes !== undefined) {
      this.#transaction = undefined;
      throw reject(
        `Cannot buffer more than ${TRANSACTION_STATEMENTS_MAX} statements or ${TRANSACTION_BYTES_MAX} bytes ` +
          `in one transaction, because ${name} has tables; the transaction was rolled back. Use walraft load for large scripts`,
      );
    }
    const { LargeTransaction } = await import("./large_transaction.ts");
    this.#large = new LargeTransaction(this.#transactionForeignKeys);
    for (const statement of transaction.splice(0)) await this.#large.add(statement);
  }

  /** Discards any buffered transaction. */
  [Symbol.dispose](): void {
    this.#large?.[Symbol.dispose]();
    this.#large = undefined;
    this.#transaction = undefined;
  }

  #rollback(text: string): StatementOutcome {
    if (/\bTO\b/i.test(text)) {
      throw reject("Cannot ROLLBACK TO a savepoint: a transaction is sent as a whole at COMMIT");
    }
    if (this.#transaction === undefined) throw reject("Cannot ROLLBACK: no transaction is open");
    const count = this.#large?.count ?? this.#transaction.length;
    this[Symbol.dispose]();
    return noted(`${countStatements(count)} discarded; nothing was sent.`);
  }

  async #commit(signal: AbortSignal): Promise<StatementOutcome[]> {
    const statements = this.#transaction;
    if (statements === undefined) throw reject("Cannot COMMIT: no transaction is open");
    if (this.#large !== undefined) return [await this.#upload(this.#large, signal)];
    this.#transaction = undefined;
    if (statements.length === 0) return [noted("Nothing to commit.")];
    return await this.#send(statements, this.#transactionForeignKeys, signal);
  }

  async #upload(large: LargeTransaction, signal: AbortSignal): Promise<StatementOutcome> {
    try {
      const ifUnchangedSince = await checkStillEmpty(this.#client, this.#database.name, { signal });
      const { index, warnings } = await large.commit(this.#database, { signal, ifUnchangedSince });
      return { ...noted(`${countStatements(large.count)} committed.`), index, warnings };
    } finally {
      this[Symbol.dispose]();
    }
  }

  async #send(
    statements: readonly SqlStatement[],
    foreignKeys: "on" | "off" | "unchecked",
    signal: AbortSignal,
  ): Promise<StatementOutcome[]> {
    const options = {
      signal,
      ...EXACT_ROWS,
      foreignKeys,
      dryRun: this.dryRun,
      timeoutMs: this.timeoutMs,
    } as const;
    const reported = this.#lastWrite.rewrite(statements);
    const batch = await this.#database.batch<SqlRowArray>(reported, options).catch(
      (error) => {
        throw nameStatement(error, statements);
      },
    );
    this.#lastWrite.note(statements, batch.results);
    const changes = batch.results.reduce((sum, result) => sum + result.changes, 0);
    const outcomes = batch.results.filter((result) => result.columns.length > 0).map((
      result,
    ): StatementOutcome => ({
      columns: result.columns.map(LastWrite.columnOf),
      rows: result.rows,
      index: undefined,
      nodeMs: undefined,
      note: undefined,
    }));
    for (const outcome of toOutcomes(batch)) outcomes.push(outcome);
    outcomes.push({
      ...noted(
        `${countStatements(statements.length)} ${this.dryRun ? "tried" : "committed"}, ${
          countRows(changes)
        }.`,
      ),
      index: batch.index,
      nodeMs: batch.timeMs,
      changes,
    });
    return outcomes;
  }

  async #runAlone({ text, keyword }: StatementText, signal: AbortSignal): Promise<StatementOutcome[]> {
    const [{ sql } = { sql: text }] = this.#lastWrite.rewrite([{ sql: text }]);
    const options = {
      ...EXACT_ROWS,
      ...this.view,
      dryRun: this.dryRun,
      timeoutMs: this.timeoutMs,
      signal,
    } as const;
    try {
      const response = await this.#database.run<SqlRowArray>(sql, [], options).catch((error) => {
        // A PRAGMA may set a value, so it may be a write. If the database does not exist yet, resend the
        // PRAGMA as a write, which creates the database.
        const isFirst = keyword === "PRAGMA" && isWalraftError(error, "database_not_found");
        if (isFirst) return this.#database.execute<SqlRowArray>(text, [], options);
        throw error;
      });
      this.#lastWrite.note([{ sql: text }], [response]);
      const { rows, changes, index, timeMs } = response;
      const columns = response.columns.map(LastWrite.columnOf);
      const note = columns.length > 0 ? undefined : `${countRows(changes)}.`;
      return [{ columns, rows, index, nodeMs: timeMs, note, changes }, ...toOutcomes(response)];
    } catch (error) {
      if (isWalraftError(error, "read_only")) this.#checkWritable();
      throw error;
    }
  }
}

/** Converts a dry run's changes to a result set. */
function toOutcomes({ wouldChange }: WriteFacts): StatementOutcome[] {
  if (wouldChange === undefined) return [];
  const rows = wouldChange.map(({ table, added, changed, removed }): SqlRowArray => [
    table,
    ...[added, changed, removed].map(BigInt),
  ]);
  const columns = ["table", "added", "changed", "removed"];
  return [{ columns, rows, index: undefined, nodeMs: undefined, note: undefined }];
}

function countStatements(count: number): string {
  return count === 1 ? "1 statement" : `${count} statements`;
}

function countRows(changes: number): string {
  return changes === 1 ? "1 row changed" : `${changes} rows changed`;
}

/** Adds the failing statement of a batch to the error message. */
function nameStatement(error: unknown, statements: readonly SqlStatement[]): unknown {
  if (!isWalraftError(error) || typeof error.details.statement_index !== "number") return error;
  const position = error.details.statement_index;
  const sql = statements[position]?.sql.slice(0, 200) ?? "";
  const { code, retry, mayHaveCommitted, status, details } = error;
  const message = `${error.message}, in statement ${
    position + 1
  } of the transaction, which was rolled back: ${sql}`;
  return new WalraftError({ code, message, retry, mayHaveCommitted, status, details, cause: error });
}
