import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";
import type { ReadLane } from "./costs.ts";
import { databaseOf, isSpooled } from "../pool/job.ts";
import type { ExecutorSlot, ExecutorSlots } from "../pool/slots.ts";

/** Once an executor has spent this long on one message, other databases stop waiting for it. */
const OCCUPIED_MS = 150;
/** How long a statement may keep an executor that is needed elsewhere, and how long it may then take to stop. */
const PREEMPT_MS = 1_000;
/** A write that has run this long is never preempted. */
const PROTECTED_MS = 3 * PREEMPT_MS;
/** How long a database stays restricted after it cost an executor, so that it cannot cost one after another. */
const RESTRICTED_MS = 60_000;
/** How long an executor beyond the budget is kept after it was last needed. */
const SURPLUS_MS = 5_000;

/** Work that needs an executor. */
export interface Claim {
  readonly kind: "query" | "writer";
  readonly database: Database;
  readonly lane: ReadLane;
  readonly beginsTransaction?: boolean;
  readonly isSpooled?: boolean;
  /** See `TransactionWork`. */
  readonly mayBeLong?: boolean | undefined;
}

/**
 * Keeps databases from delaying each other when a memory budget caps the number of executors. Any statement may
 * turn out to be slow, and may then be stoppable only by killing its executor. See "Memory budget" in README.md.
 */
export class Isolation {
  readonly #slots: ExecutorSlots;
  readonly #clock: Clock;
  readonly #restrictedUntilMs = new WeakMap<Database, Milliseconds>();
  #anyRestrictedUntilMs: Milliseconds = -Infinity;
  #surplusNeededMs: Milliseconds = -Infinity;
  /** The executor that was last asked to stop its statement. */
  #preempted: { readonly slot: ExecutorSlot; readonly sinceMs: Milliseconds } | undefined;
  /** The start of that executor's time to stop. */
  #graceSinceMs: Milliseconds = 0;

  constructor(slots: ExecutorSlots, clock: Clock) {
    this.#slots = slots;
    this.#clock = clock;
  }

  /** Whether short queries can skip `choose`, because it would treat all databases alike. */
  get isUncontended(): boolean {
    return this.#clock.nowMs() >= this.#anyRestrictedUntilMs &&
      !this.#slots.all.some((slot) => slot.isInTransaction || this.#isOccupied(slot));
  }

