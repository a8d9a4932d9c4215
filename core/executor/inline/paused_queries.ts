import { RecentMap } from "../../base/collections/recent_map.ts";
import type { DatabaseId, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { cacheKeyOf, type SqlWithOptions } from "../../sql_text/statement_options.ts";

/** The total length of the remembered SQL strings. */
const TEXT_LENGTH_MAX = 2_000_000;
/** Maximum number of pauses, which take about 200 bytes each. */
const PAUSES_MAX = 32_000;
/**
 * How long a query goes straight to executors after it could not finish inline. With the shortest pause, a query
 * whose cost depends on its parameters wastes about 1% of the time.
 */
export const PAUSE_MS = { min: 100, max: 60_000 };
/** An abort also costs the database its session. */
export const ABORT_PAUSE_MS_MIN = 10_000;

interface Pause {
  /** A failure quadruples this, and a success halves it. */
  lengthMs: Milliseconds;
  resumeMs: Milliseconds;
}

/** The queries that recently needed an executor, separately for each database. */
export class PausedQueries {
  /** Many databases run the same SQL, so each string is stored once and referred to by a number. */
  readonly #texts = new RecentMap<string, number>(TEXT_LENGTH_MAX);
  readonly #pauses = new RecentMap<string, Pause>(PAUSES_MAX);
  readonly #clock: Pick<Clock, "nowMs">;
  #lastNumber = 0;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
  }

  has(id: DatabaseId, query: SqlWithOptions): boolean {
    const pause = this.#pauseOf(id, query);
    return pause !== undefined && this.#clock.nowMs() < pause.resumeMs;
  }

  failed(id: DatabaseId, query: SqlWithOptions, lengthMsMin = PAUSE_MS.min): void {
    const text = cacheKeyOf(query);
    const number = this.#texts.get(text) ?? ++this.#lastNumber;
    this.#texts.set(text, number, Math.min(text.length, TEXT_LENGTH_MAX));
    const lengthMs = Math.min(
      Math.max(lengthMsMin, 4 * (this.#pauseOf(id, query)?.lengthMs ?? 0)),
      PAUSE_MS.max,
    );
    this.#pauses.set(`${id} ${number}`, { lengthMs, resumeMs: this.#clock.nowMs() + lengthMs });
  }

  finished(id: DatabaseId, query: SqlWithOptions): void {
    const pause = this.#pauseOf(id, query);
    if (pause !== undefined) pause.lengthMs /= 2;
  }

  #pauseOf(id: DatabaseId, query: SqlWithOptions): Pause | undefined {
    const number = this.#texts.size === 0 ? undefined : this.#texts.get(cacheKeyOf(query));
    return number === undefined ? undefined : this.#pauses.get(`${id} ${number}`);
  }
}
