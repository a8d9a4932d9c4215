import type { MaybePromise } from "../base/async/maybe_promise.ts";
import type { DiskFile } from "../base/ports.ts";
import { type RangeLock, RangeLocks } from "./range_locks.ts";

/** One of a mounted database's files, as system calls reach it. */
export interface MountedFile {
  readonly size: number;
  readonly locks: RangeLocks;
  read(at: number, length: number): MaybePromise<Uint8Array>;
  /** `bytes` is valid only until this method returns. */
  write(at: number, bytes: Uint8Array): MaybePromise<void>;
  truncate(size: number): MaybePromise<void>;
  /** Called when a process closes the file or dies, before the given locks are removed. */
  closing?(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void>;
}

/** An operation that would destroy or bypass a mounted database. The message gives the reason and a fix. */
export class NotPermitted extends Error {}

export type Storage = Omit<DiskFile, "sync">;

/** A file that SQLite keeps next to a database. It is temporary, because the cluster has every commit. */
export abstract class SideFile implements MountedFile {
  readonly locks: RangeLocks = new RangeLocks();

  constructor(readonly storage: Storage) {}

  get size(): number {
    return this.storage.size();
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.stored(at, length);
  }

  write(at: number, bytes: Uint8Array): MaybePromise<void> {
    this.storage.writeAt(bytes, at);
  }

  truncate(size: number): MaybePromise<void> {
    this.storage.truncate(size);
  }

  /** Called before the file is deleted. If this method fails, the file stays. */
  abstract removing(): MaybePromise<void>;

  protected stored(at: number, length: number): Uint8Array {
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, this.storage.readAt(bytes, at));
  }
}
