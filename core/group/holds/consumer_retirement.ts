import type { DatabaseId, LogIndex, Milliseconds } from "../../base/ids.ts";
import { isNothingSet, SETTINGS_DATABASE } from "../../base/settings.ts";
import type { GroupContext } from "../group_context.ts";
import type { WritePath } from "../writes/write_path.ts";
import type { HistoryHolds } from "./history_holds.ts";
import { retireConsumers } from "./hold_table.ts";

interface ConsumerRetirementDeps extends Pick<GroupContext, "clock" | "clusterId" | "events" | "store"> {
  readonly holds: Pick<HistoryHolds, "mayHaveConsumers" | "orphans">;
  readonly writes: Pick<WritePath, "catalog" | "run">;
}

/** The interval at which the leader looks for consumers without a database, and the time limit for retiring them. */
const SWEEP_MS = 5_000;

/** Runs on the leader and retires the consumers of dropped databases. See `retireConsumers`. */
export class ConsumerRetirement {
  readonly #deps: ConsumerRetirementDeps;
  #nextSweepMs: Milliseconds = 0;

  constructor(deps: ConsumerRetirementDeps) {
    this.#deps = deps;
  }

  /** Drops a database and retires its consumers. The drop succeeds even if the second write fails, as on a full disk. */
  async drop(
    { name, expectedId }: { readonly name: string; readonly expectedId?: DatabaseId },
    deadlineMs: Milliseconds,
  ): Promise<{ index: LogIndex }> {
    const { index } = await this.#deps.writes.catalog.drop(name, deadlineMs, expectedId);
    await this.afterDrop(name, index, deadlineMs);
    return { index };
  }

  async afterDrop(name: string, index: LogIndex, deadlineMs: Milliseconds): Promise<void> {
    if (this.#deps.holds.mayHaveConsumers(name)) await this.#retire([name], index, deadlineMs);
  }

  /** Call on every tick of the leader. It completes the work of a drop that a failure interrupted. */
  tick(): void {
    const { clock, holds, store } = this.#deps;
    if (clock.nowMs() < this.#nextSweepMs) return;
    this.#nextSweepMs = clock.nowMs() + SWEEP_MS;
    const { orphans } = holds;
    if (orphans.length > 0) void this.#retire(orphans, store.publishedIndex, this.#nextSweepMs);
  }

  async #retire(databases: readonly string[], index: LogIndex, deadlineMs: Milliseconds): Promise<void> {
    const { clock, clusterId, events, store, writes } = this.#deps;
    // The write would create the settings database.
    if (store.findAtTip(SETTINGS_DATABASE) === undefined) return;
    const untilMs = Math.min(deadlineMs, clock.nowMs() + SWEEP_MS);
    try {
      await writes.run(SETTINGS_DATABASE, [retireConsumers(databases, index, clusterId)], untilMs);
    } catch (error) {
      if (isNothingSet(error)) return;
      events.event("consumers_not_retired", { database: databases[0]!, error: String(error) });
    }
  }
}
