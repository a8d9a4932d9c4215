/** SQLite's writes form one or two ranges. This bounds the memory and time that another program's can take. */
const RANGES_MAX = 16_384;

/** The parts of a file that were written. Beyond its limit, it forgets the earlier ones. */
export class ByteRanges {
  /** Sorted, with a gap between each two. */
  #ranges: { readonly at: number; readonly end: number }[] = [];

  add(at: number, end: number): void {
    if (this.#ranges.length === RANGES_MAX) this.clear();
    const ranges = this.#ranges;
    const first = ranges.findLastIndex((range) => range.end < at) + 1;
    const merged = ranges.splice(first, ranges.findLastIndex((range) => range.at <= end) + 1 - first);
    ranges.splice(first, 0, {
      at: Math.min(at, merged[0]?.at ?? at),
      end: Math.max(end, merged.at(-1)?.end ?? end),
    });
  }

  covers(at: number, end: number): boolean {
    return (this.#ranges.findLast((range) => range.at <= at)?.end ?? at) >= end;
  }

  overlaps(at: number, end: number): boolean {
    return this.#ranges.some((range) => range.at < end && at < range.end);
  }

  truncate(size: number): void {
    this.#ranges = this.#ranges.filter(({ at }) => at < size)
      .map(({ at, end }) => ({ at, end: Math.min(end, size) }));
  }

  clear(): void {
    this.#ranges = [];
  }
}
