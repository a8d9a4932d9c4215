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

/** The database of clients that name none. */
const DATABASE_DEFAULT = "main";
const READ_ONLY = /\bREAD\s+ONLY\b/i;

/** The database that a client has chosen, and its transactions there, which begin and end as its variables say. */
export class ClientTransactions {
  readonly variables = new Variables();
  /** Shows its writes in lists of what runs. */
  readonly activityId: string;
  readonly #deps: ClientTransactionsDeps;
  #database = DATABASE_DEFAULT;
  #session: Session;
  /** After SET SESSION TRANSACTION READ ONLY. */
  #isReadOnly = false;
  /** After SET TRANSACTION READ ONLY, which is for the next transaction alone. */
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

  /** SQLite's connection to that database. */
  get session(): Session {
    return this.#session;
  }

  /** Drivers that see no open transaction send neither COMMIT nor ROLLBACK. */
  get status(): number {
    return (this.#isAutocommit ? Status.autocommit : 0) |
      (this.#session.hasTransaction ? Status.inTransaction : 0);
  }

  /** Each statement is a transaction of its own. */
  get isEachAlone(): boolean {
    return this.#isAutocommit && !this.#session.hasTransaction;
  }

  /** The client has switched autocommit off: its next statement begins a transaction. */
  get mustBegin(): boolean {
    return !this.#isAutocommit && !this.#session.hasTransaction;
  }

  /** A connection to another database is outside of the client's transaction. */
  sessionFor(database: string | undefined): Session {
    return database === undefined || database === this.#database ? this.#session : this.#open(database);
  }

  /** Chooses a database for a client that has named none and may not use all: `main`, or the first that it sees. */
  async useFirst(): Promise<void> {
    const databases = (await this.#deps.node.listDatabases("stale")).map(({ name }) => name);
    const [first = DATABASE_DEFAULT] = databases;
    if (!databases.includes(DATABASE_DEFAULT)) await this.use(first);
  }

  /** Chooses another database. A transaction that has only read goes on there; what one has written would be lost. */
  async use(name: string): Promise<void> {
    if (name !== DATABASE_DEFAULT && !isSystemSchema(name)) await this.#deps.node.describeDatabase(name);
    if (name === this.#database) return;
    const { hasTransaction } = this.#session;
    if (hasTransaction && this.#hasWritten) {
      throw unsupported(`To leave ${this.#database} in a transaction that has changed it (COMMIT it first)`);
    }
    const begin = this.#session.onlyReads ? BEGIN_READ_ONLY : BEGIN;
    await this.#session.close();
    this.#database = name;
    this.#session = this.#open();
    if (hasTransaction) await this.#session.run(begin, []);
  }

  /** Runs BEGIN, COMMIT and ROLLBACK. @returns undefined for other statements */
  run({ command, kind, text }: ClientStatement): Promise<void> | undefined {
    if (command === "START" || kind === "begin") return this.begin(READ_ONLY.test(text));
    if (kind === "commit" || kind === "rollback") return this.end(kind === "commit" ? COMMIT : ROLLBACK);
    return undefined;
  }

  /** Begins a transaction. One that is open is committed first, as MySQL does. */
  async begin(isReadOnly = false): Promise<void> {
    // What the server has rolled back cannot be committed any more, and its client has heard so.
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

  /** @throws MysqlFailure where the client has asked for it */
  requireWritePermission(): void {
    if (this.#isReadOnly || this.#session.onlyReads) {
      throw new MysqlFailure(1792, "25006", "Cannot execute statement in a READ ONLY transaction");
    }
  }

  /** The transaction under way writes now: USE must not leave it behind. */
  noteWrite(): void {
    this.#hasWritten = true;
  }

  async set({ name, value }: Setting): Promise<void> {
    switch (name) {
      case "names":
      case "character_set_client":
        if (/^'?(?:utf8(?:mb[34])?|ascii|binary|default)\b/i.test(value)) return;
        throw new MysqlFailure(1115, "42000", `Unknown character set: ${value}: say utf8mb4`);
      case "sql_mode":
        // These modes change where strings begin and end.
        if (!/\b(?:ANSI|ANSI_QUOTES|NO_BACKSLASH_ESCAPES)\b/i.test(value)) break;
        throw new MysqlFailure(1231, "42000", `Variable 'sql_mode' can't be set to the value of '${value}'`);
      case "transaction":
        this.#isNextReadOnly = READ_ONLY.test(value);
        return;
      case "transactions":
        // What else can be set is how transactions are isolated, which is the same for all here.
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

  /** Tells SQLite the one setting that it keeps with the connection. In a transaction it takes no notice. */
  #withSettings(session: Session): Session {
    void session.run(this.variables.get("foreign_key_checks") === 0 ? NO_FOREIGN_KEYS : FOREIGN_KEYS, []);
    return session;
  }
}
