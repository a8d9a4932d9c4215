import { NodeError } from "../../core/base/errors.ts";
import type { LogIndex, Milliseconds } from "../../core/base/ids.ts";
import type { Random, TemporaryDisk } from "../../core/base/ports.ts";
import { RunGuard } from "../../core/executor/inline/run_guard.ts";
import { type AddedFunctions, DEFAULT_ENGINE, type EngineName } from "../../core/sql/engine.ts";
import type { InstancePool } from "../../core/sql/instance_pool.ts";
import type { ParsedSchemas } from "../../core/sql/parsed_schemas.ts";
import { scriptsOf } from "../../core/sql/procedures/script_file.ts";
import { ReaderSession } from "../../core/sql/reader_session.ts";
import type { SessionLimits } from "../../core/sql/session_limits.ts";
import type { RowShape, SqlParameters, Statement } from "../../core/sql/values.ts";
import { loadEngineModule } from "../../core/sql/wasm/load_engine.ts";
import {
  type CommitJob,
  type WriteBatch,
  type WriteJob,
  WriterSession,
} from "../../core/sql/writer/writer_session.ts";
import { inlineEngine } from "./inline_engine.ts";
import { ManualClock } from "./manual_clock.ts";
import { MemoryPages } from "./memory_pages.ts";
import { SeededRandom } from "./seeded_random.ts";
import type { VectorCopies } from "../../core/sql/vectors/copy/vector_copies.ts";

const scripts = scriptsOf();

/** A clock that advances by `stepMs` each time it is read. */
export class SteppingClock extends ManualClock {
  stepMs = 0;

  override nowMs(): Milliseconds {
    this.advance(this.stepMs);
    return super.nowMs();
  }
}

/** A parsed JSON response. Tagged values are not converted. */
export type Fields = Record<string, unknown> & { columns?: string[]; types?: string[]; rows?: unknown[][] };

/**
 * A standalone database: one writer and any number of readers over a versioned page store. Each batch that
 * changes pages is appended at the next index.
 */
export class SqlDatabase {
  readonly pages: MemoryPages;
  readonly clock: SteppingClock;
  readonly limits: Partial<SessionLimits>;
  readonly random: Random;
  readonly engine: EngineName;
  readonly #pool: InstancePool | undefined;
  readonly #schemas: ParsedSchemas | undefined;
  readonly #functions: AddedFunctions | undefined;
  isCancelled = false;
  /** Applies to sessions that are opened afterward. */
  temporaryDisk: TemporaryDisk | undefined;
  onLoading: (isLoading: boolean) => void = () => {};
  /** Whether the writer is notified as soon as a batch's pages are stored. If false, the test calls `located`. */
  locatesAtOnce = true;
  writer!: WriterSession;
  #reader: ReaderSession | undefined;
  #batchNumber = 0;

  constructor(
    options: {
      pages?: MemoryPages;
      limits?: Partial<SessionLimits>;
      clock?: SteppingClock;
      seed?: number;
      engine?: EngineName;
      pool?: InstancePool | undefined;
      schemas?: ParsedSchemas;
      functions?: AddedFunctions;
    } = {},
  ) {
    this.engine = options.engine ?? DEFAULT_ENGINE;
    this.#pool = options.pool;
    this.#schemas = options.schemas;
    this.#functions = options.functions;
    this.pages = options.pages ?? new MemoryPages();
    this.limits = options.limits ?? {};
    this.clock = options.clock ?? new SteppingClock();
    this.random = new SeededRandom(options.seed ?? 1);
  }

  static async open(options: ConstructorParameters<typeof SqlDatabase>[0] = {}): Promise<SqlDatabase> {
    const database = new SqlDatabase(options);
    await database.reopenWriter();
    return database;
  }

  async reopenWriter(engine?: EngineName, isInline = false): Promise<void> {
    this.#batchNumber = 0;
    this.writer = await WriterSession.open({
      ...this.#ports(engine),
      ...isInline && { module: inlineEngine(), workLimit: new RunGuard(this.clock) },
      pageSize: this.pages.pageSize,
      source: this.pages.source(),
    });
  }

