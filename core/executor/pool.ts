import type { CrcState } from "../archive/ltx/crc64.ts";
import type { LtxHeader } from "../archive/ltx/header.ts";
import type { PackedPages } from "../archive/ltx/packed_pages.ts";
import { fromErrorRecord, NodeError } from "../base/errors.ts";
import type { GroupId, Milliseconds, PageNumber } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import { fromBytes } from "../codec/frames.ts";
import type { BranchOrder, CheckpointOrder } from "../pages/checkpoint_plan.ts";
import type { Database, View } from "../pages/database.ts";
import { fileShapeOf } from "../pages/file_shape.ts";
import type {
  InlineSql,
  MessageFromExecutor,
  PageAtIndex,
  PagesJob,
  TransactionResults,
  UnpackMessage,
  WriteResults,
} from "./messages.ts";
import { CallCounts } from "../sql/procedures/call_counts.ts";
import { CodeDelivery } from "./code_delivery.ts";
import { FEW_PAGES, QueryCosts, WHOLE_PAGES } from "./costs.ts";
import type { DatabaseFile, DiffJobSide, EncodedDiff } from "./diff_job.ts";
import { FilePool } from "./file_pool.ts";
import { Isolation } from "./isolation.ts";
import {
  type FileSize,
  type InlineQuery,
  type LossCause,
  type PoolQuery,
  type Running,
  type TransactionWork,
  workOf,
  worksOf,
  type WriteWork,
} from "./job.ts";
import type { Difference } from "./pages_job.ts";
import { type PagesWithCode, withoutMissing } from "./pages_with_code.ts";
import type { PoolOptions } from "./pool_options.ts";
import {
  CHECK_MS,
  FAILED_STARTS_MAX,
  IDLE_FILES_MS_MAX,
  IDLE_MS_MAX,
  IDLE_SLOW_MS_MAX,
  RETRY_MS,
} from "./pool_timing.ts";
import { ReaderPool } from "./reader_pool.ts";
import type { ActiveStatement } from "./active_statement.ts";
import { LocalExecutor } from "./local_executor.ts";
import type { DiffTask } from "../sql/diff/diff_types.ts";
import type { EncodedFields } from "../sql/values.ts";
import { openBytesPerProcess } from "./executor_memory.ts";
import { SESSION_BYTES_DEFAULT } from "./open_sessions.ts";
import { ExecutorShares } from "./executor_shares.ts";
import { ShortSlice } from "./short_slice.ts";
import { ExecutorSlot, ExecutorSlots } from "./slots.ts";
import { WriterPool } from "./writer_pool.ts";
import { onSpilled } from "./spilled_bytes.ts";

/**
 * The main thread's interface to the executors that run queries, writes and file jobs. It replaces executors
 * that hang or crash, and runs inline statements on the main thread.
 */
export class SqlPool {
  readonly #options: PoolOptions;
  readonly #executors: ExecutorSlots;
  readonly #shares: ExecutorShares;
  readonly #isolation: Isolation | undefined;
  readonly #readers: ReaderPool;
  readonly #writers: WriterPool;
  readonly code: CodeDelivery;
  /** The procedure counters of all executors combined. */
  readonly calls = new CallCounts();
  readonly #files: FilePool;
  readonly #local: LocalExecutor | undefined;
  #cancelCheck: (() => void) | undefined;
  #nextJobId = 1;
  #cancelRetry: (() => void) | undefined;
  /** The number of consecutive failed starts. */
  #failedStarts = 0;
  #wasAnyReady = false;
  #rejectsQueries = false;
  #stopped = false;
  replacedExecutorCount = 0;
  /** The main thread and the serving processes, which read databases but get no jobs. */
  readonly otherReaders = new Set<ExecutorSlot>();

