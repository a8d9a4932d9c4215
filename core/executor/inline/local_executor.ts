import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock, Disk, EndOfTurn, EventSink, Random } from "../../base/ports.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { Database } from "../../pages/database.ts";
import type { Tally } from "../../sql/statistics/tally.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { WriteJob } from "../../sql/writer/writer_session.ts";
import type { SqlWithOptions } from "../../sql_text/statement_options.ts";
import type { ExecutorCore, ExecutorCoreOptions } from "../process/executor_core.ts";
import { InlineRunner } from "./inline_runner.ts";
import { InlineTransactions } from "./inline_transactions.ts";
import { type InlineQuery, type SessionKind, sessionKindOf } from "../pool/job.ts";
import type { InlineSql, MessageToExecutor, TransactionResults, WriteResults } from "../messages.ts";
import { SESSION_BYTES_DEFAULT } from "../process/open_sessions.ts";
import { type Executor, ExecutorSlot, type Segments } from "../pool/slots.ts";
import { StatementGroups } from "./statement_groups.ts";
import { TurnBudget } from "./turn_budget.ts";
import type { StatementStatistics } from "../monitoring/statement_statistics.ts";

/** Options for running inline statements on the main thread. */
export interface InlineWorkOptions {
  /** Loads SQLite and the executor code. It is not called until the first inline statement is found. */
  readonly load: () => Promise<(options: Omit<ExecutorCoreOptions, "engineFor">) => ExecutorCore>;
  /** The size of each session's SQLite page cache. */
  readonly cacheKib: number;
  /** See `ExecutorCoreOptions`. */
  readonly sessionBytesMax?: number | undefined;
  /** Moves writer sessions to the main thread even if that does not pay off, so that short tests see many moves. */
  readonly isEager?: boolean | undefined;
  /** Makes a transaction's statement wait for a later turn if it returns true. No turn is long on a simulated clock. */
  readonly isTurnLong?: (() => boolean) | undefined;
}

export interface LocalExecutorOptions extends InlineWorkOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly random: Random;
  readonly events: EventSink;
  readonly statistics?: StatementStatistics;
  readonly segments: () => Segments;
  /** Receives the results of each batch or step, usually before `post` returns. */
  readonly onResults: (results: WriteResults | TransactionResults) => void;
  /** See `WriterClosed`. */
  readonly onWriterClosed: (jobId: number) => void;
  /** Called when writes that had to wait for the next turn may run. */
  readonly onNextTurn: () => void;
}

/** A query that succeeded on the main thread. */
export interface InlineRun {
  readonly database: Database;
  readonly fields: EncodedFields;
  readonly tallies: Tally[] | undefined;
}

/**
 * When the sessions have filled their memory, a new one displaces an old one at most this often. The databases
 * that do not fit then use executors, instead of reopening their sessions on this thread for every request.
 */
export const DISPLACE_EVERY_MS = 100;
/** The time charged to the turn for opening a session, which happens asynchronously and cannot be measured. */
const OPEN_MS = 1;
/** Up to this size, a database's page cache is cheap to refill, so its reader may move from an executor. */
const ADOPTED_BYTES_MAX = 1024 * 1024;
/**
 * Minimum time before a writer session that moved to an executor may return to the main thread. Every move
 * discards the session's page cache. Transactions gain more from returning, and have their own backoff (`InlineTransactions`).
 */
const AWAY_MS = { write: 10_000, transaction: 1_000 } as const;
/**
 * Batches with more statements than this go to an executor. They are large enough to justify the round trip,
 * and the main thread stays free for other work.
 */
const STATEMENTS_MAX = 8;
/** The part of the sessions' memory that is set aside for the journals of transactions. */
const JOURNAL_SHARE = 1 / 32;

/**
 * Runs short statements inline, on the main thread. A round trip to an executor would take ten times as long
 * as such a statement. A statement runs inline only after an executor has reported it as short. A statement
 * that cannot finish inline is sent to an executor.
 */
export class LocalExecutor implements Executor {
  readonly #options: LocalExecutorOptions;
  readonly slot: ExecutorSlot;
  readonly turn: TurnBudget;
  readonly groups: StatementGroups;
  readonly transactions: InlineTransactions;
  readonly #bytesMax: number;
  readonly #runner: InlineRunner;
  readonly #openingReaders = new Set<Database>();
  #core: ExecutorCore | undefined;
  #isLoading = false;
  #isStopped = false;
  #nextOpenMs: Milliseconds = -Infinity;
  /** For each database, the time at which its writer session last left the main thread. */
  readonly #away = new WeakMap<Database, Milliseconds>();
  /** The number of queries run inline since startup. */
  readCount = 0;

