import { isDiskFull } from "../../base/errors.ts";
import type { LogIndex, LogPosition, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Clock, Disk, EventSink } from "../../base/ports.ts";
import type { HardStateFile } from "../../log/hard_state.ts";
import type { Log } from "../../log/log.ts";
import type { SegmentInfo } from "../../log/segment_table.ts";
import { writeCatalog } from "../../pages/catalog.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { Raft } from "../../raft/raft.ts";
import type { FeatureGate } from "../members/feature_gate.ts";
import type { Checkpoints } from "./checkpoints.ts";
import type { DiskReserve } from "./disk_reserve.ts";

export interface RetentionDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly raft: Raft;
  readonly log: Log;
  readonly hardState: HardStateFile;
  readonly reserve: DiskReserve;
  readonly store: PageStore;
  readonly checkpoints: Checkpoints;
  readonly featureGate: Pick<FeatureGate, "outdatedIndex">;
  /** How far back reads of the past reach at least, as long as the log has room. */
  readonly retainMs: Milliseconds;
  /** The log is not larger than this, whoever still needs what goes. */
  readonly logBytesMax: number;
  /** On the leader: the index from which on a member that is being sent a snapshot will need the log. */
  readonly snapshotIndexFor: (member: NodeId) => LogIndex | undefined;
  readonly onFatal: (error: Error) => void;
}

/** Below this share of the limit nothing is removed: members that were away for a moment catch up from the log. */
const KEPT_SHARE = 1 / 4;
/** From this share on nobody's need counts; the rest is room for what comes while the copy runs. */
const FORCED_SHARE = 3 / 4;
/** On a full disk the newest file of the log gets a successor when it has this, so that it can go as well. */
const FILE_BYTES_MIN = 1024 * 1024;
const FILE_PAUSE_MS = 1_000;
/** A member that was silent for longer is not waited for then: it gets a snapshot when it is back. */
const UNRESPONSIVE_TICKS_MAX = 100;
/** The window moves in steps of this. */
const WINDOW_STEP_MS = 1_000;

/**
 * Decides how much of the log stays. Segments go oldest first, when everything in them is in the `.db` files and neither
 * an open view, nor the retention window, nor a slow member needs them; at the limit they go in any case.
 */
export class Retention {
  readonly #deps: RetentionDeps;
  #trimming: Promise<void> | undefined;
  #windowMovedMs = -Infinity;
  #isForced = false;
  #nextFileMs = 0;
  trimCount = 0;

  constructor(deps: RetentionDeps) {
    this.#deps = deps;
    if (deps.retainMs > 0) deps.store.retainFrom(0);
  }

  /** Called with every tick. */
  sweep(): void {
    this.#moveWindow();
    if (this.#trimming !== undefined) return;
    const { log, logBytesMax, checkpoints, reserve } = this.#deps;
    if (reserve.isFull) return this.#makeSpace();
    const { list } = log.segments();
    const wanted = Math.max(this.#lastToGo(list, logBytesMax * KEPT_SHARE), this.#withGatedEntries(list));
    const forced = this.#lastToGo(list, logBytesMax * FORCED_SHARE);
    this.#setForced(forced > 0);
    if (wanted === 0) return checkpoints.releaseBefore({ position: 0, keep: "history" });
    const count = Math.max(this.#forcible(list, forced), this.#unneeded(list, wanted));
    const goal = list[forced > 0 ? forced : wanted] as SegmentInfo;
    checkpoints.releaseBefore({
      position: goal.startPosition,
      keep: forced > 0 ? "nothing" : "history",
    });
    if (count > 0) this.#trim((list[count] as SegmentInfo).firstIndex - 1);
  }

  /**
   * The disk is full: all of the log goes that no open view and no member that answers needs. Its files are copied one by one,
   * because each gives more room than its copy takes.
   */
  #makeSpace(): void {
    const { log, store, checkpoints } = this.#deps;
    this.#beginFile(FILE_BYTES_MIN);
    const { list } = log.segments();
    const { neededPosition } = store;
    const next = list.find(({ startPosition }) => startPosition > neededPosition) ?? list.at(-1);
    // A new member has no log yet.
    if (next === undefined) return;
    const { startPosition: position, firstIndex } = next;
    checkpoints.releaseBefore({ position, keep: "views", through: firstIndex - 1 });
    const count = this.#within(list, list.length - 1, this.#neededByMembers(UNRESPONSIVE_TICKS_MAX));
    if (count > 0) this.#trim((list[count] as SegmentInfo).firstIndex - 1);
  }

  /** How many of the oldest segments have to go for older versions to read the log, once the window has left them behind. */
  #withGatedEntries(list: readonly SegmentInfo[]): number {
    const { featureGate: { outdatedIndex: index }, store, clock, retainMs } = this.#deps;
    if (index === undefined || index > store.publishedIndex) return 0;
    if (retainMs > 0 && index > (store.times.around(clock.wallMs() - retainMs)?.from ?? 0)) return 0;
    const count = list.findIndex(({ firstIndex }) => firstIndex > index);
    if (count < 0) this.#beginFile(0);
    return Math.max(count, 0);
  }

  #beginFile(bytesMin: number): void {
    const { log, clock, onFatal } = this.#deps;
    const { startPosition = 0 } = log.segments().list.at(-1) ?? {};
    if (log.endPosition - startPosition < bytesMin || clock.nowMs() < this.#nextFileMs) return;
    this.#nextFileMs = clock.nowMs() + FILE_PAUSE_MS;
    try {
      log.beginFile();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
    log.sync().catch((error) => isDiskFull(error) || onFatal(error));
  }

  /** Waits until nothing is being removed. */
  async stop(): Promise<void> {
    await this.#trimming;
  }

  #moveWindow(): void {
    const { clock, store, retainMs } = this.#deps;
    if (retainMs === 0 || this.#isForced) return;
    const nowMs = clock.nowMs();
    if (nowMs - this.#windowMovedMs < WINDOW_STEP_MS) return;
    this.#windowMovedMs = nowMs;
    store.retainFrom(store.times.around(clock.wallMs() - retainMs)?.from ?? 0);
  }

  #setForced(isForced: boolean): void {
    if (isForced === this.#isForced) return;
    const { events, log, logBytesMax } = this.#deps;
    this.#isForced = isForced;
    if (isForced) events.event("log_limit_reached", { bytes: log.bytes, limit: logBytesMax });
    this.#windowMovedMs = -Infinity;
  }

  /** How many of the oldest segments have to go for the rest to be at most `bytes`; the newest stays. */
  #lastToGo(list: readonly SegmentInfo[], bytes: number): number {
    const { endPosition } = this.#deps.log;
    let count = 0;
    while (count + 1 < list.length && endPosition - (list[count] as SegmentInfo).startPosition > bytes) {
      count++;
    }
    return count;
  }

  /** How many of them may go now although they are needed for more than the databases. */
  #forcible(list: readonly SegmentInfo[], count: number): number {
    return this.#within(list, count, Infinity);
  }

  #unneeded(list: readonly SegmentInfo[], count: number): number {
    return this.#within(list, count, this.#neededByMembers());
  }

