import { type Entry, stampOf } from "./entry.ts";
import { DirectoryError } from "./errors.ts";
import type { Exclusions } from "./exclusions.ts";
import { JournalMarks } from "./journal_marks.ts";
import type { LocalDirectory, LocalStatus } from "./ports.ts";
import {
  type FileRow,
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

/** After a rollback that undoes more owners than this, every file is compared with its bytes in the cluster. */
const HISTORY_MAX = 32;

/** Paths with their local status, which is undefined for a missing file. */
export type LocalChanges = Map<Path, LocalStatus | undefined>;

/** The local directory, and the record of which of its files the cluster has. Only those may be overwritten. */
export class WorkingCopy {
  readonly byPath: Map<Path, Entry> = new Map();
  readonly journalMarks: JournalMarks = new JournalMarks(this.byPath);
  /** How often `reset` was called. */
  resetCount = 0;
  /** The last position that was seen of each recent writer, with the newest at the end. */
  history: readonly Position[] = [];

  constructor(readonly disk: LocalDirectory, readonly exclusions: Exclusions) {}

  /** No local file has content from after this position. */
  get position(): Position {
    return this.history.at(-1) ?? START;
  }

  set position(position: Position) {
    const earlier = this.history.filter(({ writer }) => writer !== position.writer);
    this.history = [...earlier, position].slice(-HISTORY_MAX);
  }

  /** Gives a path to an entry, or to none. */
  name(path: Path, entry: Entry | undefined): void {
    this.byPath.get(path)?.removePath(path);
    if (entry === undefined) return void this.byPath.delete(path);
    entry.addPath(path);
    this.byPath.set(path, entry);
  }

  *entries(): Generator<Entry> {
    for (const [path, entry] of this.byPath) if (entry.paths[0] === path) yield entry;
  }

  /** Forgets what the cluster had, because its history has changed. */
  reset(): void {
    this.byPath.clear();
    this.history = [];
    this.resetCount++;
  }

  /** Whether a path has a row's inode and version, or is as absent as the row. */
  isAt(path: Path, row: FileRow | undefined): boolean {
    const entry = this.byPath.get(path);
    return entry?.inode === row?.inode && entry?.version === row?.version;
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
    const seen = new Set<Path>();
    for (const [path, status] of this.walk(TOP, (path, status) => this.isExcluded(path, status))) {
      await turns.step();
      if (status.isVolume) {
        throw new DirectoryError(
          `${textOfPath(path)} is on another volume than the directory; add an --exclude for it, or move it`,
        );
      }
      const entry = this.byPath.get(path);
      seen.add(path);
      if (entry?.stamp === stampOf(status)) entry.accept(status);
      else changes.set(path, status);
    }
    await turns.each(this.byPath.keys(), (path) => seen.has(path) || changes.set(path, undefined));
    return changes;
  }
}
