import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";
import { STALL_MS, WastedTime } from "./wasted_time.ts";

/**
 * Minimum time before a writer session that moved to an executor may return to the main thread. Every move discards
 * the session's page cache. Transactions gain more from returning.
 */
export const AWAY_MS = { write: 10_000, transaction: 1_000 } as const;
/** After a stay of fewer batches and steps than `worthwhileCount`, the time away is quadrupled, up to this factor. */
const STAY = { worthwhileCount: 64, factorMax: 64 };
/**
 * A writer earns a stall with this many batches and steps. A full-text index saves up its merges, so that about one
 * commit in 64 takes milliseconds.
 */
export const RUNS_PER_STALL = 16;
/** The main thread's time for sending a batch or step to an executor, and for receiving its result. */
export const FORWARD_MS = 0.1;
/** The weight of the latest batch or step in a writer's average work. */
const LATEST_WEIGHT = 1 / 16;
/**
 * The thread is saturated if it was busy for this share of a period. That verdict holds for a while, because the
 * writers that leave would otherwise end the saturation and return.
 */
export const SATURATION = { share: 0.9, periodMs: 1_000, holdMs: 30_000 };

interface Stay {
  /** When the session last left the main thread. */
  leftMs: Milliseconds;
  factor: number;
  /** The number of batches and steps on the main thread since then. */
  count: number;
  /** Their average work. */
  workMs: Milliseconds;
  /** The number of batches and steps since the last stall. */
  sinceStall: number;
}

export interface WriterPlacesOptions {
  readonly clock: Pick<Clock, "nowMs">;
  /** See `InlineWorkOptions`. */
  readonly isEager?: boolean | undefined;
  /** Returns the main thread's CPU time. Without it, no writer leaves because the thread is saturated. */
  readonly threadCpuMs?: (() => Milliseconds) | undefined;
}

/** Decides whether a database's writer session belongs on the main thread or in an executor. */
export class WriterPlaces {
  readonly #options: WriterPlacesOptions;
  readonly #stays = new WeakMap<Database, Stay>();
  /** Writes have their own limits, so that slow queries do not move a writer session. */
  readonly #waste: WastedTime;
  #sample: { readonly nowMs: Milliseconds; readonly cpuMs: Milliseconds } | undefined;
  #saturatedUntilMs: Milliseconds = -Infinity;
  #isSaturated = false;

  constructor(options: WriterPlacesOptions) {
    this.#options = options;
    this.#waste = new WastedTime(options.clock);
  }

  /** Measures the thread's load. Call it several times in each period. */
  tick(nowMs: Milliseconds): void {
    const [last, { threadCpuMs }] = [this.#sample, this.#options];
    if (threadCpuMs === undefined || nowMs - (last?.nowMs ?? -Infinity) < SATURATION.periodMs) return;
    const cpuMs = threadCpuMs();
    if (last !== undefined && cpuMs - last.cpuMs >= SATURATION.share * (nowMs - last.nowMs)) {
      this.#saturatedUntilMs = nowMs + SATURATION.holdMs;
    }
    this.#sample = { nowMs, cpuMs };
    this.#isSaturated = nowMs < this.#saturatedUntilMs;
  }

  /** Whether a batch or a new transaction may be tried on the main thread. */
  allows(database: Database): boolean {
    if (this.#isSaturated && (this.#stays.get(database)?.workMs ?? 0) > FORWARD_MS) return false;
    return this.mayContinue(database);
  }

  /** Whether an open transaction may run another statement on the main thread. */
  mayContinue(database: Database): boolean {
    return this.#waste.allows(database.id);
  }

  /** Whether the session has been away for long enough, if it ever was on the main thread. */
  mayReturn(database: Database, work: keyof typeof AWAY_MS): boolean {
    const stay = this.#stays.get(database);
    if (stay === undefined) return true;
    const { clock, isEager } = this.#options;
    // The requests that could not finish inline must reach an executor, even in an eager test.
    const awayMs = isEager ? 1 : Math.max(AWAY_MS[work], AWAY_MS.transaction * stay.factor);
    return clock.nowMs() >= stay.leftMs + awayMs;
  }

  /**
   * Records a batch or step on the main thread.
   * @returns see `WastedTime.record`
   */
  ran(database: Database, workMs: Milliseconds, isFinished: boolean): boolean {
    const stay = this.#stayOf(database);
    stay.count++;
    stay.workMs += (workMs - stay.workMs) * LATEST_WEIGHT;
    const mayStall = isFinished && stay.sinceStall >= RUNS_PER_STALL;
    stay.sinceStall = workMs >= STALL_MS ? 0 : stay.sinceStall + 1;
    return this.#waste.record(database.id, workMs, isFinished, mayStall);
  }

  left(database: Database): void {
    const stay = this.#stayOf(database);
    const isShort = stay.leftMs > -Infinity && stay.count < STAY.worthwhileCount;
    stay.factor = isShort ? Math.min(stay.factor * 4, STAY.factorMax) : 1;
    stay.leftMs = this.#options.clock.nowMs();
    stay.count = 0;
  }

  #stayOf(database: Database): Stay {
    return this.#stays.getOrInsertComputed(database, newStay);
  }
}

function newStay(): Stay {
  return { leftMs: -Infinity, factor: 1, count: 0, workMs: 0, sinceStall: 0 };
}
