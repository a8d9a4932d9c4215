import { CLOCK_STEP_MS_MIN } from "../../base/history/clock_runs.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database, View } from "../../pages/database.ts";
import { changeIndexOf, fileShapeOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { ArchiveExecutors } from "../archive_executors.ts";
import type { NamedCopies } from "../check/named_copies.ts";
import { writeDropNote } from "../drop_note.ts";
import { type IsForeign, markOf } from "../history/foreign_files.ts";
import type { OwnHistory } from "../history/own_history.ts";
import { assertNextFiles, assertNextState } from "../invariants.ts";
import { type LtxHeader, type Stamp, stateIdOf } from "../ltx/header.ts";
import { type ArchiveFile, fileName, SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectInfo, ObjectStore } from "../object_store.ts";
import type { Drop, UnarchivedPages } from "./unarchived_pages.ts";
import type { ArchiveLease, Standing } from "./archive_lease.ts";
import { type FileChunks, makeFile } from "./file_chunks.ts";
import { MergeWindows, wholeSet } from "./merge_windows.ts";
import { findNewest, type NewestFile, readHeader } from "./newest_file.ts";
import { PageSet } from "./page_set.ts";

interface DatabaseArchiveDeps {
  readonly store: ObjectStore;
  readonly lease: Pick<ArchiveLease, "requireValid" | "standingOf" | "announce" | "owner">;
  readonly history: Pick<OwnHistory, "markAt">;
  readonly pages: Pick<PageStore, "publishedIndex" | "times" | "find">;
  readonly pool: Pick<ArchiveExecutors, "pages">;
  readonly changed: UnarchivedPages;
  readonly clock: Clock;
  readonly clusterHash: number;
  readonly windowsMs: readonly Milliseconds[];
  /**
   * Returns the index up to which the archive is complete. If a database already had its current name at that
   * index, the archive must have files for it.
   */
  readonly archivedIndex: () => LogIndex;
  /** Whether the request budget allows reading the previous file's header before each write. */
  readonly hasSpareRequests: () => boolean;
  readonly foreignFiles: () => Promise<IsForeign>;
  readonly namedCopies: Pick<NamedCopies, "add" | "forget">;
  /** Reports that files of the database were deleted. */
  readonly onLoss: (name: string) => Promise<void>;
}

/** Looks up the database at the time that its pages are needed. Returns undefined if it no longer exists. */
type FindDatabase = () => Database | undefined;

/** A database state that is both archived and open on this node. The caller must close the view. */
export interface ArchivedView {
  /** The header of the state's last file. */
  readonly header: LtxHeader;
  readonly view: View;
}

/**
 * Maximum attempts to claim the next file number. An attempt fails if another writer claims the number first.
 * Leader changes cannot cause this many failures, so reaching the limit means that another cluster is
 * writing.
 */
const LOST_NAMES_MAX = 10;

/** A file to be written and the pages that it contains. */
interface PlannedFile extends ArchiveFile {
  readonly pages: PageSet | "all";
  /** The id of the state that the file extends, or 0 if it contains every page. */
  readonly base: number;
}

interface Newest extends NewestFile {
  /** How the file relates to this cluster's history. Undefined if there is no header. */
  readonly standing: Standing | undefined;
  /** The file's level and range, if this node wrote it. */
  readonly file?: ArchiveFile | undefined;
}

type StampedHeader = LtxHeader & { readonly stamp: Stamp };

/**
 * Writes the archive files for one database name on the leader. If two leaders compete for the next file
 * number, the loser reads the winner's file and continues from there. Calls are serialized.
 */
export class DatabaseArchive {
  readonly #deps: DatabaseArchiveDeps;
  readonly #name: string;
  /** The cached newest file. Undefined if another writer may have added files. */
  #newest: Newest | undefined;
  #windows: MergeWindows | undefined;
  #lastCall: Promise<unknown> = Promise.resolve();
  #lastCheck: Promise<unknown> = Promise.resolve();

  constructor(deps: DatabaseArchiveDeps, name: string) {
    this.#deps = deps;
    this.#name = name;
  }

  /** Archives the database's current published state. */
  async update(find: FindDatabase): Promise<void> {
    await this.#inTurn(() => this.#update(find, () => {}));
  }

  /** Like `update`, but also returns an open view of the archived state. */
  updateAndOpen(find: FindDatabase): Promise<ArchivedView | undefined> {
    return this.#inTurn(async () => {
      let view: View | undefined;
      try {
        const header = await this.#update(find, (database) => {
          view?.close();
          view = database.openView();
        });
        if (header !== undefined && view !== undefined) return { header, view };
      } catch (error) {
        view?.close();
        throw error;
      }
      view?.close();
    });
  }

  /** Writes the state as a single file, so that restores need no earlier files. */
  async writeSnapshot({ header, view }: ArchivedView): Promise<void> {
    const file = { level: SNAPSHOT_LEVEL, first: 1, last: header.last };
    const whole = { ...header, first: 1, ...header.stamp && { stamp: { ...header.stamp, base: 0 } } };
    await this.#put(file, await makeFile(this.#deps.pool, view, whole, "all"), header);
  }

  /**
   * Checks that the newest files are still as expected.
   * @returns false if the database must be written again
   */
  inspect(find: FindDatabase): Promise<boolean> {
    return this.#inTurn(async () => {
      this.#deps.lease.requireValid();
      const { isIntact, standing } = this.#newest = await this.#look(find);
      return isIntact && standing !== "replaced";
    });
  }

  /**
   * Recovers from corrupt or missing files. Writes the whole database to a new file, numbered after
   * all existing files.
   */
  restartChain(find: FindDatabase, highest: number): Promise<unknown> {
    return this.#inTurn(async () => {
      const newest = await this.#look();
      this.#newest = {
        ...newest,
        number: Math.max(newest.number, highest),
        isIntact: false,
        lacksSnapshot: false,
      };
      await this.#update(find, () => {});
    });
  }

  /**
   * Writes a drop note for the database. Does nothing if the archive already holds a newer database with the
   * same name.
   */
  noteDrop(drop: Omit<Drop, "name">): Promise<void> {
    return this.#inTurn(async () => this.#noteDrop(this.#newest ??= await this.#look(), drop));
  }

  /**
   * Like `noteDrop`, but for a drop that this node did not see: the archive has the database, and the cluster
   * does not. Does nothing if the database is missing only because a restore skipped it.
   */
  noteUnknownDrop(): Promise<void> {
    return this.#inTurn(async () => {
      const { pages, clock, clusterHash, foreignFiles } = this.#deps;
      if (pages.find(this.#name) !== undefined) return;
      const drop = { index: pages.publishedIndex, timeMs: clock.wallMs() };
      const newest = this.#newest ??= await this.#look();
      const { header, standing } = newest;
      if (header === undefined) return;
      if (header.clusterHash === clusterHash || (standing === "replaced" && (await foreignFiles())(header))) {
        await this.#noteDrop(newest, drop);
      }
    });
  }

  async #noteDrop(newest: Newest, { index, timeMs }: Omit<Drop, "name">): Promise<void> {
    const { store, lease, clusterHash, history } = this.#deps;
    const { header } = newest;
    if (header === undefined || (sharesIndexes(newest) && header.index > index)) return;
    const mark = history.markAt(index);
    await lease.announce(mark);
    lease.requireValid();
    await writeDropNote(store, this.#name, {
      index,
      // A drop under a slow clock must not hide the states before it.
      timeMs: Math.max(header.timeMs, this.#plausible(timeMs, header.timeMs, header.index)),
      last: header.last,
      origin: {
        clusterHash,
        index,
        stamp: { owner: lease.owner.number, epoch: mark.epoch, hash: mark.hash },
      },
    });
  }

  /**
   * Deletes objects, making sure that no file is being written at the same time.
   * @param steps groups of objects, deleted in order; if the store fails, any subset of the current group may
   * have been deleted
   * @param isLast whether these are all of the database's remaining objects
   */
  remove(steps: readonly (readonly ObjectInfo[])[], isLast: boolean): Promise<void> {
    return this.#inTurn(async () => {
      if (isLast) this.#newest = undefined;
      for (const objects of steps) {
        this.#deps.lease.requireValid();
        await this.#deps.store.remove(objects.map(({ name }) => name));
      }
      if (isLast) this.#deps.namedCopies.forget(this.#name);
    });
  }

  /** Runs work that reads or deletes older files, after all such work before it. Uploads continue meanwhile. */
  alone<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#lastCheck.then(work);
    this.#lastCheck = result.catch(() => {});
    return result;
  }

  #inTurn<Result>(call: () => Promise<Result>): Promise<Result> {
    const result = this.#lastCall.then(call);
    // After a failure, it is unknown which files exist.
    this.#lastCall = result.catch(() => this.#newest = undefined);
    return result;
  }

  /**
   * @param onState called synchronously when the state to archive is chosen
   * @returns the header of the file with that state, or undefined if the database no longer exists
   */
  async #update(find: FindDatabase, onState: (database: Database) => void): Promise<LtxHeader | undefined> {
    for (let attempt = 0; attempt < LOST_NAMES_MAX; attempt++) {
      const newest = this.#newest = await this.#confirmed(find) ?? await this.#look(find);
      this.#deps.lease.requireValid();
      const database = find();
      if (database === undefined) return undefined;
      onState(database);
      const view = closedOnce(database.openView());
      const header = await this.#writeNext(newest, view).finally(() => view.close());
      if (header !== undefined) return header;
      this.#newest = undefined;
    }
    throw this.#failure("another writer is also adding files; only one cluster may use this --archive");
  }

  /**
   * Returns the cached record of the newest file. Returns undefined if a check of the store shows that the
   * file was deleted or replaced.
   */
  async #confirmed(find: FindDatabase): Promise<Newest | undefined> {
    const { store, hasSpareRequests } = this.#deps;
    const [newest, database] = [this.#newest, find()];
    if (newest?.header === undefined || database === undefined || !hasSpareRequests()) return newest;
    if (!newest.isIntact || changeIndexOf(database) <= newest.header.index) return newest;
    const stored = newest.file && await readHeader(store, this.#name, newest.file);
    return stored !== undefined && stateIdOf(stored) === stateIdOf(newest.header) ? newest : undefined;
  }

  /** Finds the newest file in the store and compares it with the cached one. */
  async #look(find?: FindDatabase): Promise<Newest> {
    const { store, lease, archivedIndex, onLoss } = this.#deps;
    const known = this.#newest;
    const isExpected = (find?.()?.namedAt() ?? Infinity) <= archivedIndex();
    const found = await findNewest(store, this.#name);
    const { header } = found;
    if (
      known?.header !== undefined && header !== undefined && stateIdOf(known.header) === stateIdOf(header)
    ) {
      if (found.isIntact) return known;
    }
    this.#windows = undefined;
    const standing = header && await lease.standingOf(this.#name, header);
    const isLost = known?.isIntact === true
      ? found.isLost || found.number < known.number
      : found.isLost && isExpected;
    if (!isLost) return { ...found, standing };
    await onLoss(this.#name);
    const number = Math.max(found.number, known?.number ?? 0);
    return { number, header, standing, isIntact: false };
  }

  /** @returns the header of the newest file, or undefined if another writer took the next number */
  async #writeNext(newest: Newest, view: View): Promise<LtxHeader | undefined> {
    const { pool, changed, lease } = this.#deps;
    const { id } = view.database;
    const { header: before } = newest;
    const header = this.#nextHeader(newest, view);
    if (before !== undefined && sharesIndexes(newest) && header.index <= before.index) {
      if (header.index < before.index || newest.isIntact) return before;
      if (newest.lacksSnapshot === true && newest.standing === "own") {
        await this.writeSnapshot({ header: before, view });
        this.#newest = { ...newest, isIntact: true, lacksSnapshot: false };
        return before;
      }
    }
    const plan = this.#plan(newest, header, view.database);
    if (before !== undefined) assertNextState(before, header, sharesIndexes(newest));
    assertNextFiles(newest.number, newest.isIntact && newest.standing === "own", plan);
    const hasSnapshot = plan.some(({ level }) => level === SNAPSHOT_LEVEL);
    const files: (ArchiveFile & FileChunks)[] = [];
    for (const { pages, base, ...file } of plan) {
      const stamp = { ...header.stamp, base, hasSnapshot };
      files.push({ ...file, ...await makeFile(pool, view, { ...header, first: file.first, stamp }, pages) });
    }
    if (files.every(({ isComplete }) => isComplete)) view.close();
    await lease.announce(markOf(header));
    for (const file of files) {
      // Writers compete only for the first file in the plan. If one of the other files already exists,
      // continue.
      if (!await this.#put(file, file, header) && file === files[0]) return undefined;
    }
    changed.archived(id, header.index);
    const { level, first, last } = plan[0] as PlannedFile;
    this.#newest = { number: last, header, isIntact: true, standing: "own", file: { level, first, last } };
    return header;
  }

  #nextHeader(newest: Newest, view: View): StampedHeader {
    const { changed, pages, clock, clusterHash, history, lease } = this.#deps;
    const { number, header: before } = newest;
    const { id, pageSize } = view.database;
    const { index: changeIndex, pageCount } = fileShapeOf(view);
    const index = this.#repeatIndex(newest, view) ?? changeIndex;
    // Neither of these times is earlier than the last change. A restore therefore never includes a change
    // made after its target time.
    const changedMs = Math.min(
      changed.timeOf(id, index) ?? Infinity,
      pages.times.notBefore(index) ?? clock.wallMs(),
    );
    const leastMs = (before?.timeMs ?? 0) + 1;
    // After `recover`, this state may be older than the previous cluster's last archived state. In that case,
    // use the current time as the timestamp, because this state replaces the archived one now.
    const isStepBack = !sharesIndexes(newest) && changedMs < leastMs;
    const timeMs = this.#plausible(isStepBack ? clock.wallMs() : changedMs, leastMs, before?.index ?? 0);
    const clockRun = timeMs < leastMs ? (before?.clockRun ?? 0) % 255 + 1 : before?.clockRun;
    const next = number + 1;
    const { epoch, hash } = history.markAt(index);
    return {
      pageSize,
      pageCount,
      first: next,
      last: next,
      timeMs,
      ...clockRun !== undefined && { clockRun },
      ...index > changeIndex && { isRepeat: true },
      index,
      clusterHash,
      databaseId: id % 2 ** 32,
      ...view.database.state === "undone" && { isUndone: true },
      ...view.database.state === "paused" && { isPaused: true },
      stamp: { owner: lease.owner.number, epoch, hash, base: 0, hasSnapshot: false },
    };
  }

  /**
   * If the newest file has the current state, returns the index under which to archive that state again. After a
   * clock step or a resumption, this is that event's index, so that a new file records it.
   */
  #repeatIndex(newest: Newest, view: View): LogIndex | undefined {
    const { pages } = this.#deps;
    const { header } = newest;
    if (header === undefined || !sharesIndexes(newest) || pages.find(this.#name) !== view.database) {
      return undefined;
    }
    if (header.index < changeIndexOf(view.database) || header.index > pages.publishedIndex) return undefined;
    return Math.max(
      pages.times.stepBelow(header.timeMs, header.index) ?? header.index,
      view.database.resumedAt,
    );
  }

  /**
   * Returns the timestamp for the next file, which is normally the time from the Raft log. If that is in the
   * future, the local time replaces it. The timestamp is at least `leastMs`, unless the clock has stepped back
   * since the previous file, which has the index `beforeIndex`.
   */
  #plausible(loggedMs: Milliseconds, leastMs: Milliseconds, beforeIndex: LogIndex): Milliseconds {
    const { clock, pages } = this.#deps;
    const nowMs = clock.wallMs();
    if (loggedMs > nowMs + CLOCK_STEP_MS_MIN && nowMs >= leastMs) return nowMs;
    const stepsBack = (ms: Milliseconds): boolean => ms < leastMs - CLOCK_STEP_MS_MIN;
    const isStep = stepsBack(loggedMs) && (stepsBack(nowMs) || pages.times.stepsBackAfter(beforeIndex));
    return isStep ? loggedMs : Math.max(loggedMs, leastMs);
  }

  /** Plans the next file. If that file ends any merge windows, also plans a merged file for each window. */
  #plan(
    { header: before, isIntact, standing }: Newest,
    header: LtxHeader,
    database: Database,
  ): PlannedFile[] {
    const { last, timeMs, pageCount, pageSize } = header;
    const snapshot = { level: SNAPSHOT_LEVEL, first: 1, last, pages: "all", base: 0 } as const;
    const next = { level: 0, first: last, last };
    // Another database of the same name gets a snapshot too, so that its predecessor can be erased.
    const isSame = before?.pageSize === pageSize && before.databaseId === header.databaseId;
    if (!isIntact || !isSame || standing === "replaced") {
      this.#windows = undefined;
      // Write a level-0 file as well as the snapshot. Writers claim every file number after 1 by creating its
      // level-0 file. Without that claim, two different states could get the same number.
      return last > 1 ? [{ ...next, pages: "all", base: 0 }, snapshot] : [snapshot];
    }
    // Write only the changed pages if the previous file is known to be from this cluster's history.
    // Otherwise, write all pages.
    const changes = standing === "own" ? this.#changedPages(database, before, header) : undefined;
    const pages = changes ?? wholeSet(pageCount);
    // No merged file spans a clock step, so the files on both sides of it stay restorable.
    if (timeMs < before.timeMs) this.#windows = undefined;
    this.#windows ??= new MergeWindows(this.#deps.windowsMs);
    return [
      { ...next, pages, base: changes === undefined ? 0 : stateIdOf(before) },
      ...this.#windows.add(last, timeMs, before.timeMs, pages, stateIdOf(header)),
    ];
  }

  /** Returns the changed pages, or undefined if they are unknown. */
  #changedPages({ id }: Database, before: LtxHeader, header: LtxHeader): PageSet | undefined {
    const changes = header.isRepeat
      ? { pages: new PageSet(), leastCount: Infinity }
      : this.#deps.changed.since(id, before.index);
    if (changes === undefined) return undefined;
    // If the database shrank and grew again, include the pages in the regrown range. They now contain zeros
    // unless they were rewritten.
    changes.pages.addRange(Math.min(changes.leastCount, before.pageCount) + 1, header.pageCount);
    // Always include page 1, because it records the state's index.
    changes.pages.add(1);
    return changes.pages;
  }

  async #put(file: ArchiveFile, { chunks }: FileChunks, header: LtxHeader): Promise<boolean> {
    const { lease, store, namedCopies } = this.#deps;
    lease.requireValid();
    try {
      return await store.put(fileName(this.#name, file), chunks, header.timeMs);
    } finally {
      if (header.isUndone) namedCopies.add(this.#name, header.databaseId);
    }
  }

  #failure(reason: string): NodeError {
    return new NodeError(
      "archive_failed",
      `Cannot archive ${this.#name} in ${this.#deps.store.name}: ${reason}`,
    );
  }
}

/** Whether the file's index refers to this cluster's Raft log. */
function sharesIndexes({ standing }: Newest): boolean {
  return standing === "own" || standing === "unverified";
}

/** Wraps a view so that closing it more than once is harmless. */
function closedOnce(view: View): View {
  let isOpen = true;
  return {
    database: view.database,
    index: view.index,
    namedAt: view.namedAt,
    requireRetained: () => view.requireRetained(),
    get isExpired(): boolean {
      return view.isExpired;
    },
    close: () => {
      if (isOpen) view.close();
      isOpen = false;
    },
  };
}
