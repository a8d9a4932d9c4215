import { assert, assertDefined } from "../base/assert.ts";
import type { LogIndex, NodeId, Term } from "../base/ids.ts";
import type { Candidacy } from "./candidate.ts";
import { Durability } from "./durability.ts";
import type { Leader } from "./leader.ts";
import { LeasePromise } from "./lease.ts";
import { LogTail } from "./log_tail.ts";
import { isOnlyVoter } from "./quorum.ts";
import { MembershipHistory } from "./membership_history.ts";
import { decodeMembership, encodeMembership, isVoter, type Membership } from "./membership.ts";
import { type Entry, EntryType, type SnapshotMetadata } from "./message.ts";
import type { RaftOptions } from "./options.ts";
import { Outbox } from "./outbox.ts";
import type { HardState, LogReader, Role } from "./output.ts";
import { ForwardedReads } from "./read_index.ts";

/** Stepping down would discard a long write, and its retry would stall the next leader's disk too. */
const LONG_WRITE_STALL_FACTOR = 10;

export interface RaftStart {
  /** The stored term and vote, or zeros for a new node. */
  readonly hardState: HardState;
  readonly log: LogReader;
  /** The latest membership in the log, or else the snapshot's membership. See also `EMPTY_MEMBERSHIP`. */
  readonly membership: Membership;
  /** An index known to be committed, taken from the snapshot or checkpoint. */
  readonly commitIndex: LogIndex;
  /** Returns uniform numbers in [0, 1), which randomize election timeouts. */
  readonly random: () => number;
}

/**
 * The state that all roles share: term, vote, log, membership and timers. Role-specific state is in `leading`
 * and `candidacy`.
 */
export class RaftState {
  readonly id: NodeId;
  readonly options: RaftOptions;
  readonly log: LogTail;
  readonly memberships: MembershipHistory;
  readonly durability: Durability;
  readonly outbox = new Outbox();
  readonly forwardedReads = new ForwardedReads();
  readonly promise: LeasePromise;
  readonly #random: () => number;

  term: Term;
  vote: NodeId;
  role: Role = "follower";
  /** The current leader, or 0 if unknown. */
  leaderId: NodeId = 0;
  commitIndex: LogIndex;
  /** The highest read index received from a leader. It is committed, but this node's log may not reach it yet. */
  readIndexReceived: LogIndex = 0;
  /** Leader state. It is recreated for each election win, so that nothing carries over from an earlier term. */
  leading: Leader | undefined;
  candidacy: Candidacy | undefined;
  /** The snapshot that the driver is fetching or installing, if any. */
  installing: SnapshotMetadata | undefined;

  /** The number of reads served under a lease since startup. */
  leaseReadCount = 0;
  tickCount = 0;
  /** Ticks since this node last had contact with the leader, granted a vote or started a campaign. */
  electionElapsed = 0;
  electionTimeout = 0;

  constructor(options: RaftOptions, start: RaftStart) {
    this.id = options.id;
    this.options = options;
    this.#random = start.random;
    this.log = new LogTail(start.log);
    const { firstIndex, lastIndex, lastTerm } = this.log;
    assert(
      start.commitIndex >= firstIndex - 1 && start.commitIndex <= lastIndex,
      () =>
        `Cannot start with commit index ${start.commitIndex}: the log holds ${firstIndex} to ${lastIndex}`,
    );
    this.commitIndex = start.commitIndex;
    this.term = start.hardState.term;
    this.vote = start.hardState.vote;
    this.durability = new Durability(lastIndex, this.term, this.vote);
    if (lastTerm > this.term) {
      // The node crashed after syncing these entries but before saving their term. Votes are sent only after
      // the term is saved, so the node has not voted in that term.
      this.term = lastTerm;
      this.vote = 0;
    }
    this.memberships = new MembershipHistory(start.log, start.membership, start.commitIndex);
    this.promise = new LeasePromise(options.lease, isOnlyVoter(this.membership, this.id));
    this.redrawTimeout();
  }

  get membership(): Membership {
    return this.memberships.latest;
  }

  /** Whether this node is currently eligible and able to lead. */
  get promotable(): boolean {
    return this.#mayLead && this.installing === undefined && !this.isDiskStalled(false);
  }

