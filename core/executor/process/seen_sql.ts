import type { Milliseconds } from "../../base/ids.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { cacheKeyOf, type SqlWithOptions } from "../../sql_text/statement_options.ts";
import { SLOW_MS_MIN } from "../scheduling/costs.ts";
import { CHECKS_MAX } from "../inline/run_guard.ts";

/** These limits on the number and length of remembered SQL strings bound the memory at about 1 MB. */
const TEXTS_MAX = 1_000;
const TEXT_LENGTH_MAX = 1_000;
/** The most CPU time that is reported for a statement that did little work. */
const LITTLE_WORK_MS = 0.5;
/** The most CPU time that is attributed to a new session's empty statement and page caches. */
const COLD_MS_MAX = 5;

/**
 * The statements that an executor has run in any database, by `cacheKeyOf`. A session inspects a statement only on its
 * second run, which may never come when requests are spread over more databases than stay open.
 */
export class SeenSql {
  readonly #states = new RecentMap<string, "ran_once" | "inline" | "not_inline">(TEXTS_MAX);

  /**
   * Whether a session should inspect the statement after its first run.
   * @param isFull whether sessions displace each other, so that most would inspect it for a single run
   */
  isWorthInspecting(key: string, isFull = false): boolean {
    const state = this.#states.get(key);
    return state === "ran_once" || (state === "inline" && !isFull);
  }

  /** Records a successful run, and whether its session approved the statement for inline execution. */
  record(key: string, isApproved: boolean): void {
    if (key.length > TEXT_LENGTH_MAX) return;
    const state = this.#states.get(key);
    if (isApproved) this.#states.set(key, "inline");
    else if (state === undefined) this.#states.set(key, "ran_once");
    else if (state === "ran_once") this.#states.set(key, "not_inline");
  }

  /**
   * Returns the CPU time to report for successful statements. If they run inline elsewhere and polled for
   * cancellation only a few times, they did little work. Any further time went into filling a new session's
   * caches, or into V8's background threads. Reporting it would queue this SQL behind longer statements in
   * every database. A slow run is always reported in full, because in this database the same SQL may reach a
   * view or trigger that spends seconds in one function call.
   */
  costMs(
    statements: readonly SqlWithOptions[],
    checkCount: number,
    usedMs: Milliseconds,
    isNewSession = false,
  ): Milliseconds {
    const littleMs = statements.length * LITTLE_WORK_MS;
    if (usedMs <= littleMs || usedMs >= SLOW_MS_MIN || checkCount > CHECKS_MAX) return usedMs;
    if (isNewSession && usedMs <= COLD_MS_MAX) return littleMs;
    return statements.length > 0 &&
        statements.every((each) => this.#states.get(cacheKeyOf(each)) === "inline")
      ? littleMs
      : usedMs;
  }
}
