import type { Milliseconds } from "../../base/ids.ts";
import type { NodeHealth } from "../../group/health/node_health.ts";
import type { NodeRuntimeOptions } from "../node_runtime_options.ts";
import { type AskerDeps, askMember } from "./member_search.ts";

interface JoinCheckDeps extends AskerDeps, Pick<NodeRuntimeOptions, "clock" | "clusterId" | "join"> {
  readonly transport: Pick<NodeRuntimeOptions["transport"], "reached">;
  readonly health: Pick<NodeHealth, "report">;
}

/** The pause between checks doubles between these bounds, because nodes are usually started together. */
const PAUSE_MS = { min: 500, max: 10_000 };

/**
 * Reports `--join` addresses that belong to another cluster. A node with data resumes its own cluster, so nodes that
 * once ran alone stay separate however they are configured later.
 */
export class JoinCheck {
  readonly #deps: JoinCheckDeps;
  #pauseMs: Milliseconds = PAUSE_MS.min;
  #nextMs: Milliseconds = -Infinity;

  constructor(deps: JoinCheckDeps) {
    this.#deps = deps;
  }

  /** Call on every tick. */
  tick(): void {
    if (this.#deps.clock.nowMs() < this.#nextMs) return;
    this.#nextMs = Infinity;
    void this.#check();
  }

  async #check(): Promise<void> {
    const { addresses, clock, clusterId, health, join, transport } = this.#deps;
    // An established connection has already verified the cluster id.
    const verified = [addresses, ...transport.reached()].map(({ raftAddress }) => raftAddress);
    const others = await Promise.all([...new Set(join).difference(new Set(verified))].map(async (address) => {
      const id = (await askMember(this.#deps, address))?.clusterId ?? clusterId;
      return id === clusterId ? [] : [`${address} is in cluster ${id}`];
    }));
    const found = others.flat().join(", ");
    health.report(
      "other_cluster",
      found === ""
        ? undefined
        : `is in cluster ${clusterId}, but its --join address ${found}, so they share no data; ` +
          "correct --join, or back up one side and restart its nodes with empty data directories",
    );
    this.#nextMs = clock.nowMs() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS.max);
  }
}
