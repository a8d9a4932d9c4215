import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { SETTINGS_DATABASE } from "../../../core/base/settings.ts";
import type { NodeService } from "../../../core/service/node_service.ts";
import { matches, mayCall, type Principal } from "../../common/principal.ts";
import { pauseAfterPoll, queryNext } from "./next_jobs.ts";

/** The jobs that a worker wants, and the access that its token has. */
export interface JobSelection {
  readonly node: Pick<NodeService, "watch" | "query" | "listDatabases" | "isPaused">;
  readonly principal: Principal;
  /** Job names or patterns. */
  readonly names: readonly string[];
  /** Database names or patterns. */
  readonly databases: readonly string[];
}

interface ReadyListener {
  /** Called after each poll that finds a due job. */
  onReady(): void;
  /** Called once if the set can no longer be maintained. */
  onEnd(): void;
}

/** Maximum number of concurrent polls of changed databases. The first scan may run as many again. */
const POLLS_MAX = 8;
/** The number of databases listed at a time, which keeps each turn of the event loop short. */
const SCAN_PAGE = 1_000;
/** The delay before a failed poll is retried. */
const RETRY_MS = 1_000;
/** Maximum delay of a timer. A job can be due in years, which is longer than a timer can wait. */
const TIMER_MS_MAX = 3_600_000;

/**
 * Maintains the set of selected databases that have a due job, from this node's copies. It polls each
 * database once at the start, and afterward only when the database changes or one of its jobs becomes due.
 */
export class ReadyDatabases {
  readonly #selection: JobSelection;
  readonly #clock: Clock;
  readonly #listener: ReadyListener;
  /** Ordered by how long each database has waited for a worker. */
  readonly #ready = new Set<string>();
  /** The databases that wait for a poll, in order. */
  readonly #queued = new Set<string>();
  /** The databases that are being polled or are in the pause after a poll, and whether each changed since. */
  readonly #recent = new Map<string, boolean>();
  /** Each database has at most one timer, for either the end of its pause or its next job. */
  readonly #timers = new Map<string, () => void>();
  readonly #unwatch: () => void;
  #pollCount = 0;
  #isStopped = false;

  /** @throws NodeError if this node cannot watch databases */
  constructor(selection: JobSelection, clock: Clock, listener: ReadyListener) {
    this.#selection = selection;
    this.#clock = clock;
    this.#listener = listener;
    this.#unwatch = selection.node.watch(
      (name) => this.#selects(name),
      (name) => this.#request(name),
      () => this.stop(),
    );
    this.#scan().catch(() => this.stop());
  }

  get isEmpty(): boolean {
    return this.#ready.size === 0;
  }

  /** Returns the databases that have waited longest, and moves them to the back of the line. */
  next(limit: number): string[] {
    const names = [...this.#ready.values().take(limit)];
    for (const name of names) {
      this.#ready.delete(name);
      this.#ready.add(name);
    }
    return names;
  }

  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#unwatch();
    for (const cancel of this.#timers.values()) cancel();
    this.#queued.clear();
    this.#ready.clear();
    this.#listener.onEnd();
  }

  #selects(name: string): boolean {
    const { databases, principal } = this.#selection;
    return name !== SETTINGS_DATABASE && databases.some((pattern) => matches(pattern, name)) &&
      mayCall(principal, "jobs", name);
  }

  /** Polls the existing databases. It bypasses the queue, so that a long scan does not delay new jobs. */
  async #scan(): Promise<void> {
    const { node, databases } = this.#selection;
    for (const pattern of databases) {
      const prefix = pattern.split("*")[0];
      const limit = prefix === pattern ? 1 : SCAN_PAGE;
      let after: string | undefined;
      do {
        const page = await node.listDatabases("stale", { prefix, after, limit });
        const names = page.map(({ name }) => name).filter((name) =>
          matches(pattern, name) && this.#selects(name)
        );
        while (names.length > 0 && !this.#isStopped) {
          const unseen = names.splice(0, POLLS_MAX).filter((name) => !this.#recent.has(name));
          await Promise.all(unseen.map((name) => this.#poll(name)));
        }
        if (this.#isStopped) return;
        after = page[SCAN_PAGE - 1]?.name;
      } while (after !== undefined);
    }
  }

  #request(name: string): void {
    if (this.#recent.has(name)) this.#recent.set(name, true);
    else this.#queued.add(name);
    this.#pump();
  }

  #pump(): void {
    for (const name of this.#queued) {
      if (this.#pollCount >= POLLS_MAX) return;
      this.#pollCount++;
      void this.#poll(name).then(() => {
        this.#pollCount--;
        this.#pump();
      });
    }
  }

  async #poll(name: string): Promise<void> {
    this.#queued.delete(name);
    this.#recent.set(name, false);
    this.#timers.get(name)?.();
    const startMs = this.#clock.nowMs();
    const nextMs = await this.#nextMs(name);
    if (this.#isStopped) return;
    if (nextMs === 0) {
      this.#ready.add(name);
      this.#listener.onReady();
    } else this.#ready.delete(name);
    const pauseMs = pauseAfterPoll(this.#clock.nowMs() - startMs);
    this.#after(name, pauseMs, () => {
      const hasChanged = this.#recent.get(name);
      this.#recent.delete(name);
      if (hasChanged) this.#request(name);
      else if (nextMs !== null && nextMs > 0) this.#after(name, nextMs - pauseMs, () => this.#request(name));
    });
  }

  /** Returns 0 if a job is due, or else the delay until the next poll, or null if only a change needs one. */
  async #nextMs(name: string): Promise<Milliseconds | null> {
    const { node, names, databases } = this.#selection;
    try {
      const { next_ms: nextMs } = await queryNext(node, name, JSON.stringify({ names }));
      if (nextMs === null || databases.includes(name)) return nextMs;
      // A paused copy has duplicates of the original's jobs, so only its exact name selects it.
      return node.isPaused(name) === false ? nextMs : null;
    } catch (error) {
      const code = error instanceof NodeError ? error.code : undefined;
      if (code === "unauthorized") this.stop();
      return code === "database_not_found" || code === "database_moved" ? null : RETRY_MS;
    }
  }

  #after(name: string, delayMs: Milliseconds, callback: () => void): void {
    const cancel = this.#clock.after(Math.max(0, Math.min(delayMs, TIMER_MS_MAX)), () => {
      this.#timers.delete(name);
      callback();
    });
    this.#timers.set(name, cancel);
  }
}
