import type { Milliseconds } from "../../../core/base/ids.ts";
import type { Clock } from "../../../core/base/ports.ts";
import { sleepUntil } from "../../../core/base/async/sleep.ts";

/** Client work that spans requests on the HTTP port, such as a WebSocket or a transaction. */
export interface Drainable {
  /** Called repeatedly during shutdown. Closes whatever is idle, and returns whether all work has ended. */
  drain(): boolean;
}

/** Lets a stopping node wait for work that the state of its HTTP connections does not show. */
export class Drain {
  readonly sessions = new Set<Drainable>();
  #isStarted = false;

  /** Whether new transactions must go to another node. */
  get isStarted(): boolean {
    return this.#isStarted;
  }

  /** Resolves when all sessions have ended, or at the deadline. */
  run(clock: Clock, deadlineMs: Milliseconds): Promise<void> {
    this.#isStarted = true;
    const isDone = (): boolean => [...this.sessions].filter((session) => !session.drain()).length === 0;
    return sleepUntil(clock, isDone, deadlineMs);
  }

  /** Counts a request as a session until it ends. */
  async during<T>(work: T | Promise<T>): Promise<T> {
    const session = { drain: () => false };
    this.sessions.add(session);
    try {
      return await work;
    } finally {
      this.sessions.delete(session);
    }
  }
}