  openReader(limits: Partial<SessionLimits> = this.limits, engine?: EngineName): Promise<ReaderSession> {
    return ReaderSession.open({ ...this.#ports(engine), limits, source: this.pages.source() });
  }

  /** Opens a reader whose vector searches use 8-bit copies. */
  openSearcher(vectorCopies: VectorCopies): Promise<ReaderSession> {
    return ReaderSession.open({ ...this.#ports(), vectorCopies, source: this.pages.source() });
  }

  /** Opens a reader that rehearses the statements of concurrent transactions. */
  openRehearser(): Promise<ReaderSession> {
    return ReaderSession.open({ ...this.#ports(), rehearses: true, source: this.pages.source() });
  }

  #ports(engine = this.engine) {
    const { clock, random, limits } = this;
    return {
      module: loadEngineModule(engine),
      clock,
      random,
      limits,
      scripts,
      pool: this.#pool,
      schemas: this.#schemas,
      functions: this.#functions,
      temporaryDisk: this.temporaryDisk,
      onLoading: this.onLoading,
      cancel: { isCancelled: () => this.isCancelled },
    };
  }

  /** Runs a batch and appends its pages, as a node would. A writer that crashed returns no pages. */
  runBatch(jobs: readonly WriteJob[]): WriteBatch {
    this.#batchNumber += 1;
    return this.#append(this.writer.runBatch(jobs, this.#batchNumber));
  }

  /** Runs statements in the writer's interactive transaction, which it begins if necessary. Returns the last result. */
  inside(...statements: readonly (string | Statement)[]): Fields {
    if (!this.writer.hasTransaction) this.writer.beginTransaction();
    return statements.map((each) => {
      const statement = typeof each === "string" ? { sql: each, parameters: [] } : each;
      return decodeJson(this.writer.runInTransaction({ ...job(""), statement }).bytes);
    }).at(-1) ?? {};
  }

  /** Commits the writer's interactive transaction and appends its pages. */
  commitTransaction(commit?: CommitJob): void {
    this.#batchNumber += 1;
    this.#append(this.writer.commitTransaction(this.#batchNumber, commit));
  }

  #append<T extends Pick<WriteBatch, "pages" | "pageCount">>(batch: T): T {
    if (batch.pages.length > 0) {
      this.pages.append(this.pages.tip + 1, batch.pages, batch.pageCount);
      if (this.locatesAtOnce) this.writer.pagesLocated(this.#batchNumber);
    }
    return batch;
  }

  located(): void {
    this.writer.pagesLocated(this.#batchNumber);
  }

  /**
   * Runs one write in its own batch.
   * @throws NodeError
   */
  execute(sql: string, parameters: SqlParameters = [], options: Partial<WriteJob> = {}): Fields {
    return this.run({ ...job(sql, parameters), ...options });
  }

  batch(
    statements: readonly (string | [string, SqlParameters])[],
    options: Partial<WriteJob> = {},
  ): Fields[] {
    const fields = this.run({ ...batchJob(statements), ...options });
    return fields.results as Fields[];
  }

  run(write: WriteJob): Fields {
    const result = this.runBatch([write]).results[0]!;
    if (!result.ok) throw new NodeError(result.error.code, result.error.message, result.error.details);
    return decodeJson(result.fields.bytes);
  }

  /** Runs a query at `viewIndex`, which defaults to the tip. */
  async query(
    sql: string,
    parameters: SqlParameters = [],
    viewIndex: LogIndex = this.pages.tip,
  ): Promise<Fields> {
    if (this.#reader?.isDead !== false) this.#reader = await this.openReader();
    return queryJson(this.#reader, sql, parameters, viewIndex);
  }

  async rows(
    sql: string,
    parameters: SqlParameters = [],
    viewIndex: LogIndex = this.pages.tip,
  ): Promise<unknown[][]> {
    return (await this.query(sql, parameters, viewIndex)).rows!;
  }

  close(): void {
    this.writer.close();
    this.#reader?.close();
  }
}

export function queryJson(
  reader: ReaderSession,
  sql: string,
  parameters: SqlParameters = [],
  viewIndex: LogIndex = 0,
  rowShape: RowShape = "arrays",
): Fields {
  const response = reader.query({
    sql,
    parameters,
    viewIndex,
    deadlineMs: Infinity,
    format: "json",
    rowShape,
  });
  return decodeJson(response.fields.bytes);
}

export function job(sql: string, parameters: SqlParameters = []): WriteJob {
  const statements = [{ sql, parameters }];
  return { kind: "execute", statements, format: "json", rowShape: "arrays", runMsMax: 30_000 };
}

export function batchJob(statements: readonly (string | [string, SqlParameters])[]): WriteJob {
  return {
    kind: "batch",
    statements: statements.map((each) =>
      typeof each === "string" ? { sql: each, parameters: [] } : { sql: each[0], parameters: each[1] }
    ),
    format: "json",
    rowShape: "arrays",
    runMsMax: 30_000,
  };
}

export function decodeJson(bytes: Uint8Array): Fields {
  return JSON.parse(`{${new TextDecoder().decode(bytes)}}`) as Fields;
}

/** Returns the code of the error that the call throws. Throws if the call succeeds. */
export function codeOf(call: () => unknown): string {
  return errorOf(call).code;
}

export function errorOf(call: () => unknown): NodeError {
  try {
    call();
  } catch (error) {
    if (error instanceof NodeError) return error;
    throw error;
  }
  throw new Error("The call succeeded");
}
