import { positive } from "../values/call_arguments.ts";
import { isWalraftError, type WalraftError } from "../walraft_error.ts";
import type { Job, JobCalls } from "./job.ts";
import {
  COUNT_MAX,
  ignoreFailure,
  type JobSource,
  JobTaker,
  nextPauseMs,
  TROUBLE_PAUSE_MS,
  type WorkerSettings,
} from "./job_source.ts";
import type { WaitForDatabases } from "./job_wait.ts";
import { onAbort } from "../calls/signals.ts";

/** Receives an error that affects only one database. */
export type DatabaseErrorListener = (error: WalraftError, database: string) => void;

/** A `jobs.take` call in flight. */
interface Take {
  /** The number of free slots that are set aside for its jobs. It is 0 once the call is slow. */
  reserved: number;
  readonly ended: Promise<void>;
}

/** How long the only busy database may supply job after job before the worker asks for other databases. */
const TURN_MS = 100;
/**
 * After this long, the worker gives a take's slots to other databases. A take waits for its database's write
 * lock, so one tenant's long transaction would otherwise delay every tenant. Together with the timeout of a
 * take, this limits the takes in flight to 40 per slot.
 */
const SLOW_TAKE_MS = 250;
/** The pause after a database's take failed doubles with each further failure, up to this long. */
const SKIP_MS_MAX = 16_000;
/** The length of a round, per free slot. Short rounds give different databases to different workers. */
const DATABASES_PER_SLOT = 4;
/** The errors that concern the worker itself. Any other error from a take affects only one database. */
const WORKER_ERRORS: ReadonlySet<string> = new Set(["unauthorized", "bad_request", "invalid_argument"]);

/**
 * Supplies a worker with the jobs of many databases. One long poll returns a round of databases that have
 * due jobs. Each database in the round gets one take before the next round starts.
 */
export class PatternSource<Data> implements JobSource<Data> {
  readonly #callsOf: (database: string) => JobCalls;
  readonly #wait: WaitForDatabases;
  readonly #settings: WorkerSettings;
  readonly #onError: DatabaseErrorListener;
  readonly #stop: () => void;
  #round: string[] = [];
  #roundMs = 0;
  #poll: Promise<void> | undefined;
  #pauseMs = 0;
  readonly #takes = new Map<string, Take>();
  /** The databases whose last take failed, and the pause before the next take from each. */
  readonly #failing = new Map<string, { readonly pauseMs: number; readonly untilMs: number }>();
  /** The jobs that were taken but not yet given to the worker. */
  readonly #arrived: Job<Data>[] = [];
  readonly #takers = new WeakMap<Job<Data>, JobTaker<Data>>();
  #failure: { readonly error: unknown } | undefined;
  #wake: () => void = () => {};

  constructor(
    callsOf: (database: string) => JobCalls,
    wait: WaitForDatabases,
    onError: DatabaseErrorListener,
    settings: WorkerSettings,
  ) {
    this.#onError = onError;
    this.#callsOf = callsOf;
    this.#wait = wait;
    const ended = new AbortController();
    this.#settings = { ...settings, signal: ended.signal };
    this.#stop = () => {
      stopListening();
      ended.abort();
      this.#wake();
    };
    const stopListening = onAbort(settings.signal, this.#stop);
    if (settings.signal.aborted) this.#stop();
  }

  async take(count: number): Promise<Job<Data>[]> {
    positive("concurrency", count);
    while (!this.#settings.signal.aborted) {
      if (this.#failure !== undefined) throw this.#failure.error;
      if (this.#arrived.length > 0) return this.#arrived.splice(0, Math.ceil(count));
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
        this.#fill(count);
      });
    }
    return [];
  }

