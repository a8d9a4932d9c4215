import { DirectoryError } from "./errors.ts";
import type { Exclusions } from "./exclusions.ts";
import type { LocalDirectory, LocalStatus } from "./ports.ts";
import {
  type FileType,
  joinPath,
  parentOf,
  type Path,
  type Position,
  START,
  textOfPath,
  TOP,
  typeOf,
} from "./stored_format.ts";
import type { Turns } from "./turns.ts";

/** A local file, directory or symbolic link that has rows in the cluster, or is about to get them. */
export class Entry {
  paths: readonly Path[] = [];
  /** The local file has every change up to this version. */
  version = 0;
  truncated = 0;
  /** The file's status when the cluster last had all of it, or "" if it has changed since. */
  stamp = "";
  /** The file's stamp after the owner's last change to it, or "" for a new file. */
  written = "";
  /** See `LocalStatus`. It is "" until this process has seen the file. */
  identity = "";
  /** Whether the cluster may have chunks of this inode. */
  isStored = true;
  /** Where its content is read while it is being sent ahead of its first replicated name. */
  source: Path | undefined;

  constructor(public inode: number, readonly type: keyof typeof FileType) {}

  /** Records that the cluster has the file as it is now. */
  accept(status: LocalStatus): void {
    this.stamp = stampOf(status);
    this.identity = status.identity;
  }

  /** Like a comparison of stamps, but it ignores the change time, which a new hard link also sets. */
  resembles(status: LocalStatus | undefined): boolean {
    return status !== undefined && this.stamp.startsWith(visibleStampOf(status));
  }

  /** Whether a file has changed without passing through the owner's mount. */
  wasBypassed(status: LocalStatus): boolean {
    const expected = this.stamp || this.written;
    return expected !== "" && this.type !== "directory" && !expected.startsWith(visibleStampOf(status));
  }
}

/** A directory's size and times also change with its excluded files. */
export function stampOf(status: LocalStatus): string {
  return typeOf(status) === "directory" ? visibleStampOf(status) : visibleStampOf(status) + status.changedNs;
}

export function visibleStampOf(status: LocalStatus): string {
  const { mode, uid, gid, inode, size, modifiedNs } = status;
  const fields = typeOf(status) === "directory"
    ? [mode, uid, gid, ""]
    : [mode, uid, gid, inode, size, modifiedNs, ""];
  return fields.join(":");
}

/** Paths with their local status, which is undefined for a missing file. */
export type LocalChanges = Map<Path, LocalStatus | undefined>;

/** The local directory, and the record of which of its files the cluster has. Only those may be overwritten. */
export class WorkingCopy {
  readonly byPath: Map<Path, Entry> = new Map();
  /** No local file has content from after this position. */
  position: Position = START;

  constructor(readonly disk: LocalDirectory, readonly exclusions: Exclusions) {}

  /** Gives a path to an entry, or to none. */
  name(path: Path, entry: Entry | undefined): void {
    const old = this.byPath.get(path);
    if (old !== undefined) old.paths = old.paths.filter((other) => other !== path);
    if (entry === undefined) return void this.byPath.delete(path);
    entry.paths = entry.paths.concat(path);
    this.byPath.set(path, entry);
  }

  *entries(): Generator<Entry> {
    for (const [path, entry] of this.byPath) if (entry.paths[0] === path) yield entry;
  }

  /** Forgets what the cluster had, because its history has changed. */
  reset(): void {
    this.byPath.clear();
    this.position = START;
  }

  isExcluded(path: Path, status: Pick<LocalStatus, "mode">): boolean {
    return this.exclusions.has(path, typeOf(status) === "directory");
  }

  makeDirectories(path: Path): void {
    if (this.disk.status(path) !== undefined) return;
    this.makeDirectories(parentOf(path));
    this.disk.makeDirectory(path);
  }

  /** Yields everything below a directory that is not skipped, with parents first. Sockets and FIFOs are omitted. */
  *walk(top: Path, skips: (path: Path, status: LocalStatus) => boolean): Generator<[Path, LocalStatus]> {
    const directories = [top];
    while (directories.length > 0) {
      const directory = directories.pop()!;
      for (const [name, status] of this.disk.list(directory)) {
        const path = joinPath(directory, name);
        if (typeOf(status) === undefined || skips(path, status)) continue;
        if (typeOf(status) === "directory") directories.push(path);
        yield [path, status];
      }
    }
  }

  /** Returns the paths that may have been added, changed or removed without the cluster. It reads no content. */
  async scan(turns: Turns): Promise<LocalChanges> {
    const changes: LocalChanges = new Map();
    const unseen = new Set(this.byPath.keys());
    for (const [path, status] of this.walk(TOP, (path, status) => this.isExcluded(path, status))) {
      await turns.step();
      if (status.isVolume) {
        throw new DirectoryError(
          `${textOfPath(path)} is on another volume than the directory; add an --exclude for it, or move it`,
        );
      }
      const entry = this.byPath.get(path);
      unseen.delete(path);
      if (entry?.stamp === stampOf(status)) entry.identity = status.identity;
      else changes.set(path, status);
    }
    for (const path of unseen) changes.set(path, undefined);
    return changes;
  }
}
