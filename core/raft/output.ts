import type { LogIndex, NodeId, Term } from "../base/ids.ts";
import type { EventName } from "../base/monitoring/log_events.ts";
import type { Membership } from "./membership.ts";
import type { Entry, Message, SnapshotMetadata } from "./message.ts";

/** The term and vote. They must be durable before any `sendAfterSync` message is sent. */
export interface HardState {
  readonly term: Term;
  /** The candidate that this node voted for in this term, or 0 for none. */
  readonly vote: NodeId;
}

/** Gives the Raft core synchronous read access to the log, which the driver stores. */
export interface LogReader {
  /** Returns the index of the first retained entry, or `lastIndex + 1` if the log is empty. */
  firstIndex(): LogIndex;
  lastIndex(): LogIndex;
  /** Returns undefined outside `firstIndex - 1 ..= lastIndex`. */
  termAt(index: LogIndex): Term | undefined;
  hashAt(index: LogIndex): number | undefined;
  /** Returns the entries `from ..= to`, limited to `bytesMax` bytes of data, but always at least one. */
  entries(from: LogIndex, to: LogIndex, bytesMax: number): Entry[];
}

/**
 * A log mismatch that should be impossible under Raft's guarantees. The node ignored the message that
 * revealed the mismatch (promise 4).
 */
export interface Fork {
  readonly reason:
    /** The same index and term have different running hashes, so one of the logs is corrupt. */
    | "hash_differs"
    /**
     * An entry's hash does not follow from the previous entry's hash. The entry was corrupted on the sender
     * or in transit.
     */
    | "chain_broken"
    /** The leader's entry conflicts with one that this node knows to be committed. */
    | "committed_entry_differs"
    /** This node's disk has lost entries that it acknowledged to the leader. */
    | "acknowledged_entries_missing";
  readonly leader: NodeId;
  readonly index: LogIndex;
  readonly ourTerm: Term | undefined;
  readonly ourHash: number | undefined;
  readonly theirTerm: Term | undefined;
  readonly theirHash: number | undefined;
}

export type Role = "follower" | "pre_candidate" | "candidate" | "leader";

/** The outcome of a read index request. */
export interface ReadState {
  readonly context: number;
  /** The read can be served once this index is published. */
  readonly index: LogIndex;
  /**
   * Whether the request failed, for example because the leader changed or is unknown. The driver must then
   * retry the read or return an error.
   */
  readonly rejected: boolean;
}

/**
 * Work for the driver, to be done in this order:
 *
 * 1. Truncate the log, append `entries` and start a sync.
 * 2. Persist `hardState`.
 * 3. Send `sendNow`.
 * 4. Once this output and all earlier ones are durable, call `persisted` and send `sendAfterSync`.
 * 5. Publish `commitIndex` and serve `readStates`.
 *
 * The driver may take the next output before this one's sync completes, but syncs must complete in order.
 */
export interface Output {
  /** The number to pass to `persisted`. Each Raft instance numbers its outputs consecutively from 1. */
  readonly sequence: number;
  /** Set only if the term or vote changed. */
  readonly hardState: HardState | undefined;
  /**
   * Consecutive entries. If the first entry's index is already in the log, the log is truncated from that
   * index.
   */
  readonly entries: readonly Entry[];
  readonly sendNow: readonly Message[];
  /**
   * Acknowledgments and votes, which assert that data is durable. They are listed separately so that they
   * cannot be sent early.
   */
  readonly sendAfterSync: readonly Message[];
  /** A snapshot to fetch and install before anything else is appended. */
  readonly snapshot: SnapshotMetadata | undefined;
  /**
   * The highest index that is both committed and locally durable, so views and checkpoints may use it. It
   * never decreases.
   */
  readonly commitIndex: LogIndex;
  readonly readStates: readonly ReadState[];
  readonly role: Role;
  readonly term: Term;
  /** The current leader, or 0 if unknown. */
  readonly leader: NodeId;
  /**
   * Set if the membership changed through an append, a truncation or a snapshot. The driver must update its
   * peer connections.
   */
  readonly membership: Membership | undefined;
  /** Events for the server log and for tests. */
  readonly events: readonly RaftEvent[];
  /**
   * Set if a fork was detected. The node must stop using this log, report the fork and repair itself from a
   * peer.
   */
  readonly fork: Fork | undefined;
}

export interface RaftEvent {
  readonly name: EventName;
  readonly facts: Record<string, unknown>;
}
