import { NodeError } from "../base/errors.ts";
import type { DatabaseId, Milliseconds } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { Clock, EventSink } from "../base/ports.ts";
import { RecentMap } from "../base/recent_map.ts";
import type { PageStore } from "../pages/page_store.ts";
import type { ArchiveOptions } from "./archive_options.ts";
import type { ChangedPages } from "./changed_pages.ts";
import { DatabaseArchive } from "./database_archive.ts";
import type { PagePacker } from "./file_pieces.ts";
import { claimArchive, clusterHashOf } from "./owners.ts";
import { RequestBudget } from "./request_budget.ts";

export interface ArchiverDeps {
  readonly archive: ArchiveOptions;
  readonly clusterId: string;
  readonly store: PageStore;
  readonly changed: ChangedPages;
  readonly pool: PagePacker;
  readonly clock: Clock;
  readonly events: EventSink;
}

/** A database whose changes are not archived. */
interface Waiting {
  /** When that was seen. */
  readonly sinceMs: Milliseconds;
  dueMs: Milliseconds;
  isRunning: boolean;
  failureCount: number;
}

/** Pause after a failure; it doubles each time. */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 60_000;
/** How often changes are looked for. */
const LOOK_MS = 250;

/**
 * Writes what has changed into the archive, on the leader. Nothing waits for it: a database that could not be written is written later,
 * with all that has changed meanwhile.
 */
export class Archiver {
  readonly #deps: ArchiverDeps;
  readonly #store: RequestBudget;
  readonly #archives = new RecentMap<string, DatabaseArchive>(LIMITS.archivesKnownMax);
  /** The longest waiting first. */
  #waiting = new Map<DatabaseId, Waiting>();
  #runningCount = 0;
  #isLeader = false;
  /** This cluster owns the archive, and the store keeps to what it promises. */
  #isReady = false;
  #isPreparing = false;
  #nextLookMs = 0;
  #failureCount = 0;
  #nextAttemptMs = 0;
  /** Why nothing is archived. */
  #problem: string | undefined;

  constructor(deps: ArchiverDeps) {
    this.#deps = deps;
    const { store, requestsPerSecond } = deps.archive;
    this.#store = new RequestBudget(store, deps.clock, requestsPerSecond);
  }

  onRole(isLeader: boolean): void {
    if (isLeader === this.#isLeader) return;
    this.#isLeader = isLeader;
    this.#isReady = false;
    this.#waiting = new Map();
    this.#archives.clear();
    this.#nextLookMs = this.#nextAttemptMs = this.#failureCount = 0;
    this.#problem = undefined;
  }

  /** To be called with every tick. */
  sweep(): void {
    const nowMs = this.#deps.clock.nowMs();
    if (!this.#isLeader || nowMs < this.#nextAttemptMs) return;
    if (!this.#isReady) return void this.#prepare();
    if (nowMs >= this.#nextLookMs) this.#look(nowMs);
    this.#begin(nowMs);
  }

  /** Finds out whose archive it is, and whether the store can be trusted with it. */
  async #prepare(): Promise<void> {
    if (this.#isPreparing) return;
    this.#isPreparing = true;
    const waiting = this.#waiting;
    try {
      this.#problem = await claimArchive(this.#store, this.#deps.clusterId, this.#deps.clock.wallMs());
      if (waiting !== this.#waiting) return;
      this.#isReady = this.#problem === undefined;
      if (this.#isReady) this.#failureCount = 0;
      else this.#pause(this.#problem);
    } catch (error) {
      this.#pause(String(error));
    } finally {
      this.#isPreparing = false;
    }
  }

  #pause(problem: string | undefined): void {
    const { clock, events } = this.#deps;
    if (this.#failureCount === 0) events.event("archive_failed", { archive: this.#store.name, problem });
    this.#problem = problem;
    this.#nextAttemptMs = clock.nowMs() + Math.min(RETRY_MS * 2 ** this.#failureCount, RETRY_MS_MAX);
    this.#failureCount++;
  }

  #look(nowMs: Milliseconds): void {
    this.#nextLookMs = nowMs + LOOK_MS;
    const { changed, archive } = this.#deps;
    for (const id of changed.databases) {
      if (this.#waiting.has(id)) continue;
      const dueMs = nowMs + archive.everyMs;
      this.#waiting.set(id, { sinceMs: nowMs, dueMs, isRunning: false, failureCount: 0 });
    }
  }

  #begin(nowMs: Milliseconds): void {
    for (const [id, waiting] of this.#waiting) {
      if (this.#runningCount >= LIMITS.archiveUploadsMax || !this.#store.isFree) return;
      if (waiting.isRunning) continue;
      if (waiting.dueMs <= nowMs) void this.#run(id, waiting);
      else if (waiting.failureCount === 0) return;
    }
  }

  async #run(id: DatabaseId, waiting: Waiting): Promise<void> {
    const all = this.#waiting;
    waiting.isRunning = true;
    this.#runningCount++;
    try {
      await this.#update(id);
      all.delete(id);
      this.#failureCount = 0;
      this.#problem = undefined;
    } catch (error) {
      waiting.isRunning = false;
      const pauseMs = Math.min(RETRY_MS * 2 ** waiting.failureCount++, RETRY_MS_MAX);
      waiting.dueMs = this.#deps.clock.nowMs() + pauseMs;
      const isOfStore = error instanceof NodeError && error.code === "archive_failed";
      if (isOfStore && all === this.#waiting) this.#pause(error.message);
    } finally {
      this.#runningCount--;
    }
  }

  async #update(id: DatabaseId): Promise<void> {
    const { store, changed } = this.#deps;
    const database = store.get(id);
    // An upload that is not complete is looked at again when it has its name.
    if (database === undefined || !database.isVisibleAt(store.publishedIndex)) {
      return changed.archived(id, Infinity);
    }
    await this.#archiveOf(database.name).update(database);
  }

  #archiveOf(name: string): DatabaseArchive {
    const known = this.#archives.get(name);
    if (known !== undefined) return known;
    const { pool, changed, store, clock, clusterId } = this.#deps;
    const archive = new DatabaseArchive({
      store: this.#store,
      pool,
      changed,
      clusterHash: clusterHashOf(clusterId),
      timeOf: ({ published }) => store.times.notBefore(published) ?? clock.wallMs(),
    }, name);
    this.#archives.set(name, archive);
    return archive;
  }
}
