import type { Message } from "../../core/raft/message.ts";
import type { MembershipChange } from "../../core/raft/plan_change.ts";
import type { CrashPoint, RaftNode } from "../support/raft_node.ts";

/** An input to one node. */
export type LocalInput =
  | { readonly kind: "deliver"; readonly message: Message }
  /** The oldest pending sync completes. */
  | { readonly kind: "sync" }
  | { readonly kind: "campaign"; readonly preVote: boolean }
  | { readonly kind: "propose"; readonly value: number }
  | { readonly kind: "read"; readonly context: number }
  | { readonly kind: "tick" }
  | { readonly kind: "crash"; readonly point: CrashPoint }
  | { readonly kind: "transfer"; readonly to: number }
  | { readonly kind: "change"; readonly changes: readonly MembershipChange[] };

/** Applies an input to the core and processes the resulting outputs, but leaves their syncs pending. */
export function applyInput(node: RaftNode, input: LocalInput): void {
  const { raft } = node;
  switch (input.kind) {
    case "deliver":
      // Before delivering a vote request, assume that the election timeout has passed. A node ignores vote
      // requests before that timeout. The model need not explore that case, because it is equivalent to
      // losing the request.
      if (input.message.kind === "vote" && input.message.term >= raft.term) raft.forgetLeader();
      raft.step(input.message);
      break;
    case "sync":
      node.sync(1);
      break;
    case "campaign":
      campaign(node, input.preVote);
      break;
    case "propose":
      // Each entry has two bytes, which exceeds the one-byte message limit, so each entry is sent in its own
      // message.
      raft.propose(Uint8Array.of(input.value, 0));
      break;
    case "read":
      raft.readIndex(input.context);
      break;
    case "tick":
      raft.tick();
      break;
    case "crash":
      node.crash(input.point);
      node.restart();
      break;
    case "transfer":
      raft.transferLeadership(input.to);
      break;
    case "change":
      raft.proposeMembership(input.changes);
  }
  node.run();
}

function campaign({ id, raft }: RaftNode, preVote: boolean): void {
  raft.forgetLeader();
  if (preVote) raft.campaign();
  else raft.step({ kind: "timeout_now", from: id === 1 ? 2 : 1, to: id, term: raft.term });
}

/**
 * Returns all possible outcomes of a crash during pending writes. Each file keeps a prefix of what was
 * written to it.
 */
export function crashPoints(node: RaftNode): CrashPoint[] {
  const hardStates = node.outstanding.filter((output) => output.hardState !== undefined).length;
  const appends = node.outstanding.filter((output) => output.entries.length > 0);
  const points: CrashPoint[] = [];
  for (let states = 0; states <= hardStates; states++) {
    for (let whole = 0; whole <= appends.length; whole++) {
      const torn = appends[whole]?.entries.length ?? 1;
      for (let entries = 0; entries < torn; entries++) {
        points.push({ hardStates: states, appends: whole, entries });
      }
    }
  }
  return points;
}
