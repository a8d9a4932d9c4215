import type { Transaction } from "../transactions/transaction.ts";
import { knownOptions } from "../values/option_checks.ts";
import { isWalraftError } from "../walraft_error.ts";

/** A job as returned by `jobs.take`. */
export interface TakenJob {
  readonly id: number;
  readonly lease: number;
  readonly name: string;
  readonly data: unknown;
  readonly attempt: number;
}

/** The database calls that workers make. They are idempotent, so they can be retried after a lost response. */
export interface JobCalls {
  readonly database: string;
  call(procedure: string, input: object, timeoutMs?: number): Promise<unknown>;
  /** @param done a completed job to remove in the same transaction, before new jobs are taken */
  take(input: object, timeoutMs: number, done?: HeldJob): Promise<TakenJob[]>;
  /** Runs `work` and removes the job in one transaction. */
  doneWith(work: (tx: Transaction) => Promise<unknown>, job: HeldJob): Promise<void>;
}

/** The server's limit on the length of a job's error in a database that has reached its size quota. */
const OVER_QUOTA_LENGTH_MAX = 100;

/** Identifies a job and the lease held on it. */
export interface HeldJob {
  readonly id: number;
  readonly lease: number;
}

/**
 * A job that this worker has taken. The worker holds it until `done`, `fail` or `retry` succeeds, or the
 * lease is lost.
 */
export class Job<Data = unknown> {
  /** The name of the job's database. IDs are unique only within a database. */
  readonly database: string;
  readonly id: number;
  readonly name: string;
  readonly data: Data;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
  readonly #lease: number;
  readonly #calls: JobCalls;
  readonly #lost = new AbortController();
  #isEnded = false;
  #wasEndCalled = false;

  /** Do not call this directly. Get jobs from `Database.jobs` or `Client.jobs`. */
  constructor({ id, name, data, attempt, lease }: TakenJob, calls: JobCalls) {
    this.database = calls.database;
    this.id = id;
    this.name = name;
    this.data = data as Data;
    this.attempt = attempt;
    this.#lease = lease;
    this.#calls = calls;
  }

  /** Aborts when the lease could not be renewed, which means that another worker may have taken the job. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** Whether the worker has called `done`, `fail` or `retry`. A call that failed does not count. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Like `isEnded`, but a call that failed counts too. */
  get wasEndCalled(): boolean {
    return this.#wasEndCalled;
  }

  /**
   * Completes and removes the job. If `work` is given, the writes that it makes are committed in the same
   * transaction as the removal. They therefore take effect exactly once, even if this program crashes.
   */
  done(work?: (tx: Transaction) => Promise<unknown>): Promise<void> {
    const { held } = this;
    return this.#end(() =>
      work === undefined ? this.#calls.call("jobs.done", held) : this.#calls.doneWith(work, held)
    );
  }

  /** Removes this job and takes new ones in a single request and commit. */
  async doneAndTake(input: object, timeoutMs: number): Promise<TakenJob[]> {
    let taken: TakenJob[] = [];
    await this.#end(async () => void (taken = await this.#calls.take(input, timeoutMs, this.held)));
    return taken;
  }

  /**
   * Records a failed attempt. The job is retried after a delay, unless its retries are exhausted or `final`
   * is set.
   */
  async fail(
    error?: unknown,
    options: { readonly delayMs?: number; readonly final?: boolean } = {},
  ): Promise<void> {
    knownOptions("job.fail", options, ["delayMs", "final"]);
    const input = { ...this.held, error: errorText(error), delay_ms: options.delayMs, final: options.final };
    await this.#end(() =>
      this.#calls.call("jobs.fail", input).catch((failure) => {
        if (!isWalraftError(failure, "database_full")) throw failure;
        return this.#calls.call("jobs.fail", {
          ...input,
          error: input.error?.slice(0, OVER_QUOTA_LENGTH_MAX),
        });
      })
    );
  }

  /** Returns the job to the queue without counting this attempt. */
  async retry(options: { readonly delayMs?: number } = {}): Promise<void> {
    knownOptions("job.retry", options, ["delayMs"]);
    await this.#end(() => this.#calls.call("jobs.retry", { ...this.held, delay_ms: options.delayMs }));
  }

  async #end(call: () => Promise<unknown>): Promise<void> {
    this.#isEnded = this.#wasEndCalled = true;
    try {
      await call();
    } catch (error) {
      this.#isEnded = false;
      throw error;
    }
  }

  get held(): HeldJob {
    return { id: this.id, lease: this.#lease };
  }

  /** Marks the lease as lost and aborts `signal`. */
  lose(): void {
    this.#lost.abort(new Error(`The lease on job ${this.id} was lost`));
  }
}

/**
 * Converts a thrown value to text. This function never throws, even for a value that `String` cannot convert.
 * For example, a handler might throw job data such as `{ "toString": 1 }`.
 */
function errorText(error: unknown): string | undefined {
  if (error === undefined) return undefined;
  try {
    if (error instanceof Error) return String(error.stack ?? error.message);
    const text = String(error);
    return text === "[object Object]" ? JSON.stringify(error) : text;
  } catch {
    return "The job threw a value that cannot be converted to a string";
  }
}
