/** Every message between the main thread and an executor. Plain data: objects, arrays, texts, numbers and typed arrays. */
import type { ErrorRecord } from "../base/errors.ts";
import type { DatabaseId, GroupId, LogIndex, Milliseconds, PageNumber } from "../base/ids.ts";
import type { CrcState } from "../archive/ltx/crc64.ts";
import type { SegmentInfo } from "../log/segment_table.ts";
import type { BranchOrder, CheckpointOrder } from "../pages/checkpoint_plan.ts";
import type { FeedUpdate } from "../pages/feed.ts";
import type { FileShape } from "../pages/file_shape.ts";
import type { PageCorruption } from "../pages/page_corruption.ts";
import type { Bundle } from "./bundle.ts";
import type { DatabaseFile, DiffJob } from "./diff_job.ts";
import type { PackedResults } from "./packed_results.ts";
import type { CallTotals } from "../sql/procedures/call_counts.ts";
import type { SystemTableUpdate } from "../sql/procedures/system_table_changes.ts";
import type { SharedModule } from "../sql/procedures/shared_code.ts";
import type { KeyTableName } from "../sql/writer/key_table.ts";
import type { ClientState, ResultFormat, RowShape, SqlParameters, Statement } from "../sql/values.ts";

export interface ReadJob {
  readonly jobId: number;
  readonly databaseId: DatabaseId;
  readonly viewIndex: LogIndex;
  readonly sql: string;
  readonly parameters: SqlParameters;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  /** Time until it must have ended, from the arrival of the message: waiting behind others counts. */
  readonly runMsMax: Milliseconds;
  /** Whole pages instead of a query. The format of the answer means nothing then. */
  readonly pages?: PagesJob | undefined;
  /** A comparison instead of a query. */
  readonly diff?: DiffJob | undefined;
  /** Compile it and say what it takes and gives (`statement_description.ts`). */
  readonly isDescribed?: boolean | undefined;
  /** What it takes for the time; undefined: what the clock says. */
  readonly wallMs?: Milliseconds | undefined;
}

/** What is done with pages of a view: those of the two last kinds are pages of a plain `.db` file. */
export type PagesJob =
  | { readonly kind: "read"; readonly first: PageNumber; readonly count: number }
  /**
   * Those that change with the code of its modules (`pages_with_code.ts`). `missing`: hashes that the cluster does not have. `file` stands in
   * for the view.
   */
  | { readonly kind: "code"; readonly missing: readonly string[]; readonly file?: DatabaseFile | undefined }
  | {
    readonly kind: "pack";
    readonly shape: FileShape;
    readonly pageNumbers: Uint32Array;
    readonly crc: CrcState;
  }
  | {
    readonly kind: "compare";
    readonly shape: FileShape;
    readonly file: string;
    readonly first: PageNumber;
    readonly count: number;
  };

/** A message to an executor is about the databases of one group. */
interface GroupMessage {
  readonly groupId: GroupId;
  /** Present when the segments of the group's log are others than before. */
  readonly segments?: readonly SegmentInfo[];
}

export interface ReadMessage extends GroupMessage {
  readonly kind: "read";
  readonly jobs: readonly ReadJob[];
  /** What is new in the databases that are read. */
  readonly updates: readonly FeedUpdate[];
}

export interface WriteRequestData {
  readonly kind: "execute" | "batch";
  readonly statements: readonly Statement[];
  readonly idempotencyKey?: string;
  /** Name of the table for the key that all members know; missing: the one it has. */
  readonly keyTable?: KeyTableName | undefined;
  readonly client?: ClientState | undefined;
  /** See `WriteJob`. */
  readonly isDry?: boolean | undefined;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  /** Time it may run, from its start. */
  readonly runMsMax: Milliseconds;
  /** The requests in it run in place of `statements`, and share the answer. `waitedMs`: since it was sealed. */
  readonly bundle?: (Bundle & { readonly waitedMs: Milliseconds }) | undefined;
}

