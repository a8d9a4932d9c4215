import type { DatabaseId, LogIndex, LogPosition } from "../base/ids.ts";
import type { PagesBody } from "./entry_body.ts";

/** The entries from the first part of a transaction to its end. Other databases' entries can be among them. */
interface Span {
  readonly databaseId: DatabaseId;
  readonly from: LogIndex;
  /** The entry that completed or voided the transaction, or Infinity. */
  to: LogIndex;
  isComplete: boolean;
  /** The total size of the parts, and the position after the latest one. A truncation does not reduce them. */
  bytes: number;
  endPosition: LogPosition;
}

/** The sizes of the remembered transactions decrease, so there are rarely more than a few. */
const LARGEST_MAX = 64;

/** Tracks the transactions that take several log entries. */
export class TransactionSpans {
  /** The spans that can still affect `snapshotIndex`, ordered by their first entry. */
  #spans: Span[] = [];
  readonly #open = new Map<DatabaseId, Span>();
  /** Earlier spans, oldest first. Each is larger than all later ones with the same outcome. */
  #largest: Span[] = [];
  /** The parts of transactions whose first part was compacted before this node started. */
  readonly #partlyCompacted = { bytes: 0, endPosition: 0 };

  /** The databases that have an unfinished transaction at the tip. */
  get open(): DatabaseId[] {
    return [...this.#open.keys()];
  }

  append(
    index: LogIndex,
    { databaseId, first, last }: PagesBody,
    position: LogPosition,
    bytes: number,
  ): void {
    if (first) this.end(databaseId, index);
    if (first && !last) {
      const span = { databaseId, from: index, to: Infinity, isComplete: false, bytes: 0, endPosition: 0 };
      this.#spans.push(span);
      this.#open.set(databaseId, span);
    }
    const span = this.#open.get(databaseId);
    if (first && last) return;
    const size = span ?? this.#partlyCompacted;
    size.bytes += bytes;
    size.endPosition = position + bytes;
    if (span === undefined) return;
    span.isComplete = last;
    if (last) this.end(databaseId, index);
  }

  /** Ends the database's unfinished transaction, if it has one. */
  end(databaseId: DatabaseId, index: LogIndex): void {
    const span = this.#open.get(databaseId);
    if (span === undefined) return;
    span.to = index;
    this.#open.delete(databaseId);
  }

  /** Reverts the entries from `index` onward. */
  dropFrom(index: LogIndex): void {
    this.#spans = this.#spans.filter(({ from }) => from < index);
    this.#open.clear();
    for (const span of this.#spans.filter(({ to }) => to >= index)) {
      [span.to, span.isComplete] = [Infinity, false];
      this.#open.set(span.databaseId, span);
    }
  }

  /**
   * Returns the latest index, at most `published`, that is inside no transaction that did or may yet complete. A
   * node whose log starts there receives all parts of every later transaction.
   */
  publish(published: LogIndex): LogIndex {
    if (this.#spans.length === 0) return published;
    let index = published;
    const matters = ({ to, isComplete }: Span): boolean => to > (isComplete ? index : published);
    for (const span of this.#spans.toReversed()) {
      if (span.from <= index && matters(span)) index = span.from - 1;
    }
    for (const span of this.#spans) {
      if (matters(span)) continue;
      const kept = this.#largest.filter(({ bytes, isComplete }) =>
        bytes > span.bytes || isComplete !== span.isComplete
      );
      this.#largest = [...kept, span].slice(-LARGEST_MAX);
    }
    this.#spans = this.#spans.filter(matters);
    return index;
  }

  /**
   * Returns the position at which the last `bytes` of the log start, not counting the transactions in progress,
   * the largest completed one and the largest voided one. One large transaction therefore pushes nothing else out
   * of the log, even if its first attempt timed out.
   */
  startOfLast(bytes: number, endPosition: LogPosition): LogPosition {
    const start = this.#spans.reduce((position, span) => position - span.bytes, endPosition - bytes);
    const largest = (isComplete: boolean, from: LogPosition): number =>
      this.#largest.find((span) => span.isComplete === isComplete && span.endPosition > from)?.bytes ?? 0;
    // Skipping either transaction can bring the other within reach.
    const voidedBytes = largest(false, start - largest(true, start));
    const position = start - voidedBytes - largest(true, start - voidedBytes);
    return position - (this.#partlyCompacted.endPosition > position ? this.#partlyCompacted.bytes : 0);
  }
}
