/**
 * Leader leases, which keep a confirmed read round valid for a short time. README.md has the safety argument
 * and the costs.
 */
import type { Milliseconds, NodeId } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";

export interface LeaseOptions {
  /** The lease duration that a leader requests. If 0, this node neither requests leases nor makes promises. */
  readonly ms: Milliseconds;
  /**
   * A monotonic clock. The clocks of different nodes may have any offset, but their rates must be within 10%
   * of each other.
   */
  readonly nowMs: () => Milliseconds;
  /**
   * Whether this node may have promised a leader, before restarting, not to vote or campaign during that
   * leader's lease. Such a promise must still be honored.
   */
  readonly mayHavePromised: boolean;
}

/**
 * The fraction of the promised time that a leader uses. The rest is a safety margin, in case the leader's
 * clock runs slower than its followers' clocks.
 */
const SHARE = 0.9;

/**
 * The leader's side of a lease. To obtain a lease, the leader makes an attempt: a read round whose heartbeats
 * request promises. If a quorum responds with promises, the lease is measured from the start of the round,
 * which precedes all of those promises.
 *
 * Attempts are at least half a lease duration apart. That is frequent enough to renew a lease in time, and it
 * limits the cost of failed attempts.
 */
export class Lease {
  readonly #options: LeaseOptions | undefined;
  /** The read round of the latest attempt. */
  #round = 0;
  #beganMs: Milliseconds = -Infinity;
  /** The time at which a heartbeat last requested promises. */
  #askedMs: Milliseconds = -Infinity;
  #untilMs: Milliseconds = -Infinity;
  /** Whether a leadership transfer is in progress. */
  #isSuspended = false;
  /**
   * Whether this leader gave up its lease by telling a follower to campaign. If so, no lease is valid for the
   * rest of the term.
   */
  #isGivenUp = false;

  constructor(options: LeaseOptions | undefined) {
    this.#options = options === undefined || options.ms === 0 ? undefined : options;
  }

  /** Whether the lease is valid, so that no other leader can have been elected. */
  get holds(): boolean {
    return this.#inUse !== undefined && this.leftMs > 0;
  }

  /** The remaining lease time, or 0 without a lease. */
  get leftMs(): Milliseconds {
    const options = this.#inUse;
    return options === undefined ? 0 : Math.max(0, this.#untilMs - options.nowMs());
  }

  /** The full duration of a lease, or 0 if leases are disabled. */
  get lastsMs(): Milliseconds {
    return this.#options === undefined ? 0 : lastsMs(this.#options);
  }

  /** Whether a read round that starts now should request a lease. */
  get isAttemptDue(): boolean {
    const options = this.#inUse;
    return options !== undefined && options.nowMs() - this.#beganMs >= lastsMs(options) / 2;
  }

  /** Must be called before the round's first heartbeat is sent. */
  roundBegins(round: number): void {
    if (!this.isAttemptDue) return;
    this.#round = round;
    this.#beganMs = this.#inUse!.nowMs();
  }

  /** Returns the lease duration to request in a heartbeat sent now, or 0 to request none. */
  ask(): Milliseconds {
    const options = this.#inUse;
    if (options === undefined) return 0;
    const nowMs = options.nowMs();
    const isGranted = this.#untilMs >= this.#beganMs + lastsMs(options);
    if (isGranted || nowMs - this.#beganMs >= lastsMs(options)) return 0;
    this.#askedMs = nowMs;
    return options.ms;
  }

  /**
   * Evaluates a follower's promise from a heartbeat response. Returns the time from which the promise counts
   * toward the lease, or -Infinity if it does not count.
   */
  countsFromMs(readRound: number, promisedMs: Milliseconds): Milliseconds {
    const options = this.#inUse;
    if (options === undefined || promisedMs < options.ms || readRound < this.#round) return -Infinity;
    return this.#beganMs;
  }

  /** @param fromMs the start time of the promises made by a current quorum */
  granted(fromMs: Milliseconds): void {
    if (this.#options !== undefined) this.#untilMs = fromMs + lastsMs(this.#options);
  }

  suspend(): void {
    this.#isSuspended = true;
  }

  resume(): void {
    this.#isSuspended = false;
  }

  giveUp(): void {
    this.#isGivenUp = true;
  }

  /** Whether all followers' promises have expired, even if their clocks run slower than the leader's. */
  get areOthersFree(): boolean {
    const options = this.#options;
    return options === undefined || options.nowMs() >= this.#askedMs + options.ms / SHARE;
  }

  get #inUse(): LeaseOptions | undefined {
    return this.#isSuspended || this.#isGivenUp ? undefined : this.#options;
  }
}

function lastsMs({ ms }: LeaseOptions): Milliseconds {
  return ms * SHARE;
}

/** The follower's side of a lease: a promise not to vote or campaign for a limited time. */
export class LeasePromise {
  readonly #options: LeaseOptions | undefined;
  /** The expiry of any promise that this node may have made before it restarted. */
  readonly #earlierUntilMs: Milliseconds;
  #untilMs: Milliseconds = -Infinity;
  /** The recipient and duration of the latest promise. */
  #leader: NodeId = 0;
  #ms: Milliseconds = 0;

  /** @param isOnlyVoter whether this node is the only voter, in which case no other node can hold a lease */
  constructor(options: LeaseOptions | undefined, isOnlyVoter: boolean) {
    this.#options = options;
    const waits = options !== undefined && options.mayHavePromised && !isOnlyVoter;
    this.#earlierUntilMs = waits ? options.nowMs() + LIMITS.leaseMsMax : -Infinity;
  }

  get isBinding(): boolean {
    return this.leftMs > 0;
  }

  get leftMs(): Milliseconds {
    if (this.#options === undefined) return 0;
    return Math.max(0, Math.max(this.#untilMs, this.#earlierUntilMs) - this.#options.nowMs());
  }

  /**
   * Makes a promise to `leader`, which may differ from the previous recipient. Returns how long the promise
   * lasts from now.
   */
  make(leader: NodeId, askedMs: Milliseconds): Milliseconds {
    const options = this.#options;
    if (options === undefined || options.ms === 0 || askedMs === 0) return 0;
    const ms = Math.min(askedMs, LIMITS.leaseMsMax);
    this.#untilMs = Math.max(this.#untilMs, options.nowMs() + ms);
    this.#leader = leader;
    this.#ms = ms;
    return ms;
  }

  /**
   * How long to wait until every follower's promise has expired. The value allows for followers that received
   * the lease request later than this node. It is 0 if this node's own promise has already expired.
   */
  get allFreeAfterMs(): Milliseconds {
    return this.isBinding ? Math.max(this.leftMs, this.#ms) : 0;
  }

  /**
   * Ends the promise to a leader that gave up its lease. A promise from before a restart remains, since it
   * may have been made to another leader.
   */
  release(leader: NodeId): void {
    if (leader === this.#leader) this.#untilMs = -Infinity;
  }
}
