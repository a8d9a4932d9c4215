import type { MaybePromise } from "../../../core/base/async/maybe_promise.ts";
import type { Origin } from "../../../core/mount/origin.ts";
import type { RangeLock, RangeLocks } from "../../../core/mount/range_locks.ts";
import type { AttributeChanges } from "../fuse/request.ts";
import type { FileStatus } from "../system/descriptor.ts";

/** A file or directory that the kernel knows. Its methods fail with a SystemError. */
export interface Inode {
  readonly id: number;
  readonly locks: RangeLocks;
  status(): FileStatus;
  /** @param file the open file through which the change is made, if any */
  change(changes: AttributeChanges, file: OpenFile | undefined, origin: Origin): MaybePromise<void>;
  open(flags: number): OpenFile;
  /** Called before a lock is granted. */
  locking?(): void;
  /** Called before the given locks are released or downgraded. */
  unlocking?(isRemoved: (lock: RangeLock) => boolean): MaybePromise<void>;
  /** Called when a process closes the file, before the given locks are removed. */
  closing?(isRemoved: (lock: RangeLock) => boolean, origin: Origin): MaybePromise<void>;
}

export interface OpenFile {
  /** One of `Caching`. */
  readonly caching: number;
  read(at: number, length: number): MaybePromise<Uint8Array>;
  write(at: number, bytes: Uint8Array, origin: Origin): MaybePromise<void>;
  truncate(size: number, origin: Origin): MaybePromise<void>;
  allocate(at: number, length: number, mode: number, origin: Origin): MaybePromise<void>;
  sync(): MaybePromise<void>;
  close(): void;
}
