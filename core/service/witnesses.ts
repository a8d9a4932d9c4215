import type { NodeId, Term } from "../base/ids.ts";
import type { ReadConfirmation } from "./sql.ts";

/** States that a node is in a term. */
export interface Testimony {
  readonly nodeId: NodeId;
  readonly term: Term;
}

/**
 * Lets a client confirm a linearizable read itself. It asks a follower, the witness, for its term while the leader
 * runs the query. See core/group/README.md.
 */
export interface Witnesses {
  /** Returns this node's ID and term, or undefined if it does not take part in Raft now. */
  testify(): Testimony | undefined;
  /** Returns the claims that `confirmByWitness` would accept now, for the followers that are reachable. */
  listWitnesses(): readonly Testimony[];
  /**
   * Replaces `confirmReads` for a query that has arrived. The query's result or error is valid only if the witness gives
   * the claimed testimony in response to a question that was sent after the read began.
   * @returns undefined if this node must confirm the query itself
   */
  confirmByWitness(claim: Testimony): ReadConfirmation | undefined;
}
