/** A scope defines an exploration's initial state and how often each event may occur. */
import type { NodeId, Term } from "../../core/base/ids.ts";
import type { Message } from "../../core/raft/message.ts";
import type { MembershipChange } from "../../core/raft/plan_change.ts";

/** Nodes 1 to 3 start as voters. Node 4, if the scope has it, starts as a learner. */
export const NODES_MAX = 4;

/** The maximum number of events of each kind, across all nodes. */
export interface Budget {
  /** A node times out and campaigns. */
  readonly campaigns: number;
  readonly proposals: number;
  /** A linearizable read, at any node. */
  readonly reads: number;
  /** A tick on a leader, which triggers heartbeats and the quorum check. */
  readonly ticks: number;
  /** A crash at any point in the pending writes, followed by a restart. */
  readonly crashes: number;
  /** A message is delivered, but a copy of it stays in flight. */
  readonly duplicates: number;
  /** The leader starts a leadership transfer. */
  readonly transfers: number;
}

export const BUDGET_NAMES = [
  "campaigns",
  "proposals",
  "reads",
  "ticks",
  "crashes",
  "duplicates",
  "transfers",
] as const satisfies readonly (keyof Budget)[];

/** Each count has three bits in the packed budget. */
export const BUDGET_MAX = 7;

/** A kind of message that a scope can lose. `idle_heartbeat` means a heartbeat that is not confirming a read. */
export type LostKind = Message["kind"] | "idle_heartbeat";

export function isLost(message: Message, lost: readonly LostKind[]): boolean {
  if (lost.includes(message.kind)) return true;
  return message.kind === "heartbeat" && message.readRound === 0 && lost.includes("idle_heartbeat");
}

export interface Scope {
  readonly name: string;
  /** A one-line description of the scope. */
  readonly story: string;
  readonly start: {
    /**
     * The initial log of each node. Each log is a list of entry terms. The list omits the log's first
     * entry.
     */
    readonly logs: readonly (readonly Term[])[];
    /** The initial term of every node. No node has voted in this term. */
    readonly term: Term;
    /**
     * The initial leader, or 0 if there is none. This leader has won the election for `term + 1`, and all of
     * its messages have been delivered.
     */
    readonly leader: NodeId;
    /** A membership change that the initial leader has proposed. Its messages are still in flight. */
    readonly change?: readonly MembershipChange[];
  };
  /** Whether leases are enabled. The clock stands still, so no lease or promise expires. */
  readonly hasLeases?: boolean;
  /**
   * Whether campaigns start with a pre-vote. If false, a campaign behaves like one that is triggered by a
   * leadership transfer.
   */
  readonly preVote: boolean;
  /** The network loses every message of these kinds. */
  readonly lost: readonly LostKind[];
  /** Selects messages that are never delivered once the initial leader is elected. */
  readonly isCut?: (message: Message) => boolean;
  /** The only node that campaigns and the only node that reads. By default, any node does either. */
  readonly actors?: { readonly candidate: NodeId; readonly reader: NodeId };
  readonly budget: Budget;
}

const COLD = { logs: [[], [], []], term: 1, leader: 0 } as const;
const LED = { logs: [[], [], []], term: 1, leader: 1 } as const;
const LED_WITH_LEARNER = { ...LED, logs: [[], [], [], []] } as const;

function upTo(budget: Partial<Budget>): Budget {
  const none = { campaigns: 0, proposals: 0, reads: 0, ticks: 0, crashes: 0, duplicates: 0, transfers: 0 };
  return { ...none, ...budget };
}

