import type { LogIndex, NodeId, Term } from "../../core/base/ids.ts";
import type { Role } from "../../core/raft/output.ts";
import type { MemoryLog, RaftNode } from "../support/raft_node.ts";

/** The parts of a node's state that the invariants examine. */
export interface NodeFacts {
  readonly id: NodeId;
  readonly role: Role;
  readonly term: Term;
  readonly voters: readonly NodeId[];
  readonly commitIndex: LogIndex;
  readonly publishedIndex: LogIndex;
  /** The entries starting at index 1. The model never compacts a log. */
  readonly log: readonly EntryFacts[];
  readonly disk: readonly EntryFacts[];
  readonly diskTerm: Term;
  readonly diskVote: NodeId;
  /** The number of outputs with a pending sync. */
  readonly unsynced: number;
}

export interface EntryFacts {
  readonly term: Term;
  readonly hash: number;
}

export function factsOf(node: RaftNode): NodeFacts {
  const { role, term, commitIndex } = node.raft.status();
  return {
    id: node.id,
    role,
    term,
    voters: node.raft.membership.voters,
    commitIndex,
    publishedIndex: node.publishedIndex,
    log: entriesOf(node.log),
    disk: entriesOf(node.disk.log),
    diskTerm: node.disk.hardState.term,
    diskVote: node.disk.hardState.vote,
    unsynced: node.outstanding.length,
  };
}

function entriesOf(log: MemoryLog): EntryFacts[] {
  return log.list.map(({ term, hash }) => ({ term, hash }));
}
