import type { LogIndex, LogPosition } from "../base/ids.ts";
import type { Entry } from "../raft/message.ts";
import type { CorruptRange } from "./corruption.ts";
import { EntryTable } from "./entry_table.ts";
import {
  chainHashOfBody,
  isNote,
  RECORD_ALIGNMENT_BYTES,
  RECORD_HEADER_BYTES,
  recordSize,
} from "./record.ts";
import { type LogBase, SEGMENT_HEADER_BYTES, type SegmentHeader } from "./segment_header.ts";
import type { Probe, SegmentScanner } from "./segment_scanner.ts";
import type { SegmentInfo } from "./segment_table.ts";

/** A segment file found during recovery. */
export interface FoundSegment extends SegmentInfo {
  readonly size: number;
  /** The header, or the reason that it is invalid. */
  readonly header: SegmentHeader | string;
}

/**
 * A place where the log is missing or unreadable. After the scan, each break is classified as a torn tail or
 * as corruption.
 */
interface Break extends CorruptRange {
  /** The index from which to truncate if this is a torn tail. */
  readonly cutIndex: LogIndex;
  /**
   * Whether the break is certainly corruption, because a crash cannot have caused it. A read error is an
   * example.
   */
  readonly certain: boolean;
}

type OnWalked = (entry: Entry, bodyPosition: LogPosition) => void;

type RecordProbe = Extract<Probe, { kind: "record" }>;

/**
 * Scans the records of the live segments from oldest to newest. The walk collects three things: the entries
 * before the first break, a list of all breaks, and the highest index recorded as durable.
 */
export class LogWalk {
  readonly table: EntryTable;
  readonly breaks: Break[] = [];
  /** The highest index recorded as durable. A later segment header can lower this value. */
  syncedIndex: LogIndex;
  commitIndex: LogIndex = 0;
  readonly #snapshotIndex: LogIndex;
  readonly #onEntry: OnWalked;
  readonly #takesAll: boolean;
  /** The index expected in the next record. It keeps advancing after a break. */
  #expected: LogIndex;

  /**
   * @param base the entry that precedes the first segment
   * @param snapshotIndex the last index that a durable snapshot covers
   * @param takesAll whether `onEntry` also receives intact entries after a break, which are not added to the
   * table
   */
  constructor(base: LogBase, snapshotIndex: LogIndex, onEntry: OnWalked, takesAll = false) {
    this.#snapshotIndex = snapshotIndex;
    this.table = new EntryTable(base);
    this.syncedIndex = base.index;
    this.#expected = base.index + 1;
    this.#onEntry = onEntry;
    this.#takesAll = takesAll;
  }

