import type { LogIndex, LogPosition, PageNumber } from "../base/ids.ts";
import { Field, FIELDS, type PageVersions } from "./feed.ts";

/** The log position and expected CRC-32 of a page version. */
export interface PageVersion {
  readonly position: LogPosition;
  readonly checksum: number;
}

/** Every page lookup searches all runs, so only a transaction of at least this many pages gets one. */
const VERSIONS_MIN = 4_096;

/** Page versions of one large transaction in page order. Each takes 16 bytes, outside the JavaScript heap. */
export class PageRun {
  readonly index: LogIndex;
  readonly chunks: PageVersions[] = [];

  constructor(index: LogIndex) {
    this.index = index;
  }

  /** Returns the index of the transaction that fills a whole feed update, if one does. */
  static indexOf(versions: Float64Array): LogIndex | undefined {
    if (versions.length < VERSIONS_MIN * FIELDS) return undefined;
    const index = versions[Field.index];
    return index === versions.at(Field.index - FIELDS) ? index : undefined;
  }

  /** @returns false, and adds nothing, unless the pages continue the run in ascending order */
  add(versions: Float64Array): boolean {
    const chunk = newVersions(versions.length / FIELDS);
    let previous = this.chunks.at(-1)?.pageNumbers.at(-1) ?? 0;
    for (let i = 0, at = 0; at < versions.length; i++, at += FIELDS) {
      if (versions[at + Field.pageNumber]! <= previous) return false;
      chunk.pageNumbers[i] = previous = versions[at + Field.pageNumber]!;
      chunk.positions[i] = versions[at + Field.position]!;
      chunk.checksums[i] = versions[at + Field.checksum]!;
    }
    this.chunks.push(chunk);
    return true;
  }

  find(pageNumber: PageNumber): PageVersion | undefined {
    const { chunks } = this;
    const chunk = chunks[lastAtMost(pageNumber, chunks.length, (i) => chunks[i]!.pageNumbers[0]!)];
    if (chunk === undefined) return undefined;
    const { pageNumbers, positions, checksums } = chunk;
    const at = lastAtMost(pageNumber, pageNumbers.length, (i) => pageNumbers[i]!);
    return pageNumbers[at] === pageNumber
      ? { position: positions[at]!, checksum: checksums[at]! }
      : undefined;
  }
}

export function newVersions(count: number): PageVersions {
  return {
    pageNumbers: new Uint32Array(count),
    positions: new Float64Array(count),
    checksums: new Uint32Array(count),
  };
}

/** Returns the pages and those of the runs, sorted and without duplicates. */
export function withPagesOf(runs: readonly PageRun[], pages: readonly PageNumber[]): Uint32Array {
  const lists = [pages, ...runs.flatMap(({ chunks }) => chunks.map(({ pageNumbers }) => pageNumbers))];
  const all = new Uint32Array(lists.reduce((sum, { length }) => sum + length, 0));
  let count = 0;
  for (const list of lists) {
    all.set(list, count);
    count += list.length;
  }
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
