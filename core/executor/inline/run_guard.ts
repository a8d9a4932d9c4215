import type { ErrorCode } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { WorkLimit } from "../../sql/engine.ts";
import type { SessionLimits } from "../../sql/session_limits.ts";
import type { CancelFlag } from "../../sql/sql_session.ts";

const MIB = 1024 * 1024;
/** Converts SQLite's steps into the time that optimized code needs for them. */
export const STEPS_PER_MS = 125_000;
/**
 * A query is stopped at one of these limits, if SQLite can stop it, and keeps its session. Work is counted in steps,
 * so neither cold code nor a busy machine changes where a statement runs. The elapsed time covers a slow disk.
 */
export const STOP = { workMs: 1.5, elapsedMs: 15 };
/** Any run is aborted at one of these limits, wherever SQLite is. That ends its session. */
export const ABORT = { workMs: 10, elapsedMs: 30 };
/** After recent stalls, a query that ignores `STOP` is aborted after this much work instead. */
export const STRICT_ABORT_WORK_MS = 2;
/** After an abort, the thread also builds a new instance, and opens the session again. */
export const REOPEN_MS = 10;
/** Reading the clock costs as much as a few steps, and a point read needs no reading at all. */
const STEPS_PER_READING = 4_096;

/**
 * Returns the limits for sessions on the main thread. SQLite never notices them, because it also applies its limits
 * to its own writes, and does not report every failure. Exceeding one aborts the session, or fails outside SQLite.
 */
export function inlineSessionLimits(cacheKib: number): Partial<SessionLimits> {
  return {
    cacheKib,
    // A page cache has some overhead. With the default cache, the total is below the smallest heap of an executor.
    heapBytesMax: cacheKib * 1024 * 1.25 + 8 * MIB,
    resultBytesMax: 64 * 1024,
    // Keep the WAL small, because a checkpoint copies every WAL page into the overlay.
    walBytesMax: MIB,
    // The main thread copies the pages of a commit several times, outside SQLite.
    transactionBytesMax: MIB,
    temporaryBytesMax: MIB,
  };
}

/** Measures each run on the main thread, and ends one that takes too long. Runs must not overlap. */
export class RunGuard implements CancelFlag, WorkLimit {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #abortWorkMs: () => Milliseconds;
  #isRunning = false;
  #isQuery = false;
  #wasAborted = false;
  #steps = 0;
  #stepsMax = 0;
  #nextReadingSteps = 0;
  #readMs: Milliseconds | undefined;
  #elapsedMs: Milliseconds = 0;
  /** The longest time between two readings. It is probably a preemption or a garbage collection, so it does not count. */
  #gapMs: Milliseconds = 0;
  /** Whether the latest run was a query that reached `STOP`, and was told so. */
  wasStopped = false;

  /** @param abortWorkMs see `InlineWorkOptions` */
  constructor(clock: Pick<Clock, "nowMs">, abortWorkMs = (): Milliseconds => ABORT.workMs) {
    this.#clock = clock;
    this.#abortWorkMs = abortWorkMs;
  }

  /** The work of the latest run. */
  get workMs(): Milliseconds {
    return this.#steps / STEPS_PER_MS;
  }

  /**
   * How long the latest run delayed other requests, as far as that is its own fault. Unusual functions and a busy
   * machine make steps several times slower, but a run within `STOP` is not blamed for cold code.
   */
  get delayMs(): Milliseconds {
    const { workMs } = this;
    if (workMs <= STOP.workMs) return workMs;
    return Math.max(workMs, this.#elapsedMs) + (this.#wasAborted ? REOPEN_MS : 0);
  }

  /**
   * Returns the work of the latest write, or its delay if it was aborted. The caller does not know whether a write
   * ran since the last call.
   */
  takeWriteMs(): Milliseconds {
    const ms = this.#wasAborted ? this.delayMs : this.workMs;
    this.#steps = 0;
    return ms;
  }

  query<T>(work: () => T, isStrict = false): T {
    return this.#run(work, true, isStrict ? STRICT_ABORT_WORK_MS : Infinity);
  }

  /** A write is never stopped, because its session would move to an executor, which costs more than `ABORT` allows. */
  write<T>(work: () => T): T {
    return this.#run(work, false);
  }

  opening<T>(work: () => T): T {
    return this.#run(work, false);
  }

  #run<T>(work: () => T, isQuery: boolean, workMsMax = Infinity): T {
    this.#isRunning = true;
    this.#isQuery = isQuery;
    this.wasStopped = this.#wasAborted = false;
    this.#steps = this.#elapsedMs = this.#gapMs = 0;
    this.#stepsMax = Math.min(this.#abortWorkMs(), workMsMax) * STEPS_PER_MS;
    this.#nextReadingSteps = STEPS_PER_READING;
    this.#readMs = undefined;
    try {
      return work();
    } finally {
      this.#isRunning = false;
    }
  }

  isCancelled(): boolean {
    if (!this.#isQuery) return false;
    return this.wasStopped ||= this.workMs > STOP.workMs || this.#elapsedMs > STOP.elapsedMs;
  }

  count(steps: number): void {
    if (!this.#isRunning) return;
    this.#steps += steps;
    if (this.#steps > this.#stepsMax) {
      // The rest of this work does not happen.
      this.#steps = this.#stepsMax;
      this.abort();
    }
    if (this.#steps < this.#nextReadingSteps) return;
    this.#nextReadingSteps = this.#steps + STEPS_PER_READING;
    this.#readClock();
    if (this.#elapsedMs > ABORT.elapsedMs) this.abort();
  }

  abort(): never {
    this.#wasAborted = true;
    throw new Error("The statement needs too much time or memory for the main thread");
  }

  #readClock(): void {
    const nowMs = this.#clock.nowMs();
    const gapMs = nowMs - (this.#readMs ?? nowMs);
    this.#elapsedMs += Math.min(gapMs, this.#gapMs);
    this.#gapMs = Math.max(gapMs, this.#gapMs);
    this.#readMs = nowMs;
  }
}

/** Errors that are specific to one request and do not disqualify its SQL from running inline. */
const REQUEST_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "constraint_failed",
  "parameter_mismatch",
  "read_only",
  "transaction_conflict",
]);

/** Whether a statement that failed with this error on the main thread would also fail in an executor. */
export function isRequestError({ code }: { readonly code: ErrorCode }): boolean {
  return REQUEST_ERRORS.has(code);
}
