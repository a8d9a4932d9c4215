import { type ErrorCode, NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { SETTINGS_DATABASE } from "../../base/settings.ts";
import { Backlog, OVERLOAD_MS } from "./backlog.ts";

/** Backlogs of this size are always admitted, because they are needed to keep executors and the log busy. */
const COUNT_MIN = { database: 8, node: 16 };
/** If fewer requests finished while one timed out, the queue was blocked rather than too long. */
const SERVED_MIN = 4;
/** The whole node is overloaded once requests to this many databases time out. */
const DATABASES_MIN = 8;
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
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #node = new Backlog();
  /** The databases with requests in progress. Queries and writes wait in different queues. */
  readonly #databases: Record<Kind, Map<string, Backlog>> = { query: new Map(), write: new Map() };
  /** The last timeouts, each on a different database, oldest first. */
  readonly #missesMs = new Map<string, Milliseconds>();
  #connections = { countMax: Infinity, untilMs: -Infinity };
  /** The end of the last overload of any kind. Without one, `rejection` does not need the clock. */
  #overloadedUntilMs: Milliseconds | undefined;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.#clock = clock;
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
    if (this.#node.count < COUNT_MIN.database || database === SETTINGS_DATABASE) return undefined;
    const own = this.#databases[kind].get(database);
    if (own !== undefined && own.count >= Math.max(COUNT_MIN.database, own.countMax(timeoutMs, nowMs))) {
      own.prolong(nowMs);
      return overloaded(kind, `database ${database}`, own.count);
    }
    if (this.#isBehind(Math.max(COUNT_MIN.node, this.#node.countMax(timeoutMs, nowMs)), own)) {
      this.#node.prolong(nowMs);
    } else if (nowMs < this.#connections.untilMs && this.#isBehind(this.#connections.countMax, own)) {
      this.#connections.untilMs = nowMs + OVERLOAD_MS;
    } else return undefined;
    return overloaded(kind, "the node", this.#node.count);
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

  /** @throws NodeError `queue_full`, in which case `start` was not called */
  run<T>(kind: Kind, request: TimedRequest, start: () => Promise<T>): Promise<T> {
    const rejection = this.rejection(kind, request);
    if (rejection !== undefined) throw rejection;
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
