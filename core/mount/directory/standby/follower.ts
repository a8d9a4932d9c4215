import { assertDefined } from "../../../base/assert.ts";
import { RecentMap } from "../../../base/collections/recent_map.ts";
import { ChunkHashes } from "../chunk_hashes.ts";
import { compare, type Comparison } from "../differences/comparison.ts";
import { Download } from "./download.ts";
import { HeldFiles } from "./held_files.ts";
import { databaseOf, hasBegun, isDatabase, PAGE_BYTES_MIN, partsOf } from "../unnamed/sqlite_files.ts";
import { Entry, stampOf, visibleStampOf } from "../entry.ts";
import { ChangedUnderneath, DirectoryError } from "../errors.ts";
import { PRIVATE } from "../exclusions.ts";
import type { LocalStatus } from "../ports.ts";
import type { SetAside } from "../differences/set_aside.ts";
import { type FileRow, joinPath, parentOf, type Path, textOfPath, TOP, typeOf } from "../stored_format.ts";
import { Diverged, type Head, type Listing, RANGES_PER_QUERY, type StoredTree } from "./stored_tree.ts";
import { adoptTopMode } from "../top_mode.ts";
import type { Turns } from "../turns.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** A file waits here between losing its old name and getting its new one. */
const MOVING = `${PRIVATE}/moving`;
/** A pass starts again if a file or the database's history changes during it. */
const ATTEMPTS_MAX = 3;
/** A connection to a database that was deleted longer ago fails, unless it has read it since. */
const REMOVED_MAX = 10_000;

/**
 * Makes the working copy equal to the cluster's. It deletes and overwrites only what the cluster has had. A running
 * owner may add newer chunks during a pass, so only a pass under the lease is certain to end at one instant.
 */
export class Follower {
  /** The working copy has every change up to this version. If it is undefined, the next pass compares all files. */
  version: number | undefined;
  readonly held: HeldFiles;
  /** The paths that may have chunks from after their rows, or that a pass is changing. */
  readonly #mixed = new Set<Path>();
  /** The stamps of the databases that had all of their committed pages when they lost their path. */
  readonly #removedWhole = new RecentMap<string, true>(REMOVED_MAX);
  /** The databases that were updated alone since the last pass, so their rows can refer to missing files. */
  readonly #ahead = new Set<Path>();
  /** The databases that were updated for a reader since the last regular pass. */
  readonly #updated = new Set<Path>();
  /** Passes and updates of single databases take turns. It never rejects. */
  #turn: Promise<void> = Promise.resolve();
  /** The highest inode that the last complete pass could have given a name. */
  #lastInode = 0;
  /** The version of the last pass that no reader kept from a file. */
  #undeferredVersion = 0;
  readonly #copy: WorkingCopy;
  readonly #tree: StoredTree;
  readonly #setAside: SetAside;
  readonly #turns: Turns;
  readonly #download: Download;

  constructor(copy: WorkingCopy, tree: StoredTree, setAside: SetAside, turns: Turns, onProgress: () => void) {
    this.#download = new Download(copy.disk, tree, turns, onProgress);
    this.held = new HeldFiles(copy);
    this.#copy = copy;
    this.#tree = tree;
    this.#setAside = setAside;
    this.#turns = turns;
  }

  /** Whether every local file has an entry. A file that has a reader may still have to be set aside. */
  get isComplete(): boolean {
    const { byPath, disk } = this.#copy;
    return this.version !== undefined &&
      this.held.deferred.values().every((path) => byPath.has(path) || disk.status(path) === undefined);
  }