/** What every message to a writer session carries. */
interface WriterMessage extends GroupMessage {
  readonly jobId: number;
  readonly databaseId: DatabaseId;
  /** Grows with every batch, and every step of a transaction, of any session. */
  readonly batchNumber: number;
  /** Opens a session; an older one of this database is given up first. */
  readonly isNew: boolean;
  /** What is new in the database, up to the tip of the log. */
  readonly updates: readonly FeedUpdate[];
  /** Run a batch only if this is the schema. */
  readonly schemaCookie?: number | undefined;
  /** Quota of the database; missing: none. */
  readonly sizeBytesMax?: number | undefined;
  /** Why the database may get no tables of walraft's own; missing: it may. */
  readonly systemTablesRejection?: string | undefined;
}

export interface WriteMessage extends WriterMessage {
  readonly kind: "write";
  readonly requests: readonly WriteRequestData[];
}

/** What is done next in a transaction over several requests. */
export type TransactionStep =
  | { readonly kind: "begin"; readonly client?: ClientState | undefined }
  | {
    readonly kind: "run";
    readonly statement: Statement;
    readonly isDescribed?: boolean | undefined;
    readonly format: ResultFormat;
    readonly rowShape: RowShape;
    /** Time it may run, from its start. */
    readonly runMsMax: Milliseconds;
  }
  | { readonly kind: "commit" }
  | { readonly kind: "rollback" };

export interface TransactionMessage extends WriterMessage {
  readonly kind: "transaction";
  readonly step: TransactionStep;
}

/** Forget one of the two sessions of a database, and what was told for it. */
export interface CloseMessage extends GroupMessage {
  readonly kind: "close";
  readonly databaseId: DatabaseId;
  readonly session: "reader" | "writer";
}

/** Copy page versions into the `.db` file and make it durable. */
export interface CheckpointMessage extends GroupMessage, CheckpointOrder {
  readonly kind: "checkpoint";
  readonly jobId: number;
}

/** Make the first files of a branch from those of its source and the log, and make them durable. */
export interface BranchMessage extends GroupMessage, BranchOrder {
  readonly kind: "branch";
  readonly jobId: number;
}

/** Check an uploaded file below the data folder: header, size, `integrity_check`. */
export interface CheckFileMessage extends GroupMessage {
  readonly kind: "check_file";
  readonly jobId: number;
  readonly file: string;
}

/** Bring a `.db` file to the state of a file of the archive; both lie below the data folder. */
export interface UnpackMessage extends GroupMessage {
  readonly kind: "unpack";
  readonly jobId: number;
  readonly ltx: string;
  readonly into: string;
}

/** Code of a module that the executor lacked. */
export interface ModuleCodeMessage extends GroupMessage {
  readonly kind: "module_code";
  readonly code: SharedModule;
}

export type MessageToExecutor =
  | ReadMessage
  | WriteMessage
  | TransactionMessage
  | CloseMessage
  | CheckpointMessage
  | BranchMessage
  | CheckFileMessage
  | UnpackMessage
  | ModuleCodeMessage;

export type Outcome<T> = { readonly ok: true; readonly value: T } | {
  readonly ok: false;
  readonly error: ErrorRecord;
};

export interface ReadResults {
  readonly kind: "read_results";
  /** One answer each, in this order. */
  readonly jobIds: readonly number[];
  /** What each took of the processor's time. */
  readonly cpuMs: readonly Milliseconds[];
  readonly responses: PackedResults;
  readonly shortTexts?: readonly ShortText[];
}

/** Queries that were not begun, because the one before them takes long: another executor may have them. */
export interface ReadsReturned {
  readonly kind: "reads_returned";
  readonly jobIds: readonly number[];
}

/** A text that the main thread may run itself (`short_program.ts`). Each executor says so once, after a run of it. */
export interface ShortText {
  readonly groupId: GroupId;
  readonly databaseId: DatabaseId;
  readonly sql: string;
  /** The text is short with this schema only. */
  readonly schemaCookie: number;
}

