import type { LogIndex } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { AS_ROWS, SETTINGS_DATABASE, toRows } from "../../../../core/base/settings.ts";
import type { Transaction, TransactionAccess } from "../../../../core/service/sql.ts";
import { TRANSIENT_TABLES } from "../../../../core/base/tables/transient_tables.ts";
import { NamedLocks, type NamedLocksDeps } from "./named_locks.ts";

/** The state that a connection believes it has frozen. */
export interface ReadLock {
  readonly connectionId: number;
  /** Set if the lock covers every database. It is an index of this cluster's Raft log. */
  readonly index?: LogIndex;
  /** The same for each of the fleet's other clusters that responded. */
  readonly clusters?: readonly (readonly [name: string, index: LogIndex])[] | undefined;
  /** Each index belongs to the Raft log of the database's own cluster. */
  readonly databases: readonly LockedDatabase[];
}

/** Without `tables`, the lock covers the whole database. */
export type LockedDatabase = readonly [name: string, index: LogIndex, tables?: readonly string[]];

/** The state of the cluster when a snapshot begins. */
export interface Present {
  /** An index that covers every acknowledged write. */
  readonly index: LogIndex;
  /** The account's locks on all nodes. */
  readonly locks: readonly ReadLock[];
  /** Lets the nodes discard the state at `index`. */
  readonly release: () => void;
}

const QUERY = { ...AS_ROWS, timeoutMs: LIMITS.requestMsDefault } as const;
const TABLE = TRANSIENT_TABLES.readLocks;
/** Each renewal sends the whole record, so a larger one omits its tables. */
const RECORD_LENGTH_MAX = 16 * 1024;

/**
 * Records the read locks of one node's connections, so that every node can check snapshots against them. Each record is
 * a named lock that no other connection requests. Its name is the account, followed by the `ReadLock`, both in JSON.
 */
export class ReadLocks {
  readonly #node: NamedLocksDeps["node"];
  readonly #records: NamedLocks;

  constructor(deps: Pick<NamedLocksDeps, "node" | "clock" | "random">) {
    this.#node = deps.node;
    // A connection that loses its record still has its snapshot, so it may continue.
    this.#records = new NamedLocks({ ...deps, table: TABLE, failsIfFull: true, onLost: () => {} });
  }

  /** @throws NodeError if the record could not be stored */
  async add(account: string, lock: ReadLock, signal: CancelSignal): Promise<void> {
    let record = JSON.stringify(lock);
    if (record.length > RECORD_LENGTH_MAX) {
      record = JSON.stringify({ ...lock, databases: lock.databases.map(([name, index]) => [name, index]) });
    }
    await this.#records.take(JSON.stringify(account) + record, lock.connectionId, -1, signal);
  }

  async remove(connectionId: number): Promise<void> {
    await this.#records.releaseAll(connectionId);
  }

  /**
   * Holds the present state of all databases, for at most the time limit of a transaction.
   * @param mayWrite whether the state will be read by a transaction that may write, and so runs on the leader
   */
  async holdPresent(account: string, mayWrite: boolean): Promise<Present> {
    const node = this.#node;
    const holders: Transaction[] = [];
    const release = (): void => holders.forEach((holder) => void holder.rollback());
    const hold = async (access: TransactionAccess): Promise<void> => {
      const holder = await node.beginTransaction(SETTINGS_DATABASE, {
        access,
        mayBeMissing: true,
        timeoutMs: QUERY.timeoutMs,
      });
      holders.push(holder);
      await holder.run({ sql: "SELECT 1", parameters: [] }, { ...QUERY, holdsPresent: true });
    };
    try {
      await hold("read");
      if (mayWrite && !node.runsHere("deferred")) await hold("deferred");
      return { ...await this.#read(account), release };
    } catch (error) {
      release();
      throw error;
    }
  }

  async #read(account: string): Promise<Omit<Present, "release">> {
    const { index, fields } = await this.#node.query({
      ...QUERY,
      database: SETTINGS_DATABASE,
      mayBeMissing: true,
      sql: "SELECT 1 FROM sqlite_schema WHERE name = ?",
      parameters: [TABLE],
      level: "linearizable",
    });
    const prefix = JSON.stringify(account);
    const names = toRows(fields.bytes).length === 0 ? [] : await this.#records.namesWith(prefix);
    return { index, locks: names.map((name) => JSON.parse(name.slice(prefix.length))) };
  }

  /** See `NamedLocks.stop`. */
  stop(): Promise<void> {
    return this.#records.stop();
  }
}
