import type { MaybePromise } from "../../base/async/maybe_promise.ts";
import { sleep } from "../../base/async/sleep.ts";
import type { CancelSignal, Clock } from "../../base/ports.ts";

/** A step is a few system calls or one statement, so a turn takes tens of milliseconds. */
const STEPS_PER_TURN = 500;
const ITEMS_PER_STEP = 20;

/** Divides long work into turns of the event loop, so that the lease is renewed and signals are handled. */
export class Turns {
  readonly #clock: Pick<Clock, "after">;
  readonly #signal: Pick<CancelSignal, "aborted"> | undefined;
  #steps = 0;

  constructor(clock: Pick<Clock, "after">, signal?: Pick<CancelSignal, "aborted">) {
    this.#clock = clock;
    this.#signal = signal;
  }

  /** Await this before each step. It throws once the signal has aborted. */
  step(): MaybePromise<void> {
    if (this.#signal?.aborted) throw new Error("it was interrupted; run the command again");
    if (++this.#steps % STEPS_PER_TURN === 0) return sleep(this.#clock, 0);
  }

  /** Visits items whose work needs no system call, so that several make a step. */
  async each<T>(items: Iterable<T>, work: (item: T) => unknown): Promise<void> {
    let count = 0;
    for (const item of items) {
      work(item);
      if (++count % ITEMS_PER_STEP === 0) await this.step();
    }
  }
}
