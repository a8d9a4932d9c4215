import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, Disk, EventSink } from "../../base/ports.ts";
import { RecentMap } from "../../base/recent_map.ts";
import type { SqlPool } from "../../executor/pool.ts";
import type { Database } from "../../pages/database.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { ArchiveOptions } from "../archive_options.ts";
import { DailyCheck } from "../check/daily_check.ts";
import { goneNames } from "../gone_names.ts";
import { clusterHashOf } from "../owners.ts";
import type { Progress } from "../progress.ts";
import { Backlog } from "./backlog.ts";
import type { ChangedPages } from "./changed_pages.ts";
import type { Claim } from "./claim.ts";
import { DatabaseArchive } from "./database_archive.ts";
import { LastStates } from "./last_states.ts";
import type { RequestBudget } from "./request_budget.ts";

export interface ArchiveWriterDeps extends Required<Omit<ArchiveOptions, "store">> {
  readonly store: RequestBudget;
  readonly claim: Claim;
  readonly clusterId: string;
  readonly pages: PageStore;
  readonly changed: ChangedPages;
  readonly pool: Pick<SqlPool, "packPages" | "comparePages" | "unpack">;
  readonly disk: Disk;
  readonly newPath: () => string;
  readonly clock: Clock;
  readonly events: EventSink;
}

/** The work of a leader under one claim: writes what has changed, and checks what was written. Nothing else waits for it. */
export class ArchiveWriter {
  readonly claim: Claim;
  readonly backlog: Backlog;
  readonly check: DailyCheck;
  readonly #deps: ArchiveWriterDeps;
  readonly #archives = new RecentMap<string, DatabaseArchive>(LIMITS.archivesKnownMax);
  readonly #lastStates: LastStates;
  /** Names that were written when the last note of progress was made. */
  #notedCount = 0;

  /** @param completeMs when the archive lacked nothing, as far as is known */
  constructor(deps: ArchiveWriterDeps, completeMs: Milliseconds) {
    this.#deps = deps;
    const { store, claim, changed, clock } = deps;
    this.claim = claim;
    this.#lastStates = new LastStates(clock);
    const mayBegin = (): boolean => claim.isFresh && store.isFree;
    const write = (name: string): Promise<void> =>
      store.begin(() => this.#write(name)).catch((error) => this.#onFailure(error));
    const { index, check } = claim.progress;
    this.backlog = new Backlog({ ...deps, mayBegin, write }, { index, nowMs: completeMs });
    this.check = new DailyCheck({ ...deps, archiveOf: (name) => this.#archiveOf(name) }, check);
    // Databases may have been dropped without this member's knowledge.
    if (index < changed.dropsFrom) this.backlog.add(UNKNOWN_DROPS);
  }

  sweep(): void {
    const { clock, claim } = this.#deps;
    this.#lastStates.sweep(clock.nowMs());
    this.backlog.sweep();
    if (claim.isFresh && this.#isCheckDue) this.check.work();
  }

  /** The first check waits until there is something to check. */
  get #isCheckDue(): boolean {
    const { check, backlog, claim } = this;
    return check.isDue &&
      (check.progress.beganMs > 0 || (backlog.count === 0 && backlog.doneCount + claim.progress.index > 0));
  }

  /** Something is to be done, or the archive does not know yet what was done. */
  get needsClaim(): boolean {
    const { backlog, check, claim } = this;
    return backlog.count > 0 || backlog.doneCount > this.#notedCount || this.#isCheckDue ||
      check.progress !== claim.progress.check;
  }

  async renew(): Promise<void> {
    const { backlog, check, claim } = this;
    const { doneCount } = backlog;
    const progress: Progress = {
      clusterId: this.#deps.clusterId,
      index: backlog.archived.index,
      check: check.progress,
    };
    await claim.renew(progress);
    this.#notedCount = doneCount;
  }

  /** A database was dropped or replaced with the entry that is being published. */
  onGone(database: Database): void {
    const isWorthKeeping = database.visibleFrom !== undefined && database.pageCount > 0;
    // A branch that this member has not copied yet cannot be read.
    if (
      !isWorthKeeping || database.origin !== undefined || changeIndexOf(database) <= this.claim.progress.index
    ) return;
    this.#lastStates.hold(database);
    this.backlog.add(database.name);
  }

  end(): void {
    this.claim.end();
    this.#lastStates.sweep(Infinity);
  }

  async #write(name: string): Promise<void> {
    if (name === UNKNOWN_DROPS) return await this.#noteUnknownDrops();
    const { pages, changed } = this.#deps;
    const archive = this.#archiveOf(name);
    await this.#lastStates.write(name, (find) => archive.update(find));
    const drop = changed.drops.get(name);
    if (drop !== undefined) await archive.noteDrop(drop);
    if (pages.find(name) !== undefined) await archive.update(() => pages.find(name));
  }

  async #noteUnknownDrops(): Promise<void> {
    const { store, pages } = this.#deps;
    for await (const name of goneNames(store, pages)) {
      await this.#archiveOf(name).noteUnknownDrop();
      await store.whenFree();
      this.claim.mustHold();
    }
  }

  #onFailure(error: unknown): never {
    if (error instanceof NodeError && error.code === "archive_failed") this.claim.doubt();
    throw error;
  }

  #archiveOf(name: string): DatabaseArchive {
    const known = this.#archives.get(name);
    if (known !== undefined) return known;
    const { clusterId, periods: { windowsMs } } = this.#deps;
    const archive = new DatabaseArchive(
      { ...this.#deps, windowsMs, clusterHash: clusterHashOf(clusterId) },
      name,
    );
    this.#archives.set(name, archive);
    return archive;
  }
}

/** Stands in the backlog for all names that the archive has and the cluster has not. No database has this name. */
const UNKNOWN_DROPS = "*";
