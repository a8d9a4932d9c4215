import { assert } from "../base/assert.ts";
import type { GroupId, Milliseconds } from "../base/ids.ts";
import type { SegmentInfo } from "../log/segment_table.ts";
import type { Database } from "../pages/database.ts";
import { FeedCursor } from "../pages/feed.ts";
import type { ReadLane } from "./costs.ts";
import type { Job } from "./job.ts";
import type { MessageFromExecutor, MessageToExecutor } from "./messages.ts";
import type { Work } from "./quarantine.ts";

/** The log's segments and a number that changes whenever they do. */
export interface Segments {
  readonly version: number;
  readonly list: readonly SegmentInfo[];
}

/** An executor process, or its twin in the simulator's thread. */
export interface Executor {
  post(message: MessageToExecutor): void;
  /** The job ends soon if it runs, now or later; 0 for none. */
  stopJob(jobId: number): void;
  /** From now on the operating system prefers others. That cannot be taken back. */
  giveWay(): void;
  /**
   * Ends it at once, whatever it does.
   *
   * @param isHung it has not stopped at its time limit: it may live for some seconds, until it is known whether it computes
   */
  terminate(isHung?: boolean): void;
}

/** Starts an executor. `onMessage` and `onDied` are called later, on the main thread. A failed start calls `onDied` and does not throw. */
export type StartExecutor = (options: {
  readonly name: string;
  /** The executor may write files of the data folder. */
  readonly mayWrite: boolean;
  readonly onMessage: (message: MessageFromExecutor) => void;
  /** @param isCulprit it ended because of what it ran */
  readonly onDied: (reason: string, isCulprit: boolean) => void;
}) => Executor;

interface StartedJob {
  readonly jobId: number;
  readonly job: Job;
  readonly runMsMax: Milliseconds;
}

/** How long an executor may overrun the time limit of its job before it is taken for hung and replaced. */
const HUNG_GRACE_MS = 1_000;
const NEW_MS: Milliseconds = 1_000;
/** How long it may take to start: on a machine that is much too busy, seconds. */
const START_MS_MAX = 30_000;

/** One executor of the pool: what it knows, what it runs, and until when it may. */
export class ExecutorSlot {
  readonly name: string;
  readonly #start: () => Executor;
  #executor: Executor | undefined;
  /** How far the databases that are read there are known there, least recently used first. */
  readonly #cursors = new Map<Database, FeedCursor>();
  readonly #segments: (groupId: GroupId) => Segments;
  /** Version of the segments of each group that it knows. */
  readonly #segmentsVersions = new Map<GroupId, number>();
  /** When it came up. */
  readyMs: Milliseconds = Infinity;
  isLost = false;
  /** What ran there when it was lost, if that was alone. */
  lostWork: Work | undefined;
  /** The executor gives way to others, and is for statements that take long. */
  isSlow = false;
  /** It has run such a statement. */
  mayBeLarge = false;
  /** Databases whose writer session is there, and those of them that have a transaction open. */
  readonly writers = new Set<Database>();
  readonly transactions = new Set<Database>();
  /** How often the executor was seen with its present message. */
  looks = 0;
  /** It is loading a procedure's module. */
  isLoading = false;
  /** Lane of the present message, and when that began. */
  lane: ReadLane | undefined;
  beganMs: Milliseconds = -Infinity;
  /** Jobs of the present message, in the order in which that is answered, with the time each job may take. */
  readonly #jobs = new Map<number, StartedJob>();
  /** Jobs that must stop. The executor is told of one at a time, the first. */
  readonly #cancelled = new Set<number>();
  #shownJobId = 0;
  /** The job that ran at the last look, and when it must have ended. */
  #watched = 0;
  #deadlineMs: Milliseconds = Infinity;
  #idleSinceMs: Milliseconds | undefined;

  constructor(name: string, segments: (groupId: GroupId) => Segments, start: () => Executor) {
    this.name = name;
    this.#segments = segments;
    this.#start = start;
  }

  /** Starts the process, if it is not running: that keeps the main thread for some milliseconds. */
  get executor(): Executor {
    return this.#executor ??= this.#start();
  }

