import { assert } from "../base/assert.ts";
import type { LogIndex, Milliseconds, NodeId, Term } from "../base/ids.ts";
import { Lease } from "./lease.ts";
import { encodeMembership, isJoint, isSpare, leaveJoint, type Membership } from "./membership.ts";
import { type AppendReply, EntryType, type HeartbeatReply, type ReadIndexMessage } from "./message.ts";
import { type ChangeRejection, type MembershipChange, planChange } from "./plan_change.ts";
import { Progress } from "./progress.ts";
import { isOnlyVoter, isQuorumOfTwo, quorumValue } from "./quorum.ts";
import { ReadRounds, type WaitingRead } from "./read_index.ts";
import { needsCommitNotice, replicate, retryIndexFor, sendHeartbeat } from "./replication.ts";
import type { RaftState } from "./state.ts";
import { Uncommitted } from "./uncommitted.ts";

export type ProposalRejection =
  | "not_leader"
  /** A leadership transfer is in progress, or the log is being sealed. */
  | "transferring"
  /** Too much data is waiting to be committed. */
  | "uncommitted_full";

export type ProposedChange =
  | { readonly index: LogIndex; readonly added: readonly NodeId[]; readonly rejected: undefined }
  | {
    readonly rejected:
      | ChangeRejection
      | "not_leader"
      | "transferring"
      /**
       * The leader has not committed an entry in this term yet. Single-server membership changes require such
       * an entry (Ongaro 2015).
       */
      | "term_not_committed";
  };

const EMPTY_DATA = new Uint8Array(0);
/**
 * A quorum is faster if it has been ahead for this share of the leader's wait for a sync. Equally slow disks reach
 * one half, because an entry may first wait for the previous sync.
 */
const BEHIND_SHARE_MIN = 3 / 4;
/** A leader always steps down after a stall of this many election timeouts, which bounds its pending outputs. */
const STALLED_TIMEOUTS_MAX = 100;

/**
 * The state that exists only while this node is the leader. Each election win creates a new instance (paper,
 * figure 2, "Leaders").
 */
export class Leader {
  readonly #state: RaftState;
  readonly #progress = new Map<NodeId, Progress>();
  readonly #reads = new ReadRounds();
  readonly #uncommitted: Uncommitted;
  readonly #lease: Lease;
  /** Whether a leadership transfer is waiting for the followers' lease promises to expire. */
  #handOverWaits = false;
  /** Whether a read was served under the lease since the last output. */
  #renewalWanted = false;
  /** Whether at least half of the lease had elapsed when a read last used it. */
  #mayBeDue = false;
  /** Index of the empty entry that began the term. */
  readonly #termStart: LogIndex;
  /** The term of the entry that precedes this leader's first entry. */
  readonly termBefore: Term;
  transferTarget: NodeId = 0;
  #transferElapsed = 0;
  #heartbeatElapsed = 0;
  #quorumElapsed = 0;
  #heartbeatDue = true;
  #commitNoticeDue = false;
  /**
   * The read round whose first responses choose the followers that later rounds ask. Until it is confirmed,
   * rounds ask all followers. Afterward, this is Infinity.
   */
  #choosingRound = 1;
  /** Why this leader steps down after its next output, if it does. */
  #standsDown: "removed" | "sealed" | undefined;
  /** The tick at which `seal` was called, until the seal is abandoned. */
  #sealTick: number | undefined;
  /** A commit index and when it was observed. It is replaced once it is durable on this node. */
  #awaited = { index: 0, tick: 0 };

  /** See `start`. */
  constructor(state: RaftState) {
    this.#state = state;
    this.#uncommitted = new Uncommitted(state.options.uncommittedBytesMax);
    this.#lease = new Lease(state.options.lease);
    this.#termStart = state.log.lastIndex + 1;
    this.termBefore = state.log.lastTerm;
  }

  /** Makes the node the leader after it wins an election. */
  static start(state: RaftState): void {
    assert(state.role === "candidate", () => `Cannot lead term ${state.term} as ${state.role}`);
    state.candidacy = undefined;
    state.role = "leader";
    state.setLeader(state.id);
    const leader = new Leader(state);
    state.leading = leader;
    leader.#followMembership();
    // The empty entry announces the leader and lets it commit entries from earlier terms (paper, 5.4.2).
    state.appendOwn(EntryType.empty, EMPTY_DATA);
    state.outbox.event("became_leader", { term: state.term, lastIndex: state.log.lastIndex });
  }

