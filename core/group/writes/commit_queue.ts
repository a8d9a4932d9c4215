import { NodeError } from "../../base/errors.ts";
import type { LogIndex, Milliseconds, Term } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { ActiveStatement } from "../../executor/monitoring/active_statement.ts";
import type { Log } from "../../log/log.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { describePending, type PendingWrite } from "./pending_write.ts";

/** Identifies an entry in this node's log. */
export interface EntryAt {
  readonly index: LogIndex;
  readonly term: Term;
}

export interface Committed {
  readonly index: LogIndex;
  /** The commit time. Omitted if the entry is not a write batch or if leadership was lost before the commit. */
  readonly committedMs?: Milliseconds | undefined;
}

/** A caller that is waiting for an entry to commit. */
export interface CommitWaiter {
  readonly deadlineMs: Milliseconds;
  /**
   * The write that is waiting. Omitted if the waiter belongs to an operation that `NodeService.activity`
   * already lists.
   */
  readonly write?: PendingWrite;
  /**
   * Called once, with either the commit or an error. The error explains why the commit failed or why its
   * outcome is unknown.
   */
  readonly settle: (fate: Committed | NodeError) => void;
}

/** The timestamps of a batch's stages and its number of successful writes. */
export interface BatchTimes {
  readonly writes: number;
  /** The total time that these writes spent in the queue. */
  readonly queueMs: Milliseconds;
  /** When the batch left the queue. */
  readonly startedMs: Milliseconds;
  /** When the batch's results came back from the executor. */
  readonly ranMs: Milliseconds;
  /** The time that the executor spent on the batch. */
  readonly executorMs: Milliseconds;
  loggedMs?: Milliseconds;
  durableMs?: Milliseconds;
}

/** The time spent in each stage, summed over all writes. */
export interface StageTotals {
  writes: number;
  queueMs: Milliseconds;
  sqliteMs: Milliseconds;
  /** The part of `sqliteMs` that was spent in the executor, excluding the round trip. */
  executorMs: Milliseconds;
  logMs: Milliseconds;
  fsyncMs: Milliseconds;
  networkMs: Milliseconds;
}

interface Logged {
  readonly at: EntryAt;
  waiters: readonly CommitWaiter[];
  times: BatchTimes | undefined;
}

interface CommitQueueDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly store: Pick<PageStore, "publishedIndex">;
  readonly log: Pick<Log, "termAt">;
}

/**
 * The callers that are waiting for log entries to commit, ordered by index. A batch of writes commits as a
 * whole.
 *
 * Callers keep waiting after this node loses leadership. The entry that eventually commits at a caller's
 * index shows whether its write succeeded. Most writes therefore get a definite result despite a leader
 * change (promise 5).
 *
 * The clock is read once per batch, append, sync and publish, never per write.
 */
export class CommitQueue {
  readonly totals: StageTotals = {
    writes: 0,
    queueMs: 0,
    sqliteMs: 0,
    executorMs: 0,
    logMs: 0,
    fsyncMs: 0,
    networkMs: 0,
  };
  readonly #deps: CommitQueueDeps;
  /** Sorted by ascending index. */
  #queue: Logged[] = [];
  #isStopped = false;

  constructor(deps: CommitQueueDeps) {
    this.#deps = deps;
  }

  get waitingCount(): number {
    return this.#queue.reduce((sum, { waiters }) => sum + waiters.length, 0);
  }

