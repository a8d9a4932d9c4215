import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { RequestBudget } from "./request_budget.ts";

export interface PatrolDeps {
  readonly store: RequestBudget;
  readonly pages: Pick<PageStore, "visible">;
  readonly clock: Clock;
  readonly periodMs: Milliseconds;
  /**
   * Returns an index such that every database that existed under its current name at that index has files in
   * the archive.
   */
  readonly archivedIndex: () => LogIndex;
  /** Compares the newest files of a database with what is expected. */
  readonly inspect: (name: string) => Promise<void>;
}

/** The number of databases inspected per period even though their directories exist. Each costs three requests. */
const INSPECTED_PER_PERIOD = 2;
/** Names per list request. The period is lengthened so that listing averages one request per period. */
const NAMES_PER_REQUEST = 1_000;

/**
 * Finds databases whose archive files were deleted or to which another writer added files, even if the
 * databases are idle.
 */
export class Patrol {
  readonly #deps: PatrolDeps;
  #nextMs: Milliseconds;
  #turn = 0;

  constructor(deps: PatrolDeps) {
    this.#deps = deps;
    this.#nextMs = deps.clock.nowMs() + deps.periodMs;
  }

  get isDue(): boolean {
    return this.#deps.clock.nowMs() >= this.#nextMs && this.#deps.store.isFree;
  }

  async run(): Promise<void> {
    const { store, pages, clock, periodMs, archivedIndex, inspect } = this.#deps;
    this.#nextMs = Infinity;
    const index = archivedIndex();
    const names = [...pages.visible()].filter((database) => database.namedAt() <= index).map(({ name }) =>
      name
    );
    try {
      if (names.length === 0) return;
      const toInspect = new Set(names);
      for await (const name of store.listDirectories("")) toInspect.delete(name);
      for (let count = 0; count < INSPECTED_PER_PERIOD; count++) {
        toInspect.add(names[this.#turn++ % names.length] as string);
      }
      for (const name of toInspect) {
        await store.whenFree();
        await inspect(name);
      }
    } finally {
      this.#nextMs = clock.nowMs() + periodMs * Math.max(1, Math.ceil(names.length / NAMES_PER_REQUEST));
    }
  }
}
