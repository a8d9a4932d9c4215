/**
 * A journal's row records in its `target` who wrote it, because a stored copy of a database and its journal looks like an
 * unfinished transaction. Releases before 0.13 ignore a file's target, and clear it whenever they change the row.
 */
import type { Entry } from "./entry.ts";
import type { Path } from "./stored_format.ts";
import { databaseOf } from "./unnamed/sqlite_files.ts";

/**
 * - `sqlite`: it was written under SQLite's write lock on the database, and is followed by that database's inode.
 * - `lockless`: SQLite wrote it without POSIX locks, as with `nolock=1`. The inode follows too.
 * - `unsure`: an owner that left no mark ended without stopping cleanly. The inode follows too.
 * - `stored`: anything else.
 */
export type JournalMark = "sqlite" | "lockless" | "unsure" | "stored";

export class JournalMarks {
  readonly #byPath: ReadonlyMap<Path, Entry>;
  /** A journal that is renamed loses its mark. */
  readonly #marks = new WeakMap<Entry, { readonly path: Path; readonly target: string }>();

  constructor(byPath: ReadonlyMap<Path, Entry>) {
    this.#byPath = byPath;
  }

  /** The next batch that has the journal stores its mark. Returns whether that has changed. */
  set(path: Path, mark: JournalMark): boolean {
    const [entry, target] = [this.#byPath.get(path), this.#targetFor(path, mark)];
    if (entry === undefined || this.targetOf(path) === target) return false;
    this.#marks.set(entry, { path, target });
    return true;
  }

  /** Returns the target to store for a regular file. */
  targetOf(path: Path): string | undefined {
    if (!path.endsWith("-journal")) return undefined;
    const marked = this.#marks.get(this.#byPath.get(path)!);
    return marked?.path === path ? marked.target : "stored";
  }

  /** Returns the mark that this owner has given a path, or undefined unless that is a journal's. */
  markOf(path: Path): JournalMark | undefined {
    return this.markIn(path, this.targetOf(path) ?? "");
  }

  /** Returns undefined if a stored target has no mark. A mark ends when its database is replaced. */
  markIn(path: Path, target: string): JournalMark | undefined {
    if (target === "") return undefined;
    return (["sqlite", "lockless", "unsure"] as const).find((mark) =>
      target === this.#targetFor(path, mark)
    ) ?? "stored";
  }

  #targetFor(path: Path, mark: JournalMark): string {
    return mark === "stored" ? mark : `${mark} ${this.#byPath.get(databaseOf(path))?.inode}`;
  }
}
