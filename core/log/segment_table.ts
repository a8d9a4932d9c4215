import { assert } from "../base/assert.ts";
import type { LogIndex, LogPosition } from "../base/ids.ts";

/** The location of a segment. It is plain data so that it can be sent to executors. */
export interface SegmentInfo {
  readonly firstIndex: LogIndex;
  /** Position of the first byte of the file. The byte at offset `o` of the file has position `startPosition + o`. */
  readonly startPosition: LogPosition;
  readonly path: string;
}

/** An immutable list of the log's segments, in the order in which they were written. */
export class SegmentTable {
  readonly list: readonly SegmentInfo[];

  constructor(segments: readonly SegmentInfo[]) {
    for (let i = 1; i < segments.length; i++) {
      const before = segments[i - 1] as SegmentInfo;
      const segment = segments[i] as SegmentInfo;
      assert(
        before.startPosition < segment.startPosition && before.firstIndex < segment.firstIndex,
        () => `Segments out of order: ${before.path}, ${segment.path}`,
      );
    }
    this.list = segments;
  }

  /** Returns the segment that contains the position, or undefined if it precedes all segments. */
  atPosition(position: LogPosition): SegmentInfo | undefined {
    return this.#last((segment) => segment.startPosition <= position);
  }

  /** Returns the segment that contains the entry, or undefined if it precedes all segments. */
  atIndex(index: LogIndex): SegmentInfo | undefined {
    return this.#last((segment) => segment.firstIndex <= index);
  }

  /** Returns the last segment that satisfies `holds`, which must be true for a prefix of the list. */
  #last(holds: (segment: SegmentInfo) => boolean): SegmentInfo | undefined {
    let low = 0;
    let high = this.list.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (holds(this.list[middle] as SegmentInfo)) low = middle + 1;
      else high = middle;
    }
    return this.list[low - 1];
  }
}
