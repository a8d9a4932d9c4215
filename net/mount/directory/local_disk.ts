import type { LocalDirectory, LocalFile, LocalStatus } from "../../../core/mount/directory/ports.ts";
import { type Attributes, type Path, TOP, typeOf } from "../../../core/mount/directory/stored_format.ts";
import { identityOf } from "../files/local_inode.ts";
import type { MountDirectory } from "../mount_directory.ts";
import { Descriptor, type FileStatus, readProcFile, type Timestamp } from "../system/descriptor.ts";
import { NS_PER_SECOND, setModifiedTime } from "../system/file_times.ts";
import { At, checked, cString, Errno, hasErrno, libc, Open, SystemError, toRaw } from "../system/libc.ts";

const OWNER_ALL = 0o700;
const FLAGS = { read: Open.RDONLY, write: Open.RDWR, create: Open.RDWR | Open.CREAT | Open.EXCL } as const;

export function localStatusOf(status: FileStatus): LocalStatus {
  const { mode, uid, gid, size, inode, links, modified, changed, isVolume } = status;
  const [modifiedNs, changedNs] = [nanosecondsOf(modified), nanosecondsOf(changed)];
  return {
    identity: identityOf(status),
    inode,
    links,
    mode,
    uid,
    gid,
    size,
    modifiedNs,
    changedNs,
    isVolume,
  };
}

/** Reaches the directory underneath the mount through its descriptor, one name at a time, so no path can leave it. */
export class LocalDisk implements LocalDirectory, Disposable {
  readonly path: Path;
  readonly keepsOwners: boolean = libc.geteuid() === 0;
  readonly bootId: string = readProcFile("/proc/sys/kernel/random/boot_id").trim();
  readonly isNew: boolean;
  readonly #root: Descriptor;

  constructor({ path, descriptor, isNew = false }: MountDirectory) {
    this.isNew = isNew;
    this.path = toRaw(path);
    this.#root = descriptor.child(".", Open.RDONLY | Open.DIRECTORY);
  }

