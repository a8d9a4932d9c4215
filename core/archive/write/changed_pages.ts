import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Database } from "../../pages/database.ts";
import type { PagesBody } from "../../pages/entry_body.ts";
import { Field, FIELDS } from "../../pages/feed.ts";
import type { PageChanges } from "../../pages/page_changes.ts";
import { PageSet } from "./page_set.ts";

/** What has changed in a database since some moment. */
interface Changes {
  readonly pages: PageSet;
  /** The smallest size that the database had, in pages. Pages beyond may read as zeros although nobody wrote them. */
  leastCount: number;
}

interface Noted {
  /** What changed behind this index is noted. */
  from: LogIndex;
  /** Up to `border`; `newer` has what came since. */
  older: Changes;
  border: LogIndex;
  newer: Changes;
  last: LogIndex;
  /** When the last change was made; 0: that is not known. */
  timeMs: Milliseconds;
}

/** A database is gone, and no other one took its name in the same step. */
export interface Drop {
  readonly name: string;
  readonly index: LogIndex;
  readonly timeMs: Milliseconds;
}

const nothing = (): Changes => ({ pages: new PageSet(), leastCount: Infinity });

/**
 * Which pages of which databases have changed since they were archived. Every member keeps these notes, so that no log has to wait
 * for the archive, and another leader can go on with it. What is archived is forgotten in two steps: pages that have changed while
 * it was being archived stay.
 */
export class ChangedPages implements PageChanges {
  readonly #databases = new Map<DatabaseId, Noted>();
  /** By name: the last one counts. */
  readonly drops = new Map<string, Drop>();
  /** Drops up to here are forgotten, or were never heard of. */
  dropsFrom: LogIndex = 0;
  #archivedThrough: LogIndex = 0;
  /** Hears of a database that is dropped or replaced while a view of it can still be opened. */
  onGone: (database: Database) => void = () => {};

  /** Databases whose changes are not known to be archived. */
  get count(): number {
    return this.#databases.size;
  }

  read(id: DatabaseId, index: LogIndex, body: PagesBody): void {
    const { first, pageNumbers, pageCount, last, wallMs } = body;
    let noted = this.#databases.get(id);
    // Of a transaction whose beginning is gone, pages are missing.
    if (noted === undefined && !first) return;
    noted ??= this.#begin(id, index - 1);
    for (const pageNumber of pageNumbers) noted.newer.pages.add(pageNumber);
    if (last) noted.newer.leastCount = Math.min(noted.newer.leastCount, pageCount);
    noted.last = index;
    noted.timeMs = Math.max(noted.timeMs, wallMs);
  }

  published(id: DatabaseId, before: LogIndex, timeMs: Milliseconds, versions: Float64Array): void {
    const noted = this.#databases.get(id) ?? this.#begin(id, before);
    const { newer } = noted;
    for (let at = 0; at < versions.length; at += FIELDS) {
      newer.pages.add(versions[at + Field.pageNumber] as number);
      newer.leastCount = Math.min(newer.leastCount, versions[at + Field.pageCount] as number);
    }
    noted.last = versions[versions.length - FIELDS + Field.index] as number;
    noted.timeMs = timeMs;
  }

  dropped(database: Database): void {
    // An upload that was given up never had the name.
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

  #begin(id: DatabaseId, from: LogIndex): Noted {
    const noted = { from, older: nothing(), border: from, newer: nothing(), last: from, timeMs: 0 };
    this.#databases.set(id, noted);
    return noted;
  }

  /**
   * What has changed behind an index that is archived, and maybe some pages more; undefined when that is not known. What changes from
   * now on is noted apart, until `archived` is called.
   */
  since(id: DatabaseId, index: LogIndex): Changes | undefined {
    const noted = this.#databases.get(id);
    if (noted === undefined || index < noted.from) return undefined;
    const { older, newer } = noted;
    older.pages.addAll(newer.pages);
    older.leastCount = Math.min(older.leastCount, newer.leastCount);
    noted.newer = nothing();
    noted.border = noted.last;
    return older;
  }

  /** When the database got its state at the index; undefined when that is not known, or was not by a write. */
  timeOf(id: DatabaseId, index: LogIndex): Milliseconds | undefined {
    const noted = this.#databases.get(id);
    return noted !== undefined && noted.last >= index && noted.timeMs > 0 ? noted.timeMs : undefined;
  }

  /** Everything of the database up to the index is in the archive. */
  archived(id: DatabaseId, index: LogIndex): void {
    const noted = this.#databases.get(id);
    if (noted === undefined || index < noted.border) return;
    if (index >= noted.last) return void this.#databases.delete(id);
    noted.from = noted.border;
    noted.older = noted.newer;
    noted.newer = nothing();
    noted.border = noted.last;
  }

  /** The same of all databases. */
  archivedThrough(index: LogIndex): void {
    if (index <= this.#archivedThrough) return;
    this.#archivedThrough = index;
    for (const id of this.#databases.keys()) this.archived(id, index);
    for (const [name, drop] of this.drops) if (drop.index <= index) this.drops.delete(name);
    this.dropsFrom = Math.max(this.dropsFrom, index);
  }
}
