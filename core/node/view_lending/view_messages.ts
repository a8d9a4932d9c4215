/** What `LentViews`, in the main process, and `BorrowedViews`, in a serving process, tell each other. */
import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import type { MessageToExecutor } from "../../executor/messages.ts";
import type { Tally } from "../../sql/statistics/tally.ts";

/** Asks for views of some databases at the published index. */
export interface ViewRequest {
  readonly databases: readonly string[];
  /** If set, the node first catches up as for a linearizable read, and may take this long. */
  readonly confirmMs?: Milliseconds | undefined;
  /** The time of the request on the borrower's clock. */
  readonly askedMs: Milliseconds;
  /** The number of the last update that the borrower has applied. */
  readonly seen: number;
}

export interface LentView {
  readonly name: string;
  readonly id: DatabaseId;
  readonly viewIndex: LogIndex;
}

export interface ViewUpdate {
  readonly number: number;
  /** The notice at the time of this update. The views are current for as long as it stays the same. */
  readonly notice: Notice;
  /** Whether the views of earlier updates are still open. */
  readonly keepsViews: boolean;
  readonly views: readonly LentView[];
  /** Feed updates, log segments and closed sessions, as an executor would receive them. */
  readonly messages: readonly MessageToExecutor[];
  /** The published index. */
  readonly index: LogIndex;
  /** `ViewRequest.askedMs`, or -Infinity for a recall. */
  readonly askedMs: Milliseconds;
  /** See `QueryResponse.ageMs`. */
  readonly ageMs: Milliseconds;
}

/** The queries that a borrower has run since its last report. */
export interface BorrowedReads {
  readonly counts: readonly (readonly [database: string, count: number])[];
  /** The durations of a sample of the queries. */
  readonly timesMs: readonly Milliseconds[];
  readonly tallies: readonly (readonly [DatabaseId, readonly Tally[]])[];
}

/**
 * A 32-bit word that the main process writes and a borrower reads without any message. It holds three counters,
 * each of which advances at most once until the borrower asks again.
 */
export type Notice = number;

/** The position and the highest value of each counter in a notice. */
const COUNTERS = {
  /** The node has published an entry or become a spare since it lent the views. They are still readable. */
  changes: { shift: 0, max: 0xff },
  /** A lent view has expired, so its pages may be overwritten at any moment. */
  expirations: { shift: 8, max: 0xff },
  /**
   * The system database has changed or the node has become a spare, so a token may have been revoked. A borrower
   * relies on one value for a second, during which the admissions of other clients let it advance many times.
   */
  settings: { shift: 16, max: 0x7fff },
} as const;

export type NoticeCounter = keyof typeof COUNTERS;

export function counterOf(notice: Notice, counter: NoticeCounter): number {
  const { shift, max } = COUNTERS[counter];
  return notice >>> shift & max;
}

export function advanced(notice: Notice, counter: NoticeCounter): Notice {
  const { shift, max } = COUNTERS[counter];
  return notice & ~(max << shift) | (counterOf(notice, counter) + 1 & max) << shift;
}
