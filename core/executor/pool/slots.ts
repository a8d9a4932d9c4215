import { assert } from "../../base/assert.ts";
import type { DatabaseId, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import type { SegmentInfo } from "../../log/segment_table.ts";
import type { Database } from "../../pages/database.ts";
import { FeedCursor } from "../../pages/feed.ts";
import type { ReadLane } from "../scheduling/costs.ts";
import type { Job } from "./job.ts";
import type { MessageFromExecutor, MessageToExecutor, MessageWithSegments } from "../messages.ts";
import type { Work } from "../scheduling/quarantine.ts";
import type { ShortSlice } from "../scheduling/short_slice.ts";

/** The log's segments, and a version number that changes whenever the segments change. */
export interface Segments {
  readonly version: number;
  readonly list: readonly SegmentInfo[];
}

/** An executor process, or the simulator's in-thread equivalent. */
export interface Executor {
  post(message: MessageToExecutor): void;
  /** Stops the job, whether it is running now or starts later. Pass 0 to withdraw the stop request. */
  stopJob(jobId: number): void;
  /** Stops receiving messages until the promise resolves. The executor blocks once its pipe is full. */
  pause?(until: Promise<void>): void;
  /** Lowers the process's scheduling priority. This cannot be undone. */
  lowerPriority(): void;
  /**
   * Kills the executor, normally immediately.
   * @param isHung true if the executor overran its time limit. The kill may then be delayed by a few seconds
   * to measure whether the process is using the CPU.
   */
  terminate(isHung?: boolean): void;
}

/** Starts an executor. `onMessage` and `onDied` are called later, on the main thread. A failed start calls `onDied` and does not throw. */
export type StartExecutor = (options: {
  readonly name: string;
  /** Whether the executor may write to the data directory. */
  readonly mayWrite: boolean;
  readonly onMessage: (message: MessageFromExecutor) => void;
  /** @param isCulprit whether the executor's own work caused its exit */
  readonly onDied: (reason: string, isCulprit: boolean) => void;
}) => Executor;

interface StartedJob {
  readonly jobId: number;
  readonly job: Job;
  readonly runMsMax: Milliseconds;
  /** The job's whole timeout, including the time that it waited. */
  readonly timeoutMs?: Milliseconds;
}

/** How long an executor may overrun its job's time limit before it is considered hung and replaced. */
const HUNG_GRACE_MS = 1_000;
/**
 * Waiting in a queue never reduces the time before a job counts as hung below this. Otherwise, overload would
 * kill executors that are only short of CPU time, and their replacements would add to the load.
 */
const HUNG_MS_MIN = 5_000;
const NEW_MS: Milliseconds = 1_000;
/** Maximum startup time. Startup can take seconds on an overloaded machine. */
const START_MS_MAX = 30_000;

/** The estimated memory of a followed database's page index: a fixed part, and a part for each page version. */
const INDEX_BYTES = { fixed: 2_048, perVersion: 64 };
/** The databases of one message of queries are always followed, whatever their size. */
const FOLLOWED_MIN = 64;

/** The number of long queries that an executor is remembered to have run. */
const WARM_QUERIES_MAX = 64;
/** V8 optimizes code in the background, so on a busy machine several runs of a query are cold. */
const COLD_RUNS = 3;

/** The main thread's record of one executor: its open databases, its jobs and their deadlines. */
export class ExecutorSlot {
  readonly name: string;
  readonly #start: () => Executor;
  #executor: Executor | undefined;
  /** The executor's feed position for each database it reads, least recently used first. */
  readonly #cursors = new Map<Database, { readonly cursor: FeedCursor; bytes: number }>();
  /** The last entry of `#cursors`, which needs no reordering. */
  #lastFollowed: { readonly cursor: FeedCursor; bytes: number } | undefined;
  /** The estimated memory of the executor's page indexes for those databases. */
  #indexBytes = 0;
  readonly #segments: () => Segments;
  /** The version of the segment list that was last sent to the executor. */
  #segmentsVersion: number | undefined;
  /** When the executor became ready. */
  readyMs: Milliseconds = Infinity;
  isLost = false;
  /** The work that the executor was running when it was lost. Set only if the executor had no other work. */
  lostWork: Work | undefined;
  /** The timeout that its job exceeded, if it was killed for that reason. */
  exceededMs: Milliseconds | undefined;
  /** Whether the executor is reserved for slow statements. */
  isSlow = false;
  hasLowPriority = false;
  /** Whether the executor has run a slow statement, and so may be holding a lot of memory. */
  mayBeLarge = false;
  /** Whether the executor exceeds its memory budget. It only finishes its jobs and transactions, and then exits. */
  isOversized = false;
  /** Whether the executor's sessions had filled their memory when it last returned query results. */
  isFull = false;
  /** The databases whose writer session is in this executor, and the subset with an open transaction. */
  readonly writers = new Set<Database>();
  readonly transactions = new Set<Database>();
  /** The subset of those whose commit is being sent in parts. New work could delay the commit or get it killed. */
  readonly senders = new Set<Database>();
  /** The databases whose vector copies are in this executor, with their last use, oldest first. */
  readonly copies = new Map<Database, Milliseconds>();
  /** Whether the executor has reported significant CPU time for the current message. */
  hasUsedCpu = false;
  /** The number of periodic checks since the current message began. */
  checkCount = 0;
  /** Whether the executor is loading a procedure's module. */
  isLoading = false;
  /** The run counts of the long queries that the executor ran most recently, by SQL. */
  readonly #runs = new RecentMap<string, number>(WARM_QUERIES_MAX);
  /** Whether the current message has a query that was not slow elsewhere and is new to this executor. */
  isCold = false;
  /** The lane and start time of the current message. */
  lane: ReadLane | undefined;
  beganMs: Milliseconds = -Infinity;
  /** The jobs in the current message, in execution order, with their time limits. */
  readonly #jobs = new Map<number, StartedJob>();
  /** The jobs that must stop. The executor is signaled to stop them one at a time, in execution order. */
  readonly #cancelled = new Set<number>();
  #shownJobId = 0;
  #sessionBytesMax: number | undefined;
  /** The job that was running at the last check, with its start and deadline. */
  #watched = 0;
  #watchedSinceMs: Milliseconds = 0;
  #deadlineMs: Milliseconds = Infinity;
  #idleSinceMs: Milliseconds | undefined;

  constructor(name: string, segments: () => Segments, start: () => Executor) {
    this.name = name;
    this.#segments = segments;
    this.#start = start;
  }

  /** Starts the process if necessary, which blocks the main thread for a few milliseconds. */
  get executor(): Executor {
    return this.#executor ??= this.#start();
  }

  /** Sends a message, adding the log's segments if they have changed. */
  post(message: MessageWithSegments): void {
    assert(!this.isLost, () => `${this.name} is lost`);
    const { version, list } = this.#segments();
    if (this.#segmentsVersion === version) return this.executor.post(message);
    this.#segmentsVersion = version;
    this.executor.post({ ...message, segments: list });
  }

  /** Sends the executor its share of the session memory, if that has changed. */
  limitSessions(bytesMax: number): void {
    if (!this.isReady || this.isLost || bytesMax === this.#sessionBytesMax) return;
    this.#sessionBytesMax = bytesMax;
    this.executor.post({ kind: "session_limit", bytesMax });
  }

  get knowsSegments(): boolean {
    return this.#segmentsVersion === this.#segments().version;
  }

  /** Sends an idle executor the current segment list, so that it closes the files of deleted segments. */
  updateSegments(): void {
    if (this.isLost || this.#jobs.size > 0 || this.#segmentsVersion === undefined) return;
    if (!this.knowsSegments) this.post({ kind: "read", jobs: [], updates: [] });
  }

  /**
   * Returns the feed cursor for a database that the executor is about to read.
   * @param sessionBytesMax the executor's limit for sessions. Page indexes may take a sixteenth as much, beyond
   * which the least recently read databases are forgotten.
   */
  follow(database: Database, sessionBytesMax: number): FeedCursor {
    const followed = this.#cursors.get(database) ??
      { cursor: new FeedCursor(database, "published"), bytes: 0 };
    const { publishedEnd, begin } = database.feed;
    const bytes = INDEX_BYTES.fixed + INDEX_BYTES.perVersion * (publishedEnd - begin);
    this.#indexBytes += bytes - followed.bytes;
    followed.bytes = bytes;
    if (followed !== this.#lastFollowed) {
      this.#cursors.delete(database);
      this.#cursors.set(database, this.#lastFollowed = followed);
    }
    while (this.#indexBytes > sessionBytesMax / 16 && this.#cursors.size > FOLLOWED_MIN) {
      this.forget(this.#cursors.keys().next().value!);
    }
    return followed.cursor;
  }

  follows(database: Database): boolean {
    return this.#cursors.has(database);
  }

  /** Closes the executor's reader session for a database. */
  forget(database: Database): void {
    this.#indexBytes -= this.#cursors.get(database)?.bytes ?? 0;
    this.copies.delete(database);
    this.#lastFollowed = undefined;
    if (!this.#cursors.delete(database)) return;
    this.post({ kind: "close", databaseId: database.id, session: "reader" });
  }

  forgetAll(): void {
    for (const database of this.#cursors.keys()) this.forget(database);
  }

  terminate(isHung = false): void {
    this.#executor?.terminate(isHung);
  }

  get isBusy(): boolean {
    return this.#jobs.size > 0;
  }

  /** The executor's current jobs. Queries run sequentially. */
  get jobs(): Job[] {
    return Array.from(this.#jobs.values(), ({ job }) => job);
  }

  /**
   * The jobs that may be running now. An executor holds back query results, but reports each write as soon as it
   * ends, so only the first write can be running.
   */
  get runningJobs(): Job[] {
    const { jobs } = this;
    return jobs[0]?.kind === "writer" ? [jobs[0]] : jobs;
  }

  job(jobId: number): Job | undefined {
    return this.#jobs.get(jobId)?.job;
  }

  runs(jobId: number): boolean {
    return this.#jobs.has(jobId);
  }

  /** Returns how long the executor has been idle, at the resolution of a tick. */
  idleMs(nowMs: Milliseconds): Milliseconds {
    if (this.isBusy || this.#executor === undefined) this.#idleSinceMs = undefined;
    return nowMs - (this.#idleSinceMs ??= nowMs);
  }

  countRun(sql: string): void {
    this.#runs.set(sql, (this.#runs.get(sql) ?? 0) + 1);
  }

  isWarmFor(sql: string): boolean {
    return (this.#runs.get(sql) ?? 0) >= COLD_RUNS;
  }

  /** Restarts the idle timeout. */
  keepAlive(): void {
    this.#idleSinceMs = undefined;
  }

  get isReady(): boolean {
    return this.readyMs < Infinity;
  }

  /** Marks the executor as ready. Timing restarts for any jobs that it received while starting. */
  ready(nowMs: Milliseconds): void {
    this.readyMs = nowMs;
    this.beganMs = nowMs;
    this.checkCount = 0;
    this.#watched = 0;
  }

  /** Whether the executor began its current message just after startup, before its code had warmed up. */
  get isNew(): boolean {
    return this.beganMs - this.readyMs < NEW_MS;
  }

  /** Records the jobs of a message that is about to be sent. */
  begin(jobs: readonly StartedJob[], lane: ReadLane, nowMs: Milliseconds): void {
    const wasIdle = !this.isBusy;
    this.#idleSinceMs = undefined;
    this.isCold = false;
    this.lane = lane;
    this.beginNext(nowMs);
    for (const job of jobs) this.#jobs.set(job.jobId, job);
    if (this.isSlow && !this.isPacking) this.mayBeLarge = true;
    if (wasIdle) this.#watch(jobs[0]?.jobId ?? 0, nowMs);
  }

  /** Restarts the timing when a write ends and the next one in its group begins. */
  beginNext(nowMs: Milliseconds): void {
    this.hasUsedCpu = false;
    this.beganMs = nowMs;
    this.checkCount = 0;
  }

  /** Marks the executor as slow and lowers its priority, unless it holds a write lock or runs a rehearsal. */
  demote(): void {
    this.isSlow = true;
    if (!this.isPacking) this.mayBeLarge = true;
    if (this.hasLowPriority || this.isInTransaction || this.jobs.some(delaysWriters)) return;
    this.hasLowPriority = true;
    this.executor.lowerPriority();
  }

  /**
   * Whether the executor's only work is packing pages for the archive. Packing jobs have a known size and
   * recur every few seconds.
   */
  get isPacking(): boolean {
    return this.jobs.every((job) =>
      job.kind === "query" && job.job.kind === "pages" && job.job.pages.kind === "pack"
    );
  }

  /** Whether the executor has an open transaction, which must not be kept waiting. */
  get isInTransaction(): boolean {
    return this.transactions.size > 0;
  }

  cancelJob(jobId: number): void {
    this.#cancelled.add(jobId);
    this.#showCancelled();
  }

  /** Replaces a job that the executor has already received. */
  replaceJob(jobId: number, job: Job): void {
    const started = this.#jobs.get(jobId);
    if (started !== undefined) this.#jobs.set(jobId, { ...started, job });
  }

  isCancelled(jobId: number): boolean {
    return this.#cancelled.has(jobId);
  }

  /**
   * Removes a job that the executor finished or returned.
   * @returns the job
   */
  finishJob(jobId: number): Job | undefined {
    const job = this.#jobs.get(jobId)?.job;
    this.#jobs.delete(jobId);
    if (this.#cancelled.delete(jobId)) this.#showCancelled();
    if (this.#jobs.size === 0) this.lane = undefined;
    return job;
  }

  #showCancelled(): void {
    const next = this.#cancelled.size === 0
      ? 0
      : this.#jobs.keys().find((jobId) => this.#cancelled.has(jobId)) ?? 0;
    if (next !== this.#shownJobId) this.executor.stopJob(this.#shownJobId = next);
  }

  /**
   * Whether the running job has overrun its time limit. A job's time starts when all earlier jobs have
   * finished, so waiting behind a slow job does not count.
   */
  isHung(nowMs: Milliseconds): boolean {
    const [oldest] = this.#jobs.keys();
    if (oldest === undefined) return false;
    if (oldest !== this.#watched) this.#watch(oldest, nowMs);
    // A canceled job that cannot be interrupted must not run until a timeout of hours.
    if (this.#cancelled.has(oldest)) {
      this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + LIMITS.statementMsMax + HUNG_GRACE_MS);
    }
    return nowMs > this.#deadlineMs;
  }

  /** Sets `exceededMs`. A job that waited or was canceled did not get its whole timeout. */
  noteTimeout(nowMs: Milliseconds): void {
    const { runMsMax = Infinity, timeoutMs = runMsMax } = this.#jobs.get(this.#watched) ?? {};
    this.exceededMs = Math.min(timeoutMs, nowMs - this.#watchedSinceMs);
  }

  /** Gives the running job its whole time limit again, because it has reported progress. */
  restartWatch(): void {
    this.#watched = 0;
  }

  /** See `ExecutorSupervisor.postponeKills`. */
  postponeKill(postpone: (sinceMs: Milliseconds) => Milliseconds): void {
    const sinceMs = postpone(this.#watchedSinceMs);
    this.#deadlineMs += sinceMs - this.#watchedSinceMs;
    this.#watchedSinceMs = sinceMs;
  }

  #watch(jobId: number, nowMs: Milliseconds): void {
    this.#watchedSinceMs = nowMs;
    this.#watched = jobId;
    const { runMsMax = Infinity, timeoutMs = 0 } = this.#jobs.get(jobId) ?? {};
    const allowedMs = Math.max(0, runMsMax, Math.min(timeoutMs, HUNG_MS_MIN));
    this.#deadlineMs = nowMs + allowedMs + HUNG_GRACE_MS + (this.isReady ? 0 : START_MS_MAX);
  }
}

/**
 * The CPU time after which a statement counts as slow. The executor that runs it then drops to low priority,
 * and another executor takes over the short statements.
 */
const SLOW_CPU_MS = 100;
/**
 * Replaces `SLOW_CPU_MS` for statements that are known to be short. It also applies to new executors, whose
 * code is not compiled yet.
 */
const SLOW_CPU_MS_LENIENT = 1_000;
/**
 * Replaces `SLOW_CPU_MS` for a cold run, which uses unoptimized code and an empty page cache. A cold run of a
 * 22 ms table scan took 125 ms.
 */
export const SLOW_CPU_MS_COLD = 300;
/**
 * An executor counts as stalled if it spends this many checks on one message. Checks are 10 ms apart. A
 * stalled executor may be waiting for a CPU core or a disk, or may be inside one long operation. It keeps its
 * priority and sessions, but the pool may start another executor. Counting checks instead of elapsed time
 * excludes delays in the main thread.
 */
const STALLED_CHECKS = 100;
/**
 * If an executor spends this many checks on one message, it drops to low priority even if it has not reported
 * high CPU time. A statement that gets at least 2% of a CPU core reaches `SLOW_CPU_MS` before this limit.
 */
const SLOW_CHECKS = 500;
/** Maximum number of additional executors, for slow statements and open transactions. */
export const EXTRA_MAX = 16;
/** One spare executor serves short statements, and the other takes the next statement that may be slow. */
const SPARE_COUNT = 2;

/**
 * Other transactions may wait for a rehearsal's rows. It has its own time limit, so one that seems slow is usually
 * running cold code on a busy machine, where a lower priority would stall it.
 */
function delaysWriters(job: Job): boolean {
  return job.kind === "writer" || (job.kind === "query" && job.job.rehearsal !== undefined);
}

function isStalled({ isBusy, checkCount }: ExecutorSlot): boolean {
  return isBusy && checkCount >= STALLED_CHECKS;
}

/**
 * Whether only writes run on these executors, and one began while the work was waiting. A write of unknown cost
 * may take the last executor, so a stream of them would never leave two for other work.
 */
function isOvertaken(taken: readonly ExecutorSlot[], queuedMs: Milliseconds): boolean {
  return taken.some(({ beganMs }) => beganMs > queuedMs) &&
    taken.every(({ jobs: [job], lane }) => job?.kind === "writer" && lane === "unknown");
}

/**
 * The interchangeable executors that run queries and writes. This class decides which of them may take a job
 * and when to start another.
 */
export class ExecutorSlots {
  readonly #makeSlot: (name: string) => ExecutorSlot;
  /** The number of executors for short statements. */
  readonly #count: number;
  /** Maximum number of executors of all kinds, which only a memory budget limits. */
  readonly countMax: number;
  readonly #slots: ExecutorSlot[] = [];
  readonly #slice: ShortSlice | undefined;
  #lastNumber = 0;
  /** The first user database that an executor ran SQL for, until there is a second one. */
  #user: DatabaseId | "none" | "several" = "none";
  /**
   * Set if an executor failed to start and the next attempt is not due yet. Meanwhile, work waits for the
   * executors that are already running.
   */
  isStartPaused = false;
  /** Whether the node has several user databases, even if only one has been used so far. */
  hasSeveralDatabases = false;

  constructor(
    count: number,
    makeSlot: (name: string) => ExecutorSlot,
    countMax = Infinity,
    slice?: ShortSlice,
  ) {
    this.#slice = slice;
    this.#count = count;
    this.countMax = countMax;
    this.#makeSlot = makeSlot;
    this.#slots.push(this.#make());
  }

  /** Whether the memory budget allows no further executor. */
  get isFull(): boolean {
    return this.#slots.length >= this.countMax;
  }

  get count(): number {
    return this.#count;
  }

  /** Without a memory budget, the most executors that can run anything but short statements. */
  get longCountMax(): number {
    return this.#count - 1 + EXTRA_MAX;
  }

  /** Whether as many executors have open transactions as the memory budget allows in total. */
  get isFullOfTransactions(): boolean {
    return this.#slots.filter((slot) => slot.isInTransaction).length >= this.countMax;
  }

  /** The number of executors beyond the memory budget. */
  get surplusCount(): number {
    return Math.max(0, this.#slots.length - this.countMax);
  }

  get isShortSliceRunning(): boolean {
    return this.isFull && this.#slice?.isRunning === true;
  }

  get idle(): ExecutorSlot[] {
    return this.#slots.filter((slot) => this.#isIdle(slot));
  }

  get all(): readonly ExecutorSlot[] {
    return this.#slots;
  }

  /** Returns idle executors for short queries, listing those without writer sessions first. */
  forShort(): ExecutorSlot[] {
    const free = this.#slots.filter((slot) => this.#isIdle(slot) && (!slot.isSlow || this.isStartPaused));
    const isWriter = ({ writers }: ExecutorSlot): boolean => writers.size > 0;
    return [...free.filter((slot) => !isWriter(slot)), ...free.filter(isWriter)];
  }

  /**
   * Returns idle executors for a write that is not known to be slow. If the write has not been measured yet,
   * executors with open transactions are avoided.
   */
  forWrite(lane: ReadLane): ExecutorSlot[] {
    const { idle } = this;
    const free = idle.filter((slot) => !slot.isSlow && (lane === "short" || !slot.isInTransaction));
    return free.length > 0 || this.isAnotherComing() ? free : idle;
  }

  /**
   * Returns idle executors for work that may be slow. Executors with open transactions are excluded. One
   * executor is kept free for short statements, unless it is the only executor.
   * @param queuedMs when the work began to wait
   */
  forAny(queuedMs = Infinity): ExecutorSlot[] {
    const normal = this.#slots.filter((slot) =>
      !slot.isSlow && !slot.isInTransaction && (slot.isReady || !this.isStartPaused)
    );
    const taken = normal.filter((slot) => (slot.isBusy && slot.lane !== "short") || isStalled(slot));
    const isLast = normal.length > 1 && taken.length + 1 >= normal.length;
    if (isLast && (this.isAnotherComing() || !isOvertaken(taken, queuedMs))) return [];
    if (normal.length === 1 && this.isShortSliceRunning) return [];
    const free = normal.filter((slot) => this.#isIdle(slot)).toReversed();
    // As a last resort, use an executor that has an open transaction rather than wait forever.
    return normal.length > 0 || this.isAnotherComing() ? free : this.idle;
  }

  /** Like `forAny`, for a query of unknown cost. It takes a demoted executor if no more can be demoted or replaced. */
  forUnknown(queuedMs: Milliseconds): ExecutorSlot[] {
    const free = this.forAny(queuedMs);
    if (free.length > 0 || this.#extraCount < EXTRA_MAX) return free;
    return this.idle.filter((slot) => slot.isSlow && !slot.isInTransaction);
  }

  /**
   * Returns idle executors for work that is known to be slow, listing demoted executors first. A write gets one with a
   * low priority only if no other is available or can be demoted.
   */
  forLong(work: "query" | "write", queuedMs = Infinity): ExecutorSlot[] {
    const isFree = (slot: ExecutorSlot): boolean =>
      slot.isSlow && !slot.isInTransaction && this.#isIdle(slot);
    // If no further executor can start, the last one for short statements must stay available for them.
    const slow = this.#slots.filter((slot) => (slot.isSlow && slot.isBusy) || isFree(slot));
    const isLast = slow.length + 1 >= this.countMax;
    const free = this.#slots.filter(isFree);
    const low = free.filter((slot) => slot.hasLowPriority);
    const normal = [...free.filter((slot) => !slot.hasLowPriority), ...(isLast ? [] : this.forAny(queuedMs))];
    if (work === "query") return [...low, ...normal];
    const isExhausted = isLast || slow.length >= EXTRA_MAX || this.isStartPaused;
    return normal.length === 0 && isExhausted ? low : normal;
  }

  /**
   * Starts another executor for waiting work, if the limit allows. Executors start one at a time, because a
   * single additional executor may be enough.
   */
  startAnother(): void {
    if (this.isStartPaused) return;
    // Reuse a slot that is not ready before adding a slot. A slot whose start failed has no process and is
    // waiting for another attempt.
    let slot = this.#slots.find(({ isReady }) => !isReady);
    if (slot === undefined && this.#mayStart()) this.#slots.push(slot = this.#make());
    void slot?.executor;
  }

  /** Starts another executor, even if that puts up to `count` executors beyond the memory budget. */
  startSurplus(count: number): void {
    if (this.isFull && this.surplusCount < count && !this.isStartPaused) this.#slots.push(this.#make());
    this.startAnother();
  }

  /** Call before `keepSpares` for each database that an executor is about to run SQL for. */
  noteUse({ id, name }: Database): void {
    if (this.#user === "several" || name === SETTINGS_DATABASE) return;
    if (this.#user === "none") this.#user = id;
    else if (this.#user !== id) this.#user = "several";
  }

  /**
   * Keeps spare executors available while another begins work that may be slow. Starting an executor and
   * warming it up takes about 0.5 s of CPU time, so idle ones are kept alive rather than replaced.
   *
   * A single database may wait for that start, so it gets spares only once it has slow statements. Under a memory
   * budget, the memory for spares is set aside anyway.
   */
  keepSpares(): void {
    const spares = this.#slots.filter((slot) =>
      slot.isReady && !slot.isSlow && !slot.isInTransaction && this.#isIdle(slot)
    );
    for (const spare of spares.slice(0, SPARE_COUNT)) spare.keepAlive();
    const areNeeded = this.#user === "several" || this.countMax < Infinity ||
      this.#slots.some(({ isSlow }) => isSlow);
    if (areNeeded && spares.length < SPARE_COUNT) this.startAnother();
  }

  /**
   * Increments the check count of each busy executor, and demotes any that has been busy too
   * long.
   */
  look(): void {
    for (const slot of this.#slots) {
      if (slot.lane === undefined || slot.hasLowPriority || !slot.isReady) continue;
      // Do not lower the priority while a module is loading. Lowering it would move the sessions to another
      // executor, where they would load the module again. Every call would then repeat this cycle.
      if (++slot.checkCount >= SLOW_CHECKS && !slot.isLoading) this.demote(slot);
    }
  }

  /** Must be called before the jobs that the results belong to are removed from the slot. */
  onResults({ isSlow, lane, beganMs }: ExecutorSlot): void {
    if (!isSlow) this.#slice?.onResults(lane === "short", beganMs);
  }

  /** Handles an executor's report of its running statement's CPU time. */
  onCpuUsed(slot: ExecutorSlot, cpuMs: Milliseconds): void {
    slot.hasUsedCpu = true;
    const isLenient = slot.lane === "short" || slot.isNew;
    const slowMs = isLenient ? SLOW_CPU_MS_LENIENT : slot.isCold ? SLOW_CPU_MS_COLD : SLOW_CPU_MS;
    if (slot.isBusy && cpuMs >= slowMs) this.demote(slot);
  }

  /** Demotes an executor, unless too many others are reserved for slow statements. */
  demote(slot: ExecutorSlot): void {
    const slowMax = Math.min(EXTRA_MAX, this.countMax - 1);
    if (slot.isSlow || this.#slots.filter(({ isSlow }) => isSlow).length < slowMax) slot.demote();
    if (slot.isSlow && this.#slots.length === 1) this.startAnother();
  }

  /** @returns the replacement, which has not been started */
  replace(lost: ExecutorSlot): ExecutorSlot {
    return this.#slots[this.#slots.indexOf(lost)] = this.#makeSlot(lost.name);
  }

  /**
   * @returns false if the executor must be kept, because it has an open transaction or is the last executor
   * for short statements
   */
  remove(slot: ExecutorSlot): boolean {
    const at = this.#slots.indexOf(slot);
    const isLast = !this.#slots.some((other) => other !== slot && !other.isSlow);
    if (at < 0 || isLast || slot.isInTransaction) return false;
    this.#slots.splice(at, 1);
    return true;
  }

  #make(): ExecutorSlot {
    return this.#makeSlot(`executor-${++this.#lastNumber}`);
  }

  /** The number of executors that should be replaced by an additional one. */
  get #extraCount(): number {
    return this.#slots.filter((slot) => slot.isSlow || slot.isInTransaction || isStalled(slot)).length;
  }

  #mayStart(): boolean {
    return this.#slots.length < Math.min(this.#count + Math.min(this.#extraCount, EXTRA_MAX), this.countMax);
  }

  /** Whether an executor is starting, or `startAnother` would start one. */
  isAnotherComing(): boolean {
    return !this.isStartPaused && (this.#mayStart() || this.#slots.some(({ isReady }) => !isReady));
  }

  #isIdle(slot: ExecutorSlot): boolean {
    return !slot.isBusy && !slot.isOversized && slot.senders.size === 0 && this.#isUp(slot);
  }

  /**
   * Whether the executor accepts work. Normally, an executor must finish starting first. If the pool has only
   * one executor, that executor accepts work during startup, because no other could run the work sooner.
   */
  #isUp(slot: ExecutorSlot): boolean {
    return slot.isReady || (this.#slots.length === 1 && !this.isStartPaused);
  }
}
