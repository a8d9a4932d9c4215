import type { Transaction } from "../transactions/transaction.ts";
import { rejectUnknown } from "../values/option_checks.ts";

/** A job as `jobs.take` gives it. */
export interface TakenJob {
  readonly id: number;
  readonly lease: number;
  readonly name: string;
  readonly data: unknown;
  readonly attempt: number;
}

/** What workers ask of a database. A call that was answered, but not heard, may be repeated: it does the same once. */
export interface JobCalls {
  call(procedure: string, input: object, timeoutMs?: number): Promise<unknown>;
  /** @param done is removed before, in the same transaction */
  take(input: object, timeoutMs: number, done?: HeldJob): Promise<TakenJob[]>;
  /** Removes the job after `work`, in one transaction with it. */
  doneWith(work: (tx: Transaction) => Promise<unknown>, job: HeldJob): Promise<void>;
}

/** How calls name a job. */
export interface HeldJob {
  readonly id: number;
  readonly lease: number;
}

/** A job that this program has taken. It has it until one of its calls has succeeded, or its lease is lost. */
export class Job<Data = unknown> {
  readonly id: number;
  readonly name: string;
  readonly data: Data;
  /** 1 the first time. */
  readonly attempt: number;
  readonly #lease: number;
  readonly #calls: JobCalls;
  readonly #lost = new AbortController();
  #isEnded = false;

  /** Use `Database.jobs`. */
  constructor({ id, name, data, attempt, lease }: TakenJob, calls: JobCalls) {
    this.id = id;
    this.name = name;
    this.data = data as Data;
    this.attempt = attempt;
    this.#lease = lease;
    this.#calls = calls;
  }

  /** Fires when others may have the job: the cluster could not be asked for more time. */
  get signal(): AbortSignal {
    return this.#lost.signal;
  }

  /** One of the calls below was made, and has not failed. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /**
   * Removes the job. With a function, all that this writes and the removal are one transaction: what the job does to the database
   * is done once, whatever happens to this program.
   */
  done(work?: (tx: Transaction) => Promise<unknown>): Promise<void> {
    const { held } = this;
    return this.#end(() =>
      work === undefined ? this.#calls.call("jobs.done", held) : this.#calls.doneWith(work, held)
    );
  }

  /** Removes the job and takes others with one request: one commit is enough for both. */
  async doneAndTake(input: object, timeoutMs: number): Promise<TakenJob[]> {
    let taken: TakenJob[] = [];
    await this.#end(async () => void (taken = await this.#calls.take(input, timeoutMs, this.held)));
    return taken;
  }

  /** Counts the attempt. The job is tried again after a pause, until it has had its retries or `final` says that it is in vain. */
  async fail(
    error?: unknown,
    options: { readonly delayMs?: number; readonly final?: boolean } = {},
  ): Promise<void> {
    rejectUnknown("job.fail", options, ["delayMs", "final"]);
    const input = { ...this.held, error: errorText(error), delay_ms: options.delayMs, final: options.final };
    await this.#end(() => this.#calls.call("jobs.fail", input));
  }

  /** Hands the job back as if it had not been taken: it is not its time yet. */
  async retry(options: { readonly delayMs?: number } = {}): Promise<void> {
    rejectUnknown("job.retry", options, ["delayMs"]);
    await this.#end(() => this.#calls.call("jobs.retry", { ...this.held, delay_ms: options.delayMs }));
  }

  async #end(call: () => Promise<unknown>): Promise<void> {
    this.#isEnded = true;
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

  /** Others may have it. */
  lose(): void {
    this.#lost.abort(new Error(`The lease of the job ${this.id} was lost`));
  }
}

/** Never throws: a handler may throw its job's data, such as `{ "toString": 1 }`, which `String` cannot convert. */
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
