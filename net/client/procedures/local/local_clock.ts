import { callText } from "../../../../core/sql_text/call_statement.ts";
import { NodeError } from "../../../../core/base/errors.ts";
import type { LocalModules } from "./local_modules.ts";
import type { LocalSqlite } from "./sqlite.ts";

/** A timer as returned by `timers.list`. */
interface Timer {
  readonly module: string;
  readonly procedure: string;
  readonly moment: number;
  readonly due_ms: number;
}

/** The maximum number of times that one `advance` call may run timers. Exceeding it would take minutes. */
const RUNS_MAX = 100_000;

/** A local database's clock: the system time plus the amount by which tests have advanced it. */
export class LocalClock {
  #aheadMs = 0;
  /**
   * The current time while `advance` is running. The clock is frozen during that call, so that the machine's
   * speed does not affect how often timers run.
   */
  #heldMs: number | undefined;

  get nowMs(): number {
    return this.#heldMs ?? Date.now() + this.#aheadMs;
  }

  /**
   * Steps through the scheduled times and runs each timer as a leader would. Throws the NodeError of the
   * first timer that fails.
   */
  async advance(ms: number, sqlite: LocalSqlite, modules: LocalModules): Promise<void> {
    const call = (module: string, procedure: string, input: object | null = null) =>
      JSON.parse(
        modules.run({ sql: callText(module, procedure), params: [JSON.stringify(input)] }, true)
          .rows[0]![0] as string,
      );
    sqlite.follow(this);
    const beganMs = this.#heldMs = this.nowMs;
    try {
      for (let count = 0;; count++) {
        const [next] = (call("timers", "list") as Timer[]).sort((a, b) => a.due_ms - b.due_ms);
        if (next === undefined || next.due_ms > beganMs + ms) break;
        if (count === RUNS_MAX) {
          throw new NodeError(
            "bad_request",
            `Cannot advance by ${ms} ms: timers would run more than ${RUNS_MAX} times; use a shorter duration`,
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
