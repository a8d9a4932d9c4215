import { type Runtime, webRuntime } from "../../net/client/calls/runtime.ts";

interface Timer {
  readonly dueMs: number;
  readonly callback: () => void;
}

/** A client runtime whose time advances only when a test advances it or the client sleeps. */
export class ManualRuntime implements Runtime {
  fetch = webRuntime().fetch;
  pageOrigin: string | undefined;
  callSockets: Runtime["callSockets"];
  /** The duration of each client sleep, in milliseconds. */
  readonly pauses: number[] = [];
  readonly #timers = new Set<Timer>();
  #nowMs = 1_000;
  #keys = 0;

  nowMs(): number {
    return this.#nowMs;
  }

  startTimer(ms: number, callback: () => void): () => void {
    const timer = { dueMs: this.#nowMs + ms, callback };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  sleep(ms: number, _signal: AbortSignal): Promise<void> {
    this.pauses.push(ms);
    this.advance(ms);
    return Promise.resolve();
  }

  /** Advances the time and fires the due timers in order. */
  advance(ms: number): void {
    this.#nowMs += ms;
    const due = [...this.#timers].filter((timer) => timer.dueMs <= this.#nowMs).sort((a, b) =>
      a.dueMs - b.dueMs
    );
    for (const timer of due) {
      if (this.#timers.delete(timer)) timer.callback();
    }
    if (this.dueInMs.some((dueInMs) => dueInMs <= 0)) this.advance(0);
  }

  /** The remaining milliseconds of each pending timer. */
  get dueInMs(): number[] {
    return Array.from(this.#timers, (timer) => timer.dueMs - this.#nowMs);
  }

  get timerCount(): number {
    return this.#timers.size;
  }

  random(): number {
    return 0.5;
  }

  newIdempotencyKey(): string {
    return `key-${++this.#keys}`;
  }
}
