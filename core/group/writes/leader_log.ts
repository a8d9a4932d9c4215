import { assert } from "../../base/assert.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, Term } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Log } from "../../log/log.ts";
import { decodeEntryBody } from "../../pages/entry_body.ts";
import type { Driver } from "../driver.ts";
import type { ReadGate } from "../reads/read_gate.ts";
import type { CommitQueue, CommitWaiter, EntryAt } from "./commit_queue.ts";

/** The leader's interface to the Raft log, for proposing entries and awaiting their outcome. */
export class LeaderLog {
  readonly #driver: Driver;
  readonly #gate: Pick<ReadGate, "confirm">;
  readonly #log: Log;
  readonly #commits: CommitQueue;
  readonly #uncommittedBytesMax: number;
  readonly #hasLostData: () => boolean;

  constructor(
    driver: Driver,
    gate: Pick<ReadGate, "confirm">,
    log: Log,
    commits: CommitQueue,
    uncommittedBytesMax: number,
    hasLostData: () => boolean,
  ) {
    this.#driver = driver;
    this.#gate = gate;
    this.#log = log;
    this.#commits = commits;
    this.#uncommittedBytesMax = uncommittedBytesMax;
    this.#hasLostData = hasLostData;
  }

  requireLeadership(): void {
    if (this.#driver.role !== "leader") {
      throw new NodeError("not_leader", "Cannot write: this node is not the leader; nothing was logged");
    }
  }

  /** Whether the uncommitted part of the log is small enough to start more writes. */
  get hasSpace(): boolean {
    return this.#driver.raft.uncommittedBytes < this.#uncommittedBytesMax / 2;
  }

  /** The disk space that a transaction may use to overwrite deleted data. The other half is a margin. */
  get overwriteBytesMax(): number {
    return this.isFull ? 0 : this.#driver.recentlyUnclaimedBytes / 2;
  }

  /** Whether the disk is full. If so, only writes that free space are accepted. */
  get isFull(): boolean {
    return this.#driver.rejectsWrites;
  }

  /**
   * Proposes a transaction's changed pages. On a full disk, the pages must not grow the database. The free
   * space is checked first, because a partial append would stall this node until space is freed.
   * @param pageCount the database's page count before the transaction
   * @throws NodeError if the proposal fails, in which case none of the pages take effect
   */
  proposePages(bodies: readonly Uint8Array[], pageCount: number): EntryAt {
    if (bodies.length === 0) return this.tip();
    const freesSpace = this.isFull && growthOf(bodies, pageCount) <= 0;
    const bytes = bodies.reduce((sum, body) => sum + body.length, 0);
    if (freesSpace || bodies.length > 1) this.requireSpaceFor(bytes, growthOf(bodies, pageCount));
    return this.#add(bodies, freesSpace);
  }

  /**
   * Requires space to log a transaction and to checkpoint it.
   * @param addedBytes the growth of its database, which is negative if it shrinks
   * @throws NodeError `disk_full`
   */
  requireSpaceFor(bytes: number, addedBytes: number): void {
    const driver = this.#driver;
    if (-addedBytes > bytes && driver.hasSpaceToShrink(bytes)) return;
    const missing = driver.missingForCheckpoint(bytes, Math.max(0, addedBytes));
    if (missing === 0 && driver.hasSpaceFor(bytes)) return;
    throw noSpaceFor(bytes, Math.max(missing, bytes - driver.spareBytes));
  }

  /**
   * Proposes one part of a transaction, but not its last.
   * @param freesSpace whether the transaction is accepted on a full disk
   */
  proposePart(body: Uint8Array, freesSpace: boolean): EntryAt {
    return this.#add([body], freesSpace);
  }

  /** Proposes entries that free space or need almost none. They are accepted even on a full disk. */
  proposeDrop(...bodies: readonly Uint8Array[]): EntryAt {
    return this.#add(bodies, true);
  }

  /**
   * Proposes consecutive entries and returns the position of the last one.
   * @throws NodeError if the proposal fails, in which case none of the entries were logged
   */
  propose(...bodies: readonly Uint8Array[]): EntryAt {
    return this.#add(bodies, false);
  }