  /**
   * Whether the membership allows this node to campaign. A removed voter may still campaign until its removal
   * commits, because it may have the only log that is recent enough to win. It does not count its own vote,
   * and it steps down after committing the removal (thesis, 4.2.2).
   */
  get #mayLead(): boolean {
    const { id, memberships, commitIndex } = this;
    if (isVoter(memberships.latest, id)) return true;
    return memberships.latestIndex > commitIndex && isVoter(memberships.at(commitIndex), id);
  }

  /** Whether a sync has been pending for too long, normally an election timeout. If so, this node cannot lead. */
  isDiskStalled(hasLongWrite: boolean): boolean {
    const ticksMax = this.options.electionTicks * (hasLongWrite ? LONG_WRITE_STALL_FACTOR : 1);
    return this.durability.waitingTicks(this.tickCount) >= ticksMax;
  }

  redrawTimeout(): void {
    const { electionTicks } = this.options;
    const extra = Math.min(electionTicks - 1, Math.floor(this.#random() * electionTicks));
    this.electionTimeout = electionTicks + extra;
  }

  becomeFollower(term: Term, leaderId: NodeId): void {
    assert(term >= this.term, () => `Cannot go back from term ${this.term} to ${term}`);
    const changed = term !== this.term || this.role !== "follower" || leaderId !== this.leaderId;
    // A leader that steps down restarts its election timer. Other nodes do not restart theirs just because
    // the term changed.
    if (this.leading !== undefined) this.electionElapsed = 0;
    this.leading?.resign();
    this.leading = undefined;
    this.candidacy = undefined;
    this.raiseTerm(term);
    this.role = "follower";
    this.setLeader(leaderId);
    if (!changed) return;
    this.redrawTimeout();
    this.outbox.event("became_follower", { term, leader: leaderId });
  }

  raiseTerm(term: Term): void {
    if (term === this.term) return;
    assert(term > this.term, () => `Cannot go back from term ${this.term} to ${term}`);
    this.term = term;
    this.vote = 0;
    this.rejectForwardedReads();
  }

  setLeader(leaderId: NodeId): void {
    if (this.leaderId === leaderId) return;
    this.leaderId = leaderId;
    this.rejectForwardedReads();
  }

  /** Rejects all forwarded reads, because each request is valid for only one leader and term. */
  rejectForwardedReads(): void {
    this.forwardedReads.rejectAll((context) => this.respondToRead(context, 0, true));
  }

  respondToRead(context: number, index: LogIndex, rejected: boolean): void {
    this.outbox.readState({ context, index, rejected });
  }

  /** Creates and appends an entry in this leader's term. */
  appendOwn(type: EntryType, data: Uint8Array): Entry {
    const { log, term } = this;
    const index = log.lastIndex + 1;
    const hash = this.options.chainHash(log.lastHash, term, index, type, data);
    const entry: Entry = { index, term, type, hash, data };
    this.appendEntry(entry);
    return entry;
  }

  appendEntry(entry: Entry): void {
    // Decode first, so that an invalid membership fails before the log is modified.
    const membership = entry.type === EntryType.membership ? decodeMembership(entry.data) : undefined;
    this.log.append(entry);
    if (membership === undefined) return;
    this.memberships.appended(entry.index, membership);
    this.outbox.membershipChanged = true;
    this.outbox.event("membership_appended", {
      index: entry.index,
      ...rolesIn(membership),
    });
  }

  truncateFrom(index: LogIndex): void {
    assert(
      index > this.commitIndex,
      () => `Cannot cut the log at ${index}: ${this.commitIndex} is committed`,
    );
    this.outbox.event("log_truncated", { from: index, lastIndex: this.log.lastIndex });
    const reverted = this.memberships.truncated(index);
    this.log.truncateFrom(index);
    this.durability.truncated(index);
    this.outbox.dropAcknowledgementsFrom(index);
    if (!reverted) return;
    this.outbox.membershipChanged = true;
    this.outbox.event("membership_reverted", rolesIn(this.membership));
  }

  /** Advances the commit index, and ignores lower values. */
  commitTo(index: LogIndex): void {
    if (index <= this.commitIndex) return;
    assert(
      index <= this.log.lastIndex,
      () => `Cannot commit ${index}: the log ends at ${this.log.lastIndex}`,
    );
    this.commitIndex = index;
    this.memberships.committed(index);
  }

  /** Returns the metadata of a snapshot at the commit index, for a follower that is too far behind. */
  snapshotMetadata(): SnapshotMetadata {
    const index = this.commitIndex;
    return {
      index,
      term: assertDefined(this.log.termAt(index), () => `term of committed entry ${index}`),
      hash: assertDefined(this.log.hashAt(index), () => `hash of committed entry ${index}`),
      membership: encodeMembership(this.memberships.at(index)),
    };
  }
}

/** Returns the roles for an event, omitting standbys and spares if there are none. */
function rolesIn({ voters, votersOutgoing, learners, standBys, spares }: Membership) {
  return {
    voters,
    votersOutgoing,
    learners,
    ...(standBys.length === 0 ? {} : { standBys }),
    ...(spares.length === 0 ? {} : { spares }),
  };
}
