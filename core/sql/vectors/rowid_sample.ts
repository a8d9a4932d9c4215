/** Chooses the rows on which a search tries its filter. The choice affects only speed. */
import type { SqlSession } from "../sql_session.ts";
import { quoteName } from "../../sql_text/quote_name.ts";

interface Range {
  readonly first: number;
  readonly last: number;
}

/** Reading a sample must cost only a few percent of a scan. */
const SAMPLE = { share: 1 / 100, rowsMax: 256 };
/** A gap is skipped if it exceeds this share of its range. Each one costs a query. */
const GAPS = { share: 1 / 16, countMax: 16 };
/** Its multiples spread evenly over a range without a period that a filter could share. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

/** Returns up to `countMax` numbers that are spread over the table's rowids, which range over `whole`. */
export function sampleRowids(session: SqlSession, table: string, whole: Range, countMax: number): number[] {
  const ranges = withoutGaps(session, table, whole);
  const span = ranges.reduce((sum, range) => sum + spanOf(range), 0);
  const length = Math.min(spanOf(whole) * SAMPLE.share, SAMPLE.rowsMax, countMax);
  return Array.from({ length }, (_, at) => {
    let offset = Math.floor(at * GOLDEN_RATIO % 1 * span);
    for (const range of ranges) {
      if (offset < spanOf(range)) return range.first + offset;
      offset -= spanOf(range);
    }
    return whole.last;
  });
}

/** Splits the widest range while its middle is in a large gap, because all numbers in a gap select the same row. */
function withoutGaps(session: SqlSession, table: string, whole: Range): Range[] {
  const ranges = [whole];
  const rows = `FROM main.${quoteName(table)} WHERE _rowid_`;
  while (ranges.length <= GAPS.countMax) {
    const widest = ranges[0]!;
    const gap = session.examine(
      `SELECT (SELECT max(_rowid_) ${rows} <= ?1), (SELECT min(_rowid_) ${rows} > ?1)`,
      [String(widest.first + spanOf(widest) / 2)],
      (row) => ({ first: Number(row.columnInteger(0)), last: Number(row.columnInteger(1)) }),
    )[0]!;
    if (spanOf(gap) <= spanOf(widest) * GAPS.share) break;
    ranges.splice(0, 1, { first: widest.first, last: gap.first }, { first: gap.last, last: widest.last });
    ranges.sort((a, b) => spanOf(b) - spanOf(a));
  }
  return ranges;
}

function spanOf({ first, last }: Range): number {
  return last - first;
}