  /** Never more than is published and in the `.db` files (promise 3). */
  #within(list: readonly SegmentInfo[], count: number, neededFrom: LogIndex): number {
    const { store } = this.#deps;
    let oldest: LogPosition | undefined;
    let allowed = 0;
    while (allowed < count) {
      const next = list[allowed + 1] as SegmentInfo;
      if (next.firstIndex > neededFrom || next.firstIndex - 1 > store.publishedIndex) break;
      // Most ticks end here, without a look at every database.
      if (allowed === 0 && store.needsLogBefore(next.startPosition)) break;
      oldest ??= store.neededPosition;
      if (next.startPosition > oldest) break;
      allowed++;
    }
    return allowed;
  }

  /** The first entry that a member lacks and can still be sent. A spare is sent none. */
  #neededByMembers(unresponsiveTicksMax = Infinity): LogIndex {
    const { raft, log, snapshotIndexFor } = this.#deps;
    let needed = Infinity;
    for (const { id, match, state, ticksSinceContact } of raft.status().progress) {
      if (state === "spare" || ticksSinceContact > unresponsiveTicksMax) continue;
      const next = match + 1 >= log.firstIndex() ? match + 1 : (snapshotIndexFor(id) ?? Infinity) + 1;
      needed = Math.min(needed, next);
    }
    return needed;
  }

  /** Its size grows with the number of databases, so it is written only when they have changed. */
  async #saveCatalog(): Promise<void> {
    const { disk, store } = this.#deps;
    if (!store.isCatalogOutdated) return;
    const catalog = store.catalog();
    await writeCatalog(disk, catalog);
    store.catalogWritten(catalog);
  }

  /** The catalog and the base are durable before the first file goes: without them a shorter log cannot be read. */
  #trim(through: LogIndex): void {
    const { log, hardState, raft, events, reserve, onFatal } = this.#deps;
    const term = log.termAt(through) as number;
    const hash = log.hashAt(through) as number;
    const trim = async (): Promise<void> => {
      // Saved before, when the log could not let go yet: it waits for a note that the next file is durable.
      if ((hardState.base?.index ?? 0) < through) {
        await this.#saveCatalog();
        await hardState.saveBase({ index: through, term, hash, membership: raft.committedMembership() });
      }
      const firstBefore = log.firstIndex();
      await log.removeBefore(through + 1, true);
      if (log.firstIndex() === firstBefore) return;
      this.trimCount++;
      events.event("log_trimmed", { through, firstIndex: log.firstIndex(), bytes: log.bytes });
    };
    this.#trimming = trim().catch((error) => {
      // What is to go gives more room than this takes.
      if (isDiskFull(error)) return void reserve.release();
      onFatal(error instanceof Error ? error : new Error(String(error)));
    }).finally(() => {
      this.#trimming = undefined;
    });
  }
}
