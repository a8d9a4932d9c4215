import type { Milliseconds } from "../../base/ids.ts";
import { type ReadLane, SLOW_MS_MIN } from "./costs.ts";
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
  allows(read: QueryJob): boolean {
    const { share, lane } = read;
    const own = this.#inShareOf(read);
    if (share === "none" || own.length === 0) return true;
    const isGrowing = share !== "fast" && lane !== "short" &&
      own.some(({ isRecent, isSlow }) => isRecent && isSlow);
    if (isGrowing && !this.#hasSpare(lane)) return false;
    return this.#freeCount > Math.min(own.length, LEFT_MAX);
  }

  /**
   * Whether a query may run beyond its full share until it turns out to be slow. Most queries are cheap, and must
   * not wait for their database's slow ones. A share has one such trial at a time.
   * @param isLikelySlow if so, a trial would waste CPU time, which only a long wait justifies
   */
  allowsTrial(read: QueryJob, isLikelySlow: boolean): boolean {
    if (read.lane === "long" && (read.expectedMs ?? Infinity) >= SLOW_MS_MIN) return false;
    const own = this.#inShareOf(read);
    if (!own.some(({ isRecent, isSlow }) => isSlow && !(isRecent && isLikelySlow))) return false;
    return !own.some(({ read }) => read.isTrial) && !this.allows(read);
  }

  #inShareOf({ view: { database }, share }: QueryJob): Running[] {
    return this.#running.filter(({ read }) => read.view.database === database && read.share === share);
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
