import { NodeError } from "../../../../core/base/errors.ts";
import type { CancelSignal, Clock } from "../../../../core/base/ports.ts";
import type { Databases } from "../../../../core/service/databases.ts";
import type { Principal } from "../../../common/principal.ts";
import type { FleetAccess } from "../../../server/access/fleet_access.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { transactionLost } from "../../../server/sessions/session_transaction.ts";
import { BEGIN_READ_ONLY, type ClientStatement } from "../sql/client_statement.ts";
import { isSystemSchema } from "../sql/server_tables.ts";
import type { Warning } from "../values/assignment.ts";
import { ConsistentSnapshot, type MayRead, type SnapshotNode } from "./consistent_snapshot.ts";
import { OtherReads } from "./other_reads.ts";
import type { ReadLock, ReadLocks } from "../locks/read_locks.ts";
import { mayReadTables } from "./read_tables.ts";

export interface SessionSnapshotsDeps {
  readonly node: Databases & SnapshotNode;
  readonly fleet?: FleetAccess | undefined;
  readonly clock: Clock;
  readonly connectionId: number;
  readonly principal: Principal;
  readonly readLocks: ReadLocks;
}

/** What a query reads from its database. A query that reads rows stands for itself. */
export type Reading = ClientStatement | "schema" | "nothing";

const WRITERS_CONTINUE: Warning = {
  code: 1235,
  message: "A read lock blocks no writer; only this connection reads the state from when the lock was taken",
};
const NO_SNAPSHOT: Warning = {
  code: 138,
  message: "WITH CONSISTENT SNAPSHOT was ignored; use the isolation level REPEATABLE READ or SERIALIZABLE",
};

/** One connection's read locks, and its snapshots that span databases. See "Consistent dumps" in README.md. */
export class SessionSnapshots {
  /** The read-only transactions that hold the views of the global read lock. */
  readonly lockedReads: OtherReads;
  readonly #deps: SessionSnapshotsDeps;
  readonly #account: string;
  readonly #warnings: Warning[];
  readonly #openSession: (database: string) => Session;
  /** The snapshot of FLUSH TABLES WITH READ LOCK. */
  #ofLock: ConsistentSnapshot | undefined;
  /** Whether that lock is recorded for every database. */
  #coversAll = false;
  /** After a failed start, queries fail too, because some dump tools ignore the first error. */
  #ofTransaction: ConsistentSnapshot | "failed" | undefined;

  /** @param warnings collects the warnings for the current statement */
  constructor(deps: SessionSnapshotsDeps, warnings: Warning[], openSession: (database: string) => Session) {
    this.#deps = deps;
    this.#warnings = warnings;
    this.#account = deps.principal.id ?? "";
    this.#openSession = openSession;
    this.lockedReads = new OtherReads(deps.node, deps.clock);
  }

  get hasGlobalLock(): boolean {
    return this.#ofLock !== undefined;
  }

  /** Whether queries must call `enter`. */
  get isActive(): boolean {
    return this.hasGlobalLock || this.#ofTransaction !== undefined;
  }

