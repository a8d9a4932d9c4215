import { assert } from "../../base/assert.ts";
import { type ErrorRecord, NodeError, toErrorRecord } from "../../base/errors.ts";
import type { Milliseconds } from "../../base/ids.ts";
import type { Random } from "../../base/ports.ts";
import type { ResultFormats } from "../results/result_formats.ts";
import { type AddedFunctions, type EngineModule, SqliteError } from "../engine.ts";
import { IdempotencyStore } from "./idempotency.ts";
import type { KeyTableName } from "./key_table.ts";
import type { BatchNumber } from "./page_overlay.ts";
import { type PageSource, sqliteVersionIn } from "../page_source.ts";
import type { SystemTableUpdate } from "../procedures/system_table_changes.ts";
import { needsScripts, type ProcedureOptions, Procedures } from "../procedures/procedures.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "../session_limits.ts";
import { isShortText } from "../policy/short_program.ts";
import { type CancelFlag, SqlSession } from "../sql_session.ts";
import type { ClientState, EncodedFields, ResultFormat, RowShape, Statement } from "../values.ts";
import { hasForeignIndexes, takeOverIndexes } from "./outdated_indexes.ts";
import type { PageImage } from "./wal_memory.ts";
import { WriteRunner } from "./write_runner.ts";
import { WriterFiles } from "./writer_files.ts";

export interface WriterSessionOptions extends ProcedureOptions {
  readonly module: EngineModule;
  /** Of a database without pages; else that of the source counts. */
  readonly pageSize: number;
  /** The database at the tip. */
  readonly source: PageSource;
  readonly random: Random;
  readonly cancel: CancelFlag;
  readonly limits?: Partial<SessionLimits>;
  readonly formats?: ResultFormats | undefined;
  readonly functions?: AddedFunctions | undefined;
  /**
   * A request may be stopped before each page that it reads, too. It is rolled back then. Such a session takes no time for indexes of
   * another build of SQLite: its first batch ends before the first request, which is another session's.
   */
  readonly stopsAtPages?: boolean;
}

export interface WriteJob {
  /** `execute` has one statement, `batch` any number in one transaction. */
  readonly kind: "execute" | "batch";
  readonly statements: readonly Statement[];
  readonly idempotencyKey?: string;
  /** Name of the table for the key that all members know; missing: the one it has. */
  readonly keyTable?: KeyTableName | undefined;
  readonly client?: ClientState | undefined;
  /** Run it and take everything back; the answer says what would change. */
  readonly isDry?: boolean | undefined;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  /** Time the request may run, from its start. */
  readonly runMsMax: Milliseconds;
}

/** One statement of a transaction over several requests. */
export interface TransactionJob {
  readonly statement: Statement;
  readonly isDescribed?: boolean | undefined;
  readonly format: ResultFormat;
  readonly rowShape: RowShape;
  readonly runMsMax: Milliseconds;
}

export type WriteResult =
  | {
    readonly ok: true;
    readonly fields: EncodedFields;
    /** The idempotency key was known: this is the first answer, nothing was written. */
    readonly replayed: boolean;
    /** The request committed pages. */
    readonly wrote: boolean;
  }
  | { readonly ok: false; readonly error: ErrorRecord };

export interface WriteBatch {
  /** One per request, in order; fewer when the batch ended early. */
  readonly results: readonly WriteResult[];
  /**
   * The newest version of each page the batch changed, by page number; empty when it changed nothing. The bytes are views
   * into the session: copy them before its next call.
   */
  readonly pages: readonly PageImage[];
  /** Size of the database after the batch. */
  readonly pageCount: number;
  /**
   * The session died while it ran this request. Nothing of the batch counts, every result is `engine_failed`; the
   * other requests may be run again in a new session.
   */
  readonly diedAt?: number;
  /** Walraft's own tables that the database has now, if that may have changed: `modules`, `jobs`. */
  readonly systemTables?: SystemTableUpdate | undefined;
}

