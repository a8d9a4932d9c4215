/** Type definitions for the pool's jobs and their results. */
import type { NodeError } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { CancelSignal } from "../../base/ports.ts";
import type { Database, LogHold, View } from "../../pages/database.ts";
import type { EncodedFields, ResultFormat, RowShape, SqlParameters, Statement } from "../../sql/values.ts";
import type { PageImage } from "../../sql/writer/wal_memory.ts";
import type { Rehearsal } from "../../sql/journal/rehearser.ts";
import type { SqlWithOptions } from "../../sql_text/statement_options.ts";
import type { ReadLane } from "../scheduling/costs.ts";
import type {
  ReadJobFields,
  ReadTask,
  ReplayedStep,
  TransactionMessage,
  TransactionResults,
  WriteMessage,
  WriteResults,
} from "../messages.ts";
import type { Share } from "../scheduling/held_executors.ts";
import type { Work } from "../scheduling/quarantine.ts";

/** A query that may run inline on the main thread. */
export interface InlineQuery extends SqlWithOptions {
  readonly parameters: SqlParameters;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  /** The time that SQL date functions return. Defaults to the current time. */
  readonly wallMs?: Milliseconds | undefined;
  /** Whether the query only verifies an earlier result, so that statistics must not count it again. */
  readonly isRerun?: boolean;
  readonly rehearsal?: Rehearsal | undefined;
  /** Asks for the query's `Footprint`, which a rehearsal always has. */
  readonly isMeasured?: boolean | undefined;
}

/** Rehearsals have their own connection, so that the one for queries stays read-only. */
export type SessionKind = "reader" | "rehearser";

export function sessionKindOf({ rehearsal }: Pick<InlineQuery, "rehearsal">): SessionKind {
  return rehearsal === undefined ? "reader" : "rehearser";
}

/** A query or other read job that any executor can run. */
export type PoolQuery = PoolQueryFields & ReadTask;

/** Receives a `ResultPart`. If it returns a promise, the executor is paused until the promise resolves. */
export type PartReceiver = (part: number, bytes: Uint8Array) => Promise<void> | undefined;

interface PoolQueryFields extends InlineQuery, Pick<ReadJobFields, "caller" | "parts"> {
  /** Required with `parts`. */
  readonly onPart?: PartReceiver | undefined;
  /** Additional views that the query reads. */
  readonly otherViews?: readonly View[] | undefined;
  /** The deadline on the node's clock. It covers both waiting and running. */
  readonly deadlineMs: Milliseconds;
  /** The client's whole timeout, if a part of it may have passed before the query reached the pool. */
  readonly timeoutMs?: Milliseconds;
  readonly signal?: CancelSignal | undefined;
  readonly tokenId?: string | undefined;
  /** Without it, the query's expected cost decides. */
  readonly share?: Share;
}

type Unsent<M> = Omit<
  M,
  "jobId" | "databaseId" | "isNew" | "updates" | "segments" | "replay"
>;

interface OpensSession {
  /**
   * Called before a session is opened. The callback must append all proposed entries to the log, because a
   * new session reads its state from the log.
   * @returns an error if a session cannot be opened. The work then fails with that error.
   */
  readonly beforeOpen: () => NodeError | undefined;
}

/** A batch of writes. */
export type WriteWork = Unsent<WriteMessage> & OpensSession & {
  /** How long the oldest write waited for the write lock. */
  readonly waitedMs?: Milliseconds;
};
/** One step of an interactive transaction. */
export type TransactionWork = Unsent<TransactionMessage> & OpensSession & {
  /** Called if the session is lost between steps, which also ends the transaction. */
  readonly onLost: () => void;
  /** Whether the client raised its timeout, so that other transactions should avoid the same executor. */
  readonly mayBeLong?: boolean;
};
/** Work for a database's writer session. */
export type WriterWork = WriteWork | TransactionWork;

/** A handle to writer work that was submitted to the pool. */
export interface Running<R> {
  /**
   * The results: a plain value if the work ran inline, otherwise a promise. The promise can reject with
   * `ExecutorLost` or with the error from `beforeOpen`. If the session is closed, the promise never settles.
   */
  readonly results: R | Promise<R>;
  /** Asks the executor to stop the work. */
  readonly stop: () => void;
}

/**
 * Why an executor was lost. `killed` means a signal from outside. `preempted` means that the pool needed the
 * executor for another database.
 */
export type LossCause = "crashed" | "hung" | "killed" | "preempted";

/**
 * How many times work is rerun after its executor was killed. The number is small because the work itself may have
 * provoked the kernel's out-of-memory killer.
 */
