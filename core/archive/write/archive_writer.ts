import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, Disk, EventSink } from "../../base/ports.ts";
import { RecentMap } from "../../base/collections/recent_map.ts";
import { timeText } from "../../base/text/time_text.ts";
import type { Database } from "../../pages/database.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import type { ArchiveExecutors } from "../archive_executors.ts";
import type { ArchiveOptions } from "../archive_options.ts";
import { ArchiveEraser } from "../check/archive_eraser.ts";
import { DailyCheck } from "../check/daily_check.ts";
import { NamedCopies } from "../check/named_copies.ts";
import { goneNames } from "../gone_names.ts";
import type { ArchiveMemory } from "../history/archive_memory.ts";
import { foreignFiles, type IsForeign } from "../history/foreign_files.ts";
import { clusterHashOf } from "../owners.ts";
import type { Loss } from "../progress.ts";
import { Backlog } from "./backlog.ts";
import type { UnarchivedPages } from "./unarchived_pages.ts";
import type { ArchiveLease, Work } from "./archive_lease.ts";
import { DatabaseArchive } from "./database_archive.ts";
import { LastStates } from "./last_states.ts";
import { Patrol } from "./patrol.ts";
import type { RequestBudget } from "./request_budget.ts";

export interface ArchiveWriterDeps extends Required<Omit<ArchiveOptions, "store" | "sites">> {
  readonly store: RequestBudget;
  readonly lease: ArchiveLease;
  readonly clusterId: string;
  readonly memory: ArchiveMemory;
  readonly pages: PageStore;
  readonly changed: UnarchivedPages;
  readonly pool: ArchiveExecutors;
  readonly disk: Disk;
  readonly newPath: () => string;
  readonly clock: Clock;
  readonly events: EventSink;
}

/**
 * The patrol interval, in multiples of `leaseRenewalMs`. In a small cluster, deleted archive files are
 * detected within a minute.
 */
const PATROL_PERIODS = 2;

/**
 * Runs on the leader for the duration of one archive lease, uploading changes and verifying the uploads.
 * Client requests never wait for this work.
 */
export class ArchiveWriter {
  readonly lease: ArchiveLease;
  readonly backlog: Backlog;
  readonly check: DailyCheck;
  readonly eraser: ArchiveEraser;
  readonly #deps: ArchiveWriterDeps;
  readonly #archives = new RecentMap<string, DatabaseArchive>(LIMITS.archivesKnownMax);
  readonly #lastStates: LastStates;
  readonly #namedCopies: NamedCopies;
  readonly #patrol: Patrol;
  #loss: Loss | undefined;
  #isForeign: IsForeign | undefined;

  /** @param completeMs the last time at which the archive was known to be complete */
  constructor(deps: ArchiveWriterDeps, completeMs: Milliseconds) {
    this.#deps = deps;
    const { store, lease, changed, clock, events, periods } = deps;
    this.lease = lease;
    this.#lastStates = new LastStates(clock);
    const mayBegin = (): boolean => lease.isFresh && store.isFree;
    const write = (name: string): Promise<void> =>
      store.begin(() => this.#write(name)).catch((error) => this.#onFailure(error));
    const { index, check, loss } = lease.progress;
    this.#loss = loss;
    if (lease.wasEmptied && loss !== undefined) events.event("archive_lost", { problem: loss.text });
    this.backlog = new Backlog({ ...deps, mayBegin, write }, { index, nowMs: completeMs });
    const archiveOf = (name: string): DatabaseArchive => this.#archiveOf(name);
    const checking = { ...deps, archiveOf, foreignFiles: () => this.#foreignFiles() };
    this.check = new DailyCheck(checking, check);
    const namedCopies = this.#namedCopies = new NamedCopies(deps);
    this.eraser = new ArchiveEraser({ ...checking, namedCopies, clusterHash: clusterHashOf(deps.clusterId) });
    this.#patrol = new Patrol({
      ...deps,
      periodMs: PATROL_PERIODS * periods.leaseRenewalMs,
      archivedIndex: () => this.backlog.archived.index,
      inspect: async (name) => {
        if (!await archiveOf(name).inspect(() => deps.pages.find(name))) this.backlog.add(name);
      },
    });
    // Databases may have been dropped without this node's knowledge.
    if (index < changed.dropsFrom || (index === 0 && lease.owner.takeover !== undefined)) {
      this.backlog.add(UNKNOWN_DROPS);
    }
  }

