import { RecentMap } from "../../base/collections/recent_map.ts";
import type { DatabaseId, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { STOP } from "./run_guard.ts";

/** A share of the thread's time, and how much more may be used at once. */
interface Allowance {
  readonly share: number;
  readonly burstMs: Milliseconds;
}

interface Allowances {
  readonly database: Allowance;
  readonly node: Allowance;
}

/** For short runs that had no result, and for work beyond `STOP`. They delay other requests as little as any run. */
export const SHORT_WASTE: Allowances = {
  database: { share: 0.05, burstMs: 50 },
  node: { share: 0.1, burstMs: 200 },
};
/** A run with this much work delays other requests noticeably, whether or not it has a result. */
export const STALL_MS = 5;
/** For stalls. They must stay well below 1% of the time, or they would set every database's 99th percentile. */
export const STALLS: Allowances = {
  database: { share: 0.001, burstMs: 25 },
  node: { share: 0.003, burstMs: 45 },
};
/** A burst of many databases' stalls is forgiven after this long. */
const DEBT_MS_MAX = 600_000;
/** A database's entry takes about 100 bytes. */
const DATABASES_MAX = 32_000;

/** Limits the time that one database, and all of them together, take from the main thread without a good use. */
export class WastedTime {
  readonly #short: Debts;
  readonly #stalls: Debts;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#short = new Debts(clock, SHORT_WASTE);
    this.#stalls = new Debts(clock, STALLS);
  }

  /** Whether the database's statements may be tried inline. */
  allows(id: DatabaseId): boolean {
    return this.#short.allows(id) && this.#stalls.allows(id);
  }

  /** Whether the database has stalled the thread recently, or all databases together have used up their share. */
  isOnProbation(id: DatabaseId): boolean {
    return this.#stalls.hasDebt(id) || this.#stalls.isAtLimit();
  }

  /** Whether the database has a share in the stalls that have brought the node to its limit. */
  isToBlame(id: DatabaseId): boolean {
    return this.#stalls.hasDebt(id) && this.#stalls.isAtLimit();
  }

  /**
   * Records a run.
   * @param workMs see `RunGuard`
   * @param mayStall whether the database has earned a stall, which then counts as a short run does
   * @returns whether it wasted any time
   */
  record(id: DatabaseId, workMs: Milliseconds, isFinished: boolean, mayStall = false): boolean {
    if (isFinished && workMs <= STOP.workMs) return false;
    if (workMs >= STALL_MS && !mayStall) this.#stalls.add(id, workMs);
    else this.#short.add(id, isFinished ? workMs - STOP.workMs : workMs);
    return true;
  }
}

/** Each debt is stored as the time at which its share will have paid for it. */
class Debts {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #allowances: Allowances;
  readonly #paidMs = new RecentMap<DatabaseId, Milliseconds>(DATABASES_MAX);
  #nodePaidMs: Milliseconds = -Infinity;

  constructor(clock: Pick<Clock, "nowMs">, allowances: Allowances) {
    this.#clock = clock;
    this.#allowances = allowances;
  }

  /** While the node is at its limit, only databases without a debt are allowed. */
  allows(id: DatabaseId): boolean {
    const paidMs = this.#paidMs.get(id);
    if (paidMs === undefined) return true;
    const nowMs = this.#clock.nowMs();
    if (paidMs > nowMs) return isWithin(this.#allowances.database, paidMs - nowMs) && !this.#isAtLimit(nowMs);
    this.#paidMs.delete(id);
    return true;
  }

  add(id: DatabaseId, ms: Milliseconds): void {
    const nowMs = this.#clock.nowMs();
    const later = (paidMs: Milliseconds, { share }: Allowance): Milliseconds =>
      Math.min(Math.max(paidMs, nowMs) + ms / share, nowMs + DEBT_MS_MAX);
    this.#nodePaidMs = later(this.#nodePaidMs, this.#allowances.node);
    const paidMs = later(this.#paidMs.get(id) ?? nowMs, this.#allowances.database);
    // At the node's limit, a database also waits for the node's debt, so that more databases cannot waste more.
    this.#paidMs.set(id, this.#isAtLimit(nowMs) ? Math.max(paidMs, this.#nodePaidMs) : paidMs);
  }

  hasDebt(id: DatabaseId): boolean {
    const paidMs = this.#paidMs.get(id);
    return paidMs !== undefined && paidMs > this.#clock.nowMs();
  }

  /** A node that has never had a debt does not read the clock. */
  isAtLimit(): boolean {
    return this.#nodePaidMs > -Infinity && this.#isAtLimit(this.#clock.nowMs());
  }

  #isAtLimit(nowMs: Milliseconds): boolean {
    return !isWithin(this.#allowances.node, this.#nodePaidMs - nowMs);
  }
}

function isWithin({ share, burstMs }: Allowance, untilPaidMs: Milliseconds): boolean {
  return untilPaidMs * share <= burstMs;
}
