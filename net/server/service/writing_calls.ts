import { callText, parseCall } from "../../../core/base/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";

/** The maximum number of cached procedures. Each takes a few dozen bytes. */
const KNOWN_MAX = 10_000;
/**
 * After this many calls have gone directly to the writer, the next call is tried as a query again, in case
 * the module has changed.
 */
const CALLS_MAX = 1_000;

/**
 * A cache of the procedures that may write. Only the module knows whether a procedure writes, so each call is
 * first tried as a query, which any node can serve. If the query fails with `read_only`, the call goes to the
 * writer. The cache lets most writing calls skip the query.
 */
export class WritingCalls {
  /** For each procedure, the number of remaining calls that go directly to the writer. */
  readonly #known = new Map<string, number>();

  /**
   * Runs a call as a query or as a write, whichever the procedure requires.
   *
   * @param query runs the call as a query
   * @param write runs the call as a write
   */
  run<Q, W>(
    database: string,
    sql: string,
    query: () => Q | Promise<Q>,
    write: () => Promise<W>,
  ): Promise<Q | W> {
    const { module = "", procedure = "" } = parseCall(sql) ?? {};
    const name = `${database} ${callText(module, procedure)}`;
    const left = this.#known.get(name);
    // Reset the count before trying the call as a query, so that concurrent calls keep going directly to the
    // writer instead of waiting for this attempt.
    if (left !== undefined) this.#known.set(name, left > 0 ? left - 1 : CALLS_MAX);
    if (left !== undefined && left > 0) return write();
    return this.#try(name, query, write);
  }

  async #try<Q, W>(name: string, query: () => Q | Promise<Q>, write: () => Promise<W>): Promise<Q | W> {
    try {
      const response = await query();
      this.#known.delete(name);
      return response;
    } catch (error) {
      if (!(error instanceof NodeError && error.code === "read_only")) throw error;
      if (this.#known.size >= KNOWN_MAX) this.#known.clear();
      this.#known.set(name, CALLS_MAX);
      return await write();
    }
  }
}
