import { isDiskFull } from "../base/errors.ts";
import type { LogPosition } from "../base/ids.ts";
import type { Clock, Disk, EventSink } from "../base/ports.ts";

const RESERVE_PATH = "reserve";
/** Interval between checks for free space while the disk is full. */
const TRY_MS = 1_000;
/**
 * The fraction of a full disk's remaining space that one write may use. The rest is for votes, membership
 * changes and checkpoints that shorten the log.
 */
const WRITE_SHARE = 1 / 2;
/** The same for a write that shrinks a database by more than its own size, as VACUUM does after a large DELETE. */
const SHRINKING_SHARE = 7 / 8;
/** The fraction of the reserve that a checkpoint may count on. The rest is a margin for writes in flight. */
const CHECKPOINT_SHARE = 1 / 2;
/** The size of the reserve, in log segments. */
export const RESERVE_SEGMENTS = 1.5;
/** Size of each write that fills the reserve file. */
const CHUNK_BYTES = 1024 * 1024;
const SEED = 0x9e37_79b9;

interface DiskReserveDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly bytes: number;
  readonly log: { readonly endPosition: LogPosition };
  /** Returns the disk space that checkpointing the whole log would need. */
  readonly checkpointNeed: () => number;
}

/**
 * A ballast file that is deleted when the disk fills up. The freed space is for votes, heartbeats, membership
 * changes and writes in flight. New writes are rejected. The file is recreated once there is space.
 *
 * The log can shrink only after a checkpoint, so the disk counts as full as soon as the space for that checkpoint
 * is at risk. Writes then leave that space free.
 */
export class DiskReserve {
  readonly #deps: DiskReserveDeps;
  #isFull = false;
  #triedMs = -Infinity;
  #waiting: (() => void)[] = [];
  #measured = { nowMs: -Infinity, untilPosition: 0 };
  /** The log position up to which the last measurement guarantees space for a checkpoint. */
  #safePosition: LogPosition = 0;

