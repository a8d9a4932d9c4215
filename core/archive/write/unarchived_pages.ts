import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import type { PagesBody } from "../../pages/entry_body.ts";
import { type FeedChunk, Field, FIELDS } from "../../pages/feed.ts";
import type { PageChanges } from "../../pages/page_changes.ts";
import { forEachExtent } from "../../pages/page_run.ts";
import { PageSet } from "./page_set.ts";

/** The changes to a database since some index. */
interface Changes {
  readonly pages: PageSet;
  /**
   * The smallest page count that the database had during these changes. Pages beyond this count may now
   * contain zeros even though no write touched them.
   */
  leastCount: number;
}

interface TrackedDatabase {
  /** Changes after this index are tracked. */
  from: LogIndex;
  /** The changes up to `border`. Later changes are in `newer`. */
  older: Changes;
  border: LogIndex;
  newer: Changes;
  last: LogIndex;
  /** The time of the last change, or 0 if it is unknown. */
  timeMs: Milliseconds;
}

/** Records that a database was dropped without being replaced. */
export interface Drop {
  readonly name: string;
  readonly index: LogIndex;
  readonly timeMs: Milliseconds;
}

const nothing = (): Changes => ({ pages: new PageSet(), leastCount: Infinity });

/**
 * Tracks the pages of each database that have changed since it was last archived. Every node tracks these
 * pages, so any new leader can continue archiving, and log compaction never waits for the archive. Changes
 * made during an upload go into a separate set, which is kept when the upload finishes.
 */
export class UnarchivedPages implements PageChanges {
  readonly #databases = new Map<DatabaseId, TrackedDatabase>();
  /** The latest drop of each name. */
  readonly drops = new Map<string, Drop>();
  /** Drops up to this index have been forgotten or were never seen. */
  dropsFrom: LogIndex = 0;
  #archivedThrough: LogIndex = 0;
  /** Called when a database is dropped or replaced, while a view of it can still be opened. */
  onGone: (database: Database) => void = () => {};

  /** The number of databases with changes that are not known to be archived. */
  get count(): number {
    return this.#databases.size;
  }

  read(id: DatabaseId, index: LogIndex, body: PagesBody): void {
    const { first, pageNumbers, pageCount, last, wallMs } = body;
    let tracked = this.#databases.get(id);
    // Ignore a transaction whose first entries were compacted away, because its page list would be
    // incomplete.
    if (tracked === undefined && !first) return;
    tracked ??= this.#begin(id, index - 1);
    for (const pageNumber of pageNumbers) tracked.newer.pages.add(pageNumber);
    if (last) tracked.newer.leastCount = Math.min(tracked.newer.leastCount, pageCount);
    tracked.last = index;
    tracked.timeMs = Math.max(tracked.timeMs, wallMs);
  }

  published(id: DatabaseId, before: LogIndex, timeMs: Milliseconds, versions: FeedChunk): void {
    const tracked = this.#databases.get(id) ?? this.#begin(id, before);
    const { newer } = tracked;
    tracked.timeMs = timeMs;
    if (!(versions instanceof Float64Array)) {
      forEachExtent(versions, (first, last) => newer.pages.addRange(first, last));
      newer.leastCount = Math.min(newer.leastCount, versions.pageCount);
      tracked.last = versions.index;
      return;
    }
    for (let at = 0; at < versions.length; at += FIELDS) {
      newer.pages.add(versions[at + Field.pageNumber] as number);
      newer.leastCount = Math.min(newer.leastCount, versions[at + Field.pageCount] as number);
    }
    tracked.last = versions[versions.length - FIELDS + Field.index] as number;
  }

  dropped(database: Database): void {
    // Skip a staged database, such as one from an aborted upload. It was never visible under its name.
    if (database.visibleFrom !== undefined) this.onGone(database);
  }

  freed(drop: Drop): void {
    if (this.drops.size < LIMITS.databaseCountMax) this.drops.set(drop.name, drop);
    else this.dropsFrom = drop.index;
  }

  beginAt(index: LogIndex): void {
    this.#databases.clear();
    this.drops.clear();
    this.dropsFrom = index;
  }

  #begin(id: DatabaseId, from: LogIndex): TrackedDatabase {
    const tracked = { from, older: nothing(), border: from, newer: nothing(), last: from, timeMs: 0 };
    this.#databases.set(id, tracked);
    return tracked;
  }

  /**
   * Returns a superset of the changes made after an archived index, or undefined if they are unknown. Changes
   * made after this call are tracked separately until `archived` is called.
   */
  since(id: DatabaseId, index: LogIndex): Changes | undefined {
    const tracked = this.#databases.get(id);
    if (tracked === undefined || index < tracked.from) return undefined;
    const { older, newer } = tracked;
    older.pages.addAll(newer.pages);
    older.leastCount = Math.min(older.leastCount, newer.leastCount);
    tracked.newer = nothing();
    tracked.border = tracked.last;
    return older;
  }

  /**
   * Returns the time of the write that produced the database's state at `index`. Returns undefined if the
   * time is unknown or no write produced that state.
   */
  timeOf(id: DatabaseId, index: LogIndex): Milliseconds | undefined {
    const tracked = this.#databases.get(id);
    return tracked !== undefined && tracked.last >= index && tracked.timeMs > 0 ? tracked.timeMs : undefined;
  }

  /** Records that the database is archived up to the index. */
  archived(id: DatabaseId, index: LogIndex): void {
    const tracked = this.#databases.get(id);
    if (tracked === undefined || index < tracked.border) return;
    if (index >= tracked.last) return void this.#databases.delete(id);
    tracked.from = tracked.border;
    tracked.older = tracked.newer;
    tracked.newer = nothing();
    tracked.border = tracked.last;
  }

  /** Records that all databases are archived up to the index. */
  archivedThrough(index: LogIndex): void {
    if (index <= this.#archivedThrough) return;
    this.#archivedThrough = index;
    for (const id of this.#databases.keys()) this.archived(id, index);
    for (const [name, drop] of this.drops) if (drop.index <= index) this.drops.delete(name);
    this.dropsFrom = Math.max(this.dropsFrom, index);
  }
}
