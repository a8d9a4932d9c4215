import type { Milliseconds, NodeId } from "../../base/ids.ts";

/** The work that a leadership transfer would abort. See `WritePath`. */
export interface OpenWrites {
  readonly isHeld: boolean;
  readonly hasLongWrite: boolean;
}

/**
 * How long a preferred voter (one with a lower weight) must stay caught up before it becomes the leader. The
 * wait prevents transfers to a machine that repeatedly fails soon after starting.
 */
const WELL_MS: Milliseconds = 60_000;
/**
 * Minimum time between transfers, in multiples of `WELL_MS` (one hour in total). If a machine fails every
 * time it becomes the leader, it causes only two leader changes an hour.
 */
const REST_TIMES = 60;
/**
 * Maximum time that open transactions can delay a transfer, in multiples of `WELL_MS` (ten minutes in total).
 * A long statement delays it until the statement ends.
 */
const HELD_TIMES = 10;

/**
 * Decides when a healthy leader transfers leadership to a preferred voter (one with a lower weight). The
 * voter must first stay caught up for a while. Transfers happen at most once an hour.
 */
export class LeadershipReturn {
  readonly #wellMs: Milliseconds;
  #preferred: NodeId | undefined;
  #sinceMs: Milliseconds = 0;
  #restEndMs: Milliseconds = -Infinity;

  constructor(wellMs = WELL_MS) {
    this.#wellMs = wellMs;
  }

  /**
   * Call on every tick.
   * @param preferred the voter that should lead instead; undefined if there is none or this node is not the
   * leader
   * @param writes the leader's write path; a transfer would abort open transactions, so they delay it for a
   * while
   * @returns the voter to transfer leadership to now, if any
   */
  next(
    preferred: NodeId | undefined,
    writes: OpenWrites,
    nowMs: Milliseconds,
  ): NodeId | undefined {
    if (preferred !== this.#preferred) this.#sinceMs = nowMs;
    this.#preferred = preferred;
    const dueMs = Math.max(this.#sinceMs + this.#wellMs, this.#restEndMs);
    if (preferred === undefined || nowMs < dueMs || writes.hasLongWrite) return undefined;
    if (nowMs < dueMs + HELD_TIMES * this.#wellMs && writes.isHeld) return undefined;
    this.#restEndMs = nowMs + REST_TIMES * this.#wellMs;
    return preferred;
  }
}
