/** A compact form for the page versions of a large transaction. It is plain data, so executors receive it as is. */
import type { LogIndex, LogPosition, PageNumber } from "../base/ids.ts";

/** The log position and expected CRC-32 of a page version. */
export interface PageVersion {
  readonly position: LogPosition;
  readonly checksum: number;
}

export interface PageVersions {
  readonly pageNumbers: Uint32Array;
  readonly positions: Float64Array;
  /** CRC-32 of each page. */
  readonly checksums: Uint32Array;
}

/** An extent is a range of consecutive pages that are adjacent in the log. The fields describe its first page. */
const Extent = { at: 0, pageNumber: 1, position: 2 } as const;
const EXTENT_FIELDS = 3;

/** Page versions that take 4 bytes each, plus 24 bytes per extent. */
export interface PackedVersions {
  readonly pageSize: number;
  readonly extents: Float64Array;
  readonly checksums: Uint32Array;
}

/** Some of the pages that one transaction changed, in ascending order. */
export interface PageRun extends PackedVersions {
  readonly index: LogIndex;
  /** The size of the database after the transaction. */
  readonly pageCount: number;
}

export function pack({ pageNumbers, positions, checksums }: PageVersions, pageSize: number): PackedVersions {
  const extents: number[] = [];
  for (let at = 0; at < pageNumbers.length; at++) {
    const continues = at > 0 && pageNumbers[at] === pageNumbers[at - 1]! + 1 &&
      positions[at] === positions[at - 1]! + pageSize;
    if (!continues) extents.push(at, pageNumbers[at]!, positions[at]!);
  }
  return { pageSize, extents: new Float64Array(extents), checksums };
}

/** Visits the versions in `[from, end)` in order. */
export function forEachVersion(
  { pageSize, extents, checksums }: PackedVersions,
  visit: (pageNumber: PageNumber, position: LogPosition, checksum: number) => void,
  from = 0,
  end: number = checksums.length,
): void {
  let extent = findExtent(extents, Extent.at, from);
  for (let at = from; at < end; at++) {
    const next = extent + EXTENT_FIELDS;
    if (next < extents.length && extents[next + Extent.at] === at) extent = next;
    const offset = at - extents[extent + Extent.at]!;
    const position = extents[extent + Extent.position]! + offset * pageSize;
    visit(extents[extent + Extent.pageNumber]! + offset, position, checksums[at]!);
  }
}

/** Visits the first and last page number of each extent. */
export function forEachExtent(
  { extents, checksums }: PackedVersions,
  visit: (first: PageNumber, last: PageNumber) => void,
): void {
  for (let extent = 0; extent < extents.length; extent += EXTENT_FIELDS) {
    const first = extents[extent + Extent.pageNumber]!;
    const end = extents[extent + EXTENT_FIELDS + Extent.at] ?? checksums.length;
    visit(first, first + end - extents[extent + Extent.at]! - 1);
  }
}

export function isAscending(versions: PackedVersions): boolean {
  let [previous, isSorted] = [0, true];
  forEachExtent(versions, (first, last) => {
    isSorted &&= first > previous;
    previous = last;
  });
  return isSorted;
}

/**
 * Divides the parts' versions into groups of `count`, without visiting each version. The first group has
 * `firstCount` versions, and the last has the remainder, which may be none.
 */
export function regroup(
  parts: readonly PackedVersions[],
  firstCount: number,
  count: number,
): PackedVersions[] {
  const { pageSize } = parts[0]!;
  const groups: PackedVersions[] = [];
  const [extents, checksums] = [new Float64Array(count * EXTENT_FIELDS), new Uint32Array(count)];
  let [fieldCount, filled, wanted] = [0, 0, firstCount];
  const endGroup = (): void => {
    groups.push({ pageSize, extents: extents.slice(0, fieldCount), checksums: checksums.slice(0, filled) });
    [fieldCount, filled, wanted] = [0, 0, count];
  };
  for (const part of parts) {
    for (let from = 0, end; from < part.checksums.length; from = end) {
      end = Math.min(part.checksums.length, from + wanted - filled);
      let extent = findExtent(part.extents, Extent.at, from);
      for (
        ;
        extent < part.extents.length && part.extents[extent + Extent.at]! < end;
        extent += EXTENT_FIELDS
      ) {
        const at = part.extents[extent + Extent.at]!;
        const skipped = Math.max(0, from - at);
        extents[fieldCount + Extent.at] = filled + at + skipped - from;
        extents[fieldCount + Extent.pageNumber] = part.extents[extent + Extent.pageNumber]! + skipped;
        extents[fieldCount + Extent.position] = part.extents[extent + Extent.position]! + skipped * pageSize;
        fieldCount += EXTENT_FIELDS;
      }
      checksums.set(part.checksums.subarray(from, end), filled);
      filled += end - from;
      if (filled === wanted) endGroup();
    }
  }
  endGroup();
  return groups;
}

export function firstPosition({ extents }: PackedVersions): LogPosition | undefined {
  return extents[Extent.position];
}

/** Whether `run` continues `previous` in the same transaction and in ascending order. */
export function continuesRun(previous: PageRun, run: PageRun): boolean {
  const last = previous.extents.subarray(-EXTENT_FIELDS);
  const end = last[Extent.pageNumber]! + previous.checksums.length - last[Extent.at]!;
  return previous.index === run.index && end <= run.extents[Extent.pageNumber]!;
}

/** @param runs each must continue the previous one */
export function findInRuns(runs: readonly PageRun[], pageNumber: PageNumber): PageVersion | undefined {
  const number = lastAtMost(pageNumber, runs.length, (i) => runs[i]!.extents[Extent.pageNumber]!);
  if (number < 0) return undefined;
  const { pageSize, extents, checksums } = runs[number]!;
  const extent = findExtent(extents, Extent.pageNumber, pageNumber);
  const offset = pageNumber - extents[extent + Extent.pageNumber]!;
  const at = extents[extent + Extent.at]! + offset;
  if (at >= (extents[extent + EXTENT_FIELDS + Extent.at] ?? checksums.length)) return undefined;
  return { position: extents[extent + Extent.position]! + offset * pageSize, checksum: checksums[at]! };
}

/** Returns the offset of the last extent whose field is at most `value`. */
function findExtent(extents: Float64Array, field: number, value: number): number {
  const count = extents.length / EXTENT_FIELDS;
  return EXTENT_FIELDS * lastAtMost(value, count, (i) => extents[i * EXTENT_FIELDS + field]!);
}

/** Returns the given pages and the runs' pages, sorted and without duplicates. */
export function withPagesOf(runs: readonly PageRun[], pages: readonly PageNumber[]): Uint32Array {
  const all = new Uint32Array(runs.reduce((sum, { checksums }) => sum + checksums.length, pages.length));
  all.set(pages);
  let count = pages.length;
  for (const run of runs) forEachVersion(run, (pageNumber) => all[count++] = pageNumber);
  count = 0;
  for (const pageNumber of all.sort()) {
    if (count === 0 || pageNumber !== all[count - 1]) all[count++] = pageNumber;
  }
  return all.subarray(0, count);
}

/** Returns the position of the last of `count` ascending values that is at most `value`, or -1. */
function lastAtMost(value: number, count: number, valueAt: (at: number) => number): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (valueAt(middle) <= value) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}
