import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import type { MappedMemory } from "../mapped_memory.ts";
import { Rejection } from "./errors.ts";
import type { LocalStatus } from "./ports.ts";
import { type Path, textOfPath, TOP } from "./stored_format.ts";
import type { WorkingCopy } from "./working_copy.ts";

/** A file that an operation names, or has open. */
export interface GuardedFile {
  readonly identity: string;
  /** The open file through which a write or an `fsync` arrives. */
  readonly handle?: number | undefined;
  /** Returns undefined if the file was deleted. */
  path(): Path | undefined;
  status(): LocalStatus;
}

export interface WriteCall {
  readonly at: number;
  /** They are valid only until the guard returns. */
  readonly bytes: Uint8Array;
  /** Whether the kernel is writing back a shared mapping, so that no caller sees an error. */
  readonly isMapped: boolean;
}

/** The locks that SQLite's connections hold on a database. */
export interface SqliteLocks {
  readonly isLocked: boolean;
  /** Whether a connection has begun a write transaction without a WAL. */
  readonly isReserved?: boolean;
  /** The process that holds the exclusive lock, if any. */
  readonly writerPid?: number | undefined;
}

/** An `fsync` of a file or a directory. */
export interface SyncCall {
  readonly file: GuardedFile;
  /** It is 0 if the calling thread is unknown. */
  readonly thread: number;
  /** Whether this is the first one through its descriptor. */
  readonly isFirst: boolean;
}

/**
 * Every operation on an ordinary file passes through a guard. `work` carries it out on the local disk, and may be
 * delayed except by `write` and `create`. The operation's reply must wait for the result.
 * @throws Rejection
 */
export interface ChangeGuard {
  /** Call before opening or reading a file. */
  access(file: GuardedFile, isWriting: boolean): void;
  /** Call with the result of each read, which it may change. */
  amendRead(file: GuardedFile, at: number, bytes: Uint8Array): void;
  write(file: GuardedFile, call: WriteCall, work: () => void): MaybePromise<void>;
  /** Changes attributes, which may include the size. */
  change(file: GuardedFile, size: number | undefined, work: () => void): MaybePromise<void>;
  create<T>(path: Path, isDirectory: boolean, work: () => T): MaybePromise<T>;
  remove(path: Path, thread: number, work: () => void): MaybePromise<void>;
  rename(from: Path, to: Path, isExchange: boolean, work: () => void): MaybePromise<void>;
  link<T>(file: GuardedFile, to: Path, work: () => T): MaybePromise<T>;
  /** Resolves when the cluster has every change so far, unless SQLite makes the call and does not need that. */
  sync(call?: SyncCall): MaybePromise<void>;
  /** Call when a process closes a file. It never fails. */
  close(file: GuardedFile): MaybePromise<void>;
  /** Whether the file's changes reach the cluster. */
  replicates(file: GuardedFile): boolean;
  /** Whether the file is a hot journal that SQLite has written under its lock. */
  isLiveJournal(file: GuardedFile): boolean;
  /** Call before SQLite's shared lock is granted. Returns a promise if the database changes, and loses its journal. */
  beforeLock(database: GuardedFile): Promise<void> | undefined;
  /** Call after each change to a file's locks. */
  noteLocks(file: GuardedFile, locks: SqliteLocks): void;
  /** Call before SQLite's exclusive lock on a database is released. It must be released even if this fails. */
  endExclusiveLock(file: GuardedFile): MaybePromise<void>;
  /** Call before the write lock in a WAL index is released. If the mount must stop, this never resolves. */
  endWalWriteLock(file: GuardedFile, mapped: MappedMemory): MaybePromise<void>;
}

/** On a standby, only excluded files may change. The cluster's files would replace any other change. */
export class StandbyGuard implements ChangeGuard {
  readonly #copy: WorkingCopy;

  constructor(copy: WorkingCopy) {
    this.#copy = copy;
  }

  access(file: GuardedFile, isWriting: boolean): void {
    if (isWriting) this.#requireExcluded(file.path(), file.status());
  }

  amendRead(): void {}

  write(file: GuardedFile, _call: WriteCall, work: () => void): void {
    this.change(file, undefined, work);
  }

  change(file: GuardedFile, _size: number | undefined, work: () => void): void {
    this.#requireExcluded(file.path(), file.status());
    work();
  }

  create<T>(path: Path, isDirectory: boolean, work: () => T): T {
    if (!this.#copy.exclusions.has(path, isDirectory)) throw readOnly(path);
    return work();
  }

  remove(path: Path, _thread: number, work: () => void): void {
    this.#requireExcluded(path, this.#copy.disk.status(path));
    work();
  }

  rename(from: Path, to: Path, _isExchange: boolean, work: () => void): void {
    for (const status of [from, to].map((path) => this.#copy.disk.status(path))) {
      for (const path of [from, to]) this.#requireExcluded(path, status);
    }
    work();
  }

  link<T>(file: GuardedFile, to: Path, work: () => T): T {
    for (const path of [file.path(), to]) this.#requireExcluded(path, file.status());
    return work();
  }

  sync(): void {}

  close(): void {}

  replicates(): boolean {
    return false;
  }

  isLiveJournal(): boolean {
    return false;
  }

  beforeLock(): undefined {}

  noteLocks(): void {}

  endExclusiveLock(): void {}

  endWalWriteLock(): void {}

  #requireExcluded(path: Path | undefined, status: LocalStatus | undefined): void {
    if (path === undefined || path === TOP || status === undefined) return;
    if (!this.#copy.isExcluded(path, status)) throw readOnly(path);
  }
}

function readOnly(path: Path): Rejection {
  return new Rejection(
    "standby",
    `Cannot change ${textOfPath(path)} on a standby, which only follows the cluster; change it on the owner`,
  );
}
