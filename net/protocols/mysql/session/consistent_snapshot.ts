import { NodeError } from "../../../../core/base/errors.ts";
import type { LogIndex } from "../../../../core/base/ids.ts";
import { LIMITS } from "../../../../core/base/limits.ts";
import type { CancelSignal } from "../../../../core/base/ports.ts";
import { SETTINGS_DATABASE } from "../../../../core/base/settings.ts";
import type { NodeService } from "../../../../core/service/node_service.ts";
import type { FleetAccess } from "../../../server/access/fleet_access.ts";
import type { Session } from "../../../server/sessions/session.ts";
import { MysqlFailure } from "../failure.ts";
import type { Warning } from "../values/assignment.ts";
import type { Present, ReadLock } from "../locks/read_locks.ts";

export type SnapshotNode = Pick<NodeService, "hasFleetStore" | "changeIndex" | "locate">;

interface SnapshotDeps {
  readonly node: SnapshotNode;
  readonly fleet?: Pick<FleetAccess, "clusterOf"> | undefined;
}

/** One database's part of a snapshot. */
interface Part {
  /** Whether another cluster has the database, so that this cluster's log indexes do not apply to it. */
  readonly isAway: boolean;
  /** The index at which to open the database's views. */
  index: LogIndex;
  /** Whether the state may be from after the snapshot began. */
  isLate: boolean;
  hasRead: boolean;
}

/** Tests whether a query may read any of the tables, in the state at a log index. */
export type MayRead = (tables: readonly string[], index: LogIndex) => Promise<boolean>;

const LATEST: LogIndex = Number.MAX_SAFE_INTEGER;

/** The state of all databases at one log index. It starts each session's snapshot on demand. */
export class ConsistentSnapshot {
  readonly release: () => void;
  readonly #deps: SnapshotDeps;
  /** The read locks whose state the client expects to see. */
  readonly #locks: readonly ReadLock[];
  readonly #parts = new Map<string, Part>();
  #index: LogIndex;

  constructor(deps: SnapshotDeps, { index, locks, release }: Present) {
    this.#deps = deps;
    this.#index = index;
    this.#locks = locks;
    this.release = release;
  }

  /** This snapshot's state, as a lock on all databases. */
  get state(): Omit<ReadLock, "connectionId"> {
    return { index: this.#index, databases: [...this.#parts].map(([name, { index }]) => [name, index]) };
  }

  /**
   * Opens the latest state of the first database, and advances the snapshot to include it. A transaction that has
   * waited for a lock reservation would conflict again on any earlier state.
   */
  async openFirst(database: string, session: Session, signal: CancelSignal): Promise<void> {
    const index = await session.pinSnapshot(LATEST, signal);
    if (index === undefined) return;
    const isAway = await this.#isAway(database);
    if (!isAway) this.#index = Math.max(this.#index, index);
    this.#parts.set(database, { isAway, index: isAway ? index : this.#index, isLate: false, hasRead: false });
  }

  /**
   * Prepares a session's transaction for a query.
   * @param mayRead undefined for a query about the schema, which may see a newer state
   * @returns a warning if the rows may be newer than the snapshot
   */
  async open(
    database: string,
    session: Session,
    mayRead: MayRead | undefined,
    signal: CancelSignal,
  ): Promise<Warning | undefined> {
    const part = this.#parts.get(database) ?? await this.#add(database);
    const index = await session.pinSnapshot(part.index, signal);
    if (index === undefined || mayRead === undefined) return undefined;
    await this.#requireLockedState(database, part, index, mayRead);
    if (index > part.index || part.index === LATEST) {
      if (part.hasRead) throw stateGone(database);
      part.index = index;
      part.isLate = true;
    }
    part.hasRead = true;
    if (!part.isLate) return undefined;
    const reason = part.isAway ? "another cluster has that database" : "its earlier state is not available";
    return { code: 1105, message: `${database} is read from a later snapshot, because ${reason}` };
  }

  async #add(database: string): Promise<Part> {
    const isAway = await this.#isAway(database);
    const part = { isAway, index: isAway ? LATEST : this.#index, isLate: false, hasRead: false };
    this.#parts.set(database, part);
    return part;
  }

  async #isAway(database: string): Promise<boolean> {
    const { node } = this.#deps;
    if (!node.hasFleetStore() || node.changeIndex(database) > 0) return false;
    return (await node.locate(database, LIMITS.moveHoldMsMax)).state === "away";
  }

  async #requireLockedState(
    database: string,
    { isAway }: Part,
    shownIndex: LogIndex,
    mayRead: MayRead,
  ): Promise<void> {
    // Recording a lock changes the settings database.
    if (database === SETTINGS_DATABASE) return;
    const owner = this.#deps.fleet?.clusterOf(database);
    for (const { connectionId, index, clusters, databases } of this.#locks) {
      const [, ownIndex, tables] = databases.find(([name]) => name === database) ?? [];
      const lockedIndex = ownIndex ??
        (isAway ? clusters?.find(([name]) => name === owner)?.[1] : index);
      const isUnknown = lockedIndex === undefined && index !== undefined;
      if (!isUnknown && shownIndex <= (lockedIndex ?? LATEST)) continue;
      if (tables !== undefined && !await mayRead(tables, shownIndex)) continue;
      const change = isUnknown ? "is in another cluster, and may have changed" : "changed";
      throw new MysqlFailure(
        1020,
        "HY000",
        `Cannot read ${database} consistently: it ${change} after connection ${connectionId} of this account took a ` +
          "read lock, which blocks no writer; dump on one connection, with mysqldump --single-transaction, " +
          "while the account runs no other dump",
      );
    }
  }
}

function stateGone(database: string): NodeError {
  return new NodeError(
    "view_expired",
    `Cannot read ${database} again: its snapshot expired, and the database has changed; ` +
      "begin a new transaction or read lock, or raise --retain",
  );
}
