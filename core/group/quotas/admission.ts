import { RejectionPacer } from "../../base/async/rejection_pacer.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { type ErrorCode, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { Backlog, OVERLOAD_MS, TIMEOUT_SHARE } from "./backlog.ts";

/** Backlogs of this size are always admitted, because they are needed to keep executors and the log busy. */
const COUNT_MIN = { database: 8, node: 16 };
/** If fewer requests finished while one timed out, the queue was blocked rather than too long. */
const SERVED_MIN = 4;
/** The whole node is overloaded once requests to this many databases time out. */
const DATABASES_MIN = 8;
/** In a flood, a database that has no part in it may wait this many times as long as the others. */
const QUIET_FACTOR = 2;
/** A database has no part in a flood if its requests have not overlapped for this long. */
const QUIET_MS = 10_000;
/** A port has this many connections, so few floods involve more databases. */
const OVERLAPS_MAX = 4_096;
/** The errors of a request that ran out of time while it waited, as opposed to a slow statement. */
const WAITING_CODES: ReadonlySet<ErrorCode> = new Set(["timeout", "commit_unknown", "no_quorum"]);

type Kind = "query" | "write";

interface TimedRequest {
  readonly database: string;
  readonly timeoutMs: Milliseconds;
  /** See `QueryRequest`. */
  readonly confirmation?: { readonly startMs: Milliseconds } | undefined;
}

/**
 * Rejects client requests that would time out in a queue. A forecast cannot distinguish overload from a burst on a
 * cold node, so nothing is rejected until requests actually fail. See "Overload" in docs/guarantees.md.
 */
export class Admission {
  /** Tells how long requests wait before the main thread starts them. */
  intake: { readonly delayMs: Milliseconds; readonly isFlooded?: boolean } = { delayMs: 0 };
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #pacer: RejectionPacer;
  /** The number of rejections that wait for their turn, by database. */
  readonly #heldCounts = new Map<string, number>();
  /** The last time in an overload at which a database had concurrent requests. */
  readonly #overlapsMs = new RecentMap<string, Milliseconds>(OVERLAPS_MAX);
  #lastOverlapMs: Milliseconds = -Infinity;
  readonly #node = new Backlog();
  /** The databases with requests in progress. Queries and writes wait in different queues. */
  readonly #databases: Record<Kind, Map<string, Backlog>> = { query: new Map(), write: new Map() };
  /** The last timeouts, each on a different database, oldest first. */
  readonly #missesMs = new Map<string, Milliseconds>();
  #connections = { countMax: Infinity, untilMs: -Infinity };
  /** Until this time, the main thread counts as overloaded, because a request has waited for it too long. */
  #delayedUntilMs: Milliseconds = -Infinity;
  /** The end of the last overload of any kind. Without one, `rejection` does not need the clock. */
  #overloadedUntilMs: Milliseconds | undefined;

  constructor(clock: Pick<Clock, "nowMs" | "after">) {
    this.#clock = clock;
    this.#pacer = new RejectionPacer(clock);
  }

  /** Limits waiting requests to half of the connections, so that they cannot lock out other clients. */
  onConnectionsFull(connectionCountMax: number): void {
    const countMax = Math.max(COUNT_MIN.node, connectionCountMax / 2);
    this.#connections = { countMax, untilMs: this.#clock.nowMs() + OVERLOAD_MS };
    this.#overloadedUntilMs = this.#connections.untilMs;
  }

  get isOverloaded(): boolean {
    return this.#overloadedUntilMs !== undefined;
  }

