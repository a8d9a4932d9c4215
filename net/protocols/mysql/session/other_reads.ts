import type { Milliseconds } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Session } from "../../../server/service/session.ts";
import { MysqlFailure } from "../failure.ts";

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

  get(database: string): Session | undefined {
    return this.#sessions.get(database);
  }

  /** @param session a session whose transaction does not hold the write lock */
  async keep(database: string, session: Session): Promise<void> {
    this.#sessions.set(database, session);
    if (this.#sessions.size > SNAPSHOTS_MAX) await this.#closeEarly(this.#sessions.keys().next().value!);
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

  /** @throws MysqlFailure if a write to the database could not be checked against the transaction's reads */
  requireSnapshot(database: string): void {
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
    for (const session of sessions) await session.close();
  }
}