export const RERUNS_MAX = 2;

/** Indicates that the executor terminated and that the work had no effect. */
export class ExecutorLost extends Error {
  /** Whether this work may have caused the loss. If not, it may be resent. */
  readonly isCulprit: boolean;
  /** Whether the executor was killed because it did not stop at a time limit. */
  readonly isTimeout: boolean;

  constructor(isCulprit: boolean, isTimeout = false) {
    super("The executor was lost");
    this.isCulprit = isCulprit;
    this.isTimeout = isTimeout;
  }
}

interface Spilling {
  /** The size of the job's temporary files, as last reported. */
  spilledBytes?: number;
}

/** A waiting or running query. */
export interface QueryJob extends Spilling {
  readonly kind: "query";
  readonly lane: ReadLane;
  /** See `WaitingRead`. */
  readonly flow: object;
  readonly share: Share;
  /** The estimated CPU time of a long query. If it is undefined, a long query must run alone. */
  readonly expectedMs: Milliseconds | undefined;
  readonly job: Omit<ReadJobFields, "runMsMax"> & ReadTask & Pick<InlineQuery, "isRerun">;
  readonly tokenId: string | undefined;
  readonly queuedMs: Milliseconds;
  readonly deadlineMs: Milliseconds;
  readonly timeoutMs: Milliseconds;
  readonly view: View;
  readonly otherViews: readonly View[] | undefined;
  readonly onPart?: PartReceiver | undefined;
  /** The number of executors that were killed while they had this query. */
  readonly killCount?: number;
  /** Set while the executor stops the query to make way for another database. The query then starts over. */
  isPreempted?: boolean;
  /** Set while the query runs beyond its database's share. It is preempted if it turns out to be slow. */
  isTrial?: boolean;
  readonly settle: (outcome: EncodedFields | NodeError) => void;
}

/** Waiting or running work for a writer session. */
export interface WriterJob extends Spilling {
  readonly kind: "writer";
  readonly jobId: number;
  readonly database: Database;
  readonly work: WriterWork;
  readonly queuedMs: Milliseconds;
  lane: ReadLane;
  /** Whether the work may be tried on the main thread. */
  isInline: boolean;
  /** See `TransactionMessage`. */
  replay?: readonly ReplayedStep[] | undefined;
  readonly settle: (outcome: WriteResults | TransactionResults | Error) => void;
  /** Whether the work is a batch that is fast enough to share an executor's queue with other batches. */
  mayJoinGroup: boolean;
  isOpening: boolean;
  isStopped: boolean;
  /** Whether the job moves its session from the main thread to an executor. */
  isHandedOver: boolean;
  /** Set on the placeholder that remains in an executor's queue after the work was taken back. */
  readonly isRecalled?: boolean;
  /** Prevents log compaction while the job runs, because the session reads pages from the log. */
  hold?: LogHold;
}

/** The result of a checkpoint or file check. */
export interface FileSize {
  readonly pageSize: number;
  readonly pageCount: number;
}

/** A job that runs in the `FilePool`. */
export interface FileJob {
  readonly kind: "file";
  readonly onPages?: ((pages: readonly PageImage[]) => void) | undefined;
  readonly resolve: (size: FileSize) => void;
  readonly reject: (error: Error) => void;
}

export type Job = QueryJob | WriterJob | FileJob;

/** Returns the database whose SQL a job runs. Page jobs have a bounded size, and count against no database. */
export function databaseOf(job: Job | undefined): Database | undefined {
  if (job?.kind === "writer") return job.database;
  return job?.kind === "query" && job.job.kind !== "pages" ? job.view.database : undefined;
}

export function isSpooled(job: Job): boolean {
  return job.kind === "query" && job.onPart !== undefined;
}

/** Returns the parts of a job that could have crashed its executor. Page reads and shared live jobs have no statements. */
export function worksOf(job: Job): Work[] {
  if (job.kind === "file") return [];
  if (job.kind === "query") return [workOf(job.view.database, job.job)];
  return worksIn(job.database, job.work);
}

export function worksIn(database: Database, work: WriterWork): Work[] {
  if (work.kind === "transaction") {
    return work.step.kind === "run" ? [workOf(database, work.step.statement)] : [];
  }
  return work.requests.map(({ statements, caller }) => ({ database: database.name, statements, caller }));
}

export function workOf(database: Database, query: Statement & ReadTask): Work {
  const isStatement = query.kind === "live" ? query.live.lane === "long" : query.kind !== "pages";
  return { database: database.name, statements: isStatement ? [query] : [] };
}
