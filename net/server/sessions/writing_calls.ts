import { callText, parseCall } from "../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { RecentMap } from "../../../core/base/collections/recent_map.ts";

/** The maximum number of cached procedures. Each takes a few dozen bytes. */
const KNOWN_MAX = 10_000;
/**
 * The number of calls that go directly to the writer before the procedure is tried as a query again. A new
 * version of the module may have made the procedure read-only.
 */
const CALLS_MAX = 1_000;

/**
 * Remembers which procedures may write. Only a module knows whether its procedures write, so a call is first
 * tried as a query, which any node can serve. If the query fails with `read_only`, the call goes to the
 * writer. Most later calls to that procedure then skip the query.
 */
export class WritingCalls {
  /** For each procedure, the number of remaining calls that go directly to the writer. */
  readonly #known = new RecentMap<string, number>(KNOWN_MAX);
  readonly #clock: Pick<Clock, "nowMs">;

  constructor(clock: Pick<Clock, "nowMs"> = { nowMs: () => 0 }) {
    this.#clock = clock;
  }

  /**
   * Runs a call as a query or as a write, whichever the procedure requires.
   *
   * @param query runs the call as a query
   * @param write runs the call as a write, and receives the part of the call's timeout that the query has used
   */
  run<Q, W>(
    database: string,
    sql: string,
    query: () => Q | Promise<Q>,
    write: (spentMs: Milliseconds) => Promise<W>,
  ): Promise<Q | W> {
    const { module = "", procedure = "" } = parseCall(sql) ?? {};
    const name = `${database} ${callText(module, procedure)}`;
    const left = this.#known.get(name);
    // If the count has reached 0, this call is tried as a query. Reset the count first, so that concurrent
    // calls still go directly to the writer during the attempt.
    if (left !== undefined) this.#known.set(name, left > 0 ? left - 1 : CALLS_MAX);
    if (left !== undefined && left > 0) return write(0);
    return this.#try(name, query, write);
  }

  async #try<Q, W>(
    name: string,
    query: () => Q | Promise<Q>,
    write: (spentMs: Milliseconds) => Promise<W>,
  ): Promise<Q | W> {
    const startMs = this.#clock.nowMs();
    try {
      const response = await query();
      this.#known.delete(name);
      return response;
    } catch (error) {
      if (!(error instanceof NodeError && error.code === "read_only")) throw error;
      this.#known.set(name, CALLS_MAX);
      return await write(this.#clock.nowMs() - startMs);
    }
  }
}
