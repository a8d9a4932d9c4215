import { callText } from "../../../../core/base/call_statement.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import type { LocalModules } from "./local_modules.ts";
import type { LocalSqlite } from "./sqlite.ts";

/** As `timers.list` gives it. */
interface Timer {
  readonly module: string;
  readonly procedure: string;
  readonly moment: number;
  readonly due_ms: number;
}

/** Of timers, in one step of time: more would take minutes. */
const RUNS_MAX = 100_000;

/** The time of a local database: that of the machine, and what a test has let pass. */
export class LocalClock {
  #aheadMs = 0;
  /** While time is let pass, that of the machine does not count: how often a timer runs must not depend on its speed. */
  #heldMs: number | undefined;

  get nowMs(): number {
    return this.#heldMs ?? Date.now() + this.#aheadMs;
  }

  /** Goes from one moment of a timer to the next, and runs each as a leader does. @throws NodeError of the first that fails */
  async advance(ms: number, sqlite: LocalSqlite, modules: LocalModules): Promise<void> {
    const call = (module: string, procedure: string, input: object | null = null) =>
      JSON.parse(
        modules.run({ sql: callText(module, procedure), params: [JSON.stringify(input)] }, true)
          .rows[0]![0] as string,
      );
    const beganMs = this.#heldMs = this.nowMs;
    try {
      for (let count = 0;; count++) {
        const [next] = (call("timers", "list") as Timer[]).sort((a, b) => a.due_ms - b.due_ms);
        if (next === undefined || next.due_ms > beganMs + ms) break;
        if (count === RUNS_MAX) {
          throw new NodeError(
            "bad_request",
            `Cannot advance by ${ms} ms: timers would run more than ${RUNS_MAX} times; take a shorter time`,
          );
        }
        const { module, procedure, moment, due_ms: dueMs } = next;
        this.#heldMs = Math.max(this.#heldMs, dueMs);
        try {
          await sqlite.atomicallyAsync(() => {
            call("timers", "fire", { module, procedure, moment });
            return modules.execute({ sql: callText(module, procedure), params: ["null"] }, true);
          });
        } catch (error) {
          call("timers", "fire", { module, procedure, moment, error: (error as Error).message });
          throw error;
        }
      }
      this.#heldMs = beganMs + ms;
    } finally {
      this.#aheadMs = this.#heldMs - Date.now();
      this.#heldMs = undefined;
    }
  }
}
