import { isCall } from "../../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import { AS_ROWS } from "../../../../core/base/settings.ts";
import type {
  CancelOutcome,
  QueryRequest,
  QueryResponse,
  Sql,
  Transaction,
  TransactionOptions,
  TransactionRunOptions,
  WriteRequest,
  WriteResponse,
} from "../../../../core/service/sql.ts";
import { NESTED_PROPERTIES } from "../../../../core/service/transaction_wrapper.ts";
import type { ClientState, EncodedFields, Statement } from "../../../../core/sql/values.ts";
import { keywordOf } from "../../../../core/sql_text/statements.ts";
import type { SessionNode } from "../../../server/sessions/session.ts";

const INTERNAL = { ...AS_ROWS, timeoutMs: LIMITS.requestMsDefault, needsWriter: true } as const;
/** Rolling back to this savepoint undoes the client's changes without releasing the write lock. */
const SAVEPOINT: Statement = { sql: "SAVEPOINT _walraft_lock_tables", parameters: [] };
const UNDO: Statement = { sql: "ROLLBACK TO _walraft_lock_tables", parameters: [] };
const SQLITE_ABORT_ROLLBACK = 516;

/**
 * The lock that LOCK TABLES holds on one database. It is a snapshot if all tables are locked for reading, and
 * the write lock otherwise. A session sends its requests to this object instead of the node. The session's
 * statements and transactions then all run in one underlying transaction, which keeps the write lock across
 * commits.
 */
export class DatabaseLock implements SessionNode {
  readonly #node: Sql;
  readonly #database: string;
  readonly isExclusive: boolean;
  readonly #held: Transaction;
  /** Whether a statement ran since the last commit. */
  #isUsed = true;

  constructor(node: Sql, database: string, options: TransactionOptions, held: Transaction) {
    this.#node = node;
    this.#database = database;
    this.isExclusive = options.access === "write";
    this.#held = held;
  }

  /** @param options the access mode is `write` for the write lock and `read` for a snapshot */
  static async take(node: Sql, database: string, options: TransactionOptions): Promise<DatabaseLock> {
    const held = await node.beginTransaction(database, { ...options, keepsLock: true });
    const lock = new DatabaseLock(node, database, options, held);
    try {
      await lock.#commit();
    } catch (error) {
      await lock.release();
      throw error;
    }
    return lock;
  }

  /** Releases the lock and discards any uncommitted changes. */
  async release(): Promise<void> {
    await this.#held.rollback();
  }

  async query(request: QueryRequest): Promise<QueryResponse> {
    const { sql, parameters, format, rowShape, timeoutMs, signal, isDescribed, spooling } = request;
    // These statements may turn out to write. The node then rejects them, and the session calls `write`.
    if (this.isExclusive && (isCall(sql) || keywordOf(sql) === "PRAGMA")) {
      return await this.#node.query(request);
    }
    const options = { format, rowShape, timeoutMs, signal, isDescribed, spooling, needsWriter: false };
    const fields = await this.#run({ sql, options: request.options, parameters }, options);
    return { fields, index: 0, ageMs: 0 };
  }

  async write({ statements, format, rowShape, timeoutMs, client }: WriteRequest): Promise<WriteResponse> {
    const transaction = await this.beginTransaction(this.#database, { access: "write", timeoutMs, client });
    try {
      const fields = await transaction.run(statements[0]!, {
        format,
        rowShape,
        timeoutMs,
        needsWriter: true,
      });
      return { fields, ...await transaction.commit(timeoutMs), replayed: false };
    } finally {
      await transaction.rollback();
    }
  }

  async beginTransaction(_database: string, { access, client }: TransactionOptions): Promise<Transaction> {
    // The client's settings take effect only when a SQLite transaction starts, so commit the transaction that
    // earlier queries opened.
    if (this.#isUsed) await this.#commit();
    const isHeld = (): boolean => this.#held.isOpen;
    let [isOver, hasSavepoint] = [false, false];
    return {
      ...NESTED_PROPERTIES,
      isReadOnly: access === "read" || !this.isExclusive,
      get isOpen(): boolean {
        return !isOver && isHeld();
      },
      run: async (statement, options) => {
        if (options.needsWriter === true && !hasSavepoint) {
          await this.#run(SAVEPOINT, INTERNAL, client);
          hasSavepoint = true;
        }
        return await this.#run(statement, options, client);
      },
      commit: async (timeoutMs) => {
        const committed = await this.#commit(timeoutMs);
        isOver = true;
        return committed;
      },
      rollback: async () => {
        const hasChanges = hasSavepoint && !isOver && this.#held.isOpen;
        isOver = true;
        // If the changes cannot be undone separately, releasing the lock discards them.
        if (hasChanges) {
          await this.#run(UNDO, INTERNAL).then(() => this.#commit()).catch(() => this.release());
        }
      },
    };
  }

  cancel(database: string, id: string): Promise<CancelOutcome> {
    return this.#node.cancel(database, id);
  }

  async #run(
    statement: Statement,
    options: TransactionRunOptions,
    client?: ClientState,
  ): Promise<EncodedFields> {
    this.#requireHeld();
    this.#isUsed = true;
    return await this.#held.run(statement, { ...options, client });
  }

  async #commit(timeoutMs: Milliseconds = LIMITS.requestMsDefault): Promise<{ index: LogIndex }> {
    this.#requireHeld();
    if (!this.isExclusive || !this.#isUsed) return { index: 0 };
    const committed = await this.#held.commit(timeoutMs);
    this.#isUsed = false;
    return committed;
  }

  #requireHeld(): void {
    if (this.#held.isOpen) return;
    throw new NodeError(
      "sql_error",
      `The table locks on ${this.#database} were lost after a timeout, a canceled statement or a leader change, ` +
        "and uncommitted changes were rolled back; run UNLOCK TABLES or LOCK TABLES to continue",
      { sqlite_code: SQLITE_ABORT_ROLLBACK },
    );
  }
}
