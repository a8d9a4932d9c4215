import type { PageNumber } from "../../base/ids.ts";
import { type BtreeFile, type BtreePage, MalformedTree, TREE_DEPTH_MAX } from "./btree_file.ts";
import { findChangedChains, type HolderHints } from "./changed_chains.ts";
import { compareTreeKeys, type FeedTable, treeKey } from "./feed_tables.ts";

/** The parts of the newer state's tables that may differ from the older state. */
export interface TouchedTrees {
  /** Includes the b-tree pages that changed or that hold a changed overflow chain. */
  readonly pages: ReadonlySet<PageNumber>;
  /** Whether `pages` also includes their ancestors. If not, any interior page may lead to a change. */
  readonly hasAncestors: boolean;
  /** See `ChangedChains`. */
  readonly chains: ReadonlySet<PageNumber>;
}

/** A tree has very roughly this many pages per interior page. */
const FANOUT = 50;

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
  // A page does not name its table, so each one may need a search in every table. For a large change, it is
  // cheaper to visit all interior pages.
  if (pages.size * tables.length > file.pageCount / FANOUT) return { pages, hasAncestors: false, chains };
  for (const pageNumber of [...pages].filter((page) => file.mayBeTree(page))) {
    const page = file.page(pageNumber);
    for (const table of tables) {
      const ancestors = ancestorsOf(page, table, file);
      ancestors?.forEach((ancestor) => pages.add(ancestor));
      if (ancestors !== undefined) break;
    }
  }
  return { pages, hasAncestors: true, chains };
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
