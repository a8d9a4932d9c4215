import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { RequestBudget } from "./request_budget.ts";

interface PatrolDeps {
  readonly store: RequestBudget;
  readonly pages: Pick<PageStore, "visible">;
  readonly clock: Clock;
  readonly periodMs: Milliseconds;
  /**
   * Returns the index up to which the archive is complete. If a database already had its current name at that
   * index, the archive must have files for it.
   */
  readonly archivedIndex: () => LogIndex;
  /** Checks that a database's newest files are still as expected. */
  readonly inspect: (name: string) => Promise<void>;
}

/**
 * The number of databases inspected per period, in addition to those whose directories are missing. Each
 * inspection costs three requests.
 */
const INSPECTED_PER_PERIOD = 2;
/**
 * The number of names that one list request returns. If listing all databases takes several requests, patrols
 * run less often. Listing then still averages one request per period.
 */
const NAMES_PER_REQUEST = 1_000;

/** Detects two problems, even for idle databases: deleted archive files, and files that another writer added. */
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
