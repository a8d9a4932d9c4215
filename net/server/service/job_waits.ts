import { callText } from "../../../core/base/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal, Clock } from "../../../core/base/ports.ts";
import type { NodeService } from "../../../core/service/node_service.ts";

/** The NodeService methods that `JobWaits` uses. */
export type JobNode = Pick<NodeService, "changeIndex" | "query">;

interface Waiter {
  readonly node: JobNode;
  /** The job name patterns, as JSON. */
  readonly names: string;
  readonly untilMs: Milliseconds;
  readonly end: () => void;
}

/** A database that has at least one waiter. */
interface WatchedDatabase {
  readonly waiters: Set<Waiter>;
  /** The database's change index at the last poll. */
  index: LogIndex;
  /** The time at which the earliest scheduled job becomes due. */
  dueMs: Milliseconds;
  /** The earliest time of the next poll. */
  pauseUntilMs: Milliseconds;
  isPolling: boolean;
}

/** The interval between checks of timeouts and change indexes. These checks are cheap. */
const TICK_MS = 10;
/**
 * After each poll of a database, the node pauses for the poll's duration multiplied by this factor. The next
 * two constants are the minimum and maximum pause.
 */
const POLL_PAUSE_FACTOR = 20;
const POLL_PAUSE_MS = 20;
const POLL_PAUSE_MS_MAX = 200;
/**
 * The poll interval on a node that has no copy of the database, such as a spare. Such a node must query the
 * leader.
 */
const REMOTE_POLL_MS = 1_000;
const POLL_MS_MAX = 10_000;
/** The maximum input length, which is enough for sixteen patterns. */
const INPUT_LENGTH_MAX = 10_000;
const UTF8 = new TextDecoder();

/**
 * Implements long polling for jobs. The node checks its local copy of a database whenever the database
 * changes or a job becomes due. It wakes one waiting call per available job, so the leader receives only
 * calls that are likely to get a job.
 */
export class JobWaits {
  readonly #clock: Clock;
  readonly #databases = new Map<string, WatchedDatabase>();
  #count = 0;
  #isWatching = false;
  #isStopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Resolves when a job may be available, the wait times out, or the signal aborts.
   *
   * @param input the input of the waiting call, which contains the job names
   * @throws NodeError queue_full
   */
  async wait(
    node: JobNode,
    database: string,
    input: string,
    waitMs: Milliseconds,
    signal: CancelSignal | undefined,
  ): Promise<void> {
    if (this.#count >= LIMITS.jobWaitsMax) {
      const limit = { name: "job_waits", value: LIMITS.jobWaitsMax };
      const message =
        `Cannot wait for jobs: ${limit.value} calls are already waiting on this node; try another node or try again later`;
      throw new NodeError("queue_full", message, { limit });
    }
    const names = namesOf(input);
    if (names === undefined || signal?.aborted || this.#isStopped) return;
    this.#count++;
    this.#watch();
    await new Promise<void>((resolve) => {
      const watched = this.#databases.get(database) ??
        { waiters: new Set(), index: -1, dueMs: 0, pauseUntilMs: 0, isPolling: false };
      this.#databases.set(database, watched);
      const end = () => {
        if (!watched.waiters.delete(waiter)) return;
        this.#count--;
        if (watched.waiters.size === 0) this.#databases.delete(database);
        signal?.removeEventListener("abort", end);
        resolve();
      };
      const waiter = { node, names, untilMs: this.#clock.nowMs() + waitMs, end };
      watched.waiters.add(waiter);
      // Force a poll for the new waiter's jobs.
      watched.dueMs = 0;
      signal?.addEventListener("abort", end);
    });
  }

  /** Ends all long polls so that they do not delay shutdown. */
  stop(): void {
    this.#isStopped = true;
    for (const { waiters } of this.#databases.values()) for (const { end } of waiters) end();
  }

  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#clock.after(TICK_MS, () => {
      this.#isWatching = false;
      for (const [name, watched] of this.#databases) void this.#tick(name, watched);
      if (this.#count > 0) this.#watch();
    });
  }

  async #tick(name: string, watched: WatchedDatabase): Promise<void> {
    const nowMs = this.#clock.nowMs();
    for (const { untilMs, end } of watched.waiters) if (untilMs <= nowMs) end();
    const [waiter] = watched.waiters;
    if (waiter === undefined || watched.isPolling || nowMs < watched.pauseUntilMs) return;
    watched.isPolling = true;
    const index = await waiter.node.changeIndex(name);
    if (index !== watched.index || watched.dueMs <= nowMs) {
      watched.index = index;
      watched.dueMs = index === 0 ? nowMs + REMOTE_POLL_MS : Infinity;
      await this.#poll(name, watched);
      const afterMs = this.#clock.nowMs();
      const pauseMs = Math.min(POLL_PAUSE_FACTOR * (afterMs - nowMs), POLL_PAUSE_MS_MAX);
      watched.pauseUntilMs = afterMs + Math.max(POLL_PAUSE_MS, pauseMs);
    }
    watched.isPolling = false;
  }

  /** Runs one query for each group of waiters with the same job names. */
  async #poll(database: string, watched: WatchedDatabase): Promise<void> {
    for (const [names, waiters] of Map.groupBy(watched.waiters, ({ names }) => names)) {
      const count = Math.min(waiters.length, LIMITS.jobsTakenMax);
      try {
        const { ready, next_ms: nextMs } = await queryNext(
          waiters[0]!.node,
          database,
          `{"names":${names},"count":${count}}`,
        );
        for (const waiter of waiters.slice(0, ready)) waiter.end();
        if (nextMs !== null) watched.dueMs = Math.min(watched.dueMs, this.#clock.nowMs() + nextMs);
      } catch {
        // The poll failed. Wake the waiters, so that each waiter's own call hits the error and reports it.
        for (const waiter of waiters) waiter.end();
      }
    }
  }
}

async function queryNext(
  node: JobNode,
  database: string,
  input: string,
): Promise<{ ready: number; next_ms: number | null }> {
  const response = await node.query({
    database,
    sql: callText("jobs", "next"),
    parameters: [input],
    level: "stale",
    timeoutMs: POLL_MS_MAX,
    format: "json",
    rowShape: "arrays",
  });
  const { rows: [[result]] } = JSON.parse(`{${UTF8.decode(response.fields.bytes)}}`) as { rows: [[string]] };
  return JSON.parse(result);
}

/**
 * Returns the job names as JSON, or undefined if the input is invalid. Invalid input is reported later, by
 * the procedure call itself.
 */
function namesOf(input: string): string | undefined {
  if (input.length > INPUT_LENGTH_MAX) return undefined;
  try {
    return JSON.stringify((JSON.parse(input) as { readonly names?: unknown } | null)?.names);
  } catch {
    return undefined;
  }
}
