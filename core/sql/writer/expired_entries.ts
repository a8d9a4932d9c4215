import type { Clock } from "../../base/ports.ts";
import { hasExpired, removeExpired } from "../procedures/built_in/cache_expiry.ts";
import { SessionTables } from "../procedures/session_tables.ts";
import type { SqlSession } from "../sql_session.ts";
import type { WalMemory } from "./wal_memory.ts";

/** Above this fraction of the quota, a transaction searches the whole cache. */
const NEARLY_FULL = 0.9;

/** Removes expired cache entries when a client's write needs their space. */
export class ExpiredEntries {
  readonly #session: SqlSession;
  readonly #wal: WalMemory;
  readonly #tables: SessionTables;
  /** The cache's table has this time too, but a rollback undoes that. */
  #pauseEndMs = 0;

  constructor(session: SqlSession, wal: WalMemory, clock: Clock) {
    this.#session = session;
    this.#wal = wal;
    this.#tables = new SessionTables(session, clock);
  }

  exist(): boolean {
    return this.#tables.nowMs >= this.#pauseEndMs && this.#attempt(() => hasExpired(this.#tables));
  }

  /** Commits the removal, and returns whether the session can run another request. */
  remove(): boolean {
    const [session, wal] = [this.#session, this.#wal];
    [wal.onlyDeletes, wal.isWithinQuota] = [true, undefined];
    const isDone = this.#attempt(() => {
      session.internal("BEGIN IMMEDIATE");
      removeExpired(this.#tables, true);
      session.internal("COMMIT");
      return true;
    });
    if (!session.isDead && !session.connection.isAutocommit()) {
      session.guard(() => session.internal("ROLLBACK"));
    }
    return isDone && !wal.hasSpilledCommit;
  }

  /** Returns false if the removal failed, in which case the transaction must be rolled back. */
  removeInTransaction(): boolean {
    const { connection } = this.#session;
    return this.#attempt(() => {
      const changes = connection.clientChanges();
      const { pageCount, pageCountMax } = this.#wal;
      this.#pauseEndMs = removeExpired(this.#tables, pageCount > NEARLY_FULL * pageCountMax);
      connection.setChanges(changes);
      return true;
    });
  }

  /** A failure must not replace the result of the client's request. */
  #attempt(work: () => boolean): boolean {
    try {
      return !this.#session.isDead && this.#session.guard(work);
    } catch {
      return false;
    }
  }
}
