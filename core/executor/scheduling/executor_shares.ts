import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { CancelSignal } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";

/**
 * Maximum number of queries that may wait while their database is using its full share of the executors. The
 * limit is per database. These queries do not count toward the limit of the shared queue.
 */
const WAITING_MAX = 1_024;

interface Waiting {
  readonly deadlineMs: Milliseconds;
  readonly begin: () => void;
  readonly reject: (error: NodeError) => void;
}

/** One database's share of the executors. It exists only while the database has queries. */
interface Share {
  /** The percentage of executors that the database's quota allows. */
  percent: number;
  runningMax: number;
  running: number;
  waiting: Waiting[];
}

export interface SharedQuery {
  readonly deadlineMs: Milliseconds;
  readonly signal?: CancelSignal | undefined;
}

/**
 * Limits each database to its share of the executors. Queries beyond the share wait here in arrival order.
 * Writes are not counted, because a database's writes use only one executor at a time.
 */
export class ExecutorShares {
  readonly #readerCount: number;
  readonly #shares = new Map<Database, Share>();

  /** @param readerCount the number of executors that may run queries concurrently */
  constructor(readerCount: number) {
    this.#readerCount = readerCount;
  }

  /**
   * Waits until the database is below its share of the executors, and then runs the query.
   * @throws NodeError timeout, cancelled, queue_full
   */
  async run<T>(
    database: Database,
    percent: number,
    query: SharedQuery,
    work: () => Promise<T>,
  ): Promise<T> {
    const share = this.#shares.get(database) ?? { percent, runningMax: 1, running: 0, waiting: [] };
    this.#shares.set(database, share);
    share.percent = percent;
    share.runningMax = Math.max(1, Math.floor(this.#readerCount * percent / 100));
    await this.#turn(share, query);
    try {
      return await work();
    } finally {
      share.running--;
      this.#beginNext(share);
      if (share.running === 0) this.#shares.delete(database);
    }
  }

  async #turn(share: Share, { deadlineMs, signal }: SharedQuery): Promise<void> {
    if (share.waiting.length >= WAITING_MAX) {
      throw exceeded("queue_full", `${WAITING_MAX} queries are already waiting`, share);
    }
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const waiting: Waiting = { deadlineMs, begin: resolve, reject };
    const onAbort = (): void => {
      share.waiting = share.waiting.filter((other) => other !== waiting);
      reject(new NodeError("cancelled", "Query stopped: the caller cancelled it"));
    };
    share.waiting.push(waiting);
    this.#beginNext(share);
    signal?.addEventListener("abort", onAbort);
    try {
      await promise;
    } finally {
      signal?.removeEventListener("abort", onAbort);
    }
  }

  #beginNext(share: Share): void {
    while (share.running < share.runningMax) {
      const next = share.waiting.shift();
      if (next === undefined) return;
      share.running++;
      next.begin();
    }
  }

  /** Rejects waiting queries whose deadline has passed. */
  rejectLate(nowMs: Milliseconds): void {
    for (const share of this.#shares.values()) {
      const late = share.waiting.filter(({ deadlineMs }) => deadlineMs <= nowMs);
      if (late.length === 0) continue;
      share.waiting = share.waiting.filter(({ deadlineMs }) => deadlineMs > nowMs);
      for (const { reject } of late) {
        reject(exceeded("timeout", "it timed out in the queue", share));
      }
    }
  }
}

function exceeded(code: "timeout" | "queue_full", what: string, { percent, runningMax }: Share): NodeError {
  return new NodeError(
    code,
    `Cannot run query: ${what}; the database's quota is ${percent}% of the executors (${runningMax} at a time)`,
    { limit: { name: "executor_percent", value: percent } },
  );
}
