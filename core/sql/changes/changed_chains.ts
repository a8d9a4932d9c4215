/**
 * Finds the rows whose overflow pages changed. SQLite overwrites a record in place if its size stays the same,
 * so an update may write an overflow page and nothing else. Such a page has no pointer back to its row.
 */
import type { PageNumber } from "../../base/ids.ts";
import { type BtreeFile, MalformedTree } from "./btree_file.ts";

export interface ChangedChains {
  /** The first page of each overflow chain that includes a changed page. */
  readonly chains: ReadonlySet<PageNumber>;
  /** The b-tree pages that point to those chains. */
  readonly holders: ReadonlySet<PageNumber>;
}

/** Maps overflow pages to the b-tree pages that last held their chains. It only guides the search. */
export interface HolderHints {
  holders?: Uint32Array;
}

export function findChangedChains(
  file: BtreeFile,
  changed: Iterable<PageNumber>,
  hints: HolderHints,
): ChangedChains {
  return new ChainSearch(file, hints).run(changed);
}

const SEEN = 1;

class ChainSearch {
  readonly #file: BtreeFile;
  readonly #hints: HolderHints;
  readonly #found = { chains: new Set<PageNumber>(), holders: new Set<PageNumber>() };
  /** The changed pages that may belong to a chain that is not found yet. */
  readonly #loose = new Set<PageNumber>();
  /** Marks the pages that are free or were already examined. It is allocated only if a page is loose. */
  #seen = new Uint8Array(0);
  #seenCount = 0;

  constructor(file: BtreeFile, hints: HolderHints) {
    this.#file = file;
    this.#hints = hints;
  }

  run(changed: Iterable<PageNumber>): ChangedChains {
    const file = this.#file;
    const loose = this.#loose;
    const trees: PageNumber[] = [];
    for (const page of changed) {
      if (file.mayBeOverflow(page)) loose.add(page);
      if (file.mayBeTree(page)) trees.push(page);
    }
    if (loose.size === 0) return this.#found;
    this.#seen = new Uint8Array(file.pageCount + 1);
    // A free page keeps its old pointers, so it must not be mistaken for the holder of a chain.
    for (const pages of file.freePages()) {
      for (const page of pages) {
        this.#see(page);
        loose.delete(page);
      }
      if (loose.size === 0) break;
    }
    for (const page of trees) this.#examine(page);
    for (const page of loose) this.#searchAround(page);
    return this.#found;
  }

  /**
   * Examines the hinted page, and then pages at a growing distance from the loose page, because SQLite tends
   * to allocate a row's pages near each other. All searches together examine each page at most once.
   */
  #searchAround(page: PageNumber): void {
    const { pageCount } = this.#file;
    const known = this.#hints.holders;
    if (known === undefined || known.length <= pageCount) {
      // Leave space for growth, so that a growing database rarely needs a copy.
      this.#hints.holders = new Uint32Array(Math.ceil(1.25 * (pageCount + 1)));
      this.#hints.holders.set(known ?? []);
    }
    this.#examine(known?.[page] ?? 0);
    for (let distance = 0; this.#loose.has(page) && this.#seenCount < pageCount; distance++) {
      this.#examine(page - distance);
      this.#examine(page + distance);
    }
  }

  /** Returns false if the page does not exist or was already seen. */
  #see(page: PageNumber): boolean {
    if (page < 1 || this.#seen[page] !== 0) return false;
    this.#seen[page] = SEEN;
    this.#seenCount++;
    return true;
  }

  /** Follows the chains that start in a page, if it is a b-tree page. */
  #examine(holder: PageNumber): void {
    const file = this.#file;
    if (this.#loose.size === 0 || !this.#see(holder) || !file.mayBeTree(holder)) return;
    const page = file.page(holder);
    // If the page could be an overflow page itself, its pointers may be user data. Keep searching in that case.
    const isCertain = !file.mayBeOverflow(holder);
    const { holders } = this.#hints;
    try {
      for (let at = 0; page.hasRecords && at < page.cellCount; at++) {
        const cell = page.cell(at);
        if (cell.overflow === 0) continue;
        for (const link of file.chain(cell)) {
          if (holders !== undefined) holders[link] = holder;
          if (!this.#loose.has(link)) continue;
          this.#found.chains.add(cell.overflow);
          this.#found.holders.add(holder);
          if (isCertain) this.#loose.delete(link);
          if (this.#loose.size === 0) return;
        }
      }
    } catch (error) {
      if (isCertain || !(error instanceof MalformedTree)) throw error;
    }
  }
}
