/**
 * Chooses the next leader in three cases: after the leader's process exits, for a transfer without a target,
 * and when a lower-weight voter is available.
 */
import type { LogIndex, Milliseconds, NodeId, Term, Unsigned64 } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { MemberTraits } from "../../raft/membership.ts";

/**
 * The gap between the nodes' turns to campaign, in addition to an election's two round trips. It covers the
 * election's syncs, so a candidate wins before the next candidate starts.
 */
const STEP_MS = 40;
/** Maximum random jitter. Clock and network timing vary by about this much anyway. */
const SPREAD_MS = 10;
/**
 * A voter that is at most this many entries behind the leader catches up quickly. Speed matters because
 * writes wait during a transfer.
 */
const LAG_MAX = 256;
/** Entries can be large, so the lag must also fit in one replication window. */
const LAG_BYTES_MAX = LIMITS.appendBytesInFlightMax;

/** A voter. The weight defaults to 0. */
export interface Voter extends Pick<MemberTraits, "weight"> {
  readonly id: NodeId;
}

/**
 * Returns how long a node waits before it campaigns to replace a leader whose process is gone. Nodes take
 * turns, because a split vote costs an election timeout. Nodes with lower weights go first. The order of
 * nodes with equal weights rotates each term, so a node that cannot win does not go first twice. Pre-vote
 * makes a mistaken campaign harmless.
 * @param voters the voters, in the same order on every node
 * @param random a number in [0, 1)
 * @param roundTripMs the round-trip time to the most distant connected voter
 */
export function campaignPauseMs(
  voters: readonly Voter[],
  { lost, self, term }: { readonly lost: NodeId; readonly self: NodeId; readonly term: Term },
  random: number,
  roundTripMs: Milliseconds = 0,
): Milliseconds {
  const heirs = voters.filter(({ id }) => id !== lost);
  const own = heirs.find(({ id }) => id === self);
  const turn = own === undefined ? heirs.length : turnOf(own, heirs, term);
  return turn * (STEP_MS + 2 * roundTripMs) + random * SPREAD_MS;
}

function turnOf(own: Voter, heirs: readonly Voter[], term: Term): number {
  const weight = weightOf(own);
  const lighter = heirs.filter((heir) => weightOf(heir) < weight).length;
  const equals = heirs.filter((heir) => weightOf(heir) === weight);
  return lighter + (equals.indexOf(own) + term) % equals.length;
}

function weightOf({ weight }: Voter): Unsigned64 {
  return weight ?? 0;
}

/** A voter as seen by a leader that is transferring leadership. */
export interface Successor extends MemberTraits {
  readonly id: NodeId;
  /** The last index known to be in the voter's log. */
  readonly match: LogIndex;
  /** The size of the entries after `match`. The default is 0. */
  readonly lagBytes?: number;
}

/**
 * Chooses the target of a leadership transfer, or returns undefined if there are no candidates. Voters near
 * the log's tip are ranked by:
 *
 * 1. the lowest weight
 * 2. a failure domain other than the leader's, because a problem in that domain often causes the transfer
 * 3. the longest log
 *
 * If no voter is near the tip, the voter with the longest log is chosen.
 * @param candidates the reachable voters
 */
export function chooseSuccessor(
  candidates: readonly Successor[],
  { tip, failureDomain }: { readonly tip: LogIndex; readonly failureDomain: Unsigned64 },
): NodeId | undefined {
  const near = candidates.filter((one) => isNear(one, tip));
  const isElsewhere = (one: Successor): boolean => (one.failureDomain ?? 0) !== failureDomain;
  const compare = (a: Successor, b: Successor): number => {
    if (near.length > 0 && weightOf(a) !== weightOf(b)) return weightOf(a) < weightOf(b) ? -1 : 1;
    if (near.length > 0 && isElsewhere(a) !== isElsewhere(b)) return isElsewhere(a) ? -1 : 1;
    return b.match - a.match || a.id - b.id;
  };
  return [...near.length > 0 ? near : candidates].sort(compare)[0]?.id;
}

/**
 * Chooses the voter that a healthy leader should yield to. This is the lowest-weight voter near the log's
 * tip, provided that its weight is below the leader's. Ties go to the lowest id so that the choice is stable
 * as the logs grow.
 * @param candidates the reachable voters
 * @param weight the leader's weight
 */
export function choosePreferred(
  candidates: readonly Successor[],
  { tip, weight }: { readonly tip: LogIndex; readonly weight: Unsigned64 },
): NodeId | undefined {
  const lighter = candidates.filter((one) => weightOf(one) < weight && isNear(one, tip));
  return lighter.sort((a, b) =>
    weightOf(a) < weightOf(b) ? -1 : weightOf(a) > weightOf(b) ? 1 : a.id - b.id
  )[0]?.id;
}

function isNear({ match, lagBytes = 0 }: Successor, tip: LogIndex): boolean {
  return match + LAG_MAX >= tip && lagBytes <= LAG_BYTES_MAX;
}
