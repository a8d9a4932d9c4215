import { fromErrorRecord, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";
import type { Database, View } from "../../pages/database.ts";
import { type ActiveStatement, cancelledByOthers } from "../monitoring/active_statement.ts";
import { type QueryCosts, type ReadLane, SLOW_MS_MIN } from "../scheduling/costs.ts";
import type { Claim, Isolation } from "../scheduling/isolation.ts";
import { isSpooled, type LossCause, type PoolQuery, type QueryJob, RERUNS_MAX, workOf } from "./job.ts";
import type { ReadJob, ReadResults, ResultPart } from "../messages.ts";
import { unpackResponses } from "../packed_results.ts";
import type { SlowStatements } from "../monitoring/slow_statements.ts";
import type { EncodedFields } from "../../sql/values.ts";
import { cacheKeyOf } from "../../sql_text/statement_options.ts";
import { type ExecutorSlot, type ExecutorSlots, SLOW_CPU_MS_COLD } from "./slots.ts";
import { type Fits, ReadQueue } from "./read_queue.ts";
import { HeldExecutors, isFreeSoon } from "../scheduling/held_executors.ts";
import { CopyHolders } from "../scheduling/copy_holders.ts";
import type { StatementStatistics } from "../monitoring/statement_statistics.ts";

interface ReaderPoolDeps {
  readonly clock: Clock;
  readonly endOfTurn: EndOfTurn;
  readonly slow: SlowStatements;
  readonly statistics?: StatementStatistics;
  readonly newJobId: () => number;
  /** The memory for the sessions of one executor. */
  readonly sessionBytesMax: number;
  readonly isolation?: Isolation | undefined;
}

/** Maximum number of queries per message. The executor hands back any queries that are stuck behind a slow one. */
const READS_PER_MESSAGE_MAX: Readonly<Record<ReadLane, number>> = { short: 64, unknown: 16, long: 8 };
/**
 * How long new short queries wait for an executor that is already running short queries. After that, they are
 * sent to another executor.
 */
const GATHER_MS = 1;
/** How long a short query waits for the executor that has its session, if others have no space for one. */
const HOME_MS = 10;

/** The queries that one pass over the lanes may send. See `HeldExecutors.yields`. */
type Pass = "all" | "first" | "yielding";
const ONE_PASS: readonly Pass[] = ["all"];
const SHARED_PASSES: readonly Pass[] = ["first", "yielding"];

interface NextMessage {
  readonly slot: ExecutorSlot;
  readonly fits: Fits<QueryJob>;
}

/** Queues queries and sends them to executors in batches, grouped by expected duration. */
export class ReaderPool {
  readonly holders: CopyHolders;
  readonly #deps: ReaderPoolDeps;
  readonly #slots: ExecutorSlots;
  readonly #costs: QueryCosts;
  readonly #waiting = new ReadQueue<QueryJob>();
  /** The number of each database's latest turn in `#nextTurn`. */
  readonly #turns = new WeakMap<Database, number>();
  /** The executor that last received each database's short queries. */
  readonly #homes = new WeakMap<Database, ExecutorSlot>();
  /** The CPU time of each database's latest query of unknown cost, which is the best guess for its next one. */
  readonly #unknownMs = new WeakMap<Database, Milliseconds>();
  readonly #flows = new WeakMap<Database, Record<string, object>>();
  #turnCount = 0;
  #isDispatchDue = false;
  #isGathering = false;
  #stopped = false;
  /** The executor that most recently received short queries. */
  #short: { readonly slot: ExecutorSlot; readonly beganMs: Milliseconds } | undefined;

  constructor(deps: ReaderPoolDeps, slots: ExecutorSlots, costs: QueryCosts) {
    this.#deps = deps;
    this.#slots = slots;
    this.#costs = costs;
    this.holders = new CopyHolders(slots, deps.sessionBytesMax);
  }

  get waitingCount(): number {
    return this.#waiting.length;
  }

  get claims(): Claim[] {
    return this.#waiting.all().map(claimOf);
  }

  /**
   * Runs a query against an open view. The caller closes the view afterward.
   * @param isOnProbation if true, the query is not batched with other queries, because it may crash its
   * executor
   */
  read(view: View, query: PoolQuery, isOnProbation: boolean): Promise<EncodedFields> {
    const { length } = this.#waiting;
    if (length >= LIMITS.readQueueLengthMax && !this.#displaceFor(view.database)) throw queueFull();
    const { signal, deadlineMs, timeoutMs, tokenId, otherViews, onPart, share: given, ...rest } = query;
    if (signal?.aborted) throw cancelled();
    const jobId = this.#deps.newJobId();
    const job = { jobId, databaseId: view.database.id, viewIndex: view.index, ...rest };
    return new Promise((resolve, reject) => {
      const settle = (outcome: EncodedFields | NodeError): void => {
        signal?.removeEventListener("abort", onAbort);
        if (!(outcome instanceof NodeError)) resolve(outcome);
        else if (outcome.code !== "cancelled" || signal?.aborted) reject(outcome);
        else reject(cancelledByOthers("Query stopped"));
      };
      const onAbort = (): void => void this.#cancel(jobId);
      signal?.addEventListener("abort", onAbort);
      const isAlone = isOnProbation || query.kind === "diff" || onPart !== undefined;
      const lane = isAlone
        ? "long"
        : query.kind === "live"
        ? query.live.lane
        : this.#costs.laneOf(cacheKeyOf(query));
      const isEstimated = lane === "long" && !isAlone && query.kind !== "pages";
      const expectedMs = isEstimated ? this.#costs.estimateMs(cacheKeyOf(query)) : undefined;
      const isFast = lane === "short" || (expectedMs ?? Infinity) < SLOW_MS_MIN;
      const share = query.kind === "pages" ? "none" : given ?? (isFast ? "fast" : "slow");
      const slowKind = onPart === undefined ? "slow" : "spooled";
      const variety = query.kind === "pages" ? "pages" : isFast ? share : `${slowKind} ${share}`;
      const queuedMs = this.#deps.clock.nowMs();
      this.#waiting.push({
        kind: "query",
        lane: this.holders.laneOf(view.database, query.sql, lane),
        flow: this.#flowOf(view.database, variety),
        share,
        expectedMs,
        job,
        tokenId,
        queuedMs,
        deadlineMs,
        timeoutMs: timeoutMs ?? deadlineMs - queuedMs,
        view,
        otherViews,
        onPart,
        settle,
      });
      this.#dispatchSoon();
    });
  }

  #flowOf(database: Database, variety: string): object {
    return this.#flows.getOrInsertComputed(database, () => ({}))[variety] ??= {};
  }

  /** Frees a place in a full queue, at the expense of a database with a longer backlog. */
  #displaceFor(database: Database): boolean {
    const displaced = this.#waiting.takeBehind(database);
    displaced?.settle(queueFull());
    return displaced !== undefined;
  }

  onResults(slot: ExecutorSlot, { jobIds, cpuMs, responses, tallies, isFull = false }: ReadResults): void {
    slot.isFull = isFull;
    unpackResponses(responses).forEach((outcome, i) => {
      const jobId = jobIds[i] as number;
      const isCancelled = slot.isCancelled(jobId);
      const read = slot.finishJob(jobId);
      if (read?.kind !== "query") return;
      // Do not record the time of a query that was rejected for trying to write. It never ran, so its time is
      // only one-time setup.
      const isRejected = !outcome.ok && outcome.error.code === "read_only";
      this.#ended(read, slot, isRejected ? 0 : cpuMs[i] as number);
      if (!read.isPreempted && !read.job.isRerun) {
        this.#deps.statistics?.add(read.view.database, tallies?.[i]);
      }
      if (read.isPreempted && read.isTrial) {
        this.#waiting.push({ ...asLong(read), flow: this.#flowOf(read.view.database, `slow ${read.share}`) });
      } else if (read.isPreempted) this.#waiting.putBack([asLong(read)]);
      else if (outcome.ok) read.settle(outcome.value);
      // After another error, such as `read_only`, the caller might run the canceled statement again.
      else if (isCancelled && outcome.error.code !== "cancelled") read.settle(cancelled());
      else read.settle(fromErrorRecord(outcome.error));
    });
  }

  onPart(slot: ExecutorSlot, { jobId, part, bytes }: ResultPart): void {
    const read = slot.job(jobId);
    if (read?.kind !== "query") return;
    if (!slot.isCancelled(jobId)) slot.restartWatch();
    const stored = read.onPart?.(part, bytes);
    if (stored !== undefined) slot.executor.pause?.(stored);
  }

  #ended({ job, view, lane, queuedMs, expectedMs }: QueryJob, slot: ExecutorSlot, cpuMs: Milliseconds): void {
    if (lane === "unknown") this.#unknownMs.set(view.database, cpuMs);
    // A cold run overstates the cost, so it may lower the estimate but not raise it.
    const isCold = slot.isNew ||
      (slot.isCold && !slot.isWarmFor(cacheKeyOf(job)) && cpuMs < SLOW_CPU_MS_COLD);
    // An ordinary run of a spooled query stops at the result limit, and so costs much less.
    if (job.parts === undefined && (!isCold || cpuMs < (expectedMs ?? 0))) {
      this.#costs.record(cacheKeyOf(job), cpuMs);
    }
    if (expectedMs !== undefined) slot.countRun(cacheKeyOf(job));
    if (job.kind === "pages") return;
    this.#deps.slow.ended("query", view.database.name, job.sql, queuedMs, slot.beganMs);
  }

  /** Returns the database's waiting and running queries, excluding page jobs such as backups. */
  active(database: string): ActiveStatement[] {
    const running = this.#slots.all.flatMap((slot) =>
      // An executor runs its queries sequentially, so all but the first are waiting.
      queriesOf(slot).map((read, i) => ({
        ...read,
        startedMs: slot.isReady && i === 0 ? slot.beganMs : undefined,
      }))
    );
    const waiting = this.#waiting.all().map((read) => ({ ...read, startedMs: undefined }));
    return [...running, ...waiting]
      .filter(({ job, view }) => job.kind !== "pages" && view.database.name === database)
      .map(({ job, tokenId, queuedMs, startedMs, spilledBytes }) => ({
        subject: job,
        tokenId,
        kind: "query",
        state: startedMs === undefined ? "waits_for_executor" : "running",
        sinceMs: queuedMs,
        stateSinceMs: startedMs ?? queuedMs,
        sql: job.sql,
        writtenBytes: spilledBytes,
        cancel: () => this.#cancel(job.jobId) ? "cancelled" : "stopping",
      }));
  }

  /** Stops an executor's query, which then waits with the long queries. */
  preempt(slot: ExecutorSlot): void {
    const [read, next] = queriesOf(slot);
    if (read === undefined || next !== undefined || slot.isCancelled(read.job.jobId)) return;
    read.isPreempted = true;
    slot.cancelJob(read.job.jobId);
  }

  /** Preempts the executor's query if it is a trial, and returns whether it is. Call it once a statement is slow. */
  endTrial(slot: ExecutorSlot): boolean {
    const isTrial = queriesOf(slot)[0]?.isTrial === true;
    if (isTrial) this.preempt(slot);
    return isTrial;
  }

  /** Requeues queries that the executor did not start because they were waiting behind a slow query. */
  onReturned(slot: ExecutorSlot, jobIds: readonly number[]): void {
    const again: QueryJob[] = [];
    for (const jobId of jobIds) {
      const isCancelled = slot.isCancelled(jobId);
      const read = slot.finishJob(jobId);
      if (read?.kind !== "query") continue;
      if (isCancelled) read.settle(cancelled());
      // The query may have become known as slow. If executors are scarce, it must not hold the last one.
      else if (this.#slots.isFull && this.#costs.isSlow(cacheKeyOf(read.job))) {
        again.push({ ...read, lane: "long" });
      } else again.push(read);
    }
    this.#waiting.putBack(again);
  }

  /** Rejects waiting queries whose deadline has passed. */
  rejectLate(nowMs: Milliseconds): void {
    for (const read of this.#waiting.takeWhere(({ deadlineMs }) => deadlineMs <= nowMs)) {
      const fix = this.#slots.isFull
        ? "--memory allows no further one, so raise it or try again"
        : "try again";
      read.settle(new NodeError("timeout", `Query timed out while waiting for an executor; ${fix}`));
    }
  }

  /**
   * Handles the queries of a lost executor. If it crashed or hung with only one query, that query fails. If it
   * had several, any of them may be the cause, so each is retried in a separate message.
   */
  onExecutorLost(slot: ExecutorSlot, reason: string, cause: LossCause): void {
    const reads = queriesOf(slot);
    const isCulprit = slot.isReady && reads.length === 1;
    const again: QueryJob[] = [];
    for (const read of reads) {
      const { killCount = 0 } = read;
      const alone = asLong(read);
      if (slot.isCancelled(read.job.jobId) && !read.isPreempted) read.settle(cancelled());
      else if (cause === "preempted" || !isCulprit) again.push(alone);
      else if (cause === "killed" && killCount < RERUNS_MAX) {
        again.push({ ...alone, killCount: killCount + 1 });
      } else {
        const code = this.#deps.clock.nowMs() >= read.deadlineMs ? "timeout" : "engine_failed";
        const { view: { database }, job } = read;
        if (job.kind !== "diff" && job.kind !== "changes" && workOf(database, job).statements.length > 0) {
          this.#deps.statistics?.addLost(database, job.sql, this.#deps.clock.nowMs() - slot.beganMs, code);
        }
        read.settle(new NodeError(code, `Query failed: its executor ${reason} and was replaced`));
      }
    }
    this.#waiting.putBack(again);
    this.rejectLate(this.#deps.clock.nowMs());
  }

  /**
   * Fails all queries.
   * @returns the executors that are still running a query
   */
  failAll(error: NodeError): ExecutorSlot[] {
    const busy = this.#slots.all.filter((slot) => queriesOf(slot).length > 0);
    for (const read of this.#waiting.takeWhere(() => true)) read.settle(error);
    for (const slot of busy) {
      for (const read of queriesOf(slot)) {
        slot.finishJob(read.job.jobId);
        read.settle(error);
      }
    }
    return busy;
  }

  stop(): void {
    this.#stopped = true;
  }

  #dispatchSoon(): void {
    if (this.#isDispatchDue) return;
    this.#isDispatchDue = true;
    this.#deps.endOfTurn(() => {
      this.#isDispatchDue = false;
      this.dispatch();
    });
  }

  /** Gives waiting queries to idle executors. */
  dispatch(): void {
    if (this.#stopped || this.#waiting.length === 0) return;
    const nowMs = this.#deps.clock.nowMs();
    // Under a memory budget, `Isolation` divides the executors instead.
    const isShared = this.#slots.hasSeveralDatabases && this.#deps.isolation === undefined;
    for (const pass of isShared ? SHARED_PASSES : ONE_PASS) {
      for (const lane of this.#waiting.lanes) {
        if (this.#waiting.lengthOf(lane) === 0) continue;
        const isGathered = lane === "short" && (this.#deps.isolation?.isUncontended ?? true);
        if (isGathered) this.#dispatchShort(pass, nowMs);
        else this.#dispatch(lane, pass, nowMs);
      }
    }
    if (this.#waiting.length === 0) return;
    if (
      isShared && this.#slots.all.some(({ isBusy, isSlow, hasUsedCpu }) => isBusy && (isSlow || hasUsedCpu))
    ) {
      for (const lane of this.#waiting.lanes) this.#dispatchTrial(lane, nowMs);
    }
    if (this.#waiting.length > 0) this.#slots.startAnother();
  }

  /** Sends one query beyond its database's share. See `HeldExecutors.allowsTrial`. */
  #dispatchTrial(lane: ReadLane, nowMs: Milliseconds): void {
    const slot = this.#slots.forUnknown(Infinity).find(({ isInTransaction }) => !isInTransaction);
    if (slot === undefined) return;
    const held = new HeldExecutors(this.#slots, nowMs);
    const trial = this.#waiting.heads(lane).find((read) =>
      held.allowsTrial(read, this.#msOf(read) >= SLOW_MS_MIN)
    );
    if (trial === undefined) return;
    trial.isTrial = true;
    this.#send(slot, lane, nowMs, (read) => read === trial);
  }

  /** Selects the queries of a pass. The result is outdated once a message of longer queries has been sent. */
  #inPass(pass: Pass, nowMs: Milliseconds): Fits<QueryJob> {
    if (pass === "all") return () => true;
    const held = new HeldExecutors(this.#slots, nowMs);
    return (read) => held.yields(read) === (pass === "yielding") && held.allows(read);
  }

  /**
   * Sends all short queries to the same executor unless that executor falls behind. A message with many
   * queries costs little more than a message with one.
   */
  #dispatchShort(pass: Pass, nowMs: Milliseconds): void {
    // Any query may turn out to be slow, above all after one that has overrun, and a transaction cannot move away.
    const avoidsTransactions = pass === "yielding" || (pass === "first" && this.#slots.all.some(isFreeSoon));
    const free = this.#slots.forShort().filter((slot) => !avoidsTransactions || !slot.isInTransaction);
    if (free.length === 0) return;
    const fits = this.#inPass(pass, nowMs);
    if (free.some(({ isFull }) => isFull)) return this.#dispatchHome(free, fits, nowMs);
    for (const slot of free) {
      if (!this.#waiting.heads("short").some(fits)) return;
      const last = this.#short;
      const isComing = last?.slot.isBusy && last.slot.beganMs === last.beganMs &&
        nowMs - last.beganMs < GATHER_MS;
      if (isComing && this.#waiting.lengthOf("short") < READS_PER_MESSAGE_MAX.short) return this.#gather();
      this.#short = { slot, beganMs: nowMs };
      this.#send(slot, "short", nowMs, fits);
    }
  }

  /** Divides the databases among the executors, so that scarce memory does not hold any session twice. */
  #dispatchHome(free: readonly ExecutorSlot[], fits: Fits<QueryJob>, nowMs: Milliseconds): void {
    const isNear = (home: ExecutorSlot): boolean =>
      home.isBusy
        ? !home.isLost && home.lane === "short" && nowMs - home.beganMs < HOME_MS
        : free.includes(home);
    for (const slot of free) {
      const hasBacklog = this.#waiting.lengthOf("short") >= READS_PER_MESSAGE_MAX.short;
      const belongsHere = ({ view, queuedMs }: QueryJob): boolean => {
        const home = this.#homes.get(view.database) ?? slot;
        if (home === slot || !isNear(home) || nowMs - queuedMs >= HOME_MS) return true;
        // A database with concurrent queries is busy enough for several executors.
        if (!queriesOf(home).some((running) => running.view.database === view.database)) return false;
        if (nowMs - home.beganMs >= GATHER_MS) return true;
        this.#gather();
        return false;
      };
      this.#send(slot, "short", nowMs, (read) => fits(read) && (hasBacklog || belongsHere(read)));
    }
  }

  /** Sends a lane's waiting queries. Using one executor can make the others ineligible, so each message starts over. */
  #dispatch(lane: ReadLane, pass: Pass, nowMs: Milliseconds): void {
    const { isolation } = this.#deps;
    while (this.#waiting.lengthOf(lane) > 0 && this.#slots.idle.length > 0) {
      const next = isolation === undefined
        ? this.#next(lane, this.#inPass(pass, nowMs))
        : this.#nextTurn(lane, isolation);
      if (next === undefined) return;
      this.#send(next.slot, lane, nowMs, next.fits);
    }
  }

  #freeFor({ lane, queuedMs }: QueryJob): ExecutorSlot[] {
    if (lane === "short") return this.#slots.forShort();
    return lane === "long" ? this.#slots.forLong("query", queuedMs) : this.#slots.forUnknown(queuedMs);
  }

  /** Chooses the next message. Other queries overtake a spooled query that would delay a transaction. */
  #next(lane: ReadLane, fits: Fits<QueryJob>): NextMessage | undefined {
    for (const read of this.#waiting.heads(lane).filter(fits)) {
      const slots = this.holders.choose(read, this.#freeFor(read));
      if (slots.length === 0) return undefined;
      const slot = slots.find(({ isInTransaction }) => !isInTransaction || !isSpooled(read));
      // Long queries share a message only within a flow, so that a wrong estimate delays no other database.
      if (slot !== undefined) return { slot, fits: lane === "long" ? inFlowOf(read) : fits };
    }
    return undefined;
  }

  /** Chooses the next message for the least recently served database that may use an executor. */
  #nextTurn(lane: ReadLane, isolation: Isolation): NextMessage | undefined {
    const turnOf = ({ view }: QueryJob): number => this.#turns.get(view.database) ?? 0;
    for (const read of [...this.#waiting.heads(lane)].sort((a, b) => turnOf(a) - turnOf(b))) {
      const free = this.#freeFor(read);
      const [slot] = read.job.kind === "pages" && free.length > 0
        ? free
        : isolation.choose(claimOf(read), this.holders.choose(read, free));
      if (slot === undefined) continue;
      this.#turns.set(read.view.database, ++this.#turnCount);
      return { slot, fits: inFlowOf(read) };
    }
    return undefined;
  }

  #gather(): void {
    if (this.#isGathering) return;
    this.#isGathering = true;
    this.#deps.clock.after(GATHER_MS, () => {
      this.#isGathering = false;
      this.dispatch();
    });
  }

  #send(slot: ExecutorSlot, lane: ReadLane, nowMs: Milliseconds, fits: Fits<QueryJob>): void {
    // Each executor gets only its part of the long queries.
    const part = lane === "long"
      ? Math.ceil(this.#waiting.lengthOf(lane) / this.#slots.all.length)
      : Infinity;
    const countMax = Math.min(part, READS_PER_MESSAGE_MAX[lane]);
    const reads = this.#waiting.take(lane, countMax, fits, this.#msOf).filter(isReadable);
    if (reads.length === 0) return;
    const started = reads.map((job) => ({
      job,
      jobId: job.job.jobId,
      runMsMax: Math.min(job.deadlineMs - nowMs, job.job.parts?.stallMs ?? Infinity),
      timeoutMs: job.timeoutMs,
    }));
    const jobs = reads.map(({ job, deadlineMs }): ReadJob => ({ ...job, runMsMax: deadlineMs - nowMs }));
    const databases = new Set(reads.map(({ view }) => view.database));
    if (lane === "short") { for (const database of databases) this.#homes.set(database, slot); }
    for (const { otherViews } of reads) otherViews?.forEach(({ database }) => databases.add(database));
    const updates = [...databases].flatMap((database) =>
      slot.follow(database, this.#deps.sessionBytesMax).readAll()
    );
    // A short query's trial holds its executor like a query of unknown cost.
    slot.begin(started, reads[0]!.isTrial ? "unknown" : lane, nowMs);
    for (const { job, view } of reads) if (job.kind !== "pages") this.#slots.noteUse(view.database);
    // This executor may be busy for a while, so keep spares. The exception is an executor that is only
    // packing archive pages and has no writer sessions. Starting an executor costs as much as packing 10,000
    // pages.
    if (lane !== "short" && (!slot.isPacking || slot.writers.size > 0)) this.#slots.keepSpares();
    const isColdRun = ({ job, expectedMs }: QueryJob): boolean =>
      expectedMs !== undefined && !slot.isWarmFor(cacheKeyOf(job));
    if (slot.lane === "long" && jobs.some((job) => this.#costs.isSlow(cacheKeyOf(job)))) {
      this.#slots.demote(slot);
    } else slot.isCold = reads.some(isColdRun);
    slot.post({ kind: "read", jobs, updates });
  }

  /** Returns the time that a query is assumed to add to its message. */
  readonly #msOf = ({ lane, expectedMs = Infinity, view }: QueryJob): Milliseconds => {
    if (lane === "long") return expectedMs;
    return lane === "unknown" && this.#slots.hasSeveralDatabases
      ? this.#unknownMs.get(view.database) ?? 0
      : 0;
  };

  /** @returns true if the query was still queued, or false if its executor has to stop it */
  #cancel(jobId: number): boolean {
    const [waiting] = this.#waiting.takeWhere(({ job }) => job.jobId === jobId);
    waiting?.settle(cancelled());
    // If the query was already sent, wait for its executor to respond, which takes under a millisecond. The
    // view must stay open until then, because the executor is still reading from it.
    const slot = this.#slots.all.find((slot) => slot.runs(jobId));
    const running = slot?.job(jobId);
    if (running?.kind === "query") running.isPreempted = false;
    slot?.cancelJob(jobId);
    return waiting !== undefined;
  }
}

function queriesOf(slot: ExecutorSlot): QueryJob[] {
  return slot.jobs.filter((job) => job.kind === "query");
}

function asLong(read: QueryJob): QueryJob {
  return { ...read, lane: "long", expectedMs: undefined, isPreempted: false, isTrial: false };
}

function claimOf(read: QueryJob): Claim {
  return { kind: "query", database: read.view.database, lane: read.lane, isSpooled: isSpooled(read) };
}

function inFlowOf({ flow }: QueryJob): Fits<QueryJob> {
  return (other) => other.flow === flow;
}

function queueFull(): NodeError {
  const value = LIMITS.readQueueLengthMax;
  const message = `Cannot run query: ${value} queries are already waiting; try again later`;
  return new NodeError("queue_full", message, { limit: { name: "readQueueLengthMax", value } });
}

function cancelled(): NodeError {
  return new NodeError("cancelled", "Query stopped: the caller cancelled it");
}

/**
 * Rejects the query and returns false if its view has expired. For example, a view expires when a snapshot
 * replaces its database. The executor must not read the old database after that.
 */
function isReadable({ view, otherViews, settle }: QueryJob): boolean {
  try {
    view.requireRetained();
    otherViews?.forEach((other) => other.requireRetained());
    return true;
  } catch (error) {
    settle(error as NodeError);
    return false;
  }
}
