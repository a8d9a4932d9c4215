import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database, View } from "../../pages/database.ts";
import { fileShapeOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { writeDropNote } from "../drop_note.ts";
import type { LtxHeader } from "../ltx/header.ts";
import { type ArchiveFile, fileName, SNAPSHOT_LEVEL } from "../names.ts";
import type { ObjectInfo, ObjectStore } from "../object_store.ts";
import type { ChangedPages, Drop } from "./changed_pages.ts";
import type { Claim } from "./claim.ts";
import { type FilePieces, makeFile, type PagePacker } from "./file_pieces.ts";
import { MergeWindows, wholeSet } from "./merge_windows.ts";
import { findNewest, type NewestFile } from "./newest_file.ts";
import type { PageSet } from "./page_set.ts";

export interface DatabaseArchiveDeps {
  readonly store: ObjectStore;
  readonly claim: Pick<Claim, "mustHold" | "mustSucceed">;
  readonly pages: Pick<PageStore, "publishedIndex" | "times" | "find">;
  readonly pool: PagePacker;
  readonly changed: ChangedPages;
  readonly clock: Clock;
  readonly clusterHash: number;
  readonly windowsMs: readonly Milliseconds[];
}

/** Asked at the moment when the pages are needed. Undefined: the database is gone. */
export type FindDatabase = () => Database | undefined;

/** A state of a database, in the archive and on this node. Whoever gets it closes the view. */
export interface ArchivedView {
  /** Of the file that ends the state. */
  readonly header: LtxHeader;
  readonly view: View;
}

/** Somebody else writes files of the same database: more often than this there are not that many leaders. */
const LOST_NAMES_MAX = 10;

/** S3 refuses requests from a clock that is further off. */
const CLOCK_SKEW_MS_MAX = 15 * 60_000;

/** A file that is to be written, and which pages it has. */
interface PlannedFile extends ArchiveFile {
  readonly pages: PageSet | "all";
}

/**
 * The files of one name, as the member that leads writes them. Whoever gets the next number has written the next file; who loses it
 * reads what the winner wrote, and goes on from there. Calls run one after the other.
 */
export class DatabaseArchive {
  readonly #deps: DatabaseArchiveDeps;
  readonly #name: string;
  /** Undefined: somebody else may have gone on with it. */
  #newest: NewestFile | undefined;
  #windows: MergeWindows | undefined;
  #lastCall: Promise<unknown> = Promise.resolve();

  constructor(deps: DatabaseArchiveDeps, name: string) {
    this.#deps = deps;
    this.#name = name;
  }

  /** Brings the archive up to what is published now. */
  async update(find: FindDatabase): Promise<void> {
    await this.#inTurn(() => this.#update(find, () => {}));
  }

  /** The same, and keeps what was archived readable. */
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

  /** Writes the state as one file, so that restores need no file before it. */
  async writeSnapshot({ header, view }: ArchivedView): Promise<void> {
    const file = { level: SNAPSHOT_LEVEL, first: 1, last: header.last };
    await this.#put(
      file,
      await makeFile(this.#deps.pool, view, { ...header, first: 1 }, "all"),
      header.timeMs,
    );
  }

  /** Files are damaged or gone: the database is written as a whole, behind the highest number that any file has. */
  beginAnew(find: FindDatabase, highest: number): Promise<unknown> {
    return this.#inTurn(async () => {
      const newest = await this.#look();
      this.#newest = { ...newest, number: Math.max(newest.number, highest), isSound: false };
      await this.#update(find, () => {});
    });
  }

  /** Says that the name has no database any more, unless the newest file is of another cluster, or of a later database. */
  noteDrop({ index, timeMs }: Omit<Drop, "name">): Promise<void> {
    return this.#inTurn(async () => {
      const { store, claim, clusterHash } = this.#deps;
      const { header } = this.#newest ??= await this.#look();
      if (header?.clusterHash !== clusterHash || header.index > index) return;
      claim.mustHold();
      await writeDropNote(store, this.#name, {
        index,
        timeMs: this.#plausible(timeMs, header.timeMs),
        last: header.last,
      });
    });
  }

  /** The same where this member does not know of a drop, and the name has no database now. */
  async noteUnknownDrop(): Promise<void> {
    const { pages, clock } = this.#deps;
    if (pages.find(this.#name) !== undefined) return;
    await this.noteDrop({ index: pages.publishedIndex, timeMs: clock.wallMs() });
  }

  /**
   * Removes objects while no file is being written.
   *
   * @param steps one after the other; a store that fails may have removed any objects of a step
   * @param isLast they are all that there is
   */
  remove(steps: readonly (readonly ObjectInfo[])[], isLast: boolean): Promise<void> {
    return this.#inTurn(async () => {
      if (isLast) this.#newest = undefined;
      for (const objects of steps) {
        this.#deps.claim.mustHold();
        await this.#deps.store.remove(objects.map(({ name }) => name));
      }
    });
  }

  #inTurn<Result>(call: () => Promise<Result>): Promise<Result> {
    const result = this.#lastCall.then(call);
    // After a failure it is not known which files are there.
    this.#lastCall = result.catch(() => this.#newest = undefined);
    return result;
  }

  /**
   * @param onState called in the moment whose state is archived
   * @returns the header of the file that has that state; undefined when the database is gone
   */
  async #update(find: FindDatabase, onState: (database: Database) => void): Promise<LtxHeader | undefined> {
    for (let attempt = 0; attempt < LOST_NAMES_MAX; attempt++) {
      const newest = this.#newest ??= await this.#look();
      this.#deps.claim.mustHold();
      const database = find();
      if (database === undefined) return undefined;
      onState(database);
      const view = closedOnce(database.openView());
      const header = await this.#writeNext(newest, view).finally(() => view.close());
      if (header !== undefined) return header;
      this.#newest = undefined;
    }
    throw this.#failure("somebody else writes its files, too; only one cluster may have this --archive");
  }

  async #look(): Promise<NewestFile> {
    const { store, claim, clusterHash } = this.#deps;
    this.#windows = undefined;
    const newest = await findNewest(store, this.#name);
    const { header } = newest;
    if (header !== undefined && header.clusterHash !== clusterHash) {
      await claim.mustSucceed(header.clusterHash);
    }
    return newest;
  }

  /** @returns the header of the newest file; undefined when somebody else has written the next one */
  async #writeNext(newest: NewestFile, view: View): Promise<LtxHeader | undefined> {
    const { pool, changed, clusterHash } = this.#deps;
    const { id } = view.database;
    const { header: before } = newest;
    const header = this.#nextHeader(newest, view);
    if (before?.clusterHash === clusterHash) {
      this.#mustNotBeAhead(before);
      if (header.index < before.index || (header.index === before.index && newest.isSound)) return before;
    }
    const files: (ArchiveFile & FilePieces)[] = [];
    for (const { pages, ...file } of this.#plan(newest, header, view.database)) {
      files.push({ ...file, ...await makeFile(pool, view, { ...header, first: file.first }, pages) });
    }
    if (files.every(({ isComplete }) => isComplete)) view.close();
    for (const file of files) {
      // The first one has the name that others compete for.
      if (!await this.#put(file, file, header.timeMs) && file === files[0]) return undefined;
    }
    changed.archived(id, header.index);
    this.#newest = { number: header.last, header, isSound: true };
    return header;
  }

  #nextHeader({ number, header: before }: NewestFile, view: View): LtxHeader {
    const { changed, pages, clock, clusterHash } = this.#deps;
    const { id, pageSize } = view.database;
    const { index, pageCount } = fileShapeOf(view);
    // Neither time is before the last change: a restore never shows what came after its moment.
    const changedMs = Math.min(
      changed.timeOf(id, index) ?? Infinity,
      pages.times.notBefore(index) ?? clock.wallMs(),
    );
    const leastMs = (before?.timeMs ?? 0) + 1;
    // After `recover` the state may be older than the last one of the cluster before, which counts until now.
    const isStepBack = before?.clusterHash !== clusterHash && changedMs < leastMs;
    const timeMs = this.#plausible(isStepBack ? clock.wallMs() : changedMs, leastMs);
    const next = number + 1;
    return {
      pageSize,
      pageCount,
      first: next,
      last: next,
      timeMs,
      index,
      clusterHash,
      databaseId: id % 2 ** 32,
      ...(view.database.isUndone ? { isUndone: true } : {}),
    };
  }

  /**
   * The log keeps the latest time that any leader's clock has shown. After a clock was far ahead, that would be the time of all files, and
   * restores would pass them over. A clock that is behind the archive itself is not believed.
   */
  #plausible(loggedMs: Milliseconds, leastMs: Milliseconds): Milliseconds {
    const nowMs = this.#deps.clock.wallMs();
    return loggedMs > nowMs + CLOCK_SKEW_MS_MAX && nowMs >= leastMs ? nowMs : Math.max(loggedMs, leastMs);
  }

  /** The next file, and those of higher levels that it completes. */
  #plan({ header: before, isSound }: NewestFile, header: LtxHeader, database: Database): PlannedFile[] {
    const { last, timeMs, pageCount, pageSize } = header;
    const snapshot = { level: SNAPSHOT_LEVEL, first: 1, last, pages: "all" } as const;
    const next = { level: 0, first: last, last };
    const continues = last > 1 && (before?.pageSize ?? pageSize) === pageSize;
    if (!continues || !isSound || before === undefined) {
      this.#windows = undefined;
      return continues ? [{ ...next, pages: "all" }, snapshot] : [snapshot];
    }
    const pages = this.#changedPages(database, before, header) ?? wholeSet(pageCount);
    this.#windows ??= new MergeWindows(this.#deps.windowsMs);
    return [{ ...next, pages }, ...this.#windows.add(last, timeMs, before.timeMs, pages)];
  }

  /** Undefined: nobody knows. */
  #changedPages({ id }: Database, before: LtxHeader, header: LtxHeader): PageSet | undefined {
    if (before.clusterHash !== header.clusterHash || before.databaseId !== header.databaseId) {
      return undefined;
    }
    const changes = this.#deps.changed.since(id, before.index);
    if (changes === undefined) return undefined;
    // What was beyond the end for a moment reads as zeros if nobody has written it since.
    changes.pages.addRange(Math.min(changes.leastCount, before.pageCount) + 1, header.pageCount);
    // It shows the index of the state, whether or not somebody has written it.
    changes.pages.add(1);
    return changes.pages;
  }

  /** For a moment that is so on a member that has just begun or ceased to lead. */
  #mustNotBeAhead({ index }: LtxHeader): void {
    const { publishedIndex } = this.#deps.pages;
    if (index <= publishedIndex) return;
    throw this.#failure(
      `the archive has it at index ${index}, and the log ends at ${publishedIndex}; if the data folders were put back from older ` +
        "copies, name another place in --archive",
    );
  }

  #put(file: ArchiveFile, { pieces }: FilePieces, timeMs: Milliseconds): Promise<boolean> {
    this.#deps.claim.mustHold();
    return this.#deps.store.put(fileName(this.#name, file), pieces, timeMs);
  }

  #failure(reason: string): NodeError {
    return new NodeError(
      "archive_failed",
      `Cannot archive ${this.#name} in ${this.#deps.store.name}: ${reason}`,
    );
  }
}

/** A view that may be closed before its time. */
function closedOnce(view: View): View {
  let isOpen = true;
  return {
    database: view.database,
    index: view.index,
    namedAt: view.namedAt,
    mustBeKept: () => view.mustBeKept(),
    close: () => {
      if (isOpen) view.close();
      isOpen = false;
    },
  };
}
