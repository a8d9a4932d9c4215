/** What is handed over to the pool, and what comes back. */
import type { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { CancelSignal } from "../base/ports.ts";
import type { Database, LogHold, View } from "../pages/database.ts";
import type { EncodedFields, ResultFormat, RowShape, SqlParameters, Statement } from "../sql/values.ts";
import type { ReadLane } from "./costs.ts";
import type {
  ReadJob,
  TransactionMessage,
  TransactionResults,
  WriteMessage,
  WriteResults,
} from "./messages.ts";
import type { Work } from "./quarantine.ts";

/** A query that the main thread may run. */
export interface ShortQuery {
  readonly sql: string;
  readonly parameters: SqlParameters;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
}

/** A query for any executor. */
export interface PoolQuery extends ShortQuery, Pick<ReadJob, "pages" | "diff"> {
  /** What it reads beside its own view. */
  readonly otherViews?: readonly View[] | undefined;
  readonly isDescribed?: boolean | undefined;
  /** What it takes for the time; undefined: what the clock says. */
  readonly wallMs?: Milliseconds | undefined;
  /** For waiting and running together, on the node's clock. */
  readonly deadlineMs: Milliseconds;
  readonly signal?: CancelSignal | undefined;
  readonly tokenId?: string | undefined;
}

type Unsent<M> = Omit<
  M,
  "jobId" | "groupId" | "databaseId" | "isNew" | "updates" | "segments" | "schemaCookie"
>;

interface OpensSession {
  /**
   * Called before a session is opened, which looks at the log as it is: all that was proposed has to be there.
   *
   * @returns why there can be no session; the work fails with it
   */
  readonly beforeOpen: () => NodeError | undefined;
}

/** A batch of writes. */
export type WriteWork = Unsent<WriteMessage> & OpensSession;
/** A step of a transaction over several requests. */
export type TransactionWork = Unsent<TransactionMessage> & OpensSession & {
  /** Called when the session is lost while no step runs, and the transaction with it. */
  readonly onLost: () => void;
};
/** What is to be done with the writer session of a database. */
export type WriterWork = WriteWork | TransactionWork;

/** Work of a writer session that was handed over. */
export interface Running<R> {
  /**
   * A plain value where the main thread has answered at once. Rejects with `ExecutorLost`, or with what `beforeOpen` returned. Stays
   * open when the session is closed.
   */
  readonly results: R | Promise<R>;
  /** Makes it end soon. */
  readonly stop: () => void;
}

/** The executor is gone, and nothing of the work counts. */
export class ExecutorLost extends Error {
  /** The executor was lost while it ran the work. If not, the work may be sent again. */
  readonly isCulprit: boolean;

  constructor(isCulprit: boolean) {
    super("The executor was lost");
    this.isCulprit = isCulprit;
  }
}

/** A query that waits or runs. */
export interface QueryJob {
  readonly kind: "query";
  readonly lane: ReadLane;
  readonly job: Omit<ReadJob, "runMsMax">;
  readonly tokenId: string | undefined;
  readonly queuedMs: Milliseconds;
  readonly deadlineMs: Milliseconds;
  readonly view: View;
  readonly otherViews: readonly View[] | undefined;
  readonly settle: (outcome: EncodedFields | NodeError) => void;
}

/** Work of a writer session that waits or runs. */
export interface WriterJob {
  readonly kind: "writer";
  readonly jobId: number;
  readonly database: Database;
  readonly work: WriterWork;
  readonly lane: ReadLane;
  /** The schema with which the main thread may run it; undefined: it may not. */
  readonly schemaCookie: number | undefined;
  readonly settle: (outcome: WriteResults | TransactionResults | Error) => void;
  isOpening: boolean;
  isStopped: boolean;
  /** While it runs, the session looks in the log. */
  hold?: LogHold;
}

/** What a checkpoint or the check of a file answers: the size of the file. */
export interface FileSize {
  readonly pageSize: number;
  readonly pageCount: number;
}

/** A checkpoint, or the check of a file. */
export interface FileJob {
  readonly kind: "file";
  readonly resolve: (size: FileSize) => void;
  readonly reject: (error: Error) => void;
}

export type Job = QueryJob | WriterJob | FileJob;

/** What may have ended the executor of a job. Whole pages are no statement. */
export function worksOf(job: Job): Work[] {
  if (job.kind === "file") return [];
  if (job.kind === "query") return [workOf(job.view.database, job.job)];
  const { database, work } = job;
  if (work.kind === "transaction") {
    return work.step.kind === "run" ? [workOf(database, work.step.statement)] : [];
  }
  return work.requests.map(({ statements, bundle }) => ({ database: database.name, statements, bundle }));
}

export function workOf(database: Database, query: Statement & Pick<ReadJob, "pages">): Work {
  return { database: database.name, statements: query.pages === undefined ? [query] : [] };
}
