import { RangeLocks } from "../../../core/mount/range_locks.ts";
import { Caching } from "../fuse/replies.ts";
import { type AttributeChanges, TRANSFER_BYTES_MAX } from "../fuse/request.ts";
import { Descriptor, type FileStatus, Mode } from "../system/descriptor.ts";
import {
  At,
  checked,
  cString,
  Errno,
  hasErrno,
  libc,
  Open,
  type RawText,
  SystemError,
} from "../system/libc.ts";
import type { Inode, OpenFile } from "./inode.ts";

/** Reads are answered immediately, so they can share a buffer. */
const READ_BUFFER = new Uint8Array(TRANSFER_BYTES_MAX);

/** A name in a directory. */
export interface Link {
  readonly parent: LocalInode;
  readonly name: RawText;
}

export function identityOf({ device, inode, mode }: FileStatus): string {
  return `${device}:${inode}:${mode & Mode.TYPE}`;
}

/** Applies the changes of owner and mode. */
export function changeAccess(file: Descriptor, { uid, gid, mode }: AttributeChanges): void {
  if (uid !== undefined || gid !== undefined) file.chown(uid ?? -1, gid ?? -1);
  if (mode !== undefined) checked(libc.chmod(cString(file.path), mode));
}

/**
 * A file or directory that passes through to the local disk. It is found by name when it is needed, because the
 * kernel can remember more inodes than a process may have descriptors.
 */
export class LocalInode implements Inode {
  readonly locks: RangeLocks = new RangeLocks();
  /** The names by which the kernel knows this inode. */
  links: Link[] = [];
  /** They reach the file even after it is deleted. The root has one for as long as it is mounted. */
  readonly descriptors: Set<Descriptor> = new Set();

  constructor(readonly id: number, readonly identity: string) {}

  /** Calls `work` with a descriptor. No symbolic link is followed, so the mount never leaves its directory. */
  use<T>(work: (file: Descriptor) => T): T {
    for (const file of this.descriptors) return work(file);
    for (const link of this.links) {
      using file = openLink(link);
      if (file !== undefined && identityOf(file.status()) === this.identity) return work(file);
    }
    // The kernel then looks up the path again.
    throw new SystemError(this.links.length === 0 ? Errno.NOENT : Errno.STALE);
  }

  status(): FileStatus {
    return this.use((file) => file.status());
  }

  change(changes: AttributeChanges, opened: OpenFile | undefined): void {
    const { size, times } = changes;
    this.use((file) => {
      changeAccess(file, changes);
      if (size !== undefined && opened !== undefined) opened.truncate(size);
      else if (size !== undefined) checked(libc.truncate(cString(file.path), BigInt(size)));
      if (times !== undefined) checked(libc.utimensat(At.FDCWD, cString(file.path), times, 0));
    });
  }

  /** The kernel itself applies the other flags, such as O_APPEND and O_SYNC. */
  open(flags: number): OpenFile {
    return this.adopt(this.use((file) => Descriptor.open(file.path, flags & Open.ACCMODE)));
  }

  /** Takes ownership of a descriptor for this file. */
  adopt(file: Descriptor): OpenFile {
    const caching = this.descriptors.size === 0 ? Caching.fresh : Caching.kept;
    this.descriptors.add(file);
    return {
      caching,
      read: (at, length) => READ_BUFFER.subarray(0, file.readAt(READ_BUFFER.subarray(0, length), at)),
      write: (at, bytes) => file.writeAt(bytes, at),
      truncate: (size) => file.truncate(size),
      allocate: (at, length, mode) =>
        void checked(libc.fallocate(file.number, mode, BigInt(at), BigInt(length))),
      sync: () => file.sync(),
      close: () => {
        this.descriptors.delete(file);
        file.close();
      },
    };
  }
}

function openLink({ parent, name }: Link): Descriptor | undefined {
  try {
    return parent.use((directory) => directory.child(name, Open.PATH | Open.NOFOLLOW));
  } catch (error) {
    if (hasErrno(error, Errno.NOENT) || hasErrno(error, Errno.STALE)) return undefined;
    throw error;
  }
}
