import type { LogIndex, Milliseconds, NodeId } from "../../base/ids.ts";
import type { Log } from "../../log/log.ts";

export type LogExtent = Pick<Log, "firstIndex" | "lastIndex" | "positionOf" | "endPosition" | "bytes">;

/** Writes may wait for a new voter to receive what it lacks. This much takes under a second at 10 Mbit/s. */
const LAG_BYTES_MAX = 1024 * 1024;
/** Under heavy load, more than `LAG_BYTES_MAX` is always in flight. A learner may then trail by this long. */
const ROUND_MS = 1_000;

/** Returns the size of the Raft log after `match`. For a node that needs a snapshot, this is a lower bound. */
export function lagBytes(log: LogExtent, match: LogIndex): number {
  if (match >= log.lastIndex()) return 0;
  return match + 1 < log.firstIndex() ? log.bytes : log.endPosition - log.positionOf(match + 1);
}

/** Decides when learners are close enough to the leader to vote without delaying commits (thesis, 4.2.1). */
export class CatchUp {
  readonly #log: LogExtent;
  /** For each learner, the tip at the start of its current round. */
  #rounds = new Map<NodeId, { readonly tip: LogIndex; readonly endMs: Milliseconds }>();

  constructor(log: LogExtent) {
    this.#log = log;
  }

  /** Returns the learners that have caught up. Call it on the leader's ticks. */
  finished<T extends { readonly id: NodeId; readonly match: LogIndex }>(
    learners: readonly T[],
    nowMs: Milliseconds,
  ): T[] {
    const log = this.#log;
    const before = this.#rounds;
    this.#rounds = new Map();
    return learners.filter(({ id, match }) => {
      let round = before.get(id);
      if (round === undefined || nowMs > round.endMs) {
        round = { tip: log.lastIndex(), endMs: nowMs + ROUND_MS };
      }
      this.#rounds.set(id, round);
      if (match === 0 || match + 1 < log.firstIndex()) return false;
      return match >= round.tip || lagBytes(log, match) <= LAG_BYTES_MAX;
    });
  }
}
