import { createHash } from "node:crypto";
import type { CommittedView } from "../../../core/mount/directory/standby/committed_view.ts";
import { RangeLocks } from "../../../core/mount/range_locks.ts";
import { walHeaderFor, WalLayout } from "../../../core/mount/sqlite_format/wal_format.ts";
import { Caching } from "../fuse/replies.ts";
import { type Descriptor, type FileStatus, Mode } from "../system/descriptor.ts";
import { Errno, hasErrno, Open, type RawText, SystemError } from "../system/libc.ts";
import type { Inode, OpenFile } from "./inode.ts";

/** SQLite identifies files by their inode numbers, so a side file's must not be one that the disk uses. */
const FIRST_NUMBER = 1n << 51n;
const NUMBER_BYTES = 6;

/** Returns a side file's inode number. It depends only on the path, so a listing can give it before any lookup. */
export function sideNumber(path: RawText): bigint {
  return FIRST_NUMBER + BigInt(createHash("sha256").update(path).digest().readUIntBE(0, NUMBER_BYTES));
}

/** Opens the regular file at a path below a directory, without following a link. Returns undefined if there is none. */
export function openBelow(root: Descriptor, path: RawText, flags: number): Descriptor | undefined {
  const [first, ...rest] = path.split("/");
  try {
    using child = root.child(first!, Open.PATH | Open.NOFOLLOW);
    const type = child.status().mode & Mode.TYPE;
    if (rest.length > 0) return type === Mode.DIRECTORY ? openBelow(child, rest.join("/"), flags) : undefined;
    return type === Mode.FILE ? root.child(first!, flags | Open.NOFOLLOW | Open.NONBLOCK) : undefined;
  } catch (error) {
    if (!hasErrno(error, Errno.NOENT)) throw error;
  }
}

/**
 * A journal, WAL or WAL index on a standby. The owner deletes and creates these files while a reader keeps them open,
 * so this inode shows whichever file has its path. It is empty while there is none. SQLite gets a substitute.
 */
export class SideInode implements Inode, OpenFile {
  readonly locks: RangeLocks = new RangeLocks();
  readonly caching: number = Caching.fresh;
  readonly #root: Descriptor;
  readonly #views: () => CommittedView[];
  readonly #number: bigint;
  #status: FileStatus;

  /**
   * @param status gives the owner and the mode until the file exists
   * @param views returns the views of the database while SQLite uses it
   */
  constructor(
    readonly id: number,
    readonly path: RawText,
    root: Descriptor,
    status: FileStatus,
    views: () => CommittedView[],
    readonly forget: () => void,
  ) {
    this.#root = root;
    this.#number = sideNumber(path);
    this.#status = status;
    this.#views = views;
  }

  /** All programs see the same size, because the kernel cuts everyone's reads at the one that it saw last. */
  status(): FileStatus {
    using file = this.#open(Open.PATH);
    const status = this.#status = file?.status() ?? { ...this.#status, size: 0, blocks: 0 };
    return {
      ...status,
      inode: this.#number,
      size: Math.max(status.size, this.#minimumSize),
    };
  }

  open(flags: number): OpenFile {
    return (flags & Open.ACCMODE) === Open.RDONLY ? this : this.write();
  }

  /** Opens the file for a connection, which gets its pages from the database. The kernel's cache keeps the real bytes. */
  openSubstitute(): OpenFile {
    const { write, sync, close } = this;
    const read = (at: number, length: number): Uint8Array => {
      const [view] = this.#views();
      // SQLite fails on such a journal if it is hot.
      if (view === undefined || view.unreadable === "journal" && this.path.endsWith("-journal")) {
        return this.read(at, length);
      }
      const bytes = new Uint8Array(length);
      const wal = this.path.endsWith("-wal") ? view.emptyWal : undefined;
      if (wal !== undefined) bytes.set(walHeaderFor(wal.pageSize, wal.salt).subarray(at, at + length));
      return bytes;
    };
    return {
      caching: Caching.none | Caching.kept,
      read,
      write,
      truncate: write,
      allocate: write,
      sync,
      close,
    };
  }

  read(at: number, length: number): Uint8Array {
    using file = this.#open(Open.RDONLY);
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, Math.max(file?.readAt(bytes, at) ?? 0, this.#minimumSize - at));
  }

  write(): never {
    throw new SystemError(Errno.ROFS);
  }

  change(): void {
    this.write();
  }

  truncate(): void {
    this.write();
  }

  allocate(): void {
    this.write();
  }

  sync(): void {}

  close(): void {}

  /**
   * A WAL that is in use has space for one frame. Without a header, a read-only connection assumes a change before each
   * transaction, so a backup in steps restarts forever. With nothing after the header, it fails with `SQLITE_PROTOCOL`.
   */
  get #minimumSize(): number {
    const wal = this.path.endsWith("-wal") ? this.#views()[0]?.emptyWal : undefined;
    return wal === undefined ? 0 : new WalLayout(wal.pageSize).startOf(1);
  }

  #open(flags: number): Descriptor | undefined {
    return openBelow(this.#root, this.path, flags);
  }
}