  constructor(options: PoolOptions) {
    this.#options = options;
    const makeSlot = (name: string, mayWrite: boolean): ExecutorSlot => this.#makeSlot(name, mayWrite);
    const { executorCount, memory } = options;
    this.#executors = new ExecutorSlots(
      executorCount,
      (name) => makeSlot(name, false),
      memory?.executorCount,
      memory && new ShortSlice(options.clock),
    );
    this.#files = new FilePool({ clock: options.clock, makeSlot });
    // One executor is reserved for writes.
    this.#shares = new ExecutorShares(executorCount - 1);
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

  /** Returns the approval to run a query inline, for a serving process. */
  inlineSql(database: Database, query: InlineQuery): InlineSql | undefined {
    return this.#localFor(database, query)?.inlineSql(database, query.sql);
  }

  #localFor(database: Database, query: InlineQuery): LocalExecutor | undefined {
    const { quarantine } = this.#options;
    const isOnProbation = !quarantine.isEmpty && quarantine.has(workOf(database, query));
    return this.#rejectsQueries || isOnProbation ? undefined : this.#local;
  }

  /** Runs a query against an open view. The caller closes the view afterwards. */
  async read(view: View, query: PoolQuery): Promise<EncodedFields> {
    this.#requireRunning();
    const { database } = view;
    const { quarantine } = this.#options;
    const work = workOf(database, query);
    const isOnProbation = quarantine.admit(work);
    this.#scheduleCheck();
    // Page jobs read pages for backups and for other nodes, so the quota does not apply to them.
    const percent = query.kind === "pages" ? undefined : this.#options.executorPercent?.(database);
    try {
      const run = (): Promise<EncodedFields> => {
        this.#requireRunning();
        return this.#readers.read(view, query, isOnProbation);
      };
      const inTurn = () => percent === undefined ? run() : this.#shares.run(database, percent, query, run);
      const fields = await this.code.with(database.groupId, inTurn);
      if (isOnProbation) quarantine.exonerate(work);
      return fields;
    } finally {
      // If a view expired while the query was running, the query's result or error is invalid.
      view.requireRetained();
      query.otherViews?.forEach((other) => other.requireRetained());
    }
  }

  #requireRunning(): void {
    if (this.#rejectsQueries) throw stopping();
  }

  /**
   * Reads consecutive pages from an open view.
   *
   * @throws NodeError `view_expired`, `data_damaged`
   */
  readPages(view: View, first: PageNumber, count: number): Promise<Uint8Array> {
    return this.#runPagesJob(view, { kind: "read", first, count });
  }

  /** Like `readPages`, but reads each page at its own index, which must not be older than the view. */
  readVersions(view: View, versions: readonly PageAtIndex[]): Promise<Uint8Array> {
    return this.#runPagesJob(view, { kind: "versions", versions });
  }

  /**
   * Packs pages from an open view for an archive file, as they would appear in a plain `.db` file.
   *
   * @param pageNumbers in ascending order, at most `pagesPerChunk`; pages that do not belong in an archive
   * file are skipped
   * @param crc the file's checksum so far (`LtxWriter.crc`)
   * @throws NodeError `view_expired`, `data_damaged`
   */
  async packPages(view: View, pageNumbers: Uint32Array, crc: CrcState): Promise<PackedPages> {
    const job = { kind: "pack", shape: fileShapeOf(view), pageNumbers, crc } as const;
    const text = pageNumbers.length <= FEW_PAGES ? "few packed pages" : WHOLE_PAGES.pack;
    return fromBytes(await this.#runPagesJob(view, job, text)) as PackedPages;
  }

  /**
   * Compares pages from an open view with a `.db` file in the data directory.
   * @returns the first page that differs, or that exists only in the view or only in the file
   * @throws NodeError `view_expired`, `data_damaged`
   */
  async comparePages(
    view: View,
    file: string,
    first: PageNumber,
    count: number,
  ): Promise<PageNumber | undefined> {
    const job = { kind: "compare", shape: fileShapeOf(view), file, first, count } as const;
    return (fromBytes(await this.#runPagesJob(view, job)) as Difference).pageNumber ?? undefined;
  }

  /**
   * Returns the pages that must change to embed shared module code in a view's database. An export needs them
   * so that the database works outside the cluster.
   * @param file if set, this file is read instead, and the view only identifies the group
   * @throws NodeError like `readPages`
   */
  async pagesWithCode(view: View, file?: DatabaseFile): Promise<PagesWithCode> {
    const read = (missing: readonly string[]) => this.#runPagesJob(view, { kind: "code", missing, file });
    return fromBytes(await withoutMissing(read)) as PagesWithCode;
  }

  /**
   * Compares two databases. The job counts as a long query on `owner`'s database, so it appears in `activity`
   * and is subject to the quota.
   *
   * @throws NodeError like `read`
   */
  async diff(
    owner: View,
    [from, to]: readonly [from: View | DatabaseFile, to: View | DatabaseFile],
    task: DiffTask,
    options: Pick<PoolQuery, "format" | "deadlineMs" | "signal" | "tokenId">,
  ): Promise<EncodedDiff> {
    const toSide = (side: View | DatabaseFile): DiffJobSide =>
      "file" in side ? side : { databaseId: side.database.id, viewIndex: side.index };
    const diff = { sides: [toSide(from), toSide(to)], task } as const;
    const otherViews = [from, to].flatMap((side) => "file" in side ? [] : [side]);
    const query = { sql: "diff", parameters: [], rowShape: "arrays", otherViews, ...options } as const;
    return fromBytes((await this.read(owner, { ...query, kind: "diff", diff })).bytes) as EncodedDiff;
  }

  async #runPagesJob(view: View, pages: PagesJob, sql = WHOLE_PAGES[pages.kind]): Promise<Uint8Array> {
    const deadlineMs = this.#options.clock.nowMs() + LIMITS.statementMsMax;
    const response = { parameters: [], format: "pages", rowShape: "arrays", deadlineMs } as const;
    return (await this.read(view, { kind: "pages", pages, sql, ...response })).bytes;
  }

  get #slots(): ExecutorSlot[] {
    return [...this.#executors.all, ...this.#files.all];
  }

  /** Starts the minimum set of executors before the first job arrives. */
  warm(): void {
    if (this.#stopped) return;
    for (const slot of this.#executors.all) void slot.executor;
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

  /** Discards all reader state for a group whose databases were replaced. */
  forgetDatabases(groupId: GroupId): void {
    for (const slot of [...this.#executors.all, ...this.otherReaders]) slot.forgetGroup(groupId);
  }

  /** Copies page versions into a `.db` file. */
  checkpoint(order: CheckpointOrder): Promise<FileSize> {
    if (this.#stopped) return Promise.reject(stopping());
    this.#readers.holders.beforeCheckpoint(order);
    return this.#files.run({ kind: "checkpoint", ...order, jobId: this.#newJobId() });
  }

  /** Creates a branch's initial files. */
  copyBranch(order: BranchOrder): Promise<FileSize> {
    if (this.#rejectsQueries) return Promise.reject(stopping());
    return this.#files.run({ kind: "branch", ...order, jobId: this.#newJobId() });
  }

  /** Aborts the running branch copy, which then fails. */
  giveUpBranch(): void {
    const slot = this.#files.slotOf("branch");
    if (slot?.isBusy === true) this.#retire(slot);
  }

  checkFile(groupId: GroupId, file: string, runMsMax: number): Promise<FileSize> {
    if (this.#rejectsQueries) return Promise.reject(stopping());
    return this.#files.run({ kind: "check_file", groupId, file, runMsMax, jobId: this.#newJobId() });
  }

  /**
   * Applies an archive file to the `.db` file `into`. Both are in the data directory.
   * @throws NodeError `disk_full`, or `archive_failed` if the archive file is corrupt or does not apply to
   * the state in `into`. After an error, `into` is invalid.
   */
  unpack(groupId: GroupId, { ltx, into }: Pick<UnpackMessage, "ltx" | "into">): Promise<LtxHeader> {
    if (this.#rejectsQueries) return Promise.reject(stopping());
    return this.#files.run({ kind: "unpack", groupId, ltx, into, jobId: this.#newJobId() });
  }

  /** Handles executors and waiting queries that exceeded their time limits. It is called on every tick. */
  tick(): void {
    const now = this.#options.clock.nowMs();
    this.#readers.rejectLate(now);
    this.#readers.holders.expire(now);
    this.#shares.rejectLate(now);
    this.#writers.recallBlocked(now);
    for (const slot of this.#slots) {
      if (slot.isHung(now)) this.#lose(slot, "did not stop at its time limit", "hung");
      else if (slot.idleMs(now) > this.#idleMsMax(slot) && slot.copies.size === 0) this.#retire(slot);
    }
    const surplus = this.#isolation?.resize();
    if (surplus !== undefined) this.#retire(surplus);
    const preempted = this.#isolation?.preempt(() => [...this.#readers.claims, ...this.#writers.claims]);
    if (preempted?.mustKill) this.#lose(preempted.slot, "was needed for another database", "preempted");
    else if (preempted) { for (const pool of [this.#readers, this.#writers]) pool.preempt(preempted.slot); }
    this.#dispatch();
  }

  #idleMsMax(slot: ExecutorSlot): Milliseconds {
    const isOutsideBudget = this.#options.memory !== undefined && this.#files.isOccasional(slot);
    return isOutsideBudget ? IDLE_FILES_MS_MAX : slot.mayBeLarge ? IDLE_SLOW_MS_MAX : IDLE_MS_MAX;
  }

  /** Ends the executors that exceed their budget and have finished their work. Others start on demand. */
  #replaceOversized(): void {
    for (const slot of this.#slots) {
      if (!slot.isOversized || slot.isBusy || slot.isInTransaction) continue;
      this.#retire(slot);
      if (slot.isLost) continue;
      // The pool keeps its last slot for short statements.
      this.#executors.replace(slot);
      this.#end(slot);
    }
  }

  #dispatch(): void {
    if (this.#stopped) return;
    if (this.#options.memory !== undefined) this.#replaceOversized();
    this.#writers.dispatch();
    this.#readers.dispatch();
  }

  /** Schedules periodic checks while any executor is busy, because a slow job may be blocking others. */
  #scheduleCheck(): void {
    if (this.#stopped) return;
    this.#cancelCheck ??= this.#options.clock.after(CHECK_MS, () => {
      this.#cancelCheck = undefined;
      this.#executors.look();
      this.tick();
      if (this.#executors.all.some(({ isBusy }) => isBusy)) this.#scheduleCheck();
    });
  }

  /** Aborts the work that could delay shutdown for a long time: queries and file jobs. Checkpoints continue. */
  stopQueries(): void {
    this.#rejectsQueries = true;
    const busy = [...this.#readers.failAll(stopping()), ...this.#files.giveUp(stopping())];
    for (const slot of busy) this.#lose(slot, "was busy when the node stopped", "killed");
  }

  stop(): void {
    this.#stopped = true;
    this.#rejectsQueries = true;
    this.#cancelCheck?.();
    this.#cancelRetry?.();
    for (const slot of this.#slots) slot.terminate();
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

  #makeSlot(name: string, mayWrite: boolean): ExecutorSlot {
    const slot: ExecutorSlot = new ExecutorSlot(name, this.#options.segments, () =>
      this.#options.start({
        name,
        mayWrite,
        onMessage: (message) => this.#onMessage(slot, message),
        onDied: (reason, isCulprit) => {
          const hasCrashedAtStart = isCulprit && !this.#wasAnyReady && !this.#stopped && !slot.isLost;
          if (hasCrashedAtStart && this.#failedStarts + 1 >= FAILED_STARTS_MAX) {
            return this.#options.onFatal(`${name} ${reason}; ${FAILED_STARTS_MAX} executors failed to start`);
          }
          this.#lose(slot, reason, isCulprit ? "crashed" : "killed");
          if (isCulprit && slot.lostWork !== undefined) this.#options.quarantine.recordCrash(slot.lostWork);
        },
      }));
    return slot;
  }

  #onMessage(slot: ExecutorSlot, message: MessageFromExecutor): void {
    if (this.#stopped || slot.isLost) return;
    if (message.calls !== undefined) this.calls.addAll(message.calls);
    if (message.kind === "read_results" || message.kind === "write_results") this.#executors.onResults(slot);
    switch (message.kind) {
      case "ready":
        slot.ready(this.#options.clock.nowMs());
        this.#failedStarts = 0;
        this.#wasAnyReady = true;
        return this.#dispatch();
      case "read_results":
        this.#local?.addInlineSql(message.inlineSql);
        this.#local?.adoptReaders(slot, message.inlineSql);
        this.#readers.onResults(slot, message);
        return this.#dispatch();
      case "reads_returned":
        this.#readers.onReturned(slot, message.jobIds);
        return this.#dispatch();
      case "write_results":
      case "transaction_results":
        this.#writers.onResults(slot, message);
        this.#local?.addInlineSql(message.inlineSql);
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
      case "copy_used":
        return this.#readers.holders.onUsed(slot, message.jobId, this.#options.clock.nowMs());
      case "loading":
        slot.isLoading = message.isLoading;
        if (!slot.isLoading) slot.checkCount = 0;
        return;
      case "cpu_used":
        this.#executors.onCpuUsed(slot, message.cpuMs);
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

  /** Terminates an unneeded executor, unless the pool must keep it. */
  #retire(slot: ExecutorSlot): void {
    if (!this.#files.leave(slot, "was no longer needed") && !this.#executors.remove(slot)) return;
    this.#end(slot);
  }

  #end(slot: ExecutorSlot): void {
    slot.isLost = true;
    slot.terminate();
    this.#writers.onExecutorLost(slot);
  }

  /** Terminates and replaces an executor. Its jobs fail or are rerun, and its sessions are reopened on demand. */
  #lose(slot: ExecutorSlot, reason: string, cause: LossCause): void {
    if (this.#stopped || slot.isLost) return;
    slot.isLost = true;
    const works = slot.isReady && cause !== "preempted" ? slot.runningJobs.flatMap(worksOf) : [];
    this.#options.quarantine.lost(works);
    if (works.length === 1) slot.lostWork = works[0];
    // The kill may be delayed only if the executor is hung and was running a single statement. An executor
    // that copies files must exit before another copy starts.
    slot.terminate(cause === "hung" && slot.lostWork !== undefined);
    this.replacedExecutorCount++;
    this.#options.events.event("executor_replaced", { executor: slot.name, reason });
    if (this.#files.leave(slot, reason)) return;
    // Retry immediately after the first failed start, because the process may simply have been killed.
    if (!slot.isReady && ++this.#failedStarts > 1) this.#pauseStarts();
    const { isStartPaused } = this.#executors;
    if (!isStartPaused || !this.#executors.remove(slot)) {
      const next = this.#executors.replace(slot);
      if (!this.#rejectsQueries && !isStartPaused) void next.executor;
    }
    this.#readers.onExecutorLost(slot, reason, cause);
    this.#writers.onExecutorLost(slot, cause);
    this.#dispatch();
  }

  /**
   * Suspends attempts to start executors, because the machine may be out of memory, processes or file
   * descriptors. Work waits until an executor is free or a later start succeeds.
   */
  #pauseStarts(): void {
    const delayMs = Math.min(RETRY_MS.first * 2 ** (this.#failedStarts - 2), RETRY_MS.max);
    this.#executors.isStartPaused = true;
    this.#cancelRetry?.();
    this.#cancelRetry = this.#options.clock.after(delayMs, () => {
      this.#executors.isStartPaused = false;
      // Retry even if no work is waiting, so that a broken installation is detected at startup.
      if (!this.#wasAnyReady) this.warm();
      this.#dispatch();
    });
  }
}

function stopping(): NodeError {
  return new NodeError("stopping", "Cannot run query: the node is stopping");
}
