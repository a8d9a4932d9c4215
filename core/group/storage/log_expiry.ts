import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import type { Log } from "../../log/log.ts";
import type { SegmentInfo } from "../../log/segment_table.ts";
import { decodeEntryBody } from "../../pages/entry_body.ts";
import { EntryType } from "../../raft/message.ts";

interface LogExpiryDeps {
  readonly clock: Clock;
  readonly log: Log;
  readonly retainMs: Milliseconds;
}

/** The interval between looks at the entries' times, each of which reads a few entries. */
const LOOK_MS = 60_000;
/**
 * A segment is closed when its first entry has this age, and expires this long after its last entry has left the
 * history. The rest of `logExpiryMs` is for the looks and the checkpoints.
 */
const SEGMENT_MS = LIMITS.logExpiryMs / 2 - 3 * LOOK_MS;
/** Only data entries have a time. More than this many others in a row are rare, and hold no data that could expire. */
const UNTIMED_MAX = 64;

/** Finds the log segments that are too old to keep, because they may hold deleted rows. */
export class LogExpiry {
  readonly #deps: LogExpiryDeps;
  #lookedMs: Milliseconds;
  /** The entries before this index have expired. */
  #before: LogIndex = 0;

  constructor(deps: LogExpiryDeps) {
    this.#deps = deps;
    this.#lookedMs = deps.clock.nowMs();
  }

  /**
   * Returns how many of the oldest segments have expired.
   * @param closeSegment called if the current segment must end, so that it can expire in a quiet log too
   */
  count(list: readonly SegmentInfo[], closeSegment: () => void): number {
    const { clock, log, retainMs } = this.#deps;
    const expiredCount = (): number =>
      Math.max(0, list.findLastIndex(({ firstIndex }) => firstIndex <= this.#before));
    if (clock.nowMs() - this.#lookedMs < LOOK_MS || list.length === 0) return expiredCount();
    this.#lookedMs = clock.nowMs();
    const oldMs = clock.wallMs() - SEGMENT_MS;
    for (let at = expiredCount(); at + 1 < list.length; at++) {
      const next = list[at + 1]!.firstIndex;
      const lastMs = this.#timeFrom(next - 1, list[at]!.firstIndex - 1, -1) ?? 0;
      // A wrong clock wrote a time in the future. Such a segment expires with the next one.
      if (lastMs > clock.wallMs()) continue;
      if (lastMs > oldMs - retainMs) break;
      this.#before = next;
    }
    const [first, end] = [list.at(-1)!.firstIndex, log.lastIndex() + 1];
    if (first < end && this.#mustEnd(first, end, oldMs)) closeSegment();
    return expiredCount();
  }

  /** Whether the current segment's first entry is old, or the clock has stepped back since it was written. */
  #mustEnd(first: LogIndex, end: LogIndex, oldMs: Milliseconds): boolean {
    const firstMs = this.#timeFrom(first, end, 1);
    if (firstMs === undefined) return end - first > UNTIMED_MAX;
    return firstMs <= oldMs || firstMs > (this.#timeFrom(end - 1, first - 1, -1) ?? Infinity) + SEGMENT_MS;
  }

  /** Returns the time of the first data entry on the way from `start` to just before `end`. */
  #timeFrom(start: LogIndex, end: LogIndex, step: 1 | -1): Milliseconds | undefined {
    for (let index = start; index !== end && Math.abs(index - start) < UNTIMED_MAX; index += step) {
      try {
        const [entry] = this.#deps.log.entries(index, index, 0);
        if (entry?.type === EntryType.data) return decodeEntryBody(entry.data).wallMs;
      } catch {
        // A corrupt entry is reported when it is needed. Its neighbor has about the same time.
      }
    }
    return undefined;
  }
}