  /** Returns `queue_full` if the request must not start. */
  rejection(kind: Kind, request: TimedRequest): NodeError | undefined {
    // The delay omits the time in the kernel's queues and the request's own work, so it need not reach the timeout.
    if (this.intake.delayMs >= 2 * TIMEOUT_SHARE * request.timeoutMs) {
      this.#overloadedUntilMs = this.#delayedUntilMs = this.#clock.nowMs() + OVERLOAD_MS;
    }
    if (this.#overloadedUntilMs === undefined) return undefined;
    const nowMs = this.#clock.nowMs();
    const rejection = this.#rejectionAt(nowMs, kind, request);
    if (rejection !== undefined) this.#overloadedUntilMs = nowMs + OVERLOAD_MS;
    else if (nowMs >= this.#overloadedUntilMs) this.#overloadedUntilMs = undefined;
    return rejection;
  }

  #rejectionAt(
    nowMs: Milliseconds,
    kind: Kind,
    { database, timeoutMs }: TimedRequest,
  ): NodeError | undefined {
    if (database === SETTINGS_DATABASE) return undefined;
    const own = this.#databases[kind].get(database);
    const factor = this.#isQuiet(database, nowMs) ? QUIET_FACTOR : 1;
    if (nowMs < this.#delayedUntilMs && this.intake.delayMs > factor * timeoutMs * TIMEOUT_SHARE) {
      this.#delayedUntilMs = nowMs + OVERLOAD_MS;
      return overloaded(kind, "the node", this.#node.count);
    }
    if (this.#node.count < COUNT_MIN.database) return undefined;
    if (own !== undefined && own.count >= Math.max(COUNT_MIN.database, own.countMax(timeoutMs, nowMs))) {
      own.prolong(nowMs);
      return overloaded(kind, `database ${database}`, own.count);
    }
    if (this.#isBehind(factor * Math.max(COUNT_MIN.node, this.#node.countMax(timeoutMs, nowMs)), own)) {
      this.#node.prolong(nowMs);
    } else if (
      nowMs < this.#connections.untilMs && this.#isBehind(factor * this.#connections.countMax, own)
    ) {
      this.#connections.untilMs = nowMs + OVERLOAD_MS;
    } else return undefined;
    return overloaded(kind, "the node", this.#node.count);
  }

  /** Whether other databases have recently had concurrent requests, and this one has not. */
  #isQuiet(database: string, nowMs: Milliseconds): boolean {
    const { query, write } = this.#databases;
    if (query.has(database) || write.has(database) || this.#heldCounts.has(database)) {
      this.#overlapsMs.set(database, this.#lastOverlapMs = nowMs);
    }
    const ownMs = this.#overlapsMs.get(database) ?? -Infinity;
    return nowMs - this.#lastOverlapMs < OVERLOAD_MS && nowMs - ownMs >= QUIET_MS;
  }

  /**
   * Whether a new request would wait for at least `count` others. Databases take turns, so a database with a
   * longer backlog than the request's own counts only in part.
   */
  #isBehind(count: number, own: Backlog | undefined): boolean {
    if (this.#node.count < count) return false;
    const turn = (own?.count ?? 0) + 1;
    let aheadCount = 0;
    for (const backlogs of [this.#databases.query, this.#databases.write]) {
      for (const other of backlogs.values()) {
        aheadCount += Math.min(other.count, turn);
        if (aheadCount >= count) return true;
      }
    }
    return false;
  }

  /** Fails with a `rejection` once it is its turn, and at the latest when the request times out. */
  async reject({ database, timeoutMs }: TimedRequest, rejection: NodeError): Promise<never> {
    const turn = this.#pacer.wait(timeoutMs);
    if (turn === undefined) throw rejection;
    const counts = this.#heldCounts;
    counts.set(database, (counts.get(database) ?? 0) + 1);
    await turn;
    const count = counts.get(database)! - 1;
    if (count > 0) counts.set(database, count);
    else counts.delete(database);
    throw rejection;
  }

  /** Rejects with NodeError `queue_full` if `start` was not called. */
  run<T>(kind: Kind, request: TimedRequest, start: () => Promise<T>): Promise<T> {
    const rejection = this.rejection(kind, request);
    if (rejection !== undefined) return this.reject(request, rejection);
    return this.track(kind, request, start());
  }

  /** Counts an admitted request until its response settles, and returns that response. */
  track<T>(
    kind: Kind,
    { database, timeoutMs, confirmation }: TimedRequest,
    response: Promise<T>,
  ): Promise<T> {
    const [node, backlogs] = [this.#node, this.#databases[kind]];
    const own = backlogs.get(database) ?? new Backlog();
    if (own.count++ === 0) backlogs.set(database, own);
    node.count++;
    const startMs = confirmation?.startMs ?? this.#clock.nowMs();
    const [ownBefore, nodeBefore] = [own.servedCount, node.servedCount];
    const end = (isServed: boolean): void => {
      if (--own.count === 0) backlogs.delete(database);
      node.count--;
      if (!isServed) return;
      own.servedCount++;
      node.servedCount++;
    };
    response.then(() => end(true), (error) => {
      const hasWaited = error instanceof NodeError && WAITING_CODES.has(error.code);
      end(!hasWaited);
      const nowMs = this.#clock.nowMs();
      // The same codes report a lost leader or a lock that the client did not want to wait for.
      if (!hasWaited || nowMs - startMs < 0.9 * timeoutMs) return;
      this.#overloadedUntilMs = nowMs + OVERLOAD_MS;
      const [ownServed, nodeServed] = [own.servedCount - ownBefore, node.servedCount - nodeBefore];
      if (ownServed >= SERVED_MIN) own.onMissed(timeoutMs, ownServed, nowMs);
      if (nodeServed >= SERVED_MIN && this.#isWidespread(database, nowMs)) {
        node.onMissed(timeoutMs, nodeServed, nowMs);
      }
    });
    return response;
  }

  /** Records a timeout, and returns whether enough databases have had one recently. */
  #isWidespread(database: string, nowMs: Milliseconds): boolean {
    this.#missesMs.delete(database);
    this.#missesMs.set(database, nowMs);
    if (this.#missesMs.size < DATABASES_MIN) return false;
    const [oldest, oldestMs] = this.#missesMs.entries().next().value!;
    this.#missesMs.delete(oldest);
    return nowMs - oldestMs < OVERLOAD_MS;
  }
}

/** The error has no stack trace, whose capture would be a large part of a rejection's cost. */
function overloaded(kind: Kind, subject: string, count: number): NodeError {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  const error = new NodeError(
    "queue_full",
    `Cannot run the ${kind}: ${subject} is overloaded, with ${count} requests in progress; try again later`,
  );
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}
