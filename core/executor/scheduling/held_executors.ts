import type { Milliseconds } from "../../base/ids.ts";
import type { QueryJob } from "../pool/job.ts";
import { type ExecutorSlot, type ExecutorSlots, EXTRA_MAX } from "../pool/slots.ts";

/**
 * A database has a separate share for each kind of query, so that its slow queries block neither its fast ones
 * nor its transactions. `none` is for walraft's own bounded work, and for checks that a write waits for.
 */
export type Share = "fast" | "slow" | "transaction" | "none";

/** A database never has to leave more executors than this to the others. */
const LEFT_MAX = EXTRA_MAX / 2;
/** Short queries hold their executor once their message has lasted this many checks, which are 10 ms apart. */
const OVERRUN_CHECKS = 2;
/** Longer than it takes to notice a slow query and to start another executor, even on a busy machine. */
const YIELD_MS = 3_000;

/**
 * The executors that are not available for queries right now. On a node with several databases and no memory
 * budget, this decides which database may take another. See "Scheduling" in README.md.
 */
export class HeldExecutors {
  readonly #freeCount: number;
  readonly #running: { readonly read: QueryJob; readonly isRecent: boolean }[] = [];

  constructor(slots: ExecutorSlots, nowMs: Milliseconds) {
    this.#freeCount = slots.longCountMax -
      slots.all.filter((slot) => slot.isInTransaction || isHeld(slot)).length;
    for (const { jobs: [read], beganMs } of slots.all.filter(isHeld)) {
      if (read?.kind === "query") this.#running.push({ read, isRecent: nowMs - beganMs < YIELD_MS });
    }
  }

  /** Whether the query's share has space. A share always has one executor, and grows only while more remain. */
  allows({ view: { database }, share }: QueryJob): boolean {
    if (share === "none") return true;
    const { length } = this.#running.filter(({ read }) =>
      read.view.database === database && read.share === share
    );
    return length === 0 || this.#freeCount > Math.min(length, LEFT_MAX);
  }

  /**
   * Whether other queries go first, because the database's last turn in this lane is still running. Executors
   * start slowly, so the others must not wait for several of these turns.
   */
  yields({ view: { database }, lane }: QueryJob): boolean {
    return this.#running.some(({ read, isRecent }) =>
      isRecent && read.view.database === database && read.lane === lane
    );
  }
}

/** Whether an executor without transactions can take short queries now, or after its current ones. */
export function isFreeSoon(slot: ExecutorSlot): boolean {
  return slot.isReady && !slot.isSlow && !slot.isInTransaction && !isHeld(slot);
}

function isHeld({ isBusy, isSlow, lane, checkCount }: ExecutorSlot): boolean {
  return isBusy && (lane !== "short" || isSlow || checkCount >= OVERRUN_CHECKS);
}
