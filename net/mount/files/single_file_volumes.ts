/**
 * Through a bind mount of the database file alone, SQLite keeps its journal or WAL next to that mount. Until its
 * checkpoint, a writer makes the same calls on the database as a reader, so the mount must reject it when it opens the file.
 */
import { HEADER_BYTES, pageSizeOf } from "../../../core/pages/database_header.ts";
import { currentPath } from "../mount_directory.ts";
import { readProcFile } from "../system/descriptor.ts";
import { Errno, fromRaw, type RawText, SystemError, toRaw } from "../system/libc.ts";
import type { OpenFile } from "./inode.ts";
import { type LocalInode, rawPathOf } from "./local_inode.ts";

const FIX = "give the application the mount's whole directory";

/** Rejects the SQLite writers that can reach their database through a single-file volume. */
export class SingleFileVolumes {
  readonly #root: LocalInode;
  readonly #report: (message: string) => void;
  /** The files that are open for writing and had no SQLite header, as an empty or encrypted database has none. */
  readonly #unchecked = new WeakSet<OpenFile>();

  constructor(root: LocalInode, report: (message: string) => void) {
    this.#root = root;
    this.#report = report;
  }

  /** Call before a database is opened for writing. After `EROFS`, SQLite opens it for reading. */
  requireNone(name: RawText, thread: number): void {
    const mounts = mountsOf(thread);
    if (volumesIn(mounts, name).length === 0) return;
    const directory = toRaw(this.#root.use((descriptor) => currentPath({ descriptor })));
    const device = entriesOf(mountsOf(Deno.pid)).findLast(({ point }) => point === directory)?.device;
    const [volume] = volumesIn(mounts, name, device);
    if (volume === undefined) return;
    this.#report(
      `Cannot open ${fromRaw(name)} for writing: the process can reach it through the single-file volume ${
        fromRaw(volume)
      }, whose commits would not be replicated. Reads there can miss recent commits; ${FIX}`,
    );
    throw new SystemError(Errno.ROFS);
  }

  /** Call when an ordinary file was opened for reading and writing. It closes the file if it throws. */
  checkOpened(inode: LocalInode, file: OpenFile, thread: number): void {
    try {
      // An ordinary file is read without waiting.
      const header = file.read(0, HEADER_BYTES) as Uint8Array;
      if (header.length < HEADER_BYTES || pageSizeOf(header) === undefined) this.#unchecked.add(file);
      else this.#requireNoneFor(inode, thread);
    } catch (error) {
      file.close();
      throw error;
    }
  }

  /** Call before SQLite's lock is granted, which shows that the file is a database. */
  checkLocked(inode: LocalInode, file: OpenFile, thread: number): void {
    if (!this.#unchecked.has(file)) return;
    this.#requireNoneFor(inode, thread);
    this.#unchecked.delete(file);
  }

  #requireNoneFor(inode: LocalInode, thread: number): void {
    const path = rawPathOf(inode);
    if (path !== undefined) this.requireNone(path, thread);
  }
}

/** A process that the mount cannot inspect is noticed only at its checkpoint. */
export function foreignWalError(name: string): Error {
  return new Error(
    `A connection committed to ${name} through a WAL outside the mount, so the cluster lacks those commits, and ` +
      "the mount stops. They are in the -wal file next to the path that it opened, in the " +
      "application's own file system. If no other connection has written since, recover them by opening a backup " +
      `next to a copy of that file. Then delete the file, and ${FIX}`,
  );
}

/**
 * Returns where a replicated file is mounted without its WAL.
 * @param mounts the content of /proc/PID/mountinfo
 * @param device selects one of several walraft mounts
 */
export function volumesIn(mounts: RawText, name: RawText, device?: string): RawText[] {
  const own = entriesOf(mounts).filter((entry) => entry.device === (device ?? entry.device));
  const pointsOf = (file: RawText): RawText[] =>
    own.filter(({ root }) => root === `/${file}`).map(({ point }) => point);
  return pointsOf(name).filter((point) => !pointsOf(`${name}-wal`).includes(`${point}-wal`));
}

/** Returns walraft's entries. */
function entriesOf(mounts: RawText): Record<"device" | "root" | "point", RawText>[] {
  return mounts.split("\n").filter((line) => line.includes(" - fuse.walraft ")).map((line) => {
    const [, , device = "", root = "", point = ""] = line.split(" ").map(unescaped);
    return { device, root, point };
  });
}

function unescaped(field: RawText): RawText {
  return field.replace(/\\([0-7]{3})/g, (_, octal) => String.fromCharCode(parseInt(octal, 8)));
}

/** A thread in another PID namespace has the number 0, which /proc lacks. */
function mountsOf(thread: number): RawText {
  try {
    return readProcFile(`/proc/${thread}/mountinfo`);
  } catch {
    return "";
  }
}
