import type { Canary } from "./canaries.ts";

export interface WitnessCanary extends Canary {
  /** Words from the name of the scene in `witness_safety_test.ts` that detects the bug. */
  readonly scene: string;
}

const CHECK = "net/client/calls/witness/witness_check.ts";
const ATTEMPT = "net/client/calls/socket/socket_attempt.ts";
const VERDICT = "answer === this.witness.claim";
const QUORUM = "isQuorumOfTwo(membership, id, follower)";
const IN_TERM = "term === this.#state.term ? this.#state.leading?.readWitnessed(witness)";

function canary(name: string, scene: string, file: string, find: string, replace: string): WitnessCanary {
  return { name, scene, edits: [{ file, find, replace }] };
}

/** Each removes one condition of witness reads. Random faults rarely reach most of them. */
export const WITNESS_CANARIES: readonly WitnessCanary[] = [
  canary("a read shares a question in flight", "still in flight", CHECK, "!question.isSent && ", ""),
  canary("any answer confirms a read", "returns a row", CHECK, VERDICT, 'answer !== ""'),
  canary(
    "any node's term confirms a read",
    "reaches the deposed leader",
    CHECK,
    VERDICT,
    'answer.split(" ")[1] === this.witness.claim.split(" ")[1]',
  ),
  canary(
    "an error does not wait for the witness",
    "returns an error",
    ATTEMPT,
    "    this.onPart(status, bytes);\n",
    "    this.onPart(status, bytes);\n    if (status !== 200) this.#check = undefined;\n",
  ),
  canary(
    "a result does not wait for the witness",
    "returns a row",
    ATTEMPT,
    "check === undefined || check.isConfirmed",
    "check === undefined || !this.#hasEnded",
  ),
  canary(
    "the leader accepts a claim for another term",
    "its predecessor",
    "core/raft/raft.ts",
    IN_TERM,
    "term > 0 ? this.#state.leading?.readWitnessed(witness)",
  ),
  canary(
    "a follower accepts a claim",
    "lagging follower",
    "core/raft/raft.ts",
    IN_TERM,
    `${IN_TERM} ?? this.commitIndex`,
  ),
  canary(
    "the leader accepts a claim before its first commit",
    "the last commit",
    "core/raft/leader.ts",
    `commitIndex >= this.#termStart && ${QUORUM}`,
    QUORUM,
  ),
  canary(
    "the leader and the witness need not be a quorum",
    "five voters",
    "core/raft/leader.ts",
    QUORUM,
    "id !== follower",
  ),
  canary(
    "the outgoing voters of a joint membership are ignored",
    "incoming voters",
    "core/raft/leader.ts",
    QUORUM,
    "isQuorumOfTwo({ ...membership, votersOutgoing: [] }, id, follower)",
  ),
  canary(
    "a witness read does not wait for the commit index",
    "published more",
    "core/group/reads/witnessed_reads.ts",
    "clock.nowMs(), index }",
    "clock.nowMs(), index: 0 }",
  ),
];
