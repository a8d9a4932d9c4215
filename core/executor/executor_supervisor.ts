import type { Milliseconds } from "../base/ids.ts";
import type { MessageFromExecutor } from "./messages.ts";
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
import { ShortSlice } from "./short_slice.ts";
import { ExecutorSlot, ExecutorSlots } from "./slots.ts";

interface SupervisorHooks {
  readonly onMessage: (slot: ExecutorSlot, message: MessageFromExecutor) => void;
  /** An executor was ended because it was not needed. */
  readonly onEnded: (slot: ExecutorSlot) => void;
  readonly onLost: (slot: ExecutorSlot, reason: string, cause: LossCause) => void;
  readonly onStartsResumed: () => void;
}

/** Starts executors, ends the idle ones, and replaces those that hang, crash or fail to start. */
export class ExecutorSupervisor {
  readonly executors: ExecutorSlots;
  readonly files: FilePool;
  readonly #options: PoolOptions;
  readonly #hooks: SupervisorHooks;
  #cancelRetry: (() => void) | undefined;
  /** The number of consecutive failed starts. */
  #failedStarts = 0;
  #wasAnyReady = false;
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

  /** Starts the minimum set of executors before the first job arrives. */
  warm(): void {
    if (this.isStopped) return;
    for (const slot of this.executors.all) void slot.executor;
  }

  onReady(slot: ExecutorSlot): void {
    slot.ready(this.#options.clock.nowMs());
    this.#failedStarts = 0;
    this.#wasAnyReady = true;
  }

  endHungAndIdle(now: Milliseconds): void {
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
  }

  #makeSlot(name: string, mayWrite: boolean): ExecutorSlot {
    const slot: ExecutorSlot = new ExecutorSlot(name, this.#options.segments, () =>
      this.#options.start({
        name,
        mayWrite,
        onMessage: (message) => this.#hooks.onMessage(slot, message),
        onDied: (reason, isCulprit) => {
          const hasCrashedAtStart = isCulprit && !this.#wasAnyReady && !this.isStopped && !slot.isLost;
          if (hasCrashedAtStart && this.#failedStarts + 1 >= FAILED_STARTS_MAX) {
            return this.#options.onFatal(`${name} ${reason}; ${FAILED_STARTS_MAX} executors failed to start`);
          }
          this.lose(slot, reason, isCulprit ? "crashed" : "killed");
          if (isCulprit && slot.lostWork !== undefined) this.#options.quarantine.recordCrash(slot.lostWork);
        },
      }));
    return slot;
  }

  /** Terminates an unneeded executor, unless the pool must keep it. */
  retire(slot: ExecutorSlot): void {
    if (!this.files.leave(slot, "was no longer needed") && !this.executors.remove(slot)) return;
    this.#end(slot);
  }

  #end(slot: ExecutorSlot): void {
    slot.isLost = true;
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
    // The kill may be delayed only if the executor is hung and was running a single statement. An executor
    // that copies files must exit before another copy starts.
    slot.terminate(cause === "hung" && slot.lostWork !== undefined);
    this.replacedCount++;
    this.#options.events.event("executor_replaced", { executor: slot.name, reason });
    if (this.files.leave(slot, reason)) return;
    // Retry immediately after the first failed start, because the process may simply have been killed.
    if (!slot.isReady && ++this.#failedStarts > 1) this.#pauseStarts();
    const { isStartPaused } = this.executors;
    if (!isStartPaused || !this.executors.remove(slot)) {
      const next = this.executors.replace(slot);
      if (!this.isStopping && !isStartPaused) void next.executor;
    }
    this.#hooks.onLost(slot, reason, cause);
  }

  /**
   * Suspends attempts to start executors, because the machine may be out of memory, processes or file
   * descriptors. Work waits until an executor is free or a later start succeeds.
   */
  #pauseStarts(): void {
    const delayMs = Math.min(RETRY_MS.first * 2 ** (this.#failedStarts - 2), RETRY_MS.max);
    this.executors.isStartPaused = true;
    this.#cancelRetry?.();
    this.#cancelRetry = this.#options.clock.after(delayMs, () => {
      this.executors.isStartPaused = false;
      // Retry even if no work is waiting, so that a broken installation is detected at startup.
      if (!this.#wasAnyReady) this.warm();
      this.#hooks.onStartsResumed();
    });
  }
}