  /** Every file has the changes up to this version, including the files that have readers. */
  get visibleVersion(): number | undefined {
    return this.version && Math.min(this.version, this.#undeferredVersion);
  }

  get idle(): Promise<void> {
    return this.#turn;
  }

  /** Whether a database, its journal and its WAL are as they were at one instant. */
  isOneVersion(database: Path): boolean {
    return this.version !== undefined && !partsOf(database).some((path) => this.#mixed.has(path));
  }

  /** The databases that a pass has changed, and that are not known to be one version. */
  get mixedDatabases(): Path[] {
    const { byPath, disk } = this.#copy;
    return [...new Set(this.#mixed.values().filter((path) => !path.endsWith("-shm")).map(databaseOf))].filter(
      (path) =>
        byPath.get(path)?.type === "file" &&
        (byPath.has(`${path}-wal`) || byPath.has(`${path}-journal`) || isDatabase(disk, path)),
    );
  }

  /** Whether a database that was deleted or moved needed no side file then, and has not changed since. */
  wasRemovedWhole(status: LocalStatus): boolean {
    return this.#removedWhole.get(visibleStampOf(status)) === true;
  }

  /** Whether a database is newer than the other files. */
  isAhead(database: Path): boolean {
    return this.#ahead.has(database);
  }

  /** Whether a regular pass has skipped a database because of its readers. Each update restarts a backup in steps. */
  isBehind(database: Path): boolean {
    return !this.#updated.has(database) && partsOf(database).some((path) => this.held.deferred.has(path));
  }

  /**
   * Applies one snapshot of a database, its journal and its WAL, and then the changes to the other files. Returns false
   * if a pass must come first.
   */
  updateDatabase(database: Path, check: (head: Head) => void): Promise<boolean> {
    return this.#inTurn(async () => {
      // The work before this one may have done it.
      const isDone = this.held.has(database) || this.isOneVersion(database) && !this.isBehind(database);
      try {
        if (!isDone && (this.version === undefined || !await this.#updateDatabase(database))) return false;
      } catch (error) {
        if (!(error instanceof Diverged || error instanceof ChangedUnderneath)) throw error;
        this.version = undefined;
        return false;
      }
      if (this.isAhead(database)) {
        this.held.hold(database);
        await this.#catchUp(check).finally(() => this.held.release(database));
      }
      return true;
    });
  }

  /**
   * Applies the cluster's changes, and sets aside any local ones that it finds.
   * @param check receives the head before anything is changed
   */
  catchUp(check: (head: Head) => void): Promise<Head> {
    return this.#inTurn(() => this.#catchUp(check).finally(() => this.#updated.clear()));
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const done = this.#turn.then(work);
    this.#turn = done.then(() => {}, () => {});
    return done;
  }

  async #updateDatabase(database: Path): Promise<boolean> {
    const { byPath } = this.#copy;
    const parts = partsOf(database);
    const entries = parts.flatMap((path) => byPath.get(path) ?? []);
    const versions = Object.fromEntries(entries.map(({ inode, version }) => [inode, version]));
    const snapshot = await this.#tree.snapshot(parts, versions);
    if (snapshot === undefined) return false;
    if (this.held.has(database)) return true;
    const { rows } = snapshot;
    const isFile = (path: Path): boolean =>
      [byPath.get(path)?.type, typeOf(rows.get(path))].every((type) => (type ?? "file") === "file");
    const paths = this.#outdated(snapshot, parts.filter(isFile));
    const present = paths.filter((path) => rows.get(path) !== undefined);
    // Only a pass knows the former name of a file that was moved here, or that its directory is new.
    const isKnown = (path: Path): boolean =>
      rows.get(path)!.inode === byPath.get(path)?.inode || rows.get(path)!.inode > this.#lastInode;
    if (!byPath.has(database) || !present.every(isKnown)) return false;
    // Another name of the same file has a reader.
    if (this.held.select(paths, rows).length < paths.length) return true;
    for (const path of present) this.#requireStorable(path, snapshot);
    this.#requireUntouched(paths);
    for (const path of paths) this.#noteRemoval(path, rows.get(path));
    for (const path of paths) this.#mixed.add(path);
    if (paths.length > 0) this.#ahead.add(database);
    this.#updated.add(database);
    await this.#rename(snapshot, paths, present);
    for (const path of present) this.#download.apply(byPath.get(path)!, path, snapshot);
    for (const path of parts) {
      if (paths.length > 0) this.held.defer(path);
      this.held.deferred.delete(path);
      this.#mixed.delete(path);
    }
    return true;
  }

  async #catchUp(check: (head: Head) => void): Promise<Head> {
    for (let attempt = 1;; attempt++) {
      try {
        const listing = this.version === undefined
          ? undefined
          : await this.#tree.listChanges(this.version, this.held.deferred);
        if (listing !== undefined) {
          check(listing.head);
          const directories = this.held.deferred.values().filter((path) =>
            typeOf(listing.rows.get(path)) === "directory"
          );
          const paths = [...new Set([...this.#outdated(listing, listing.rows.keys()), ...directories])];
          this.#requireUntouched(paths);
          await this.#update(listing, paths);
          return listing.head;
        }
        this.version = undefined;
        const comparison = await compare(this.#copy, this.#tree, this.#turns);
        check(comparison.listing.head);
        await this.apply(comparison, "set aside");
        return comparison.listing.head;
      } catch (error) {
        if (!(error instanceof Diverged || error instanceof ChangedUnderneath)) throw error;
        this.version = undefined;
        if (attempt === ATTEMPTS_MAX) throw error;
      }
    }
  }

  /** Downloads whatever a comparison found missing. Local changes that are kept lose their entries. */
  async apply(
    { listing, changes, retouched, unproven }: Comparison,
    localChanges: "set aside" | "keep",
  ): Promise<void> {
    const { rows } = listing;
    this.version = undefined;
    const foreign = [...changes.keys(), ...unproven];
    for (const path of foreign) this.#copy.name(path, undefined);
    const paths = new Set([...retouched, ...foreign]);
    await this.#turns.each(rows, ([path, row]) => this.#copy.isAt(path, row) || paths.add(path));
    await this.#turns.each(this.#copy.byPath.keys(), (path) => rows.has(path) || paths.add(path));
    // Changing a name changes its directory's time.
    await this.#turns.each([...paths], (path) => rows.has(parentOf(path)) && paths.add(parentOf(path)));
    await this.#update(
      listing,
      [...paths].filter((path) => localChanges === "set aside" || !changes.has(path)),
    );
  }

  #outdated({ rows }: Listing, paths: Iterable<Path>): Path[] {
    return [...paths].filter((path) => !this.#copy.isAt(path, rows.get(path)));
  }

  /** Only the change time reveals an edit that keeps a file's size and time. The pass itself may change it later. */
  #requireUntouched(paths: readonly Path[]): void {
    for (const path of paths) {
      const [entry, status] = [this.#copy.byPath.get(path), this.#copy.disk.status(path)];
      if (entry !== undefined && entry.stamp !== (status && stampOf(status))) {
        throw new ChangedUnderneath(path);
      }
    }
  }

  async #update(listing: Listing, outdated: Path[]): Promise<void> {
    adoptTopMode(this.#copy.disk, listing.head.topMode);
    // This may pause, so it must precede the choice of the paths that no reader holds.
    for (const path of outdated) {
      if (listing.rows.get(path) !== undefined) continue;
      await this.#turns.step();
      this.#noteRemoval(path, undefined);
    }
    const wasDeferred = [...this.held.deferred];
    this.held.deferred.clear();
    // A directory sorts before its content.
    const paths = this.held.select(outdated.sort(), listing.rows);
    for (const path of paths) this.#mixed.add(path);
    try {
      await this.#change(listing, paths);
    } catch (error) {
      for (const path of wasDeferred) this.held.deferred.add(path);
      throw error;
    }
    this.version = listing.head.version;
    if (this.held.deferred.size === 0) this.#undeferredVersion = this.version;
    this.#lastInode = listing.head.lastInode;
    this.#ahead.clear();
    // The other files have not changed since the last pass, so that had no later chunks to add.
    this.#mixed.clear();
    if (this.#tree.version > this.version) { for (const path of paths) this.#mixed.add(path); }
  }

  /** Call before a pass changes any of the files. */
  #noteRemoval(path: Path, row: FileRow | undefined): void {
    const { byPath, disk } = this.#copy;
    const [, ...sides] = partsOf(path);
    if (row !== undefined || path !== databaseOf(path) || byPath.get(path)?.type !== "file") return;
    if (!this.isOneVersion(path) || sides.some((side) => byPath.has(side) && hasBegun(disk, side))) return;
    const status = disk.status(path);
    if (status !== undefined && status.size % PAGE_BYTES_MIN === 0) {
      this.#removedWhole.set(visibleStampOf(status), true);
    }
  }

  async #change(listing: Listing, paths: readonly Path[]): Promise<void> {
    const present = paths.filter((path) => listing.rows.get(path) !== undefined);
    await this.#turns.each(present, (path) => this.#requireStorable(path, listing));
    try {
      if (paths.length > 0) await this.#rename(listing, paths, present);
      const wanted = [
        ...new Map(present.map((path) => [this.#copy.byPath.get(path)!, listing.rows.get(path)!])),
      ];
      // Directories come last, because their modes may forbid access.
      wanted.reverse();
      for (let at = 0; at < wanted.length; at += RANGES_PER_QUERY) {
        await this.#download.run(wanted.slice(at, at + RANGES_PER_QUERY), this.version ?? 0);
      }
    } finally {
      this.#setAside.finishPass();
    }
  }

  #requireStorable(path: Path, { rows }: Listing): void {
    if (this.#copy.isExcluded(path, rows.get(path)!)) {
      throw new DirectoryError(
        `${this.#tree.database} stores ${textOfPath(path)}, which this mount keeps local; check its options`,
      );
    }
    const parent = parentOf(path);
    const type = rows.has(parent) ? typeOf(rows.get(parent)) : this.#copy.byPath.get(parent)?.type;
    if (parent !== TOP && type !== "directory") {
      throw this.#tree.corrupt(`${textOfPath(path)} has no directory`);
    }
  }

  /** Gives each path its inode, or removes it. A new file is empty afterward. */
  async #rename({ rows }: Listing, paths: readonly Path[], present: readonly Path[]): Promise<void> {
    const copy = this.#copy;
    const wanted = new Set(present.map((path) => rows.get(path)!.inode));
    const holders = new Map<number, Entry>();
    await this.#turns.each(rows, ([path, row]) => {
      const entry = copy.byPath.get(path);
      if (entry !== undefined && entry.inode === row?.inode && wanted.has(row.inode)) {
        holders.set(row.inode, entry);
      }
    });
    await this.#clearMoving();
    for (const path of paths.toReversed()) {
      await this.#turns.step();
      this.#vacate(path, rows.get(path), wanted, holders);
    }
    for (const path of present) {
      await this.#turns.step();
      if (!copy.byPath.has(path)) this.#create(path, rows.get(path)!, holders);
    }
  }

  /** Frees a path unless it already has the right file. */
  #vacate(
    path: Path,
    row: FileRow | undefined,
    wanted: ReadonlySet<number>,
    holders: Map<number, Entry>,
  ): void {
    const copy = this.#copy;
    const status = copy.disk.status(path);
    const entry = copy.byPath.get(path);
    if (entry !== undefined && !entry.resembles(status)) throw new ChangedUnderneath(path);
    if (entry !== undefined && entry.inode === row?.inode) return;
    if (typeOf(status) === "directory") {
      if (typeOf(row) !== "directory") this.#removeDirectory(path);
    } else if (entry === undefined) {
      if (status !== undefined) this.#setAside.move(path);
    } else if (wanted.has(entry.inode) && !holders.has(entry.inode) && entry.paths.length === 1) {
      copy.makeDirectories(MOVING);
      copy.disk.rename(path, `${MOVING}/${entry.inode}`);
      holders.set(entry.inode, entry);
    } else {
      copy.disk.remove(path);
    }
    copy.name(path, undefined);
    // Removing a link changes the stamp of the others.
    const remaining = entry?.paths[0] === undefined ? undefined : copy.disk.status(entry.paths[0]);
    if (entry?.resembles(remaining)) entry.accept(remaining);
  }

  /** Its replicated files are gone by now, but it may hold excluded ones. */
  #removeDirectory(path: Path): void {
    const { disk } = this.#copy;
    for (const [name] of [...disk.list(path)]) this.#setAside.move(joinPath(path, name));
    disk.removeDirectory(path);
  }

