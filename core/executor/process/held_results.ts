import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import type { MessageFromExecutor, Outcome } from "../messages.ts";
import { packResponses } from "../packed_results.ts";
import type { EncodedFields } from "../../sql/values.ts";
import type { Tally } from "../../sql/statistics/tally.ts";

/**
 * Maximum time that a result waits to be batched with others. The limit applies even while the next query is
 * running.
 */
const HELD_MS_MAX = 2;
/** Detecting a hung executor takes about this long, so smaller differences between time limits do not matter. */
const LIMIT_MARGIN_MS = 1_000;

/** Batches query results, because a message with many results costs little more than a message with one. */
export class HeldResults {
  readonly #clock: Clock;
  readonly #post: (message: MessageFromExecutor) => void;
  #jobIds: number[] = [];
  #cpuMs: Milliseconds[] = [];
  #outcomes: Outcome<EncodedFields>[] = [];
  readonly #tallies: (readonly Tally[])[] = [];
  #sinceMs: Milliseconds = 0;
  /** The time limit of the oldest query whose result has not been sent. */
  #runMsMax: Milliseconds = 0;

  constructor(clock: Clock, post: (message: MessageFromExecutor) => void) {
    this.#clock = clock;
    this.#post = post;
  }

  /**
   * Call before each query. The node detects a hung executor by the time limit of its oldest unfinished query,
   * so results are not held during a query with a shorter limit.
   */
  beforeQuery(runMsMax: Milliseconds): void {
    if (runMsMax < this.#runMsMax - LIMIT_MARGIN_MS) this.send();
    if (this.#jobIds.length === 0) this.#runMsMax = runMsMax;
  }

  add(
    jobId: number,
    cpuMs: Milliseconds,
    outcome: Outcome<EncodedFields>,
    tallies: readonly Tally[] = [],
  ): void {
    if (this.#jobIds.length === 0) this.#sinceMs = this.#clock.nowMs();
    this.#jobIds.push(jobId);
    this.#cpuMs.push(cpuMs);
    this.#tallies.push(tallies);
    this.#outcomes.push(outcome);
  }

  /**
   * Sends the held results if they have waited long enough. It is called after each query, and periodically
   * while a query runs.
   */
  sendLate(nowMs: Milliseconds): void {
    if (this.#jobIds.length > 0 && nowMs - this.#sinceMs >= HELD_MS_MAX) this.send();
  }

  send(): void {
    if (this.#jobIds.length === 0) return;
    const [jobIds, cpuMs] = [this.#jobIds, this.#cpuMs];
    const responses = packResponses(this.#outcomes);
    this.#jobIds = [];
    this.#cpuMs = [];
    this.#outcomes = [];
    this.#post({
      kind: "read_results",
      jobIds,
      cpuMs,
      responses,
      tallies: this.#tallies.splice(0),
    });
  }
}
