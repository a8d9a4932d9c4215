import { type ErrorCode, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { MemoryShares } from "../../base/resources/memory_budget.ts";
import type { Clock } from "../../base/ports.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import type { Database } from "../../pages/database.ts";
import { type ErrorSummary, summarizeError } from "../../sql/statistics/error_summary.ts";
import { intervalAt, RollingTally } from "../../sql/statistics/rolling_tally.ts";
import {
  addTally,
  addTotals,
  isAlike,
  isInProcedure,
  keyOf,
  newTally,
  type Tally,
} from "../../sql/statistics/tally.ts";
import type { ProcedureFailures } from "./procedure_failures.ts";

/** A slow or failed run. */
export interface RecentRun {
  readonly key: string;
  readonly wallMs: Milliseconds;
  readonly ms: Milliseconds;
  readonly error: ErrorSummary | undefined;
}

interface StatementStatisticsDeps {
  readonly clock: Pick<Clock, "wallMs">;
  readonly failures?: ProcedureFailures;
  readonly slowMs?: Milliseconds;
  readonly memory?: Pick<MemoryShares, "totalBytes"> | undefined;
}

/** The memory for all databases. Under `--memory`, it is a small part of the main process's heap. */
const NODE_BYTES = { max: 32 * 1024 * 1024, shareOfBudget: 1 / 128 };
/** A database may keep about 400 statements. The node tracks only as many databases as can have several each. */
const DATABASE_BYTES = { max: 1024 * 1024, min: 16 * 1024 };
/** An estimate for a rolling tally with its histograms and error, or for an empty table. */
const ENTRY_BYTES = 2048;
/** The length of each recent list. The limit on repetitions keeps a frequent error from hiding a rare one. */
const RECENT = { max: 30, alikeMax: 5 };
/** Eviction frees a quarter of the space at a time, which spreads the cost of sorting. */
const KEPT_SHARE = 0.75;
/** For eviction, an error weighs as much as this execution time. */
const ERROR_MS = 1;
/** The threshold if the slow statement log is off. */
const SLOW_MS_DEFAULT = 1_000;
/** These errors occur before or after a statement runs, so no executor's tally includes them. */
const REQUEST_ERRORS: ReadonlySet<ErrorCode> = new Set([
  "commit_unknown",
  "database_mounted",
  "disk_full",
  "queue_full",
  "rate_limited",
  "timeout",
  "transaction_conflict",
]);
/** Limits the main thread's work for a failed request, because an overloaded node rejects many. */
const READ_LENGTH_MAX = 2_000;
/** Inline queries are added in batches, because each request pushes the tables and this code out of the CPU's caches. */
const PENDING_MAX = 64;
const LOST: ErrorSummary = {
  code: "engine_failed",
  message: "The executor crashed or hung",
  isUnexpected: true,
};

/**
 * The lightest entries are evicted. As in the Space-Saving algorithm, a new entry starts with the weight of the
 * last evicted one, so that a new workload eventually displaces an old one.
 */
interface Weighted {
  readonly tally: RollingTally;
  readonly initialWeight: number;
}

/** One database's statistics on this node. */
export class StatementTable implements Weighted {
  /** The database's totals, which include evicted statements. */
  readonly tally = new RollingTally("");
  readonly statements = new Map<string, Weighted>();
  /** Both lists are sorted newest first. */
  readonly slow: RecentRun[] = [];
  readonly failed: RecentRun[] = [];
  bytes = ENTRY_BYTES;
  #evictedWeight = 0;

  constructor(readonly initialWeight: number) {}

  add(tally: Tally, interval: number): void {
    if (!isInProcedure(tally)) addTotals(this.tally.current(interval), tally);
    let entry = this.statements.get(tally.key);
    if (entry === undefined) {
      entry = { tally: new RollingTally(tally.key), initialWeight: this.#evictedWeight };
      this.statements.set(tally.key, entry);
      this.bytes += bytesOf(tally);
    }
    addTally(entry.tally.current(interval), tally);
  }

  remember(list: RecentRun[], { key, maxMs: ms, error }: Tally, wallMs: Milliseconds): void {
    list.unshift({ key, wallMs, ms, error });
    this.bytes += bytesOf({ key });
    const surplus = list.filter((run) => isAlike(run, list[0]!))[RECENT.alikeMax] ?? list[RECENT.max];
    if (surplus === undefined) return;
    list.splice(list.indexOf(surplus), 1);
    this.bytes -= bytesOf(surplus);
  }

  shrink(bytesMax: number): void {
    if (this.bytes <= bytesMax) return;
    for (const list of [this.slow, this.failed]) {
      let free = bytesMax / 4;
      const count = list.filter((run) => (free -= bytesOf(run)) >= 0).length;
      for (const run of list.splice(count)) this.bytes -= bytesOf(run);
    }
    for (const [key, entry] of lightestFirst(this.statements)) {
      if (this.bytes <= bytesMax) return;
      this.statements.delete(key);
      this.bytes -= bytesOf(entry.tally);
      this.#evictedWeight = weightOf(entry);
    }
  }
}

/** Sums the statements that this node ran, in bounded memory. */
export class StatementStatistics {
  /** A database that reuses a name is a different object, so it never receives its predecessor's tallies. */
  readonly #tables = new Map<Database, StatementTable>();
  /** The inline queries that are not in `#tables` yet. */
  readonly #pending: { readonly database: Database; readonly tallies: readonly Tally[] }[] = [];
  readonly #clock: Pick<Clock, "wallMs">;
  readonly #failures: ProcedureFailures | undefined;
  readonly #slowMs: Milliseconds;
  readonly #bytesMax: number;
  #interval: number;
  #bytes = 0;
  #evictedWeight = 0;

  constructor({ clock, failures, slowMs, memory }: StatementStatisticsDeps) {
    this.#clock = clock;
    this.#interval = intervalAt(clock.wallMs());
    this.#failures = failures;
    this.#slowMs = slowMs || SLOW_MS_DEFAULT;
    this.#bytesMax = Math.min(NODE_BYTES.max, (memory?.totalBytes ?? Infinity) * NODE_BYTES.shareOfBudget);
  }

  get tables(): ReadonlyMap<Database, StatementTable> {
    this.#addPending();
    return this.#tables;
  }

  get interval(): number {
    return this.#interval;
  }

  /** Updates the current interval. It is called periodically, so that adding a run does not read the clock. */
  advance(): void {
    this.#addPending();
    this.#interval = intervalAt(this.#clock.wallMs());
  }

  /** Like `add`, for a successful inline query. */
  addLater(database: Database, tallies: readonly Tally[] | undefined): void {
    if (tallies && this.#pending.push({ database, tallies }) >= PENDING_MAX) this.#addPending();
  }

  add(database: Database, tallies: readonly Tally[] | undefined): void {
    if (!tallies?.length || database.name === SETTINGS_DATABASE) return;
    const table = this.#tables.get(database) ?? this.#newTable(database);
    this.#bytes -= table.bytes;
    for (const tally of tallies) {
      table.add(tally, this.#interval);
      if (tally.errors > 0) this.#failures?.report(database.name, tally);
      if (tally.errors > 0) table.remember(table.failed, tally, this.#clock.wallMs());
      if (tally.maxMs >= this.#slowMs) table.remember(table.slow, tally, this.#clock.wallMs());
    }
    if (table.bytes > DATABASE_BYTES.max) table.shrink(DATABASE_BYTES.max * KEPT_SHARE);
    this.#bytes += table.bytes;
    if (this.#bytes > this.#bytesMax) this.#shrinkLargest();
  }

  /** Counts a statement whose executor was lost, and so could not report it. */
  addLost(database: Database, sql: string, ms: Milliseconds, code: ErrorCode): void {
    this.add(database, [
      newTally(this.#keyOf(database, sql), 1, ms, REQUEST_ERRORS.has(code) ? undefined : LOST),
    ]);
  }

  /** Counts a request's error if it occurred outside SQLite. It adds no run, because the executor reports those. */
  addFailure(database: Database | undefined, sql: string, error: unknown): void {
    if (database === undefined || !(error instanceof NodeError) || !REQUEST_ERRORS.has(error.code)) return;
    this.add(database, [newTally(this.#keyOf(database, sql), 0, 0, summarizeError(error))]);
  }

  /** A statement's quotes can be trusted only if it has compiled before. */
  #keyOf(database: Database, sql: string): string {
    const exact = keyOf(sql, "exact", READ_LENGTH_MAX);
    return this.#tables.get(database)?.statements.has(exact) ? exact : keyOf(sql, "broken", READ_LENGTH_MAX);
  }

  delete(database: Database): void {
    this.#bytes -= this.#tables.get(database)?.bytes ?? 0;
    this.#tables.delete(database);
  }

  #addPending(): void {
    for (const { database, tallies } of this.#pending.splice(0)) this.add(database, tallies);
  }

  #newTable(database: Database): StatementTable {
    if (this.#tables.size >= this.#bytesMax / DATABASE_BYTES.min) this.#evictTables();
    const table = new StatementTable(this.#evictedWeight);
    this.#tables.set(database, table);
    this.#bytes += table.bytes;
    return table;
  }

  /** Evicts the lightest databases, except for those with the latest failures. */
  #evictTables(): void {
    const count = this.#tables.size * (1 - KEPT_SHARE);
    const failing = [...this.#tables.values()].filter(({ failed }) => failed.length > 0);
    const spared = new Set(failing.sort((a, b) => b.failed[0]!.wallMs - a.failed[0]!.wallMs).slice(0, count));
    const candidates = lightestFirst(this.#tables).filter(([, table]) => !spared.has(table));
    for (const [database, table] of candidates.slice(0, count)) {
      this.#evictedWeight = Math.max(this.#evictedWeight, weightOf(table));
      this.delete(database);
    }
  }

  /** Lowers a limit that is the same for all databases, so that a flood in one does not empty the others. */
  #shrinkLargest(): void {
    for (let limit = DATABASE_BYTES.max; this.#bytes > this.#bytesMax * KEPT_SHARE; limit *= KEPT_SHARE) {
      this.#bytes = 0;
      for (const table of this.#tables.values()) {
        table.shrink(limit);
        this.#bytes += table.bytes;
      }
    }
  }
}

function bytesOf({ key }: Pick<Tally, "key">): number {
  return ENTRY_BYTES + 2 * key.length;
}

function weightOf({ initialWeight, tally }: Weighted): number {
  return initialWeight + tally.figure("totalMs") + tally.figure("errors") * ERROR_MS;
}

function lightestFirst<K, V extends Weighted>(entries: ReadonlyMap<K, V>): [K, V][] {
  return [...entries].sort((a, b) => weightOf(a[1]) - weightOf(b[1]));
}