  /** The highest index found in the log, whether intact or corrupt. */
  get highestIndex(): LogIndex {
    return Math.max(this.#expected - 1, this.syncedIndex);
  }

  /**
   * @param endIndex the last valid entry in this segment; any later entries were superseded by the next
   * segment
   */
  walkSegment(segment: FoundSegment, endIndex: LogIndex, scanner: SegmentScanner): void {
    this.#join(segment, scanner);
    for (let offset: number | undefined = SEGMENT_HEADER_BYTES; offset !== undefined;) {
      if (this.#expected > endIndex) return;
      offset = this.#step(segment, endIndex, scanner, offset);
    }
  }

  /**
   * Completes the scan. Call this method after the last segment.
   * @param syncedIndex an index that is known to have been durable, even if no log record confirms it
   * @param baseIsKnown false if the start of the log is missing and a crash cannot be the cause
   */
  finish(syncedIndex: LogIndex, baseIsKnown: boolean, path = "no segment"): void {
    this.syncedIndex = Math.max(this.syncedIndex, syncedIndex);
    const from = this.#expected;
    if (!baseIsKnown) this.#break(path, 1, from, "the beginning of the log is missing", { certain: true });
    if (this.syncedIndex < from) return;
    this.#break(path, from, this.syncedIndex, "records are missing at the end");
  }

  /**
   * Returns the breaks that are corruption, meaning that truncating there would lose durable entries. The
   * remaining breaks belong to a torn tail.
   */
  damaged(): Break[] {
    return this.breaks.filter((found) =>
      found.certain || Math.max(found.fromIndex, this.#snapshotIndex + 1) <= this.syncedIndex
    );
  }

  /** Checks that the segment continues the preceding one. */
  #join(segment: FoundSegment, scanner: SegmentScanner): void {
    const { header, firstIndex } = segment;
    if (firstIndex > this.#expected) {
      this.#break(
        segment.path,
        this.#expected,
        firstIndex - 1,
        "the records before this segment are missing",
      );
    }
    if (typeof header === "string") {
      this.syncedIndex = Math.min(this.syncedIndex, firstIndex - 1);
      scanner.bytesAt(0, SEGMENT_HEADER_BYTES);
      const certain = scanner.isUnreadable(0, SEGMENT_HEADER_BYTES);
      this.#break(segment.path, firstIndex, firstIndex, header, { certain });
    } else {
      // This header is newer than every record in earlier segments, so its synced index replaces theirs.
      // After a truncation, the new value may be lower.
      this.syncedIndex = header.syncedIndex;
      const { base } = header;
      const { table } = this;
      const continues = base.hash === table.hashAt(base.index) && base.term === table.termAt(base.index);
      if (this.breaks.length === 0 && !continues) {
        this.#break(segment.path, base.index, base.index, "the segment does not continue the previous one", {
          cutIndex: firstIndex,
        });
      }
    }
    this.#expected = Math.max(this.#expected, firstIndex);
  }

  /** Examines the record at `offset`. Returns the next offset, or undefined at the end of the segment. */
  #step(
    segment: FoundSegment,
    endIndex: LogIndex,
    scanner: SegmentScanner,
    offset: number,
  ): number | undefined {
    const probe = scanner.probe(offset);
    if (probe.kind === "record") {
      if (probe.header.index > endIndex) return undefined;
      const size = recordSize(probe.header.bodyLength);
      this.#take(segment, probe, scanner.isUnreadable(offset, size));
      return offset + size;
    }
    const unreadable = scanner.isUnreadable(offset, RECORD_HEADER_BYTES);
    const next = scanner.findRecord(offset + RECORD_ALIGNMENT_BYTES);
    if (next !== undefined || probe.kind === "bad") {
      const why = probe.kind === "bad" ? probe.why : "found zeros instead of a record";
      const last = next === undefined ? undefined : scanner.probe(next);
      const toIndex = last?.kind === "record" ? Math.min(last.header.index - 1, endIndex) : this.#expected;
      this.#break(segment.path, this.#expected, Math.max(this.#expected, toIndex), why, {
        certain: unreadable,
      });
      this.#expected = Math.max(this.#expected, toIndex + 1);
    }
    return next;
  }

  #take(segment: FoundSegment, probe: RecordProbe, unreadable: boolean): void {
    const { header, body } = probe;
    const { index, term, type, hash, bodyLength, bodyCrc } = header;
    this.syncedIndex = Math.max(this.syncedIndex, header.syncedIndex);
    if (index < this.#expected) {
      if (this.breaks.length === 0 && !isNote(header, this.#expected)) {
        this.#break(segment.path, this.#expected, this.#expected, `found entry ${index} instead`);
      }
      return;
    }
    if (index > this.#expected) this.#break(segment.path, this.#expected, index - 1, "records are missing");
    this.#expected = index + 1;
    if (body === undefined) {
      const why = unreadable ? "the disk returned a read error" : "the checksum of the body is wrong";
      this.#break(segment.path, index, index, why, { certain: unreadable });
      return;
    }
    const entry = { index, term, type, hash, data: body };
    const bodyPosition = header.position + RECORD_HEADER_BYTES;
    if (this.breaks.length > 0) {
      if (this.#takesAll) this.#onEntry(entry, bodyPosition);
      return;
    }
    const { table } = this;
    const before = table.hashAt(index - 1) as number;
    const chained = chainHashOfBody(before, term, index, type, bodyLength, bodyCrc) === hash &&
      term >= (table.termAt(index - 1) as number);
    if (!chained) {
      this.#break(segment.path, index, index, "the record does not continue the entry before it");
      return;
    }
    this.commitIndex = Math.max(this.commitIndex, header.commitIndex);
    table.push(term, hash, header.position, bodyLength);
    this.#onEntry(entry, bodyPosition);
  }

  #break(
    segment: string,
    fromIndex: LogIndex,
    toIndex: LogIndex,
    why: string,
    { certain = false, cutIndex = fromIndex }: { readonly certain?: boolean; readonly cutIndex?: LogIndex } =
      {},
  ): void {
    this.breaks.push({ segment, fromIndex, toIndex, why, certain, cutIndex });
  }
}
