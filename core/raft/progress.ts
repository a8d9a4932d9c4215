import { assert } from "../base/assert.ts";
import type { LogIndex, Milliseconds, NodeId } from "../base/ids.ts";
import { InFlight } from "./in_flight.ts";
import type { RaftOptions } from "./options.ts";

/**
 * - `probe`: the match index is unknown. The leader sends one append and waits for an append or heartbeat
 * response.
 * - `replicate`: the logs match up to `match`, and appends are pipelined.
 * - `snapshot`: the follower needs compacted entries, so appends pause until it has installed a snapshot.
 * - `spare`: the follower receives only heartbeats.
 */
export type ProgressState = "probe" | "replicate" | "snapshot" | "spare";

/** The leader's replication state for one follower. `match` is always below `next` and never decreases. */
export class Progress {
  readonly id: NodeId;
  readonly inFlight: InFlight;
  state: ProgressState = "probe";
  /** The highest index known to be durable on the follower and to match the leader's log. */
  match: LogIndex = 0;
  /** Next index to send. */
  next: LogIndex;
  /** In the `probe` state, whether an append is awaiting its response. */
  probeOut = false;
  /** In the `probe` state, whether an append was already sent for the current `next`. */
  hasProbed = false;
  /** In the `replicate` state, whether to send an empty append. See `suspectLoss`. */
  askDue = false;
  #askedTick = -1;
  /** In the `snapshot` state, the index of the announced snapshot. */
  snapshotIndex: LogIndex = 0;
  snapshotAnnouncedTick = 0;
  /** Whether the follower responded since the last quorum check. */
  recentActive = true;
  /** The tick of the follower's last response. Initially, the tick at which the leader began tracking it. */
  lastContactTick: number;
  /** The number of responses that this leader has received from the follower. */
  responseCount = 0;
  /** The latest read round that the follower confirmed. */
  readRound = 0;
  /** Whether the follower is one of the quorum that read rounds currently ask. */
  isQuick = false;
  /** The start time of the follower's latest lease promise. See lease.ts. */
  promisedFromMs: Milliseconds = -Infinity;
  /** The highest commit index sent to the follower. */
  commitSent: LogIndex = 0;

  constructor(id: NodeId, next: LogIndex, tick: number, options: RaftOptions) {
    this.id = id;
    this.next = next;
    this.lastContactTick = tick;
    this.inFlight = new InFlight(options.appendsInFlightMax, options.appendBytesInFlightMax);
  }

  recordContact(tick: number): void {
    this.recentActive = true;
    this.responseCount++;
    this.lastContactTick = tick;
  }

  /**
   * Call when a heartbeat response arrives. Appends that are still unacknowledged may have been lost. This is
   * checked at most once per tick, because the responses to read rounds routinely overtake acknowledgments.
   */
  suspectLoss(tick: number): void {
    if (this.state !== "replicate" || this.inFlight.count === 0 || tick === this.#askedTick) return;
    this.askDue = true;
    this.#askedTick = tick;
  }

  becomeProbe(next: LogIndex): void {
    this.state = "probe";
    this.next = Math.max(next, this.match + 1);
    this.probeOut = false;
    this.hasProbed = false;
    this.askDue = false;
    this.snapshotIndex = 0;
    this.inFlight.clear();
  }

  becomeReplicate(): void {
    this.becomeProbe(this.match + 1);
    this.state = "replicate";
  }

  becomeSnapshot(index: LogIndex, tick: number): void {
    this.becomeProbe(this.next);
    this.state = "snapshot";
    this.snapshotIndex = index;
    this.snapshotAnnouncedTick = tick;
  }

  /**
   * Begins the follower's transition to the `spare` state. If the follower is in the `replicate` state, it
   * first receives the remaining entries, including the entry with its new role. The leader then calls
   * `becomeSpare`.
   */
  dismiss(): void {
    if (this.state !== "replicate") this.becomeSpare();
  }

  becomeSpare(): void {
    if (this.state === "spare") return;
    this.becomeProbe(this.match + 1);
    this.state = "spare";
  }

  /** Records an append with entries up to `lastIndex`, which is `next - 1` for an empty append. */
  sent(lastIndex: LogIndex, bytes: number): void {
    assert(
      this.state !== "snapshot" && this.state !== "spare",
      "Cannot append to a follower that waits for a snapshot, or to a spare",
    );
    if (this.state === "probe") {
      this.probeOut = true;
      this.hasProbed = true;
      return;
    }
    this.askDue = false;
    if (lastIndex < this.next) return;
    this.next = lastIndex + 1;
    this.inFlight.add(lastIndex, bytes);
  }

  /**
   * Records that the follower accepted entries up to `index`. Stale and duplicate responses have no effect.
   *
   * @param firstIndex the leader's first index; the snapshot state ends once replication can resume from the
   * log
   */
  accepted(index: LogIndex, firstIndex: LogIndex): void {
    if (index > this.match) this.match = index;
    if (this.next <= this.match) this.next = this.match + 1;
    if (this.state === "replicate") {
      this.inFlight.freeTo(this.match);
      if (this.inFlight.count === 0) this.askDue = false;
    } else if (this.state === "probe") {
      // Ignore stale responses from before the current probe.
      if (index >= this.match) this.becomeReplicate();
    } else if (this.state === "snapshot" && this.match + 1 >= firstIndex) {
      this.becomeReplicate();
    }
  }

  /**
   * Records that the follower rejected an append whose previous index was `rejectedIndex`.
   * @param retryIndex the index at which the logs may match, according to the follower's hint
   * @returns false if the rejection is stale
   */
  rejected(rejectedIndex: LogIndex, retryIndex: LogIndex): boolean {
    if (this.state === "snapshot" || this.state === "spare") return false;
    if (this.state === "replicate") {
      if (rejectedIndex <= this.match) return false;
      // An earlier append was lost. The logs are known to match up to `match`.
      this.becomeProbe(this.match + 1);
      return true;
    }
    if (rejectedIndex !== this.next - 1) return false;
    this.becomeProbe(Math.min(rejectedIndex, retryIndex + 1));
    return true;
  }
}
