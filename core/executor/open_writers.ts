import type { ErrorRecord } from "../base/errors.ts";
import type { ResultFormats } from "../sql/results/result_formats.ts";
import type { DatabaseId, LogIndex } from "../base/ids.ts";
import { mustHave } from "../base/assert.ts";
import { LIMITS } from "../base/limits.ts";
import type { Random } from "../base/ports.ts";
import { encodePages } from "../pages/entry_body.ts";
import { type FeedUpdate, Field, FIELDS } from "../pages/feed.ts";
import type { LogPageSource } from "../pages/log_page_source.ts";
import type { AddedFunctions, EngineFor } from "../sql/engine.ts";
import { storesUtf16 } from "../sql/page_source.ts";
import { runOpened } from "./bundle.ts";
import type {
  LackingCode,
  ShortText,
  TransactionMessage,
  WriteMessage,
  WriteRequestData,
  WriteResults,
} from "./messages.ts";
import { packResponses } from "./packed_results.ts";
import type { ProcedureOptions } from "../sql/procedures/procedures.ts";
import type { SessionLimits } from "../sql/session_limits.ts";
import type { CancelFlag } from "../sql/sql_session.ts";
import { runTransactionStep, type StepResults } from "./transaction_step.ts";
import { type WriteBatch, type WriteJob, WriterSession } from "../sql/writer/writer_session.ts";

export interface OpenWritersOptions extends ProcedureOptions {
  readonly engineFor: EngineFor;
  readonly random: Random;
  readonly limits?: Partial<SessionLimits>;
  /** Beside those of the API. */
  readonly formats?: ResultFormats | undefined;
  /** Beside SQLite's own. */
  readonly functions?: AddedFunctions | undefined;
  readonly cancel: CancelFlag;
  /** See `WriterSessionOptions`. */
  readonly stopsAtPages?: boolean;
}

interface OpenWriter {
  readonly source: LogPageSource;
  readonly session: WriterSession;
  /** Batches whose entries the feed has not told of yet, oldest first. */
  readonly unlocated: number[];
  /** The last entry that it did tell of. */
  index: LogIndex;
}

export type BatchResults =
  & Pick<
    WriteResults,
    "responses" | "replayed" | "bodies" | "diedAt" | "systemTables" | "lackingCode"
  >
  & {
    /** Before they were packed. */
    readonly results: WriteBatch["results"];
  };

/** The writer sessions that one thread holds, told by messages what they have to know. */
export class OpenWriters {
  readonly #options: OpenWritersOptions;
  readonly #writers = new Map<DatabaseId, OpenWriter>();
  /** The newest attempt to open each. */
  readonly #opening = new Map<DatabaseId, LogPageSource>();

  constructor(options: OpenWritersOptions) {
    this.#options = options;
  }

