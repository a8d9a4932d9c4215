import type { Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import { AS_ROWS, isNothingSet, SETTINGS_DATABASE, toRows } from "../../base/settings.ts";
import type { PageStore } from "../../pages/page_store.ts";
import { describeDatabase } from "../reads/read_path.ts";
import { DueTimers, type DueTimersDeps, waitOf } from "./due_timers.ts";
import { recordKey, type ScheduledRun, ScheduledRuns, type ScheduledRunsDeps } from "./scheduled_runs.ts";
import { ReadFailures } from "../read_failures.ts";

interface TimerRunnerDeps extends DueTimersDeps, ScheduledRunsDeps {
  readonly writes: DueTimersDeps["writes"] & ScheduledRunsDeps["writes"];
  readonly store: Pick<PageStore, "find" | "findAtTip" | "placements">;
}

/** A database with timers. */
interface TimerState {
  readonly name: string;
  hasCron: boolean;
  /** When the next timer is due, on the monotonic clock. */
  dueMs: Milliseconds;
  /** When to make the next attempt. It is later than `dueMs` after a failed attempt. */
  tryMs: Milliseconds;
  /** When the current run started, or undefined if no timers are running. */
  beganMs: Milliseconds | undefined;
  /** Whether the timers may have changed since the current run started. */
  hasChanged: boolean;
  /** The number of consecutive failed attempts. */
  failureCount: number;
}

const LISTED =
  "SELECT database, max(name = 'cron') FROM own_tables WHERE name IN ('timers', 'cron') GROUP BY database";
/** If the wall clock jumps forward by this much, cron timers are checked again. */
const JUMP_MS = 1_000;
/** Delay after a failed attempt. It doubles after each failure. */
const RETRY_MS = 1_000;
const RETRY_MS_MAX = 60_000;
/** After a database's timers have run for this long, the database stops counting toward the concurrency limit. */
const SLOW_MS = 1_000;

/**
 * Runs on the leader, tracks each database's next timer, and runs the timer when it is due. An idle database
 * costs nothing until then. A new leader finds the timers by checking the databases in the system table list
 * (`core/group/system_tables/`).
 */
export class TimerRunner {
  readonly #deps: TimerRunnerDeps;
  readonly #failures = new ReadFailures();
  readonly due: DueTimers;
  readonly #noted: ScheduledRuns;
  #databases = new Map<string, TimerState>();
  /** The earliest time at which there is any work. */
  #nextMs: Milliseconds = Infinity;
  /** When to read the list of databases. Infinity if it has been read or this node is not the leader. */
  #listMs: Milliseconds = Infinity;
  #isLeader = false;
  /** The wall clock minus the monotonic clock, as of the previous tick. */
  #offsetMs: Milliseconds = Infinity;

  constructor(deps: TimerRunnerDeps) {
    this.#deps = deps;
    this.due = new DueTimers(deps);
    this.#noted = new ScheduledRuns(deps);
  }

  /** How late the most overdue timer is. */
  get lateMs(): Milliseconds {
    const nowMs = this.#deps.clock.nowMs();
    let lateMs = 0;
    for (const { dueMs } of this.#databases.values()) lateMs = Math.max(lateMs, nowMs - dueMs);
    return lateMs;
  }

  onRole(isLeader: boolean): void {
    if (isLeader === this.#isLeader) return;
    this.#isLeader = isLeader;
    this.#databases = new Map();
    this.#noted.clear();
    this.#nextMs = this.#listMs = isLeader ? -Infinity : Infinity;
  }

  /** Call when the contents of a database's system tables may have changed. */
  onSystemTables(name: string, tables: readonly string[]): void {
    const hasCron = tables.includes("cron");
    if (hasCron || tables.includes("timers")) this.onChanged(name, hasCron);
  }

  /** Call when the database's timers may have changed. */
  onChanged(name: string, hasCron: boolean): void {
    if (!this.#isLeader) return;
    const timed = this.#databases.get(name) ?? this.#add(name, hasCron);
    // Never clear the flag, because the change may belong to an upload that has yet to replace the database.
    timed.hasCron ||= hasCron;
    if (timed.beganMs === undefined) this.#wake(timed, this.#deps.clock.nowMs());
    else timed.hasChanged = true;
  }

  /** Call on every tick. */
  tick(): void {
    this.#noted.tick();
    const nowMs = this.#deps.clock.nowMs();
    this.#followWallClock(nowMs);
    if (nowMs < this.#nextMs) return;
    if (nowMs >= this.#listMs) void this.#readList();
    const due: TimerState[] = [];
    let [nextMs, runningCount, slowCount] = [this.#listMs, 0, 0];
    for (const timed of this.#databases.values()) {
      const { beganMs, tryMs } = timed;
      if (beganMs !== undefined) {
        runningCount++;
        if (nowMs - beganMs >= SLOW_MS) slowCount++;
      } else if (tryMs <= nowMs) due.push(timed);
      else nextMs = Math.min(nextMs, tryMs);
    }
    const { timersAtOnceMax, slowTimersMax } = LIMITS;
    const space = timersAtOnceMax + Math.min(slowCount, slowTimersMax) - runningCount;
    const begun = due.sort((a, b) => a.dueMs - b.dueMs).splice(0, Math.max(0, space));
    this.#nextMs = due.length > 0 ? nowMs : nextMs;
    for (const timed of begun) void this.#run(timed, nowMs);
  }

  /** Waits use the monotonic clock, which misses clock corrections and the time that a machine is suspended. */
  #followWallClock(nowMs: Milliseconds): void {
    const beforeMs = this.#offsetMs;
    this.#offsetMs = this.#deps.clock.wallMs() - nowMs;
    if (this.#offsetMs - beforeMs < JUMP_MS) return;
    for (const { name, hasCron } of this.#databases.values()) if (hasCron) this.onChanged(name, true);
  }

  async #readList(): Promise<void> {
    const databases = this.#databases;
    this.#listMs = Infinity;
    try {
      const [listed, noted] = await Promise.all([this.#listed(), this.#noted.read()]);
      if (databases !== this.#databases) return;
      this.#failures.reset();
      for (const [name, hasCron] of listed) this.#begin(name, hasCron, noted.get(recordKey(name, hasCron)));
    } catch (error) {
      if (databases !== this.#databases) return;
      const nowMs = this.#deps.clock.nowMs();
      if (this.#failures.onFailure(nowMs)) {
        this.#deps.events.event("timers_unreadable", { error: String(error) });
      }
      this.#listMs = nowMs + RETRY_MS;
      this.#nextMs = Math.min(this.#nextMs, this.#listMs);
    }
  }

  async #listed(): Promise<(readonly [name: string, hasCron: boolean])[]> {
    try {
      const { fields } = await this.#deps.reads.query({
        database: SETTINGS_DATABASE,
        sql: LISTED,
        parameters: [],
        // A new leader may not yet have published everything that its predecessor committed.
        level: "linearizable",
        timeoutMs: LIMITS.requestMsDefault,
        ...AS_ROWS,
      });
      return toRows<readonly [string, number]>(fields.bytes).map(([name, cron]) => [name, cron === 1]);
    } catch (error) {
      if (isNothingSet(error)) return [];
      throw error;
    }
  }

  /** Schedules a check of the database, unless its next timer is already recorded. */
  #begin(name: string, hasCron: boolean, noted: ScheduledRun | undefined): void {
    const { clock, store } = this.#deps;
    const database = store.find(name);
    const isKnown = noted !== undefined && database !== undefined &&
      describeDatabase(database).index <= noted.index && !this.#databases.has(name);
    if (isKnown) this.#wake(this.#add(name, hasCron), clock.nowMs() + waitOf(noted, clock.wallMs()));
    else this.onChanged(name, hasCron);
  }

  #add(name: string, hasCron: boolean): TimerState {
    const timed = {
      name,
      hasCron,
      dueMs: Infinity,
      tryMs: Infinity,
      beganMs: undefined,
      hasChanged: false,
      failureCount: 0,
    };
    this.#databases.set(name, timed);
    return timed;
  }

  #wake(timed: TimerState, tryMs: Milliseconds, dueMs = tryMs): void {
    timed.dueMs = dueMs;
    timed.tryMs = tryMs;
    this.#nextMs = Math.min(this.#nextMs, tryMs);
  }

  async #run(timed: TimerState, nowMs: Milliseconds): Promise<void> {
    const { clock, store } = this.#deps;
    const databases = this.#databases;
    timed.beganMs = nowMs;
    let waitMs: Milliseconds;
    let dueMs: Milliseconds | undefined;
    try {
      const isPaused = (store.find(timed.name)?.state ?? "live") !== "live";
      const hasMoved = store.placements.at(timed.name)?.state === "away";
      waitMs = isPaused || hasMoved ? Infinity : await this.#check(timed);
      timed.failureCount = 0;
    } catch {
      waitMs = Math.min(RETRY_MS * 2 ** timed.failureCount, RETRY_MS_MAX);
      timed.failureCount++;
      dueMs = timed.dueMs;
    }
    if (databases !== this.#databases) return;
    timed.beganMs = undefined;
    if (timed.hasChanged) waitMs = 0;
    timed.hasChanged = false;
    if (waitMs === Infinity) databases.delete(timed.name);
    else this.#wake(timed, clock.nowMs() + waitMs, dueMs);
  }

  /** Runs the due timers and returns the time until the next check. */
  async #check({ name, hasCron }: TimerState): Promise<Milliseconds> {
    const { index, hasRun, next } = await this.due.run(name, hasCron);
    if (next === undefined) return Infinity;
    if (!this.#noted.isWorth(next.waitMs)) return next.waitMs;
    // The run changed the database, so check it again before recording its next timer.
    if (hasRun) return 0;
    this.#noted.add(recordKey(name, hasCron), { index, due_ms: next.due_ms, every_ms: next.every_ms });
    return next.waitMs;
  }
}
