import { describeRejection, PENDING_WORK } from "../../../../core/base/async_failure.ts";

type AnyPromise = Promise<unknown>;

/** The part of `node:v8` used here, declared so that the package's types do not need Node's. */
interface V8 {
  readonly promiseHooks?: {
    createHook(hooks: {
      init(promise: AnyPromise, parent?: AnyPromise): void;
      before(promise: AnyPromise): void;
      after(): void;
      settled(promise: AnyPromise): void;
    }): () => void;
  };
}

/** Tracks the promises that one procedure call creates, so that the call ends the same way as on a node. */
export class LocalAsyncWork {
  /** Maps each of the call's promises to the promise that it was derived from by `then` or `await`. */
  readonly #parents = new Map<AnyPromise, AnyPromise | undefined>();
  readonly #settled = new Set<AnyPromise | undefined>();
  readonly #handled = new Set<AnyPromise | undefined>();
  #jobCount = 0;
  #isRunning = false;

  /** Whether the code that is executing belongs to this call. */
  get isRunning(): boolean {
    return this.#isRunning;
  }

  /**
   * Like `Script.run` on a node, returns the call's encoded result, or `!` followed by the error from its
   * asynchronous work.
   */
  async run(call: () => string): Promise<string> {
    const stopWatching = this.#watch();
    let text: string;
    try {
      this.#isRunning = true;
      try {
        text = call();
      } finally {
        this.#isRunning = false;
      }
      // Yield until none of this call's microtasks ran in the meantime. Microtasks run in order, so none can
      // still be queued at that point.
      for (let count = -1; count !== this.#jobCount; await undefined) count = this.#jobCount;
    } finally {
      stopWatching?.();
    }
    const failure = await this.#findFailure();
    return failure === undefined || !text.startsWith("=") ? text : `!${JSON.stringify(failure)}`;
  }

  #watch(): (() => void) | undefined {
    const { process } = globalThis as { process?: { getBuiltinModule?(name: string): V8 } };
    return process?.getBuiltinModule?.("node:v8").promiseHooks?.createHook({
      init: (promise, parent) => {
        if (this.#isRunning) this.#parents.set(promise, parent);
      },
      before: (promise) => {
        this.#isRunning = this.#parents.has(promise);
        if (!this.#isRunning) return;
        this.#jobCount++;
        // V8 also makes an async function's promise the parent of the values that the function awaits. Those
        // children run before the parent settles, so they do not count as handling it.
        const parent = this.#parents.get(promise);
        if (this.#settled.has(parent)) this.#handled.add(parent);
      },
      after: () => void (this.#isRunning = false),
      settled: (promise) => void this.#settled.add(promise),
    });
  }

  /**
   * Returns the first unhandled rejection or unfinished work. Also handles every promise, so that no
   * rejection reaches the test runner.
   */
  async #findFailure(): Promise<object | undefined> {
    let failure: object | undefined;
    for (const promise of this.#parents.keys()) {
      promise.catch((reason) => {
        if (!this.#handled.has(promise)) failure ??= describeRejection(reason);
      });
    }
    await undefined;
    const isPending = [...this.#parents].some(([promise, parent]) =>
      parent !== undefined && !this.#settled.has(promise)
    );
    return failure ?? (isPending ? { message: PENDING_WORK } : undefined);
  }
}
