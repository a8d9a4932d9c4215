import { type EngineStatement, SqliteError } from "../engine.ts";
import { rejectTemporaryName, type StatementFacts } from "../policy/statement_policy.ts";
import { rejected } from "../sql_errors.ts";
import { finishing, type SqlSession } from "../sql_session.ts";
import type { TemporarySpace } from "../temporary_file.ts";
import type { ForeignKeys } from "./foreign_keys.ts";

/** The reason for rejecting a temporary object that would disappear as soon as it was created. */
export const NEEDS_SCOPE = "a temporary object lasts only until its transaction ends; " +
  "create and use it in one batch, script or procedure call, or between BEGIN and COMMIT";

/** Selects a DROP statement for each temporary object. A virtual table precedes the tables that store its data. */
const SELECT_TEMPORARY_DROPS =
  `SELECT format('DROP %s IF EXISTS temp."%w"', type, name) FROM sqlite_temp_schema
  WHERE name NOT GLOB 'sqlite_*' ORDER BY rootpage > 0, rowid DESC`;

const UTF8 = new TextDecoder();
const firstText = (row: EngineStatement): string => UTF8.decode(row.columnText(0));

/**
 * Limits temporary objects to one transaction or call. SQLite would keep them for the life of the writer's
 * connection, which all clients of a database share.
 */
export class TemporarySchema {
  readonly #session: SqlSession;
  readonly #foreignKeys: ForeignKeys;
  readonly #space: TemporarySpace;
  readonly #cacheKib: number;

  constructor(session: SqlSession, foreignKeys: ForeignKeys, space: TemporarySpace, cacheKib: number) {
    this.#session = session;
    this.#foreignKeys = foreignKeys;
    this.#space = space;
    this.#cacheKib = cacheKib;
  }

  get isInUse(): boolean {
    return this.#session.policy.usesTemporary;
  }

  beforeStatement({ createsTemporary }: StatementFacts): void {
    if (createsTemporary) this.#session.internal(`PRAGMA temp.cache_size = -${this.#cacheKib}`);
  }

  /** Checks the new name of a renamed table, which the authorizer does not receive. */
  afterStatement({ altersTable }: StatementFacts): void {
    if (!altersTable || !this.isInUse) return;
    for (const name of this.#session.examine("SELECT name FROM sqlite_temp_schema", [], firstText)) {
      const rejection = rejectTemporaryName(name);
      if (rejection !== undefined) throw rejected(rejection);
    }
  }

  /** Runs a procedure or migration, and drops the objects that it created. On failure, the caller rolls back. */
  scoped<T>(work: () => T): T {
    const session = this.#session;
    const before = this.#drops();
    const result = work();
    const drops = this.#drops().filter((sql) => !before.includes(sql));
    if (drops.length === 0) return result;
    this.#foreignKeys.without(() => drops.forEach((sql) => session.examine(sql, [], () => undefined)));
    session.forgetStatements();
    return result;
  }

  #drops(): string[] {
    return this.isInUse ? this.#session.examine(SELECT_TEMPORARY_DROPS, [], firstText) : [];
  }

  /**
   * Commits the transaction. SQLite flushes the temporary page cache after it has committed the WAL. That flush
   * must not fail, or the session would keep changes that are never replicated.
   */
  commit(): void {
    this.#space.isLimited = !this.isInUse;
    finishing(() => this.#session.internal("COMMIT"), () => this.#space.isLimited = true);
  }

  /** Deletes all temporary objects and their file, unless a transaction is still open. */
  readonly discard = (): void => {
    const session = this.#session;
    if (!this.isInUse || session.isDead || !session.connection.isAutocommit()) return;
    session.forgetStatements();
    try {
      // Changing this setting closes the temporary database, which is faster than dropping its tables.
      session.internal("PRAGMA temp_store = MEMORY");
      session.internal("PRAGMA temp_store = FILE");
    } catch (error) {
      // End the session, so that the next client cannot see the objects.
      throw error instanceof SqliteError
        ? new Error(`Cannot drop temporary objects: ${error.message}`)
        : error;
    }
    session.policy.usesTemporary = false;
  };
}

/**
 * Rejects the redefinition of a table if a temporary object hides the table or its draft. A temporary trigger
 * also prevents it, because copying the table would drop the trigger.
 */
export function requireNoTemporaryObject(session: SqlSession, table: string): void {
  if (!session.policy.usesTemporary) return;
  const [object] = session.examine(
    "SELECT type || ' ' || name FROM sqlite_temp_schema WHERE rtrim(tbl_name, '~') = rtrim(?, '~') COLLATE NOCASE",
    [table],
    firstText,
  );
  if (object === undefined) return;
  throw rejected(`${table} cannot be redefined while the temporary ${object} exists; drop that object first`);
}
