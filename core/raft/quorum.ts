/** Quorum arithmetic for simple and joint configurations. */
import type { NodeId } from "../base/ids.ts";

/** The voting part of a membership. */
export interface Electorate {
  readonly voters: readonly NodeId[];
  /** The previous voters during joint consensus, when their majority is also required. Otherwise empty. */
  readonly votersOutgoing: readonly NodeId[];
}

/** A scratch array, reused because the commit index is recomputed for every acknowledgment. */
const descending: number[] = [];

/** Returns the largest value that a majority has reached, or Infinity if there are no voters. */
export function majorityValue(voters: readonly NodeId[], valueOf: (id: NodeId) => number): number {
  const count = voters.length;
  if (count === 0) return Infinity;
  for (let i = 0; i < count; i++) {
    const value = valueOf(voters[i]!);
    let at = i;
    while (at > 0 && descending[at - 1]! < value) {
      descending[at] = descending[at - 1]!;
      at--;
    }
    descending[at] = value;
  }
  return descending[Math.floor(count / 2)]!;
}

/** The largest value reached by a majority and, in a joint configuration, by both majorities (paper, 6). */
export function quorumValue(electorate: Electorate, valueOf: (id: NodeId) => number): number {
  const incoming = majorityValue(electorate.voters, valueOf);
  if (electorate.votersOutgoing.length === 0) return incoming;
  return Math.min(incoming, majorityValue(electorate.votersOutgoing, valueOf));
}

/** Whether `id` is the only voter, and therefore a quorum on its own. */
export function isOnlyVoter({ voters, votersOutgoing }: Electorate, id: NodeId): boolean {
  return voters.length === 1 && voters[0] === id && votersOutgoing.length === 0;
}

/** Whether the voters among these two nodes form a quorum, in both halves of a joint configuration. */
export function isQuorumOfTwo(electorate: Electorate, one: NodeId, other: NodeId): boolean {
  return quorumValue(electorate, (id) => id === one || id === other ? 1 : 0) >= 1;
}

type VoteOutcome = "won" | "lost" | "open";

function majorityOutcome(
  voters: readonly NodeId[],
  voteOf: (id: NodeId) => boolean | undefined,
): VoteOutcome {
  if (voters.length === 0) return "won";
  const needed = Math.floor(voters.length / 2) + 1;
  let granted = 0;
  let open = 0;
  for (const id of voters) {
    const vote = voteOf(id);
    if (vote === true) granted++;
    else if (vote === undefined) open++;
  }
  if (granted >= needed) return "won";
  return granted + open >= needed ? "open" : "lost";
}

/** Tallies an election. `voteOf` returns undefined for nodes that have not voted yet. */
export function voteOutcome(
  electorate: Electorate,
  voteOf: (id: NodeId) => boolean | undefined,
): VoteOutcome {
  const incoming = majorityOutcome(electorate.voters, voteOf);
  const outgoing = majorityOutcome(electorate.votersOutgoing, voteOf);
  if (incoming === "lost" || outgoing === "lost") return "lost";
  return incoming === "won" && outgoing === "won" ? "won" : "open";
}
