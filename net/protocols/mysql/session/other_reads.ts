import { NodeError } from "../../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { MysqlFailure } from "../failure.ts";
import { ROLLBACK } from "../sql/client_statement.ts";

/** Each snapshot holds an open view, and one `mysqldump` transaction can visit every database. */
const SNAPSHOTS_MAX = 16;

/**
 * The parts of a client's transaction that read databases other than the current one. They stay open until the
 * transaction ends, so that a later write to such a database is checked against the earlier reads.
 */
export class OtherReads {
  readonly #sessions = new Map<string, Session>();
  /** The databases whose snapshots were closed early. */
  readonly #closed = new Set<string>();
  /** The databases that were read under a write lock that is now released, each with its last change at that time. */
  readonly #unlocked = new Map<string, LogIndex>();
  readonly #node: Databases;

  constructor(node: Databases) {
    this.#node = node;
  }

  get(database: string): Session | undefined {
    return this.#sessions.get(database);
  }

  /** @param session a session whose transaction does not hold the write lock */
  async keep(database: string, session: Session): Promise<void> {
    this.#sessions.set(database, session);
    if (this.#sessions.size > SNAPSHOTS_MAX) await this.#closeEarly(this.#sessions.keys().next().value!);
  }

  /** Ends a transaction that holds the write lock but has only read, so that it no longer blocks writers. */
  async unlock(database: string, session: Session): Promise<void> {
    if (session.isolation === "serializable" && !this.#unlocked.has(database)) {
      const index = await this.#lastChangeOf(database);
      if (session.transaction.blocksWriters) this.#unlocked.set(database, index);
      else this.#closed.add(database);
    }
    await session.run(ROLLBACK, []);
  }

  async #lastChangeOf(database: string): Promise<LogIndex> {
    return (await this.#node.describeDatabase(database)).index;
  }

  /** Closes a snapshot that may have expired, so that a long dump can return to its database. */
  async closeIfOld(database: string, transactionMs: Milliseconds): Promise<void> {
    if (transactionMs >= LIMITS.transactionAloneMsMax && this.#sessions.has(database)) {
      await this.#closeEarly(database);
    }
  }

  async #closeEarly(database: string): Promise<void> {
    this.#closed.add(database);
    await this.take(database)!.close();
  }

  take(database: string): Session | undefined {
    const session = this.#sessions.get(database);
    this.#sessions.delete(database);
    return session;
  }

  /**
   * Checks before a write that the transaction's earlier reads of the database are still protected.
   * @param lock takes the database's write lock
   * @param rollBack ends the client's transaction after a conflict
   */
  requireValidReads(
    database: string,
    lock: () => Promise<void>,
    rollBack: () => Promise<void>,
  ): MaybePromise<void> {
    this.#requireSnapshot(database);
    const index = this.#unlocked.get(database);
    if (index === undefined) return;
    return lock().then(async () => {
      if (await this.#lastChangeOf(database) === index) return void this.#unlocked.delete(database);
      await rollBack();
      throw new NodeError(
        "transaction_conflict",
        `Another write changed ${database} after this transaction read it; retry the transaction`,
      );
    });
  }

  #requireSnapshot(database: string): void {
    if (!this.#closed.has(database)) return;
    throw new MysqlFailure(
      1235,
      "42000",
      `Cannot change ${database}: the transaction lost its snapshot of that database after ` +
        `${LIMITS.transactionAloneMsMax} ms or ${SNAPSHOTS_MAX} other databases; begin a new transaction`,
    );
  }

  async close(): Promise<void> {
    const sessions = [...this.#sessions.values()];
    this.#sessions.clear();
    this.#closed.clear();
    this.#unlocked.clear();
    for (const session of sessions) await session.close();
  }
}
