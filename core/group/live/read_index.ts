import type { ByteBudget } from "../../base/resources/buffer_limits.ts";
import type { PageNumber } from "../../base/ids.ts";
import { WHOLE_PAGE } from "../../sql/recording/cell_marks.ts";
import type { ReadSet } from "../../sql/recording/page_recording.ts";

/** Most keys have one reader, which is stored without a set. */
type Readers<T> = Map<number, T | Set<T>>;

/** The approximate sizes of V8's maps and sets, including their unused capacity. */
const BYTES = { collection: 200, key: 56, member: 32 };
/** The most memory that one item of a read set adds to an index. */
export const INDEX_ITEM_BYTES_MAX = BYTES.collection + BYTES.key;

const NOTHING: ReadSet = { pages: new Uint32Array(), marks: new Float64Array() };

/**
 * Finds the readers of a page by mark. All queries on a table read its root page, so an index by page alone
 * would return all of them.
 */
export class ReadIndex<T extends object> {
  readonly #budget: Pick<ByteBudget, "bytes">;
  readonly #wholePages: Readers<T> = new Map();
  readonly #marks = new Map<PageNumber, Readers<T>>();

  constructor(budget: Pick<ByteBudget, "bytes">) {
    this.#budget = budget;
  }

  /** Replaces a reader's read set. Pages with the same marks in both sets cost only a comparison. */
  update(reader: T, before: ReadSet = NOTHING, after: ReadSet = NOTHING): void {
    for (let i = 0, j = 0; i < before.pages.length || j < after.pages.length;) {
      const page = Math.min(before.pages[i] ?? Infinity, after.pages[j] ?? Infinity);
      const [firstBefore, firstAfter] = [i, j];
      for (; before.pages[i] === page && after.pages[j] === page; i++, j++) {
        if (before.marks[i] !== after.marks[j]) break;
      }
      if (before.pages[i] !== page && after.pages[j] !== page) continue;
      for (i = firstBefore; before.pages[i] === page; i++) this.#delete(reader, page, before.marks[i]);
      for (j = firstAfter; after.pages[j] === page; j++) this.#add(reader, page, after.marks[j]);
    }
  }

  /** Whether any reader depends on only a part of the page. */
  hasMarks(page: PageNumber): boolean {
    return this.#marks.has(page);
  }

  /** Yields the readers that need the whole page, or a mark that is not in `marks`. A reader can repeat. */
  *readersLosing(page: PageNumber, marks: ReadonlySet<number> | undefined): Generator<T> {
    const lost = [WHOLE_PAGE];
    for (const mark of this.#marks.get(page)?.keys() ?? []) if (!marks?.has(mark)) lost.push(mark);
    for (const mark of lost) {
      // The index can change between two readers.
      const readers = mark === WHOLE_PAGE ? this.#wholePages.get(page) : this.#marks.get(page)?.get(mark);
      if (readers instanceof Set) yield* readers;
      else if (readers !== undefined) yield readers;
    }
  }

  #add(reader: T, page: PageNumber, mark: number = WHOLE_PAGE): void {
    let map = mark === WHOLE_PAGE ? this.#wholePages : this.#marks.get(page);
    if (map === undefined) {
      this.#marks.set(page, map = new Map());
      this.#budget.bytes += BYTES.collection;
    }
    const key = mark === WHOLE_PAGE ? page : mark;
    const readers = map.get(key);
    this.#budget.bytes -= bytesOf(readers);
    if (readers instanceof Set) readers.add(reader);
    else if (readers !== reader) map.set(key, readers === undefined ? reader : new Set([readers, reader]));
    this.#budget.bytes += bytesOf(map.get(key));
  }

  #delete(reader: T, page: PageNumber, mark: number = WHOLE_PAGE): void {
    const map = mark === WHOLE_PAGE ? this.#wholePages : this.#marks.get(page);
    if (map === undefined) return;
    const key = mark === WHOLE_PAGE ? page : mark;
    const readers = map.get(key);
    this.#budget.bytes -= bytesOf(readers);
    if (readers instanceof Set ? readers.delete(reader) && readers.size === 0 : readers === reader) {
      map.delete(key);
    } else this.#budget.bytes += bytesOf(readers);
    if (mark === WHOLE_PAGE || map.size > 0) return;
    this.#marks.delete(page);
    this.#budget.bytes -= BYTES.collection;
  }
}

function bytesOf(readers: object | undefined): number {
  if (readers === undefined) return 0;
  return readers instanceof Set ? BYTES.collection + BYTES.member * readers.size : BYTES.key;
}
