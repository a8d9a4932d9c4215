import type { LogIndex, LogPosition, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Log } from "../../log/log.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { HistoryLimit } from "../../service/cluster.ts";
import type { DiskReserve } from "../disk_reserve.ts";

export interface HistoryWindowDeps {
  readonly clock: Clock;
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

/** Decides from which index all databases stay readable. The oldest history goes first. */
export class HistoryWindow {
  readonly #deps: HistoryWindowDeps;
  #from: LogIndex = 0;
  #byTime: LogIndex = 0;
  #steppedMs = -Infinity;
  #diskBytes = Infinity;
  #measuredAt: LogPosition = -Infinity;
  /** The limit that last moved the window. */
  limit: HistoryLimit = "retain";

  constructor(deps: HistoryWindowDeps) {
    this.#deps = deps;
    if (deps.retainMs > 0) deps.store.retainFrom(0);
  }

  /** The size to which the disk limits the Raft log, unless a consumer or another node needs more. */
  get diskBytes(): number {
    return this.#deps.reserve.isShort && this.#deps.retainMs > 0 ? 0 : this.#diskBytes;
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
  }

  #step(): void {
    const { clock, store, retainMs } = this.#deps;
    const stepMs = Math.min(Math.max(STEP_MS_MIN, retainMs / STEP_COUNT), STEP_MS_MAX);
    if (clock.nowMs() - this.#steppedMs < stepMs) return;
    // A node that has just started knows no times until it learns the commit index.
    if (store.times.latestMs > 0) this.#steppedMs = clock.nowMs();
    this.#byTime = store.times.around(clock.wallMs() - retainMs, clock.wallMs())?.from ?? 0;
  }

  #measure(): void {
    const { log, reserve, logBytesMax } = this.#deps;
    if (reserve.isShort) return void (this.#measuredAt = -Infinity);
    const grownBytes = log.endPosition - this.#measuredAt;
    if (grownBytes <= Math.min(logBytesMax, this.#diskBytes) * MEASURED_SHARE) return;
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
