import { isDiskFull } from "../../base/errors.ts";
import type { Clock, Disk, EventSink } from "../../base/ports.ts";

const RESERVE_PATH = "reserve";
/** Free space is looked for at this pace while there is none. */
const TRY_MS = 1_000;
/** One write gets this share of what is left on a full disk; the rest is for votes, membership, and copies that shorten the log. */
const WRITE_SHARE = 1 / 2;
/** Bytes written at once while the reserve is filled. */
const CHUNK_BYTES = 1024 * 1024;

export interface DiskReserveDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly bytes: number;
}

/**
 * A file that is given up when the disk is full, so that votes, heartbeats, membership and what is already under way can
 * still be recorded while new writes are refused. It comes back when there is room again.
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

  /** Gives the space of an earlier run back: for what has to be written before anything else. */
  static remove(disk: Disk): boolean {
    if (!disk.exists(RESERVE_PATH)) return false;
    disk.remove(RESERVE_PATH);
    return true;
  }

  /** New writes have to be refused. */
  get isFull(): boolean {
    return this.#isFull;
  }

  /** The disk is full. Returns whether there is some room now. */
  release(): boolean {
    const { disk, events, bytes } = this.#deps;
    if (!this.#isFull) events.event("disk_full", { reserveBytes: bytes });
    this.#isFull = true;
    this.#triedMs = this.#deps.clock.nowMs();
    return DiskReserve.remove(disk);
  }

  /** Whether the log may take so many bytes at once. */
  hasSpaceFor(bytes: number): boolean {
    const free = this.#deps.disk.freeBytes();
    return bytes <= (this.#isFull ? WRITE_SHARE * Math.min(free, this.#deps.bytes) : free);
  }

  /** Resolves when there may be room again. */
  whenTried(): Promise<void> {
    return new Promise((resolve) => void this.#waiting.push(resolve));
  }

  /** Called with every tick: looks for room at intervals while there is none. */
  sweep(): void {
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

  /** Returns false when there is no room for it, and takes none then. */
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

  /** Bytes without a pattern: a file system that compresses would give nothing back for zeros. */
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
