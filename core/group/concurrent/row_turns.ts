import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { hashRequest } from "../../sql/writer/request_hash.ts";
import type { Statement } from "../../sql/values.ts";

interface Waiter {
  readonly owner: object;
  readonly resolve: () => void;
}

/**
 * Makes the transactions of one database take turns if they send the same locking read, such as `SELECT … FOR UPDATE`.
 * Turns only avoid conflicts, so they give way where a real lock would deadlock or time out.
 */
export class RowTurns {
  readonly #clock: Clock;
  /** The first waiter of each read has the turn. */
  readonly #queues = new Map<string, Waiter[]>();
  /** The reads that each transaction has asked for. It can be waiting only for the last one. */
  readonly #reads = new Map<object, string[]>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether no transaction has a turn or waits for one. */
  get isIdle(): boolean {
    return this.#queues.size === 0 && this.#reads.size === 0;
  }

  /** Waits for the turn. */
  async take(owner: object, statement: Statement, waitMsMax: Milliseconds): Promise<void> {
    const read = hashRequest("execute", [statement]).join();
    const reads = this.#reads.get(owner) ?? [];
    if (!reads.includes(read) && !this.#wouldDeadlock(read, owner)) {
      this.#reads.set(owner, [...reads, read]);
      const { promise, resolve } = Promise.withResolvers<void>();
      const queue = this.#queues.get(read) ?? [];
      this.#queues.set(read, queue);
      if (queue.push({ owner, resolve }) > 1) {
        await promise.finally(this.#clock.after(waitMsMax, () => this.#dequeue(read, owner)));
      }
    }
  }

  release(owner: object): void {
    for (const read of this.#reads.get(owner) ?? []) this.#dequeue(read, owner);
    this.#reads.delete(owner);
  }

  #wouldDeadlock(first: string, owner: object): boolean {
    const seen = new Set<object>();
    for (let read: string | undefined = first; read !== undefined;) {
      const holder: object | undefined = this.#queues.get(read)?.[0]?.owner;
      if (holder === undefined || seen.has(holder)) return false;
      if (holder === owner) return true;
      seen.add(holder);
      read = this.#reads.get(holder)?.at(-1);
    }
    return false;
  }

  #dequeue(read: string, owner: object): void {
    const queue = this.#queues.get(read) ?? [];
    const at = queue.findIndex((waiter) => waiter.owner === owner);
    if (at >= 0) queue.splice(at, 1)[0]!.resolve();
    if (queue.length === 0) this.#queues.delete(read);
    else queue[0]!.resolve();
  }
}
