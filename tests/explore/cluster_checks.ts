/**
 * Invariants that span all nodes in one cluster state (Raft paper, figure 3). If a check finds a
 * violation, it returns a description.
 */
import type { NodeId, Term } from "../../core/base/ids.ts";
import type { EntryFacts, NodeFacts } from "./node_facts.ts";

interface Commit extends EntryFacts {
  readonly committedIn: Term;
}

export function checkCluster(nodes: readonly NodeFacts[], commits: readonly Commit[]): string | undefined {
  return checkMajority(nodes, commits) ?? checkLeaders(nodes, commits) ?? checkLogs(nodes);
}

/**
 * Checks that committed entries are durable on a majority. Checking the last committed entry is enough,
 * because its hash covers all earlier entries. During a membership change, any node's voters may form the
 * majority.
 */
function checkMajority(nodes: readonly NodeFacts[], commits: readonly Commit[]): string | undefined {
  const index = commits.length;
  const hash = commits[index - 1]?.hash;
  const holds = (id: NodeId): boolean => nodes[id - 1]!.disk[index - 1]?.hash === hash;
  if (nodes.some(({ voters }) => voters.filter(holds).length * 2 > voters.length)) return undefined;
  const holders = nodes.filter(({ id }) => holds(id)).length;
  return `Committed is durable: entry ${index} is committed and on ${holders} of ${nodes.length} disks`;
}

function checkLeaders(nodes: readonly NodeFacts[], commits: readonly Commit[]): string | undefined {
  for (const { id, role, term, log } of nodes) {
    if (role !== "leader") continue;
    for (const [at, { committedIn, hash }] of commits.entries()) {
      if (committedIn < term && log[at]?.hash !== hash) {
        return `Leader completeness: ${id} leads term ${term} without committed entry ${at + 1}`;
      }
    }
  }
  return undefined;
}

function checkLogs(nodes: readonly NodeFacts[]): string | undefined {
  const logs = nodes.flatMap(({ id, log, disk }) => [{ id, log }, { id, log: disk }]);
  for (let a = 0; a < logs.length; a++) {
    for (let b = a + 1; b < logs.length; b++) {
      const [one, other] = [logs[a]!, logs[b]!];
      const at = firstContradiction(one.log, other.log);
      if (at !== undefined) return `Log matching: entry ${at + 1} differs on nodes ${one.id} and ${other.id}`;
    }
  }
  return undefined;
}

/** Returns the first position at which both logs have the same term but different hashes. */
function firstContradiction(one: readonly EntryFacts[], other: readonly EntryFacts[]): number | undefined {
  for (let at = 0; at < one.length && at < other.length; at++) {
    if (one[at]!.term === other[at]!.term && one[at]!.hash !== other[at]!.hash) return at;
  }
  return undefined;
}
