/**
 * The Raft state machine. It turns inputs into outputs and performs no I/O. README.md describes the driver's
 * obligations.
 */
import type { LogIndex, Milliseconds, NodeId, Term } from "../base/ids.ts";
import { askAgain, onVotePersisted, onVoteReply, startCampaign } from "./candidate.ts";
import { admit, onVote } from "./election.ts";
import { onAppend, onHeartbeat, onReadIndexReply, onSnapshot, onSnapshotInstalled } from "./follower.ts";
import type { ProposalRejection, ProposedChange } from "./leader.ts";
import { encodeMembership, isVoter, leaveJoint, type Membership } from "./membership.ts";
import type { Message, SnapshotMetadata } from "./message.ts";
import { checkRaftOptions, type RaftOptions } from "./options.ts";
import type { HardState, Output, Role } from "./output.ts";
import type { MembershipChange } from "./plan_change.ts";
import type { ProgressState } from "./progress.ts";
import { type RaftStart, RaftState } from "./state.ts";

export interface ProgressStatus {
  readonly id: NodeId;
  readonly state: ProgressState;
  readonly match: LogIndex;
  readonly next: LogIndex;
  /**
   * A lower bound on the ticks since the follower last responded. A low value does not prove that the
   * follower is reachable, because a new leader starts counting from 0.
   */
  readonly ticksSinceContact: number;
  /** The number of responses in this term. */
  readonly responseCount: number;
}

interface RaftStatus {
  readonly role: Role;
  readonly term: Term;
  /** The current leader, or 0 if unknown. */
  readonly leader: NodeId;
  readonly commitIndex: LogIndex;
  /** Whether this node knows of a membership change in progress. */
  readonly membershipPending: boolean;
  /** The target of a leadership transfer in progress, or 0. */
  readonly transferTarget: NodeId;
  /** The replication progress of each follower. Empty unless this node is the leader. */
  readonly progress: readonly ProgressStatus[];
}

export class Raft {
  readonly #state: RaftState;
  #hardState: HardState;
  /** The values reported in the last output. */
  #commitIndex: LogIndex;
  #role: Role = "follower";
  #term: Term;
  #leader: NodeId = 0;

  constructor(options: RaftOptions, start: RaftStart) {
    this.#state = new RaftState(checkRaftOptions(options), start);
    this.#hardState = start.hardState;
    this.#commitIndex = this.#state.commitIndex;
    this.#term = this.#state.term;
  }

  get role(): Role {
    return this.#state.role;
  }

  get term(): Term {
    return this.#state.term;
  }

  /** The highest index known to be committed. Outputs report it only once it is also locally durable. */
  get commitIndex(): LogIndex {
    return this.#state.commitIndex;
  }

  get lastIndex(): LogIndex {
    return this.#state.log.lastIndex;
  }

  get lastTerm(): Term {
    return this.#state.log.lastTerm;
  }

  /**
   * On the leader, the term of the last entry that it had when it was elected. No leader between that term
   * and the current term committed an entry.
   */
  get termBefore(): Term {
    return this.#state.leading?.termBefore ?? this.lastTerm;
  }

  /** The membership currently in effect. */
  get membership(): Membership {
    return this.#state.membership;
  }

  /** The bytes of uncommitted entry data on the leader, or 0 on other nodes. */
  get uncommittedBytes(): number {
    return this.#state.leading?.uncommittedBytes ?? 0;
  }

  /**
   * Advances logical time. Election and heartbeat timeouts are measured in ticks.
   * @param hasLongWrite whether the leader is running a write that may itself stall the disk
   */
  tick(hasLongWrite = false): void {
    const state = this.#state;
    state.tickCount++;
    state.forwardedReads.expire(
      state.tickCount - state.options.electionTicks,
      (context) => state.respondToRead(context, 0, true),
    );
    if (state.leading !== undefined) return state.leading.tick(hasLongWrite);
    state.electionElapsed++;
    if (state.electionElapsed < state.electionTimeout) return askAgain(state);
    if (!state.promotable) state.setLeader(0);
    else if (!state.promise.isBinding) startCampaign(state, "pre_vote");
  }

  /** Makes a leader send heartbeats with the next output, for example to a reconnected peer. */
  greet(): void {
    this.#state.leading?.greet();
  }

  /** Makes a leader send heartbeats with the next output, but only to the followers that need a commit notice. */
  announceCommit(): void {
    this.#state.leading?.announceCommit();
  }

