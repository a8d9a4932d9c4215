import { NodeError } from "../../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { MaybePromise } from "../../../../core/base/async/maybe_promise.ts";
import type { Clock } from "../../../../core/base/ports.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { readsTables } from "../../../server/sessions/unchecked_transaction.ts";
import { MysqlFailure } from "../failure.ts";
import { ROLLBACK } from "../sql/client_statement.ts";
import { isSystemSchema } from "../sql/server_tables.ts";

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
  /** When the time limit of each database's snapshot last started. This includes the current database. */
  readonly #sinceMs = new Map<string, Milliseconds>();
  /** The databases whose tables the transaction has read. A database is `expired` once that snapshot is gone. */
  readonly #reads = new Map<string, "valid" | "expired">();
  #hasSpooled = false;
  readonly #node: Databases;
  readonly #clock: Clock;

  constructor(node: Databases, clock: Clock) {
    this.#node = node;
    this.#clock = clock;
  }

  noteBegin(database: string): void {
    this.#sinceMs.set(database, this.#clock.nowMs());
  }

  noteSpooledPart(database: string): void {
    this.#hasSpooled = true;
    this.#sinceMs.set(database, this.#clock.nowMs());
  }

  /**
   * Records a query. A spooled result can outlast the snapshots of other databases, so after one, a query fails
   * rather than read tables from a second snapshot.
   */
  admitRead(database: string, sql: string): void {
    const state = this.#reads.get(database);
    if (state === "valid" || !readsTables(sql) || isSystemSchema(database)) return;
    if (state === undefined) this.#reads.set(database, "valid");
    else if (this.#hasSpooled) throw snapshotExpired(database);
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
  async closeIfOld(database: string): Promise<void> {
    const ageMs = this.#clock.nowMs() - (this.#sinceMs.get(database) ?? Infinity);
    if (ageMs < LIMITS.transactionAloneMsMax || !this.#sessions.has(database)) return;
    if (this.#reads.has(database)) this.#reads.set(database, "expired");
    await this.#closeEarly(database);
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
    this.#sinceMs.clear();
    this.#reads.clear();
    this.#hasSpooled = false;
    for (const session of sessions) await session.close();
  }
}

function snapshotExpired(database: string): NodeError {
  const limit = { name: "transactionAloneMsMax", value: LIMITS.transactionAloneMsMax };
  return new NodeError(
    "view_expired",
    `Cannot read ${database} again: the transaction's snapshot of it expired after ${limit.value} ms; ` +
      "begin a new transaction",
    { limit },
  );
}