  status(path: Path): LocalStatus | undefined {
    return unlessMissing(() => this.#at(path, (parent, name) => localStatusOf(parent.status(name))));
  }

  *list(path: Path): Iterable<[Path, LocalStatus]> {
    using directory = this.#openDirectory(path);
    for (const { name } of permitted(directory, () => directory.list())) {
      if (name === "." || name === "..") continue;
      const status = unlessMissing(() => permitted(directory, () => directory.status(name)));
      if (status !== undefined) yield [name, localStatusOf(status)];
    }
  }

  openDescriptor(path: Path, access: keyof typeof FLAGS): Descriptor {
    return this.#at(path, (parent, name) => {
      // A FIFO that has taken the name must not block this thread.
      const open = (): Descriptor => parent.child(name, FLAGS[access] | Open.NOFOLLOW | Open.NONBLOCK, 0o600);
      return access === "create" ? open() : permittedChild(parent, name, open);
    });
  }

  open(path: Path, access: keyof typeof FLAGS): LocalFile {
    const file = this.openDescriptor(path, access);
    return {
      status: () => localStatusOf(file.status()),
      readAt: (into, offset) => file.readAt(into, offset),
      writeAt: (bytes, offset) => file.writeAt(bytes, offset),
      truncate: (size) => file.truncate(size),
      sync: () => file.sync(),
      [Symbol.dispose]: () => file.close(),
    };
  }

  readLink(path: Path): string {
    return this.#at(path, (parent, name) => parent.readLink(name).toString("latin1"));
  }

  makeDirectory(path: Path): void {
    this.#at(path, ({ number }, name) => checked(() => libc.mkdirat(number, cString(name), OWNER_ALL)));
  }

  makeSymlink(path: Path, target: string): void {
    this.#at(
      path,
      ({ number }, name) => checked(() => libc.symlinkat(cString(target), number, cString(name))),
    );
  }

  link(from: Path, to: Path): void {
    this.#between(from, to, libc.linkat);
  }

  rename(from: Path, to: Path): void {
    this.#between(from, to, libc.renameat2);
  }

  remove(path: Path): void {
    this.#at(path, ({ number }, name) => checked(() => libc.unlinkat(number, cString(name), 0)));
  }

  removeDirectory(path: Path): void {
    this.#at(path, ({ number }, name) => checked(() => libc.unlinkat(number, cString(name), At.REMOVEDIR)));
  }

  setAttributes(path: Path, { mode, uid, gid, modifiedNs }: Attributes): void {
    this.#at(path, (parent, name) => {
      using file = parent.child(name, Open.PATH | Open.NOFOLLOW);
      const status = file.status();
      if (this.keepsOwners && (status.uid !== uid || status.gid !== gid)) file.chown(uid, gid);
      if (typeOf(status) !== "symlink" && status.mode !== mode) chmod(file, mode);
      setModifiedTime(parent.number, name, modifiedNs);
    });
  }

  freeBytes(): number {
    const [, blockBytes = 0n, , , availableBlocks = 0n] = this.#root.fileSystem();
    return Number(blockBytes * availableBlocks);
  }

  async syncDirectory(path: Path): Promise<void> {
    using directory = this.#at(path, (parent, name) => parent.child(name, Open.DIRECTORY | Open.NOFOLLOW));
    await directory.sync();
  }

  async syncAll(): Promise<void> {
    if (await libc.syncfsLater(this.#root.number) < 0) throw new SystemError(Errno.IO);
  }

  [Symbol.dispose](): void {
    this.#root.close();
  }

  /** Calls `work` with a path's directory and last name. It may be called twice. */
  #at<T>(path: Path, work: (parent: Descriptor, name: Path) => T): T {
    const slash = path.lastIndexOf("/");
    if (slash < 0) return permitted(this.#root, () => work(this.#root, path === TOP ? "." : path));
    using parent = this.#openDirectory(path.slice(0, slash));
    return permitted(parent, () => work(parent, path.slice(slash + 1)));
  }

  #openDirectory(path: Path): Descriptor {
    let current = this.#root;
    for (const name of path === TOP ? ["."] : path.split("/")) {
      const parent = current;
      using _opened = parent === this.#root ? undefined : parent;
      current = permitted(parent, () => parent.child(name, Open.PATH | Open.DIRECTORY | Open.NOFOLLOW));
    }
    return current;
  }

  /** Moving a directory needs write permission on it too. */
  #between(from: Path, to: Path, call: typeof libc.renameat2): void {
    this.#at(from, (source, oldName) =>
      this.#at(to, (target, newName) =>
        permittedChild(
          source,
          oldName,
          () => checked(() => call(source.number, cString(oldName), target.number, cString(newName), 0)),
        )));
  }
}

/** An application may take its own permissions away, as git does. A user other than root then restores them briefly. */
function permitted<T>(file: Descriptor, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!hasErrno(error, Errno.ACCES)) throw error;
    return withOwnerAccess(file, work, error);
  }
}

function permittedChild<T>(parent: Descriptor, name: Path, work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (!hasErrno(error, Errno.ACCES)) throw error;
    using file = parent.child(name, Open.PATH | Open.NOFOLLOW);
    return withOwnerAccess(file, work, error);
  }
}

function withOwnerAccess<T>(file: Descriptor, work: () => T, denial: unknown): T {
  const { mode, uid } = file.status();
  if (uid !== libc.geteuid() || (mode & OWNER_ALL) === OWNER_ALL) throw denial;
  chmod(file, mode | OWNER_ALL);
  try {
    return work();
  } finally {
    chmod(file, mode);
  }
}

function chmod(file: Descriptor, mode: number): void {
  checked(() => libc.chmod(cString(file.path), mode & 0o7777));
}

function unlessMissing<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if ([Errno.NOENT, Errno.NOTDIR, Errno.NAMETOOLONG].some((errno) => hasErrno(error, errno))) {
      return undefined;
    }
    throw error;
  }
}

function nanosecondsOf({ seconds, nanoseconds }: Timestamp): bigint {
  return seconds * NS_PER_SECOND + BigInt(nanoseconds);
}
