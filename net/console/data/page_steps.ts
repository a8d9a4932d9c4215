/** Computes the targets of the pagination buttons. */
import { FIRST_PAGE, type PagePosition, type RowCount, type RowPage } from "./table_reader.ts";
import { formatCount } from "../parts/format.ts";

/**
 * The maximum OFFSET for paging through a table that has no key. OFFSET is limited because SQLite must scan
 * all the skipped rows.
 */
const OFFSET_MAX = 10_000;

export interface PageSteps {
  readonly first: PagePosition | undefined;
  readonly previous: PagePosition | undefined;
  readonly next: PagePosition | undefined;
  readonly last: PagePosition | undefined;
}

interface PageFacts {
  readonly page: RowPage;
  readonly position: PagePosition;
  readonly count: RowCount | undefined;
  readonly hasKey: boolean;
  readonly pageRows: number;
}

/** Returns the target of each pagination button. A target is undefined if there is no page in that direction. */
export function pageSteps({ page, position, count, hasKey, pageRows }: PageFacts): PageSteps {
  const { rows, hasMore } = page;
  const { direction, row, offset } = position;
  const before = offset === undefined ? undefined : offset - pageRows;
  if (!hasKey) {
    const next = (offset ?? 0) + pageRows;
    return {
      first: offset === 0 ? undefined : FIRST_PAGE,
      previous: offset === 0 ? undefined : { ...FIRST_PAGE, offset: Math.max(0, before ?? 0) },
      next: hasMore && next <= OFFSET_MAX ? { ...FIRST_PAGE, offset: next } : undefined,
      last: undefined,
    };
  }
  const isForward = direction === "forward";
  const hasPrevious = isForward ? row !== undefined : hasMore;
  const hasNext = isForward ? hasMore : row !== undefined;
  const behind = offset === undefined ? undefined : offset + rows.length;
  const total = count?.precision === "exact" ? count.count : undefined;
  return {
    first: hasPrevious ? FIRST_PAGE : undefined,
    previous: !hasPrevious
      ? undefined
      : before !== undefined && before <= 0
      ? FIRST_PAGE
      : { direction: "backward", row: rows[0], offset: before },
    next: hasNext ? { direction: "forward", row: rows.at(-1), offset: behind } : undefined,
    last: hasNext
      ? { direction: "backward", row: undefined, offset: total && Math.max(0, total - pageRows) }
      : undefined,
  };
}

/** Returns a label such as `Rows 101 to 200 of about 1,000,000`. */
export function pageText({ page: { rows }, position, count }: PageFacts): string {
  const total = count === undefined ? "" : countWords(count);
  if (rows.length === 0) return count?.count === 0 ? "" : total;
  const { offset } = position;
  if (offset === undefined) return total === "" ? "" : `Last rows of ${total}`;
  const numbers = `${formatCount(offset + 1)} to ${formatCount(offset + rows.length)}`;
  return total === "" ? `Rows ${numbers}` : `Rows ${numbers} of ${total}`;
}

export function countWords({ count, precision }: RowCount): string {
  const words = { exact: "", about: "about ", least: "more than " };
  return words[precision] + formatCount(count);
}