/**
 * The one connection that writes a database, at the tip. Calls are synchronous; one at a time. Committed pages leave with the
 * batch that wrote them; give the session up when a batch does not reach the log.
 */
export class WriterSession {
  readonly #session: SqlSession;
  readonly #files: WriterFiles;
  readonly #runner: WriteRunner;
  readonly #limits: SessionLimits;
  readonly #stopsAtPages: boolean;
  #sizeBytesMax = Infinity;
  /** Undefined once its indexes are known to be those of this build of SQLite, or are left to `REINDEX`. */
  #foreignVersion: number | undefined;

  /** Makes an instance of SQLite (2 to 3 ms) and reads page 1. */
  static async open(options: WriterSessionOptions): Promise<WriterSession> {
    const limits = { ...DEFAULT_SESSION_LIMITS, ...options.limits };
    const files = new WriterFiles({ ...limits, source: options.source, pageSize: options.pageSize });
    const session = await SqlSession.open({ ...options, limits, fileSystem: files }, "read_write");
    const writer = new WriterSession(session, files, limits, options);
    const { source } = options;
    const isSmall = source.pageCount() * source.pageSize <= limits.reindexedAtOnceBytesMax;
    if (isSmall) writer.#foreignVersion = sqliteVersionIn(source);
    return writer;
  }

  constructor(
    session: SqlSession,
    files: WriterFiles,
    limits: SessionLimits,
    options: ProcedureOptions & Pick<WriterSessionOptions, "formats" | "stopsAtPages">,
  ) {
    const { clock, formats, stopsAtPages } = options;
    this.#session = session;
    this.#files = files;
    this.#limits = limits;
    this.#stopsAtPages = stopsAtPages === true;
    const keys = new IdempotencyStore(session, clock);
    const procedures = new Procedures(session, options);
    this.#runner = new WriteRunner(session, files.wal, keys, limits, clock, formats, procedures);
    session.exceededByWrite = () => this.#exceeded();
    files.onCommit = () => session.cannotStopAnyMore();
    if (stopsAtPages) files.shouldStop = () => !session.isStopped && session.shouldStop();
    session.guard(() => this.#setUp());
  }

  /** The order matters: in exclusive mode the wal-index lies in SQLite's heap, and no shared memory is asked for. */
  #setUp(): void {
    const session = this.#session;
    session.internal("PRAGMA locking_mode = EXCLUSIVE");
    const mode = session.internal(
      "PRAGMA journal_mode = WAL",
      [],
      (row) => new TextDecoder().decode(row.columnText(0)),
    );
    assert(mode === "wal", () => `The writer is in journal mode ${mode}, expected wal`);
    session.internal("PRAGMA synchronous = OFF");
    session.internal("PRAGMA wal_autocheckpoint = 0");
    session.configure();
  }

  get isDead(): boolean {
    return this.#session.isDead;
  }

  /** To be called before requests that need scripts. */
  async prepareCalls(): Promise<void> {
    await this.#runner.procedures.prepare();
  }

  /** Quota of the database, from now on. What makes it larger than that fails; what is in it stays. */
  limitSize(bytes = Infinity): void {
    this.#sizeBytesMax = bytes;
    this.#files.wal.pageCountMax = Math.floor(bytes / this.#files.wal.pageSize);
  }

  /** Puts the code of modules that databases share into this one. For `missing` see `Procedures`. @throws NodeError */
  embedCode(missing: readonly string[]): Pick<WriteBatch, "pages" | "pageCount"> {
    this.#session.guard(() => this.#runner.procedures.embedCode(missing));
    return this.#takeChanges(1);
  }

  /** Why walraft's own tables cannot be made, from now on; undefined: they can. */
  rejectSystemTables(reason: string | undefined): void {
    this.#runner.systemTables.refusal = reason;
  }

  #exceeded(): { name: string; value: number } | undefined {
    const name = this.#files.wal.exceeded;
    if (name === undefined) return undefined;
    return { name, value: name === "size_bytes" ? this.#sizeBytesMax : this.#limits.transactionBytesMax };
  }

