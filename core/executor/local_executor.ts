import type { ErrorCode } from "../base/errors.ts";
import type { GroupId, LogIndex, Milliseconds } from "../base/ids.ts";
import type { Clock, Disk, EventSink, Random } from "../base/ports.ts";
import { RecentMap } from "../base/recent_map.ts";
import type { Database } from "../pages/database.ts";
import type { EncodedFields } from "../sql/values.ts";
import type { ExecutorCore, ExecutorCoreOptions } from "./executor_core.ts";
import type { InlineQuery } from "./job.ts";
import type { InlineSql, MessageToExecutor, WriteRequestData, WriteResults } from "./messages.ts";
import { INLINE_SESSION_LIMITS, isRequestError, RunGuard } from "./run_guard.ts";
import { type Executor, ExecutorSlot, type Segments } from "./slots.ts";

/** Options for running inline statements on the main thread. */
export interface InlineWorkOptions {
  /** Loads SQLite and the executor code. It is not called until the first inline statement is found. */
  readonly load: () => Promise<(options: Omit<ExecutorCoreOptions, "engineFor">) => ExecutorCore>;
  /** The size of each session's SQLite page cache. */
  readonly cacheKib: number;
}

export interface LocalExecutorOptions extends InlineWorkOptions {
  readonly diskOf: (groupId: GroupId) => Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  readonly segments: (groupId: GroupId) => Segments;
  /** Receives the results of each batch, usually before `post` returns. */
  readonly onResults: (results: WriteResults) => void;
}

/** Maximum number of remembered inline statements, which take about 1 MB at most. */
const KNOWN_STATEMENTS_MAX = 1_000;
/**
 * Maximum number of reader sessions on this thread. The same limit applies separately to writer sessions.
 * Each session needs a SQLite instance and a page cache.
 */
const DATABASES_MAX = 4;
/**
 * After opening a session, this thread waits at least this long before it opens another. Opening a session
 * takes 3 ms, and many databases may compete for the few sessions on this thread.
 */
const OPEN_EVERY_MS = 1_000;
/**
 * Minimum time before a writer session that moved to an executor may return to the main thread. Every move
 * discards the session's page cache.
 */
const AWAY_MS = 10_000;
/**
 * Batches with more statements than this go to an executor. They are large enough to justify the round trip,
 * and the main thread stays free for other work.
 */
const STATEMENTS_MAX = 8;

/**
 * Runs short statements inline, on the main thread. A round trip to an executor would take ten times as long
 * as such a statement. A statement runs inline only after an executor has reported it as short. A statement
 * that cannot finish inline is sent to an executor and is not run inline again.
 */
export class LocalExecutor implements Executor {
  readonly #options: LocalExecutorOptions;
  readonly slot: ExecutorSlot;
  /** Maps each inline statement to the schema version under which it may run inline. */
  readonly #texts = new RecentMap<string, number>(KNOWN_STATEMENTS_MAX);
  readonly #guard = new RunGuard();
  #core: ExecutorCore | undefined;
  #isLoading = false;
  #isStopped = false;
  #nextOpenMs: Milliseconds = -Infinity;
  /** For each database, the earliest time at which its writer session may return to the main thread. */
  readonly #away = new WeakMap<Database, Milliseconds>();
  /** The number of queries run inline since startup. */
  readCount = 0;

  constructor(options: LocalExecutorOptions) {
    this.#options = options;
    this.slot = new ExecutorSlot("main thread", options.segments, () => this);
  }

  /** Records statements that executors have reported as safe to run inline. */
  addInlineSql(texts: readonly InlineSql[] = []): void {
    for (const { groupId, databaseId, sql, schemaCookie } of texts) {
      this.#texts.set(keyOf(groupId, databaseId, sql), schemaCookie);
      if (!this.#isLoading) void this.#load();
    }
  }

  async #load(): Promise<void> {
    this.#isLoading = true;
    const { load, cacheKib, events, clock, onResults, ...others } = this.#options;
    try {
      const makeCore = await load();
      if (this.#isStopped) return;
      this.#core = makeCore({
        ...others,
        clock,
        limits: { ...INLINE_SESSION_LIMITS, cacheKib },
        jobToStop: () => 0,
        shared: { guard: this.#guard, nextTurn: () => new Promise((next) => clock.after(0, next)) },
        // Corrupt pages are not reported here. The executor that retries the statement reads the same page
        // and reports it.
        post: (message) => void (message.kind === "write_results" && onResults(message)),
      });
    } catch (error) {
      events.event("short_statements_off", { error: String(error) });
    }
  }

  post(message: MessageToExecutor): void {
    void this.#core?.handle(message);
  }

  /** Inline statements finish too quickly to need stopping. */
  stopJob(): void {}

