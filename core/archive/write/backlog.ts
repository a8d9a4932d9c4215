import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { Backoff } from "./backoff.ts";
import type { UnarchivedPages } from "./unarchived_pages.ts";

interface BacklogDeps {
  readonly pages: Pick<PageStore, "publishedIndex" | "visible" | "times">;
  readonly changed: Pick<UnarchivedPages, "drops">;
  readonly clock: Clock;
  readonly everyMs: Milliseconds;
  readonly requestsPerSecond: number;
  readonly uploadsMax: number;
  /** Whether another upload may start now. */
  readonly mayBegin: () => boolean;
  /** Archives all published changes to the database with this name. */
  readonly write: (name: string) => Promise<void>;
}

/** A value of the published index, with the time at which it was observed. */
interface Mark {
  readonly index: LogIndex;
  readonly nowMs: Milliseconds;
}

/**
 * If the budget allows this many requests per database in each round, there are spare requests. Each upload
 * then starts by reading the previous file's header, which raises a busy database's average from 1.4 to 2.4
 * requests. The lease and the daily check use the rest of the budget.
 */
const SPARE_REQUESTS_PER_NAME = 4;

/** A database name with unarchived changes. */
interface Due {
  /** The database is archived up to this mark. */
  readonly after: Mark;
  readonly queuedMs: Milliseconds;
  readonly backoff: Backoff;
}

/**
 * The queue of unarchived changes. Each round queues the databases that changed since the previous round.
 * They are uploaded in that order, as fast as the request budget allows. A slow or failing database does not
 * block the others.
 */
export class Backlog {
  readonly #deps: BacklogDeps;
  readonly #queue = new Map<string, Due>();
  readonly #running = new Map<string, Due>();
  /** Every change up to this mark is archived, queued or being uploaded. */
  #round: Mark;
  #nextRoundMs = -Infinity;
  #waitedMs = 0;
  /** The queue length at the start of the last round. */
  #roundCount = 0;
  /** The number of completed uploads. */
  doneCount = 0;

  /** @param archived the mark up to which the archive is complete */
  constructor(deps: BacklogDeps, archived: Mark) {
    this.#deps = deps;
    this.#round = archived;
  }

  get count(): number {
    return this.#queue.size + this.#running.size;
  }

  /** The mark up to which every change is archived. */
  get archived(): Mark {
    let oldest = this.#round;
    for (const { after } of this.#all()) {
      if (after.nowMs < oldest.nowMs || after.index < oldest.index) oldest = after;
    }
    return oldest;
  }

  /** The effective upload interval of a busy database: `everyMs`, or longer if the queue takes longer to drain. */
  get intervalMs(): Milliseconds {
    const { everyMs, requestsPerSecond } = this.#deps;
    // The last database in the queue will wait for at least one request per database ahead of it.
    const waitMs = Math.max(this.#waitedMs, this.#queue.size / requestsPerSecond * 1_000);
    return everyMs * Math.max(1, Math.ceil(waitMs / everyMs));
  }

  /** Whether the request budget allows one extra request per database in this round, with a safety margin. */
  get hasSpareRequests(): boolean {
    const { everyMs, requestsPerSecond } = this.#deps;
    return this.#roundCount * SPARE_REQUESTS_PER_NAME <= requestsPerSecond * everyMs / 1_000;
  }

  /** The error of a failed upload, if there is one. */
  get problem(): string | undefined {
    for (const { backoff } of this.#all()) if (backoff.problem !== undefined) return backoff.problem;
    return undefined;
  }

  *#all(): Generator<Due> {
    yield* this.#running.values();
    yield* this.#queue.values();
  }

  /** Call on every tick. */
  tick(): void {
    if (this.#deps.clock.nowMs() >= this.#nextRoundMs) this.beginRound();
    this.#begin();
  }

  beginRound(): void {
    const { pages, changed, clock, everyMs } = this.#deps;
    const before = this.#round.index;
    if (this.#queue.size === 0) this.#waitedMs = 0;
    if (pages.publishedIndex > before) {
      const { times } = pages;
      const isMisdated = (index: LogIndex): boolean =>
        times.stepsBackAfter(before) && times.stepBelow(times.notBefore(index)!, before) !== undefined;
      for (const database of pages.visible()) {
        const index = changeIndexOf(database);
        if (Math.max(index, database.resumedAt) > before || isMisdated(index)) this.add(database.name);
      }
      for (const { name, index } of changed.drops.values()) if (index > before) this.add(name);
    }
    this.#round = { index: Math.max(before, pages.publishedIndex), nowMs: clock.nowMs() };
    this.#roundCount = this.#queue.size;
    this.#nextRoundMs = clock.nowMs() + everyMs;
  }

  /** Queues a name that has changed since the last round. */
  add(name: string): void {
    if (this.#queue.has(name)) return;
    this.#queue.set(name, { after: this.#round, queuedMs: this.#deps.clock.nowMs(), backoff: new Backoff() });
  }

  #begin(): void {
    const nowMs = this.#deps.clock.nowMs();
    for (const [name, due] of this.#queue) {
      if (this.#running.size >= this.#deps.uploadsMax || !this.#deps.mayBegin()) return;
      if (this.#running.has(name) || !due.backoff.isOver(nowMs)) continue;
      if (due.backoff.count === 0) this.#waitedMs = nowMs - due.queuedMs;
      this.#queue.delete(name);
      this.#running.set(name, due);
      void this.#run(name, due);
    }
  }

  async #run(name: string, due: Due): Promise<void> {
    try {
      await this.#deps.write(name);
      this.doneCount++;
    } catch (error) {
      due.backoff.failed(this.#deps.clock.nowMs(), error);
      // Requeue the failed upload. Replace any newer entry for the same database, because the failed upload
      // starts from an earlier index.
      this.#queue.set(name, due);
    }
    this.#running.delete(name);
    this.#begin();
  }
}
