import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import { DENO_LOOP, type EventLoop } from "./event_loop.ts";

/**
 * Deno completes about 128 operations per turn. If more are ready, some wait for seconds, and those can be the Raft log's
 * sync or a message from a peer. Nothing reports that, so the runtime gets to catch up after a turn with this many requests.
 */
const FULL_TURN = 64;
/** Watching for the end of a turn has a cost, so it begins only after this many requests. */
const UNWATCHED_MAX = 16;
/** Catching up stops the clients for a moment, so it happens at most this often while requests are cheap. */
const UNCHECKED_MS = 100;
/** Responses take part of a full turn too, so only a poll with this few requests shows that the runtime has caught up. */
const CALM_POLL = 8;
/** Successive turns take operations from opposite ends of a backlog, so one calm poll is not enough. */
const CALM_POLLS_MIN = 2;
/** This many polls read one request from every connection. The limit keeps exempt requests from starving the others. */
const CATCH_UP_POLLS_MAX = 64;
/** Waiting requests are started in groups of this size, with a look at the clock in between. */
const GROUP = 32;
/** A TLS handshake takes as long as this many requests. */
const HANDSHAKE_COST = 8;
/** This many handshakes take about as long as a batch of requests. Fewer would bury a health check under new arrivals. */
const HANDSHAKE_GROUP = 16;
/** In a flood, requests are started for this long before admitted work gets its turn. */
const BUSY_MS = 10;

interface Waiting {
  readonly sinceMs: Milliseconds;
  readonly start: () => void;
}

/**
 * Keeps a flood of requests from starving the process's other I/O. A connection whose request waits here reads nothing,
 * so TCP slows its client down. At most one request of each connection waits.
 */
export class Intake {
  readonly #loop: EventLoop;
  /** Oldest first. */
  readonly #waiting: Waiting[] = [];
  /** These get half of each group, so that a few of them hardly wait, and many cannot starve the others. */
  readonly #preferred: Waiting[] = [];
  readonly #refusals: (() => void)[] = [];
  readonly #handshakes: (() => void)[] = [];
  /** The requests that have arrived since the last watched turn ended, or since the last poll began. */
  #arrivedCount = 0;
  #isWatching = false;
  #caughtUpMs: Milliseconds = -Infinity;
  /** Whether new requests have to wait. */
  isFlooded = false;
  /** How long the requests that are starting now have waited. */
  delayMs: Milliseconds = 0;

  constructor(loop: EventLoop = DENO_LOOP) {
    this.#loop = loop;
  }

  /** Call for a new connection, and for a request that must not wait. */
  count(): void {
    if (++this.#arrivedCount <= UNWATCHED_MAX || this.isFlooded) return;
    if (!this.#isWatching) void this.#watchTurn();
    if (this.#arrivedCount <= UNWATCHED_MAX + FULL_TURN) return;
    if (this.#loop.nowMs() - this.#caughtUpMs >= UNCHECKED_MS) void this.#serveFlood();
    else this.#arrivedCount = 0;
  }

  /**
   * Call before starting a request that has been read. Returns a promise if it must wait for a later turn.
   * @param isPreferred whether the request may be a step of an open transaction
   */
  enter(isPreferred = false): Promise<void> | undefined {
    this.count();
    if (!this.isFlooded) return undefined;
    const queue = isPreferred ? this.#preferred : this.#waiting;
    return new Promise((start) => queue.push({ sinceMs: this.#loop.nowMs(), start }));
  }

  /** Returns a promise if a refusal must wait, because its client's next request would add to the flood. */
  beforeRefusal(): Promise<void> | undefined {
    return this.isFlooded ? new Promise((send) => this.#refusals.push(send)) : undefined;
  }

  /** Returns a promise if a TLS handshake must wait. The newest goes first, since it may be a health check. */
  beforeHandshake(): Promise<void> | undefined {
    this.#arrivedCount += HANDSHAKE_COST;
    this.count();
    if (!this.isFlooded) return undefined;
    if (this.#handshakes.length >= LIMITS.connectionCountMax) this.#handshakes.shift()!();
    return new Promise((start) => this.#handshakes.push(start));
  }

  async #watchTurn(): Promise<void> {
    this.#isWatching = true;
    await this.#loop.endOfTurn();
    this.#isWatching = false;
    if (!this.isFlooded) this.#arrivedCount = 0;
  }

  async #serveFlood(): Promise<void> {
    this.isFlooded = true;
    const beganMs = this.#loop.nowMs();
    await this.#catchUp();
    const wasBehind = this.#loop.nowMs() - beganMs > BUSY_MS;
    if (!wasBehind) { for (const { start } of this.#take(Infinity)) start(); }
    for (;;) {
      for (const send of this.#refusals.splice(0, 2 * GROUP)) send();
      for (const start of this.#handshakes.splice(-HANDSHAKE_GROUP)) start();
      await this.#startSome();
      if (this.#waitingCount + this.#refusals.length + this.#handshakes.length === 0) break;
      await this.#catchUp();
    }
    [this.isFlooded, this.#arrivedCount, this.delayMs] = [false, 0, 0];
    this.#caughtUpMs = wasBehind ? -Infinity : this.#loop.nowMs();
  }

  /** No waiting client can add a request, so the runtime soon completes everything that is ready. */
  async #catchUp(): Promise<void> {
    for (let [count, calmCount] = [0, 0]; count < CATCH_UP_POLLS_MAX && calmCount < CALM_POLLS_MIN; count++) {
      this.#arrivedCount = 0;
      await this.#loop.poll();
      calmCount = this.#arrivedCount <= CALM_POLL ? calmCount + 1 : 0;
    }
  }

  get #waitingCount(): number {
    return this.#waiting.length + this.#preferred.length;
  }

  #take(count: number): Waiting[] {
    const preferred = this.#preferred.splice(0, Math.max(count / 2, count - this.#waiting.length));
    return [...preferred, ...this.#waiting.splice(0, count - preferred.length)];
  }

  async #startSome(): Promise<void> {
    const endMs = this.#loop.nowMs() + BUSY_MS;
    while (this.#waitingCount > 0 && this.#loop.nowMs() < endMs) {
      const group = this.#take(GROUP);
      this.delayMs = this.#loop.nowMs() - group.reduce((ms, { sinceMs }) => Math.min(ms, sinceMs), Infinity);
      for (const { start } of group) start();
      await this.#loop.endOfTurn();
    }
  }
}
