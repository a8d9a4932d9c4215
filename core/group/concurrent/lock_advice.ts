import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, EventSink } from "../../base/ports.ts";
import type { Database } from "../../pages/database.ts";
import type { ConcurrentDatabases } from "./concurrent_databases.ts";

/** A shorter wait is about as long as the transaction itself, so the application gains little. */
const WAIT_MS_MIN = 50;
/** Waits must end in this many different seconds of a window. One long transaction or burst causes fewer. */
const SECONDS_MIN = 20;
const WINDOW_MS = 60_000;
/** An operator may have reasons to leave the setting off. */
const REPEAT_MS = 24 * 60 * 60_000;

interface Window {
  readonly startMs: Milliseconds;
  seconds: number;
  /** No wait counts before this time. */
  nextMs: Milliseconds;
}

interface LockAdviceDeps {
  readonly clock: Pick<Clock, "nowMs">;
  readonly events: EventSink;
  readonly concurrent: Pick<ConcurrentDatabases, "isOn">;
}

/** Suggests concurrent transactions in the server log when a database's transactions keep waiting for the write lock. */
export class LockAdvice {
  readonly #deps: LockAdviceDeps;
  readonly #windows = new WeakMap<Database, Window>();

  constructor(deps: LockAdviceDeps) {
    this.#deps = deps;
  }

  /** Call when an interactive transaction gets the lock. */
  onGranted(database: Database, queuedMs: Milliseconds): void {
    const nowMs = this.#deps.clock.nowMs();
    let window = this.#windows.get(database);
    if (nowMs - queuedMs < WAIT_MS_MIN || nowMs < (window?.nextMs ?? nowMs)) return;
    if (window === undefined || nowMs - window.startMs >= WINDOW_MS) {
      this.#windows.set(database, window = { startMs: nowMs, seconds: 0, nextMs: nowMs });
    }
    const isDue = ++window.seconds === SECONDS_MIN;
    window.nextMs = nowMs + (isDue ? REPEAT_MS : 1_000);
    if (isDue) void this.#advise(database.name, nowMs - queuedMs);
  }

  async #advise(database: string, waitedMs: Milliseconds): Promise<void> {
    if (await this.#deps.concurrent.isOn(database)) return;
    this.#deps.events.event("write_lock_contended", {
      database,
      waitedMs: Math.round(waitedMs),
      advice: "transactions keep waiting for the write lock; consider PRAGMA concurrent_transactions = ON",
    });
  }
}
