import { isCall } from "../../sql_text/call_statement.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { textHash } from "../../sql/statistics/text_hash.ts";
import type { PagesJob } from "../messages.ts";

/**
 * Classifies a statement by its expected duration. `short` queries are batched into one message. `long`
 * queries are sent alone or in small groups, and are never allowed to occupy all executors. `unknown` queries
 * have not been measured yet.
 */
export type ReadLane = "short" | "unknown" | "long";

/** Maximum duration of a short query. A slower query would delay the other queries in the same message. */
const SHORT_MS_MAX = 1;
/**
 * Maximum duration of a short write. The limit is higher than for queries, because a slow write delays only
 * the next write in the queue.
 */
const INLINE_WRITE_MS_MAX = 20;
/** A statement known to take this long runs at low priority from the start. */
export const SLOW_MS_MIN = 100;
/** A longer statement is remembered by its hash, so these limits bound the cache at about 1 MB. */
const STATEMENTS_MAX = 1_000;
const TEXT_LENGTH_MAX = 1_000;
/** The hash covers this many characters at each end of a statement, which bounds the main thread's work. */
const HASHED_LENGTH_MAX = 8_192;
/**
 * How much a fast run lowers a statement's cost estimate, as a fraction. The estimate falls slowly because
 * the same statement may be slow again with other parameters.
 */
const DECAY = 0.05;

/** Page jobs have no SQL, so these strings serve as their keys in `QueryCosts`. */
export const WHOLE_PAGES: Readonly<Record<PagesJob["kind"], string>> = {
  read: "whole pages",
  versions: "page versions",
  pack: "packed pages",
  compare: "compared pages",
  code: "pages with code",
};
/**
 * Packing up to this many pages takes less than a millisecond, so such a job does not justify starting
 * another executor.
 */
export const FEW_PAGES = 16;

interface Cost {
  readonly estimateMs: Milliseconds;
  /** The time of the latest run. */
  readonly lastMs: Milliseconds;
}

/** Estimates the cost of a statement from earlier runs of the same SQL text. */
export class QueryCosts {
  readonly #costs = new RecentMap<string, Cost>(STATEMENTS_MAX);
  readonly #areExecutorsScarce: boolean;
  /** A statement is looked up several times in a row. */
  #lastHashed = { sql: "", key: "" };

  /**
   * @param areExecutorsScarce set under a memory budget, where long statements may have to wait for each other.
   * Only slow statements then count as long, and those between short and slow are scheduled as unknown.
   */
  constructor(areExecutorsScarce = false) {
    this.#areExecutorsScarce = areExecutorsScarce;
  }

  /** Returns undefined if the statement has not been measured. */
  estimateMs(sql: string): Milliseconds | undefined {
    return this.#costs.get(this.#keyOf(sql))?.estimateMs;
  }

  laneOf(sql: string, shortMsMax = SHORT_MS_MAX): ReadLane {
    const milliseconds = this.estimateMs(sql);
    if (milliseconds === undefined) return "unknown";
    if (milliseconds <= shortMsMax) return "short";
    return this.#areExecutorsScarce && milliseconds < SLOW_MS_MIN ? "unknown" : "long";
  }

  /**
   * Returns the lane of a batch: long if any statement is long, otherwise unknown if any is unknown. An
   * unknown CALL counts as short, because loading its module is a one-time cost, unless executors are scarce.
   */
  laneOfWrites(texts: readonly string[]): ReadLane {
    const lanes = new Set([...new Set(texts)].map((sql) => {
      const lane = this.laneOf(sql, INLINE_WRITE_MS_MAX);
      return lane === "unknown" && isCall(sql) && !this.#areExecutorsScarce ? "short" : lane;
    }));
    return lanes.has("long") ? "long" : lanes.has("unknown") ? "unknown" : "short";
  }

  /** Returns the expected total time of the statements, or Infinity if one has not been measured. */
  totalMs(texts: readonly string[]): Milliseconds {
    return texts.reduce((sum, sql) => sum + (this.estimateMs(sql) ?? Infinity), 0);
  }

  /**
   * Whether the statement should start at low priority. Only its latest run counts, because the estimate stays
   * high after one outlier, and each run would then demote another executor. If executors are scarce, the
   * estimate counts, because a slow statement must not take the last executor.
   */
  isSlow(sql: string): boolean {
    const { estimateMs = 0, lastMs = 0 } = this.#costs.get(this.#keyOf(sql)) ?? {};
    return (this.#areExecutorsScarce ? estimateMs : lastMs) >= SLOW_MS_MIN;
  }

  record(sql: string, milliseconds: Milliseconds): void {
    const before = this.estimateMs(sql) ?? 0;
    const estimateMs = Math.max(milliseconds, before + (milliseconds - before) * DECAY);
    this.#costs.set(this.#keyOf(sql), { estimateMs, lastMs: milliseconds });
  }

  /** Statements with the same hash share an estimate, which affects only where they run. */
  #keyOf(sql: string): string {
    if (sql.length <= TEXT_LENGTH_MAX) return sql;
    if (sql !== this.#lastHashed.sql) {
      const ends = [sql.slice(0, HASHED_LENGTH_MAX), sql.slice(HASHED_LENGTH_MAX).slice(-HASHED_LENGTH_MAX)];
      this.#lastHashed = { sql, key: [sql.length, ...ends.map(textHash)].join(" ") };
    }
    return this.#lastHashed.key;
  }
}