  /** Sends a message, with the segments of the group's log if they are others than before. */
  post(message: MessageToExecutor): void {
    assert(!this.isLost, () => `${this.name} is lost`);
    const { groupId } = message;
    const { version, list } = this.#segments(groupId);
    if (this.#segmentsVersions.get(groupId) === version) return this.executor.post(message);
    this.#segmentsVersions.set(groupId, version);
    this.executor.post({ ...message, segments: list });
  }

  knowsSegments(groupId: GroupId): boolean {
    return this.#segmentsVersions.get(groupId) === this.#segments(groupId).version;
  }

  /** What is new in a database that is read there now. @param countMax so many databases stay open */
  follow(database: Database, countMax: number): FeedCursor {
    const cursor = this.#cursors.get(database) ?? new FeedCursor(database, "published");
    this.#cursors.delete(database);
    this.#cursors.set(database, cursor);
    const [oldest] = this.#cursors.keys();
    if (this.#cursors.size > countMax && oldest !== undefined) this.forget(oldest);
    return cursor;
  }

  /** The executor's readers forget a database. */
  forget(database: Database): void {
    const { groupId, id: databaseId } = database;
    if (!this.#cursors.delete(database)) return;
    this.post({ kind: "close", groupId, databaseId, session: "reader" });
  }

  forgetGroup(groupId: GroupId): void {
    for (const database of this.#cursors.keys()) if (database.groupId === groupId) this.forget(database);
  }

  terminate(isHung = false): void {
    this.#executor?.terminate(isHung);
  }

  get isBusy(): boolean {
    return this.#jobs.size > 0;
  }

  /** What it runs; queries run one after the other. */
  get jobs(): Job[] {
    return Array.from(this.#jobs.values(), ({ job }) => job);
  }

  runs(jobId: number): boolean {
    return this.#jobs.has(jobId);
  }

  /** How long it has had nothing to do, seen from tick to tick. */
  idleMs(nowMs: Milliseconds): Milliseconds {
    if (this.isBusy || this.#executor === undefined) this.#idleSinceMs = undefined;
    return nowMs - (this.#idleSinceMs ??= nowMs);
  }

  get isReady(): boolean {
    return this.readyMs < Infinity;
  }

  /** The executor has come up. What it was given before begins only now. */
  ready(nowMs: Milliseconds): void {
    this.readyMs = nowMs;
    this.beganMs = nowMs;
    this.looks = 0;
    this.#watched = 0;
  }

  /** The executor had just started when its present message began: everything is slow there at first. */
  get isNew(): boolean {
    return this.beganMs - this.readyMs < NEW_MS;
  }

  /** One message with these jobs. */
  begin(jobs: readonly StartedJob[], lane: ReadLane, nowMs: Milliseconds): void {
    const wasIdle = !this.isBusy;
    this.#idleSinceMs = undefined;
    this.lane = lane;
    this.beganMs = nowMs;
    this.looks = 0;
    for (const job of jobs) this.#jobs.set(job.jobId, job);
    if (this.isSlow && !this.isPacking) this.mayBeLarge = true;
    if (wasIdle) this.#watch(jobs[0]?.jobId ?? 0, nowMs);
  }

  /** What it runs takes long. */
  giveWay(): void {
    this.isSlow = true;
    if (!this.isPacking) this.mayBeLarge = true;
    this.executor.giveWay();
  }

  /** It only packs pages for the archive: pieces of a known size, which come again every few seconds. */
  get isPacking(): boolean {
    return this.jobs.every((job) => job.kind === "query" && job.job.pages?.kind === "pack");
  }

  /** A transaction is open there, which must not wait for long. */
  get isInTransaction(): boolean {
    return this.transactions.size > 0;
  }

  cancelJob(jobId: number): void {
    this.#cancelled.add(jobId);
    this.#showCancelled();
  }

  isCancelled(jobId: number): boolean {
    return this.#cancelled.has(jobId);
  }

  /** @returns the job, which was answered, or came back */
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

  /** The time a job may take counts from when all before it were answered, so jobs behind a slow one are not blamed. */
  isHung(nowMs: Milliseconds): boolean {
    const [oldest] = this.#jobs.keys();
    if (oldest === undefined) return false;
    if (oldest !== this.#watched) this.#watch(oldest, nowMs);
    return nowMs > this.#deadlineMs;
  }

  #watch(jobId: number, nowMs: Milliseconds): void {
    this.#watched = jobId;
    const { runMsMax = Infinity } = this.#jobs.get(jobId) ?? {};
    // The limit may have passed already: the executor says so, and is not to be blamed.
    this.#deadlineMs = nowMs + Math.max(0, runMsMax) + HUNG_GRACE_MS + (this.isReady ? 0 : START_MS_MAX);
  }
}

/** CPU time after which a statement is slow: its executor gives way to others, and another one takes its place. */
const SLOW_CPU_MS = 100;
/** The limit for statements that are known to be short, and for new executors, whose code is not compiled yet. */
const SLOW_CPU_MS_LENIENT = 1_000;
/**
 * An executor that is seen with the same message this many times, 10 ms apart, is stalled. It may be waiting for a core or a disk, or
 * running one long operation during which it cannot report. Another executor may start, but the stalled one keeps its priority and its
 * sessions. Checks are counted because elapsed time would include delays of the main thread.
 */
const STALLED_LOOKS = 100;
/** After this many checks it gives way without a report. A statement below the CPU limit gets here only with less than 2% of a core. */
const SLOW_LOOKS = 500;
/** Executors beyond those for short work: with statements that run for long, or kept for a transaction. */
export const EXTRA_MAX = 16;

function isStalled({ isBusy, looks }: ExecutorSlot): boolean {
  return isBusy && looks >= STALLED_LOOKS;
}

/** The executors that run queries and writes, all of one kind: who may take what, and when another one starts. */
export class ExecutorSlots {
  readonly #makeSlot: (name: string) => ExecutorSlot;
  /** How many there are for short work. */
  readonly #count: number;
  readonly #slots: ExecutorSlot[] = [];
  #lastNumber = 0;
  /** An executor failed to start, and the next attempt is not due yet. Work waits for the running executors. */
  isStartPaused = false;

  constructor(count: number, makeSlot: (name: string) => ExecutorSlot) {
    this.#count = count;
    this.#makeSlot = makeSlot;
    this.#slots.push(this.#make());
  }

  get all(): readonly ExecutorSlot[] {
    return this.#slots;
  }

  /** Idle ones for what is known to be short, those without writer sessions first. */
  forShort(): ExecutorSlot[] {
    const free = this.#slots.filter((slot) => this.#isIdle(slot) && (!slot.isSlow || this.isStartPaused));
    const isWriter = ({ writers }: ExecutorSlot): boolean => writers.size > 0;
    return [...free.filter((slot) => !isWriter(slot)), ...free.filter(isWriter)];
  }

  /** Idle ones for a write that is not known to take long. An unknown one keeps away from transactions. */
  forWrite(lane: ReadLane): ExecutorSlot[] {
    const idle = this.#slots.filter((slot) => this.#isIdle(slot));
    const free = idle.filter((slot) => !slot.isSlow && (lane === "short" || !slot.isInTransaction));
    return free.length > 0 || this.#isAnotherComing() ? free : idle;
  }

  /**
   * Idle ones for what may take long: none that a transaction needs, and not the last one that is left for
   * short work, unless there never was another.
   */
  forAny(): ExecutorSlot[] {
    const normal = this.#slots.filter((slot) =>
      !slot.isSlow && !slot.isInTransaction && (slot.isReady || !this.isStartPaused)
    );
    const taken = normal.filter((slot) => (slot.isBusy && slot.lane !== "short") || isStalled(slot)).length;
    if (normal.length > 1 && taken + 1 >= normal.length) return [];
    const free = normal.filter((slot) => this.#isIdle(slot)).toReversed();
    // Better behind somebody's transaction than never.
    return normal.length > 0 || this.#isAnotherComing()
      ? free
      : this.#slots.filter((slot) => this.#isIdle(slot));
  }

  /** Idle ones for what is known to take long: those that give way to others first. */
  forLong(): ExecutorSlot[] {
    const isFree = (slot: ExecutorSlot): boolean =>
      slot.isSlow && !slot.isInTransaction && this.#isIdle(slot);
    return [...this.#slots.filter(isFree), ...this.forAny()];
  }

  /** Work waits: starts another executor if there may be one. One at a time, since the next one may be enough. */
  startAnother(): void {
    if (this.isStartPaused) return;
    // After a failed start, a slot without a process may be waiting for its next attempt.
    let slot = this.#slots.find(({ isReady }) => !isReady);
    if (slot === undefined && this.#mayStart()) this.#slots.push(slot = this.#make());
    void slot?.executor;
  }

  /** Counts how long each executor has been running its message. */
  look(): void {
    for (const slot of this.#slots) {
      if (slot.lane === undefined || slot.isSlow || !slot.isReady) continue;
      // If it gave way while loading, its sessions would move and load their modules again, call after call.
      if (++slot.looks >= SLOW_LOOKS && !slot.isLoading) this.giveWay(slot);
    }
  }

  /** The executor reported the CPU time of its running statement. */
  onCpuUsed(slot: ExecutorSlot, cpuMs: Milliseconds): void {
    const isLenient = slot.lane === "short" || slot.isNew;
    if (slot.isBusy && cpuMs >= (isLenient ? SLOW_CPU_MS_LENIENT : SLOW_CPU_MS)) this.giveWay(slot);
  }

  /** What it runs takes long. Beyond the limit it is left as it is. */
  giveWay(slot: ExecutorSlot): void {
    if (!slot.isSlow && this.#slots.filter(({ isSlow }) => isSlow).length < EXTRA_MAX) slot.giveWay();
  }

  /** @returns the one in its place, which is not started yet */
  replace(lost: ExecutorSlot): ExecutorSlot {
    return this.#slots[this.#slots.indexOf(lost)] = this.#makeSlot(lost.name);
  }

  /** @returns false when it has to stay: it has a transaction, or is the last one for short work */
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

  #mayStart(): boolean {
    const extra = this.#slots.filter((slot) => slot.isSlow || slot.isInTransaction || isStalled(slot)).length;
    return this.#slots.length < this.#count + Math.min(extra, EXTRA_MAX);
  }

  #isAnotherComing(): boolean {
    return !this.isStartPaused && (this.#mayStart() || this.#slots.some(({ isReady }) => !isReady));
  }

  #isIdle(slot: ExecutorSlot): boolean {
    return !slot.isBusy && this.#isUp(slot);
  }

  /** The first one gets work while it still starts: nobody else could do it sooner. */
  #isUp(slot: ExecutorSlot): boolean {
    return slot.isReady || (this.#slots.length === 1 && !this.isStartPaused);
  }
}