  /**
   * Runs each request in its own transaction, in order; one that fails changes nothing and stops no other.
   *
   * @param batchNumber larger than that of the batch before
   * @param isResponse an error that is none ends the batch: its request and all behind it are left out of the results. So are those
   *   behind a procedure that has used up its memory: `prepareCalls` opens another one. And those behind a call that
   *   lacks the code of its module: it runs again, and has to run before them.
   */
  runBatch(
    jobs: readonly WriteJob[],
    batchNumber: BatchNumber,
    isResponse: (error: ErrorRecord) => boolean = () => true,
  ): WriteBatch {
    const results: WriteResult[] = [];
    let responseBytes = 0;
    assert(!this.hasTransaction, "A batch came while a transaction is open");
    this.#checkpointWhenLarge();
    if (this.#stopsAtPages && this.#leavesIndexes()) {
      return { results, pages: [], pageCount: this.#files.wal.pageCount };
    }
    this.#takeOverIndexes();
    this.#foreignVersion = undefined;
    for (const job of jobs) {
      // One before it has used up the memory of the procedures.
      if (results.length > 0 && !this.#runner.procedures.isReady && runsScripts(job)) break;
      const result = this.#session.isDead ? undefined : this.#runJob(job, responseBytes);
      if (result === undefined || this.#session.isDead) return this.#died(jobs, results.length, result);
      if (result.ok) responseBytes += result.fields.bytes.length;
      else if (!isResponse(result.error)) break;
      results.push(result);
      if (!result.ok && result.error.details.module_code !== undefined) break;
    }
    return { results, ...this.#takeChanges(batchNumber) };
  }

  #takeChanges(batchNumber: BatchNumber): Pick<WriteBatch, "pages" | "pageCount" | "systemTables"> {
    const { systemTables: changes, procedures } = this.#runner;
    const deployed = procedures.takeDeployed();
    const systemTables = changes.hasChanged ? this.#session.guard(() => changes.take(deployed)) : undefined;
    return { systemTables, pages: this.#files.takePages(batchNumber), pageCount: this.#files.wal.pageCount };
  }

  /**
   * Before the first batch, or in the first transaction. What fails here is left to the write that meets such an index; if that was
   * the end of the session, the caller says so.
   *
   * @returns whether all went well
   */
  #takeOverIndexes(): boolean {
    const version = this.#foreignVersion;
    if (version === undefined || this.#session.isDead) return true;
    try {
      this.#session.guard(() => takeOverIndexes(this.#session, version));
      return true;
    } catch {
      return false;
    }
  }

  /** Page 1 would name the present version after a write, and nobody would look at the indexes any more. */
  #leavesIndexes(): boolean {
    const version = this.#foreignVersion;
    return version !== undefined && !this.#session.isDead &&
      this.#session.guard(() => hasForeignIndexes(this.#session, version));
  }

  /** A transaction over several requests is open. No batch may run meanwhile. */
  get hasTransaction(): boolean {
    return !this.isDead && !this.#session.connection.isAutocommit();
  }

  /** @throws NodeError */
  beginTransaction(client?: ClientState): void {
    this.#checkpointWhenLarge();
    const begin = (): void => this.#session.guard(() => this.#runner.begin(client));
    begin();
    // Inside, so that a rollback leaves nothing that is not in the log.
    if (this.#takeOverIndexes()) return;
    this.#foreignVersion = undefined;
    this.rollBackTransaction();
    begin();
  }

  /** @throws NodeError; whether the transaction is open afterwards says `hasTransaction` */
  runInTransaction(job: TransactionJob): EncodedFields {
    const { wal } = this.#files;
    wal.exceeded = undefined;
    return this.#session.guard(() => {
      assert(this.hasTransaction, "No transaction is open");
      const { commits } = wal;
      const fields = this.#runner.runInside(job);
      assert(wal.commits === commits && this.hasTransaction, "A statement ended the transaction it ran in");
      return fields;
    });
  }

  /**
   * Returns what the transaction changed; the same holds for the pages as for those of a batch.
   *
   * @throws NodeError; whether the transaction is open afterwards says `hasTransaction`
   */
  commitTransaction(batchNumber: BatchNumber): Pick<WriteBatch, "pages" | "pageCount" | "systemTables"> {
    this.#files.wal.exceeded = undefined;
    this.#session.guard(() => this.#runner.commit());
    this.#runner.procedures.countCommitted();
    this.#foreignVersion = undefined;
    return this.#takeChanges(batchNumber);
  }

  /** @throws NodeError; the session is dead then */
  rollBackTransaction(): void {
    this.#session.guard(() => this.#runner.rollBack());
  }

  #runJob(job: WriteJob, responseBytes: number): WriteResult {
    const { wal } = this.#files;
    const { transactionBytesMax, resultBytesMax } = this.#limits;
    // One batch is held in memory as a whole, pages and answers.
    if (wal.undeliveredBytes > transactionBytesMax || responseBytes > resultBytesMax) {
      const error = new NodeError(
        "queue_full",
        "Cannot run the request now: the writes before it were very large",
      );
      return { ok: false, error: toErrorRecord(error) };
    }
    if (job.runMsMax <= 0) {
      return {
        ok: false,
        error: toErrorRecord(new NodeError("timeout", "Write waited past its time limit")),
      };
    }
    wal.exceeded = undefined;
    const commits = wal.commits;
    try {
      const { fields, replayed } = this.#session.guard(() => this.#runner.run(job));
      const wrote = wal.commits > commits;
      if (wrote) this.#runner.procedures.countCommitted();
      return { ok: true, fields, replayed, wrote };
    } catch (error) {
      return { ok: false, error: toErrorRecord(error) };
    }
  }

  #died(jobs: readonly WriteJob[], diedAt: number, last: WriteResult | undefined): WriteBatch {
    const lost = new NodeError(
      "engine_failed",
      "Cannot finish the request: the SQLite instance was lost by another one; nothing was changed",
    );
    const culprit: WriteResult = last?.ok === false ? last : { ok: false, error: toErrorRecord(lost) };
    const results = jobs.map((_, index): WriteResult =>
      index === diedAt ? culprit : { ok: false, error: toErrorRecord(lost) }
    );
    return { results, pages: [], pageCount: this.#files.wal.pageCount, diedAt };
  }

  /**
   * To be asked between two batches, after each run that has succeeded. Whether a text is short: says so once.
   *
   * @throws NodeError
   */
  isShort(sql: string): boolean {
    if (!this.#session.isUsedAgain(sql)) return false;
    return this.#session.guard(() => {
      // Without them a program may lack what another client's has.
      this.#runner.foreignKeys.enforce(true);
      return isShortText(this.#session, sql);
    });
  }

  /** Changes with the schema. Between two batches. */
  schemaCookie(): number {
    return this.#session.guard(() =>
      Number(this.#session.internal("PRAGMA schema_version", [], (row) => row.columnInteger(0)))
    );
  }

  /** All pages of batches up to this one can be read from the page source now. */
  pagesLocated(batchNumber: BatchNumber): void {
    this.#files.located(batchNumber);
  }

  /** Between two batches: what is in the WAL was delivered. */
  #checkpointWhenLarge(): void {
    if (this.#session.isDead || this.#files.wal.committedBytes <= this.#limits.walBytesMax) return;
    try {
      this.#session.guard(() => {
        try {
          this.#session.connection.checkpointTruncate();
        } catch (error) {
          // Nothing can stand in its way but a defect: there is no reader, and no disk.
          throw error instanceof SqliteError ? new Error(`Checkpoint failed: ${error.message}`) : error;
        }
      });
    } catch {
      // The session is dead now; runBatch says so.
    }
  }

  close(): void {
    this.#runner.procedures.close();
    this.#session.close();
  }
}

function runsScripts({ statements }: WriteJob): boolean {
  return statements.some(({ sql }) => needsScripts(sql));
}
