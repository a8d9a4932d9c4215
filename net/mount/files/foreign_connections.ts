import { SHARED_LOCK } from "../../../core/mount/database_locks.ts";
import { databaseOf } from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import type { RangeLock } from "../../../core/mount/range_locks.ts";
import { Errno, fromRaw, SystemError } from "../system/libc.ts";
import { type Link, type LocalInode, openLink, rawPathOf } from "./local_inode.ts";

/**
 * Keeps a connection from the side files of a database that it has not opened through this mount, such as one from
 * before a takeover. SQLite locks a database before it uses those files, so such a process has no lock here.
 */
export class ForeignConnections {
  readonly #report: (message: string) => void;
  readonly #locked = new Set<LocalInode>();

  constructor(report: (message: string) => void) {
    this.#report = report;
  }

  /** Call after each change to a file's locks. */
  noteLocks(inode: LocalInode): void {
    if (inode.locks.some(isDatabaseLock)) this.#locked.add(inode);
    else this.#locked.delete(inode);
  }

  /** Throws unless a process has locked a side file's database, or a deleted file, which may have had that name. */
  requireLock(side: LocalInode, isOwn: (pid: number) => boolean): void {
    const hasName = ({ links }: LocalInode): boolean =>
      links.length === 0 ||
      links.some(({ parent, name }) =>
        side.links.some((link) => link.parent === parent && databaseOf(link.name) === name)
      );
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

function isDatabaseLock({ first, last }: RangeLock): boolean {
  return first <= SHARED_LOCK && SHARED_LOCK <= last;
}

function hasDatabase({ parent, name }: Link): boolean {
  using database = openLink({ parent, name: databaseOf(name) });
  return database !== undefined && database.status().size > 0;
}
