import type { CancelSignal, Clock } from "../../../../core/base/ports.ts";
import { MysqlFailure } from "../failure.ts";

interface Lock {
  owner: number;
  /** Locks are reentrant. The owner must release a lock as many times as it acquired it. */
  count: number;
  /** Callbacks that are called when the lock is released, so that waiting connections try again to acquire it. */
  readonly waiting: Set<() => void>;
}

/** The maximum number of locks per connection, which bounds memory use. */
const LOCKS_MAX = 1_000;
const FOREVER_MS = 2 ** 31 - 1;

/**
 * Implements GET_LOCK and related functions, which applications use to coordinate work such as migrations. A
 * lock is released when its connection closes. Locks are local to one node, so they do not exclude clients of
 * other nodes.
 */
export class NamedLocks {
  readonly #clock: Clock;
  readonly #locks = new Map<string, Lock>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param seconds the timeout, or a negative number to wait indefinitely
   * @returns 1 if the lock was acquired, or 0 on timeout
   */
  async take(name: string, owner: number, seconds: number, signal: CancelSignal): Promise<number> {
    const endMs = this.#clock.nowMs() + (seconds < 0 ? Infinity : seconds * 1_000);
    for (;;) {
      const lock = this.#locks.get(name);
      if (lock === undefined) {
        if (this.#ownedBy(owner).length >= LOCKS_MAX) {
          throw new MysqlFailure(1206, "HY000", `A connection can hold at most ${LOCKS_MAX} named locks`);
        }
        this.#locks.set(name, { owner, count: 1, waiting: new Set() });
        return 1;
      }
      if (lock.owner === owner) {
        lock.count += 1;
        return 1;
      }
      const leftMs = endMs - this.#clock.nowMs();
      if (leftMs <= 0) return 0;
      await this.#free(lock, leftMs, signal);
      if (signal.aborted) throw new MysqlFailure(1317, "70100", "Query execution was interrupted");
    }
  }

  #free(lock: Lock, timeMs: number, signal: CancelSignal): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        stop();
        lock.waiting.delete(end);
        signal.removeEventListener("abort", end);
        resolve();
      };
      const stop = this.#clock.after(Math.min(timeMs, FOREVER_MS), end);
      lock.waiting.add(end);
      signal.addEventListener("abort", end);
    });
  }

  /** @returns 1 on success, 0 if another connection holds the lock, or null if the lock is not held */
  release(name: string, owner: number): number | null {
    const lock = this.#locks.get(name);
    if (lock === undefined) return null;
    if (lock.owner !== owner) return 0;
    lock.count -= 1;
    if (lock.count === 0) this.#end(name, lock);
    return 1;
  }

  /** @returns the number of locks released, counting repeated acquisitions */
  releaseAll(owner: number): number {
    const own = this.#ownedBy(owner);
    for (const [name, lock] of own) this.#end(name, lock);
    return own.reduce((sum, [, { count }]) => sum + count, 0);
  }

  /** Returns the id of the connection that holds the lock. */
  ownerOf(name: string): number | null {
    return this.#locks.get(name)?.owner ?? null;
  }

  #ownedBy(owner: number): readonly (readonly [name: string, lock: Lock])[] {
    return [...this.#locks].filter(([, lock]) => lock.owner === owner);
  }

  #end(name: string, lock: Lock): void {
    this.#locks.delete(name);
    for (const tryAgain of [...lock.waiting]) tryAgain();
  }
}
