/**
 * Makes a burst of calls to one cluster wait in the client, so that they do not open a connection each. The number of
 * running calls grows if they are too slow for the waiting ones to finish in time. Each call's timeout limits its
 * time in the queue, and so the queue's length. Reads and each database's writes have their own lanes, which take turns.
 */
import { PROBE_AFTER_MS } from "../probe.ts";
import type { Runtime } from "../runtime.ts";
import { onAbort } from "../signals.ts";
import { Lane, type Place } from "./lane.ts";
import { connectionsMax, SHARE_OF_FILES } from "./open_files.ts";
import { PENDING_CONNECTIONS, type PendingConnections } from "./pending_connections.ts";

type Timers = Pick<Runtime, "nowMs" | "startTimer" | "pool">;

/** Enough to keep a cluster busy. Idle connections to three nodes still fit in 1,024 file descriptors. */
export const CONNECTIONS = 192;
/** The usual limit on running calls, including those on sockets. */
export const CALLS = 1_024;
/**
 * The places beyond the limit for lanes that have few running calls. A lane gets one while it runs fewer calls than are
 * left, so the first lane can take half of them, and the next a quarter. Reads can always run half this many calls.
 */
export const RESERVE = 64;
/** The queue reviews its limit after this part of a call's time, so that six doublings cost the call a tenth. */
const REVIEW = { share: 1 / 60, msMin: 10, msMax: 500 } as const;
/** The limit grows if the present rate would use more of a call's remaining time, and shrinks if all use less. */
const TIME_USED = { growsAbove: 0.8, shrinksBelow: 0.2 } as const;
/** By this time, a paused node has failed to respond to its probe. */
const PROBED_MS = PROBE_AFTER_MS + REVIEW.msMax;
/** A longer queue is limited by throughput, which more connections would only lower. */
const WAITING_PER_FREE_CONNECTION = 3;
/** The application itself may have used the file descriptors, and only briefly. */
const SHORTAGE_MS = 60_000;
/** More than the clusters of a large fleet. Beyond this, the oldest queue is no longer shared. */
const QUEUES_MAX = 1_024;

/** The queues that share one supply of connections. */
export class CallQueues {
  /** The nodes that have not responded since a probe was sent to them. `Probes` maintains this set. */
  readonly unresponsiveUrls: Set<string> = new Set();
  readonly #pending: PendingConnections;
  readonly #queues = new Map<string, CallQueue>();
  /** A lower limit, because the process ran out of file descriptors. */
  #shortage = { connectionsMax: 0, untilMs: -Infinity };

  constructor(pending: PendingConnections = PENDING_CONNECTIONS) {
    this.#pending = pending;
  }

  /** @param url identifies the cluster */
  of(url: string, timers: Timers): CallQueue {
    const known = this.#queues.get(url);
    if (known !== undefined) return known;
    const queue = new CallQueue(timers, this);
    const [oldest] = this.#queues.set(url, queue).keys();
    if (this.#queues.size > QUEUES_MAX) this.#queues.delete(oldest!);
    return queue;
  }

  freeConnections(nowMs: number): number {
    const max = nowMs < this.#shortage.untilMs ? this.#shortage.connectionsMax : connectionsMax();
    return max - this.#connections - this.#pending.total();
  }

  /**
   * Whether a node must get no new attempt, because it has not accepted the earlier ones, and the remaining file
   * descriptors are needed for other nodes.
   */
  isBacklogged(url: string, nowMs: number): boolean {
    return this.#pending.total() > 0 && this.#pending.isStuck(url, this.#connections) &&
      this.freeConnections(nowMs) < CONNECTIONS;
  }

  get #connections(): number {
    return [...this.#queues.values()].reduce((sum, queue) => sum + queue.connections, 0);
  }

  onOutOfFiles(nowMs: number): void {
    const connections = Math.min(this.#connections, connectionsMax());
    this.#shortage = {
      connectionsMax: Math.floor(SHARE_OF_FILES * connections),
      untilMs: nowMs + SHORTAGE_MS,
    };
  }
}

export class CallQueue {
  /** The running calls that are not on a socket. */
  connections = 0;
  /** The node of the latest attempt. */
  lastUrl = "";
  #running = 0;
  /** How many calls may run beyond the usual limits. */
  #extra = 0;
  /** The running calls that have a place from the reserve. */
  #reserved = 0;
  readonly #reads = new Lane(undefined);
  /** The lanes of the databases that have unfinished writes. */
  readonly #writes = new Map<string, Lane>();
  /** The lanes that have waiting calls, in the order of their turns. */
  readonly #backlog = new Set<Lane>();
  #review: { readonly dueMs: number; readonly stop: () => void } | undefined;
  /** The number of calls that have ended since a point in time. */
  #ended = { count: 0, sinceMs: 0 };
  /** For how long the latest reviews have found that no call has ended, although no probe was late. */
  #stalledMs = 0;
  readonly #timers: Timers;
  readonly #queues: CallQueues;

