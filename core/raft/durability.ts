import { assert } from "../base/assert.ts";
import type { LogIndex, NodeId, Term } from "../base/ids.ts";

interface Outstanding {
  readonly sequence: number;
  readonly term: Term;
  readonly vote: NodeId;
  readonly takenTick: number;
  /** The last index that this output's sync makes durable. A later truncation lowers it. */
  lastIndex: LogIndex;
}

/**
 * Tracks how much of this node's log, term and vote is durable. For each output awaiting its sync, this class
 * records the log's last index. A truncation lowers those recorded indexes. A late sync therefore cannot mark
 * a replacement entry as durable (the ABA problem of asynchronous appends).
 */
export class Durability {
  #outstanding: Outstanding[] = [];
  #sequence = 0;
  #persisted = 0;
  /** The last durable index of the current log. */
  durableIndex: LogIndex;
  durableTerm: Term;
  durableVote: NodeId;

  constructor(lastIndex: LogIndex, term: Term, vote: NodeId) {
    this.durableIndex = lastIndex;
    this.durableTerm = term;
    this.durableVote = vote;
  }

  /** Records an output that was handed to the driver, and returns its sequence number. */
  taken(lastIndex: LogIndex, term: Term, vote: NodeId, tick: number): number {
    this.#sequence++;
    this.#outstanding.push({ sequence: this.#sequence, term, vote, takenTick: tick, lastIndex });
    return this.#sequence;
  }

  /** Records that the entries from `index` onward were replaced. */
  truncated(index: LogIndex): void {
    if (this.durableIndex >= index) this.durableIndex = index - 1;
    for (const output of this.#outstanding) {
      if (output.lastIndex >= index) output.lastIndex = index - 1;
    }
  }

  /** Records that all outputs up to `sequence` are durable. */
  persisted(sequence: number): void {
    assert(
      sequence > this.#persisted && sequence <= this.#sequence,
      () =>
        `Cannot note output ${sequence} as persisted: ${this.#persisted} was the last one, ${this.#sequence} the last taken`,
    );
    this.#persisted = sequence;
    let done = 0;
    for (const output of this.#outstanding) {
      if (output.sequence > sequence) break;
      this.durableIndex = Math.max(this.durableIndex, output.lastIndex);
      this.durableTerm = output.term;
      this.durableVote = output.vote;
      done++;
    }
    this.#outstanding.splice(0, done);
  }

  /** Records that a durable snapshot ending at `index` replaced the log. */
  installed(index: LogIndex): void {
    this.durableIndex = index;
    for (const output of this.#outstanding) output.lastIndex = Math.min(output.lastIndex, index);
  }

  /** Returns how many ticks the oldest pending output has waited for its sync, or 0 if none is pending. */
  waitingTicks(tick: number): number {
    const oldest = this.#outstanding[0];
    return oldest === undefined ? 0 : tick - oldest.takenTick;
  }
}
