/** The kinds of election campaign (paper, 5.2; thesis, 9.6). */
import type { NodeId, Term } from "../base/ids.ts";
import { Leader } from "./leader.ts";
import type { VoteReply } from "./message.ts";
import { voteOutcome } from "./quorum.ts";
import type { RaftState } from "./state.ts";

type Campaign =
  /** Checks whether an election could be won, without changing any node's term or vote. */
  | "pre_vote"
  | "vote"
  /** An election that the leader requested. Voters participate even though they have a live leader. */
  | "transfer";

/** The votes of one campaign. */
export interface Candidacy {
  readonly campaign: Campaign;
  /** The term that the votes are requested for. */
  readonly term: Term;
  readonly votes: Map<NodeId, boolean>;
}

export function startCampaign(state: RaftState, campaign: Campaign): void {
  const preVote = campaign === "pre_vote";
  const term = state.term + 1;
  state.setLeader(0);
  state.electionElapsed = 0;
  state.redrawTimeout();
  state.candidacy = { campaign, term, votes: new Map() };
  if (preVote) {
    state.role = "pre_candidate";
    // A pre-vote is not binding, so the candidate counts its own pre-vote immediately. Its real vote must be
    // durable first, and is counted in `onVotePersisted`.
    state.candidacy.votes.set(state.id, true);
  } else {
    state.role = "candidate";
    state.raiseTerm(term);
    state.vote = state.id;
  }
  state.outbox.event("campaign_started", { term, campaign });
  askForVotes(state, state.candidacy);
  countVotes(state);
}

function askForVotes(state: RaftState, candidacy: Candidacy): void {
  const { voters, votersOutgoing } = state.membership;
  const preVote = candidacy.campaign === "pre_vote";
  const asked = [...new Set([...voters, ...votersOutgoing])].sort((a, b) => a - b);
  for (const to of asked) {
    if (to === state.id || candidacy.votes.has(to)) continue;
    const message = {
      kind: "vote",
      from: state.id,
      to,
      term: candidacy.term,
      preVote,
      lastIndex: state.log.lastIndex,
      lastTerm: state.log.lastTerm,
      transfer: candidacy.campaign === "transfer",
    } as const;
    // Send real vote requests only after the new term is durable. If they were sent earlier, the candidate
    // could win, crash, forget the term, and win it again with a different log.
    if (preVote) state.outbox.sendNow(message);
    else state.outbox.sendAfterSync(message);
  }
}

/**
 * Resends pre-vote requests if leases are enabled. A voter ignores these requests while it is bound by a
 * lease, and that lease may have expired by now.
 */
export function askAgain(state: RaftState): void {
  const { candidacy, options } = state;
  if (candidacy?.campaign === "pre_vote" && options.lease !== undefined && options.lease.ms > 0) {
    askForVotes(state, candidacy);
  }
}

export function onVoteReply(state: RaftState, message: VoteReply): void {
  const candidacy = state.candidacy;
  if (candidacy === undefined || message.preVote !== (candidacy.campaign === "pre_vote")) return;
  // A granted pre-vote carries the requested term, whereas a rejected one carries the voter's own term.
  if (message.granted && message.term !== candidacy.term) return;
  if (!candidacy.votes.has(message.from)) candidacy.votes.set(message.from, message.granted);
  countVotes(state);
}

/** Counts the candidate's own vote. Like any other vote, it counts only after it is durable. */
export function onVotePersisted(state: RaftState): void {
  const { candidacy, durability } = state;
  if (candidacy === undefined || candidacy.campaign === "pre_vote") return;
  if (durability.durableTerm !== candidacy.term || durability.durableVote !== state.id) return;
  if (candidacy.votes.has(state.id)) return;
  candidacy.votes.set(state.id, true);
  countVotes(state);
}

function countVotes(state: RaftState): void {
  const candidacy = state.candidacy;
  if (candidacy === undefined) return;
  const outcome = voteOutcome(state.membership, (id) => candidacy.votes.get(id));
  if (outcome === "open") return;
  if (outcome === "lost") state.becomeFollower(state.term, 0);
  else if (candidacy.campaign === "pre_vote") startCampaign(state, "vote");
  else Leader.start(state);
}