  constructor(timers: Timers, queues: CallQueues) {
    this.#timers = timers;
    this.#queues = queues;
  }

  /**
   * Starts a call, unless it must `wait`. The caller must call `end` in either case.
   * @param writtenDatabase the database whose write lock the call may wait for, or undefined for a read
   */
  enter(deadlineMs: number, skipsQueue: boolean, writtenDatabase: string | undefined): Place {
    const lane = this.#laneOf(writtenDatabase);
    const place: Place = { state: "waiting", deadlineMs, lane, isReserved: false };
    lane.unfinished++;
    if (skipsQueue) this.#move(place, "connection");
    else if (this.#backlog.has(lane) || !this.#start(place, this.#hasSpace)) {
      lane.push(place);
      this.#backlog.add(lane);
    }
    return place;
  }

  #laneOf(database: string | undefined): Lane {
    if (database === undefined) return this.#reads;
    const lane = this.#writes.get(database) ?? new Lane(database);
    this.#writes.set(database, lane);
    return lane;
  }

  /** Resolves with false if the call's deadline or signal ended the wait. */
  wait(place: Place, signal: AbortSignal): Promise<boolean> {
    const nowMs = this.#timers.nowMs();
    this.#planReview(nowMs, place.deadlineMs);
    return new Promise((resolve) => {
      const giveUp = (): void => this.end(place);
      const stopTimer = this.#timers.startTimer(Math.ceil(place.deadlineMs - nowMs), giveUp);
      const stopListening = onAbort(signal, giveUp);
      place.resume = (isAdmitted) => {
        stopTimer();
        stopListening();
        resolve(isAdmitted);
      };
      if (signal.aborted) giveUp();
    });
  }

  onSocket(place: Place): void {
    this.#move(place, "socket");
    this.#admit();
  }

  /** Whether waiting calls have been in danger of timing out. */
  get isStrained(): boolean {
    return this.#extra > 0;
  }

  /** Lets another call run while this one pauses. It must call `leaveSocket` before its next attempt. */
  pause(place: Place): void {
    this.#move(place, "paused");
    this.#admit();
  }

  /** Prepares another attempt, which may need a connection. The call may then have to `wait`. */
  leaveSocket(place: Place, skipsQueue: boolean): void {
    if (skipsQueue || this.#hasConnection) return this.#move(place, "connection");
    this.#move(place, "waiting");
    place.lane.putBack(place);
    this.#backlog.add(place.lane);
    this.#admit();
  }

  end(place: Place): void {
    const { pool } = this.#timers;
    if (pool === undefined || place.state !== "connection" || this.#backlog.size === 0) this.#end(place);
    else pool.whenReusable(() => this.#end(place));
  }

  #end(place: Place): void {
    const { lane, state } = place;
    if (state === "ended") return;
    if (state !== "waiting") this.#ended.count++;
    if (--lane.unfinished === 0 && lane.database !== undefined) this.#writes.delete(lane.database);
    this.#move(place, "ended");
    this.#admit();
  }

  get #hasConnection(): boolean {
    return this.connections < CONNECTIONS + this.#extra;
  }

  get #hasSpace(): boolean {
    return this.#hasConnection && this.#running < CALLS + this.#extra;
  }

