import type { Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";
import type { Database } from "../pages/database.ts";
import type { ReadLane } from "./costs.ts";
import type { Job } from "./job.ts";
import type { ExecutorSlot, ExecutorSlots } from "./slots.ts";

/** Once an executor has spent this long on one message, other databases stop waiting for it. */
const OCCUPIED_MS = 250;
/** A query runs at least this long before it is preempted, because replacing its executor takes about 0.5 s. */
const PREEMPT_MS = 1_000;
/** How long a database stays restricted after a preemption, so that it cannot cause one after another. */
const RESTRICTED_MS = 60_000;
/** How long the executor beyond the budget is kept after it was last needed. */
const SURPLUS_MS = 5_000;

/** Work that needs an executor. */
export interface Claim {
  readonly database: Database;
  readonly lane: ReadLane;
  readonly beginsTransaction?: boolean;
  readonly wasPreempted?: boolean | undefined;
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
    const { database, lane, beginsTransaction, wasPreempted } = claim;
    const slots = this.#slots;
    const { all, idle } = slots;
    if (beginsTransaction && slots.isFullOfTransactions) return idle.filter((slot) => slot.isInTransaction);
    const isRunning = this.#isRunning(database);
    const isRestricted = this.#clock.nowMs() < (this.#restrictedUntilMs.get(database) ?? -Infinity);
    const mustLeaveOne = isRunning
      ? isRestricted || wasPreempted
      : wasPreempted && all.some((slot) => this.#isOccupied(slot));
    if (mustLeaveOne && slots.isFull && idle.length < 2) return [];

    const isSafe = ({ transactions }: ExecutorSlot): boolean =>
      transactions.size === (transactions.has(database) ? 1 : 0);
    if (preferred.some(isSafe)) return preferred.filter(isSafe);
    if (beginsTransaction && preferred.length > 0) return preferred;
    if (isRunning || (lane !== "short" && slots.isShortSliceRunning)) return [];

    // The database has no executor, so it may take one that is reserved for another lane.
    const isBlocked = all.some((slot) => !isSafe(slot) || this.#isOccupied(slot));
    if (isBlocked && idle.some(isSafe)) return idle.filter(isSafe);
    if (!all.some(isSafe)) slots.startSurplus();
    const mayWait = wasPreempted || slots.isAnotherComing() ||
      slots.all.some((slot) => isSafe(slot) && slot.isReady && !this.#isOccupied(slot));
    return mayWait ? [] : idle.toSorted((a, b) => a.transactions.size - b.transactions.size);
  }

  /**
   * If slow work occupies every executor while another database waits, returns the executor whose queries must
   * start over, and restricts their database. Writes and open transactions are never preempted.
   */
  preempt(waiting: () => readonly Claim[]): ExecutorSlot | undefined {
    const { all, isFull } = this.#slots;
    if (!isFull || !all.every((slot) => this.#isOccupied(slot, PREEMPT_MS))) return undefined;
    const starved = waiting().filter(({ database, wasPreempted }) =>
      !wasPreempted && !this.#isRunning(database)
    );
    if (starved.length === 0) return undefined;
    const hasSeveral = (slot: ExecutorSlot): boolean => this.#isRunning(databaseOf(slot.jobs[0])!, slot);
    const candidates = all
      .filter(({ isInTransaction, jobs: [job] }) =>
        !isInTransaction && job?.kind === "query" && databaseOf(job)
      )
      .sort((a, b) => b.beganMs - a.beganMs);
    // Slow work does not displace a database's only query.
    const slot = candidates.find(hasSeveral) ??
      (starved.some(({ lane }) => lane !== "long") ? candidates[0] : undefined);
    if (slot === undefined) return undefined;
    this.#anyRestrictedUntilMs = this.#clock.nowMs() + RESTRICTED_MS;
    this.#restrictedUntilMs.set(databaseOf(slot.jobs[0])!, this.#anyRestrictedUntilMs);
    return slot;
  }

  /** Returns an executor that should exit to bring the pool back within its budget. Call it on every tick. */
  surplus(): ExecutorSlot | undefined {
    const nowMs = this.#clock.nowMs();
    if (!this.#slots.hasSurplus || this.#slots.isFullOfTransactions) this.#surplusNeededMs = nowMs;
    if (nowMs - this.#surplusNeededMs < SURPLUS_MS) return undefined;
    return this.#slots.idle.findLast((slot) => !slot.isInTransaction);
  }

  #isRunning(database: Database, except?: ExecutorSlot): boolean {
    return this.#slots.all.some((slot) => slot !== except && databaseOf(slot.jobs[0]) === database);
  }

  #isOccupied(slot: ExecutorSlot, forMs = OCCUPIED_MS): boolean {
    return slot.isBusy ? slot.isReady && this.#clock.nowMs() - slot.beganMs >= forMs : slot.isOversized;
  }
}

/** Returns the database whose SQL a job runs. Page jobs have a bounded size, and count against no database. */
function databaseOf(job: Job | undefined): Database | undefined {
  if (job?.kind === "writer") return job.database;
  return job?.kind === "query" && job.job.kind !== "pages" ? job.view.database : undefined;
}