  constructor(options: LocalExecutorOptions) {
    this.#options = options;
    this.#runner = new InlineRunner(options.clock);
    this.#bytesMax = options.sessionBytesMax ?? SESSION_BYTES_DEFAULT;
    const journalBytes = this.#bytesMax * JOURNAL_SHARE;
    this.transactions = new InlineTransactions(this.#runner.statements, journalBytes, options.isEager);
    this.slot = new ExecutorSlot("main thread", options.segments, () => this);
    this.turn = new TurnBudget(options.clock, options.endOfTurn, options.onNextTurn);
    this.groups = new StatementGroups(options.endOfTurn);
  }

  get sessionBytes(): number {
    return this.#core?.sessionBytes ?? 0;
  }

  /** Records statements that executors have reported as safe to run inline. */
  addInlineSql(texts: readonly InlineSql[] = []): void {
    for (const text of texts) {
      this.#runner.statements.add(text);
      if (!this.#isLoading) void this.#load();
    }
  }

  async #load(): Promise<void> {
    this.#isLoading = true;
    const { load, cacheKib, events, clock, onResults, onWriterClosed, disk, random } = this.#options;
    try {
      const makeCore = await load();
      if (this.#isStopped) return;
      this.#core = makeCore({
        disk,
        random,
        sessionBytesMax: Math.floor(this.#bytesMax * (1 - JOURNAL_SHARE)),
        ...this.#runner.coreOptions(clock, cacheKib),
        // Corrupt pages are not reported here. The executor that retries the statement reads the same page
        // and reports it.
        post: (message) => {
          if (message.kind === "write_results" || message.kind === "transaction_results") onResults(message);
          else if (message.kind === "writer_closed") onWriterClosed(message.jobId);
        },
      });
    } catch (error) {
      events.event("short_statements_off", { error: String(error) });
    }
  }

  post(message: MessageToExecutor): void {
    if (message.kind !== "write" && message.kind !== "transaction") return void this.#core?.handle(message);
    const { clock } = this.#options;
    const beganMs = clock.nowMs();
    void this.#core?.handle(message);
    this.turn.spend(clock.nowMs() - beganMs);
  }

  /** Inline statements finish too quickly to need stopping. */
  stopJob(): void {}

  lowerPriority(): void {}

  terminate(): void {
    this.#isStopped = true;
    this.#core?.close();
    this.#core = undefined;
  }

  /** Returns the approval to run a statement inline, if there is one. */
  inlineSql(database: Database, { sql, options }: SqlWithOptions): InlineSql | undefined {
    const schemaCookie = this.#runner.statements.schemaCookie(database.id, { sql, options });
    if (schemaCookie === undefined) return undefined;
    return { databaseId: database.id, sql, options, schemaCookie };
  }

  /** See `TurnBudget.shouldWait`. */
  shouldWait(database: Database): boolean {
    return this.turn.shouldWait(database) || this.#options.isTurnLong?.() === true;
  }

  /** Runs a query at the given index. Returns undefined if an executor must run it instead. */
  read(database: Database, query: InlineQuery, viewIndex: LogIndex): EncodedFields | undefined {
    const run = this.readUncounted(database, query, viewIndex);
    return run && this.accept(run);
  }

  /** Like `read`, for a result that may be discarded. Metrics and statistics omit it until it is accepted. */
  readUncounted(database: Database, query: InlineQuery, viewIndex: LogIndex): InlineRun | undefined {
    const schemaCookie = this.#runner.statements.schemaCookie(database.id, query);
    if (schemaCookie === undefined || this.turn.isSpent) return undefined;
    const { clock } = this.#options;
    const beganMs = clock.nowMs();
    const fields = this.#read(database, query, viewIndex, schemaCookie);
    const ms = clock.nowMs() - beganMs;
    this.turn.spend(ms);
    if (fields === undefined) return undefined;
    return { database, fields, tallies: query.isRerun ? undefined : this.#runner.talliesOfLast(ms) };
  }

  accept({ database, fields, tallies }: InlineRun): EncodedFields {
    this.readCount++;
    this.#options.statistics?.addLater(database, tallies);
    return fields;
  }

  #read(
    database: Database,
    query: InlineQuery,
    viewIndex: LogIndex,
    schemaCookie: number,
  ): EncodedFields | undefined {
    const kind = sessionKindOf(query);
    const session = this.#core?.reader(database.id, kind);
    if (session === undefined) {
      if (this.#mayOpen && !this.#openingReaders.has(database)) void this.#openReader(database, kind);
      return undefined;
    }
    try {
      if (!this.#follow(database)) return undefined;
    } catch (error) {
      this.#failed(database, error);
      return undefined;
    }
    const fields = this.#runner.query(session, database.id, query, viewIndex, schemaCookie);
    // Measure the session again, because the query may have enlarged it.
    this.#core?.reader(database.id, kind);
    return fields;
  }

  /**
   * Takes over the readers of small databases in which an executor has found an inline query. Otherwise, the
   * executor would keep a second session for each, which it may never need again.
   * @param from must still list the queries' jobs
   */
  adoptReaders(from: ExecutorSlot, found: readonly InlineSql[] = []): void {
    for (const job of found.length === 0 ? [] : from.jobs) {
      if (job.kind !== "query") continue;
      const { database } = job.view;
      const isFound = found.some(({ databaseId }) => databaseId === database.id);
      // The executor no longer follows a database that was dropped or replaced while the query ran.
      if (!isFound || !from.follows(database) || !this.#mayAdopt(database)) continue;
      void this.#openReader(database);
      from.forget(database);
    }
  }

  #mayAdopt(database: Database): boolean {
    const core = this.#core;
    const isSmall = database.pageCount * database.pageSize <= ADOPTED_BYTES_MAX;
    if (core === undefined || !isSmall || !core.hasSpace || this.turn.isSpent) return false;
    return core.reader(database.id) === undefined && !this.#openingReaders.has(database);
  }

  async #openReader(database: Database, kind?: SessionKind): Promise<void> {
    this.opens();
    this.#openingReaders.add(database);
    const { clock } = this.#options;
    try {
      while (!this.#follow(database)) {
        await sleep(clock, 0);
        if (!this.slot.follows(database)) return;
      }
      await this.#core?.openReader(database.id, kind);
    } catch (error) {
      this.#failed(database, error);
    } finally {
      this.#openingReaders.delete(database);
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
    const cursor = slot.follow(database, this.#bytesMax);
    if (!cursor.isCurrent || !slot.knowsSegments) {
      slot.post({ kind: "read", jobs: [], updates: [cursor.read()] });
    }
    return cursor.isCurrent;
  }

  /** Returns the schema version under which the batch may run inline, or undefined if it may not. */
  schemaOf(database: Database, requests: readonly WriteJob[]): number | undefined {
    let schemaCookie: number | undefined;
    let count = 0;
    for (const { statements, isDry } of requests) {
      // A dry run recompiles statements, which is too slow to do inline.
      if (isDry === true) return undefined;
      for (const statement of statements) {
        const cookie = this.#runner.statements.schemaCookie(database.id, statement);
        if (cookie === undefined || cookie !== (schemaCookie ??= cookie)) return undefined;
        if (++count > STATEMENTS_MAX) return undefined;
      }
    }
    return schemaCookie;
  }

  /** Whether a writer session may be opened on the main thread. */
  mayWrite(database: Database, work: keyof typeof AWAY_MS): boolean {
    const isAway = this.#options.clock.nowMs() < (this.#away.get(database) ?? -Infinity) + AWAY_MS[work];
    // A job of a closed session may still be opening it, and must not find a newer session.
    const isOpening = this.slot.jobs.some((job) => job.kind === "writer" && job.database.id === database.id);
    return !isAway && !isOpening && this.#mayOpen;
  }

  /** Returns this thread's slot, or undefined if writes must wait for the next turn. */
  get slotInTurn(): ExecutorSlot | undefined {
    return this.turn.isSpent ? undefined : this.slot;
  }

  get #mayOpen(): boolean {
    return this.#core !== undefined &&
      (this.#core.hasSpace || this.#options.clock.nowMs() >= this.#nextOpenMs);
  }

  /** Records that a session is being opened, for rate limiting. */
  opens(): void {
    this.#nextOpenMs = this.#options.clock.nowMs() + DISPLACE_EVERY_MS;
    this.turn.spend(OPEN_MS);
  }

  /**
   * Keeps a database's writer session off the main thread for a while.
   * @param failed a request that could not finish inline
   */
  sendAway(database: Database, failed?: WriteJob): void {
    for (const statement of failed?.statements ?? []) this.#runner.statements.delete(database.id, statement);
    this.transactions.left(database);
    if (!this.#options.isEager) this.#away.set(database, this.#options.clock.nowMs());
  }
}
