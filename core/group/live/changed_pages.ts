import type { LogIndex, PageNumber } from "../../base/ids.ts";
import type { Database } from "../../pages/database.ts";
import { Field, FIELDS } from "../../pages/feed.ts";
import type { PageStore } from "../../pages/page_store.ts";

/** If more pages than this have changed, every query counts as affected. This bounds the main thread's work. */
const CHANGED_PAGES_MAX = 4_096;

/**
 * Records the index at which each page of a database last changed. A result is outdated if a page that it read
 * changed after its own index. That rule also covers pages that were published while the query was running.
 */
export class ChangedPages {
  readonly #store: PageStore;
  readonly #name: string;
  #database: Database | undefined;
  /** The feed's sequence number of the next version to collect. */
  #next = 0;
  readonly #changedAt = new Map<PageNumber, LogIndex>();
  /** Every result from before this index is outdated. */
  #allChangedAt: LogIndex = 0;
  /** The index of the last collected change. */
  latestIndex: LogIndex = 0;

  constructor(store: PageStore, name: string) {
    this.#store = store;
    this.#name = name;
  }

  /** Adds the changes that were published since the previous call. */
  collect(): void {
    const database = this.#store.find(this.#name);
    const end = database?.feed.publishedEnd ?? 0;
    if (database !== this.#database) this.#changeAll(this.#store.publishedIndex);
    else if (database !== undefined && end > this.#next) this.#collectVersions(database, end);
    this.#database = database;
    this.#next = end;
  }

  #collectVersions({ feed, published, schemaChanges }: Database, end: number): void {
    const isIncomplete = this.#next < feed.begin || end - this.#next > CHANGED_PAGES_MAX;
    if (isIncomplete || this.#changedAt.size > CHANGED_PAGES_MAX) return this.#changeAll(published);
    // Queries do not depend on page 1, which changes whenever the database grows, but they do depend on the
    // schema. The last schema change may still be unpublished, and may then hide an earlier one.
    const maySchemaChange = schemaChanges.index > this.latestIndex;
    for (let next = this.#next; next < end;) {
      const versions = feed.read(next, end);
      for (let at = 0; at < versions.length; at += FIELDS) {
        const pageNumber = versions[at + Field.pageNumber]!;
        if (pageNumber > 1) this.#changedAt.set(pageNumber, versions[at + Field.index]!);
        else if (maySchemaChange) return this.#changeAll(published);
      }
      next += versions.length / FIELDS;
    }
    this.latestIndex = published;
  }

  #changeAll(index: LogIndex): void {
    this.#changedAt.clear();
    this.#allChangedAt = this.latestIndex = index;
  }

  /** @param pages the pages that a query read at `index`, in ascending order, or undefined for all pages */
  affects(pages: Uint32Array | undefined, index: LogIndex): boolean {
    if (this.latestIndex <= index) return false;
    if (pages === undefined || this.#allChangedAt > index) return true;
    const changedAt = this.#changedAt;
    if (pages.length <= 4 * changedAt.size) return pages.some((page) => (changedAt.get(page) ?? 0) > index);
    for (const [page, at] of changedAt) if (at > index && includes(pages, page)) return true;
    return false;
  }

  /** Discards the changes through `index`, after they were checked against every older result. */
  forgetThrough(index: LogIndex): void {
    for (const [page, at] of this.#changedAt) if (at <= index) this.#changedAt.delete(page);
  }
}

function includes(sorted: Uint32Array, page: PageNumber): boolean {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (sorted[middle]! < page) low = middle + 1;
    else high = middle;
  }
  return sorted[low] === page;
}