  tick(): void {
    const { clock, lease } = this.#deps;
    this.#lastStates.tick(clock.nowMs());
    this.backlog.tick();
    if (lease.isFresh && this.#isCheckDue) this.check.work();
    if (lease.isFresh && this.#patrol.isDue) this.#patrol.run().catch(() => lease.doubt());
  }

  /** The first check waits until there is something to check. */
  get #isCheckDue(): boolean {
    const { check, backlog, lease } = this;
    return check.isDue &&
      (check.progress.beganMs > 0 || (backlog.count === 0 && backlog.doneCount + lease.progress.index > 0));
  }

  get work(): Work {
    return { index: this.backlog.archived.index, check: this.check.progress, loss: this.#recentLoss };
  }

  /** The verification failure that the daily check found. Falls back to a description of recently lost files. */
  get flaw(): string | undefined {
    return this.check.flaw ?? this.#recentLoss?.text;
  }

  /**
   * Lost files are replaced within seconds, but the loss is reported for one check period so that operators
   * notice it.
   */
  get #recentLoss(): Loss | undefined {
    const { clock, periods: { checkMs } } = this.#deps;
    return clock.wallMs() - (this.#loss?.wallMs ?? -Infinity) < checkMs ? this.#loss : undefined;
  }

  async #onLoss(database: string): Promise<void> {
    const { lease, clock, events } = this.#deps;
    // Renew the lease to find out whether the whole archive was emptied. If it was, the lease ends, and the
    // next lease reports the loss.
    await lease.renew();
    lease.requireValid();
    const wallMs = clock.wallMs();
    const text =
      `at ${timeText(wallMs)} files of database ${database} were found missing; it is archived again, ` +
      "and earlier states may be lost";
    this.#loss = { wallMs, text };
    events.event("archive_lost", { database, problem: text });
    // Force another renewal, which records the loss in the progress note for the next leader.
    lease.doubt();
  }

  /** The result is cached because the owner notes do not change during a lease. */
  async #foreignFiles(): Promise<IsForeign> {
    const { store, clusterId, memory } = this.#deps;
    return this.#isForeign ??= await foreignFiles(store, clusterId, memory.history);
  }

  /** Called when the entry being published drops or replaces a database. */
  onGone(database: Database): void {
    const isWorthKeeping = database.visibleFrom !== undefined && database.pageCount > 0;
    // A branch that this node has not copied yet cannot be read.
    if (
      !isWorthKeeping || database.origin !== undefined || changeIndexOf(database) <= this.lease.progress.index
    ) return;
    this.#lastStates.hold(database);
    this.backlog.add(database.name);
  }

  end(): void {
    this.lease.end();
    this.#lastStates.tick(Infinity);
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
      this.lease.requireValid();
    }
  }

  #onFailure(error: unknown): never {
    if (error instanceof NodeError && error.code === "archive_failed") this.lease.doubt();
    throw error;
  }

  #archiveOf(name: string): DatabaseArchive {
    const known = this.#archives.get(name);
    if (known !== undefined) return known;
    const { clusterId, memory: { history }, periods: { windowsMs } } = this.#deps;
    const archive = new DatabaseArchive({
      ...this.#deps,
      windowsMs,
      history,
      clusterHash: clusterHashOf(clusterId),
      archivedIndex: () => this.lease.progress.index,
      hasSpareRequests: () => this.backlog.hasSpareRequests,
      foreignFiles: () => this.#foreignFiles(),
      namedCopies: this.#namedCopies,
      onLoss: (database) => this.#onLoss(database),
    }, name);
    this.#archives.set(name, archive);
    return archive;
  }
}

/**
 * A placeholder name in the backlog. It stands for all databases that exist in the archive but no longer in
 * the cluster. No real database can have this name.
 */
const UNKNOWN_DROPS = "*";
