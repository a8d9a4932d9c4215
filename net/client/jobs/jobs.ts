import { FILTER } from "../../../core/sql/procedures/built_in/job_filter_fields.ts";
import type { CallRunner } from "../calls/call_runner.ts";
import type { Database } from "../database.ts";
import type { JobOptions } from "../procedures/procedure_types.ts";
import { knownOptions } from "../values/option_checks.ts";
import { invalidArgument, type WalraftError } from "../walraft_error.ts";
import { callBuiltIn, type RunCall } from "./built_in_call.ts";
import { toJobInput } from "./call_inputs.ts";
import { databaseSource } from "./database_source.ts";
import type { JobCalls } from "./job.ts";
import { jobCallsOf } from "./job_calls.ts";
import type { JobSource, WorkerSettings } from "./job_source.ts";
import { waitingAcross, waitingAt } from "./job_wait.ts";
import { JobWorker, type JobWorkerOptions } from "./job_worker.ts";
import { PatternSource } from "./pattern_source.ts";

export interface PatternWorkerOptions extends JobWorkerOptions {
  /**
   * Database names or patterns such as `team-*`. Patterns also match databases that are created later, but
   * not paused copies. Databases in which the token may not take jobs are skipped.
   */
  readonly databases: string | readonly string[];
  /**
   * Called when the worker cannot take a job from one database, or a loop cannot complete one. The worker
   * continues unless this function throws. Default: prints a warning to the console.
   */
  readonly onError?: (error: WalraftError, database: string) => void;
}

/** One job in a bulk `add` call. */
export interface NewJob extends JobOptions {
  readonly name: string;
  readonly data?: unknown;
}

export interface JobFilter {
  /** A job name or a pattern such as `mail.*`. Default: all jobs. */
  readonly names?: string;
  readonly state?: JobState;
}

export type JobState = "waiting" | "running" | "failed";

export interface JobInfo {
  readonly id: number;
  readonly name: string;
  readonly state: JobState;
  readonly priority: number;
  /**
   * The time at which the job is due. For a running job, this is the time at which its lease expires. It is
   * undefined if the job has failed permanently.
   */
  readonly due: Date | undefined;
  /** The number of times that the job has been taken. */
  readonly attempt: number;
  readonly retries: number;
  readonly added: Date;
  readonly unique: string | undefined;
  /** The error from the last failed attempt. */
  readonly error: string | undefined;
}

/** Adds jobs to a queue. Jobs added in a transaction are enqueued only if it commits. */
export interface JobAdder {
  /** Adds a job and returns its ID. */
  add(name: string, data?: unknown, options?: JobOptions): Promise<number>;
  /** Adds up to 1,000 jobs and returns their IDs. */
  add(jobs: readonly NewJob[]): Promise<number[]>;
}

/** A database's job queue. */
export interface Jobs extends JobAdder {
  /**
   * Returns a worker that takes matching jobs and waits for new ones.
   * @param names a job name, a pattern such as `mail.*`, or `*` for all jobs. In a pattern, `.*` must
   * directly follow the first word of the name. To give several names or patterns, pass an array in order of
   * priority.
   */
  <Data = unknown>(names: string | readonly string[], options?: JobWorkerOptions): JobWorker<Data>;
  /** Lists up to 1,000 jobs in ID order, without their data. */
  list(filter?: JobFilter & { readonly after?: number; readonly count?: number }): Promise<JobInfo[]>;
  /** Returns a job with its data, or undefined if it does not exist. */
  show(id: number): Promise<JobInfo & { readonly data: unknown } | undefined>;
  /**
   * Requeues the selected jobs. Failed jobs get a new set of attempts, and jobs that are waiting between
   * attempts become due immediately. With `state: "running"`, a job is taken from its worker. Returns the number of
   * jobs affected.
   */
  retry(
    which: number | { readonly names: string } | { readonly id: number; readonly state?: JobState },
  ): Promise<number>;
  /** Removes the selected jobs and returns how many were removed. */
  remove(which: number | JobFilter & ({ readonly names: string } | { readonly id: number })): Promise<number>;
}

