import type { LogIndex, LogPosition, Milliseconds } from "../../base/ids.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import type { Log } from "../../log/log.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { HistoryLimit } from "../../service/cluster.ts";
import type { DiskReserve } from "../disk_reserve.ts";

export interface HistoryWindowDeps {
  readonly clock: Clock;
  readonly events: EventSink;
  readonly log: Log;
  readonly store: PageStore;
  readonly reserve: DiskReserve;
  /** How long to keep history for point-in-time reads, if it fits. */
  readonly retainMs: Milliseconds;
  /** Maximum size of the log. It is enforced even if readers or followers still need the oldest entries. */
  readonly logBytesMax: number;
}

/** History may use this fraction of the log's limit, and of the disk space that is available to the log. */
const HISTORY_SHARE = 1 / 2;
/** Every step causes a checkpoint of the databases that changed in it, so a long window has long steps. */
const STEP_COUNT = 288;
const STEP_MS_MIN = 1_000;
/** Well below `logExpiryMs`, because the log cannot expire before the window has moved. */
const STEP_MS_MAX = 300_000;
/** The disk is measured again when the log has grown by this fraction of the history's space. */
const MEASURED_SHARE = 1 / 16;
/** A full disk is measured at this interval instead, because the log then hardly grows. */
const FULL_MEASURE_MS = 1_000;
/** The minimum interval between events, because a small disk shortens the history with every segment. */
const REPORT_MS = 60_000;

/** Decides from which index all databases stay readable. The oldest history goes first. */
export class HistoryWindow {
  readonly #deps: HistoryWindowDeps;
  #from: LogIndex = 0;
  #byTime: LogIndex = 0;
  #steppedMs = -Infinity;
  #diskBytes = Infinity;
  #measuredAt: LogPosition = -Infinity;
  /** When a full disk was last measured, or -Infinity if the disk has had space since. */
  #measuredFullMs = -Infinity;
  #reportedMs = -Infinity;
  /** The limit that last moved the window. */
  limit: HistoryLimit = "retain";

  constructor(deps: HistoryWindowDeps) {
    this.#deps = deps;
    if (deps.retainMs > 0) deps.store.retainFrom(0);
  }

  /** The size to which the disk limits the Raft log, unless a consumer or another node needs more. */
  get diskBytes(): number {
    return this.#diskBytes;
  }

  /** Call on every tick. */
  tick(): void {
    const { store, retainMs, logBytesMax } = this.#deps;
    if (retainMs === 0) return;
    this.#step();
    this.#measure();
    const { diskBytes } = this;
    const bytes = Math.min(logBytesMax * HISTORY_SHARE, diskBytes);
    const bySpace = bytes <= 0 ? store.publishedIndex : this.#indexBefore(bytes);
    const from = Math.min(Math.max(this.#byTime, bySpace), store.publishedIndex);
    if (from <= this.#from) return;
    this.limit = this.#byTime >= bySpace ? "retain" : bytes === diskBytes ? "disk" : "log_bytes";
    store.retainFrom(this.#from = from);
    if (this.limit === "disk") this.#report();
  }

  #report(): void {
    const { clock, events } = this.#deps;
    if (clock.nowMs() - this.#reportedMs < REPORT_MS) return;
    this.#reportedMs = clock.nowMs();
    const advice = "free some disk space, or the oldest changes can no longer be undone";
    events.event("history_shortened", { from: this.#from, bytes: Math.floor(this.#diskBytes), advice });
  }

  #step(): void {
    const { clock, store, retainMs } = this.#deps;
    const stepMs = Math.min(Math.max(STEP_MS_MIN, retainMs / STEP_COUNT), STEP_MS_MAX);
    if (clock.nowMs() - this.#steppedMs < stepMs) return;
    // A node that has just started knows no times until it learns the commit index.
    if (store.times.latestMs > 0) this.#steppedMs = clock.nowMs();
    const startMs = clock.wallMs() - retainMs;
    const range = store.times.around(startMs, clock.wallMs());
    // An idle cluster adds no sample, so the window must be able to pass the entries of its last one.
    this.#byTime = range ? store.times.lastBy(range, startMs, store.publishedIndex) ?? range.from : 0;
  }

  #measure(): void {
    const { clock, log, reserve, logBytesMax } = this.#deps;
    const isDue = reserve.isFull
      ? clock.nowMs() - this.#measuredFullMs >= FULL_MEASURE_MS
      : this.#measuredFullMs > -Infinity ||
        log.endPosition - this.#measuredAt > Math.min(logBytesMax, this.#diskBytes) * MEASURED_SHARE;
    if (!isDue) return;
    this.#measuredFullMs = reserve.isFull ? clock.nowMs() : -Infinity;
    this.#measuredAt = log.endPosition;
    this.#diskBytes = Math.max(0, log.bytes + reserve.unclaimedBytes()) * HISTORY_SHARE;
  }

  /** Returns the last index before the segment in which the newest `bytes` of the log start. */
  #indexBefore(bytes: number): LogIndex {
    const { log, store } = this.#deps;
    const position = store.spans.startOfLast(bytes, log.endPosition);
    const { list } = log.segments();
    const at = list.findLastIndex(({ startPosition }) => startPosition <= position);
    return at <= 0 ? 0 : list[at]!.firstIndex - 1;
  }
}