  /** @param times the timestamps of the batch in this entry */
  add(at: EntryAt, waiters: readonly CommitWaiter[], times?: BatchTimes): void {
    const logged = { at, waiters, times };
    if (at.index <= this.#deps.store.publishedIndex) return this.#settle(logged);
    if (this.#isStopped) return giveUp(logged);
    const place = this.#queue.findLastIndex((other) => other.at.index <= at.index) + 1;
    this.#queue.splice(place, 0, logged);
  }

  /**
   * Returns a database's writes that are waiting for a commit. A write waits either for its own entry or for
   * the state that it read.
   */
  active(database: string): ActiveStatement[] {
    return this.#queue.flatMap(({ waiters, times }) =>
      waiters.flatMap(({ write }) =>
        write?.request.database !== database ? [] : [
          describePending(
            write,
            { state: "waits_for_majority", stateSinceMs: times?.ranMs },
            () => "logged",
          ),
        ]
      )
    );
  }

  /** Call when the entries up to `index` have been written to the log file. */
  appended(index: LogIndex): void {
    this.#note("loggedMs", index);
  }

  /** Call when the entries up to `index` are durable on this node. */
  synced(index: LogIndex): void {
    this.#note("durableMs", index);
  }

  #note(stage: "loggedMs" | "durableMs", index: LogIndex): void {
    let nowMs: Milliseconds | undefined;
    for (const { at, times } of this.#queue) {
      if (at.index > index) break;
      if (times !== undefined) times[stage] ??= nowMs ??= this.#deps.clock.nowMs();
    }
  }

  /** Settles the waiters up to `index`. Another leader may have committed different entries at those indexes. */
  published(index: LogIndex): void {
    let count = 0;
    while (count < this.#queue.length && (this.#queue[count] as Logged).at.index <= index) count++;
    if (count === 0) return;
    const nowMs = this.#deps.clock.nowMs();
    for (const logged of this.#queue.splice(0, count)) {
      if (logged.times !== undefined) this.#count(logged.times, nowMs);
      this.#settle(logged, logged.times && nowMs);
    }
  }

  #settle({ at, waiters }: Logged, committedMs?: Milliseconds): void {
    // If a snapshot replaced this part of the log, the entry's outcome is unknown.
    const term = this.#deps.log.termAt(at.index);
    for (const { settle } of waiters) {
      if (term === at.term) settle({ index: at.index, committedMs });
      else settle(term === undefined ? unknown(at) : replaced(at));
    }
  }

  /** Discards the timings of batches in flight. Call when leadership is lost. */
  forgetTimes(): void {
    for (const logged of this.#queue) logged.times = undefined;
  }

  /**
   * Fails the waiters whose deadline has passed.
   * @param loss if set, the quorum is lost and all waiters fail
   */
  expire(nowMs: Milliseconds, loss?: NodeError): void {
    const isLate = ({ deadlineMs }: CommitWaiter) => loss !== undefined || deadlineMs <= nowMs;
    const late = this.#queue.filter(({ waiters }) => waiters.some(isLate));
    if (late.length === 0) return;
    for (const logged of late) {
      const { at, waiters } = logged;
      logged.waiters = waiters.filter((waiter) => !isLate(waiter));
      giveUp({ at, waiters: waiters.filter(isLate) }, loss);
    }
    this.#queue = this.#queue.filter(({ waiters, times }) => waiters.length > 0 || times !== undefined);
  }

  /** Fails all current and future waiters. */
  stop(): void {
    this.#isStopped = true;
    for (const logged of this.#queue.splice(0)) giveUp(logged);
  }

  #count(times: BatchTimes, committedMs: Milliseconds): void {
    const { totals } = this;
    const { writes, queueMs, startedMs, ranMs, executorMs } = times;
    const loggedMs = times.loggedMs ?? committedMs;
    // A majority of followers may sync before the local disk does.
    const durableMs = times.durableMs ?? committedMs;
    totals.writes += writes;
    totals.queueMs += queueMs;
    totals.sqliteMs += writes * (ranMs - startedMs);
    totals.executorMs += writes * executorMs;
    totals.logMs += writes * (loggedMs - ranMs);
    totals.fsyncMs += writes * (durableMs - loggedMs);
    totals.networkMs += writes * (committedMs - durableMs);
  }
}

function giveUp({ at, waiters }: Pick<Logged, "at" | "waiters">, loss?: NodeError): void {
  for (const { settle } of waiters) settle(unknown(at, loss));
}

function unknown({ index, term }: EntryAt, loss?: NodeError): NodeError {
  return new NodeError(
    "commit_unknown",
    `The write is entry ${index} of term ${term} in this node's log, but no majority confirmed it in time` +
      (loss === undefined ? "" : `. ${loss.message}`),
  );
}

function replaced({ index, term }: EntryAt): NodeError {
  return new NodeError("not_leader", `Entry ${index} of term ${term} was replaced by another leader`);
}
