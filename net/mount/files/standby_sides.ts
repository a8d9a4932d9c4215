import { SIDE_SUFFIX } from "../../../core/mount/directory/exclusions.ts";
import type { CommittedView } from "../../../core/mount/directory/standby/committed_view.ts";
import { joinPath, type Path } from "../../../core/mount/directory/stored_format.ts";
import { databaseOf } from "../../../core/mount/directory/unnamed/sqlite_files.ts";
import { type Descriptor, type DirectoryEntry, Mode } from "../system/descriptor.ts";
import { Errno, Open, SystemError } from "../system/libc.ts";
import { identityOf, type Link, type LocalInode, openLink, rawPathOf } from "./local_inode.ts";
import { openBelow, SideInode, sideNumber } from "./side_inode.ts";

/** Returns the database files at a path that have SQLite's lock. A replaced file shares its path. */
type LockedFiles = (database: Path) => { readonly file: LocalInode; readonly view: CommittedView }[];

/** The inodes of a standby's journals, WALs and WAL indexes. */
export class StandbySides {
  readonly #root: Descriptor;
  readonly #isFollowed: (path: Path) => boolean;
  readonly #lockedAt: LockedFiles;
  readonly #sides = new Map<Path, SideInode>();
  /** The identity of the database file that each WAL index belongs to. */
  readonly #indexed = new WeakMap<SideInode, string | undefined>();

  constructor(root: Descriptor, isFollowed: (path: Path) => boolean, lockedAt: LockedFiles) {
    this.#root = root;
    this.#isFollowed = isFollowed;
    this.#lockedAt = lockedAt;
  }

  /**
   * Returns undefined unless the name is a side file's. A reader in WAL mode needs both of its files, so they exist
   * while such a database is locked.
   */
  find({ parent, name }: Link, newId: () => number): SideInode | undefined {
    const path = this.#sidePath({ parent, name });
    if (path === undefined) return undefined;
    using file = openBelow(this.#root, path, Open.PATH);
    if (file === undefined && hasEntry(parent, name)) return undefined;
    const database = databaseOf(path);
    const locked = this.#lockedAt(database).find(({ view }) => view.mayUseWal && !path.endsWith("-journal"));
    const status = (file ?? locked?.file)?.status();
    if (status === undefined) throw new SystemError(Errno.NOENT);
    const views = (): CommittedView[] => this.#lockedAt(database).map(({ view }) => view);
    if (path.endsWith("-shm")) this.#retireIndex(database);
    const known = this.#sides.get(path);
    if (known !== undefined) return known;
    const side: SideInode = new SideInode(newId(), path, this.#root, status, views, () => {
      if (this.#sides.get(path) === side) this.#sides.delete(path);
    });
    this.#sides.set(path, side);
    if (path.endsWith("-shm")) this.#indexed.set(side, this.#identityAt(database));
    return side;
  }

  /** Returns a directory's entry with the inode number that `find` gives it. */
  listed(parent: LocalInode, entry: DirectoryEntry): DirectoryEntry {
    const path = entry.type === Mode.FILE >> 12 ? this.#sidePath({ parent, name: entry.name }) : undefined;
    return path === undefined ? entry : { ...entry, inode: sideNumber(path) };
  }

  /** Whether a WAL index belongs to the file that now has its database's path. */
  isCurrent(index: SideInode): boolean {
    this.#retireIndex(databaseOf(index.path));
    return this.#sides.get(index.path) === index;
  }

  /** Returns undefined unless the name has a side file's suffix, and is replicated. */
  #sidePath({ parent, name }: Link): Path | undefined {
    const directory = SIDE_SUFFIX.test(name) ? rawPathOf(parent) : undefined;
    const path = directory === undefined ? undefined : joinPath(directory, name);
    return path !== undefined && this.#isFollowed(path) ? path : undefined;
  }

  /** A replacement gets a new index, whose locks are independent of the former file's connections. */
  #retireIndex(database: Path): void {
    const [index, identity] = [this.#sides.get(`${database}-shm`), this.#identityAt(database)];
    if (index !== undefined && identity !== undefined && this.#indexed.get(index) !== identity) {
      this.#sides.delete(index.path);
    }
  }

  #identityAt(path: Path): string | undefined {
    using file = openBelow(this.#root, path, Open.PATH);
    return file && identityOf(file.status());
  }
}

function hasEntry(parent: LocalInode, name: string): boolean {
  using entry = openLink({ parent, name });
  return entry !== undefined;
}