  constructor(deps: DiskReserveDeps) {
    this.#deps = deps;
    if (!this.#fill()) this.release();
  }

  /** Deletes a previous run's reserve file, to free space for writes that are needed during startup. */
  static remove(disk: Disk): boolean {
    if (!disk.exists(RESERVE_PATH)) return false;
    disk.remove(RESERVE_PATH);
    return true;
  }

  /** Renames a user's file that has the reserve's name. Call before a node's first start. */
  static moveForeignFile(disk: Disk, events: EventSink): void {
    if (!disk.exists(RESERVE_PATH) || isReserveFile(disk)) return;
    let count = 1;
    while (disk.exists(`${RESERVE_PATH}.${count}`)) count++;
    disk.rename(RESERVE_PATH, `${RESERVE_PATH}.${count}`);
    events.event("file_moved", { from: RESERVE_PATH, to: `${RESERVE_PATH}.${count}` });
  }

  /** Whether new writes must be rejected. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** Marks the disk as full and deletes the reserve file. Returns whether that freed any space. */
  release(): boolean {
    const { disk, events, bytes } = this.#deps;
    if (!this.#isFull) events.event("disk_full", { reserveBytes: bytes });
    this.#isFull = true;
    this.#triedMs = this.#deps.clock.nowMs();
    return DiskReserve.remove(disk);
  }

  /** The free space, not counting a released reserve. It is negative if the reserve is partly used. */
  get spareBytes(): number {
    return this.#deps.disk.freeBytes() - (this.#isFull ? this.#deps.bytes : 0);
  }

  /** Returns the free space that no checkpoint needs. */
  unclaimedBytes(): number {
    return this.spareBytes - this.#deps.checkpointNeed();
  }

  /** Like `unclaimedBytes`, but cheap enough for every write. It subtracts what the log has grown since it measured. */
  get recentlyUnclaimedBytes(): number {
    const { clock, log: { endPosition } } = this.#deps;
    if (clock.nowMs() - this.#measured.nowMs >= TRY_MS) {
      try {
        this.#measured = { nowMs: clock.nowMs(), untilPosition: endPosition + this.unclaimedBytes() };
      } catch {
        // The write's own append reports a failed disk. Until then, the last measurement stands.
      }
    }
    return this.#measured.untilPosition - endPosition;
  }

  /** Whether the disk has space for a single log append of this size. */
  hasSpaceFor(bytes: number): boolean {
    const free = this.#deps.disk.freeBytes();
    if (this.#isFull) return bytes <= WRITE_SHARE * Math.min(free - this.#keptOf(free), this.#deps.bytes);
    // An append that does not fit releases the reserve.
    return bytes <= Math.max(free, WRITE_SHARE * this.#deps.bytes);
  }

  /** Whether the disk has space for a write that frees more than it uses. Such a write may use most of the reserve. */
  hasSpaceToShrink(bytes: number): boolean {
    const free = this.#deps.disk.freeBytes() + (this.#isFull ? 0 : this.#deps.bytes);
    return bytes <= SHRINKING_SHARE * (free - this.#keptOf(free));
  }

  /**
   * Returns how much more free space a transaction needs so that it can be checkpointed too. Small transactions
   * need none, because they fit in the margin.
   * @param addedBytes the growth of its database
   */
  missingForCheckpoint(bytes: number, addedBytes: number): number {
    const isSmall = bytes + addedBytes <= (1 - CHECKPOINT_SHARE) * this.#deps.bytes;
    return isSmall || this.#isFull ? 0 : Math.max(0, bytes + addedBytes - this.#headroom());
  }

  /** Marks the disk as full if a checkpoint may soon lack space. Call after every append. */
  onAppended(): void {
    const { endPosition } = this.#deps.log;
    if (this.#isFull || endPosition <= this.#safePosition) return;
    const headroom = this.#headroom();
    if (headroom < 0) this.release();
    // Each byte in the log can add a byte to a database. Other programs use the disk too, so measure regularly.
    else this.#safePosition = endPosition + Math.min(headroom / 2, this.#deps.bytes);
  }

  /** The space for further writes and their checkpoints, while the reserve file exists. */
  #headroom(): number {
    const { disk, bytes, checkpointNeed } = this.#deps;
    return disk.freeBytes() + CHECKPOINT_SHARE * bytes - checkpointNeed();
  }

  /**
   * Returns the part of a full disk's free space that is kept for checkpoints: enough for the whole log, or else
   * for one segment. If neither fits, nothing is kept, because only a write can then make a checkpoint smaller.
   */
  #keptOf(free: number): number {
    const { bytes, checkpointNeed } = this.#deps;
    return [checkpointNeed(), bytes / RESERVE_SEGMENTS].find((need) => need <= free) ?? 0;
  }

  /** Resolves after the next check for free space. */
  whenTried(): Promise<void> {
    return new Promise((resolve) => void this.#waiting.push(resolve));
  }

  /** Periodically checks for free space while the disk is full. Call on every tick. */
  tick(): void {
    if (!this.#isFull) return;
    const nowMs = this.#deps.clock.nowMs();
    if (nowMs - this.#triedMs < TRY_MS) return;
    this.#triedMs = nowMs;
    // Recreating the reserve must not take the space that a checkpoint needs.
    if (this.#headroom() >= this.#deps.bytes && this.#fill()) {
      this.#isFull = false;
      this.#safePosition = 0;
      this.#deps.events.event("disk_has_room", {});
    }
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  /** Creates the reserve file. If it does not fit, returns false and leaves no partial file. */
  #fill(): boolean {
    try {
      this.#write();
      return true;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      DiskReserve.remove(this.#deps.disk);
      return false;
    }
  }

  /** Writes pseudorandom bytes, because deleting zeros would free no space on a compressing file system. */
  #write(): void {
    const { disk, bytes } = this.#deps;
    const file = disk.openFile(RESERVE_PATH, "write");
    try {
      let word = SEED;
      for (let offset = file.size(); offset < bytes; offset += CHUNK_BYTES) {
        const chunk = new Uint32Array(Math.ceil(Math.min(CHUNK_BYTES, bytes - offset) / 4));
        for (let i = 0; i < chunk.length; i++) chunk[i] = word = nextWord(word);
        file.writeAt(new Uint8Array(chunk.buffer), offset);
      }
    } finally {
      file.close();
    }
  }
}

function nextWord(word: number): number {
  word ^= word << 13;
  word ^= word >>> 17;
  return word ^ word << 5;
}

function isReserveFile(disk: Disk): boolean {
  const file = disk.openFile(RESERVE_PATH, "read");
  try {
    const first = new Int32Array(1);
    file.readAt(new Uint8Array(first.buffer), 0);
    return first[0] === nextWord(SEED);
  } finally {
    file.close();
  }
}
