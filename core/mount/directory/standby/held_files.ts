import { type FileRow, parentOf, type Path, TOP, typeOf } from "../stored_format.ts";
import { partsOf } from "../unnamed/sqlite_files.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** The databases in which SQLite has a read transaction, and the changes that wait for those to end. */
export class HeldFiles {
  /** The paths whose rows the next pass must read, although the cluster may not list them as changed again. */
  readonly deferred: Set<Path> = new Set();
  readonly #copy: WorkingCopy;
  readonly #readerCounts = new Map<Path, number>();

  constructor(copy: WorkingCopy) {
    this.#copy = copy;
  }

  get databases(): Iterable<Path> {
    return this.#readerCounts.keys();
  }

  has(database: Path): boolean {
    return this.#readerCounts.has(database);
  }

  hold(database: Path): void {
    this.#readerCounts.set(database, (this.#readerCounts.get(database) ?? 0) + 1);
  }

  release(database: Path): void {
    const count = (this.#readerCounts.get(database) ?? 0) - 1;
    if (count > 0) this.#readerCounts.set(database, count);
    else this.#readerCounts.delete(database);
  }

  releaseAll(): void {
    this.#readerCounts.clear();
  }

  /** Changing a name changes its directory's time, so the directory's row is needed again too. */
  defer(path: Path): void {
    this.deferred.add(path);
    if (parentOf(path) !== TOP) this.deferred.add(parentOf(path));
  }

  /**
   * Returns the paths that a pass may change now, and defers the others.
   * @param paths sorted, so that a directory precedes its content
   */
  select(paths: readonly Path[], rows: ReadonlyMap<Path, FileRow | undefined>): readonly Path[] {
    if (this.#readerCounts.size === 0) return paths;
    const { byPath } = this.#copy;
    const fixed = this.#fixedPaths(rows);
    // An inode must not get a second entry under its new name.
    const inodes = new Set([...fixed].map((path) => byPath.get(path)?.inode ?? -1));
    return paths.filter((path) => {
      const row = rows.get(path);
      const lacksDirectory = fixed.has(parentOf(path)) && row !== undefined;
      if (!fixed.has(path) && !lacksDirectory && !inodes.has(row?.inode ?? 0)) return true;
      fixed.add(path);
      this.defer(path);
      return false;
    });
  }

  /** Returns the held files under all their names, and the directories above them that the cluster has replaced. */
  #fixedPaths(rows: ReadonlyMap<Path, FileRow | undefined>): Set<Path> {
    const { byPath } = this.#copy;
    const files = [...this.#readerCounts.keys()].flatMap(partsOf).flatMap((path) =>
      byPath.get(path)?.paths ?? path
    );
    const fixed = new Set(files);
    for (const path of files) {
      for (let above = parentOf(path); above !== TOP; above = parentOf(above)) {
        const row = rows.get(above);
        const stays = typeOf(row) === "directory" && row!.inode === (byPath.get(above) ?? row!).inode;
        if (rows.has(above) && !stays) fixed.add(above);
      }
    }
    return fixed;
  }
}
