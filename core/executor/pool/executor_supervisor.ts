import type { Milliseconds } from "../../base/ids.ts";
import type { MessageFromExecutor } from "../messages.ts";
import { FilePool } from "./file_pool.ts";
import { type LossCause, worksOf } from "./job.ts";
import type { PoolOptions } from "./pool_options.ts";
import {
  FAILED_STARTS_MAX,
  IDLE_FILES_MS_MAX,
  IDLE_MS_MAX,
  IDLE_SLOW_MS_MAX,
  RETRY_MS,
} from "./pool_timing.ts";
import { ShortSlice } from "../scheduling/short_slice.ts";
import { ExecutorSlot, ExecutorSlots } from "./slots.ts";

interface SupervisorHooks {
  readonly onMessage: (slot: ExecutorSlot, message: MessageFromExecutor) => void;
  /** An executor was ended because it was not needed. */
  readonly onEnded: (slot: ExecutorSlot) => void;
  readonly onLost: (slot: ExecutorSlot, reason: string, cause: LossCause) => void;
  readonly onStartsResumed: () => void;
}

/** Starts count as failing after this many consecutive failures, which normally span at least 1.5 s. */
const FAILING_STARTS_MIN = 6;
/** An executor that is not ready after this long is replaced, even if no job's time limit applies to it. */
const START_MS_MAX = 120_000;

/** Starts executors, ends the idle ones, and replaces those that hang, crash or fail to start. */
export class ExecutorSupervisor {
  readonly executors: ExecutorSlots;
  readonly files: FilePool;
  readonly #options: PoolOptions;
  readonly #hooks: SupervisorHooks;
  #cancelRetry: (() => void) | undefined;
  /** The number of consecutive failed starts. */
  #failedStarts = 0;
  /** The executors that are not ready yet, with their start times. */
  readonly #starting = new Map<ExecutorSlot, Milliseconds>();
  /** An executor that gets no jobs. It only tests whether starts succeed again. */
  #probe: ExecutorSlot | undefined;
  /** How the last start failed, while starts keep failing. */
  startFailure: string | undefined;
  wasAnyReady = false;
  /** Set when shutdown begins. Executors then start only on demand. */
  isStopping = false;
  isStopped = false;
  replacedCount = 0;

  constructor(options: PoolOptions, hooks: SupervisorHooks) {
    this.#options = options;
    this.#hooks = hooks;
    const makeSlot = (name: string, mayWrite: boolean): ExecutorSlot => this.#makeSlot(name, mayWrite);
    const { executorCount, memory } = options;
    this.executors = new ExecutorSlots(
      executorCount,
      (name) => makeSlot(name, false),
      memory?.executorCount,
      memory && new ShortSlice(options.clock),
    );
    this.files = new FilePool({ clock: options.clock, makeSlot });
  }

