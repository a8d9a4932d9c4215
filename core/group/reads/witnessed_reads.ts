import type { NodeId } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { Raft } from "../../raft/raft.ts";
import type { ReadConfirmation } from "../../service/sql.ts";
import type { Testimony, Witnesses } from "../../service/witnesses.ts";
import type { Driver } from "../driver.ts";

interface WitnessedReadsDeps {
  readonly nodeId: NodeId;
  readonly clock: Pick<Clock, "nowMs">;
  readonly raft: Pick<Raft, "term" | "witnesses" | "readWitnessed">;
  readonly driver: Pick<Driver, "isReceiving">;
}

/** This node's part in witness reads, as the leader or as a witness. */
export class WitnessedReads implements Witnesses {
  /** The number of confirmations since startup. */
  count = 0;
  readonly #deps: WitnessedReadsDeps;

  constructor(deps: WitnessedReadsDeps) {
    this.#deps = deps;
  }

  testify(): Testimony | undefined {
    const { nodeId, raft, driver } = this.#deps;
    return driver.isReceiving ? { nodeId, term: raft.term } : undefined;
  }

  listWitnesses(): readonly Testimony[] {
    const { raft, driver } = this.#deps;
    return driver.isReceiving ? raft.witnesses.map((nodeId) => ({ nodeId, term: raft.term })) : [];
  }

  confirmByWitness({ nodeId, term }: Testimony): ReadConfirmation | undefined {
    const { clock, raft, driver } = this.#deps;
    const index = driver.isReceiving ? raft.readWitnessed(nodeId, term) : undefined;
    if (index === undefined) return undefined;
    this.count++;
    return { startMs: clock.nowMs(), index };
  }
}