/** Implements `db.jobs`. `path` is the database's URL path. */
export function jobsOf(
  db: Pick<Database, "name" | "execute" | "query" | "transaction">,
  runner: CallRunner,
  path: string,
): Jobs {
  const calls = jobCallsOf(runner, db);
  const wait = waitingAt(runner, path);
  const call = (procedure: string, input: object) =>
    callBuiltIn((sql, values) => db.execute(sql, values), procedure, input);
  const read = (input: object) => callBuiltIn((sql, values) => db.query(sql, values), "jobs.list", input);
  const work = <Data>(names: string | readonly string[], options: JobWorkerOptions = {}) =>
    new JobWorker<Data>((settings) => databaseSource(calls, wait, settings), runner.runtime, names, options);
  const change = async (procedure: string, which: number | object): Promise<number> => {
    const selection = toSelection(which);
    const known = procedure === "jobs.retry" ? [...FILTER, "delay_ms"] : FILTER;
    const input = knownOptions(procedure, selection, known);
    let total = 0;
    for (;;) {
      const { count, has_more: hasMore } = await call(procedure, input) as {
        count: number;
        has_more: boolean;
      };
      total += count;
      if (!hasMore) return total;
    }
  };
  return Object.assign(work, {
    add: adder(call),
    list: async (filter: JobFilter = {}) => {
      const input = knownOptions("jobs.list", filter ?? {}, [...FILTER, "count"]);
      return (await read(input) as JobRow[]).map(toInfo);
    },
    show: async (id: number) => {
      const [row] = await read({ id }) as (JobRow & { data: unknown })[];
      return row === undefined ? undefined : { ...toInfo(row), data: row.data };
    },
    retry: (which: number | object) => change("jobs.retry", which),
    remove: (which: number | object) => change("jobs.remove", which),
  });
}

/** Implements `client.jobs`. */
export function patternWorker<Data>(
  runner: CallRunner,
  databaseOf: (name: string) => Database,
  names: string | readonly string[],
  options: PatternWorkerOptions,
): JobWorker<Data> {
  if (options?.databases === undefined) {
    throw invalidArgument(
      'Cannot start a worker without databases; pass a pattern, as in { databases: "team-*" }',
    );
  }
  const { onError = warn } = options;
  if (typeof onError !== "function") {
    throw invalidArgument("Cannot start a worker: onError must be a function");
  }
  const databases = [options.databases].flat();
  const callsOf = (name: string): JobCalls => jobCallsOf(runner, databaseOf(name), true);
  const sourceOf = (settings: WorkerSettings): JobSource<Data> =>
    new PatternSource(callsOf, waitingAcross(runner, databases), onError, settings);
  return new JobWorker<Data>(sourceOf, runner.runtime, names, options, ["databases", "onError"]);
}

function warn({ message }: WalraftError, database: string): void {
  console.warn(`The walraft job worker will retry database ${database}: ${message}`);
}

/** Implements `tx.jobs`. */
export function transactionJobs(run: RunCall): JobAdder {
  return { add: adder((procedure, input) => callBuiltIn(run, procedure, input)) };
}

function adder(call: (procedure: string, input: object) => Promise<unknown>): JobAdder["add"] {
  async function add(name: string, data?: unknown, options?: JobOptions): Promise<number>;
  async function add(jobs: readonly NewJob[]): Promise<number[]>;
  async function add(what: string | readonly NewJob[], data?: unknown, options: JobOptions = {}) {
    if (typeof what !== "string") {
      if (!Array.isArray(what as unknown) || Object.keys({ ...data as object, ...options }).length > 0) {
        throw invalidArgument(
          "Cannot call jobs.add: pass (name, data, options), or only an array of jobs, each with its own options",
        );
      }
      const jobs = what.map(({ name, data, ...options }) => toJobInput(name, data, options));
      return (await call("jobs.add", { jobs }) as { ids: number[] }).ids;
    }
    return (await call("jobs.add", toJobInput(what, data, options)) as { id: number }).id;
  }
  return add;
}

/**
 * Converts the `which` argument to a filter. If it is a job object from `list`, `show` or a worker, the
 * filter selects that job by its ID.
 */
function toSelection(which: number | object): object {
  if (typeof which !== "object") return { id: which };
  return "id" in which && "name" in which ? { id: which.id } : which;
}

interface JobRow {
  readonly id: number;
  readonly name: string;
  readonly state: JobState;
  readonly priority: number;
  readonly due_ms: number | null;
  readonly attempt: number;
  readonly retries: number;
  readonly added_ms: number;
  readonly unique_key: string | null;
  readonly error: string | null;
}

function toInfo(row: JobRow): JobInfo {
  const { id, name, state, priority, attempt, retries } = row;
  return {
    id,
    name,
    state,
    priority,
    due: row.due_ms === null ? undefined : new Date(row.due_ms),
    attempt,
    retries,
    added: new Date(row.added_ms),
    unique: row.unique_key ?? undefined,
    error: row.error ?? undefined,
  };
}
