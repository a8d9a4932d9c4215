import type { Milliseconds, NodeId, Term } from "../../base/ids.ts";
import type { Transport } from "../../base/ports.ts";
import type { Raft } from "../../raft/raft.ts";
import type { Driver } from "../driver.ts";
import type { GroupContext } from "../group_context.ts";
import { campaignPauseMs } from "./succession.ts";

/**
 * Time allowed for another node's election, in addition to two round trips. An election that takes longer is
 * assumed to have failed.
 */
const ELECTION_MS = 250;

interface LeaderLostDeps extends Pick<GroupContext, "clock" | "random" | "nodeId"> {
  readonly raft: Pick<
    Raft,
    "forgetLeader" | "campaign" | "term" | "membership" | "allFreeAfterMs" | "status"
  >;
  readonly driver: Pick<Driver, "leader" | "term" | "schedule">;
  readonly transport: Pick<Transport, "roundTripMs">;
}

/**
 * Speeds up failover when the leader's process is known to be gone. Followers do not wait for the election
 * timeout. They immediately become free to vote, and take turns campaigning.
 */
export class LeaderLost {
  readonly #deps: LeaderLostDeps;
  #isStopped = false;

  constructor(deps: LeaderLostDeps) {
    this.#deps = deps;
  }

  /** Handles the loss of a peer's process. Does nothing unless that peer was the leader. */
  onGone(lost: NodeId): void {
    const { raft, driver, random, nodeId: self } = this.#deps;
    if (lost !== driver.leader || this.#isStopped) return;
    raft.forgetLeader();
    driver.schedule();
    const { voters, members } = raft.membership;
    const heirs = members.filter(({ id }) => voters.includes(id));
    // Wait for any leader lease to expire, because the leader may still be alive despite the lost connection.
    // All nodes wait equally long, so their turns to campaign stay separate.
    const pauseMs = raft.allFreeAfterMs +
      campaignPauseMs(heirs, { lost, self, term: driver.term }, random.next(), this.#roundTripMs);
    this.#waitForTurn(raft.term, pauseMs);
  }

  /**
   * Campaigns after `pauseMs`, unless another node has started an election in the meantime. In that case,
   * waits again: the other candidate may already have won, and a new campaign would depose it.
   */
  #waitForTurn(term: Term, pauseMs: Milliseconds): void {
    const { raft, driver, clock } = this.#deps;
    clock.after(pauseMs, () => {
      // Ask the Raft core directly. The first candidate's delay is so short that the driver may not have seen
      // the latest state yet.
      if (this.#isStopped || raft.status().leader !== 0) return;
      if (raft.term !== term) return this.#waitForTurn(raft.term, ELECTION_MS + 2 * this.#roundTripMs);
      raft.campaign();
      driver.schedule();
    });
  }

  /** The round-trip time to the most distant connected voter. */
  get #roundTripMs(): Milliseconds {
    const { raft, transport } = this.#deps;
    return raft.membership.voters.reduce((maxMs, id) => Math.max(maxMs, transport.roundTripMs(id)), 0);
  }

  stop(): void {
    this.#isStopped = true;
  }
}