/** The scopes that the tests explore exhaustively. Each campaign raises the term by at most one. */
export const SCOPES: readonly Scope[] = [
  {
    name: "election",
    story: "two campaigns with pre-votes from a cold start, one crash; entries are lost",
    start: COLD,
    preVote: true,
    lost: ["heartbeat", "append"],
    budget: upTo({ campaigns: 2, crashes: 1 }),
  },
  {
    name: "succession",
    story: "two successive or competing leaders, from a cold start",
    start: COLD,
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 2 }),
  },
  {
    name: "replication",
    story: "a leader, one proposal, one campaign against it",
    start: LED,
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 1, proposals: 1 }),
  },
  {
    name: "divergence",
    story: "logs that two leaders left behind, one campaign, one crash",
    start: { logs: [[2], [3], []], term: 3, leader: 0 },
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 1, crashes: 1 }),
  },
  {
    name: "reads",
    story: "a leader, one read anywhere, one campaign against the leader",
    start: LED,
    preVote: false,
    lost: ["idle_heartbeat"],
    budget: upTo({ campaigns: 1, reads: 1 }),
  },
  {
    name: "quorum_reads",
    story: "two reads at a leader, so that the second may ask only one follower; one campaign against it",
    start: LED,
    preVote: false,
    lost: ["idle_heartbeat", "read_index"],
    actors: { candidate: 2, reader: 1 },
    budget: upTo({ campaigns: 1, reads: 2 }),
  },
  {
    name: "divergent_reads",
    story: "an uncommitted entry that a leader left behind, one campaign, one read at that node",
    start: { logs: [[2], [], []], term: 2, leader: 0 },
    preVote: false,
    lost: ["heartbeat_reply"],
    actors: { candidate: 2, reader: 1 },
    budget: upTo({ campaigns: 1, reads: 1 }),
  },
  {
    name: "late_reads",
    story: "a leader with leases enabled, two reads anywhere, one campaign against the leader",
    start: LED,
    hasLeases: true,
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 1, reads: 2 }),
  },
  {
    name: "learner_reads",
    story: "a leader and a learner, one read anywhere, one campaign against the leader",
    start: LED_WITH_LEARNER,
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 1, reads: 1 }),
  },
  {
    name: "joint_reads",
    story: "a joint configuration whose leader lost two voters, one read at the new voter, one campaign",
    start: {
      ...LED_WITH_LEARNER,
      change: [{ kind: "promote", id: 4 }, { kind: "assign", id: 2, role: "learner" }],
    },
    isCut: ({ from, to }) => [from, to].includes(1) && ![from, to].includes(4),
    actors: { candidate: 2, reader: 4 },
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 1, reads: 1 }),
  },
  {
    name: "demoted_reads",
    story:
      "a leader removes itself and demotes a voter that receives no entries, one read there, one campaign",
    start: { ...LED, change: [{ kind: "remove", id: 1 }, { kind: "assign", id: 2, role: "learner" }] },
    preVote: false,
    lost: ["heartbeat"],
    isCut: ({ kind, to }) => kind === "append" && to === 2,
    actors: { candidate: 3, reader: 2 },
    budget: upTo({ campaigns: 1, reads: 1 }),
  },
  {
    name: "heartbeats",
    story: "a leader, one proposal, one tick, one crash",
    start: LED,
    preVote: false,
    lost: [],
    budget: upTo({ proposals: 1, ticks: 1, crashes: 1 }),
  },
  {
    name: "duplicates",
    story: "a leader, one campaign against it, one message that arrives twice, one crash",
    start: LED,
    preVote: false,
    lost: ["heartbeat"],
    budget: upTo({ campaigns: 1, crashes: 1, duplicates: 1 }),
  },
  {
    name: "transfer",
    story: "a leadership transfer, one read anywhere, one crash",
    start: LED,
    preVote: true,
    lost: ["heartbeat"],
    budget: upTo({ transfers: 1, reads: 1, crashes: 1 }),
  },
];

/** This scope is too large to explore exhaustively, so the command limits its depth. */
export const TWO_TERMS: Scope = {
  name: "two_terms",
  story: "two successive or competing leaders, from a cold start, one proposal",
  start: COLD,
  preVote: false,
  lost: ["heartbeat"],
  budget: upTo({ campaigns: 2, proposals: 1 }),
};
