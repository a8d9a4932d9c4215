/** What `LentViews`, in the main process, and `BorrowedViews`, in a serving process, tell each other. */
import type { DatabaseId, GroupId, LogIndex, Milliseconds } from "../../base/ids.ts";
import type { MessageToExecutor } from "../../executor/messages.ts";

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
  readonly groupId: GroupId;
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
  /** `ViewRequest.askedMs`, or -Infinity if nobody asked for the update. */
  readonly askedMs: Milliseconds;
  /** See `QueryResponse.ageMs`. */
  readonly ageMs: Milliseconds;
}

/** The queries that a borrower has run since its last report. */
export interface BorrowedReads {
  readonly counts: readonly (readonly [database: string, count: number])[];
  /** The durations of a sample of the queries. */
  readonly timesMs: readonly Milliseconds[];
}

/**
 * A 32-bit word that the main process writes and a borrower reads without any message. It holds three counters
 * of one byte each. A counter advances at most once until the borrower asks again, so a byte is enough.
 */
export type Notice = number;

/** The position of each counter in a notice. */
const SHIFTS = {
  /** The node has published an entry since it lent the views. They are still readable. */
  changes: 0,
  /** A lent view has expired, so its pages may be overwritten at any moment. */
  expirations: 8,
  /** The system database has changed, so a token may have been revoked. */
  settings: 16,
} as const;

export type NoticeCounter = keyof typeof SHIFTS;

export function counterOf(notice: Notice, counter: NoticeCounter): number {
  return notice >>> SHIFTS[counter] & 0xff;
}

export function advanced(notice: Notice, counter: NoticeCounter): Notice {
  const shift = SHIFTS[counter];
  return notice & ~(0xff << shift) | (counterOf(notice, counter) + 1 & 0xff) << shift;
}
