/** Linearizable reads without a log entry (thesis, 6.4). */
import type { LogIndex, NodeId } from "../base/ids.ts";

/** A read index request pending on the leader. `from` is the requesting follower or the leader itself. */
export interface WaitingRead {
  readonly context: number;
  readonly from: NodeId;
}

interface Round {
  readonly round: number;
  readonly index: LogIndex;
  readonly reads: readonly WaitingRead[];
}

/**
 * Maximum number of concurrent read rounds. Because rounds can overlap, a new read need not wait for the
 * previous round trip to finish. The cap limits heartbeat traffic.
 */
const ROUNDS_IN_FLIGHT_MAX = 4;

/**
 * Maximum number of pending reads per node. Further reads are rejected. The limit is reached only if a quorum
 * has been unreachable for a long time.
 */
const READS_WAITING_MAX = 65_536;

/**
 * The leader's side of read index requests. Heartbeats carry a round number. By echoing the number, a
 * follower confirms that it had no newer leader when the round began. New reads wait for the next round
 * instead of joining a round in progress, so a delayed response can never confirm a later read.
 */
export class ReadRounds {
  #gathering: WaitingRead[] = [];
  readonly #rounds: Round[] = [];
  /** The number of the latest round. */
  newest = 0;
  #waiting = 0;

  /** Queues a read. Returns false if too many are pending. */
  add(read: WaitingRead): boolean {
    if (this.#waiting >= READS_WAITING_MAX) return false;
    this.#gathering.push(read);
    this.#waiting++;
    return true;
  }

  get hasGathered(): boolean {
    return this.#gathering.length > 0;
  }

  get mayBegin(): boolean {
    return this.#rounds.length < ROUNDS_IN_FLIGHT_MAX;
  }

  /** Serves the queued reads without a round, and returns how many were served. */
  respondToGathered(respond: (read: WaitingRead) => void): number {
    const reads = this.#gathering;
    this.#gathering = [];
    this.#responded(reads);
    for (const read of reads) respond(read);
    return reads.length;
  }

  /**
   * Starts a round for the queued reads, if there are any. Once the round is confirmed, the reads can be
   * served at `index`.
   */
  begin(index: LogIndex): void {
    this.newest++;
    this.#rounds.push({ round: this.newest, index, reads: this.#gathering });
    this.#gathering = [];
  }

  /** Serves the reads of `round` and all earlier rounds, which a quorum has now confirmed. */
  confirmed(round: number, respond: (read: WaitingRead, index: LogIndex) => void): void {
    let done = 0;
    for (const each of this.#rounds) {
      if (each.round > round) break;
      for (const read of each.reads) respond(read, each.index);
      this.#responded(each.reads);
      done++;
    }
    if (done > 0) this.#rounds.splice(0, done);
  }

  /** Rejects all pending reads when leadership ends. */
  rejectAll(reject: (read: WaitingRead) => void): void {
    for (const round of this.#rounds) round.reads.forEach(reject);
    this.#gathering.forEach(reject);
    this.#rounds.length = 0;
    this.#gathering = [];
    this.#waiting = 0;
  }

  #responded(reads: readonly WaitingRead[]): void {
    this.#waiting -= reads.length;
  }
}

/**
 * The follower's side: tracks the requests sent to the current leader. Responses to any other request are
 * stale.
 */
export class ForwardedReads {
  /** Maps each context to the tick at which it was sent, in send order. */
  readonly #sent = new Map<number, number>();

  /** Records a request. Returns false if too many are pending. */
  add(context: number, tick: number): boolean {
    if (this.#sent.size >= READS_WAITING_MAX) return false;
    this.#sent.set(context, tick);
    return true;
  }

  /** Completes a request. Returns false if it was not pending. */
  responded(context: number): boolean {
    return this.#sent.delete(context);
  }

  /** Rejects old requests, on the assumption that the request or its response was lost. */
  expire(sentBefore: number, reject: (context: number) => void): void {
    for (const [context, tick] of this.#sent) {
      if (tick >= sentBefore) return;
      this.#sent.delete(context);
      reject(context);
    }
  }

  rejectAll(reject: (context: number) => void): void {
    for (const context of this.#sent.keys()) reject(context);
    this.#sent.clear();
  }
}
