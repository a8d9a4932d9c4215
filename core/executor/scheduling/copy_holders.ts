import type { Milliseconds } from "../../base/ids.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import type { CheckpointOrder } from "../../pages/checkpoint_plan.ts";
import type { QueryJob } from "../pool/job.ts";
import { IDLE_COPY_MS_MAX } from "../pool/pool_timing.ts";
import type { ExecutorSlot, ExecutorSlots } from "../pool/slots.ts";
import type { Database } from "../../pages/database.ts";
import type { ReadLane } from "./costs.ts";

const SEARCH = /vector_(?:top_k|distance)/i;
/** These limits on the remembered statements bound their memory at about 250 KB. */
const CALLS = { countMax: 1_000, lengthMax: 256 };

/** Tracks which executors have a database's vector copies, sends searches there, and keeps the copies usable. */
export class CopyHolders {
  readonly #slots: ExecutorSlots;
  readonly #sessionBytesMax: number;
  /** Statements that searched although their SQL does not show it, such as procedure calls. */
  readonly #calls = new RecentMap<string, true>(CALLS.countMax);

  constructor(slots: ExecutorSlots, sessionBytesMax: number) {
    this.#slots = slots;
    this.#sessionBytesMax = sessionBytesMax;
  }

  onUsed(slot: ExecutorSlot, jobId: number, nowMs: Milliseconds): void {
    const read = slot.job(jobId);
    if (read?.kind !== "query" || !slot.follows(read.view.database)) return;
    slot.copies.delete(read.view.database);
    slot.copies.set(read.view.database, nowMs);
    if (read.job.sql.length <= CALLS.lengthMax) this.#calls.set(read.job.sql, true);
  }

  #isSearch(sql: string): boolean {
    return this.#calls.get(sql) ?? SEARCH.test(sql);
  }

  /** Short queries go to any executor, but a search is short only where its copy is. */
  laneOf(database: Database, sql: string, lane: ReadLane): ReadLane {
    const isHeld = lane === "short" && this.#slots.all.some(({ copies }) => copies.has(database));
    return isHeld && this.#isSearch(sql) ? "unknown" : lane;
  }

  /**
   * Returns the executors for a query, best first. A search prefers one that has its database's copies, or else
   * one that other copies already keep alive. Other queries avoid them, because a slow one demotes its executor.
   * @param free the executors that the query's lane may use
   */
  choose(
    { job: { sql }, view: { database } }: QueryJob,
    free: readonly ExecutorSlot[],
  ): readonly ExecutorSlot[] {
    if (!this.#slots.all.some(({ copies }) => copies.size > 0)) return free;
    if (!this.#isSearch(sql)) {
      const isAvoided = ({ copies, isSlow }: ExecutorSlot): number => Number(copies.size > 0 && !isSlow);
      return free.toSorted((a, b) => isAvoided(a) - isAvoided(b));
    }
    const holders = this.#slots.idle.filter((slot) =>
      slot.copies.has(database) && (free.includes(slot) || (slot.isSlow && !slot.isInTransaction))
    );
    return holders.length > 0 ? holders : free.toSorted((a, b) => b.copies.size - a.copies.size);
  }

  /** Sends the page versions that a checkpoint will remove from the feed. A copy that misses any is discarded. */
  beforeCheckpoint({ databaseId }: CheckpointOrder): void {
    for (const slot of this.#slots.all) {
      const database = slot.copies.keys().find((each) => each.id === databaseId);
      if (database === undefined) continue;
      const updates = slot.follow(database, this.#sessionBytesMax).readAll();
      slot.post({ kind: "read", jobs: [], updates });
    }
  }

  /** Releases the copies of databases that are no longer searched. */
  expire(nowMs: Milliseconds): void {
    for (const slot of this.#slots.all) {
      for (const [database, usedMs] of slot.copies) {
        if (nowMs - usedMs < IDLE_COPY_MS_MAX) break;
        slot.forget(database);
      }
    }
  }
}
