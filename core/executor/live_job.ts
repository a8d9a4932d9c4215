/** Runs live queries in an executor, and records the pages that each one reads. */
import { type ErrorCode, type ErrorRecord, NodeError, toErrorRecord } from "../base/errors.ts";
import type { LogIndex, Milliseconds } from "../base/ids.ts";
import type { Clock } from "../base/ports.ts";
import { toBytes } from "../codec/frames.ts";
import { hexDigestOf } from "../codec/page_digest.ts";
import { PageCopies } from "../sql/page_copies.ts";
import { NotPrepared } from "../sql/procedures/loaded_modules.ts";
import type { ReaderSession } from "../sql/reader_session.ts";
import type { EncodedFields, ResultFormat, RowShape, Statement } from "../sql/values.ts";
import type { ReadLane } from "./costs.ts";
import type { StatementCpu } from "./statement_cpu.ts";

export interface LiveQuery extends Statement {
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  readonly timeoutMs: Milliseconds;
  /** If the result has this hash, it is not returned. */
  readonly hash?: string | undefined;
}

export interface LiveJob {
  /** A job in the `long` lane has one query, which may use its whole time limit. */
  readonly lane: ReadLane;
  readonly queries: readonly LiveQuery[];
}

export interface LiveRun {
  readonly hash: string;
  /** Undefined if the hash equals the query's. */
  readonly result: EncodedFields | undefined;
  /** See `RecordedQuery`. */
  readonly pages: Uint32Array | undefined;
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

  /** @returns the encoded `LiveOutcomes`, which contain at least one outcome */
  async run({ lane, queries }: LiveJob, context: JobContext): Promise<Uint8Array> {
    const outcomes: LiveOutcome[] = [];
    let [bytes, cpuMs] = [0, 0];
    for (const query of queries) {
      const outcome = await this.#runOne(query, context, lane !== "long");
      if ("error" in outcome && outcome.error.details.module_code !== undefined) {
        // The pool delivers missing module code and retries, but only if the whole job fails.
        if (outcomes.length > 0) break;
        throw new NodeError(outcome.error.code, outcome.error.message, outcome.error.details);
      }
      outcomes.push(outcome);
      cpuMs += outcome.cpuMs;
      if ("hash" in outcome) bytes += (outcome.result?.bytes.length ?? 0) + (outcome.pages?.byteLength ?? 0);
      if (context.session.isDead || bytes >= JOB_MAX.bytes || cpuMs >= JOB_MAX.cpuMs) break;
    }
    return toBytes({ outcomes } satisfies LiveOutcomes);
  }

  async #runOne(query: LiveQuery, context: JobContext, isShared: boolean): Promise<LiveOutcome> {
    let outcome: LiveRun | { readonly error: ErrorRecord };
    this.#isShared = isShared;
    this.#cpu.start();
    try {
      try {
        outcome = this.#query(query, context);
      } catch (error) {
        if (!(error instanceof NotPrepared)) throw error;
        await context.prepareCalls();
        outcome = this.#query(query, context);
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

  #query(query: LiveQuery, { session, viewIndex, deadlineMs: jobDeadlineMs }: JobContext): LiveRun {
    const deadlineMs = Math.min(jobDeadlineMs, this.#clock.nowMs() + query.timeoutMs);
    const { fields, pages } = session.queryRecording({ ...query, viewIndex, deadlineMs }, this.#copies);
    const hash = hexDigestOf(fields.bytes);
    return { hash, pages, result: hash === query.hash ? undefined : fields };
  }
}
