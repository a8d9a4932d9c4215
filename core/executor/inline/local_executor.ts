import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock, Disk, EndOfTurn, EventSink, Random } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";
import type { Tally } from "../../sql/statistics/tally.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { WriteJob } from "../../sql/writer/writer_session.ts";
import {
  beginsTransaction,
  type MessageToExecutor,
  type TransactionMessage,
  type TransactionResults,
  type WriteMessage,
  type WriteResults,
} from "../messages.ts";
import type { StatementStatistics } from "../monitoring/statement_statistics.ts";
import { type InlineQuery, type SessionKind, sessionKindOf, type WriterWork } from "../pool/job.ts";
import { type Executor, ExecutorSlot, type Segments } from "../pool/slots.ts";
import type { ExecutorCore, ExecutorCoreOptions } from "../process/executor_core.ts";
import { SESSION_BYTES_DEFAULT } from "../process/open_sessions.ts";
import { isInlineCandidate } from "./inline_candidates.ts";
import { InlineRunner } from "./inline_runner.ts";
import { InlineTransactions } from "./inline_transactions.ts";
import { StatementGroups } from "./statement_groups.ts";
import { TurnBudget } from "./turn_budget.ts";
import { WriterPlaces } from "./writer_places.ts";

export type MakeCore = (options: Omit<ExecutorCoreOptions, "engineFor">) => ExecutorCore;

/** Options for running inline statements on the main thread. */
export interface InlineWorkOptions {
  /**
   * Loads SQLite and the executor code, when the first statement arrives. It resolves with undefined if the node's
   * engine cannot run inline statements.
   */
  readonly load: () => Promise<MakeCore | undefined>;
  /** The size of each session's SQLite page cache. */
  readonly cacheKib: number;
  /** See `ExecutorCoreOptions`. */
  readonly sessionBytesMax?: number | undefined;
  /** Returns the main thread's CPU time. */
  readonly threadCpuMs?: (() => Milliseconds) | undefined;
  /** Moves writer sessions to the main thread even if that does not pay off, so that short tests see many moves. */
  readonly isEager?: boolean | undefined;
  /** Makes a transaction's statement wait for a later turn if it returns true. No turn is long on a simulated clock. */
  readonly isTurnLong?: (() => boolean) | undefined;
  /** Returns the work after which the next run is aborted, so that tests can abort short statements. */
  readonly abortWorkMs?: (() => Milliseconds) | undefined;
}

export interface LocalExecutorOptions extends InlineWorkOptions {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly random: Random;
  readonly events: EventSink;
  readonly statistics?: StatementStatistics;
  /** See `PoolOptions`. */
  readonly executorCount: number;
  readonly segments: () => Segments;
  /** Receives the results of each batch or step, usually before `post` returns. */
  readonly onResults: (results: WriteResults | TransactionResults) => void;
  /** See `WriterClosed`. */
  readonly onWriterClosed: (jobId: number) => void;
  /** Called when writes that had to wait for the next turn, or for another session to open, may run. */
  readonly onNextTurn: () => void;
}

/** A query that succeeded on the main thread. */
export interface InlineRun {
  readonly database: Database;
  readonly fields: EncodedFields;
  readonly tallies: Tally[] | undefined;
}

/** Opening a session is asynchronous, so the turn is charged this much in advance, and the rest afterward. */
const OPEN_MS = 1;
/**
 * Batches with more statements than this go to an executor. They are large enough to justify the round trip,
 * and the main thread stays free for other work.
 */
const STATEMENTS_MAX = 8;
/** The part of the sessions' memory that is set aside for the journals of transactions. */
const JOURNAL_SHARE = 1 / 32;
/** With no more executors than this, the machine has no cores to which a saturated main thread could move work. */
const FEW_EXECUTORS = 3;

/**
 * Tries ordinary statements inline, on the main thread. A round trip to an executor would cost more than most of them.
 * A statement that cannot finish inline is sent to an executor.
 */
export class LocalExecutor implements Executor {
  readonly #options: LocalExecutorOptions;
  readonly slot: ExecutorSlot;
  readonly turn: TurnBudget;
  readonly groups: StatementGroups;
  readonly transactions: InlineTransactions;
  readonly writers: WriterPlaces;
  readonly #bytesMax: number;
  readonly #runner: InlineRunner;
  readonly #openingReaders = new Map<Database, Promise<void>>();
  #core: ExecutorCore | undefined;
  #isLoading = false;
  #isStopped = false;
  #isOpeningWriter = false;
  /** When the last session finished opening. */
  #openedMs: Milliseconds = -Infinity;
  /** Whether the latest batch or step wasted time. */
  #hasWriteWasted = false;
  /** The number of queries run inline since startup. */
  readCount = 0;

