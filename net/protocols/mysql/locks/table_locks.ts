import { AS_ROWS, toRows } from "../../../../core/base/settings.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { MysqlFailure } from "../failure.ts";
import type { LockedTable, LockType } from "../sql/locking.ts";
import { isSystemSchema } from "../sql/server_tables.ts";
import type { DatabaseLock } from "./database_lock.ts";

/** A locked database, and the session through which the client's statements reach it. */
interface Locked {
  readonly lock: DatabaseLock;
  readonly session: Session;
}

const FIRST_MISSING = `SELECT value FROM json_each(?1) WHERE lower(value) NOT IN
  (SELECT lower(name) FROM sqlite_schema WHERE type IN ('table', 'view')) LIMIT 1`;

/** The locks that one connection took with LOCK TABLES. Each lock covers a whole database. */
export class TableLocks {
  readonly #locked = new Map<string, Locked>();
  /** Whether LOCK TABLES is in effect. If the statement named only system tables, no lock is held. */
  isActive = false;

  get(database: string): Locked | undefined {
    return this.#locked.get(database);
  }

  /**
   * Locks the databases of all tables, or none of them.
   * @param current the client's current database
   * @param take locks one database
   */
  async lock(
    tables: readonly LockedTable[],
    current: string,
    take: (database: string, type: LockType) => Promise<Locked>,
  ): Promise<void> {
    const groups = Map.groupBy(tables, ({ database = current }) => database);
    try {
      // All connections lock in the same order, which prevents deadlocks.
      for (const database of [...groups.keys()].sort()) {
        if (isSystemSchema(database)) continue;
        const own = groups.get(database)!;
        const locked = await take(database, {
          isExclusive: own.some(({ isExclusive }) => isExclusive),
          isLocal: own.every(({ isLocal }) => isLocal),
        });
        this.#locked.set(database, locked);
        await requireTables(locked.lock, database, own);
      }
    } catch (error) {
      await this.release();
      throw error;
    }
    this.isActive = true;
  }

  /** Releases all locks and discards any uncommitted changes. */
  async release(): Promise<void> {
    const locked = [...this.#locked.values()];
    this.#locked.clear();
    this.isActive = false;
    await Promise.all(locked.map(({ lock }) => lock.release()));
  }
}

/** Checks that the tables exist. As the lock's first query, this check also pins a read lock's snapshot. */
async function requireTables(
  lock: DatabaseLock,
  database: string,
  tables: readonly LockedTable[],
): Promise<void> {
  const parameters = [JSON.stringify(tables.map(({ name }) => name))];
  const request = {
    ...AS_ROWS,
    database,
    sql: FIRST_MISSING,
    parameters,
    timeoutMs: LIMITS.requestMsDefault,
  };
  const [missing] = toRows<[string]>((await lock.query({ ...request, level: "linearizable" })).fields.bytes);
  if (missing !== undefined) {
    throw new MysqlFailure(1146, "42S02", `Table '${database}.${missing[0]}' doesn't exist`);
  }
}
