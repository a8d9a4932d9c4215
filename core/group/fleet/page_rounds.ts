import type { PageNumber } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import type { ViewPages } from "../../executor/pool/view_pages.ts";
import type { Database, View } from "../../pages/database.ts";
import { Field, FIELDS } from "../../pages/feed.ts";
import type { PageChunk, Round } from "../../service/fleet.ts";
import { startOver } from "./fleet_deps.ts";

export const CHUNK_BYTES = 1024 * 1024;

/** Reads a database in rounds: first every page, and then the pages that changed since the previous round. */
export class PageRounds {
  readonly database: Database;
  readonly #pages: ViewPages;
  readonly #clock: Clock;
  /** The state that the current round copies. It also keeps later changes in the feed. */
  #view: View | undefined;
  /** The round has these pages, and then all pages after `#keptCount`. */
  #changed: Uint32Array = new Uint32Array(0);
  #keptCount = 0;
  #pageCount = 0;
  #isClosed = false;
  /** The reads in progress. A view must stay open until they end. */
  readonly #reads = new Set<Promise<unknown>>();

  constructor(database: Database, pages: ViewPages, clock: Clock) {
    this.database = database;
    this.#pages = pages;
    this.#clock = clock;
  }

  /** Runs `read` on the state that the current round copies. */
  withView<T>(read: (view: View | undefined) => Promise<T>): Promise<T> {
    const reading = read(this.#view);
    this.#reads.add(reading);
    return reading.finally(() => this.#reads.delete(reading));
  }

  /**
   * Starts a round at the published index.
   * @throws NodeError `view_expired` if the Raft log no longer has all changes since the previous round, and
   * `transaction_conflict` after `close`
   */
  async next(): Promise<Round> {
    const { database } = this;
    const [view, count] = [database.openView(), database.pageCount];
    try {
      const { changed, keptCount } = await this.withView((before) => this.#changes(before, view));
      this.#keptCount = Math.min(keptCount, count);
      this.#changed = Uint32Array.from(changed).filter((page) => page <= this.#keptCount).sort();
    } catch (error) {
      view.close();
      throw error;
    }
    this.#closeView();
    [this.#view, this.#pageCount] = [view, count];
    if (this.#isClosed) {
      this.close();
      throw startOver(database.name, "the leader changed, or the attempt has ended");
    }
    const chunks = Math.ceil(this.#size / this.#perChunk);
    return { pages: this.#size, chunks, count, first: chunks === 0 ? undefined : await this.chunk(0) };
  }

  async #changes(from: View | undefined, to: View): Promise<{ changed: Set<PageNumber>; keptCount: number }> {
    if (from === undefined) return { changed: new Set(), keptCount: 0 };
    const { feed } = this.database;
    from.requireRetained();
    // Every round has a page, because only a chunk can tell the copy that the database has shrunk.
    const changed = new Set([1]);
    // SQLite does not write the pages that it allocates and frees again, so all pages beyond the smallest size
    // count as changed.
    let keptCount = this.#pageCount;
    for (let next = feed.endOf(from.index), end = feed.endOf(to.index); next < end;) {
      const versions = feed.read(next, end);
      for (let at = 0; at < versions.length; at += FIELDS, next++) {
        changed.add(versions[at + Field.pageNumber]!);
        keptCount = Math.min(keptCount, versions[at + Field.pageCount]!);
      }
      if (next < end) await sleep(this.#clock, 0);
      from.requireRetained();
    }
    return { changed, keptCount };
  }

  get #size(): number {
    return this.#changed.length + this.#pageCount - this.#keptCount;
  }

  get #perChunk(): number {
    return CHUNK_BYTES / this.database.pageSize;
  }

  /** Returns undefined if the round has no such chunk. */
  async chunk(number: number): Promise<PageChunk | undefined> {
    const start = number * this.#perChunk;
    const length = Math.min(this.#perChunk, this.#size - start);
    if (this.#view === undefined || length <= 0) return undefined;
    const tailOffset = this.#keptCount + 1 - this.#changed.length;
    const numbers = Array.from({ length }, (_, at) => this.#changed[start + at] ?? start + at + tailOffset);
    const count = Math.max(this.#keptCount, numbers.at(-1)!);
    const pages = await this.withView((view) => readPages(this.#pages, view!, numbers));
    return { numbers, pages, count, digest: hexDigestOf(pages) };
  }

  close(): void {
    this.#isClosed = true;
    this.#closeView();
  }

  #closeView(): void {
    const view = this.#view;
    this.#view = undefined;
    if (this.#reads.size === 0) view?.close();
    else void Promise.allSettled(this.#reads).then(() => view?.close());
  }
}

/** @param numbers in ascending order */
export function readPages(pages: ViewPages, view: View, numbers: readonly PageNumber[]): Promise<Uint8Array> {
  const first = numbers[0]!;
  return numbers.at(-1)! - first + 1 === numbers.length
    ? pages.readPages(view, first, numbers.length)
    : pages.readVersions(view, numbers.map((pageNumber) => ({ pageNumber, index: view.index })));
}
