/** Bugs that the exploration must find. Each is an edit to the instrumented copy of the core. */
import type { SourceEdit } from "../support/source_edit.ts";
import type { Budget, LostKind } from "./scope.ts";

export interface PlantedBug {
  readonly name: string;
  readonly scope: string;
  /** Overrides for the scope's budget. With the default budget, some bugs would be found slowly or not at all. */
  readonly budget?: Partial<Budget>;
  readonly lost?: readonly LostKind[];
  readonly depthMax?: number;
  readonly edit: SourceEdit;
  /** The expected violation. */
  readonly finds: RegExp;
}

const CONFIRMED_READ = "const index = this.#indexConfirmedBy(from);";

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: "a restart loses the vote",
    scope: "election",
    edit: {
      file: "core/raft/state.ts",
      find: "this.vote = start.hardState.vote;",
      replace: "this.vote = 0;",
    },
    finds: /^Election safety/,
  },
  {
    name: "the driver does not sync term and vote",
    scope: "election",
    edit: {
      file: "tests/support/raft_node.ts",
      find: "if (output.hardState !== undefined) this.disk.hardState = output.hardState;",
      replace: "",
    },
    finds: /^Vote before sync/,
  },
  {
    name: "a candidate requests votes before its own vote is durable",
    scope: "succession",
    edit: {
      file: "core/raft/candidate.ts",
      find: "else state.outbox.sendAfterSync(message);",
      replace: "else state.outbox.sendNow(message);",
    },
    finds: /^Vote before sync/,
  },
  {
    name: "votes are granted to candidates with stale logs",
    scope: "replication",
    edit: {
      file: "core/raft/election.ts",
      find: "const granted = free && !state.promise.isBinding && isUpToDate(state, message);",
      replace: "const granted = free && (isUpToDate(state, message) || true);",
    },
    finds: /^Leader completeness/,
  },
  {
    name: "a follower acknowledges before its sync",
    scope: "divergence",
    edit: {
      file: "core/raft/follower.ts",
      find: "state.outbox.acknowledge({",
      replace: "state.outbox.sendNow({",
    },
    finds: /^Ack before sync/,
  },
  {
    name: "the driver does not wait for the sync",
    scope: "divergence",
    edit: {
      file: "tests/support/raft_node.ts",
      find: "this.outstanding.push(output);",
      replace:
        "for (const early of output.sendAfterSync) this.#hooks.send(early); this.outstanding.push(output);",
    },
    finds: /^(Ack|Vote) before sync/,
  },
  {
    name: "a leader counts itself before its own sync",
    scope: "replication",
    edit: {
      file: "core/raft/leader.ts",
      find: "id === state.id ? durability.durableIndex :",
      replace: "id === state.id ? log.lastIndex :",
    },
    finds: /^Committed is durable/,
  },
  {
    name: "a commit is published before it is locally durable",
    scope: "replication",
    edit: {
      file: "core/raft/raft.ts",
      find: "Math.min(state.commitIndex, durability.durableIndex)",
      replace: "state.commitIndex",
    },
    finds: /publishes \d+, which is not on its disk/,
  },
  {
    name: "entries of older terms are committed by counting",
    scope: "divergence",
    budget: { campaigns: 2, crashes: 0 },
    edit: {
      file: "core/raft/leader.ts",
      find: " || log.termAt(index) !== state.term) return;",
      replace: ") return;",
    },
    finds: /^Leader completeness/,
  },
  {
    name: "an old sync marks a replacement entry as durable",
    scope: "divergence",
    budget: { campaigns: 2, crashes: 0 },
    edit: {
      file: "core/raft/durability.ts",
      find: "if (output.lastIndex >= index) output.lastIndex = index - 1;",
      replace: "",
    },
    finds: /which is not on its disk|^Committed is durable/,
  },
  {
    name: "a delayed append truncates later entries",
    scope: "duplicates",
    budget: { campaigns: 0, crashes: 0, proposals: 2 },
    edit: {
      file: "core/raft/follower.ts",
      find: "if (entry.index > log.lastIndex) return at;",
      replace: "if (entry.index > state.commitIndex) return at;",
    },
    finds: /^Ack before sync/,
  },
  {
    name: "responses from older terms are counted",
    scope: "replication",
    budget: { crashes: 1 },
    // This bug is found by the final check, which verifies that discarded messages have no effect.
    depthMax: 10,
    edit: {
      file: "core/raft/election.ts",
      find: "handleOlder(state, message);\n    return false;",
      replace: 'handleOlder(state, message);\n    return message.kind === "append_reply";',
    },
    finds: /^Late message/,
  },
  {
    name: "a read is served without confirming leadership",
    scope: "reads",
    edit: {
      file: "core/raft/read_index.ts",
      find: "if (each.round > round) break;",
      replace: "",
    },
    finds: /^Stale read/,
  },
  {
    name: "a new leader serves reads before it has committed in its term",
    scope: "reads",
    budget: { proposals: 1 },
    lost: ["idle_heartbeat", "read_index"],
    edit: {
      file: "core/raft/leader.ts",
      find: "state.commitIndex >= this.#termStart && this.#serveReads();",
      replace: "this.#serveReads();",
    },
    finds: /^Stale read/,
  },
  {
    name: "a follower's request confirms its read before the leader has committed in its term",
    scope: "reads",
    budget: { proposals: 1 },
    lost: ["heartbeat"],
    edit: {
      file: "core/raft/leader.ts",
      find: "commitIndex >= this.#termStart && isQuorumOfTwo(",
      replace: "isQuorumOfTwo(",
    },
    finds: /^Stale read/,
  },
  {
    name: "a follower that a round does not ask counts as confirming it",
    scope: "quorum_reads",
    edit: {
      file: "core/raft/leader.ts",
      find: "reads.begin(commitIndex);",
      replace: "reads.begin(commitIndex); if (!this.#heartbeatDue) " +
        "for (const each of this.#progress.values()) if (!each.isQuick) each.readRound = reads.newest;",
    },
    finds: /^Stale read/,
  },
  {
    name: "a read index commits an entry from another term",
    scope: "divergent_reads",
    edit: {
      file: "core/raft/follower.ts",
      find: "state.log.termAt(message.index) === message.term",
      replace: "state.log.termAt(message.index) !== undefined",
    },
    finds: /^State machine safety/,
  },
  {
    name: "a follower's request confirms the current read round",
    scope: "late_reads",
    edit: {
      file: "core/raft/leader.ts",
      find: CONFIRMED_READ,
      replace: "this.#progress.get(from)!.readRound = this.#reads.newest; this.#confirmReads();" +
        CONFIRMED_READ,
    },
    finds: /^Stale read/,
  },
  {
    name: "a follower's request counts as a lease promise",
    scope: "late_reads",
    edit: {
      file: "core/raft/leader.ts",
      find: CONFIRMED_READ,
      replace: "this.#progress.get(from)!.promisedFromMs = 0; this.#countPromises();" + CONFIRMED_READ,
    },
    finds: /^Stale read/,
  },
  {
    name: "a learner's request confirms its read",
    scope: "learner_reads",
    edit: {
      file: "core/raft/leader.ts",
      find: "isQuorumOfTwo(membership, id, follower)",
      replace: "membership.voters.length <= 3",
    },
    finds: /^Stale read/,
  },
  {
    name: "a follower's request confirms its read without a quorum of the outgoing voters",
    scope: "joint_reads",
    edit: {
      file: "core/raft/leader.ts",
      find: "isQuorumOfTwo(membership, id, follower)",
      replace: "isQuorumOfTwo({ ...membership, votersOutgoing: [] }, id, follower)",
    },
    finds: /^Stale read/,
  },
  {
    name: "a follower's request is counted in the configuration before its demotion",
    scope: "demoted_reads",
    edit: {
      file: "core/raft/leader.ts",
      find: "isQuorumOfTwo(membership, id, follower)",
      replace: "isQuorumOfTwo({ voters: [1, 2, 3], votersOutgoing: [] }, id, follower)",
    },
    finds: /^Stale read/,
  },
  {
    name: "a heartbeat commits entries that the follower lacks",
    scope: "heartbeats",
    edit: {
      file: "core/raft/replication.ts",
      find: "const commitIndex = Math.min(follower.match, state.commitIndex);",
      replace: "const commitIndex = state.commitIndex;",
    },
    finds: /^Fork on node/,
  },
  {
    name: "a transfer target requests votes before its own vote is durable",
    scope: "transfer",
    edit: {
      file: "core/raft/candidate.ts",
      find: "if (preVote) state.outbox.sendNow(message);",
      replace: "if (preVote || message.transfer) state.outbox.sendNow(message);",
    },
    finds: /^Vote before sync/,
  },
];