  async finish(job: Job<Data>): Promise<Job<Data> | undefined> {
    const isAlone = this.#round.length === 0 && this.#arrived.length === 0;
    if (!isAlone || this.#settings.runtime.nowMs() - this.#roundMs >= TURN_MS) return void await job.done();
    const taker = this.#takers.get(job)!;
    const next = await taker.finish(job);
    if (next !== undefined) this.#takers.set(next, taker);
    return next;
  }

  async complete(job: Job<Data>): Promise<void> {
    await job.done().catch((error) => this.#report(error, job.database));
  }

  release(job: Job<Data>): void {
    this.#takers.get(job)!.release(job);
  }

  async close(): Promise<void> {
    this.#stop();
    await Promise.all([this.#poll, ...[...this.#takes.values()].map(({ ended }) => ended)]);
    await Promise.all(
      this.#arrived.splice(0).map((job) => ignoreFailure(job.retry()).then(() => this.release(job))),
    );
  }

  /** Divides the free slots among the databases of this round, and requests the next round if slots remain. */
  #fill(count: number): void {
    let free = [...this.#takes.values()].reduce((left, { reserved }) => left - reserved, count);
    while (free > 0 && this.#round.length > 0) {
      const share = Math.min(Math.ceil(free / this.#round.length), COUNT_MAX);
      this.#startTake(this.#round.shift()!, share);
      free -= share;
    }
    if (free <= 0) return;
    // The response also includes the databases that this worker has to skip.
    const limit = Math.ceil(free) * DATABASES_PER_SLOT + this.#takes.size + this.#failing.size;
    this.#poll ??= this.#nextRound(Math.min(limit, COUNT_MAX)).then(() => {
      this.#poll = undefined;
      this.#wake();
    });
  }

  #startTake(database: string, count: number): void {
    const stopTimer = this.#settings.runtime.startTimer(SLOW_TAKE_MS, () => {
      take.reserved = 0;
      this.#wake();
    });
    const ended = this.#takeFrom(database, count).then(() => {
      stopTimer();
      this.#takes.delete(database);
      this.#wake();
    });
    const take = { reserved: count, ended };
    this.#takes.set(database, take);
  }

  async #takeFrom(database: string, count: number): Promise<void> {
    try {
      const taker = new JobTaker<Data>(this.#callsOf(database), this.#settings);
      for (const job of await taker.take(count)) {
        this.#takers.set(job, taker);
        this.#arrived.push(job);
        this.#pauseMs = 0;
      }
      this.#failing.delete(database);
    } catch (error) {
      const lastMs = this.#failing.get(database)?.pauseMs;
      const pauseMs = lastMs === undefined ? TROUBLE_PAUSE_MS : Math.min(2 * lastMs, SKIP_MS_MAX);
      this.#failing.set(database, { pauseMs, untilMs: this.#settings.runtime.nowMs() + pauseMs });
      this.#report(error, database);
    }
  }

  /** Passes an error to the listener. The worker fails if the error concerns it, or if the listener throws. */
  #report(error: unknown, database: string): void {
    try {
      if (!isWalraftError(error) || WORKER_ERRORS.has(error.code)) throw error;
      // Dropping a tenant is routine.
      if (error.code !== "database_not_found") this.#onError(error, database);
    } catch (error) {
      this.#failure = { error };
    }
  }

  async #nextRound(limit: number): Promise<void> {
    const { runtime, names, signal } = this.#settings;
    try {
      if (this.#pauseMs > 0) await runtime.sleep(this.#pauseMs, signal);
      const sinceMs = runtime.nowMs();
      const ready = await this.#wait(names, limit, signal);
      const nowMs = this.#roundMs = runtime.nowMs();
      // The pause applies only if this round yields no job.
      this.#pauseMs = nextPauseMs(this.#pauseMs, nowMs - sinceMs);
      for (const [name, { untilMs }] of this.#failing) {
        if (untilMs + SKIP_MS_MAX <= nowMs) this.#failing.delete(name);
      }
      this.#round = ready.filter((name) =>
        !this.#takes.has(name) && (this.#failing.get(name)?.untilMs ?? nowMs) <= nowMs
      );
    } catch (error) {
      if (signal.aborted) return;
      if (!isWalraftError(error) || error.retry === "never") this.#failure = { error };
      else await runtime.sleep(TROUBLE_PAUSE_MS, signal);
    }
  }
}
