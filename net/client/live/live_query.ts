/** Implements `Database.live` and the `watch` method of procedures. */
import type { Json } from "../calls/attempt.ts";
import { CallTrace } from "../calls/call_trace.ts";
import { markReals, toStatementJson } from "../values/json_values.ts";
import { toColumns, toNumber, toRows } from "../values/results.ts";
import type { SqlStatement } from "../values/row_types.ts";
import type { WalraftError } from "../walraft_error.ts";
import type { LiveRouter, OwnedSubscription } from "./live_router.ts";
import type { LiveOptions, LiveQuery } from "./live_types.ts";
import { onAbort } from "../calls/signals.ts";

/** A database handle and its client's subscriptions. */
export interface LiveTarget {
  readonly router: LiveRouter;
  readonly owner: { readonly name: string };
}

/** Starts a subscription that also ends, without an error, when any of the signals aborts. */
export function subscribe(
  { router, owner }: LiveTarget,
  { fields, onResult, onEnd }: Omit<OwnedSubscription, "owner">,
  signals: readonly (AbortSignal | undefined)[],
): () => void {
  const trace = new CallTrace();
  const end = (error?: WalraftError): void => {
    stop();
    onEnd(trace.place(error));
  };
  const stops = signals.map((signal) => onAbort(signal, () => end()));
  const unsubscribe = router.subscribe({
    fields: { database: owner.name, ...fields },
    owner,
    onResult,
    onEnd: end,
  });
  const stop = (): void => {
    unsubscribe();
    for (const stopListening of stops) stopListening();
  };
  if (signals.some((signal) => signal?.aborted)) end();
  return stop;
}

/**
 * Iterates over a query's results, and keeps only the latest one while the loop's body runs. It is not a
 * generator, because `return` cannot interrupt a generator that is waiting.
 */
export class LiveRows<Row extends object> implements LiveQuery<Row> {
  readonly #target: LiveTarget;
  readonly #fields: Json;
  readonly #options: LiveOptions;
  #stop: (() => void) | undefined;
  #latest: Json | undefined;
  #error: WalraftError | undefined;
  #isEnded = false;
  /** The pending calls to `next`. */
  #waiting: (() => void)[] = [];
  index = 0;
  columns: readonly string[] = [];

  constructor(target: LiveTarget, statement: SqlStatement, options: LiveOptions) {
    this.#target = target;
    this.#fields = toStatementJson(statement, "params");
    this.#options = options;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async next(): Promise<IteratorResult<Row[], undefined>> {
    if (!this.#isEnded) this.#stop ??= this.#start();
    while (this.#latest === undefined && !this.#isEnded) {
      await new Promise<void>((resolve) => this.#waiting.push(resolve));
    }
    const [result, error] = [this.#latest, this.#error];
    this.#latest = undefined;
    if (result !== undefined) {
      [this.index, this.columns] = [toNumber(result.index), toColumns(result)];
      return { done: false, value: toRows<Row>(result, this.#options) };
    }
    this.#error = undefined;
    if (error !== undefined) throw error;
    return { done: true, value: undefined };
  }

  return(): Promise<IteratorResult<Row[], undefined>> {
    this.#stop?.();
    this.#end(undefined);
    return Promise.resolve({ done: true, value: undefined });
  }

  #start(): () => void {
    const onResult = (result: Json, text: string): void => {
      this.#latest = this.#options.integers === "bigint" ? JSON.parse(markReals(text)) : result;
      this.#wake();
    };
    const onEnd = (error?: WalraftError): void => this.#end(error);
    return subscribe(this.#target, { fields: this.#fields, onResult, onEnd }, [this.#options.signal]);
  }

  /** A result that arrived before an error is still returned. */
  #end(error: WalraftError | undefined): void {
    this.#isEnded = true;
    this.#error = error;
    if (error === undefined) this.#latest = undefined;
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