  step(message: Message): void {
    const state = this.#state;
    if (message.to !== state.id || !admit(state, message)) return;
    switch (message.kind) {
      case "append":
        return onAppend(state, message);
      case "append_reply":
        return state.leading?.onAppendReply(message);
      case "heartbeat":
        return onHeartbeat(state, message);
      case "heartbeat_reply":
        return state.leading?.onHeartbeatReply(message);
      case "vote":
        return onVote(state, message);
      case "vote_reply":
        return onVoteReply(state, message);
      case "timeout_now":
        state.promise.release(message.from);
        if (this.#mayCampaign) startCampaign(state, "transfer");
        return;
      case "read_index":
        if (state.leading !== undefined) state.leading.onReadIndex(message);
        else this.#rejectRead(message.from, message.context);
        return;
      case "read_index_reply":
        return onReadIndexReply(state, message);
      case "snapshot":
        return onSnapshot(state, message);
    }
  }

  /**
   * Appends consecutive entries on the leader, either all of them or none. Returns the last entry's index and
   * term. The proposal is committed when two conditions hold: `commitIndex` has reached that index, and the
   * entry there still has that term.
   */
  propose(
    ...data: readonly Uint8Array[]
  ): { readonly index: LogIndex; readonly term: Term } | { readonly rejected: ProposalRejection } {
    const proposed = this.#state.leading?.propose(data) ?? "not_leader";
    return typeof proposed === "number"
      ? { index: proposed, term: this.#state.term }
      : { rejected: proposed };
  }

  proposeMembership(change: MembershipChange | readonly MembershipChange[]): ProposedChange {
    return this.#state.leading?.proposeMembership(change) ?? { rejected: "not_leader" };
  }

  /**
   * Requests an index at which a linearizable read can be served. The result or rejection arrives in
   * `readStates`. `context` must be unique for each attempt, even across restarts.
   */
  readIndex(context: number): void {
    const state = this.#state;
    if (state.leading !== undefined) return state.leading.read({ context, from: state.id });
    if (state.leaderId === 0) return state.respondToRead(context, 0, true);
    if (!state.forwardedReads.add(context, state.tickCount)) return state.respondToRead(context, 0, true);
    state.outbox.sendNow({
      kind: "read_index",
      from: state.id,
      to: state.leaderId,
      term: state.term,
      context,
    });
  }

  /**
   * Returns an index at which a linearizable read can be served immediately, without waiting for an output.
   * Returns undefined unless this node is the leader and either holds a lease or is the only voter. If
   * `isLeaseRenewalDue` is true afterward, the driver should take an output.
   */
  readNow(): LogIndex | undefined {
    return this.#state.leading?.readNow();
  }

  /**
   * Returns the index for a read whose result is used only if `witness` reports `term` after the read began.
   * Returns undefined if that would not confirm the read, or if `readNow` needs no witness.
   */
  readWitnessed(witness: NodeId, term: Term): LogIndex | undefined {
    return term === this.#state.term ? this.#state.leading?.readWitnessed(witness) : undefined;
  }

  /** The followers that `readWitnessed` accepts, and that have responded recently. */
  get witnesses(): readonly NodeId[] {
    return this.#state.leading?.witnesses ?? [];
  }

  /** Whether a read was served under the lease and the next output would renew the lease. */
  get isLeaseRenewalDue(): boolean {
    return this.#state.leading?.isLeaseRenewalDue ?? false;
  }

  /** The remaining lease time, or 0 without a lease. */
  get leaseLeftMs(): Milliseconds {
    return this.#state.leading?.leaseLeftMs ?? 0;
  }

  /** The number of reads served under a lease since startup. */
  get leaseReadCount(): number {
    return this.#state.leaseReadCount;
  }

  get isTransferring(): boolean {
    return this.#state.leading?.isLeaving ?? false;
  }

  /** Transfers leadership to a voter once it has caught up. The transfer is aborted after an election timeout. */
  transferLeadership(to: NodeId): void {
    this.#state.leading?.transferTo(to);
  }

  /**
   * Begins to skip indexes; see README.md. The leader appends a membership in which every quorum includes it,
   * and steps down once that entry commits. It abandons the attempt after an election timeout.
   * @returns false if this node is not the leader or cannot change the membership now
   */
  seal(): boolean {
    return this.#state.leading?.seal() ?? false;
  }

  get isSealing(): boolean {
    return this.#state.leading?.isSealing ?? false;
  }

  /**
   * Returns the metadata of a snapshot that gives the current state the higher `index`, or undefined unless
   * this node has sealed the log. The driver must install it before it provides any other input.
   */
  skippingTo(index: LogIndex): SnapshotMetadata | undefined {
    const { id, term, leading, log, commitIndex, membership } = this.#state;
    const isSealed = leading === undefined && membership.votersOutgoing.join() === String(id) &&
      commitIndex === log.lastIndex && term === log.lastTerm;
    if (!isSealed || index <= commitIndex) return undefined;
    return { index, term, hash: log.lastHash, membership: encodeMembership(leaveJoint(membership)) };
  }

  /** Campaigns after `seal`. The followers vote immediately, although they still consider this node the leader. */
  reclaimLeadership(): void {
    if (this.#mayCampaign) startCampaign(this.#state, "transfer");
  }

  /**
   * Starts a pre-vote immediately. The driver calls this if it knows that the leader is down, or if this node
   * is the only voter. Other nodes grant the pre-vote only if they have also lost contact with the leader.
   */
  campaign(): void {
    if (this.#mayCampaign) startCampaign(this.#state, "pre_vote");
  }

  get #mayCampaign(): boolean {
    const { leading, promotable, promise } = this.#state;
    return leading === undefined && promotable && !promise.isBinding;
  }

  /**
   * The time until all followers' lease promises have expired, or 0 if this node is not bound by a promise.
   * `campaign` has no effect during a promise, so the driver should wait this long after it detects a failed
   * leader.
   */
  get allFreeAfterMs(): Milliseconds {
    return this.#state.promise.allFreeAfterMs;
  }

  /** Forgets a leader that is known to be down, so that this node can vote before its election timeout. */
  forgetLeader(): void {
    if (this.#state.leading === undefined) this.#state.setLeader(0);
  }

  reportUnreachable(id: NodeId): void {
    this.#state.leading?.unreachable(id);
  }

  /** Tells this node, as the leader, whether a snapshot transfer to a follower succeeded. */
  snapshotReported(id: NodeId, isInstalled: boolean): void {
    this.#state.leading?.snapshotReported(id, isInstalled);
  }

  /**
   * Returns the latest committed membership, encoded. The result is also safe to use when compacting the log
   * at an earlier index. Any later membership entries stay in the log, and each one stores its predecessor.
   */
  committedMembership(): Uint8Array {
    const { memberships, commitIndex } = this.#state;
    return encodeMembership(memberships.at(commitIndex));
  }

  /** Reports that the driver has installed the snapshot requested in `Output.snapshot`. */
  snapshotInstalled(snapshot: SnapshotMetadata): void {
    onSnapshotInstalled(this.#state, snapshot);
  }

  /** Reports that the snapshot could not be fetched. The leader will announce another one. */
  snapshotFailed(): void {
    this.#state.installing = undefined;
  }

  /** Reports that all outputs up to `sequence` are durable. */
  persisted(sequence: number): void {
    const state = this.#state;
    state.durability.persisted(sequence);
    onVotePersisted(state);
    state.leading?.onPersisted();
  }

  status(): RaftStatus {
    const state = this.#state;
    const { leading, tickCount } = state;
    return {
      role: state.role,
      term: state.term,
      leader: state.leaderId,
      commitIndex: state.commitIndex,
      membershipPending: leading?.membershipPending ?? state.membership.votersOutgoing.length > 0,
      transferTarget: leading?.transferTarget ?? 0,
      progress: [...leading?.progress ?? []].map((follower) => ({
        id: follower.id,
        state: follower.state,
        match: follower.match,
        next: follower.next,
        ticksSinceContact: tickCount - follower.lastContactTick,
        responseCount: follower.responseCount,
      })),
    };
  }

  /**
   * Whether this node is the leader and has commits that a follower has not been told about. The next append
   * or heartbeat announces them.
   */
  get hasCommitNotice(): boolean {
    return this.#state.leading?.hasCommitNotice ?? false;
  }

  /** Whether a sync has been pending for an election timeout. */
  get isDiskStalled(): boolean {
    return this.#state.isDiskStalled(false);
  }

  get isVoter(): boolean {
    return isVoter(this.#state.membership, this.#state.id);
  }

  #rejectRead(to: NodeId, context: number): void {
    const { id, term, outbox } = this.#state;
    outbox.sendNow({ kind: "read_index_reply", from: id, to, term, context, index: 0, rejected: true });
  }

  /** Returns the driver's pending work, or undefined if there is none. */
  takeOutput(): Output | undefined {
    const state = this.#state;
    state.leading?.flush();
    const { outbox, log, durability, term, vote, role, leaderId } = state;
    const hardStateChanged = term !== this.#hardState.term || vote !== this.#hardState.vote;
    // The commit index can be ahead of the local disk, but published entries must survive a local crash.
    const commitIndex = Math.max(this.#commitIndex, Math.min(state.commitIndex, durability.durableIndex));
    const isIdle = !log.hasPending && !hardStateChanged && outbox.isEmpty &&
      commitIndex === this.#commitIndex &&
      role === this.#role && term === this.#term && leaderId === this.#leader;
    if (isIdle) return undefined;

    if (hardStateChanged) this.#hardState = { term, vote };
    this.#commitIndex = commitIndex;
    this.#role = role;
    this.#term = term;
    this.#leader = leaderId;
    const output: Output = {
      sequence: durability.taken(log.lastIndex, term, vote, state.tickCount),
      hardState: hardStateChanged ? this.#hardState : undefined,
      entries: log.take(),
      sendNow: outbox.takeSendNow(),
      sendAfterSync: outbox.takeSendAfterSync(),
      snapshot: outbox.snapshot,
      commitIndex,
      readStates: outbox.takeReadStates(),
      role,
      term,
      leader: leaderId,
      membership: outbox.membershipChanged ? state.membership : undefined,
      events: outbox.takeEvents(),
      fork: outbox.fork,
    };
    outbox.snapshot = undefined;
    outbox.fork = undefined;
    outbox.membershipChanged = false;
    return output;
  }
}