  get #slots(): ExecutorSlot[] {
    return [...this.executors.all, ...this.files.all];
  }

  /** Whether any SQL executor is running, even a busy one. */
  get hasExecutor(): boolean {
    return this.executors.all.some(({ isReady }) => isReady);
  }

  /** Whether an executor is starting, or a failed start will be retried. */
  get isStarting(): boolean {
    return this.#starting.size > 0 || this.executors.isStartPaused;
  }

  /** Starts the minimum set of executors before the first job arrives. */
  warm(): void {
    if (this.isStopped) return;
    for (const slot of this.executors.all) void slot.executor;
  }

  onReady(slot: ExecutorSlot): void {
    slot.ready(this.#options.clock.nowMs());
    this.#starting.delete(slot);
    this.#failedStarts = 0;
    this.startFailure = undefined;
    this.wasAnyReady = true;
    if (slot === this.#probe) this.#end(slot);
  }

  /** @param postpone returns the new start of a period after which an executor is killed */
  postponeKills(postpone: (sinceMs: Milliseconds) => Milliseconds): void {
    for (const [slot, startMs] of this.#starting) this.#starting.set(slot, postpone(startMs));
    for (const slot of this.#slots) slot.postponeKill(postpone);
  }

  endHungAndIdle(now: Milliseconds): void {
    for (const [slot, startMs] of this.#starting) {
      if (now - startMs > START_MS_MAX) this.lose(slot, `did not start within ${START_MS_MAX} ms`, "killed");
    }
    for (const slot of this.#slots) {
      if (slot.isHung(now)) this.lose(slot, "did not stop at its time limit", "hung");
      else if (slot.idleMs(now) > this.#idleMsMax(slot) && slot.copies.size === 0) this.retire(slot);
    }
  }

  #idleMsMax(slot: ExecutorSlot): Milliseconds {
    const isOutsideBudget = this.#options.memory !== undefined && this.files.isOccasional(slot);
    return isOutsideBudget ? IDLE_FILES_MS_MAX : slot.mayBeLarge ? IDLE_SLOW_MS_MAX : IDLE_MS_MAX;
  }

  /** Ends the executors that exceed their budget and have finished their work. Others start on demand. */
  replaceOversized(): void {
    for (const slot of this.#slots) {
      if (!slot.isOversized || slot.isBusy || slot.isInTransaction) continue;
      this.retire(slot);
      if (slot.isLost) continue;
      // The pool keeps its last slot for short statements.
      this.executors.replace(slot);
      this.#end(slot);
    }
  }

  stop(): void {
    this.isStopping = this.isStopped = true;
    this.#cancelRetry?.();
    for (const slot of this.#slots) slot.terminate();
    this.#probe?.terminate();
  }

  #makeSlot(name: string, mayWrite: boolean): ExecutorSlot {
    const slot: ExecutorSlot = new ExecutorSlot(name, this.#options.segments, () => {
      this.#starting.set(slot, this.#options.clock.nowMs());
      return this.#options.start({
        name,
        mayWrite,
        onMessage: (message) => this.#hooks.onMessage(slot, message),
        onDied: (reason, isCulprit) => {
          const hasCrashedAtStart = isCulprit && !this.wasAnyReady && !this.isStopped && !slot.isLost;
          if (hasCrashedAtStart && this.#failedStarts + 1 >= FAILED_STARTS_MAX) {
            return this.#options.onFatal(`${name} ${reason}; ${FAILED_STARTS_MAX} executors failed to start`);
          }
          this.lose(slot, reason, isCulprit ? "crashed" : "killed");
          if (!isCulprit || slot.lostWork === undefined) return;
          this.#options.quarantine.recordCrash(slot.lostWork, slot.exceededMs);
        },
      });
    });
    return slot;
  }

  /** Terminates an unneeded executor, unless the pool must keep it. */
  retire(slot: ExecutorSlot): void {
    if (!this.files.leave(slot, "was no longer needed") && !this.executors.remove(slot)) return;
    this.#end(slot);
  }

  #end(slot: ExecutorSlot): void {
    slot.isLost = true;
    this.#starting.delete(slot);
    slot.terminate();
    this.#hooks.onEnded(slot);
  }

  /** Terminates and replaces an executor. Its jobs fail or are rerun, and its sessions are reopened on demand. */
  lose(slot: ExecutorSlot, reason: string, cause: LossCause): void {
    if (this.isStopped || slot.isLost) return;
    slot.isLost = true;
    const works = slot.isReady && cause !== "preempted" ? slot.runningJobs.flatMap(worksOf) : [];
    this.#options.quarantine.lost(works);
    if (works.length === 1) slot.lostWork = works[0];
    if (cause === "hung") slot.noteTimeout(this.#options.clock.nowMs());
    // The kill may be delayed only if the executor is hung and was running a single statement. An executor
    // that copies files must exit before another copy starts.
    slot.terminate(cause === "hung" && slot.lostWork !== undefined);
    if (this.#starting.delete(slot)) this.#onStartFailed(reason);
    if (slot === this.#probe) return;
    this.replacedCount++;
    this.#options.events.event("executor_replaced", { executor: slot.name, reason });
    if (this.files.leave(slot, reason)) return this.#retryStart();
    const { isStartPaused } = this.executors;
    if (!isStartPaused || !this.executors.remove(slot)) {
      const next = this.executors.replace(slot);
      if (!this.isStopping && !isStartPaused) void next.executor;
    }
    this.#hooks.onLost(slot, reason, cause);
  }

  #onStartFailed(reason: string): void {
    if (++this.#failedStarts >= FAILING_STARTS_MIN) this.startFailure = reason;
    // Retry immediately after the first failed start, because the process may simply have been killed.
    if (this.#failedStarts > 1 && !this.executors.isStartPaused) this.#pauseStarts();
  }

  /**
   * Suspends attempts to start executors, because the machine may be out of memory, processes or file
   * descriptors. Work waits until an executor is free or a later start succeeds.
   */
  #pauseStarts(): void {
    const delayMs = Math.min(RETRY_MS.first * 2 ** (this.#failedStarts - 2), RETRY_MS.max);
    this.executors.isStartPaused = true;
    this.#cancelRetry = this.#options.clock.after(delayMs, () => {
      this.executors.isStartPaused = false;
      this.#hooks.onStartsResumed();
      this.#retryStart();
    });
  }

  /** Retries even if no work is waiting, because an unhealthy node may receive none until it has recovered. */
  #retryStart(): void {
    if (this.isStopping || this.executors.isStartPaused) return;
    if (!this.hasExecutor) return this.warm();
    if (this.#failedStarts === 0 || this.#starting.size > 0) return;
    this.#probe = this.#makeSlot("probe", false);
    void this.#probe.executor;
  }
}