  constructor(options: LocalExecutorOptions) {
    this.#options = options;
    this.#bytesMax = options.sessionBytesMax ?? SESSION_BYTES_DEFAULT;
    this.#runner = new InlineRunner(options.clock, this.#bytesMax, options.abortWorkMs);
    this.transactions = new InlineTransactions(this.#bytesMax * JOURNAL_SHARE);
    const threadCpuMs = options.executorCount > FEW_EXECUTORS ? options.threadCpuMs : undefined;
    this.writers = new WriterPlaces({ ...options, threadCpuMs });
    this.slot = new ExecutorSlot("main thread", options.segments, () => this);
    this.turn = new TurnBudget(options.clock, options.endOfTurn, options.onNextTurn);
    this.groups = new StatementGroups(options.endOfTurn);
  }

  get sessionBytes(): number {
    return this.#core?.sessionBytes ?? 0;
  }

  /** Starts loading SQLite if necessary, and returns whether it is loaded. */
  #isReady(): boolean {
    if (!this.#isLoading) void this.#load();
    return this.#core !== undefined;
  }

  async #load(): Promise<void> {
    this.#isLoading = true;
    const { load, cacheKib, events, onResults, onWriterClosed, disk, random } = this.#options;
    try {
      const makeCore = await load();
      if (this.#isStopped) return;
      this.#core = makeCore?.({
        disk,
        random,
        sessionBytesMax: Math.floor(this.#bytesMax * (1 - JOURNAL_SHARE)),
        ...this.#runner.coreOptions(cacheKib),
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
    if (message.isNew) return void this.#openWriter(message);
    const { clock } = this.#options;
    const beganMs = clock.nowMs();
    this.#hasWriteWasted = false;
    void this.#core?.handle(message);
    this.turn.spend(clock.nowMs() - beganMs, this.#hasWriteWasted);
  }

  /**
   * Writers open one at a time. If their steps alternated on a full thread, each would swap the others out, or close
   * them before their first use. A writer with many updates takes several turns, so no other waits for it.
   */
  async #openWriter(message: WriteMessage | TransactionMessage): Promise<void> {
    const { clock, onNextTurn } = this.#options;
    const open = (): Promise<void> => this.#chargeOpening(clock.nowMs(), this.#core?.handle(message));
    if (message.updates.length > 1) return await open();
    this.#isOpeningWriter = true;
    try {
      await open();
    } finally {
      this.#isOpeningWriter = false;
      onNextTurn();
    }
  }

  /** Sessions that open in the same turn take turns, so each is charged only for the time since the last one opened. */
  async #chargeOpening(beganMs: Milliseconds, opening: MaybePromise<void>): Promise<void> {
    this.turn.spend(OPEN_MS, true);
    await opening;
    const nowMs = this.#options.clock.nowMs();
    this.turn.spend(Math.max(0, nowMs - Math.max(beganMs, this.#openedMs) - OPEN_MS), true);
    this.#openedMs = nowMs;
  }

  /** Inline statements finish too quickly to need stopping. */
  stopJob(): void {}

  lowerPriority(): void {}

  terminate(): void {
    this.#isStopped = true;
    this.#core?.close();
    this.#core = undefined;
  }

  /** Whether a query should be tried on this thread. */
  mayRead(database: Database, query: InlineQuery): boolean {
    return this.#runner.allows(database.id, query) && this.#isReady();
  }

  /** See `TurnBudget.shouldWait`. */
  shouldWait(database: Database): boolean {
    return this.turn.shouldWait(database) || this.#options.isTurnLong?.() === true;
  }

  /** Returns a promise if the database's reader is being opened. */
  opening(database: Database): Promise<void> | undefined {
    return this.#openingReaders.get(database);
  }

  /** Opens the reader for a transaction's query, even if that displaces another session. */
  openFor(database: Database, query: InlineQuery): void {
    const kind = sessionKindOf(query);
    if (!this.turn.isSpent && this.#core?.reader(database.id, kind) === undefined) this.#open(database, kind);
  }

  /** Runs a query at the given index. Returns undefined if an executor must run it instead. */
  read(database: Database, query: InlineQuery, viewIndex: LogIndex): EncodedFields | undefined {
    const run = this.readUncounted(database, query, viewIndex);
    return run && this.accept(run);
  }

  /** Like `read`, for a result that may be discarded. Metrics and statistics omit it until it is accepted. */
  readUncounted(database: Database, query: InlineQuery, viewIndex: LogIndex): InlineRun | undefined {
    if (this.turn.isSpent || !this.mayRead(database, query)) return undefined;
    const kind = sessionKindOf(query);
    const session = this.#core!.reader(database.id, kind);
    if (session === undefined) {
      if (this.#runner.mayOpen(this.#core!)) this.#open(database, kind);
      return undefined;
    }
    const { clock } = this.#options;
    const beganMs = clock.nowMs();
    const isCurrent = this.#tryToFollow(database);
    const fields = isCurrent ? this.#runner.query(session, database.id, query, viewIndex) : undefined;
    // Measure the session again, because the query may have enlarged it.
    this.#core!.reader(database.id, kind);
    const ms = clock.nowMs() - beganMs;
    this.turn.spend(ms, isCurrent && this.#runner.hasWasted);
    if (fields === undefined) return undefined;
    return { database, fields, tallies: query.isRerun ? undefined : this.#runner.talliesOfLast(ms) };
  }

  accept({ database, fields, tallies }: InlineRun): EncodedFields {
    this.readCount++;
    this.#options.statistics?.addLater(database, tallies);
    return fields;
  }

  #open(database: Database, kind: SessionKind): void {
    if (this.#openingReaders.has(database)) return;
    const opened = this.#openReader(database, kind).finally(() => this.#openingReaders.delete(database));
    this.#openingReaders.set(database, opened);
  }

  async #openReader(database: Database, kind: SessionKind): Promise<void> {
    const { clock } = this.#options;
    // Entries may be published, and the database may be dropped, while the session opens.
    const viewIndex = (): LogIndex | undefined =>
      this.slot.follows(database) && this.#follow(database) ? database.published : undefined;
    try {
      while (!this.#follow(database)) {
        await sleep(clock, 0);
        if (!this.slot.follows(database)) return;
      }
      const core = this.#core;
      await this.#chargeOpening(clock.nowMs(), core && this.#runner.open(core, database.id, viewIndex, kind));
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

  #tryToFollow(database: Database): boolean {
    try {
      return this.#follow(database);
    } catch (error) {
      this.#failed(database, error);
      return false;
    }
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

  /**
   * Whether a batch or step should be tried on this thread.
   * @param isHere whether the database's writer session is on this thread
   */
  mayWrite(database: Database, work: WriterWork, isHere: boolean): boolean {
    if (work.kind === "write") return isShortBatch(work.requests) && this.writers.allows(database);
    const { step } = work;
    const isAllowed = beginsTransaction(step)
      ? this.writers.allows(database)
      : step.kind !== "run" || this.writers.mayContinue(database);
    return isAllowed && this.transactions.admit(database, step, isHere);
  }

  /** Whether a writer session may be opened on the main thread. */
  mayOpenWriter(database: Database, work: WriterWork): boolean {
    if (!this.#isReady() || !this.writers.mayReturn(database, work.kind)) return false;
    if (this.#runner.isToBlame(database.id)) return false;
    // A job of a closed session may still be opening it, and must not find a newer session.
    return !this.slot.jobs.some((job) => job.kind === "writer" && job.database.id === database.id);
  }

  /** Records that a batch or step has just ended on this thread. */
  wrote(database: Database, isFinished: boolean): void {
    this.#hasWriteWasted = this.writers.ran(database, this.#runner.guard.takeWriteMs(), isFinished);
  }

  /** Returns this thread's slot, or undefined if writes must wait for the next turn. */
  get slotInTurn(): ExecutorSlot | undefined {
    return this.turn.isSpent ? undefined : this.slot;
  }

  /** Whether a writer must wait before it opens its session here. `onNextTurn` ends that wait. */
  get delaysOpening(): boolean {
    return this.turn.isSpent || this.#isOpeningWriter;
  }
}

function isShortBatch(requests: readonly WriteJob[]): boolean {
  let count = 0;
  for (const { statements, isDry } of requests) {
    count += statements.length;
    // A dry run recompiles statements, which is too slow to do inline.
    if (isDry === true || count > STATEMENTS_MAX || !statements.every(isInlineCandidate)) return false;
  }
  return true;
}
