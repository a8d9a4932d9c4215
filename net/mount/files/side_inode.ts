import type { CommittedView } from "../../../core/mount/directory/standby/committed_view.ts";
import { RangeLocks } from "../../../core/mount/range_locks.ts";
import { WAL_HEADER_BYTES, walHeaderFor } from "../../../core/mount/sqlite_format/wal_format.ts";
import { Caching } from "../fuse/replies.ts";
import { type Descriptor, type FileStatus, Mode } from "../system/descriptor.ts";
import { Errno, hasErrno, Open, type RawText, SystemError } from "../system/libc.ts";
import type { Inode, OpenFile } from "./inode.ts";

/** SQLite identifies files by their inode numbers, so a side file's must not be one that the disk uses. */
const FIRST_NUMBER = 1n << 51n;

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
 * so this inode shows whichever file has its path. It is empty while there is none, or while the file is hidden.
 */
export class SideInode implements Inode, OpenFile {
  readonly locks: RangeLocks = new RangeLocks();
  readonly caching: number = Caching.fresh;
  readonly #root: Descriptor;
  readonly #views: () => CommittedView[];
  #status: FileStatus;
  /** A new salt in a substitute WAL makes SQLite drop its cached pages. */
  #salt = 1n;

  /**
   * @param status gives the owner and the mode until the file exists
   * @param views returns the views of the database while SQLite has locked it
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
    this.#status = status;
    this.#views = views;
  }

  /** Call when the database has changed, before the kernel drops its cache. */
  noteChange(): void {
    this.#salt++;
  }

  status(): FileStatus {
    using file = this.#open(Open.PATH);
    const status = this.#status = file?.status() ?? { ...this.#status, size: 0, blocks: 0 };
    return {
      ...status,
      inode: FIRST_NUMBER + BigInt(this.id),
      size: this.#substituteFor(file)?.length ?? status.size,
    };
  }

  open(flags: number): OpenFile {
    return (flags & Open.ACCMODE) === Open.RDONLY ? this : this.write();
  }

  read(at: number, length: number): Uint8Array {
    using file = this.#open(Open.RDONLY);
    const substitute = this.#substituteFor(file);
    if (substitute !== undefined) return substitute.subarray(at, at + length);
    const bytes = new Uint8Array(length);
    return bytes.subarray(0, file?.readAt(bytes, at) ?? 0);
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
   * Returns the content to show for a WAL that is in use and has no frames. Without a header, a read-only connection
   * assumes a change before each transaction, so a backup in steps restarts forever. With nothing after the header, it
   * fails with `SQLITE_PROTOCOL`.
   */
  #substituteFor(file: Descriptor | undefined): Uint8Array | undefined {
    const pageSize = this.path.endsWith("-wal") ? this.#views()[0]?.walPageSize : undefined;
    if (pageSize === undefined || (file?.status().size ?? 0) > WAL_HEADER_BYTES) return undefined;
    return Uint8Array.of(...walHeaderFor(pageSize, this.#salt), 0);
  }

  #open(flags: number): Descriptor | undefined {
    const isHidden = this.path.endsWith("-journal") && this.#views().some((view) => view.hidesJournal);
    return isHidden ? undefined : openBelow(this.#root, this.path, flags);
  }
}