  /**
   * Runs FLUSH TABLES WITH READ LOCK.
   * @param named the only databases to record, if the statement names tables
   */
  async lockAll(current: string, named: ReadLock["databases"], signal: CancelSignal): Promise<void> {
    if (this.#coversAll) return await this.lockSome([], signal);
    const present = await this.#deps.readLocks.holdPresent(this.#account, true);
    const snapshot = new ConsistentSnapshot(this.#deps, { ...present, locks: [] });
    try {
      await this.#lockedSession(current).then((session) => snapshot.openFirst(current, session, signal))
        .catch(ignoreUnusable);
      if (named.length > 0) await this.lockSome(named, signal);
      else await this.#record({ ...snapshot.state, clusters: await this.#deps.fleet?.logIndexes() }, signal);
    } catch (error) {
      snapshot.release();
      await this.lockedReads.close();
      throw error;
    }
    this.#ofLock = snapshot;
    this.#coversAll = named.length === 0;
  }

  /** Reports that LOCK TABLES took snapshots, and records the given ones. */
  async lockSome(databases: ReadLock["databases"], signal: CancelSignal): Promise<void> {
    if (databases.length > 0) await this.#record({ databases }, signal);
    else this.#warnings.push(WRITERS_CONTINUE);
  }

  async #record(state: Omit<ReadLock, "connectionId">, signal: CancelSignal): Promise<void> {
    const { readLocks, connectionId } = this.#deps;
    this.#warnings.push(WRITERS_CONTINUE);
    try {
      await readLocks.add(this.#account, { connectionId, ...state }, signal);
    } catch (error) {
      // A dump on one connection needs no record, and is especially important when the disk is full.
      if (!(error instanceof NodeError)) throw error;
      const message = "The read lock was not recorded, so a dump on several connections may be inconsistent";
      this.#warnings.push({ code: 1105, message: `${message}: ${error.message}` });
    }
  }

  /** As in MySQL, BEGIN and LOCK TABLES end a FLUSH that named tables. */
  get hasTableFlush(): boolean {
    return this.hasGlobalLock && !this.#coversAll;
  }

  /** Releases the global lock or the record of LOCK TABLES. An open transaction keeps its snapshot. */
  async unlock(): Promise<void> {
    if (this.#ofLock !== this.#ofTransaction) this.#ofLock?.release();
    this.#ofLock = undefined;
    this.#coversAll = false;
    await Promise.all([this.lockedReads.close(), this.#deps.readLocks.remove(this.#deps.connectionId)]);
  }

  /** A transaction under the global lock shares the lock's snapshot. */
  noteBegin(): void {
    this.noteEnd();
    this.#ofTransaction = this.#ofLock;
  }

  noteEnd(): void {
    const snapshot = this.#ofTransaction;
    if (snapshot !== "failed" && snapshot !== this.#ofLock) snapshot?.release();
    this.#ofTransaction = undefined;
  }

  /** Applies WITH CONSISTENT SNAPSHOT to the transaction that `session` has just begun. */
  async pin(database: string, session: Session, signal: CancelSignal): Promise<void> {
    if (this.hasGlobalLock) {
      return await this.enter(database, session, "schema", signal).catch(ignoreUnusable);
    }
    if (session.isolation === "read_committed") return void this.#warnings.push(NO_SNAPSHOT);
    const { readLocks } = this.#deps;
    this.#ofTransaction = "failed";
    const mayWrite = session.isolation === "serializable" && !session.onlyReads;
    this.#ofTransaction = new ConsistentSnapshot(
      this.#deps,
      await readLocks.holdPresent(this.#account, mayWrite),
    );
    await this.#ofTransaction.openFirst(database, session, signal).catch(ignoreUnusable);
  }

  /**
   * Opens the views that a query needs.
   * @param session the session of the client's transaction, if one has begun
   */
  async enter(
    database: string,
    session: Session | undefined,
    reading: Reading,
    signal: CancelSignal,
  ): Promise<void> {
    await this.lockedReads.closeIfOld(database);
    if (reading === "nothing" || isSystemSchema(database)) return;
    const ofTransaction = this.#ofTransaction;
    if (ofTransaction === "failed") throw transactionLost();
    const mayRead = reading === "schema" ? undefined : this.#mayRead(database, reading, signal);
    // The lock's own view keeps the state readable after the snapshot's hold has expired.
    const ofLock = await this.#ofLock?.open(database, await this.#lockedSession(database), mayRead, signal);
    const warning = session === undefined
      ? ofLock
      : await ofTransaction?.open(database, session, mayRead, signal);
    if (warning !== undefined) this.#warnings.push(warning);
  }

  /** Uses its own transaction, because the client's would have to repeat these queries before it can write. */
  #mayRead(database: string, query: ClientStatement, signal: CancelSignal): MayRead {
    return async (tables, index) => {
      const session = this.#openSession(database);
      try {
        await session.run(BEGIN_READ_ONLY, []);
        const isSameState = await session.pinSnapshot(index, signal) === index;
        return !isSameState || await mayReadTables(session, query, tables, signal);
      } finally {
        await session.close();
      }
    };
  }

  async #lockedSession(database: string): Promise<Session> {
    const kept = this.lockedReads.get(database);
    if (kept !== undefined) return kept;
    const session = this.#openSession(database);
    await session.run(BEGIN_READ_ONLY, []);
    this.lockedReads.noteBegin(database);
    await this.lockedReads.keep(database, session);
    return session;
  }
}

/** A client that selected no database may be unable to use the default one. A query that needs it fails later. */
function ignoreUnusable(error: unknown): void {
  const isUnusable = error instanceof NodeError &&
    (error.code === "database_not_found" || error.code === "forbidden" ||
      error.details.cluster !== undefined);
  if (!isUnusable) throw error;
}