  lowerPriority(): void {}

  terminate(): void {
    this.#isStopped = true;
    this.#core?.close();
    this.#core = undefined;
  }

  /** Runs a query at the given index. Returns undefined if an executor must run it instead. */
  read(database: Database, query: InlineQuery, viewIndex: LogIndex): EncodedFields | undefined {
    const key = keyOf(database.groupId, database.id, query.sql);
    const schemaCookie = this.#texts.get(key);
    if (schemaCookie === undefined) return undefined;
    const session = this.#core?.reader(database);
    if (session === undefined) {
      if (this.#mayOpen) void this.#openReader(database);
      return undefined;
    }
    try {
      if (!this.#follow(database)) return undefined;
    } catch (error) {
      this.#failed(database, error);
      return undefined;
    }
    this.#guard.begin(1);
    const { sql, parameters, format, rowShape, wallMs } = query;
    // Use a deadline that is never reached. Without any deadline, the session would not poll the guard that
    // stops long statements.
    const deadlineMs = Number.MAX_VALUE;
    try {
      const job = { sql, parameters, deadlineMs, format, rowShape, viewIndex, schemaCookie, wallMs };
      const { fields } = session.query(job);
      this.readCount++;
      return fields;
    } catch (error) {
      // The error is not reported here. An executor will rerun the query and report it.
      if (!isRequestError(error as { code: ErrorCode })) this.#texts.delete(key);
      return undefined;
    }
  }

  async #openReader(database: Database): Promise<void> {
    this.opens();
    const { clock } = this.#options;
    try {
      while (!this.#follow(database)) await new Promise<void>((next) => clock.after(0, next));
      await this.#core?.openReader(database);
    } catch (error) {
      this.#failed(database, error);
    }
  }

  /** Discards this thread's state for the database, which may be incomplete after an error. */
  #failed(database: Database, error: unknown): void {
    this.slot.forget(database);
    const facts = { databaseId: database.id, error: String(error) };
    this.#options.events.event("short_session_failed", facts);
  }

  /**
   * Applies a bounded number of the database's changes.
   * @returns whether this thread is now up to date
   */
  #follow(database: Database): boolean {
    const { slot } = this;
    const cursor = slot.follow(database, DATABASES_MAX);
    if (!cursor.isCurrent || !slot.knowsSegments(database.groupId)) {
      slot.post({ kind: "read", groupId: database.groupId, jobs: [], updates: [cursor.read()] });
    }
    return cursor.isCurrent;
  }

  /** Returns the schema version under which the batch may run inline, or undefined if it may not. */
  schemaOf(database: Database, requests: readonly WriteRequestData[]): number | undefined {
    let schemaCookie: number | undefined;
    let count = 0;
    for (const { statements, idempotencyKey, isDry, bundle } of requests) {
      // These requests are too slow to run inline. An idempotency key requires writing and pruning the key
      // table, a dry run recompiles statements, and a bundle must be decoded.
      if (idempotencyKey !== undefined || isDry === true || bundle !== undefined) return undefined;
      for (const { sql } of statements) {
        const cookie = this.#texts.get(keyOf(database.groupId, database.id, sql));
        if (cookie === undefined || cookie !== (schemaCookie ??= cookie)) return undefined;
        if (++count > STATEMENTS_MAX) return undefined;
      }
    }
    return schemaCookie;
  }

  /** Whether a writer session may be opened on the main thread. */
  mayWrite(database: Database): boolean {
    const isAway = this.#options.clock.nowMs() < (this.#away.get(database) ?? 0);
    return this.#core !== undefined && !isAway && !this.slot.isBusy && this.#mayOpen;
  }

  /** The writer session that must be evicted before another one opens, if any. */
  get surplusWriter(): Database | undefined {
    const [oldest] = this.slot.writers;
    return this.slot.writers.size >= DATABASES_MAX ? oldest : undefined;
  }

  get #mayOpen(): boolean {
    return this.#core !== undefined && this.#options.clock.nowMs() >= this.#nextOpenMs;
  }

  /** Records that a session is being opened, for rate limiting. */
  opens(): void {
    this.#nextOpenMs = this.#options.clock.nowMs() + OPEN_EVERY_MS;
  }

  /**
   * Keeps a database's writer session off the main thread for a while.
   * @param failed a request that could not finish inline
   */
  sendAway(database: Database, failed?: WriteRequestData): void {
    for (const { sql } of failed?.statements ?? []) {
      this.#texts.delete(keyOf(database.groupId, database.id, sql));
    }
    this.#away.set(database, this.#options.clock.nowMs() + AWAY_MS);
  }
}

function keyOf(groupId: GroupId, databaseId: number, sql: string): string {
  return `${groupId} ${databaseId} ${sql}`;
}
