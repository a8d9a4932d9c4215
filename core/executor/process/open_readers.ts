import type { ResultFormats } from "../../sql/results/result_formats.ts";
import { assertDefined } from "../../base/assert.ts";
import type { DatabaseId, LogIndex } from "../../base/ids.ts";
import type { Disk, Random } from "../../base/ports.ts";
import type { SegmentReader } from "../../log/segment_reader.ts";
import type { FeedUpdate } from "../../pages/feed.ts";
import { LogPageSource } from "../../pages/log_page_source.ts";
import type { OpenFiles } from "../../pages/open_files.ts";
import type { PageCorruption } from "../../pages/page_corruption.ts";
import { ChangeReader } from "../../sql/changes/change_reader.ts";
import type { AddedFunctions, EngineFor, WorkLimit } from "../../sql/engine.ts";
import { fileSource, lacksSchema, type PageSource, storesUtf16 } from "../../sql/page_source.ts";
import type { SessionKind } from "../pool/job.ts";
import type { PagesJob } from "../messages.ts";
import type { OpenSession, OpenSessions } from "./open_sessions.ts";
import { pagesWithCode } from "../jobs/pages_with_code.ts";
import { ReaderSession } from "../../sql/reader_session.ts";
import type { ProcedureOptions } from "../../sql/procedures/procedures.ts";
import type { SessionLimits } from "../../sql/session_limits.ts";
import type { CancelFlag } from "../../sql/sql_session.ts";
import type { SpillOptions } from "../../sql/spill_space.ts";
import type { VectorCopies } from "../../sql/vectors/copy/vector_copies.ts";

export interface OpenReadersOptions extends ProcedureOptions, SpillOptions {
  readonly engineFor: EngineFor;
  readonly disk: Disk;
  readonly random: Random;
  readonly limits?: Partial<SessionLimits>;
  /** Result formats in addition to the API's formats. */
  readonly formats?: ResultFormats | undefined;
  /** SQL functions in addition to SQLite's built-in functions. */
  readonly functions?: AddedFunctions | undefined;
  readonly cancel: CancelFlag;
  /** See `ReaderSessionOptions`. Set on the main thread. */
  readonly workLimit?: WorkLimit | undefined;
  readonly segments: SegmentReader;
  readonly openFiles: OpenFiles;
  readonly sessions: OpenSessions;
  readonly vectorCopies?: VectorCopies | undefined;
  /** Called for each corrupt page before the query that read it fails. */
  readonly onCorruption: (databaseId: DatabaseId, corruption: PageCorruption) => void;
}

/** A followed database. Closing it keeps the page index, so the next query can reopen the session. */
class OpenReader implements OpenSession {
  readonly source: LogPageSource;
  readonly sessions: Record<SessionKind, ReaderSession | undefined> = {
    reader: undefined,
    rehearser: undefined,
  };
  changes: ChangeReader | undefined;
  /** Whether the sessions were opened before the encoding was final. */
  isProvisional = false;

  constructor(source: LogPageSource) {
    this.source = source;
  }

  memoryBytes(): number {
    return (this.sessions.reader?.memoryBytes ?? 0) + (this.sessions.rehearser?.memoryBytes ?? 0);
  }

  isPinned(): boolean {
    return false;
  }

  close(): void {
    const { sessions } = this;
    sessions.reader?.close();
    sessions.rehearser?.close();
    sessions.reader = sessions.rehearser = undefined;
    this.changes = undefined;
    this.source.close();
  }
}

/**
 * The databases that one executor has open for reading. Each has a session and a page source. Feed updates
 * keep the page source current.
 */
export class OpenReaders {
  readonly #options: OpenReadersOptions;
  readonly #readers = new Map<DatabaseId, OpenReader>();

  constructor(options: OpenReadersOptions) {
    this.#options = options;
  }

  update(update: FeedUpdate): void {
    const reader = this.#readers.get(update.databaseId);
    if (reader === undefined) {
      return void this.#readers.set(update.databaseId, new OpenReader(this.newSource(update)));
    }
    const { vectorCopies } = this.#options;
    if (update.hasGap) vectorCopies?.forget(reader.source);
    else if (update.file !== undefined) vectorCopies?.beforeCheckpoint(reader.source, update.file.index);
    reader.source.update(update);
  }

  /** Returns the database's session if it is open and has not crashed. This may close other sessions. */
  session(databaseId: DatabaseId, kind: SessionKind = "reader"): ReaderSession | undefined {
    const reader = this.#readers.get(databaseId);
    if (reader?.isProvisional) this.#checkEncoding(databaseId, reader);
    if (reader?.sessions[kind]?.isDead) reader.sessions[kind] = undefined;
    if (reader?.sessions[kind] !== undefined) this.#options.sessions.use(reader);
    return reader?.sessions[kind];
  }

