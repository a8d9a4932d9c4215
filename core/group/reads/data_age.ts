import { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";

const ASK_EVERY_MS = 1_000;
/** A node that is further behind does not know how old its data is. */
const ASK_MS_MAX = 10_000;
/** A node whose data may be older lacks entries, or cannot take them in. */
const READY_MS_MAX = 5_000;
/** A query that allows less than the known age waits so long for the leader's answer. */
const QUERY_WAIT_MS_MAX = 500;

/**
 * How old the data of this node may be at most. Heartbeats do not tell: a node that lacks entries hears them as well. So the
 * leader is asked how far it is; once this node is as far, its data is as old as the question.
 */
export class DataAge {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #catchUp: (deadlineMs: Milliseconds) => Promise<unknown>;
  /** Everything that was committed by then is published here. */
  #completeUntilMs: Milliseconds = -Infinity;
  #isAsking = false;
  #nextMs: Milliseconds = -Infinity;

  /** @param catchUp resolves when everything that was committed before the call is published here */
  constructor(clock: Pick<Clock, "nowMs">, catchUp: (deadlineMs: Milliseconds) => Promise<unknown>) {
    this.#clock = clock;
    this.#catchUp = catchUp;
  }

  /** Infinity while it is not known. */
  get ms(): Milliseconds {
    return this.#clock.nowMs() - this.#completeUntilMs;
  }

  /** Low enough for a node that is to serve queries. */
  get isReady(): boolean {
    return this.ms <= READY_MS_MAX;
  }

  /** To be called with every tick while a leader is known, and when one is found. */
  sweep(): void {
    const nowMs = this.#clock.nowMs();
    if (this.#isAsking || nowMs < this.#nextMs) return;
    this.#isAsking = true;
    this.#nextMs = nowMs + ASK_EVERY_MS;
    this.#ask(nowMs + ASK_MS_MAX).catch(() => {}).finally(() => (this.#isAsking = false));
  }

  /**
   * Resolves when the data is not older than `maxMs`, counted from the call.
   *
   * @throws NodeError `too_stale`
   */
  async limit(maxMs: Milliseconds, deadlineMs: Milliseconds): Promise<void> {
    if (this.ms <= maxMs) return;
    const untilMs = Math.min(deadlineMs, this.#clock.nowMs() + QUERY_WAIT_MS_MAX);
    await this.#ask(untilMs).catch((cause) => {
      throw new NodeError("too_stale", this.#whyRejected(maxMs), {}, { cause });
    });
  }

  async #ask(deadlineMs: Milliseconds): Promise<void> {
    const askedMs = this.#clock.nowMs();
    await this.#catchUp(deadlineMs);
    this.#completeUntilMs = Math.max(this.#completeUntilMs, askedMs);
  }

  #whyRejected(maxMs: Milliseconds): string {
    return this.ms === Infinity
      ? "Cannot read: this node has not caught up with a leader since it started; ask another node"
      : `Cannot read: the data of this node may be ${
        Math.round(this.ms)
      } ms old, more than the ${maxMs} ms ` +
        "allowed; ask another node";
  }
}
