import type { QuickJSContext, QuickJSHandle } from "quickjs-emscripten-core";
import type { QuickJsInstance } from "./quickjs_instance.ts";

/**
 * Installs a getter for the `constructor` property of promises. Both `await` and `then` read that property,
 * so the getter sees every promise that the script awaits.
 */
const WATCH_AWAITS = `(onAwait) => {
  const original = Promise;
  Object.defineProperty(original.prototype, "constructor", {
    get() { onAwait(this); return original; },
    set(value) { Object.defineProperty(this, "constructor", { value, writable: true, configurable: true }); },
  });
}`;

/** Tracks the promises that one call awaited, and the promises that were rejected without a handler. */
export class AsyncWork {
  readonly #context: QuickJSContext;
  /** Scratch storage for converting a raw QuickJS value into a handle. */
  readonly #slot: QuickJSHandle;
  /**
   * Rejected promises that have no handler, keyed by raw QuickJS value. The handle keeps each promise alive
   * so that its address is not reused.
   */
  readonly #unhandled = new Map<bigint, QuickJSHandle>();
  readonly #awaited: QuickJSHandle[] = [];

  /**
   * @param context the only context of a new runtime
   * @param onRejection called from inside QuickJS when a promise is rejected and has no handler
   */
  constructor(context: QuickJSContext, instance: QuickJsInstance, onRejection: () => void) {
    this.#context = context;
    const { runtime } = context;
    // If memory grows during a promise job, the QuickJS bindings lose track of the job's context and call
    // `newContext`. Return the existing context, because a new context would leak.
    runtime.newContext = () => context;
    this.#slot = context.newNumber(0);
    const address = (runtime as unknown as { rt: { value: number } }).rt.value;
    instance.trackRejections(address, (promise, isHandled) => {
      if (isHandled) {
        this.#unhandled.get(promise)?.dispose();
        this.#unhandled.delete(promise);
        return;
      }
      onRejection();
      instance.view.setBigInt64(this.#slot.value, promise, true);
      this.#unhandled.set(promise, this.#slot.dup());
      instance.view.setBigInt64(this.#slot.value, 0n, true);
    });
    using watch = context.unwrapResult(context.evalCode(WATCH_AWAITS, "walraft"));
    using onAwait = context.newFunction("onAwait", (promise) => {
      if (this.#isPending(promise)) this.#awaited.push(promise.dup());
    });
    context.unwrapResult(context.callFunction(watch, context.undefined, onAwait)).dispose();
  }

  /** Whether promise jobs are queued or the script is still awaiting a promise. */
  get isPending(): boolean {
    return this.#context.runtime.hasPendingJob() || this.#awaited.some((promise) => this.#isPending(promise));
  }

  /** The first rejection without a handler, with its reason copied out of QuickJS. */
  get rejection(): { readonly reason: unknown } | undefined {
    const [promise] = this.#unhandled.values();
    if (promise === undefined) return undefined;
    const state = this.#context.getPromiseState(promise);
    // The handle is empty if QuickJS ran out of memory while creating it.
    return { reason: state.type === "rejected" ? state.error.consume(this.#context.dump) : "out of memory" };
  }

  /** Prepares for the next call. */
  reset(): void {
    for (const promise of this.#awaited) promise.dispose();
    for (const promise of this.#unhandled.values()) promise.dispose();
    this.forget();
  }

  /** Drops the handles without disposing of them, because the memory is about to be replaced. */
  forget(): void {
    this.#awaited.length = 0;
    this.#unhandled.clear();
  }

  #isPending(promise: QuickJSHandle): boolean {
    const state = this.#context.getPromiseState(promise);
    if (state.type === "rejected") state.error.dispose();
    else if (state.type === "fulfilled" && !state.notAPromise) state.value.dispose();
    return state.type === "pending";
  }
}
