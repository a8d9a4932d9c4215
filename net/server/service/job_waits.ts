import { callText } from "../../../core/base/call_statement.ts";
import { NodeError } from "../../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { CancelSignal, Clock } from "../../../core/base/ports.ts";
import type { NodeService } from "../../../core/service/node_service.ts";

/** As far as they are needed here. */
export type JobNode = Pick<NodeService, "changeIndex" | "query">;

interface Waiter {
  readonly node: JobNode;
  /** As JSON. */
  readonly names: string;
  readonly untilMs: Milliseconds;
  readonly end: () => void;
}

/** One that somebody waits for. */
interface WatchedDatabase {
  readonly waiters: Set<Waiter>;
  /** What it had when its jobs were looked at last. */
  index: LogIndex;
  /** When a job is due that was there already. */
  dueMs: Milliseconds;
  /** No look before. */
  pauseUntilMs: Milliseconds;
  isLooking: boolean;
}

/** Between two looks at the time and at what has changed, which cost nothing. */
const TICK_MS = 10;
/** Between two looks at the jobs of one database: so many times what the last one took, but within these. */
const LOOK_PAUSE_FACTOR = 20;
const LOOK_PAUSE_MS = 20;
const LOOK_PAUSE_MS_MAX = 200;
/** Where this member does not have the database: a spare asks the leader. */
const ELSEWHERE_MS = 1_000;
const LOOK_MS_MAX = 10_000;
/** Sixteen patterns fit. */
const INPUT_LENGTH_MAX = 10_000;
const UTF8 = new TextDecoder();

/**
 * Calls that wait for jobs. A member looks for jobs in its own copy, when that has changed or a job's time has come, and lets as many
 * calls go on as there are jobs for: the leader hears only of calls that will probably get one.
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
   * Resolves when there may be a job, when the time is up, or when the signal fires.
   *
   * @param input of the call that waits, which names the jobs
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
        `Cannot wait for jobs: ${limit.value} calls do so on this node; ask another one, or later`;
      throw new NodeError("queue_full", message, { limit });
    }
    const names = namesOf(input);
    if (names === undefined || signal?.aborted || this.#isStopped) return;
    this.#count++;
    this.#watch();
    await new Promise<void>((resolve) => {
      const watched = this.#databases.get(database) ??
        { waiters: new Set(), index: -1, dueMs: 0, pauseUntilMs: 0, isLooking: false };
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
      // Nobody has looked for its jobs.
      watched.dueMs = 0;
      signal?.addEventListener("abort", end);
    });
  }

  /** The node is about to stop: nobody is to wait for those who wait. */
  stop(): void {
    this.#isStopped = true;
    for (const { waiters } of this.#databases.values()) for (const { end } of waiters) end();
  }

  #watch(): void {
    if (this.#isWatching) return;
    this.#isWatching = true;
    this.#clock.after(TICK_MS, () => {
      this.#isWatching = false;
      for (const [name, watched] of this.#databases) void this.#sweep(name, watched);
      if (this.#count > 0) this.#watch();
    });
  }

  async #sweep(name: string, watched: WatchedDatabase): Promise<void> {
    const nowMs = this.#clock.nowMs();
    for (const { untilMs, end } of watched.waiters) if (untilMs <= nowMs) end();
    const [waiter] = watched.waiters;
    if (waiter === undefined || watched.isLooking || nowMs < watched.pauseUntilMs) return;
    watched.isLooking = true;
    const index = await waiter.node.changeIndex(name);
    if (index !== watched.index || watched.dueMs <= nowMs) {
      watched.index = index;
      watched.dueMs = index === 0 ? nowMs + ELSEWHERE_MS : Infinity;
      await this.#look(name, watched);
      const afterMs = this.#clock.nowMs();
      const pauseMs = Math.min(LOOK_PAUSE_FACTOR * (afterMs - nowMs), LOOK_PAUSE_MS_MAX);
      watched.pauseUntilMs = afterMs + Math.max(LOOK_PAUSE_MS, pauseMs);
    }
    watched.isLooking = false;
  }

  /** Once for all who wait for the same. */
  async #look(database: string, watched: WatchedDatabase): Promise<void> {
    for (const [names, waiters] of Map.groupBy(watched.waiters, ({ names }) => names)) {
      const count = Math.min(waiters.length, LIMITS.jobsTakenMax);
      try {
        const { ready, next_ms: nextMs } = await askNext(
          waiters[0]!.node,
          database,
          `{"names":${names},"count":${count}}`,
        );
        for (const waiter of waiters.slice(0, ready)) waiter.end();
        if (nextMs !== null) watched.dueMs = Math.min(watched.dueMs, this.#clock.nowMs() + nextMs);
      } catch {
        // Their own call says what is wrong.
        for (const waiter of waiters) waiter.end();
      }
    }
  }
}

async function askNext(
  node: JobNode,
  database: string,
  input: string,
): Promise<{ ready: number; next_ms: number | null }> {
  const response = await node.query({
    database,
    sql: callText("jobs", "next"),
    parameters: [input],
    level: "stale",
    timeoutMs: LOOK_MS_MAX,
    format: "json",
    rowShape: "arrays",
  });
  const { rows: [[result]] } = JSON.parse(`{${UTF8.decode(response.fields.bytes)}}`) as { rows: [[string]] };
  return JSON.parse(result);
}

/** As JSON. Undefined: the call itself refuses the input. */
function namesOf(input: string): string | undefined {
  if (input.length > INPUT_LENGTH_MAX) return undefined;
  try {
    return JSON.stringify((JSON.parse(input) as { readonly names?: unknown } | null)?.names);
  } catch {
    return undefined;
  }
}
