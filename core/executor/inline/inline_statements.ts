import type { DatabaseId, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { cacheKeyOf, type SqlWithOptions } from "../../sql_text/statement_options.ts";
import type { InlineSql } from "../messages.ts";

/** Maximum number of distinct SQL strings, which take about 2 MB at most. */
const TEXTS_MAX = 2_000;
/** Maximum number of combinations of a database and a SQL string, which take about 200 bytes each. */
const ENTRIES_MAX = 32_000;
/** How long a stopped query goes straight to executors. One stop may be due to cold code or a busy machine. */
const PAUSE_MS = { min: 10, max: 60_000 };

interface Approval {
  readonly schemaCookie: number;
  /** A stop quadruples this, and each call to `finished` shortens it by a tenth. */
  pauseMs: Milliseconds;
  resumeMs: Milliseconds;
}

interface KnownText {
  readonly number: number;
  /** The approval's key for the latest database. A new string would have to be hashed for each lookup. */
  latest?: { readonly id: DatabaseId; readonly key: string };
}

/**
 * The statements that executors have approved for inline execution. An approval holds for one schema version of
 * one database, because two databases with the same version number can have different schemas.
 */
export class InlineStatements {
  /** Many databases run the same SQL, so each string is stored once and referred to by a number. */
  readonly #texts = new RecentMap<string, KnownText>(TEXTS_MAX);
  readonly #approvals = new RecentMap<string, Approval>(ENTRIES_MAX);
  readonly #clock: Clock;
  #lastNumber = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(statement: InlineSql): void {
    const { databaseId, schemaCookie } = statement;
    const text = cacheKeyOf(statement);
    if (this.#texts.get(text) === undefined) this.#texts.set(text, { number: ++this.#lastNumber });
    const key = this.#keyOf(databaseId, statement);
    if (this.#approvals.get(key)?.schemaCookie === schemaCookie) return;
    this.#approvals.set(key, { schemaCookie, pauseMs: 0, resumeMs: 0 });
  }

  /** Returns the schema version under which the statement may run inline, if there is one. */
  schemaCookie(id: DatabaseId, statement: SqlWithOptions): number | undefined {
    const approval = this.#approvals.get(this.#keyOf(id, statement));
    const isPaused = approval !== undefined && approval.pauseMs > 0 &&
      this.#clock.nowMs() < approval.resumeMs;
    return isPaused ? undefined : approval?.schemaCookie;
  }

  finished(id: DatabaseId, statement: SqlWithOptions): void {
    const approval = this.#approvals.get(this.#keyOf(id, statement));
    if (approval !== undefined) approval.pauseMs = Math.floor(approval.pauseMs * 0.9);
  }

  /** Suspends the approval of a query that the guard stopped. */
  stopped(id: DatabaseId, statement: SqlWithOptions): void {
    const approval = this.#approvals.get(this.#keyOf(id, statement));
    if (approval === undefined) return;
    approval.pauseMs = Math.min(Math.max(PAUSE_MS.min, approval.pauseMs * 4), PAUSE_MS.max);
    approval.resumeMs = this.#clock.nowMs() + approval.pauseMs;
  }

  delete(id: DatabaseId, statement: SqlWithOptions): void {
    this.#approvals.delete(this.#keyOf(id, statement));
  }

  #keyOf(id: DatabaseId, statement: SqlWithOptions): string {
    const text = this.#texts.get(cacheKeyOf(statement));
    if (text === undefined) return "";
    if (text.latest?.id !== id) text.latest = { id, key: `${id} ${text.number}` };
    return text.latest.key;
  }
}