  get uncommittedBytes(): number {
    return this.#uncommitted.bytes;
  }

  get progress(): Iterable<Progress> {
    return this.#progress.values();
  }

  /** Ends this leadership and rejects all pending reads. */
  resign(): void {
    this.#reads.rejectAll((read) => this.#respond(read, 0, true));
    this.#state.outbox.event("stepped_down", { term: this.#state.term });
  }

  propose(data: readonly Uint8Array[]): LogIndex | ProposalRejection {
    if (this.isLeaving) return "transferring";
    if (!this.#uncommitted.accepts(data.reduce((sum, { length }) => sum + length, 0))) {
      return "uncommitted_full";
    }
    for (const each of data) {
      this.#uncommitted.add(this.#state.appendOwn(EntryType.data, each).index, each.length);
    }
    return this.#state.log.lastIndex;
  }

  proposeMembership(change: MembershipChange | readonly MembershipChange[]): ProposedChange {
    const state = this.#state;
    if (this.isLeaving) return { rejected: "transferring" };
    if (state.commitIndex < this.#termStart) return { rejected: "term_not_committed" };
    if (this.membershipPending) return { rejected: "change_pending" };
    const planned = planChange(state.membership, change);
    if (planned.membership === undefined) return { rejected: planned.rejected };
    const index = this.#appendMembership(planned.membership);
    return { index, added: planned.added, rejected: undefined };
  }

  /** See `Raft.seal`. */
  seal(): boolean {
    const { id, commitIndex, membership, tickCount } = this.#state;
    if (this.isLeaving || commitIndex < this.#termStart || this.membershipPending) return false;
    if (!membership.voters.includes(id)) return false;
    this.#sealTick = tickCount;
    this.#appendMembership({ ...membership, votersOutgoing: [id] });
    return true;
  }

  get isSealing(): boolean {
    return this.#sealTick !== undefined;
  }

  /** Whether this leader is about to step down voluntarily, and therefore accepts no proposals. */
  get isLeaving(): boolean {
    return this.transferTarget !== 0 || this.isSealing;
  }

  get membershipPending(): boolean {
    const { memberships, commitIndex, membership } = this.#state;
    return memberships.latestIndex > commitIndex || isJoint(membership);
  }

  transferTo(target: NodeId): void {
    const follower = this.#progress.get(target);
    if (follower === undefined || !this.#state.membership.voters.includes(target)) return;
    // Proposals are rejected during a transfer, so a repeated request must not restart the transfer's
    // timeout.
    if (target === this.transferTarget || this.isSealing) return;
    this.transferTarget = target;
    this.#transferElapsed = 0;
    this.#lease.suspend();
    this.#maybeHandOver(follower);
  }

  tick(hasLongWrite: boolean): void {
    const { electionTicks, heartbeatTicks } = this.#state.options;
    this.#quorumElapsed++;
    this.#heartbeatElapsed++;
    if (this.transferTarget !== 0 && ++this.#transferElapsed >= electionTicks) this.#abortTransfer("timeout");
    if (this.#state.tickCount - (this.#sealTick ?? Infinity) >= electionTicks) this.#sealTick = undefined;
    const target = this.#progress.get(this.transferTarget);
    if (this.#handOverWaits && target !== undefined) this.#maybeHandOver(target);
    if (this.#quorumElapsed >= electionTicks) {
      this.#quorumElapsed = 0;
      if (!this.#quorumIsActive()) return this.#standDown("no_quorum");
    }
    const { durability, commitIndex, tickCount } = this.#state;
    if (durability.durableIndex >= this.#awaited.index) {
      this.#awaited = { index: commitIndex, tick: tickCount };
    }
    if (this.#state.isDiskStalled(hasLongWrite) && this.#shouldYield()) {
      return this.#standDown("disk_stalled");
    }
    if (this.#heartbeatElapsed >= heartbeatTicks) this.#askEveryone();
  }

  /** Whether a stalled leader should step down. An election helps only if a quorum has faster disks. */
  #shouldYield(): boolean {
    const { durability, tickCount, options } = this.#state;
    const waitingTicks = durability.waitingTicks(tickCount);
    return tickCount - this.#awaited.tick >= BEHIND_SHARE_MIN * waitingTicks ||
      waitingTicks >= STALLED_TIMEOUTS_MAX * options.electionTicks;
  }

  /** Sends heartbeats, so that any follower can confirm the pending read rounds, and chooses the quickest again. */
  #askEveryone(): void {
    this.#heartbeatDue = true;
    this.#choosingRound = Math.min(this.#choosingRound, this.#reads.newest + 1);
  }

  greet(): void {
    this.#askEveryone();
  }

  announceCommit(): void {
    this.#commitNoticeDue = true;
  }

  get hasCommitNotice(): boolean {
    for (const follower of this.#progress.values()) {
      if (needsCommitNotice(this.#state, follower)) return true;
    }
    return false;
  }

  onAppendReply(message: AppendReply): void {
    const state = this.#state;
    const follower = this.#progress.get(message.from);
    if (follower === undefined) return;
    follower.recordContact(state.tickCount);
    if (message.rejected) {
      const retryIndex = retryIndexFor(state, message.hintIndex, message.hintTerm);
      follower.rejected(message.index, retryIndex);
      return;
    }
    if (message.index > state.log.lastIndex) {
      state.outbox.event("reply_malformed", { from: message.from, index: message.index });
      return;
    }
    follower.accepted(message.index, state.log.firstIndex);
    this.#maybeCommit();
    this.#maybeHandOver(follower);
  }

  onHeartbeatReply(message: HeartbeatReply): void {
    const follower = this.#progress.get(message.from);
    if (follower === undefined) return;
    follower.recordContact(this.#state.tickCount);
    follower.probeOut = false;
    follower.suspectLoss(this.#state.tickCount);
    if (message.readRound > this.#reads.newest) return;
    const promisedFromMs = this.#lease.countsFromMs(message.readRound, message.leaseMs);
    if (promisedFromMs > follower.promisedFromMs) {
      follower.promisedFromMs = promisedFromMs;
      this.#countPromises();
    }
    if (message.readRound <= follower.readRound) return;
    follower.readRound = message.readRound;
    this.#confirmReads();
  }

  /**
   * The request shows that the follower was still in this term after its read began. If the follower and this
   * leader form a quorum, no newer leader existed at that time, so the read needs no round. The request may
   * have been delayed for any length of time, so it confirms no other read and no lease.
   */
  onReadIndex({ context, from }: ReadIndexMessage): void {
    const read: WaitingRead = { context, from };
    const index = this.#indexConfirmedBy(from);
    if (index === undefined) this.read(read);
    else this.#respond(read, index, false);
  }

  /** See `Raft.readWitnessed`. The argument of `onReadIndex` applies, except that the client has the evidence. */
  readWitnessed(witness: NodeId): LogIndex | undefined {
    const { membership, id } = this.#state;
    return isOnlyVoter(membership, id) ? undefined : this.#indexConfirmedBy(witness);
  }

  /** See `Raft.witnesses`. */
  get witnesses(): NodeId[] {
    const { tickCount, options } = this.#state;
    const isUsable = ({ id, lastContactTick }: Progress): boolean =>
      tickCount - lastContactTick < options.electionTicks && this.readWitnessed(id) !== undefined;
    return [...this.#progress.values()].filter(isUsable).map(({ id }) => id);
  }

  /** Returns the index for a read during which `follower` was in this term, unless the read needs more than that. */
  #indexConfirmedBy(follower: NodeId): LogIndex | undefined {
    const { commitIndex, membership, id } = this.#state;
    const isConfirmed = commitIndex >= this.#termStart && isQuorumOfTwo(membership, id, follower);
    // A read under a lease is just as fast, and it keeps the lease in use.
    return isConfirmed && !this.#lease.holds ? commitIndex : undefined;
  }

  /**
   * Queues a read. The read is served when a quorum confirms that this node is still the leader. Only
   * confirmations requested after this call count (thesis, 6.4).
   */
  read(read: WaitingRead): void {
    if (!this.#reads.add(read)) this.#respond(read, 0, true);
  }

  /**
   * Returns an index at which a read can be served immediately. Returns undefined unless this node holds a
   * lease or is the only voter.
   */
  readNow(): LogIndex | undefined {
    const { commitIndex, membership, id } = this.#state;
    this.#mayBeDue = false;
    if (commitIndex < this.#termStart) return undefined;
    if (isOnlyVoter(membership, id)) return commitIndex;
    const { leftMs } = this.#lease;
    if (leftMs === 0) return undefined;
    this.#state.leaseReadCount++;
    this.#renewalWanted = true;
    // Remember whether a renewal may be due. `isLeaseRenewalDue` can then skip reading the clock for most
    // reads.
    this.#mayBeDue = leftMs <= this.#lease.lastsMs / 2;
    return commitIndex;
  }

  get isLeaseRenewalDue(): boolean {
    return this.#mayBeDue && this.#lease.isAttemptDue;
  }

  get leaseLeftMs(): Milliseconds {
    return this.#lease.leftMs;
  }

  unreachable(id: NodeId): void {
    const follower = this.#progress.get(id);
    if (follower?.state !== "replicate") return;
    follower.becomeProbe(follower.match + 1);
    // A read round may be waiting for this follower.
    this.#askEveryone();
  }

  snapshotReported(id: NodeId, isInstalled: boolean): void {
    const follower = this.#progress.get(id);
    if (follower?.state !== "snapshot") return;
    follower.becomeProbe(isInstalled ? follower.snapshotIndex + 1 : follower.match + 1);
    // Replication resumes with the next heartbeat response.
    follower.probeOut = true;
  }

  onPersisted(): void {
    this.#maybeCommit();
  }

  /** Sends everything that became due since the last output. Called before each output. */
  flush(): void {
    const state = this.#state;
    const hasNewRound = state.commitIndex >= this.#termStart && this.#serveReads();
    const leaseMs = this.#heartbeatDue || hasNewRound ? this.#lease.ask() : 0;
    for (const follower of this.#progress.values()) {
      const getsNotice = this.#commitNoticeDue && needsCommitNotice(state, follower);
      if (this.#heartbeatDue || getsNotice || (hasNewRound && follower.isQuick)) {
        sendHeartbeat(state, follower, this.#reads.newest, leaseMs);
      }
      if (follower.state === "spare") continue;
      replicate(state, follower);
      // Switch the follower to the spare state only after replicating, so that it still receives the entry
      // that made it a spare.
      if (isSpare(state.membership, follower.id)) follower.becomeSpare();
    }
    if (this.#heartbeatDue) this.#heartbeatElapsed = 0;
    this.#heartbeatDue = false;
    this.#commitNoticeDue = false;
    if (this.#standsDown !== undefined) this.#standDown(this.#standsDown);
  }

  /**
   * Serves pending reads immediately if this node holds a lease. Otherwise starts a read round, which also
   * requests a new lease.
   * @returns whether a round began
   */
  #serveReads(): boolean {
    const { commitIndex } = this.#state;
    const reads = this.#reads;
    if (reads.hasGathered && this.#lease.holds) {
      this.#state.leaseReadCount += reads.respondToGathered((read) =>
        this.#respond(read, commitIndex, false)
      );
      this.#renewalWanted = true;
    }
    const isRenewal = this.#renewalWanted && this.#lease.isAttemptDue;
    this.#renewalWanted = false;
    if (!reads.mayBegin || !(reads.hasGathered || isRenewal)) return false;
    if (this.#choosingRound < Infinity || this.#lease.isAttemptDue) this.#heartbeatDue = true;
    reads.begin(commitIndex);
    this.#lease.roundBegins(reads.newest);
    this.#confirmReads();
    return true;
  }

  #maybeCommit(): void {
    const state = this.#state;
    const { log, durability } = state;
    const index = quorumValue(
      state.membership,
      (id) => id === state.id ? durability.durableIndex : this.#progress.get(id)?.match ?? 0,
    );
    // An entry from an earlier term commits only through a later entry of this term (paper, 5.4.2 and figure
    // 8).
    if (index <= state.commitIndex || index > log.lastIndex || log.termAt(index) !== state.term) return;
    state.commitTo(index);
    this.#uncommitted.committed(index);
    this.#onCommitted();
  }

  #onCommitted(): void {
    const state = this.#state;
    if (state.memberships.latestIndex > state.commitIndex) return;
    if (this.isSealing) this.#standsDown = "sealed";
    else if (isJoint(state.membership)) this.#appendMembership(leaveJoint(state.membership));
    // This leader's removal has committed. Notify the followers, and then step down (thesis, 4.2.2).
    else if (!state.membership.voters.includes(state.id)) {
      this.#standsDown = "removed";
      this.#heartbeatDue = true;
    }
  }

  #appendMembership(membership: Membership): LogIndex {
    const state = this.#state;
    const data = encodeMembership(membership, state.membership);
    const { index } = state.appendOwn(EntryType.membership, data);
    this.#followMembership();
    if (this.transferTarget !== 0 && !membership.voters.includes(this.transferTarget)) {
      this.#abortTransfer("removed");
    }
    return index;
  }

  /** Keeps one `Progress` for every other member, ordered by ID so that outputs are deterministic. */
  #followMembership(): void {
    const state = this.#state;
    const known = new Map(this.#progress);
    this.#progress.clear();
    for (const { id } of state.membership.members) {
      if (id === state.id) continue;
      const progress = known.get(id) ??
        new Progress(id, Math.max(1, this.#termStart), state.tickCount, state.options);
      if (isSpare(state.membership, id)) progress.dismiss();
      else if (progress.state === "spare") progress.becomeProbe(Math.max(1, this.#termStart));
      this.#progress.set(id, progress);
    }
    this.#choosingRound = this.#reads.newest + 1;
    this.#countPromises();
  }

  /**
   * Recomputes the lease, which requires promises from a quorum of the current membership. Promises made
   * under an earlier membership still count. The leader always counts toward the quorum, because it steps
   * down before it votes for another node. A leader that is not a voter gets no lease, because an election
   * could succeed without that leader.
   */
  #countPromises(): void {
    const { membership, id: self } = this.#state;
    const fromMs = quorumValue(
      membership,
      (id) => id === self ? Infinity : this.#progress.get(id)?.promisedFromMs ?? -Infinity,
    );
    this.#lease.granted(membership.voters.includes(self) ? fromMs : -Infinity);
  }

  #confirmReads(): void {
    const state = this.#state;
    const round = quorumValue(
      state.membership,
      (id) => id === state.id ? this.#reads.newest : this.#progress.get(id)?.readRound ?? 0,
    );
    this.#reads.confirmed(round, (read, index) => this.#respond(read, index, false));
    if (round < this.#choosingRound) return;
    this.#choosingRound = Infinity;
    for (const follower of this.#progress.values()) follower.isQuick = follower.readRound >= round;
  }

  #respond(read: WaitingRead, index: LogIndex, rejected: boolean): void {
    const state = this.#state;
    const { context, from } = read;
    if (from === state.id) state.respondToRead(context, index, rejected);
    else {
      state.outbox.sendNow({
        kind: "read_index_reply",
        from: state.id,
        to: from,
        term: state.term,
        context,
        index,
        rejected,
      });
    }
  }

  #maybeHandOver(follower: Progress): void {
    const state = this.#state;
    if (follower.id !== this.transferTarget || follower.match !== state.log.lastIndex) return;
    this.#handOverWaits = !this.#lease.areOthersFree;
    if (this.#handOverWaits) return;
    this.#lease.giveUp();
    state.outbox.sendNow({ kind: "timeout_now", from: state.id, to: follower.id, term: state.term });
  }

  #abortTransfer(reason: string): void {
    this.#state.outbox.event("transfer_aborted", { to: this.transferTarget, reason });
    this.transferTarget = 0;
    this.#handOverWaits = false;
    this.#lease.resume();
  }

  /** Whether a quorum has responded since the last check (thesis, 6.2). */
  #quorumIsActive(): boolean {
    const state = this.#state;
    const active = quorumValue(
      state.membership,
      (id) => id === state.id || this.#progress.get(id)?.recentActive === true ? 1 : 0,
    );
    for (const follower of this.#progress.values()) follower.recentActive = false;
    return active >= 1;
  }

  #standDown(reason: string): void {
    this.#state.outbox.event("standing_down", { term: this.#state.term, reason });
    this.#state.becomeFollower(this.#state.term, 0);
  }
}
