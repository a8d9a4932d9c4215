import { callText, parseCall } from "../../../core/base/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";

/** A few dozen bytes each. */
const KNOWN_MAX = 10_000;
/** So often a call goes to the writer at once, until it is asked again whether it has to: the module may have changed. */
const CALLS_MAX = 1_000;

/**
 * Procedures that may write. Only their module knows which do, so a call is tried as a query first, which any member answers, and goes
 * to the writer when that is refused. This spares most calls the first way.
 */
export class WritingCalls {
  /** How many calls may still go to the writer at once. */
  readonly #known = new Map<string, number>();

  /**
   * Runs a call where it belongs.
   *
   * @param query runs it as a query
   * @param write runs it as a write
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
    // One call asks again, and those beside it do not wait for the answer.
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
