/** A transaction over several requests: a stream of libSQL's pipeline protocol (`net/protocols/hrana`). */
import type { Json } from "../calls/attempt.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { HranaResult, HranaStatement } from "./hrana_values.ts";
import { toWalraftError, WalraftError } from "../walraft_error.ts";

export interface StreamOptions {
  readonly runner: CallRunner;
  /** Path of the database. */
  readonly path: string;
  readonly begin: "BEGIN" | "BEGIN IMMEDIATE";
  /** On the clock of the runtime. */
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

interface BatchResult {
  readonly step_results: readonly (HranaResult | null)[];
  readonly step_errors: readonly ({ readonly error: object } | null)[];
}

const ROLLBACK_MS_MAX = 5_000;

const ok = (step: number) => ({ type: "ok", step });

/** Requests go out one after the other: each needs the baton of the answer before it, which says who holds the transaction. */
export class TransactionStream {
  readonly #options: StreamOptions;
  /** After a request that failed it is that of the request, for the case that nobody has used it. */
  #baton: string | undefined;
  #failure: WalraftError | undefined;
  #isLost = false;

  constructor(options: StreamOptions) {
    this.#options = options;
  }

  /** The cluster has undone it, for a reason that does not lie in its statements: the same may succeed anew. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** Runs statements until one fails; what those before it did is undone then. @throws WalraftError */
  async run(statements: readonly HranaStatement[]): Promise<HranaResult[]> {
    const isList = statements.length > 1;
    const first = this.#baton === undefined ? [{ sql: this.#options.begin }] : [];
    const before = isList ? [...first, { sql: "SAVEPOINT batch" }] : first;
    const all = isList ? [...before, ...statements, { sql: "RELEASE batch" }] : [...before, ...statements];
    // After a BEGIN that failed, a statement without this condition would be committed by itself.
    const steps: Json[] = all.map((stmt, i) => i === 0 ? { stmt } : { stmt, condition: ok(i - 1) });
    if (isList) {
      const conds = [ok(before.length - 1), { type: "not", cond: ok(all.length - 1) }];
      steps.push({ stmt: { sql: "ROLLBACK TO batch" }, condition: { type: "and", conds } });
    }
    const { step_results: results, step_errors: errors } = await this.#send(steps, false);
    const failed = errors.findIndex((error) => error !== null);
    if (failed < 0) return results.slice(before.length, before.length + statements.length) as HranaResult[];
    const index = failed - before.length;
    const place = isList && index >= 0 && index < statements.length ? { statement_index: index } : {};
    const error = toError({ ...errors[failed]?.error, ...place });
    if (error.retry === "safe" || failed < first.length) this.#end(error, error.retry === "safe");
    throw error;
  }

  /** @throws WalraftError with `mayHaveCommitted` when the outcome is not known */
  async commit(): Promise<void> {
    if (this.#failure === undefined && this.#baton === undefined) return;
    const { step_errors: [failed] } = await this.#send([{ stmt: { sql: "COMMIT" } }], true);
    if (failed === null || failed === undefined) return;
    const error = toError(failed.error);
    this.#end(error, error.retry === "safe");
    throw error;
  }

  /** Never rejects: a transaction whose client is gone ends by itself. */
  async rollback(): Promise<void> {
    if (this.#baton === undefined) return;
    await this.#request([], true, ROLLBACK_MS_MAX, undefined).catch(() => {});
  }

  /** @param isLast commits, and closes the stream */
  async #send(steps: readonly Json[], isLast: boolean): Promise<BatchResult> {
    const { runner, deadlineMs, signal } = this.#options;
    if (this.#failure !== undefined) throw this.#failure;
    try {
      const remainingMs = deadlineMs - runner.runtime.nowMs();
      if (remainingMs <= 0) throw tooLate();
      const [result] = await this.#request(
        [{ type: "batch", batch: { steps } }],
        isLast,
        remainingMs,
        signal,
      );
      if (result?.response === undefined) throw toError(result?.error?.error);
      return result.response.result;
    } catch (thrown) {
      // Its member was started again; or the platform has sent the request twice, as browsers do when a connection breaks.
      const isBatonRejected = (thrown as WalraftError).details.field === "baton";
      const error = isLast && isBatonRejected ? commitUnknown(thrown) : thrown as WalraftError;
      const isUndone = !isLast || !error.mayHaveCommitted;
      this.#end(error, isUndone && (error.retry !== "never" || isBatonRejected));
      throw error;
    }
  }

  async #request(
    requests: readonly Json[],
    isLast: boolean,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<
    { readonly response?: { readonly result: BatchResult }; readonly error?: { readonly error: object } }[]
  > {
    const baton = this.#baton;
    const text = JSON.stringify({ baton, requests: isLast ? [...requests, { type: "close" }] : requests });
    const response = await this.#options.runner.run({
      method: "POST",
      path: `${this.#options.path}/v3/pipeline`,
      body: () => text,
      isWrite: isLast,
      // A baton is good for one request. Before there is one, nothing can have happened.
      repeat: baton === undefined ? "always" : "never",
      purpose: "leader",
      timeoutMs,
      signal,
    });
    this.#baton = (response.baton ?? undefined) as string | undefined;
    return response.results as [];
  }

  #end(failure: WalraftError, isLost: boolean): void {
    this.#failure = failure;
    this.#isLost = isLost;
  }
}

function tooLate(): WalraftError {
  return new WalraftError({
    code: "timeout",
    message:
      "Cannot go on with the transaction: its timeoutMs has passed; keep slow work outside, or give it more",
    retry: "safe",
    mayHaveCommitted: false,
  });
}

function commitUnknown(cause: unknown): WalraftError {
  return new WalraftError({
    code: "commit_unknown",
    message: "Cannot tell whether the transaction was committed: the member that held it has forgotten it",
    retry: "with_key",
    mayHaveCommitted: true,
    cause,
  });
}

function toError(error: object | undefined): WalraftError {
  return toWalraftError(200, { error }) ?? new WalraftError({
    code: "invalid_answer",
    message: "Cannot read the answer to a statement of the transaction: it has no error of walraft",
    retry: "never",
    mayHaveCommitted: false,
  });
}