  /** Closes the sessions if a mount has chosen UTF-16, which needs another SQLite build. */
  #checkEncoding(databaseId: DatabaseId, reader: OpenReader): void {
    let isUsable = false;
    try {
      reader.isProvisional = this.withPages(databaseId, Infinity, lacksSchema);
      isUsable = reader.isProvisional || !this.withPages(databaseId, Infinity, storesUtf16);
    } catch {
      // Opening the next session reports the unreadable page.
    }
    if (isUsable) return;
    this.#options.sessions.remove(reader);
    reader.close();
  }

  /** Returns the database's session, opening it if necessary. */
  async open(databaseId: DatabaseId, kind: SessionKind = "reader"): Promise<ReaderSession> {
    const known = this.session(databaseId, kind);
    if (known !== undefined) return known;
    const reader = this.#readers.get(databaseId);
    if (reader === undefined) throw new Error(`Database ${databaseId} is not followed by this thread`);
    const { source } = reader;
    const { sessions } = this.#options;
    // A crashed session is still counted.
    sessions.remove(reader);
    const admission = sessions.admit(`reader ${databaseId}`);
    source.at = Infinity;
    const isProvisional = source.pageCount() <= 1 && lacksSchema(source);
    const module = await this.#options.engineFor(storesUtf16(source));
    const rehearses = kind === "rehearser";
    const session = await ReaderSession.open({ ...this.#options, ...admission, module, source, rehearses });
    // On the main thread, the database can be closed while its session opens.
    if (this.#readers.get(databaseId) !== reader) {
      session.close();
      source.close();
      return session;
    }
    reader.sessions[kind] = session;
    reader.isProvisional ||= isProvisional;
    sessions.add(reader, admission);
    return session;
  }

  /** Calls `use` with the database's pages as of an index. */
  withPages<T>(databaseId: DatabaseId, at: LogIndex, use: (source: LogPageSource) => T): T {
    const { source } = assertDefined(this.#readers.get(databaseId), `database ${databaseId}`);
    const before = source.at;
    source.at = at;
    try {
      return use(source);
    } finally {
      source.at = before;
    }
  }

  /** Returns a page source fixed at an index, for sessions other than the reader session. */
  pagesAt(databaseId: DatabaseId, at: LogIndex): PageSource {
    const { pageSize } = assertDefined(this.#readers.get(databaseId), `database ${databaseId}`).source;
    return {
      pageSize,
      pageCount: () => this.withPages(databaseId, at, (pages) => pages.pageCount()),
      readPage: (pageNumber, into) =>
        this.withPages(databaseId, at, (pages) => pages.readPage(pageNumber, into)),
    };
  }

  changeReader(databaseId: DatabaseId): ChangeReader {
    return assertDefined(this.#readers.get(databaseId), `database ${databaseId}`).changes ??=
      new ChangeReader();
  }

  /** See `PagesWithCode`. */
  async pagesWithCode(
    databaseId: DatabaseId,
    at: LogIndex,
    { missing, file }: Extract<PagesJob, { kind: "code" }>,
  ): Promise<Uint8Array> {
    if (file === undefined) return await this.#withCode(this.pagesAt(databaseId, at), missing);
    const opened = this.#options.disk.openFile(file.file, "read");
    return await this.#withCode(fileSource(opened, file.pageSize, file.pageCount), missing).finally(() =>
      opened.close()
    );
  }

  async #withCode(source: PageSource, missing: readonly string[]): Promise<Uint8Array> {
    const { pageSize } = source;
    const module = await this.#options.engineFor(storesUtf16(source));
    return await pagesWithCode({ ...this.#options, module, pageSize, source }, missing);
  }

  close(databaseId: DatabaseId): void {
    const reader = this.#readers.get(databaseId);
    this.#readers.delete(databaseId);
    if (reader === undefined) return;
    this.#options.sessions.remove(reader);
    this.#options.vectorCopies?.forget(reader.source);
    reader.close();
  }

  closeAll(): void {
    for (const databaseId of this.#readers.keys()) this.close(databaseId);
  }

  /** @param update the first update that a feed cursor returned */
  newSource(update: FeedUpdate): LogPageSource {
    const { databaseId, file } = update;
    const { disk, segments, onCorruption, openFiles } = this.#options;
    const source = new LogPageSource(
      disk,
      segments,
      assertDefined(file, `the file of database ${databaseId}`),
      (corruption) => onCorruption(databaseId, corruption),
      openFiles,
    );
    source.update(update);
    return source;
  }
}
