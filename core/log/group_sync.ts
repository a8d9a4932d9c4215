import { toError } from "../base/thrown.ts";

/**
 * Coalesces concurrent calls to an expensive action, as in group commit. A caller that arrives during a run
 * waits for the next run, because the current run may not cover that caller's data. After a failure, all
 * later runs fail too, unless `isHarmless` returns true for the error.
 */
export class GroupSync {
  readonly #action: () => Promise<void>;
  readonly #isHarmless: (error: unknown) => boolean;
  #current: Promise<void> | undefined;
  #queued: Promise<void> | undefined;
  #failure: Error | undefined;

  /** @param isHarmless whether the action can be retried after the given error */
  constructor(action: () => Promise<void>, isHarmless: (error: unknown) => boolean = () => false) {
    this.#action = action;
    this.#isHarmless = isHarmless;
  }

  get failure(): Error | undefined {
    return this.#failure;
  }

  get running(): boolean {
    return this.#current !== undefined;
  }

  /** Resolves when a run that started after this call has completed. */
  run(): Promise<void> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    if (this.#current === undefined) return this.#start();
    const next = () => {
      this.#queued = undefined;
      return this.run();
    };
    this.#queued ??= this.#current.then(next, next);
    return this.#queued;
  }

  /** Waits until no run is in progress, ignoring failures. */
  async idle(): Promise<void> {
    while (this.#current !== undefined) await Promise.allSettled([this.#queued ?? this.#current]);
  }

  /** Makes all later runs fail with `error`. */
  fail(error: Error): void {
    this.#failure ??= error;
  }

  #start(): Promise<void> {
    const run = this.#runOnce();
    this.#current = run;
    return run;
  }

  async #runOnce(): Promise<void> {
    try {
      await this.#action();
    } catch (error) {
      if (this.#isHarmless(error)) throw error;
      this.fail(toError(error));
      throw this.#failure;
    } finally {
      this.#current = undefined;
    }
  }
}
