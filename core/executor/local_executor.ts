import type { ErrorCode } from "../base/errors.ts";
import type { GroupId, Milliseconds } from "../base/ids.ts";
import type { Clock, Disk, EventSink, Random } from "../base/ports.ts";
import { RecentMap } from "../base/recent_map.ts";
import type { Database } from "../pages/database.ts";
import type { EncodedFields } from "../sql/values.ts";
import type { ExecutorCore, ExecutorCoreOptions } from "./executor_core.ts";
import type { ShortQuery } from "./job.ts";
import type { MessageToExecutor, ShortText, WriteRequestData, WriteResults } from "./messages.ts";
import { isResponse, RunGuard, SHORT_SESSION_LIMITS } from "./run_guard.ts";
import { type Executor, ExecutorSlot, type Segments } from "./slots.ts";

/** How SQL runs on the main thread. */
export interface ShortWorkOptions {
  /** Loads SQLite and what uses it: not before there is a short text. */
  readonly load: () => Promise<(options: Omit<ExecutorCoreOptions, "engineFor">) => ExecutorCore>;
  /** SQLite's page cache of each session. */
  readonly cacheKib: number;
}

export interface LocalExecutorOptions extends ShortWorkOptions {
  readonly diskOf: (groupId: GroupId) => Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly events: EventSink;
  readonly segments: (groupId: GroupId) => Segments;
  /** Hears of each batch, mostly before `post` has returned. */
  readonly onResults: (results: WriteResults) => void;
}

/** Short texts remembered: about 1 MB at most. */
const TEXTS_MAX = 1_000;
/** Databases that are read, and databases that are written, on this thread: each costs an instance, and its page cache. */
const DATABASES_MAX = 4;
/** To open a session takes 3 ms: databases that take turns cost this thread little. */
const OPEN_EVERY_MS = 1_000;
/** A writer session that had to go, because something was not short, stays away: each move costs its page cache, too. */
const AWAY_MS = 10_000;
/** More at once are for another executor: the way there costs each of them little, and it leaves this thread to others. */
const STATEMENTS_MAX = 8;

/**
 * The main thread as an executor, for statements whose text another executor has found to be short: the way there and back would
 * take ten times as long as SQLite. What does not succeed here another executor runs, and its text is not short any more.
 */
export class LocalExecutor implements Executor {
  readonly #options: LocalExecutorOptions;
  readonly slot: ExecutorSlot;
  /** The schema with which each text is short. */
  readonly #texts = new RecentMap<string, number>(TEXTS_MAX);
  readonly #guard = new RunGuard();
  #core: ExecutorCore | undefined;
  #isLoading = false;
  #isStopped = false;
  #nextOpenMs: Milliseconds = -Infinity;
  /** Until when writer sessions stay away. */
  readonly #away = new WeakMap<Database, Milliseconds>();
  /** Queries since the start. */
  readCount = 0;

  constructor(options: LocalExecutorOptions) {
    this.#options = options;
    this.slot = new ExecutorSlot("main thread", options.segments, () => this);
  }

  /** Other executors have found them. */
  addTexts(texts: readonly ShortText[] = []): void {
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
        limits: { ...SHORT_SESSION_LIMITS, cacheKib },
        jobToStop: () => 0,
        shared: { guard: this.#guard, nextTurn: () => new Promise((next) => clock.after(0, next)) },
        // The executor that runs the statement next meets a damaged page, too, and reports it.
        post: (message) => void (message.kind === "write_results" && onResults(message)),
      });
    } catch (error) {
      events.event("short_statements_off", { error: String(error) });
    }
  }

  post(message: MessageToExecutor): void {
    void this.#core?.handle(message);
  }

  /** Whatever it runs is short. */
  stopJob(): void {}

  giveWay(): void {}

  terminate(): void {
    this.#isStopped = true;
    this.#core?.close();
    this.#core = undefined;
  }

  /** The answer at what is published; undefined: it is another executor's. */
  read(database: Database, query: ShortQuery): EncodedFields | undefined {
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
    const { sql, parameters, format, rowShape } = query;
    // The guard ends it long before any time limit; the session still has to ask.
    const deadlineMs = Number.MAX_VALUE;
    const viewIndex = database.published;
    try {
      const job = { sql, parameters, deadlineMs, format, rowShape, viewIndex, schemaCookie };
      const { fields } = session.query(job);
      this.readCount++;
      return fields;
    } catch (error) {
      // Another executor finds out what is wrong, and says so.
      if (!isResponse(error as { code: ErrorCode })) this.#texts.delete(key);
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

  /** What is known of the database here may lack something. */
  #failed(database: Database, error: unknown): void {
    this.slot.forget(database);
    const facts = { databaseId: database.id, error: String(error) };
    this.#options.events.event("short_session_failed", facts);
  }

  /** Learns what has changed, as much as this thread has time for. @returns whether that was all */
  #follow(database: Database): boolean {
    const { slot } = this;
    const cursor = slot.follow(database, DATABASES_MAX);
    if (!cursor.isCurrent || !slot.knowsSegments(database.groupId)) {
      slot.post({ kind: "read", groupId: database.groupId, jobs: [], updates: [cursor.read()] });
    }
    return cursor.isCurrent;
  }

  /** The schema for which a batch is short; undefined: it is not. */
  schemaOf(database: Database, requests: readonly WriteRequestData[]): number | undefined {
    let schemaCookie: number | undefined;
    let count = 0;
    for (const { statements, idempotencyKey, isDry, bundle } of requests) {
      // With a key, the table of keys is written, and tidied. A dry run compiles anew. To open a bundle takes its time.
      if (idempotencyKey !== undefined || isDry === true || bundle !== undefined) return undefined;
      for (const { sql } of statements) {
        const cookie = this.#texts.get(keyOf(database.groupId, database.id, sql));
        if (cookie === undefined || cookie !== (schemaCookie ??= cookie)) return undefined;
        if (++count > STATEMENTS_MAX) return undefined;
      }
    }
    return schemaCookie;
  }

  /** Whether a writer session may be opened here. */
  mayWrite(database: Database): boolean {
    const isAway = this.#options.clock.nowMs() < (this.#away.get(database) ?? 0);
    return this.#core !== undefined && !isAway && !this.slot.isBusy && this.#mayOpen;
  }

  /** The writer session that gives its place to another one. */
  get surplusWriter(): Database | undefined {
    const [oldest] = this.slot.writers;
    return this.slot.writers.size >= DATABASES_MAX ? oldest : undefined;
  }

  get #mayOpen(): boolean {
    return this.#core !== undefined && this.#options.clock.nowMs() >= this.#nextOpenMs;
  }

  /** A session is opened. */
  opens(): void {
    this.#nextOpenMs = this.#options.clock.nowMs() + OPEN_EVERY_MS;
  }

  /** Keeps the writer session of a database away for a while. @param failed a request that was not short after all */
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
