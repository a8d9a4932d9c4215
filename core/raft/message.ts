/**
 * Raft entry and message types, which `net/peer/wire` serializes. Names follow the Raft paper (Ongaro and
 * Ousterhout 2014) and Ongaro's thesis.
 */
import type { LogIndex, Milliseconds, NodeId, Term } from "../base/ids.ts";

export const EntryType = {
  /** The first entry of each term. Committing it also commits the entries from earlier terms (paper, 5.4.2). */
  empty: 0,
  /** A complete membership (see membership.ts). It takes effect as soon as it is appended (paper, 6). */
  membership: 1,
  /** Data for the state machine, opaque to Raft. */
  data: 2,
} as const;
export type EntryType = (typeof EntryType)[keyof typeof EntryType];

export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly type: EntryType;
  /**
   * The unsigned 32-bit running hash of this entry and all earlier ones. If two logs have different hashes
   * for the same index and term, one of the logs is corrupt. Such a mismatch is called a fork (promise 4).
   */
  readonly hash: number;
  readonly data: Uint8Array;
}

interface MessageBase {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly term: Term;
}

/** Carries the entries after `previousIndex`. A message without entries is a probe. */
export interface AppendMessage extends MessageBase {
  readonly kind: "append";
  readonly previousIndex: LogIndex;
  readonly previousTerm: Term;
  readonly previousHash: number;
  readonly commitIndex: LogIndex;
  readonly entries: readonly Entry[];
  /**
   * Short forms of the entries, which Raft never sees (core/group/patches). In a received message, an entry with a
   * patch has no data.
   */
  readonly patches?: readonly (Uint8Array | undefined)[];
}

export interface AppendReply extends MessageBase {
  readonly kind: "append_reply";
  /**
   * If the append was accepted, the last durable index that matches the leader's log. If it was rejected, the
   * request's `previousIndex`.
   */
  readonly index: LogIndex;
  readonly rejected: boolean;
  /**
   * If the append was rejected, the last index at which the logs may match, and the follower's term at that
   * index. This hint lets the leader skip whole terms.
   */
  readonly hintIndex: LogIndex;
  readonly hintTerm: Term;
}

export interface HeartbeatMessage extends MessageBase {
  readonly kind: "heartbeat";
  /** The commit index, capped at the last entry that the follower is known to have. */
  readonly commitIndex: LogIndex;
  /** The leader's latest read round, or 0 if there is none. See read_index.ts. */
  readonly readRound: number;
  /**
   * How long after receipt the follower should refrain from voting, or 0 if no lease is requested. See
   * lease.ts.
   */
  readonly leaseMs: Milliseconds;
}

export interface HeartbeatReply extends MessageBase {
  readonly kind: "heartbeat_reply";
  readonly readRound: number;
  /** The duration that the follower promised, or 0 for no promise. */
  readonly leaseMs: Milliseconds;
}

export interface VoteMessage extends MessageBase {
  readonly kind: "vote";
  /**
   * Whether this is a pre-vote, which changes no state (thesis, 9.6). Its `term` is the term that the
   * candidate would use.
   */
  readonly preVote: boolean;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Whether the election is part of a leadership transfer, which overrides leader stickiness. */
  readonly transfer: boolean;
}

export interface VoteReply extends MessageBase {
  readonly kind: "vote_reply";
  readonly preVote: boolean;
  readonly granted: boolean;
}

/** Tells the target of a leadership transfer to campaign immediately (thesis, 3.10). */
export interface TimeoutNowMessage extends MessageBase {
  readonly kind: "timeout_now";
}

/**
 * A follower's request for an index at which it can serve a linearizable read. Each attempt has a unique
 * `context`.
 */
export interface ReadIndexMessage extends MessageBase {
  readonly kind: "read_index";
  readonly context: number;
}

export interface ReadIndexReply extends MessageBase {
  readonly kind: "read_index_reply";
  readonly context: number;
  readonly index: LogIndex;
  /** True if the sender is not the leader or cannot serve the read. In that case, the follower should retry. */
  readonly rejected: boolean;
}

/**
 * Tells a follower to fetch a snapshot because the entries it needs were compacted. The databases are
 * transferred outside Raft.
 */
export interface SnapshotMessage extends MessageBase {
  readonly kind: "snapshot";
  readonly snapshot: SnapshotMetadata;
}

/** Describes the compacted prefix of a log, up to and including `index`. */
export interface SnapshotMetadata {
  readonly index: LogIndex;
  readonly term: Term;
  readonly hash: number;
  /** The encoded membership in effect at `index`. */
  readonly membership: Uint8Array;
}

/** Asks the leader for whole entries. Like `LinkProbe`, it is handled in core/group/patches and not by Raft. */
export interface PatchRejection extends MessageBase {
  readonly kind: "patch_rejected";
  /** The entry that could not be rebuilt. */
  readonly index: LogIndex;
}

/** A probe travels behind the appends, and its echo shows how long the link needed for them. */
export interface LinkProbe extends MessageBase {
  readonly kind: "link_probe" | "link_echo";
  readonly id: number;
  /** Makes a probe overtake the appends. Only the sender's transport uses this field, and it is not encoded. */
  readonly isUrgent?: boolean;
}

export type Message =
  | AppendMessage
  | AppendReply
  | HeartbeatMessage
  | HeartbeatReply
  | VoteMessage
  | VoteReply
  | TimeoutNowMessage
  | ReadIndexMessage
  | ReadIndexReply
  | SnapshotMessage
  | PatchRejection
  | LinkProbe;
