/** Walks two versions of a table's b-tree in key order, and skips the subtrees that they share. */
import { Buffer } from "node:buffer";
import type { PageNumber } from "../../base/ids.ts";
import { type BtreeFile, type BtreePage, type Cell, MalformedTree, TREE_DEPTH_MAX } from "./btree_file.ts";
import { compareTreeKeys, type FeedTable, treeKey } from "./feed_tables.ts";
import type { TouchedTrees } from "./touched_trees.ts";

/** A page number stands for a whole subtree, and undefined for the end of the tree. */
type Item = Cell | PageNumber | undefined;

/** A position in a b-tree. It reads a subtree's pages only when it is asked to enter the subtree. */
export class TreeCursor {
  readonly file: BtreeFile;
  readonly #root: PageNumber;
  readonly #frames: { readonly page: BtreePage; at: number }[] = [];
  #isAtEnd: boolean;
  #height: number | undefined;

  /** @param root 0 for an empty tree */
  constructor(file: BtreeFile, root: PageNumber) {
    this.file = file;
    this.#root = root;
    this.#isAtEnd = root === 0;
  }

  /** 1 at the end of the tree, and otherwise 0 followed by the number of the current item at each level. */
  get path(): number[] {
    return [Number(this.#isAtEnd), ...this.#frames.map(({ at }) => at)];
  }

  /** Moves a new cursor to a `path`. Returns false if the tree has no such path. */
  seek([isAtEnd, ...steps]: readonly number[]): boolean {
    this.#isAtEnd ||= isAtEnd !== 0;
    for (const at of steps) {
      if (typeof this.item !== "number") return false;
      this.enter();
      const frame = this.#frames.at(-1);
      if (frame === undefined || at >= itemCount(frame.page)) return false;
      frame.at = at;
    }
    return true;
  }

  get item(): Item {
    const frame = this.#frames.at(-1);
    if (frame === undefined) return this.#isAtEnd ? undefined : this.#root;
    const { page, at } = frame;
    if (page.isLeaf) return page.cell(at);
    if (page.hasRowids) return page.child(at);
    // In a WITHOUT ROWID table, the cells between an interior page's children are rows too.
    return at % 2 === 0 ? page.child(at / 2) : page.cell((at - 1) / 2);
  }

  /** Whether the current item, which must be a subtree, is a single leaf. All leaves have the same depth. */
  get isAtLeaf(): boolean {
    if (this.#height === undefined) {
      this.#height = 0;
      for (let page = this.file.page(this.#root); !page.isLeaf; page = this.file.page(page.child(0))) {
        if (++this.#height > TREE_DEPTH_MAX) throw new MalformedTree(page.number);
      }
    }
    return this.#frames.length === this.#height;
  }

  /** Moves to the first item in the current subtree. */
  enter(): void {
    const page = this.file.page(this.item as PageNumber);
    if (this.#frames.length === TREE_DEPTH_MAX) throw new MalformedTree(page.number);
    this.#frames.push({ page, at: -1 });
    this.skip();
  }

  /** Moves past the current item. */
  skip(): void {
    for (let frame = this.#frames.at(-1); frame !== undefined; frame = this.#frames.at(-1)) {
      if (++frame.at < itemCount(frame.page)) return;
      this.#frames.pop();
    }
    this.#isAtEnd = true;
  }
}

function itemCount({ isLeaf, hasRowids, cellCount }: BtreePage): number {
  return isLeaf ? cellCount : hasRowids ? cellCount + 1 : 2 * cellCount + 1;
}

/** The two versions of the entry with one b-tree key. */
export interface CellPair {
  readonly before: Cell | undefined;
  readonly after: Cell | undefined;
}

/**
 * Yields the entries that may differ. After any other step it yields undefined, so that the caller can limit
 * the work. The cursors move past an entry only when the generator resumes.
 *
 * @param touched undefined if the older tree is empty
 */
export function* differingCells(
  table: FeedTable,
  older: TreeCursor,
  newer: TreeCursor,
  touched: TouchedTrees | undefined,
): Generator<CellPair | undefined> {
  const isShared = (page: PageNumber): boolean =>
    touched !== undefined && !touched.pages.has(page) && (touched.hasAncestors || newer.isAtLeaf);
  for (;;) {
    const [before, after] = [older.item, newer.item];
    if (before === undefined && after === undefined) return;
    if (typeof before === "number" || typeof after === "number") {
      if (before === after && isShared(after as PageNumber)) {
        older.skip();
        newer.skip();
      } else {
        if (typeof before === "number") older.enter();
        if (typeof after === "number") newer.enter();
      }
      yield undefined;
      continue;
    }
    const isSame = before !== undefined && after !== undefined && isSameCell(before, after, touched!);
    const order = isSame ? 0 : before === undefined ? 1 : after === undefined ? -1 : compareTreeKeys(
      table,
      newer.file,
      treeKey(table, older.file, before),
      treeKey(table, newer.file, after),
    );
    yield isSame
      ? undefined
      : { before: order <= 0 ? before : undefined, after: order >= 0 ? after : undefined };
    if (order <= 0) older.skip();
    if (order >= 0) newer.skip();
  }
}

function isSameCell(a: Cell, b: Cell, touched: TouchedTrees): boolean {
  return a.rowid === b.rowid && a.size === b.size && a.overflow === b.overflow &&
    Buffer.compare(a.local, b.local) === 0 && !touched.hasChangedChain(b);
}
