import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";
import { encodeFleet } from "../../pages/entry_body.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { databaseMoving, type FleetChange, type Placement } from "../../pages/placements.ts";
import type { DatabaseWriters } from "./database_writer.ts";
import type { LeaderLog } from "./leader_log.ts";
import type { ActiveStatement } from "../../executor/monitoring/active_statement.ts";

export interface WriteFenceDeps {
  readonly log: LeaderLog;
  readonly store: PageStore;
  readonly writers: DatabaseWriters;
  readonly clock: Clock;
  /** Whether the first write to an unknown name creates the database. */
  readonly createDatabases: boolean;
}

/** In a fleet, a cluster creates a database only under a name that it owns. */
export interface NameClaims {
  needsClaim(name: string): boolean;
  /** @throws NodeError `database_moved` if another cluster owns the name */
  claim(name: string, deadlineMs: Milliseconds): Promise<void>;
  /** Whether any cluster has ever claimed the name. */
  isClaimed(name: string): Promise<boolean>;
  /** Call once the drop of a database is committed. */
  onDropped(name: string): void;
}

/** Only its owner may change a database that `walraft mount` has mounted. */
export interface MountOwners {
  /**
   * Call in the same turn as the change.
   * @param action completes "Cannot ... NAME"
   * @param isSql whether the change runs in a writer session, which also rejects externally written databases
   * @throws NodeError that names the owner
   */
  requireUnmounted(name: string, action: string, isSql?: boolean): void;
  /** @throws NodeError if dropping the settings database would lose a lease */
  requireNoLeases(settings: Database): void;
  isSendingParts(database: Database): boolean;
  active(name: string): ActiveStatement[];
}

/** The leader's side of a fleet's fence. It decides which names may be written, and logs changes to that. */
export class WriteFence {
  readonly #deps: WriteFenceDeps;
  /** Undefined without `--fleet`. */
  claims: NameClaims | undefined;
  mounts: MountOwners | undefined;
  /** The last write that waits for the claim of each name. */
  readonly #firstWrites = new Map<string, Promise<void>>();

  constructor(deps: WriteFenceDeps) {
    this.#deps = deps;
  }

  /** Call before a change that may create the database. Returns undefined if there is nothing to wait for. */
  claim(name: string, deadlineMs: Milliseconds): Promise<void> | undefined {
    if (this.claims?.needsClaim(name) !== true) return undefined;
    this.#deps.log.requireLeadership();
    return this.claims.claim(name, deadlineMs);
  }

  /**
   * Like `claim`, but leaves a name without a placement for later, when the request can no longer fail its checks.
   * The fence rejects a name that is away until its claim has found the owner.
   */
  claimIfPlaced(name: string, deadlineMs: Milliseconds): Promise<void> | undefined {
    return this.#deps.store.placements.at(name) && this.claim(name, deadlineMs);
  }

  /**
   * Like `claim`, for a write that creates its database implicitly. Concurrent writes keep their order.
   * @param rehearse returns the error with which the write would fail in an empty database
   */
  claimForWrite(
    name: string,
    deadlineMs: Milliseconds,
    rehearse?: () => Promise<NodeError | undefined>,
  ): Promise<void> | undefined {
    const { claims } = this;
    if (!this.#deps.createDatabases || claims?.needsClaim(name) !== true) return undefined;
    const claim = async (): Promise<void> => {
      const isNew = claims.needsClaim(name) && this.#deps.store.placements.at(name) === undefined;
      const failure = isNew ? await rehearse?.() : undefined;
      if (failure !== undefined && !await claims.isClaimed(name)) throw failure;
      await this.claim(name, deadlineMs);
    };
    const own: Promise<void> = (this.#firstWrites.get(name)?.then(claim, claim) ?? claim()).finally(() => {
      if (this.#firstWrites.get(name) === own) this.#firstWrites.delete(name);
    });
    this.#firstWrites.set(name, own);
    return own;
  }

  /** Like `claim`, for the new name in a request that concerns another database. */
  async claimSecond(name: string, deadlineMs: Milliseconds): Promise<void> {
    await this.claim(name, deadlineMs)?.catch((error) => {
      if (!(error instanceof NodeError) || error.code !== "database_moved") throw error;
      const message = `Cannot create database ${name}: that name belongs to cluster ${error.details.cluster}`;
      throw new NodeError("database_exists", `${message}; choose another name`, error.details);
    });
  }

  /** @throws NodeError unless the fence admits the name, and this cluster has claimed it */
  requireOwned(name: string): void {
    this.#deps.store.placements.requireServed(name);
    if (this.claims?.needsClaim(name) === true) throw databaseMoving(name);
  }

  /**
   * The fence for a drop or a restore, either of which ends the state `lost`.
   * @returns the placement to log after the change
   */
  foundAgain(name: string): Placement | undefined {
    const { placements } = this.#deps.store;
    const placement = placements.at(name);
    if (placement?.state === "lost" && placements.suspension?.() === undefined) {
      return { ...placement, state: "here" };
    }
    placements.requireServed(name);
    return undefined;
  }

  /** Logs a change to the fleet's state, even on a full disk, because a move is one way to free space. */
  place(change: FleetChange, deadlineMs: Milliseconds): Promise<LogIndex> {
    this.#deps.log.requireLeadership();
    const at = this.#deps.log.proposeDrop(this.encode(change));
    // The fence reads the tip, so it does not see an entry that waits for disk space.
    if (this.#deps.log.appendProposed() !== undefined) this.#deps.store.placements.unappendedIndex = at.index;
    return this.#deps.log.committed(at, deadlineMs);
  }

  encode(change: FleetChange): Uint8Array {
    return encodeFleet({ change, wallMs: Math.floor(this.#deps.clock.wallMs()) });
  }

  /** Whether a write is queued or holds the lock. */
  isBeingWritten({ id }: Database): boolean {
    const writer = this.#deps.writers.find(id);
    return writer !== undefined && (!writer.isIdle || writer.isSendingParts);
  }

  closeWriter({ id }: Database, error: NodeError): void {
    this.#deps.writers.close(id, error);
  }
}
