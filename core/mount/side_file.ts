import type { MaybePromise } from "../base/async/maybe_promise.ts";
import type { DiskFile } from "../base/ports.ts";
import type { Origin } from "./origin.ts";
import { type RangeLock, RangeLocks } from "./range_locks.ts";

/** One of a mounted database's files, as system calls reach it. */
export interface MountedFile {
  readonly size: number;
  readonly locks: RangeLocks;
  read(at: number, length: number): MaybePromise<Uint8Array>;
  /** `bytes` is valid only until this method returns. */
  write(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void>;
  truncate(size: number, origin: Origin): MaybePromise<void>;
  /** Called before the given locks are released or downgraded. */
  unlocking?(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void>;
  /** Called when a process closes the file or dies, before the given locks are removed. */
  closing?(isRemoved: (lock: RangeLock) => boolean, origin: Origin): MaybePromise<void>;
}

/** An operation that would destroy or bypass a mounted database. The message gives the reason and a fix. */
export class NotPermitted extends Error {}

export type Storage = Omit<DiskFile, "sync">;

/** A file that SQLite keeps next to a database. It is temporary, because the cluster has every commit. */
export abstract class SideFile implements MountedFile {
  readonly locks: RangeLocks = new RangeLocks();
  /** The number of open descriptions of the file. The kernel reports each release after a short delay. */
  openCount = 0;

  constructor(readonly storage: Storage) {}

  get size(): number {
    return this.storage.size();
  }

  get isOpen(): boolean {
    return this.openCount > 0;
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.stored(at, length);
  }

  write(at: number, bytes: Uint8Array, _origin: Origin): MaybePromise<void> {
    this.storage.writeAt(bytes, at);
  }

  truncate(size: number, _origin: Origin): MaybePromise<void> {
    this.storage.truncate(size);
  }

  /** Called before the file is deleted. If this method fails, the file stays. */
  abstract removing(origin: Origin): MaybePromise<void>;

  protected stored(at: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, this.storage.readAt(bytes, at));
  }
}