/** A request that failed because the executor lacks the code of a module. */
export interface LackingCode {
  /** Its position. Missing: it was in a bundle, whose sender sends it again. */
  readonly at?: number;
  readonly error: ErrorRecord;
}

export interface WriteResults {
  readonly kind: "write_results";
  readonly jobId: number;
  readonly databaseId: DatabaseId;
  readonly batchNumber: number;
  /** One per request, in order. */
  readonly responses: PackedResults;
  /** Positions of those that were given before: their idempotency key was known. */
  readonly replayed: readonly number[];
  /** Bodies of the entries to propose, in order; empty when nothing was changed. */
  readonly bodies: readonly Uint8Array[];
  /** Time from the arrival of the batch at the executor until its results left. */
  readonly runMs: Milliseconds;
  /** What its statements took of the processor's time. */
  readonly cpuMs: Milliseconds;
  /**
   * The session died while it ran this request: nothing of the batch counts, the other requests may be run again in
   * a new session (promise 7).
   */
  readonly diedAt?: number | undefined;
  readonly shortTexts?: readonly ShortText[] | undefined;
  /** The session died after the batch: what it did counts. */
  readonly isSessionLost?: boolean | undefined;
  /** Positions of requests that changed nothing and have to run elsewhere. */
  readonly unfinished?: readonly number[] | undefined;
  /** It has changed nothing, and runs again if the cluster has the code. */
  readonly lackingCode?: LackingCode | undefined;
  /** See `WriteBatch`. */
  readonly systemTables?: SystemTableUpdate | undefined;
}

export interface TransactionResults {
  readonly kind: "transaction_results";
  readonly jobId: number;
  readonly databaseId: DatabaseId;
  readonly batchNumber: number;
  /** Exactly one; without fields for all steps but `run`. */
  readonly responses: PackedResults;
  /** The transaction is open after this step. */
  readonly isOpen: boolean;
  /** After `commit`: bodies of the entries to propose, in order; empty when nothing was changed. */
  readonly bodies: readonly Uint8Array[];
  /** After `commit`: see `WriteBatch`. */
  readonly systemTables?: SystemTableUpdate | undefined;
  /** The session is gone (promise 7). */
  readonly died: boolean;
}

/** With the size of the file that was copied to, checked or unpacked into; of the last one with the whole `LtxHeader`. */
export interface JobDone {
  readonly kind: "job_done";
  readonly jobId: number;
  readonly outcome: Outcome<{ readonly pageSize: number; readonly pageCount: number }>;
}

/** A page was read, by a query, a write or a checkpoint, and is not what was written. What read it fails with `data_damaged`. */
export interface CorruptPageReport {
  readonly kind: "page_damaged";
  readonly groupId: GroupId;
  readonly databaseId: DatabaseId;
  readonly damage: PageCorruption;
}

/** The executor begins to load the module of a procedure, or has done so. */
export interface ModuleLoading {
  readonly kind: "loading";
  readonly isLoading: boolean;
}

/** The running statement has used this much CPU time. Sent after every 100 ms of it. */
export interface CpuUsed {
  readonly kind: "cpu_used";
  readonly cpuMs: Milliseconds;
}

export interface ExecutorReady {
  readonly kind: "ready";
}

/** The executor met something it cannot go on from, such as a failed fsync: the process must end (promise 1). */
export interface ExecutorFatal {
  readonly kind: "fatal";
  readonly message: string;
}

/** `calls`: what procedures have done since the message before. */
export type MessageFromExecutor =
  & { readonly calls?: Partial<CallTotals> }
  & (
    | ReadResults
    | ReadsReturned
    | WriteResults
    | TransactionResults
    | JobDone
    | CorruptPageReport
    | ModuleLoading
    | CpuUsed
    | ExecutorReady
    | ExecutorFatal
  );