  /** Whether a read may start, however many writes are blocked. */
  get #hasSpaceForRead(): boolean {
    return this.#reads.running < RESERVE / 2;
  }

  /** Starts a waiting call in a regular place or one from the reserve. Returns false if there is neither. */
  #start(place: Place, hasSpace: boolean): boolean {
    const { lane } = place;
    const isRegular = hasSpace || (lane === this.#reads && this.#hasSpaceForRead);
    if (!isRegular && lane.running >= RESERVE - this.#reserved) return false;
    place.isReserved = !isRegular;
    this.#reserved += Number(place.isReserved);
    this.#move(place, "connection");
    return true;
  }

  #move(place: Place, state: Place["state"]): void {
    const { state: before, resume } = place;
    const connections = Number(state === "connection") - Number(before === "connection");
    const running = connections + Number(state === "socket") - Number(before === "socket");
    this.connections += connections;
    this.#running += running;
    place.lane.running += running;
    if (running < 0 && place.isReserved) {
      place.isReserved = false;
      this.#reserved--;
    }
    place.state = state;
    place.resume = undefined;
    resume?.(state === "connection");
  }

  #admit(): void {
    while (this.#hasSpaceForRead && this.#reads.next() !== undefined) this.#start(this.#reads.next()!, true);
    for (const lane of this.#backlog) {
      const place = lane.next();
      if (
        place === undefined || this.#start(place, lane.hasReturned ? this.#hasConnection : this.#hasSpace)
      ) {
        this.#backlog.delete(lane);
        if (lane.next() !== undefined) this.#backlog.add(lane);
      } else if (lane.running === 0) return; // Not even the reserve has a place.
    }
    if (this.#backlog.size > 0) return;
    this.#review?.stop();
    this.#review = undefined;
    this.#stalledMs = 0;
    if (this.#running === 0) this.#extra = 0;
  }

  #planReview(nowMs: number, deadlineMs: number): void {
    const ms = Math.max(REVIEW.msMin, Math.min(REVIEW.msMax, (deadlineMs - nowMs) * REVIEW.share || 0));
    if (this.#review === undefined) this.#ended = { count: 0, sinceMs: nowMs };
    else if (this.#review.dueMs <= nowMs + ms) return;
    this.#review?.stop();
    this.#review = { dueMs: nowMs + ms, stop: this.#timers.startTimer(ms, () => this.#reviewLimit()) };
  }

  #reviewLimit(): void {
    const nowMs = this.#timers.nowMs();
    const msPerCall = (nowMs - this.#ended.sinceMs) / this.#ended.count;
    const isStalled = this.#ended.count === 0 && !this.#queues.unresponsiveUrls.has(this.lastUrl);
    this.#stalledMs = isStalled ? this.#stalledMs + nowMs - this.#ended.sinceMs : 0;
    let [callsAhead, timeUsed, deadlineMs] = [this.#running, 0, Infinity];
    for (const place of [...this.#backlog].flatMap((lane) => lane.waiting)) {
      timeUsed = Math.max(timeUsed, ++callsAhead * msPerCall / Math.min(place.deadlineMs - nowMs, 2 ** 31));
      deadlineMs = Math.min(deadlineMs, place.deadlineMs);
    }
    if (timeUsed < TIME_USED.shrinksBelow) this.#extra >>= 1;
    else if (timeUsed > TIME_USED.growsAbove && !this.#mayBePaused(nowMs, deadlineMs)) {
      this.#grow(callsAhead - this.#running, this.#queues.freeConnections(nowMs));
    }
    this.#review = undefined;
    this.#planReview(nowMs, deadlineMs);
    this.#admit();
  }

  /** More connections cannot help a paused node. If no call has ended, calls that have the time wait for its probe. */
  #mayBePaused(nowMs: number, deadlineMs: number): boolean {
    if (this.#queues.unresponsiveUrls.has(this.lastUrl)) return true;
    return this.#ended.count === 0 &&
      this.#stalledMs < Math.min((deadlineMs - nowMs) * REVIEW.share, PROBED_MS);
  }

  #grow(waitingCount: number, free: number): void {
    if (free > 0 && waitingCount > free * WAITING_PER_FREE_CONNECTION) return;
    this.#extra = Math.max(0, this.#extra + Math.min(CONNECTIONS + this.#extra, free));
  }
}
