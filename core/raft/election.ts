/** Voting rules and the handling of messages from other terms (paper, 5.1, 5.2, 5.4.1; thesis, 4.2.3, 9.6). */
import type { Message, VoteMessage } from "./message.ts";
import type { RaftState } from "./state.ts";

/** Applies the term rules to a message, and returns whether the current role should handle it. */
export function admit(state: RaftState, message: Message): boolean {
  if (message.term > state.term) return admitNewer(state, message);
  if (message.term < state.term) {
    handleOlder(state, message);
    return false;
  }
  return true;
}

function admitNewer(state: RaftState, message: Message): boolean {
  switch (message.kind) {
    case "vote":
      // While this node is bound by a lease, it must not vote, even during a leadership transfer. The leader
      // relies on that promise.
      if (state.promise.isBinding || (!message.transfer && hadRecentLeaderContact(state))) return false;
      // A pre-vote never raises the term.
      if (!message.preVote) state.becomeFollower(message.term, 0);
      return true;
    case "vote_reply":
      if (message.preVote && message.granted) return true;
      break;
    case "append":
    case "heartbeat":
    case "snapshot":
      state.becomeFollower(message.term, message.from);
      return true;
  }
  state.becomeFollower(message.term, 0);
  return true;
}

/**
 * Whether this node believes that a leader is alive. If so, it ignores vote requests, so that a removed or
 * partly connected node cannot depose that leader (thesis, 4.2.3). A leader always returns true, and relies
 * on its quorum check to step down.
 */
function hadRecentLeaderContact(state: RaftState): boolean {
  if (state.role === "leader") return true;
  return state.leaderId !== 0 && state.electionElapsed < state.options.electionTicks;
}

/** Responds to a message from an older term if its sender would otherwise be stuck. */
function handleOlder(state: RaftState, message: Message): void {
  const { id, term, outbox } = state;
  const to = message.from;
  switch (message.kind) {
    case "append":
    case "heartbeat":
    case "snapshot":
      // The sender is the leader of an older term. Reply with the newer term, so that the sender steps down
      // and a single election reunites the cluster. Without the reply, this node would be stuck: it cannot
      // follow the old leader, and its own pre-votes would fail.
      outbox.sendAfterSync({
        kind: "append_reply",
        from: id,
        to,
        term,
        index: 0,
        rejected: true,
        hintIndex: 0,
        hintTerm: 0,
      });
      return;
    case "vote":
      if (message.preVote) {
        outbox.sendAfterSync({ kind: "vote_reply", from: id, to, term, preVote: true, granted: false });
      }
      return;
    case "read_index":
      outbox.sendNow({
        kind: "read_index_reply",
        from: id,
        to,
        term,
        context: message.context,
        index: 0,
        rejected: true,
      });
  }
}

/**
 * Handles a vote request. Learners vote too, because the candidate may know of a promotion that this node has
 * not yet received.
 */
export function onVote(state: RaftState, message: VoteMessage): void {
  const free = state.vote === message.from ||
    (state.vote === 0 && state.leaderId === 0) ||
    (message.preVote && message.term > state.term);
  const granted = free && !state.promise.isBinding && isUpToDate(state, message);
  if (granted && !message.preVote) {
    state.vote = message.from;
    state.electionElapsed = 0;
  }
  state.outbox.sendAfterSync({
    kind: "vote_reply",
    from: state.id,
    to: message.from,
    // A granted vote must carry the requested term, or the candidate would discard it as stale.
    term: granted ? message.term : state.term,
    preVote: message.preVote,
    granted,
  });
}

/**
 * Whether the candidate's log is at least as up to date as ours, by last term and then by length (paper,
 * 5.4.1).
 */
function isUpToDate(state: RaftState, message: VoteMessage): boolean {
  const { lastTerm, lastIndex } = state.log;
  return message.lastTerm > lastTerm || (message.lastTerm === lastTerm && message.lastIndex >= lastIndex);
}

/**
 * Accepts the sender as the leader of the current term. Returns false if the term already has another leader,
 * which means that two nodes share an ID. The message must then be ignored.
 */
export function acceptLeader(state: RaftState, from: number): boolean {
  const other = state.role === "leader" ? state.id : state.leaderId;
  if (other !== 0 && other !== from) {
    state.outbox.event("two_leaders", { term: state.term, leader: other, other: from });
    return false;
  }
  if (state.role !== "follower" || state.leaderId !== from) state.becomeFollower(state.term, from);
  state.electionElapsed = 0;
  return true;
}