  #add(bodies: readonly Uint8Array[], freesSpace: boolean): EntryAt {
    const driver = this.#driver;
    if (this.isFull && !freesSpace && driver.role === "leader") throw diskFull();
    if (this.#hasLostData() && driver.role === "leader") throw directoryGone();
    const proposed = driver.raft.propose(...bodies);
    driver.schedule();
    if ("index" in proposed) return proposed;
    switch (proposed.rejected) {
      case "uncommitted_full":
        throw new NodeError(
          "queue_full",
          "Cannot write: too many uncommitted entries are waiting for a majority; nothing was logged",
          {
            limit: { name: "uncommittedBytesMax", value: LIMITS.uncommittedBytesMax },
          },
        );
      case "transferring":
      case "not_leader":
        throw new NodeError("not_leader", "Cannot write: leadership is changing; nothing was logged");
    }
  }

  /**
   * Appends all proposed entries immediately, for callers that inspect the whole log. This may publish
   * entries or end leadership.
   * @returns an error if some entries could not be appended
   */
  appendProposed(): NodeError | undefined {
    this.#driver.run();
    return this.#log.lastIndex() < this.#driver.raft.lastIndex ? diskFull() : undefined;
  }

  /** Returns the last entry, whether or not it is committed. */
  tip(): EntryAt {
    const { raft } = this.#driver;
    if (raft.role !== "leader") throw stoppedLeading();
    return { index: raft.lastIndex, term: raft.lastTerm };
  }

  /** Returns an entry's term, or undefined if the entry has been compacted away. */
  termAt(index: LogIndex): Term | undefined {
    return this.#log.termAt(index);
  }

  /** Whether this node is the leader and appended the entry during its current term. */
  isInCurrentTerm(index: LogIndex): boolean {
    const { role, term } = this.#driver.raft;
    return role === "leader" && this.termAt(index) === term;
  }

  /** Resolves when the entry is committed. */
  committed(at: EntryAt, deadlineMs: Milliseconds): Promise<LogIndex> {
    return new Promise((resolve, reject) => {
      const settle: CommitWaiter["settle"] = (fate) =>
        fate instanceof NodeError ? reject(fate) : resolve(fate.index);
      this.#commits.add(at, [{ deadlineMs, settle }]);
    });
  }

  /**
   * Resolves when it is safe to return the result of a statement that logged nothing. The log entries that
   * the statement saw must be committed, and this node's leadership must be confirmed.
   */
  async confirmed(at: EntryAt, deadlineMs: Milliseconds): Promise<LogIndex> {
    const { raft } = this.#driver;
    const { term } = raft;
    await this.#gate.confirm(deadlineMs);
    if (raft.role !== "leader" || raft.term !== term) throw stoppedLeading();
    return await this.committed(at, deadlineMs);
  }
}

function diskFull(): NodeError {
  return new NodeError(
    "disk_full",
    "Cannot write: the leader's disk is full; nothing was logged. To free space, use DELETE or DROP TABLE followed by " +
      "VACUUM, drop a database, or remove other files from that disk " +
      `(${mebibytes(LIMITS.diskReserveBytes)} MiB are kept in reserve). Writes resume automatically`,
  );
}

function directoryGone(): NodeError {
  return new NodeError(
    "data_damaged",
    "Cannot write: the leader's data directory is gone; nothing was logged. Run walraft status for what to do",
  );
}

function noSpaceFor(bytes: number, missingBytes: number): NodeError {
  const missing = Math.max(1, mebibytes(missingBytes));
  return new NodeError(
    "disk_full",
    `Cannot write ${mebibytes(bytes)} MiB of changed pages: ` +
      `the leader needs ${missing} more MiB of free disk space; nothing was changed. ` +
      "Change fewer rows at a time, or free that space. DROP TABLE, DELETE without WHERE and " +
      "dropping a database need little space",
  );
}

/** Returns the number of bytes by which a transaction grows a database of `pageCount` pages. It can be negative. */
function growthOf(bodies: readonly Uint8Array[], pageCount: number): number {
  const last = decodeEntryBody(bodies.at(-1) as Uint8Array);
  assert(last.kind === "pages", "A transaction must end with pages");
  return (last.pageCount - pageCount) * last.pageSize;
}

function mebibytes(bytes: number): number {
  return Math.ceil(bytes / (1024 * 1024));
}

export function stoppedLeading(): NodeError {
  return new NodeError("not_leader", "Cannot write: this node lost leadership; nothing was committed");
}
