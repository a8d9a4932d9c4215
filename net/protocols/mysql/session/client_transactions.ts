import type { Databases } from "../../../../core/service/databases.ts";
import type { Sql } from "../../../../core/service/sql.ts";
import type { ClientMemory } from "../../../server/service/client_memory.ts";
import { Session } from "../../../server/service/session.ts";
import { MysqlFailure, unsupported } from "../failure.ts";
import { Status } from "../packets/protocol.ts";
import {
  BEGIN,
  BEGIN_READ_ONLY,
  type ClientStatement,
  COMMIT,
  FOREIGN_KEYS,
  NO_FOREIGN_KEYS,
  ROLLBACK,
} from "../sql/client_statement.ts";
import { isSystemSchema } from "../sql/server_tables.ts";
import { type Setting, Variables } from "../sql/settings.ts";

export interface ClientTransactionsDeps {
  readonly node: Databases & Sql;
  readonly connectionId: number;
  readonly createDatabases: boolean;
  readonly memory: ClientMemory;
}

/** The database for clients that do not specify one. */
const DATABASE_DEFAULT = "main";
const READ_ONLY = /\bREAD\s+ONLY\b/i;

/**
 * Tracks a client's current database and transaction. The session variables determine when a transaction
 * begins and ends.
 */
export class ClientTransactions {
  readonly variables = new Variables();
  /** Identifies this connection's writes in the activity list. */
  readonly activityId: string;
  readonly #deps: ClientTransactionsDeps;
  #database = DATABASE_DEFAULT;
  #session: Session;
  /** Set by SET SESSION TRANSACTION READ ONLY. */
  #isReadOnly = false;
  /** Set by SET TRANSACTION READ ONLY, which applies only to the next transaction. */
  #isNextReadOnly = false;
  #hasWritten = false;

  constructor(deps: ClientTransactionsDeps) {
    this.#deps = deps;
    this.activityId = `mysql-${deps.connectionId}`;
    this.#session = this.#open();
  }

  get database(): string {
    return this.#database;
  }

  /** The SQLite session for the current database. */
  get session(): Session {
    return this.#session;
  }