  #create(path: Path, row: FileRow, holders: Map<number, Entry>): void {
    const { disk } = this.#copy;
    const type = typeOf(row)!;
    const holder = type === "directory" ? undefined : holders.get(row.inode);
    if (holder !== undefined) {
      if (holder.type !== type) {
        throw this.#tree.corrupt(`the links of ${textOfPath(path)} have different types`);
      }
      const from = holder.paths[0] ?? `${MOVING}/${row.inode}`;
      if (!holder.resembles(disk.status(from))) throw new ChangedUnderneath(from);
      if (holder.paths.length > 0) disk.link(from, path);
      else disk.rename(from, path);
    } else if (type === "file") {
      disk.open(path, "create")[Symbol.dispose]();
    } else if (type === "symlink") {
      disk.makeSymlink(path, row.target);
    } else if (disk.status(path) === undefined) {
      disk.makeDirectory(path);
    }
    const entry = holder ?? Entry.empty(row.inode, type);
    const hashes = type === "symlink" ? ChunkHashes.ofLink(disk, path) : entry.hashes;
    entry.accept(assertDefined(disk.status(path), "new file"), hashes);
    holders.set(row.inode, entry);
    this.#copy.name(path, entry);
  }

  /** An interrupted pass may have left files there. The cluster has had them, so they are downloaded again. */
  async #clearMoving(): Promise<void> {
    const { disk } = this.#copy;
    if (disk.status(MOVING) === undefined) return;
    for (const [name] of disk.list(MOVING)) {
      await this.#turns.step();
      disk.remove(`${MOVING}/${name}`);
    }
  }
}
