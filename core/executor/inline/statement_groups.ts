import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import type { EndOfTurn } from "../../base/ports.ts";

/**
 * Collects the statements that arrive in one turn of the event loop, and runs those with the same SQL consecutively.
 * A request's code is far larger than the CPU's instruction cache, so this is faster than finishing each request
 * before the next. A transaction has one statement at a time, so the limits on open transactions bound the groups.
 */
export class StatementGroups {
  readonly #endOfTurn: EndOfTurn;
  #groups = new Map<string, (() => void)[]>();

  constructor(endOfTurn: EndOfTurn) {
    this.#endOfTurn = endOfTurn;
  }

  add<T>(sql: string, work: () => MaybePromise<T>): Promise<T> {
    if (this.#groups.size === 0) this.#endOfTurn(() => this.#runAll());
    return new Promise((resolve, reject) => {
      this.#groups.getOrInsert(sql, []).push(() => {
        try {
          resolve(work());
        } catch (error) {
          reject(error);
        }
      });
    });
  }

  #runAll(): void {
    const groups = this.#groups;
    this.#groups = new Map();
    for (const group of groups.values()) {
      for (const run of group) run();
    }
  }
}
