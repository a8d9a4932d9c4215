/**
 * Makes a burst of calls to one cluster wait in the client, so that they do not open a connection each. The number of
 * running calls grows if they are too slow for the waiting ones to finish in time. Each call's timeout limits its
 * time in the queue, and so the queue's length.
 */
import { CALL_LIMITS } from "../../../common/call_messages.ts";
import type { Runtime } from "../runtime.ts";
import { onAbort } from "../signals.ts";
import { connectionsMax, SHARE_OF_FILES } from "./open_files.ts";

type Timers = Pick<Runtime, "nowMs" | "startTimer" | "pool">;

/** Enough to keep a cluster busy. Idle connections to three nodes still fit in 1,024 file descriptors. */
export const CONNECTIONS = 192;
/** The queue reviews its limit after this part of a call's time, so that six doublings cost the call a tenth. */
const REVIEW = { share: 1 / 60, msMin: 10, msMax: 500 } as const;
/** The limit grows if the present rate would use more of a call's remaining time, and shrinks if all use less. */
const TIME_USED = { growsAbove: 0.8, shrinksBelow: 0.2 } as const;
/** A longer queue is limited by throughput, which more connections would only lower. */
const WAITING_PER_FREE_CONNECTION = 3;
/** The application itself may have used the file descriptors, and only briefly. */
const SHORTAGE_MS = 60_000;
/** More than the clusters of a large fleet. Beyond this, the oldest queue is no longer shared. */
const QUEUES_MAX = 1_024;

/** A call's place in a queue. Only the queue changes it. */
export interface Place {
  state: "waiting" | "connection" | "socket" | "ended";
  readonly deadlineMs: number;
  /** Ends the wait. */
  resume?: ((isAdmitted: boolean) => void) | undefined;
}

/** The queues that share one supply of connections. */
export class CallQueues {
  readonly #queues = new Map<string, CallQueue>();
  /** A lower limit, because the process ran out of file descriptors. */
  #shortage = { connectionsMax: 0, untilMs: -Infinity };

  /** @param url identifies the cluster */
  of(url: string, timers: Timers): CallQueue {
    const known = this.#queues.get(url);
    if (known !== undefined) return known;
    const queue = new CallQueue(timers, () => this.#connectionsMax(timers.nowMs()) - this.#connections);
    const [oldest] = this.#queues.set(url, queue).keys();
    if (this.#queues.size > QUEUES_MAX) this.#queues.delete(oldest!);
    return queue;
  }

  #connectionsMax(nowMs: number): number {
    return nowMs < this.#shortage.untilMs ? this.#shortage.connectionsMax : connectionsMax();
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
  #running = 0;
  /** How many calls may run beyond the usual limits. */
  #extra = 0;
  /** The calls before `#head` have left. */
  #waiting: Place[] = [];
  #head = 0;
  /** Calls that lost their place on a socket. They are older than the others. */
  readonly #returned: Place[] = [];
  #review: { readonly dueMs: number; readonly stop: () => void } | undefined;
  /** The number of calls that have ended since a point in time. */
  #ended = { count: 0, sinceMs: 0 };
  readonly #timers: Timers;
  readonly #freeConnections: () => number;

  constructor(timers: Timers, freeConnections: () => number) {
    this.#timers = timers;
    this.#freeConnections = freeConnections;
  }

  /** Starts a call, unless it must `wait`. The caller must call `end` in either case. */
  enter(deadlineMs: number, skipsQueue: boolean): Place {
    const place: Place = { state: "waiting", deadlineMs };
    if (skipsQueue || (this.#isEmpty && this.#hasSpace)) this.#move(place, "connection");
    else this.#waiting.push(place);
    return place;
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

  /** Prepares another attempt, which may need a connection. The call may then have to `wait`. */
  leaveSocket(place: Place, skipsQueue: boolean): void {
    const mayStart = skipsQueue || this.#hasConnection;
    this.#move(place, mayStart ? "connection" : "waiting");
    if (!mayStart) this.#returned.push(place);
  }

  end(place: Place): void {
    const { pool } = this.#timers;
    if (pool === undefined || place.state !== "connection" || this.#isEmpty) this.#end(place);
    else pool.whenReusable(() => this.#end(place));
  }

  #end(place: Place): void {
    if (place.state === "connection" || place.state === "socket") this.#ended.count++;
    this.#move(place, "ended");
    this.#admit();
  }

  get #isEmpty(): boolean {
    return this.#head === this.#waiting.length && this.#returned.length === 0;
  }

  get #hasConnection(): boolean {
    return this.connections < CONNECTIONS + this.#extra;
  }

  get #hasSpace(): boolean {
    return this.#hasConnection && this.#running < CALL_LIMITS.callsMax + this.#extra;
  }

  #move(place: Place, state: Place["state"]): void {
    const { state: before, resume } = place;
    const connections = Number(state === "connection") - Number(before === "connection");
    this.connections += connections;
    this.#running += connections + Number(state === "socket") - Number(before === "socket");
    place.state = state;
    place.resume = undefined;
    resume?.(state === "connection");
  }

  #admit(): void {
    while (!this.#isEmpty) {
      const isReturned = this.#returned.length > 0;
      const place = isReturned ? this.#returned[0]! : this.#waiting[this.#head]!;
      if (place.state === "waiting") {
        if (!(isReturned ? this.#hasConnection : this.#hasSpace)) return;
        this.#move(place, "connection");
      }
      if (isReturned) this.#returned.shift();
      else if (++this.#head * 2 >= this.#waiting.length) {
        [this.#waiting, this.#head] = [this.#waiting.slice(this.#head), 0];
      }
    }
    this.#review?.stop();
    this.#review = undefined;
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
    let [callsAhead, timeUsed, deadlineMs] = [this.#running, 0, Infinity];
    for (const place of this.#returned.concat(this.#waiting.slice(this.#head))) {
      if (place.state !== "waiting") continue;
      timeUsed = Math.max(timeUsed, ++callsAhead * msPerCall / Math.min(place.deadlineMs - nowMs, 2 ** 31));
      deadlineMs = Math.min(deadlineMs, place.deadlineMs);
    }
    if (timeUsed > TIME_USED.growsAbove) this.#grow(callsAhead - this.#running);
    else if (timeUsed < TIME_USED.shrinksBelow) this.#extra >>= 1;
    this.#review = undefined;
    this.#planReview(nowMs, deadlineMs);
    this.#admit();
  }

  #grow(waitingCount: number): void {
    const free = this.#freeConnections();
    if (free > 0 && waitingCount > free * WAITING_PER_FREE_CONNECTION) return;
    this.#extra = Math.max(0, this.#extra + Math.min(CONNECTIONS + this.#extra, free));
  }
}
