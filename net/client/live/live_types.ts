/** The public types of live queries. */
import type {
  Module,
  ModuleCalls,
  ModuleInDefault,
  ProcedureReader,
  WithInternal,
} from "../procedures/procedure_types.ts";
import type { QueryOptions } from "../values/row_types.ts";
import type { WalraftError } from "../walraft_error.ts";

export interface LiveOptions extends Pick<QueryOptions, "rows" | "integers"> {
  /** Ends the loop without an error. */
  readonly signal?: AbortSignal | undefined;
}

/** The results of a live query. The subscription starts with the loop and ends with it. */
export interface LiveQuery<Row> extends AsyncIterableIterator<Row[]> {
  /** The log index of the rows that were returned last, or 0 before the first result. */
  readonly index: number;
  /** The column names of the rows that were returned last. */
  readonly columns: readonly string[];
  /** Ends the subscription immediately, even while a loop is waiting for a result. */
  return(): Promise<IteratorResult<Row[], undefined>>;
}

export interface WatchOptions {
  /** Receives the error that ended the subscription. Without it, the error is an unhandled rejection. */
  readonly onError?: (error: WalraftError) => void;
  /** Ends the subscription without an error. */
  readonly signal?: AbortSignal | undefined;
}

export interface Watchable<Input, Result> {
  /**
   * Calls `listener` with the procedure's result now and whenever the result changes. Returns a function that
   * ends the subscription.
   */
  watch(input: Input, listener: (result: Result) => void, options?: WatchOptions): () => void;
}

export interface WatchableWithoutInput<Result> {
  /** Watches a procedure that needs no input. */
  watch(listener: (result: Result) => void, options?: WatchOptions): () => void;
}

/** A module's procedures as methods. Read-only procedures also have a `watch` method. */
export type WatchableModule<Deployed> = {
  readonly [Name in keyof ModuleCalls<Deployed>]: OnlyReads<ProceduresOf<Deployed>, Name> extends true
    ? ModuleCalls<Deployed>[Name] & WatchOf<ModuleCalls<Deployed>[Name]>
    : ModuleCalls<Deployed>[Name];
};

type ProceduresOf<Deployed> = Deployed extends Module<infer Own> ? Own
  : Deployed extends ModuleInDefault<infer Inner> ? ProceduresOf<Inner>
  : Deployed extends WithInternal<infer Inner> ? ProceduresOf<Inner>
  : never;

/** True if the procedure takes a read-only handle, or if the module's procedures are unknown. */
type OnlyReads<Own, Name> = string extends keyof Own ? true
  : Own[Name & keyof Own] extends (db: infer Db, ...rest: never) => unknown
    ? ProcedureReader extends Db ? true : false
  : false;

type WatchOf<Call> = Call extends (...input: infer Input) => Promise<infer Result>
  ? Watchable<Input[0], Result> & ([] extends Input ? WatchableWithoutInput<Result> : unknown)
  : never;