  /**
   * Opens a session (2 to 3 ms); an older one of the database is given up first.
   *
   * @param source knows everything up to the tip; it is closed with the session
   * @returns false when it was closed, or another one asked for, before it was there
   */
  async open(databaseId: DatabaseId, source: LogPageSource): Promise<boolean> {
    this.close(databaseId);
    this.#opening.set(databaseId, source);
    try {
      const module = await this.#options.engineFor(storesUtf16(source));
      const { pageSize } = source;
      const session = await WriterSession.open({ ...this.#options, module, pageSize, source });
      if (this.#opening.get(databaseId) === source) {
        this.#opening.delete(databaseId);
        this.#writers.set(databaseId, { source, session, unlocated: [], index: 0 });
        return true;
      }
      session.close();
      source.close();
      return false;
    } catch (error) {
      source.close();
      throw error;
    }
  }

  /** What is new in the log is all from this session, in the order of its batches. */
  update(update: FeedUpdate): void {
    const writer = this.#writer(update.databaseId);
    writer.source.update(update);
    const { versions } = update;
    for (let at = 0; at < versions.length; at += FIELDS) {
      const index = versions[at + Field.index] as LogIndex;
      if (index === writer.index) continue;
      writer.index = index;
      writer.session.pagesLocated(mustHave(writer.unlocated.shift(), `the batch of entry ${index}`));
    }
  }

  /** What the session may store, from now on. */
  limit(
    { databaseId, sizeBytesMax, systemTablesRejection }: Pick<
      WriteMessage,
      "databaseId" | "sizeBytesMax" | "systemTablesRejection"
    >,
  ): void {
    const { session } = this.#writer(databaseId);
    session.limitSize(sizeBytesMax);
    session.rejectSystemTables(systemTablesRejection);
  }

  /** See `WriterSession`. */
  async prepareCalls(databaseId: DatabaseId): Promise<void> {
    await this.#writer(databaseId).session.prepareCalls();
  }

  /** The session is gone when one of the requests has killed it. */
  runBatch(
    databaseId: DatabaseId,
    requests: readonly WriteRequestData[],
    batchNumber: number,
    isResponse?: (error: ErrorRecord) => boolean,
  ): BatchResults {
    const writer = this.#writer(databaseId);
    let opened: WriteBatch["results"] = [];
    const batch = runOpened(requests, (jobs) => {
      const own = writer.session.runBatch(jobs, batchNumber, isResponse);
      opened = own.results;
      return own;
    });
    const { results } = batch;
    const responses = packResponses(
      results.map((result) => result.ok ? { ok: true, value: result.fields } : result),
    );
    const replayed = results.flatMap((result, i) => result.ok && result.replayed ? [i] : []);
    if (writer.session.isDead) {
      this.close(databaseId);
      return { results, responses, replayed, bodies: [], diedAt: batch.diedAt ?? -1 };
    }
    const bodies = this.#encode(writer, databaseId, batchNumber, batch);
    const lackingCode = findLackingCode(results, opened);
    return { results, responses, replayed, bodies, systemTables: batch.systemTables, lackingCode };
  }

  runStep(message: TransactionMessage): StepResults {
    const { databaseId } = message;
    const writer = this.#writer(databaseId);
    return runTransactionStep(
      writer.session,
      message,
      (batch) => this.#encode(writer, databaseId, message.batchNumber, batch),
    );
  }

  /** Finds texts that are short, among those of requests that have succeeded. The session may be gone afterwards. */
  findShort(
    databaseId: DatabaseId,
    requests: readonly Pick<WriteJob, "statements">[],
  ): Omit<ShortText, "groupId">[] {
    const session = this.#writers.get(databaseId)?.session;
    const found: string[] = [];
    try {
      for (const { statements } of requests) {
        for (const { sql } of statements) if (session?.isShort(sql)) found.push(sql);
      }
    } catch {
      // What cannot be explained is not known to be short.
      if (session?.isDead) this.close(databaseId);
    }
    if (found.length === 0 || session === undefined || session.isDead) return [];
    const schemaCookie = session.schemaCookie();
    return found.map((sql) => ({ databaseId, sql, schemaCookie }));
  }

  schemaCookie(databaseId: DatabaseId): number {
    return this.#writer(databaseId).session.schemaCookie();
  }

  has(databaseId: DatabaseId): boolean {
    return this.#writers.has(databaseId);
  }

  close(databaseId: DatabaseId): void {
    this.#opening.delete(databaseId);
    const writer = this.#writers.get(databaseId);
    this.#writers.delete(databaseId);
    writer?.session.close();
    writer?.source.close();
  }

  closeAll(): void {
    for (const databaseId of [...this.#opening.keys(), ...this.#writers.keys()]) this.close(databaseId);
  }

  #writer(databaseId: DatabaseId): OpenWriter {
    const writer = this.#writers.get(databaseId);
    if (writer === undefined) throw new Error(`No writer session of database ${databaseId} is open`);
    return writer;
  }

  #encode(
    writer: OpenWriter,
    databaseId: DatabaseId,
    batchNumber: number,
    { pages, pageCount }: Pick<WriteBatch, "pages" | "pageCount">,
  ): Uint8Array[] {
    if (pages.length === 0) return [];
    writer.unlocated.push(batchNumber);
    return encodePages(pages, {
      wallMs: this.#options.clock.wallMs(),
      databaseId,
      pageSize: writer.source.pageSize,
      pageCount,
      entryBytesMax: this.#options.limits?.entryBytesMax ?? LIMITS.entryBytesMax,
    });
  }
}

/** Such a call is the last one of its batch. @param opened the results behind those of bundles */
function findLackingCode(
  results: WriteBatch["results"],
  opened: WriteBatch["results"],
): LackingCode | undefined {
  const last = opened.at(-1);
  if (last === undefined || last.ok || last.error.details.module_code === undefined) return undefined;
  return last === results.at(-1) ? { at: results.length - 1, error: last.error } : { error: last.error };
}