  /** The server status flags. Some drivers skip COMMIT and ROLLBACK unless the flags show an open transaction. */
  get status(): number {
    return (this.#isAutocommit ? Status.autocommit : 0) |
      (this.#session.hasTransaction ? Status.inTransaction : 0);
  }

  /** Whether each statement runs in its own transaction. */
  get commitsEachStatement(): boolean {
    return this.#isAutocommit && !this.#session.hasTransaction;
  }

  /** Whether the next statement must begin a transaction because autocommit is off. */
  get needsImplicitBegin(): boolean {
    return !this.#isAutocommit && !this.#session.hasTransaction;
  }

  /**
   * Returns a session for `database`. If it is not the current database, the session does not take part in
   * the client's transaction.
   */
  sessionFor(database: string | undefined): Session {
    return database === undefined || database === this.#database ? this.#session : this.#open(database);
  }

  /**
   * Selects a database for a non-admin client that did not specify one: `main` if it is visible, or else the
   * first visible database.
   */
  async useFirst(): Promise<void> {
    const databases = (await this.#deps.node.listDatabases("stale")).map(({ name }) => name);
    const [first = DATABASE_DEFAULT] = databases;
    if (!databases.includes(DATABASE_DEFAULT)) await this.use(first);
  }

  /**
   * Switches databases. If the open transaction has not written anything, it restarts in the new database. If
   * it has, the switch is rejected, because the writes would be lost.
   */
  async use(name: string): Promise<void> {
    if (name !== DATABASE_DEFAULT && !isSystemSchema(name)) await this.#deps.node.describeDatabase(name);
    if (name === this.#database) return;
    const { hasTransaction } = this.#session;
    if (hasTransaction && this.#hasWritten) {
      throw unsupported(`Switching from ${this.#database} with uncommitted changes (COMMIT first)`);
    }
    const begin = this.#session.onlyReads ? BEGIN_READ_ONLY : BEGIN;
    await this.#session.close();
    this.#database = name;
    this.#session = this.#open();
    if (hasTransaction) await this.#session.run(begin, []);
  }

  /** Runs BEGIN, COMMIT or ROLLBACK. Returns undefined for other statements. */
  run({ command, kind, text }: ClientStatement): Promise<void> | undefined {
    if (command === "START" || kind === "begin") return this.begin(READ_ONLY.test(text));
    if (kind === "commit" || kind === "rollback") return this.end(kind === "commit" ? COMMIT : ROLLBACK);
    return undefined;
  }

  /** Begins a transaction. As in MySQL, any open transaction is committed first. */
  async begin(isReadOnly = false): Promise<void> {
    // If the server already rolled back the previous transaction, end it with ROLLBACK, because COMMIT would
    // fail. The client has already received an error for that transaction.
    await this.end(this.#session.isAutocommit ? ROLLBACK : COMMIT);
    isReadOnly ||= this.#isReadOnly || this.#isNextReadOnly;
    this.#isNextReadOnly = false;
    this.#hasWritten = false;
    await this.#session.run(isReadOnly ? BEGIN_READ_ONLY : BEGIN, []);
  }

  async end(statement: typeof COMMIT): Promise<void> {
    if (this.#session.hasTransaction) await this.#session.run(statement, []);
    this.#withSettings(this.#session);
  }

  /** @throws MysqlFailure if the client made the session or transaction read-only */
  requireWritePermission(): void {
    if (this.#isReadOnly || this.#session.onlyReads) {
      throw new MysqlFailure(1792, "25006", "Cannot execute statement in a READ ONLY transaction");
    }
  }

  /** Records that the current transaction contains a write, so that a later USE cannot discard the transaction. */
  noteWrite(): void {
    this.#hasWritten = true;
  }

  async set({ name, value }: Setting): Promise<void> {
    switch (name) {
      case "names":
      case "character_set_client":
        if (/^'?(?:utf8(?:mb[34])?|ascii|binary|default)\b/i.test(value)) return;
        throw new MysqlFailure(1115, "42000", `Unknown character set: ${value}: use utf8mb4`);
      case "sql_mode":
        // Reject these modes, because they change how string literals are delimited.
        if (!/\b(?:ANSI|ANSI_QUOTES|NO_BACKSLASH_ESCAPES)\b/i.test(value)) break;
        throw new MysqlFailure(1231, "42000", `Variable 'sql_mode' can't be set to the value of '${value}'`);
      case "transaction":
        this.#isNextReadOnly = READ_ONLY.test(value);
        return;
      case "transactions":
        // The only other option is the isolation level, which is fixed on this server.
        if (/READ\s+(?:ONLY|WRITE)/.test(value)) this.#isReadOnly = READ_ONLY.test(value);
        return;
      case "transaction_read_only":
      case "tx_read_only":
        this.#isReadOnly = !/^(?:0|off|false|default)$/i.test(value);
        break;
      case "password":
        throw unsupported("SET PASSWORD");
    }
    this.variables.set(name, value);
    this.#withSettings(this.#session);
    if (name === "autocommit" && this.#isAutocommit) await this.end(COMMIT);
  }

  get #isAutocommit(): boolean {
    return this.variables.get("autocommit") === 1;
  }

  #open(database = this.#database): Session {
    const { node, createDatabases, memory } = this.#deps;
    const options = {
      format: "mysql",
      responses: memory.responses,
      calls: memory.calls,
      mayBeMissing: isSystemSchema(database) || (createDatabases && database === DATABASE_DEFAULT),
      activityId: this.activityId,
    };
    return this.#withSettings(new Session(node, database, options));
  }

  /**
   * Applies `foreign_key_checks`, the only setting that SQLite keeps per connection. SQLite ignores the
   * change inside a transaction.
   */
  #withSettings(session: Session): Session {
    void session.run(this.variables.get("foreign_key_checks") === 0 ? NO_FOREIGN_KEYS : FOREIGN_KEYS, []);
    return session;
  }
}
