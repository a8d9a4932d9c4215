import { andThen, type MaybePromise } from "../base/async/maybe_promise.ts";
import type { TemporaryDisk } from "../base/ports.ts";
import { isWalHeader } from "../pages/database_header.ts";
import { DatabaseFile } from "./database_file.ts";
import { JournalFile } from "./journal_file.ts";
import { RangeLocks } from "./range_locks.ts";
import type { RemoteDatabase } from "./remote_database.ts";
import { type MountedFile, NotPermitted, type SideFile } from "./side_file.ts";
import { WalFile } from "./wal_file.ts";
import { type StoreMapped, WalIndexFile } from "./wal_index_file.ts";

/** SQLite's exclusive lock is a write lock on the range that starts here: https://sqlite.org/lockingv3.html */
export const SHARED_LOCK = 0x4000_0002;

/** What SQLite appends to a database's name, after a hyphen, to name its other files. */
export const SIDES = ["journal", "wal", "shm"] as const;
export type Side = typeof SIDES[number];

/** A replicated database file with its side files. It accepts only changes that have a commit point. */
export class MountedDatabase implements MountedFile {
  readonly locks: RangeLocks = new RangeLocks();
  readonly #disk: Pick<TemporaryDisk, "open">;
  readonly #file: DatabaseFile;
  readonly #sides: { journal?: JournalFile; wal?: WalFile; shm?: WalIndexFile } = {};

  constructor(readonly remote: RemoteDatabase, disk: Pick<TemporaryDisk, "open">) {
    this.#disk = disk;
    this.#file = new DatabaseFile(remote, disk);
  }

  get size(): number {
    return this.#file.size;
  }

  /** Creates a side file that does not exist. The caller closes its storage once it is deleted and unused. */
  create(side: Side, storeMapped: StoreMapped): SideFile {
    const sides = this.#sides;
    switch (side) {
      case "journal":
        return sides.journal = new JournalFile(this.#disk.open(), this.#file, () => this.#isExclusive);
      case "wal":
        return sides.wal = new WalFile(
          this.#disk.open(),
          this.remote,
          this.#file,
          () => sides.shm?.noteCommit(),
        );
      case "shm":
        return sides.shm = new WalIndexFile(storeMapped);
    }
  }

  remove(side: Side): MaybePromise<void> {
    if (side !== "journal" && this.#sides.shm?.locks.isEmpty === false && !this.#isExclusive) {
      throw new NotPermitted("a connection is using it; SQLite removes it when the last connection closes");
    }
    return andThen(this.#sides[side]?.removing(), () => void delete this.#sides[side]);
  }

  read(at: number, length: number): MaybePromise<Uint8Array> {
    return this.#file.read(at, length);
  }

  write(at: number, bytes: Uint8Array): MaybePromise<void> {
    const { journal, wal } = this.#sides;
    this.#requireLock();
    if (wal?.hasCommits) return this.#checkpoint(wal, at, bytes);
    if (!journal?.isActive) {
      throw new NotPermitted(
        "journal_mode MEMORY and OFF have no commit point that can wait for the cluster; " +
          "use WAL, DELETE, TRUNCATE or PERSIST",
      );
    }
    journal.noteChange();
    return this.#file.write(at, bytes);
  }

  truncate(size: number): void {
    if (size === this.size) return;
    this.#requireLock();
    if (size === 0 && this.remote.pageCount > 0) throw notLocked();
    this.#file.truncate(size);
  }

  /** While the WAL has commits, any write but a checkpoint's would never reach the cluster. */
  #checkpoint(wal: WalFile, at: number, bytes: Uint8Array): MaybePromise<void> {
    const leavesWalMode = at === 0 && !isWalHeader(bytes);
    const kept = leavesWalMode ? bytes.slice() : bytes;
    return andThen(!leavesWalMode || this.remote.hasPage(1, kept), (isCommitted) => {
      if (!isCommitted || this.#sides.journal?.isActive) {
        throw new NotPermitted(
          "its WAL still exists; run PRAGMA wal_checkpoint(TRUNCATE) before leaving WAL mode",
        );
      }
      return andThen(this.#file.write(at, kept), () => wal.noteCopied(at, kept.length));
    });
  }

  get #isExclusive(): boolean {
    return this.locks.writerAt(SHARED_LOCK) !== undefined;
  }

  #requireLock(): void {
    if (!this.#isExclusive && !this.#sides.shm?.isCheckpointing) throw notLocked();
  }
}

function notLocked(): NotPermitted {
  return new NotPermitted(
    "the program does not hold SQLite's lock; use SQLite's default locking, without nolock or unix-dotfile, " +
      "and use its .restore command instead of copying over the file",
  );
}