  /**
   * Returns the idle executors that may take the work, best first. It may start an executor for work that must wait.
   * @param preferred the executors that `ExecutorSlots` offers for the work's lane
   */
  choose(claim: Claim, preferred: readonly ExecutorSlot[]): readonly ExecutorSlot[] {
    if (this.#exceedsSpoolLimit(claim)) return [];
    const { kind, database, lane, beginsTransaction } = claim;
    const slots = this.#slots;
    const { all, idle } = slots;
    const own = this.#slotsOf(database);
    // A spooled query can outlast the timeout of the database's other queries, so it counts separately.
    const isRunning = own.some(({ jobs: [job] }) =>
      job?.kind === kind && (claim.isSpooled || !isSpooled(job))
    );
    const isRestricted = this.#clock.nowMs() < (this.#restrictedUntilMs.get(database) ?? -Infinity);
    const taken = all.filter((slot) => (slot.isBusy && slot.lane !== "short") || this.#isOccupied(slot));
    const needsSurplus = taken.length >= slots.countMax;
    if (needsSurplus && (isRestricted || isSlow(claim) || (isRunning && lane !== "short"))) return [];
    if (beginsTransaction) {
      // A transaction's statements cannot be preempted, so it never gets the second surplus executor.
      const held = all.filter((slot) => slot.isInTransaction || taken.includes(slot));
      const mustShare = held.length > slots.countMax || (!needsSurplus && slots.isFullOfTransactions);
      if (mustShare) return idle.filter((slot) => slot.isInTransaction);
    }
    if (needsSurplus) return idle;
    if (isRestricted && own.length > 0 && taken.length + 1 >= slots.countMax) return [];

    // A spooled query runs so long that it must not delay even its own database's commit.
    const isSafe = ({ transactions }: ExecutorSlot): boolean =>
      transactions.size === (transactions.has(database) && !claim.isSpooled ? 1 : 0);
    if (preferred.some(isSafe)) return preferred.filter(isSafe);
    if (beginsTransaction && preferred.length > 0) return preferred;
    if (isRunning || (lane !== "short" && slots.isShortSliceRunning)) return [];

    // The database has no executor for this kind of work, so it may take one that is reserved for another lane.
    const isBlocked = all.some((slot) => !isSafe(slot) || this.#isOccupied(slot));
    if (isBlocked && idle.some(isSafe)) return idle.filter(isSafe);
    if (!all.some(isSafe)) slots.startSurplus(1);
    const mayWait = isRestricted || claim.isSpooled || slots.isAnotherComing() ||
      slots.all.some((slot) => isSafe(slot) && slot.isReady && !this.#isOccupied(slot));
    return mayWait ? [] : idle.toSorted((a, b) => a.transactions.size - b.transactions.size);
  }

  /** Spooled queries leave one executor for other slow work. */
  #exceedsSpoolLimit(claim: Claim): boolean {
    if (claim.isSpooled !== true) return false;
    const { all, countMax } = this.#slots;
    return all.filter(({ jobs }) => jobs.some(isSpooled)).length >= Math.max(1, countMax - 1);
  }

  /**
   * Returns an executor whose statement must stop and start over later. Call it on every tick.
   * `mustKill` is set if the statement has not stopped in time.
   */
  preempt(waiting: () => readonly Claim[]): { slot: ExecutorSlot; mustKill: boolean } | undefined {
    const nowMs = this.#clock.nowMs();
    if (this.#preempted !== undefined) {
      const { slot, sinceMs } = this.#preempted;
      if (!slot.isLost && slot.isBusy && slot.beganMs < sinceMs) {
        if (nowMs - this.#graceSinceMs < PREEMPT_MS || slot.isInTransaction) return undefined;
        this.#restrict(slot, RESTRICTED_MS);
        return { slot, mustKill: true };
      }
    }
    const slot = this.#beyondBudget(waiting) ?? this.#beyondShare(waiting);
    this.#preempted = slot && { slot, sinceMs: nowMs };
    this.#graceSinceMs = nowMs;
    return slot && { slot, mustKill: false };
  }

  /** See `ExecutorSupervisor.postponeKills`. */
  postponeKill(postpone: (sinceMs: Milliseconds) => Milliseconds): void {
    this.#graceSinceMs = postpone(this.#graceSinceMs);
  }

  /** If even the surplus executor is occupied, returns the executor with the least work to lose. */
  #beyondBudget(waiting: () => readonly Claim[]): ExecutorSlot | undefined {
    if (this.#occupiedCount() <= this.#slots.countMax) return undefined;
    const [slot] = this.#preemptible();
    if (slot === undefined || this.#isOccupied(slot, PREEMPT_MS)) return slot;
    return slot.hasUsedCpu && !slot.isNew && !waiting().every(isSlow) ? slot : undefined;
  }

  /** If a database's slow work waits while another database has several executors, returns one with a query. */
  #beyondShare(waiting: () => readonly Claim[]): ExecutorSlot | undefined {
    if (this.#occupiedCount(PREEMPT_MS) < this.#slots.countMax) return undefined;
    const slot = this.#preemptible().find(({ jobs: [job] }) =>
      job?.kind === "query" && this.#slotsOf(job.view.database).length > 1
    );
    const isStarved = (claim: Claim): boolean =>
      isSlow(claim) && this.#slotsOf(claim.database).length === 0 && !this.#exceedsSpoolLimit(claim);
    if (slot === undefined || !waiting().some(isStarved)) return undefined;
    this.#restrict(slot, PREEMPT_MS);
    return slot;
  }

  /** Returns the executors whose statement can start over, newest first. A transaction's statement cannot. */
  #preemptible(): ExecutorSlot[] {
    return this.#slots.all.filter((slot) => {
      const [job] = slot.jobs;
      if (databaseOf(job) === undefined || slot.isLoading || !this.#isOccupied(slot)) return false;
      return job?.kind !== "writer" || (job.work.kind === "write" && !this.#isOccupied(slot, PROTECTED_MS));
    }).sort((a, b) => b.beganMs - a.beganMs);
  }

  #restrict({ jobs: [job] }: ExecutorSlot, forMs: Milliseconds): void {
    const [database, untilMs] = [databaseOf(job), this.#clock.nowMs() + forMs];
    if (database !== undefined) this.#restrictedUntilMs.set(database, untilMs);
    this.#anyRestrictedUntilMs = Math.max(this.#anyRestrictedUntilMs, untilMs);
  }

  /**
   * Starts the surplus executor once all others are occupied. Starts a second one if the first is occupied too
   * and nothing can be preempted. Call it on every tick.
   * @returns an executor that should exit to bring the pool back within its budget
   */
  resize(): ExecutorSlot | undefined {
    const [slots, nowMs] = [this.#slots, this.#clock.nowMs()];
    const preemptible = this.#preemptible();
    const stuck = slots.all.filter((slot) =>
      this.#isOccupied(slot, PREEMPT_MS) && !preemptible.includes(slot)
    );
    const wantedCount = stuck.length > slots.countMax ? 2 : this.#occupiedCount() >= slots.countMax ? 1 : 0;
    if (wantedCount > 0) slots.startSurplus(wantedCount);
    const keptCount = Math.max(wantedCount, slots.isFullOfTransactions ? 1 : 0);
    if (slots.surplusCount <= keptCount) this.#surplusNeededMs = nowMs;
    if (nowMs - this.#surplusNeededMs < SURPLUS_MS) return undefined;
    return slots.idle.findLast((slot) => !slot.isInTransaction);
  }

  #slotsOf(database: Database): ExecutorSlot[] {
    return this.#slots.all.filter((slot) =>
      databaseOf(slot.jobs[0]) === database || slot.senders.has(database)
    );
  }

  #occupiedCount(forMs = OCCUPIED_MS): number {
    return this.#slots.all.filter((slot) => this.#isOccupied(slot, forMs)).length;
  }

  #isOccupied(slot: ExecutorSlot, forMs = OCCUPIED_MS): boolean {
    if (slot.senders.size > 0) return true;
    return slot.isBusy ? slot.isReady && this.#clock.nowMs() - slot.beganMs >= forMs : slot.isOversized;
  }
}

function isSlow({ lane, mayBeLong }: Claim): boolean {
  return lane === "long" || mayBeLong === true;
}
