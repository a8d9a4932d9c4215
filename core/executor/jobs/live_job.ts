/** Runs live queries in an executor, and records the cells that each one reads. */
import { type ErrorCode, type ErrorRecord, NodeError, toErrorRecord } from "../../base/errors.ts";
import type { LogIndex, Milliseconds } from "../../base/ids.ts";
import type { Clock } from "../../base/ports.ts";
import { toBytes } from "../../codec/frames.ts";
import { hexDigestOf } from "../../codec/page_digest.ts";
import type { MarkKey } from "../../sql/recording/cell_marks.ts";
import { PageCopies } from "../../sql/recording/page_copies.ts";
import type { ReadSet } from "../../sql/recording/page_recording.ts";
import { NotPrepared } from "../../sql/procedures/loaded_modules.ts";
import type { ReaderSession } from "../../sql/reader_session.ts";
import type { EncodedFields, ResultFormat, RowShape, Statement } from "../../sql/values.ts";
import type { ReadLane } from "../scheduling/costs.ts";
import type { StatementCpu } from "../process/statement_cpu.ts";
import { collect, type Tally } from "../../sql/statistics/tally.ts";

export interface LiveQuery extends Statement {
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  readonly timeoutMs: Milliseconds;
  /** If the result has this hash, it is not returned. */
  readonly hash?: string | undefined;
  /** The `scanPages` of the previous run. */
  readonly scanPages?: number | undefined;
}

export interface LiveJob {
  /** A job in the `long` lane has one query, which may use its whole time limit. */
  readonly lane: ReadLane;
  readonly queries: readonly LiveQuery[];
  /** Without a key, the queries depend on whole pages. */
  readonly markKey?: MarkKey | undefined;
}

export interface LiveRun {
  readonly hash: string;
  /** Undefined if the hash equals the query's. */
  readonly result: EncodedFields | undefined;
  /** See `RecordedQuery`. */
  readonly reads: ReadSet | undefined;
  /** Set if recording cells does not pay off for this query. Pass it to the next run. */
  readonly scanPages?: number | undefined;
}

/** `alone` means that the query was interrupted, and must run again in a job of its own. */
export type LiveOutcome =
  & { readonly cpuMs: Milliseconds }
  & (LiveRun | { readonly error: ErrorRecord } | { readonly alone: true });

/** The outcomes of a job's first queries. The remaining queries did not run. */
export interface LiveOutcomes {
  readonly outcomes: readonly LiveOutcome[];
}

/** A job starts no further query after this much CPU time, or after its results reach this size. */
const JOB_MAX = { cpuMs: 10, bytes: 1024 * 1024 };
/** In a shared job, these errors may be caused by the job rather than by the query. */
const INTERRUPTIONS: ReadonlySet<ErrorCode> = new Set(["cancelled", "statement_timeout", "engine_failed"]);

export function readSetBytes(reads: ReadSet | undefined): number {
  return reads === undefined ? 0 : reads.pages.byteLength + reads.marks.byteLength;
}

interface JobContext {
  readonly session: ReaderSession;
  readonly viewIndex: LogIndex;
  readonly deadlineMs: Milliseconds;
  readonly prepareCalls: () => Promise<void>;
}

export class LiveRunner {
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #cpu: StatementCpu;
  readonly #copies = new PageCopies();
  #isShared = false;
  /** Whether the running query must stop, because it is too slow to share a job. */
  isOverdue = false;

  constructor(clock: Pick<Clock, "nowMs">, cpu: StatementCpu) {
    this.#clock = clock;
    this.#cpu = cpu;
  }

  /** Call when the running statement turns out to be slow. Returns whether that stops it. */
  onSlow(): boolean {
    return this.isOverdue = this.#isShared;
  }

  /**
   * @param tallies receives the statements that ran
   * @returns the encoded `LiveOutcomes`, which contain at least one outcome
   */
  async run(job: LiveJob, context: JobContext, tallies: Tally[] = []): Promise<Uint8Array> {
    const outcomes: LiveOutcome[] = [];
    let [bytes, cpuMs] = [0, 0];
    for (const query of job.queries) {
      const outcome = await this.#runOne(query, job, context);
      if ("error" in outcome && outcome.error.details.module_code !== undefined) {
        // The pool delivers missing module code and retries, but only if the whole job fails.
        if (outcomes.length > 0) break;
        throw new NodeError(outcome.error.code, outcome.error.message, outcome.error.details);
      }
      outcomes.push(outcome);
      const ran = context.session.meter.take();
      if (!("alone" in outcome)) ran?.forEach((tally) => collect(tallies, tally));
      cpuMs += outcome.cpuMs;
      if ("hash" in outcome) bytes += (outcome.result?.bytes.length ?? 0) + readSetBytes(outcome.reads);
      if (context.session.isDead || bytes >= JOB_MAX.bytes || cpuMs >= JOB_MAX.cpuMs) break;
    }
    return toBytes({ outcomes } satisfies LiveOutcomes);
  }

  async #runOne(query: LiveQuery, job: LiveJob, context: JobContext): Promise<LiveOutcome> {
    let outcome: LiveRun | { readonly error: ErrorRecord };
    const isShared = this.#isShared = job.lane !== "long";
    this.#cpu.start();
    try {
      try {
        outcome = this.#query(query, job, context);
      } catch (error) {
        if (!(error instanceof NotPrepared)) throw error;
        await context.prepareCalls();
        outcome = this.#query(query, job, context);
      }
    } catch (error) {
      outcome = { error: toErrorRecord(error) };
    }
    // Check `isOverdue` even after a success, because a procedure can catch the error of a stopped statement.
    const alone = this.isOverdue || (isShared && "error" in outcome && INTERRUPTIONS.has(outcome.error.code));
    this.#isShared = this.isOverdue = false;
    const cpuMs = this.#cpu.usedMs();
    return alone ? { cpuMs, alone } : { cpuMs, ...outcome };
  }

  #query(
    query: LiveQuery,
    { markKey }: LiveJob,
    { session, viewIndex, deadlineMs: jobDeadlineMs }: JobContext,
  ): LiveRun {
    const deadlineMs = Math.min(jobDeadlineMs, this.#clock.nowMs() + query.timeoutMs);
    const key = query.scanPages === undefined ? markKey : undefined;
    const run = session.queryRecording({ ...query, viewIndex, deadlineMs }, this.#copies, key);
    const hash = hexDigestOf(run.fields.bytes);
    // A scan is recorded by page until it has shrunk to half of its original size.
    const hasShrunk = 2 * (run.scanPages ?? 0) <= (query.scanPages ?? 0);
    const scanPages = hasShrunk ? undefined : query.scanPages ?? run.scanPages;
    return { hash, reads: run.reads, scanPages, result: hash === query.hash ? undefined : run.fields };
  }
}
