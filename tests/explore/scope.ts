/** A scope defines an exploration's initial state and how often each event may occur. */
import type { NodeId, Term } from "../../core/base/ids.ts";
import type { Message } from "../../core/raft/message.ts";

/** The maximum number of events of each kind, across all three nodes. */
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
     * The initial logs of nodes 1, 2 and 3. Each log is a list of entry terms. The list omits the log's first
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
  };
  /**
   * Whether campaigns start with a pre-vote. If false, a campaign behaves like one that is triggered by a
   * leadership transfer.
   */
  readonly preVote: boolean;
  /** The network loses every message of these kinds. */
  readonly lost: readonly LostKind[];
  readonly budget: Budget;
}

const COLD = { logs: [[], [], []], term: 1, leader: 0 } as const;
const LED = { logs: [[], [], []], term: 1, leader: 1 } as const;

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
    story: "a leadership transfer, one crash",
    start: LED,
    preVote: true,
    lost: ["heartbeat"],
    budget: upTo({ transfers: 1, crashes: 1 }),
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
