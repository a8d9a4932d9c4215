import type { Milliseconds } from "../../base/ids.ts";
import type { ReadLane } from "./costs.ts";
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

interface Running {
  readonly read: QueryJob;
  readonly isRecent: boolean;
  readonly isSlow: boolean;
}

/**
 * The executors that are not available for queries right now. On a node with several databases and no memory
 * budget, this decides which database may take another. See "Scheduling" in README.md.
 */
export class HeldExecutors {
  readonly #slots: ExecutorSlots;
  readonly #freeCount: number;
  readonly #running: Running[] = [];

  constructor(slots: ExecutorSlots, nowMs: Milliseconds) {
    this.#slots = slots;
    this.#freeCount = slots.longCountMax -
      slots.all.filter((slot) => slot.isInTransaction || isHeld(slot)).length;
    for (const { jobs: [read], beganMs, isSlow, hasUsedCpu } of slots.all.filter(isHeld)) {
      if (read?.kind !== "query") continue;
      this.#running.push({ read, isRecent: nowMs - beganMs < YIELD_MS, isSlow: isSlow || hasUsedCpu });
    }
  }

  /** Whether the query's share has space. A share always has one executor, and grows only while more remain. */
  allows({ view: { database }, share, lane }: QueryJob): boolean {
    const own = this.#running.filter(({ read }) => read.view.database === database && read.share === share);
    if (share === "none" || own.length === 0) return true;
    const isGrowing = share !== "fast" && lane !== "short" &&
      own.some(({ isRecent, isSlow }) => isRecent && isSlow);
    if (isGrowing && !this.#hasSpare(lane)) return false;
    // Most new queries are cheap, so one slow query must not block them, however many executors others hold.
    if (lane === "unknown" && own.length === 1) return true;
    return this.#freeCount > Math.min(own.length, LEFT_MAX);
  }

  /** Whether a slow query would leave a running executor for other databases' longer queries, and one for short ones. */
  #hasSpare(lane: ReadLane): boolean {
    const { all, idle, count } = this.#slots;
    return all.filter(isFreeSoon).length >= Math.min(3, count) ||
      (lane === "long" && idle.some((slot) => slot.isSlow && !slot.isInTransaction));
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
