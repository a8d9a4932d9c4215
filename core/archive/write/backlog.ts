import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock } from "../../base/ports.ts";
import { changeIndexOf } from "../../pages/file_shape.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { Backoff } from "./backoff.ts";
import type { ChangedPages } from "./changed_pages.ts";

export interface BacklogDeps {
  readonly pages: Pick<PageStore, "publishedIndex" | "visible">;
  readonly changed: Pick<ChangedPages, "drops">;
  readonly clock: Clock;
  readonly everyMs: Milliseconds;
  readonly requestsPerSecond: number;
  /** Whether the store may be asked for more now. */
  readonly mayBegin: () => boolean;
  /** Brings the files of a name up to what is published. */
  readonly write: (name: string) => Promise<void>;
}

/** An index, and when it was the published one. */
export interface Mark {
  readonly index: LogIndex;
  readonly nowMs: Milliseconds;
}

/** A busy database needs 1.4 requests per round, or 2.4 with the extra one. The rest is for the claim and the daily check. */
const SPARE_REQUESTS_PER_NAME = 4;

/** A name whose files lack something. */
interface Due {
  /** They lack nothing up to here. */
  readonly after: Mark;
  readonly queuedMs: Milliseconds;
  readonly backoff: Backoff;
}

/**
 * What is not in the archive yet. Each round queues the names that have changed since the round before; they are written in that order,
 * as fast as the budget of requests allows. A name that waits or fails holds up no other.
 */
export class Backlog {
  readonly #deps: BacklogDeps;
  readonly #queue = new Map<string, Due>();
  readonly #running = new Map<string, Due>();
  /** What changed up to here is archived, queued or running. */
  #round: Mark;
  #nextRoundMs = -Infinity;
  #waitedMs = 0;
  /** Names in the queue when the last round began. */
  #roundCount = 0;
  /** Names that were written. */
  doneCount = 0;

  /** @param archived up to here nothing is missing */
  constructor(deps: BacklogDeps, archived: Mark) {
    this.#deps = deps;
    this.#round = archived;
  }

  get count(): number {
    return this.#queue.size + this.#running.size;
  }

  /** Every change up to here is in the archive. */
  get archived(): Mark {
    let oldest = this.#round;
    for (const { after } of this.#all()) {
      if (after.nowMs < oldest.nowMs || after.index < oldest.index) oldest = after;
    }
    return oldest;
  }

  /** How often a database that changes all the time is written: `everyMs`, or less often where the queue takes longer. */
  get intervalMs(): Milliseconds {
    const { everyMs, requestsPerSecond } = this.#deps;
    // The last in the queue has not waited yet, and will for a request of each before it.
    const waitMs = Math.max(this.#waitedMs, this.#queue.size / requestsPerSecond * 1_000);
    return everyMs * Math.max(1, Math.ceil(waitMs / everyMs));
  }

  /** Whether the round stays well within the request budget even with one more request per name. */
  get hasSpareRequests(): boolean {
    const { everyMs, requestsPerSecond } = this.#deps;
    return this.#roundCount * SPARE_REQUESTS_PER_NAME <= requestsPerSecond * everyMs / 1_000;
  }

  /** Why a name could not be written. */
  get problem(): string | undefined {
    for (const { backoff } of this.#all()) if (backoff.problem !== undefined) return backoff.problem;
    return undefined;
  }

  *#all(): Generator<Due> {
    yield* this.#running.values();
    yield* this.#queue.values();
  }

  /** To be called with every tick. */
  sweep(): void {
    if (this.#deps.clock.nowMs() >= this.#nextRoundMs) this.beginRound();
    this.#begin();
  }

  beginRound(): void {
    const { pages, changed, clock, everyMs } = this.#deps;
    const before = this.#round.index;
    if (this.#queue.size === 0) this.#waitedMs = 0;
    if (pages.publishedIndex > before) {
      for (const database of pages.visible()) if (changeIndexOf(database) > before) this.add(database.name);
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
      if (this.#running.size >= LIMITS.archiveUploadsMax || !this.#deps.mayBegin()) return;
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
      // In the place of a later round's: this one lacks more.
      this.#queue.set(name, due);
    }
    this.#running.delete(name);
    this.#begin();
  }
}
