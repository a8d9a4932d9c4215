import type { LtxHeader } from "../../archive/ltx/header.ts";
import { fromErrorRecord, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import type { CancelSignal } from "../../base/ports.ts";
import type { BranchOrder, CheckpointOrder } from "../../pages/checkpoint_plan.ts";
import type { CheckedFile } from "../../sql/check_file.ts";
import type { Database, View } from "../../pages/database.ts";
import type { MessageFromExecutor, TransactionResults, UnpackMessage, WriteResults } from "../messages.ts";
import { CallCounts, LongestRun } from "../../sql/procedures/call_counts.ts";
import { CodeDelivery } from "./code_delivery.ts";
import { QueryCosts } from "../scheduling/costs.ts";
import type { FilePool } from "./file_pool.ts";
import { Isolation } from "../scheduling/isolation.ts";
import {
  type FileJob,
  type FileSize,
  type InlineQuery,
  type PoolQuery,
  type Running,
  type TransactionWork,
  workOf,
  type WriteWork,
} from "./job.ts";
import type { PoolOptions } from "./pool_options.ts";
import { CHECK_MS, TICK_GAP_MS_MAX } from "./pool_timing.ts";
import { ReaderPool } from "./reader_pool.ts";
import type { ActiveStatement } from "../monitoring/active_statement.ts";
import { LocalExecutor } from "../inline/local_executor.ts";
import type { EncodedFields } from "../../sql/values.ts";
import { extraSessionShare, openBytesPerProcess, sessionShare } from "../executor_memory.ts";
import { SESSION_BYTES_DEFAULT } from "../process/open_sessions.ts";
import { ExecutorShares } from "../scheduling/executor_shares.ts";
import type { ExecutorSlot, ExecutorSlots } from "./slots.ts";
import { WriterPool } from "./writer_pool.ts";
import { onSpilled } from "../scheduling/spilled_bytes.ts";
import { ExecutorSupervisor } from "./executor_supervisor.ts";
import { ViewPages } from "./view_pages.ts";

/**
 * The main thread's interface to the executors that run queries, writes and file jobs. It dispatches jobs
 * and their results, and runs inline statements on the main thread.
 */
export class SqlPool {
  readonly supervisor: ExecutorSupervisor;
  readonly pages: ViewPages;
  readonly #options: PoolOptions;
  readonly #executors: ExecutorSlots;
  readonly #shares: ExecutorShares;
  /** A spooled query can outlast the timeout of its database's other queries, so it has a separate share. */
  readonly #spoolShares: ExecutorShares;
  readonly #isolation: Isolation | undefined;
  readonly #readers: ReaderPool;
  readonly #writers: WriterPool;
  readonly code: CodeDelivery;
  /** The procedure counters of all executors combined. */
  readonly calls = new CallCounts();
  readonly #longestRun = new LongestRun();
  readonly #files: FilePool;
  readonly #local: LocalExecutor | undefined;
  #cancelCheck: (() => void) | undefined;
  #nextJobId = 1;
  #tickedMs: Milliseconds = -Infinity;
  /** The main thread and the serving processes, which read databases but get no jobs. */
  readonly otherReaders = new Set<ExecutorSlot>();

  constructor(options: PoolOptions) {
    this.#options = options;
    const { executorCount, memory } = options;
    this.supervisor = new ExecutorSupervisor(options, {
      onMessage: (slot, message) => this.#onMessage(slot, message),
      onEnded: (slot) => this.#writers.onExecutorLost(slot),
      onLost: (slot, reason, cause) => {
        this.#readers.onExecutorLost(slot, reason, cause);
        this.#writers.onExecutorLost(slot, cause);
        this.#dispatch();
      },
      onStartsResumed: () => this.#dispatch(),
    });
    this.#executors = this.supervisor.executors;
    this.#files = this.supervisor.files;
    this.pages = new ViewPages((view, query) => this.read(view, query), options.clock);
    // One executor is reserved for writes.
    this.#shares = new ExecutorShares(executorCount - 1);
    this.#spoolShares = new ExecutorShares(executorCount - 1);
    if (options.inlineWork !== undefined) {
      const local: LocalExecutor = new LocalExecutor({
        ...options,
        ...options.inlineWork,
        onResults: (results) => this.#writers.onResults(local.slot, results),
        onWriterClosed: (jobId) => this.#writers.onClosed(local.slot, jobId),
        onNextTurn: () => this.#dispatch(),
      });
      this.#local = local;
      this.otherReaders.add(local.slot);
    }
    const sessionBytesMax = memory === undefined ? SESSION_BYTES_DEFAULT : openBytesPerProcess(memory);
    const isolation = this.#isolation = memory && new Isolation(this.#executors, options.clock);
    const newJobId = (): number => this.#newJobId();
    const deps = { ...options, isolation, sessionBytesMax, newJobId, local: this.#local };
    // Readers and writers keep separate cost estimates, because the same SQL may take very different times as
    // a query and as a write.
    this.#readers = new ReaderPool(deps, this.#executors, new QueryCosts(memory !== undefined));
    this.#writers = new WriterPool(deps, this.#executors, new QueryCosts(memory !== undefined));
    this.code = new CodeDelivery(this.#executors, options.findCode);
  }

  /** See `LongestRun`. */
  get longestJobRunMs(): number {
    return this.#longestRun.at(this.#options.clock.nowMs());
  }

  /** The number of queries run inline. */
  get inlineReadCount(): number {
    return this.#local?.readCount ?? 0;
  }

  get inlineWriteCount(): number {
    return this.#writers.inlineCount;
  }

  get waitingReadCount(): number {
    return this.#readers.waitingCount;
  }

  /** Returns the database's waiting and running queries. */
  activeReads(database: string): ActiveStatement[] {
    return this.#readers.active(database);
  }

  /** Whether a batch or transaction on the database is waiting for an executor. */
  isWriterWaiting(database: Database): boolean {
    return this.#writers.isWaiting(database);
  }

  writerSpilledBytes(database: Database): number | undefined {
    return this.#writers.spilledBytes(database);
  }

  /**
   * Runs a query inline. Returns undefined if the caller must use `read` instead.
   * @param viewIndex the published index, or the index of an open view that has not expired
   */
  readInline(
    database: Database,
    query: InlineQuery,
    viewIndex = database.published,
  ): EncodedFields | undefined {
    return this.#localFor(database, query)?.read(database, query, viewIndex);
  }

  /**
   * Like `readInline`, for a statement of a transaction. If this turn has no time left, the statement waits for a later
   * one, because an executor would save this thread little and would need several times as long.
   * @param view must stay open until the statement has ended
   */
  readInTurn(view: View, query: InlineQuery, signal?: CancelSignal): MaybePromise<EncodedFields | undefined> {
    const isConcurrent = query.rehearsal !== undefined || query.isMeasured === true;
    return isConcurrent && this.#local !== undefined
      ? this.#local.groups.add(query.sql, () => this.#readOrWait(view, query, signal))
      : this.#readOrWait(view, query, signal);
  }

  #readOrWait(
    view: View,
    query: InlineQuery,
    signal?: CancelSignal,
  ): MaybePromise<EncodedFields | undefined> {
    const run = (): EncodedFields | undefined =>
      signal?.aborted === true || view.isExpired
        ? undefined
        : this.readInline(view.database, query, view.index);
    const local = this.#local;
    if (local === undefined) return undefined;
    const { database } = view;
    const inTurn = (
      work: () => MaybePromise<EncodedFields | undefined>,
    ): MaybePromise<EncodedFields | undefined> =>
      local.shouldWait(database) && this.mayReadInline(database, query)
        ? local.turn.later(database, work)
        : work();
    const afterOpening = (): MaybePromise<EncodedFields | undefined> => {
      if (signal?.aborted === true || view.isExpired || !this.mayReadInline(database, query)) {
        return undefined;
      }
      local.openFor(database, query);
      return local.opening(database)?.then(() => inTurn(run));
    };
    return inTurn(() => run() ?? afterOpening());
  }

  /**
   * Repeats `readInline` if it failed only because the database's reader is being opened, or because another database
   * has delayed this turn. An executor would have to open a session too, and may first have to start.
   * @param read runs the query inline, and returns undefined if that fails
   * @returns undefined if an executor must run the query
   */
  readAfterDelay<T>(
    database: Database,
    query: InlineQuery,
    read: () => T | undefined,
  ): Promise<T | undefined> | undefined {
    const local = this.#local;
    if (local === undefined || !this.mayReadInline(database, query)) return undefined;
    const { turn } = local;
    const waits = (): boolean => turn.isDelayed && turn.shouldWait(database);
    const afterOpening = (): Promise<T | undefined> | undefined =>
      local.opening(database)?.then(() => waits() ? turn.later(database, read) : read());
    return waits() ? turn.later(database, () => read() ?? afterOpening()) : afterOpening();
  }

  /** Like `readInline`, for a result that may be discarded. The returned function counts the query and returns its result. */
  readAhead(database: Database, query: InlineQuery): (() => EncodedFields) | undefined {
    const local = this.#localFor(database, query);
    const run = local?.readUncounted(database, query, database.published);
    return run && (() => local!.accept(run));
  }

  /** Whether a query would be tried inline. */
  mayReadInline(database: Database, query: InlineQuery): boolean {
    return this.#localFor(database, query)?.mayRead(database, query) === true;
  }

  #localFor(database: Database, query: InlineQuery): LocalExecutor | undefined {
    const { quarantine } = this.#options;
    const isOnProbation = !quarantine.isEmpty && quarantine.has(workOf(database, query));
    return this.supervisor.isStopping || isOnProbation ? undefined : this.#local;
  }

  /** Runs a query against an open view. The caller closes the view afterwards. */
  async read(view: View, query: PoolQuery): Promise<EncodedFields> {
    this.#requireRunning();
    const { database } = view;
    const { quarantine, clock } = this.#options;
    const work = workOf(database, query);
    const isOnProbation = quarantine.admit(work, query.timeoutMs ?? query.deadlineMs - clock.nowMs());
    this.#scheduleCheck();
    // Page jobs read pages for backups and for other nodes, so the quota does not apply to them.
    const percent = query.kind === "pages" ? undefined : this.#options.executorPercent?.(database);
    try {
      const run = (): Promise<EncodedFields> => {
        this.#requireRunning();
        return this.#readers.read(view, query, isOnProbation);
      };
      const shares = query.onPart === undefined ? this.#shares : this.#spoolShares;
      const inTurn = () => percent === undefined ? run() : shares.run(database, percent, query, run);
      const fields = await this.code.with(inTurn);
      if (isOnProbation) quarantine.exonerate(work);
      return fields;
    } finally {
      // If a view expired while the query was running, the query's result or error is invalid.
      view.requireRetained();
      query.otherViews?.forEach((other) => other.requireRetained());
    }
  }

  #requireRunning(): void {
    if (this.supervisor.isStopping) throw stopping();
  }

  /** Runs a batch of writes. A database has at most one batch or transaction step in progress. */
  write(database: Database, work: WriteWork): Running<WriteResults> {
    const running = this.#writers.send<WriteResults>(database, work);
    if (running.results instanceof Promise) this.#scheduleCheck();
    return running;
  }

  /**
   * Schedules a database's writer session as if a transaction had begun in it, without sending a message. The
   * transaction's first statement must then carry `begin`.
   * @param onLost see `TransactionWork`
   * @returns false unless the session is on the main thread or in an idle executor. A `begin` step must follow.
   */
  pinWriter(database: Database, onLost: () => void): boolean {
    return this.#writers.pin(database, onLost);
  }

  /** Undoes `pinWriter` for a transaction that ended without a statement. */
  unpinWriter(database: Database): void {
    this.#writers.unpin(database);
    this.#dispatch();
  }

  /** Runs one step of an interactive transaction. */
  transaction(database: Database, work: TransactionWork): Running<TransactionResults> {
    const running = this.#writers.send<TransactionResults>(database, work);
    if (running.results instanceof Promise) this.#scheduleCheck();
    return running;
  }

  /** Closes a database's writer session after the node loses leadership or the database is dropped. */
  closeWriter(database: Database): void {
    this.#writers.close(database);
  }

  /** Closes all sessions of a dropped database. */
  closeDatabase(database: Database): void {
    this.reopen(database);
    this.closeWriter(database);
  }

  /** Makes readers reopen a database whose file changed while they had it open. */
  reopen(database: Database): void {
    for (const slot of [...this.#executors.all, ...this.otherReaders]) slot.forget(database);
  }

  /** Closes deleted log segments, which keep their disk space while any process has them open. */
  closeDeletedSegments(): void {
    for (const slot of [...this.#executors.all, ...this.#files.all, ...this.otherReaders]) {
      slot.updateSegments();
    }
  }

  /** Discards all reader state for a group whose databases were replaced. */
  forgetDatabases(): void {
    for (const slot of [...this.#executors.all, ...this.otherReaders]) slot.forgetAll();
  }

  /** Copies page versions into a `.db` file. */
  checkpoint(order: CheckpointOrder): Promise<FileSize> {
    if (this.supervisor.isStopped) return Promise.reject(stopping());
    this.#readers.holders.beforeCheckpoint(order);
    return this.#files.run({ kind: "checkpoint", ...order, jobId: this.#newJobId() });
  }

  /** Creates a branch's initial files. */
  copyBranch(order: BranchOrder): Promise<FileSize> {
    if (this.supervisor.isStopping) return Promise.reject(stopping());
    return this.#files.run({ kind: "branch", ...order, jobId: this.#newJobId() });
  }

  /** Aborts the running branch copy, which then fails. */
  giveUpBranch(): void {
    const slot = this.#files.slotOf("branch");
    if (slot?.isBusy === true) this.supervisor.retire(slot);
  }

  /** @param onPages receives the pages of rebuilt indexes, which belong in the file; it must not throw */
  checkFile(
    file: string,
    runMsMax: number,
    onPages?: FileJob["onPages"],
  ): Promise<CheckedFile> {
    if (this.supervisor.isStopping) return Promise.reject(stopping());
    return this.#files.run({ kind: "check_file", file, runMsMax, jobId: this.#newJobId() }, onPages);
  }

  /**
   * Applies an archive file to the `.db` file `into`. Both are in the data directory.
   * @throws NodeError `disk_full`, or `archive_failed` if the archive file is corrupt or does not apply to
   * the state in `into`. After an error, `into` is invalid.
   */
  unpack({ ltx, into }: Pick<UnpackMessage, "ltx" | "into">): Promise<LtxHeader> {
    if (this.supervisor.isStopping) return Promise.reject(stopping());
    return this.#files.run({ kind: "unpack", ltx, into, jobId: this.#newJobId() });
  }

  /** Handles executors and waiting queries that exceeded their time limits. It is called on every tick. */
  tick(): void {
    const now = this.#options.clock.nowMs();
    this.#excuseStall(now);
    this.#local?.writers.tick(now);
    this.#executors.hasSeveralDatabases = this.#options.hasSeveralDatabases?.() ?? false;
    this.#readers.rejectLate(now);
    this.#readers.holders.expire(now);
    this.#shares.rejectLate(now);
    this.#spoolShares.rejectLate(now);
    this.#writers.recallBlocked(now);
    this.#writers.closeStaged();
    this.supervisor.endHungAndIdle(now);
    this.#divideSessionMemory();
    const surplus = this.#isolation?.resize();
    if (surplus !== undefined) this.supervisor.retire(surplus);
    const preempted = this.#isolation?.preempt(() => [...this.#readers.claims, ...this.#writers.claims]);
    if (preempted?.mustKill) {
      this.supervisor.lose(preempted.slot, "was needed for another database", "preempted");
    } else if (preempted) { for (const pool of [this.#readers, this.#writers]) pool.preempt(preempted.slot); }
    this.#dispatch();
  }

  /** While this thread is stopped or stalled, it cannot send work or receive results. That is no executor's fault. */
  #excuseStall(now: Milliseconds): void {
    const stallMs = now - this.#tickedMs - TICK_GAP_MS_MAX;
    this.#tickedMs = now;
    if (stallMs <= 0) return;
    const postpone = (sinceMs: Milliseconds): Milliseconds => Math.min(sinceMs + stallMs, now);
    this.supervisor.postponeKills(postpone);
    this.#isolation?.postponeKill(postpone);
  }

  /** Under a memory budget, each process has a fixed share instead. */
  #divideSessionMemory(): void {
    const { memory, inlineWork, executorCount } = this.#options;
    if (memory !== undefined || inlineWork === undefined) return;
    const { all, hasSeveralDatabases } = this.#executors;
    const cacheBytes = inlineWork.cacheKib * 1024;
    const bytes = sessionShare(all.length, cacheBytes, this.#local?.sessionBytes);
    // Many tenants' transactions start many executors, and each would fill its share with the same databases.
    const extra = all.filter(({ isSlow }) => !isSlow && hasSeveralDatabases).slice(executorCount);
    for (const slot of all) slot.limitSessions(extra.includes(slot) ? extraSessionShare(cacheBytes) : bytes);
  }

  #dispatch(): void {
    if (this.supervisor.isStopped) return;
    if (this.#options.memory !== undefined) this.supervisor.replaceOversized();
    this.#writers.dispatch();
    this.#readers.dispatch();
  }

  /** Schedules periodic checks while any executor is busy, because a slow job may be blocking others. */
  #scheduleCheck(): void {
    if (this.supervisor.isStopped) return;
    this.#cancelCheck ??= this.#options.clock.after(CHECK_MS, () => {
      this.#cancelCheck = undefined;
      this.#executors.look();
      this.tick();
      if (this.#executors.all.some(({ isBusy }) => isBusy)) this.#scheduleCheck();
    });
  }

  /** Aborts the work that could delay shutdown for a long time: queries and file jobs. Checkpoints continue. */
  stopQueries(): void {
    this.supervisor.isStopping = true;
    const busy = [...this.#readers.failAll(stopping()), ...this.#files.giveUp(stopping())];
    for (const slot of busy) this.supervisor.lose(slot, "was busy when the node stopped", "killed");
  }

  stop(): void {
    this.#cancelCheck?.();
    this.supervisor.stop();
    this.#local?.terminate();
    this.#readers.stop();
    this.#readers.failAll(stopping());
    this.#files.failAll(stopping());
  }

  /**
   * Returns a positive 31-bit job id. The id must fit in the 32-bit field of the file that signals an
   * executor to stop a job.
   */
  #newJobId(): number {
    this.#nextJobId = this.#nextJobId % 0x7fff_ffff + 1;
    return this.#nextJobId;
  }

  #onMessage(slot: ExecutorSlot, message: MessageFromExecutor): void {
    if (this.supervisor.isStopped || slot.isLost) return;
    if (message.calls !== undefined) this.calls.addAll(message.calls);
    if (message.calls?.jobRunMs) this.#longestRun.note(message.calls.jobRunMs, this.#options.clock.nowMs());
    if (message.evicted !== undefined) this.#writers.onEvicted(slot, message.evicted);
    if (message.kind === "read_results" || message.kind === "write_results") this.#executors.onResults(slot);
    switch (message.kind) {
      case "ready":
        this.supervisor.onReady(slot);
        return this.#dispatch();
      case "read_results":
        this.#readers.onResults(slot, message);
        return this.#dispatch();
      case "result_part":
        return this.#readers.onPart(slot, message);
      case "reads_returned":
        this.#readers.onReturned(slot, message.jobIds);
        return this.#dispatch();
      case "write_results":
      case "transaction_results":
        this.#writers.onResults(slot, message);
        // Queries and writes alternate. After a write batch, waiting queries have priority. After queries,
        // waiting writes have priority.
        this.#readers.dispatch();
        return this.#dispatch();
      case "writer_closed":
        this.#writers.onClosed(slot, message.jobId);
        return this.#dispatch();
      case "job_done": {
        const job = slot.finishJob(message.jobId);
        if (job?.kind !== "file") return;
        const { outcome } = message;
        if (outcome.ok) job.resolve(outcome.value);
        else job.reject(fromErrorRecord(outcome.error));
        return;
      }
      case "file_pages": {
        const job = slot.job(message.jobId);
        return job?.kind === "file" ? job.onPages?.(message.pages) : undefined;
      }
      case "copy_used":
        return this.#readers.holders.onUsed(slot, message.jobId, this.#options.clock.nowMs());
      case "loading":
        slot.isLoading = message.isLoading;
        if (!slot.isLoading) slot.checkCount = 0;
        return;
      case "cpu_used":
        if (!this.#readers.endTrial(slot)) this.#executors.onCpuUsed(slot, message.cpuMs);
        return this.#dispatch();
      case "spilled":
        return onSpilled(slot, message, {
          slots: this.#executors.all,
          sizeQuota: this.#options.sizeQuota,
          closeWriter: (database) => this.closeWriter(database),
        });
      case "oversized":
        slot.isOversized = true;
        return this.#dispatch();
      case "page_damaged":
        this.#options.onCorruptPage?.(message);
        return;
      case "fatal":
        this.#options.onFatal(message.message);
    }
  }
}

function stopping(): NodeError {
  return new NodeError("stopping", "Cannot run query: the node is stopping");
}
