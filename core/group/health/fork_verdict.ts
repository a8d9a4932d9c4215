/**
 * Decides by majority which of several conflicting logs is corrupt. A corrupt log can have valid checksums
 * and a valid running hash, so only a comparison reveals it.
 *
 * Two nodes' entries at the same index are compared as follows:
 *
 * - Same term and same hash: the logs are identical up to that index.
 * - Same term but different hashes: a conflict, whether or not the entries are committed. A term has only one
 * leader, which writes each index once, and the hash covers all earlier entries.
 * - Different terms: a conflict only if both nodes know that their entry is committed. A new leader may
 * legitimately replace an uncommitted entry.
 *
 * A conflict is permanent, so the nodes need not respond at the same time.
 *
 * The majority can be wrong. A corrupt leader may replicate its log to a lagging follower, leaving an intact
 * node in the minority. That node then stops and records both versions in its report.
 */
import type { NodeId } from "../../base/ids.ts";
import { type Electorate, voteOutcome } from "../../raft/quorum.ts";
import type { LogMark } from "../call_types.ts";

/**
 * The responses by node id. A mark is null or absent if the node was unreachable or its log has no entry at
 * the index.
 */
export type LogMarks = Readonly<Record<NodeId, LogMark | null>>;

type ForkVerdict =
  /** A majority of the voters hold the same entry, and it contradicts this node's entry. */
  | "minority"
  /** A majority of the voters hold the same entry as this node. */
  | "majority"
  /** There were too few responses, or no entry has a majority. */
  | "undecided";

/** During joint consensus, a verdict needs both majorities. A nonvoting node is judged by the voters. */
export function forkVerdict(
  ours: LogMark | null,
  theirs: LogMarks,
  electorate: Electorate,
  nodeId: NodeId,
): ForkVerdict {
  if (ours === null || electorate.voters.length === 0) return "undecided";
  const marks: LogMarks = { ...theirs, [nodeId]: ours };
  const held = electorate.voters.map((id) => marks[id] ?? null).filter((mark) => mark !== null)
    .find((mark) => isHeldByMajority(mark, marks, electorate));
  if (held === undefined) return "undecided";
  if (isSame(held, ours)) return "majority";
  const committed = Object.values(marks).some((mark) =>
    mark !== null && mark.committed && isSame(mark, held)
  );
  return contradicts(ours, { ...held, committed }) ? "minority" : "undecided";
}

function isHeldByMajority(mark: LogMark, marks: LogMarks, electorate: Electorate): boolean {
  const holds = (id: NodeId) => {
    const other = marks[id] ?? null;
    return other !== null && isSame(other, mark) ? true : undefined;
  };
  return voteOutcome(electorate, holds) === "won";
}

/** Whether two logs are identical up to and including the marked entry. */
export function isSame(one: LogMark, other: LogMark): boolean {
  return one.term === other.term && one.hash === other.hash;
}

/** Whether the marks prove that one of the two logs is corrupt. */
export function contradicts(one: LogMark, other: LogMark): boolean {
  if (one.term === other.term) return one.hash !== other.hash;
  return one.committed && other.committed;
}
