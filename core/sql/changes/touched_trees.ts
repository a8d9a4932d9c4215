import type { PageNumber } from "../../base/ids.ts";
import { type BtreeFile, type BtreePage, type Cell, MalformedTree, TREE_DEPTH_MAX } from "./btree_file.ts";
import { findChangedChains, type HolderHints } from "./changed_chains.ts";
import { compareTreeKeys, type FeedTable, treeKey } from "./feed_tables.ts";

/** The parts of the newer state's tables that may differ from the older state. */
export interface TouchedTrees {
  /** Includes the b-tree pages that changed or that hold a changed overflow chain. */
  readonly pages: Pick<ReadonlySet<PageNumber>, "has">;
  /** Whether `pages` also includes their ancestors. If not, any interior page may lead to a change. */
  readonly hasAncestors: boolean;
  /** Whether one of the cell's overflow pages changed. */
  hasChangedChain(cell: Cell): boolean;
}

/** A tree has very roughly this many pages per interior page. */
const FANOUT = 50;

/**
 * `findTouchedTrees` reads every changed page in one request, and keeps their numbers in memory. For the maximum,
 * which is all that the default history holds without a large transaction, that takes a few seconds. Above the
 * given share of the database, a scan costs little more.
 */
const LISTED_PAGES = { min: 4_096, share: 1 / 8, max: 131_072 };

/** Returns the largest number of changed pages to pass to `findTouchedTrees`. */
export function listedPagesMax({ pageCount }: BtreeFile): number {
  return Math.max(LISTED_PAGES.min, Math.min(pageCount * LISTED_PAGES.share, LISTED_PAGES.max));
}

/** Describes a larger change. It needs no preparation or memory, but the comparison reads whole tables. */
export function scannedTrees(file: BtreeFile, isChanged: (page: PageNumber) => boolean): TouchedTrees {
  return {
    pages: { has: (page) => isChanged(page) || holdsChain(file.page(page)) },
    hasAncestors: false,
    hasChangedChain: (cell) => cell.overflow !== 0 && file.chain(cell).some(isChanged),
  };
}

function holdsChain(page: BtreePage): boolean {
  for (let at = 0; at < page.cellCount; at++) if (page.cell(at).overflow !== 0) return true;
  return false;
}

/** @param changed the pages that were written between the two states */
export function findTouchedTrees(
  file: BtreeFile,
  tables: readonly FeedTable[],
  changed: readonly PageNumber[],
  hints: HolderHints,
): TouchedTrees {
  const existing = changed.filter((page) => page <= file.pageCount);
  const { chains, holders } = findChangedChains(file, existing, hints);
  const pages = new Set([...existing, ...holders]);
  const hasChangedChain = startsOneOf(chains);
  // A page does not name its table, so each one may need a search in every table. For a large change, it is
  // cheaper to visit all interior pages.
  if (pages.size * tables.length > file.pageCount / FANOUT) {
    return { pages, hasAncestors: false, hasChangedChain };
  }
  for (const pageNumber of [...pages].filter((page) => file.mayBeTree(page))) {
    const page = file.page(pageNumber);
    for (const table of tables) {
      const ancestors = ancestorsOf(page, table, file);
      ancestors?.forEach((ancestor) => pages.add(ancestor));
      if (ancestors !== undefined) break;
    }
  }
  return { pages, hasAncestors: true, hasChangedChain };
}

/** The result is cached, so it must not share a closure with the file and its pages. */
function startsOneOf(chains: ReadonlySet<PageNumber>): (cell: Cell) => boolean {
  return ({ overflow }) => chains.has(overflow);
}

/**
 * Searches the table for the page's first key. The search passes through the page if, and only if, the page is
 * part of the table.
 */
function ancestorsOf(target: BtreePage, table: FeedTable, file: BtreeFile): PageNumber[] | undefined {
  // Only a root can be empty, and a root has no ancestors.
  if (target.hasRowids !== table.hasRowids || target.cellCount === 0) return undefined;
  let key;
  try {
    key = treeKey(table, file, target.cell(0));
  } catch (error) {
    // The page may be free. If it is part of the table, then a read of its rows reports the error.
    if (error instanceof MalformedTree) return undefined;
    throw error;
  }
  const ancestors: PageNumber[] = [];
  for (let next = table.root; next !== target.number;) {
    const page = file.page(next);
    if (page.isLeaf) return undefined;
    if (ancestors.push(next) > TREE_DEPTH_MAX) throw new MalformedTree(next);
    let [low, high] = [0, page.cellCount];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareTreeKeys(table, file, treeKey(table, file, page.cell(middle)), key) < 0) low = middle + 1;
      else high = middle;
    }
    next = page.child(low);
  }
  return ancestors;
}
