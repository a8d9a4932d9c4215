import type { Milliseconds } from "../../base/ids.ts";
import type { Clock, EndOfTurn } from "../../base/ports.ts";

/**
 * How long a request waits for the response to the previous one. Waiting lets more reads share a request, but
 * must not add a second round trip to a distant quorum.
 */
const WAIT_MS_MAX = 2;

interface Gathering {
  readonly databases: Set<string>;
  deadlineMs: Milliseconds;
  readonly response: PromiseWithResolvers<void>;
}

/** Lets the reads of a serving process share requests for views. A read joins only a request that is sent after it arrived. */
export class SharedRequests {
  readonly #deps: { readonly clock: Clock; readonly endOfTurn: EndOfTurn };
  readonly #send: (databases: readonly string[], timeoutMs: Milliseconds) => Promise<void>;
  #next: Gathering | undefined;
  #sentCount = 0;

  constructor(
    deps: { readonly clock: Clock; readonly endOfTurn: EndOfTurn },
    send: (databases: readonly string[], timeoutMs: Milliseconds) => Promise<void>,
  ) {
    this.#deps = deps;
    this.#send = send;
  }

  /** Settles with the next request, which has the earliest deadline of the reads that share it. */
  join(database: string, deadlineMs: Milliseconds): Promise<void> {
    if (this.#next === undefined) {
      const next = this.#next = { databases: new Set(), deadlineMs, response: Promise.withResolvers() };
      if (this.#sentCount === 0) this.#deps.endOfTurn(() => this.#flush(next));
      else this.#deps.clock.after(WAIT_MS_MAX, () => this.#flush(next));
    }
    this.#next.databases.add(database);
    this.#next.deadlineMs = Math.min(this.#next.deadlineMs, deadlineMs);
    return this.#next.response.promise;
  }

  #flush(gathering: Gathering | undefined): void {
    if (gathering === undefined || gathering !== this.#next) return;
    this.#next = undefined;
    this.#sentCount++;
    const { databases, deadlineMs, response } = gathering;
    this.#send([...databases], deadlineMs - this.#deps.clock.nowMs()).then(response.resolve, response.reject)
      .finally(() => {
        this.#sentCount--;
        this.#flush(this.#next);
      });
  }
}
