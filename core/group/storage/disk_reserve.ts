import { isDiskFull } from "../../base/errors.ts";
import type { Clock, Disk, EventSink } from "../../base/ports.ts";

const RESERVE_PATH = "reserve";
/** Interval between checks for free space while the disk is full. */
const TRY_MS = 1_000;
/**
 * The fraction of a full disk's remaining space that one write may use. The rest is for votes, membership
 * changes and checkpoints that shorten the log.
 */
const WRITE_SHARE = 1 / 2;
/** Size of each write that fills the reserve file. */
const CHUNK_BYTES = 1024 * 1024;

interface DiskReserveDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly bytes: number;
}

/**
 * A ballast file that is deleted when the disk fills up. The freed space is for votes, heartbeats, membership
 * changes and writes in flight. New writes are rejected. The file is recreated once there is space.
 */
export class DiskReserve {
  readonly #deps: DiskReserveDeps;
  #isFull = false;
  #triedMs = -Infinity;
  #waiting: (() => void)[] = [];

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

  /** Whether the disk has space for a single log append of this size. */
  hasSpaceFor(bytes: number): boolean {
    const free = this.#deps.disk.freeBytes();
    if (this.#isFull) return bytes <= WRITE_SHARE * Math.min(free, this.#deps.bytes);
    // An append that does not fit releases the reserve.
    return bytes <= Math.max(free, WRITE_SHARE * this.#deps.bytes);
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
    if (this.#fill()) {
      this.#isFull = false;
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
      let word = 0x9e37_79b9;
      for (let offset = file.size(); offset < bytes; offset += CHUNK_BYTES) {
        const chunk = new Uint32Array(Math.ceil(Math.min(CHUNK_BYTES, bytes - offset) / 4));
        for (let i = 0; i < chunk.length; i++) {
          word ^= word << 13;
          word ^= word >>> 17;
          word ^= word << 5;
          chunk[i] = word;
        }
        file.writeAt(new Uint8Array(chunk.buffer), offset);
      }
    } finally {
      file.close();
    }
  }
}
