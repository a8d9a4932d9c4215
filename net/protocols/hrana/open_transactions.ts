import { NodeError } from "../../../core/base/errors.ts";
import type { Milliseconds } from "../../../core/base/ids.ts";
import { LIMITS } from "../../../core/base/limits.ts";
import type { Clock } from "../../../core/base/ports.ts";
import type { Drain, Drainable } from "../../server/waits/drain.ts";
import { batonOf, hasTransaction, RESPONSE_HEAD_BYTES } from "./baton.ts";
import { mayBegin } from "./may_commit.ts";
import type { StreamRequest } from "./messages.ts";
import { joinJson, type Json } from "./stream.ts";

/** Tracks the transactions that this node holds or relays by their batons, so that they can finish before it stops. */
export class OpenTransactions implements Drainable {
  readonly #clock: Clock;
  readonly #drain: Drain;
  /** When each baton was returned, oldest first. */
  readonly #idle = new Map<string, Milliseconds>();
  /** For each message in progress, whether it continues or may begin a transaction. */
  readonly #running = new Set<() => boolean>();
  #stepCount = 0;

  constructor(clock: Clock, drain: Drain) {
    this.#clock = clock;
    this.#drain = drain;
    drain.sessions.add(this);
  }

  /** @throws NodeError `stopping` if the requests would begin a transaction on a node that is draining */
  async serve(
    baton: string | undefined,
    requests: readonly StreamRequest[],
    respond: () => Promise<Json>,
  ): Promise<Json> {
    if (this.#drain.isStarted && !hasTransaction(baton) && mayBegin(requests)) {
      throw new NodeError("stopping", "Cannot begin a transaction: the node is stopping; use another node");
    }
    let known: boolean | undefined;
    const isTransactional = (): boolean => known ??= hasTransaction(baton) || mayBegin(requests);
    if (baton !== undefined) this.#idle.delete(baton);
    this.#running.add(isTransactional);
    try {
      const response = await respond();
      if (requests.at(-1)?.type !== "close") this.#remember(response);
      return response;
    } finally {
      this.#running.delete(isTransactional);
    }
  }

  /** Must be called before a step, whose transaction is known to be open, in place of `serve`. */
  beginStep(baton: string): void {
    this.#idle.delete(baton);
    this.#stepCount++;
  }

  endStep(): void {
    this.#stepCount--;
  }

  drain(): boolean {
    this.#forgetOld();
    return this.#idle.size === 0 && this.#stepCount === 0 &&
      !this.#running.values().some((isTransactional) => isTransactional());
  }

  #remember(response: Json): void {
    const head = response.slice(0, 2).map((part) => part.slice(0, RESPONSE_HEAD_BYTES));
    const baton = batonOf(head.every((part) => typeof part === "string") ? head.join("") : joinJson(head));
    if (baton !== undefined && hasTransaction(baton)) this.addIdle(baton);
  }

  /** Records a transaction that waits for its next request. */
  addIdle(baton: string): void {
    this.#idle.set(baton, this.#clock.nowMs());
    this.#forgetOld();
  }

  /** A baton never returns if its client has exited or has continued through another node. */
  #forgetOld(): void {
    const oldestMs = this.#clock.nowMs() - LIMITS.transactionIdleMsMax;
    for (const [baton, sinceMs] of this.#idle) {
      if (sinceMs > oldestMs && this.#idle.size <= LIMITS.hranaStreamsMax) return;
      this.#idle.delete(baton);
    }
  }
}
