import { RESERVED_LOCK, SHARED_LOCK } from "../../../core/mount/database_locks.ts";
import { databaseOf } from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import { Errno, fromRaw, SystemError } from "../system/libc.ts";
import type { OpenFile } from "./inode.ts";
import { type Link, type LocalInode, openLink, rawPathOf } from "./local_inode.ts";
import { isCallOf, isNewerThanMount, processOf } from "./request_origin.ts";

/**
 * Keeps a connection from the side files of a database that it has not opened through this mount, such as one from
 * before a takeover. SQLite locks a database before it uses those files, so such a process has no lock here.
 */
export class ForeignConnections {
  readonly #report: (message: string) => void;
  readonly #locked = new Set<LocalInode>();
  /** The open files that have never asked for a lock, with the threads that opened them. */
  readonly #lockless = new Map<OpenFile, { readonly inode: LocalInode; readonly thread: number }>();

  constructor(report: (message: string) => void) {
    this.#report = report;
  }

  noteOpen(inode: LocalInode, file: OpenFile, thread: number): void {
    this.#lockless.set(file, { inode, thread });
  }

  /** Call when a file asks for a lock, or is closed. */
  forget(file: OpenFile): void {
    this.#lockless.delete(file);
  }

  /**
   * Whether a process may roll a journal back without locks, as with `nolock=1`. It must have opened the database
   * through this mount, and the journal's writer must be gone. A process that is older than the mount never may, because
   * the request could come from a former connection next to a new one that has not asked for a lock yet.
   */
  mayRecoverWithoutLock(journal: LocalInode, thread: number): boolean {
    const openers = this.#lockless.values().filter(({ inode }) =>
      isDatabaseOf(inode, journal) && inode.locks.writerAt(RESERVED_LOCK) === undefined &&
      inode.locks.writerAt(SHARED_LOCK) === undefined
    ).toArray();
    const pid = openers.length === 0 ? undefined : processOf(thread);
    return pid !== undefined && isNewerThanMount(pid) &&
      openers.some((opener) => isCallOf(pid, opener.thread));
  }

  /** Call after each change to a file's locks. */
  noteLocks(inode: LocalInode): void {
    if (inode.locks.some(isDatabaseLock)) this.#locked.add(inode);
    else this.#locked.delete(inode);
  }

  /** Throws unless a process has locked a side file's database, or a deleted file, which may have had that name. */
  requireLock(side: LocalInode, isOwn: (pid: number) => boolean): void {
    const hasName = (database: LocalInode): boolean =>
      database.links.length === 0 || isDatabaseOf(database, side);
    const hasLock = ({ locks }: LocalInode): boolean =>
      locks.some((lock) => isDatabaseLock(lock) && isOwn(lock.pid));
    if (this.#locked.values().some((database) => hasName(database) && hasLock(database))) return;
    // An empty file has nothing to protect. It may be the mount point of a database from another volume.
    if (!side.links.some(hasDatabase)) return;
    this.#report(
      `Cannot use ${
        fromRaw(rawPathOf(side) ?? "a side file")
      }: the process has not locked its database through ` +
        "this mount, so it probably opened that before the mount started; reopen the connection",
    );
    throw new SystemError(Errno.PERM);
  }
}

function isDatabaseOf({ links }: LocalInode, side: LocalInode): boolean {
  return links.some(({ parent, name }) =>
    side.links.some((link) => link.parent === parent && databaseOf(link.name) === name)
  );
}

function isDatabaseLock({ first, last }: RangeLock): boolean {
  return first <= SHARED_LOCK && SHARED_LOCK <= last;
}

function hasDatabase({ parent, name }: Link): boolean {
  using database = openLink({ parent, name: databaseOf(name) });
  return database !== undefined && database.status().size > 0;
}
