/** Runs a node's SQLite on a temporary file of a command. */
import { assertDefined } from "../../../core/base/assert.ts";
import type { DiskFile } from "../../../core/base/ports.ts";
import { messageOf } from "../../../core/base/thrown.ts";
import { DenoFile, FILE_MODE } from "../../../core/host/deno_disk.ts";
import { SystemClock } from "../../../core/host/system_clock.ts";
import { SystemRandom } from "../../../core/host/system_random.ts";
import { HEADER_BYTES, isUtf16, pageSizeOf } from "../../../core/pages/database_header.ts";
import { type EngineFile, type EngineFileKind, EngineLimit, EngineOption } from "../../../core/sql/engine.ts";
import { fileSource } from "../../../core/sql/page_source.ts";
import { bindParameters } from "../../../core/sql/parameters.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "../../../core/sql/session_limits.ts";
import { SqlSession } from "../../../core/sql/sql_session.ts";
import { TemporaryFile, TemporarySpace } from "../../../core/sql/temporary_file.ts";
import { ViewFiles } from "../../../core/sql/view_files.ts";
import { enginesOf, loadEngineModule } from "../../../core/sql/wasm/load_engine.ts";
import type { SqlRowArray, SqlValue } from "../../client/mod.ts";
import { SQL_ADDITIONS } from "../../node/sql_additions.ts";
import { CHUNK_BYTES, type ChunkedResult } from "../export/result_chunks.ts";
import { createUnlinkedFile } from "../export/spool.ts";
import { decodeText, RowCollector, type TextReader } from "./row_collector.ts";

/** The page size of a database that a node creates. */
const PAGE_BYTES = 4_096;
/** SQLite's own limit for a value, a statement and a program. */
const SQLITE_MAX = 1_000_000_000;

/** A command shares its memory with no other client, so most of a node's limits do not apply. */
export const FILE_LIMITS: SessionLimits = {
  ...DEFAULT_SESSION_LIMITS,
  heapBytesMax: 2 * SQLITE_MAX,
  valueBytesMax: SQLITE_MAX,
  expressionDepthMax: Infinity,
  // A script rarely repeats a statement, and its statements may be large.
  cachedStatementCountMax: 4,
  progressOperations: SQLITE_MAX,
};

const OPTIONS = {
  clock: new SystemClock(),
  random: new SystemRandom(),
  cancel: { isCancelled: () => false },
  limits: FILE_LIMITS,
  functions: SQL_ADDITIONS.functions,
};

/** A connection without time limits to a file that no other connection is using. */
export class FileSession implements Disposable {
  readonly session: SqlSession;
  readonly temporarySpace: TemporarySpace;
  readonly #file: DiskFile;

  /** Do not call this directly. Use `create` or `openReadOnly`. */
  constructor(session: SqlSession, temporarySpace: TemporarySpace, file: DiskFile) {
    this.session = session;
    this.temporarySpace = temporarySpace;
    this.#file = file;
    session.connection.setLimit(EngineLimit.sqlBytes, SQLITE_MAX);
    session.connection.setLimit(EngineLimit.operations, SQLITE_MAX);
  }

  /** Opens a file for writing, and creates it if it is missing. It is never synced, so discard it after a crash. */
  static create(path: string): FileSession {
    const module = loadEngineModule();
    const file = openFile(path, { write: true, create: true, mode: FILE_MODE });
    const temporarySpace = newTemporarySpace();
    const fileSystem = {
      temporarySpace,
      open: (kind: EngineFileKind) =>
        kind === "database" ? engineFileOf(file) : new TemporaryFile(temporarySpace),
      exists: (kind: EngineFileKind) => kind === "database",
    };
    const host = { ...OPTIONS, fileSystem, heapBytesMax: FILE_LIMITS.heapBytesMax };
    const engine = assertDefined(module.createInstanceSync, "a synchronous build")(host);
    const connection = engine.open("read_write");
    const session = new SqlSession(
      { ...OPTIONS, module, fileSystem },
      connection,
      engine.sqliteVersion,
      true,
    );
    // A dump writes to the schema table and to shadow tables.
    connection.setOption(EngineOption.defensive, false);
    session.internal("PRAGMA locking_mode = EXCLUSIVE");
    session.internal(`PRAGMA page_size = ${PAGE_BYTES}`);
    session.internal("PRAGMA secure_delete = ON");
    session.configure();
    return new FileSession(session, temporarySpace, file);
  }

  static async openReadOnly(path: string): Promise<FileSession> {
    using onFailure = new DisposableStack();
    const file = onFailure.adopt(openFile(path, {}), (file) => file.close());
    const header = new Uint8Array(HEADER_BYTES);
    file.readAt(header, 0);
    const pageSize = pageSizeOf(header) ?? PAGE_BYTES;
    const fileSystem = new ViewFiles(fileSource(file, pageSize, file.size() / pageSize), newTemporarySpace());
    fileSystem.moveTo(1);
    const module = await enginesOf()(isUtf16(header));
    const session = await SqlSession.open({ ...OPTIONS, module, fileSystem }, "read_only");
    const opened = new FileSession(session, fileSystem.temporarySpace, file);
    opened.guard(() => session.configure());
    onFailure.move();
    return opened;
  }

  /** Like `SqlSession.guard`, but an error has no prefix, and an error of the file system is thrown unchanged. */
  guard<T>(work: () => T): T {
    try {
      return this.session.guard(work);
    } catch (cause) {
      throw this.session.connection.failure ??
        new Error(messageOf(cause).replace(/^Cannot run the statement: /, ""), { cause });
    }
  }

  /** Returns a query's rows in chunks, with INTEGER values as bigints. */
  query(sql: string, params: readonly string[] = []): ChunkedResult {
    return this.queryWith(decodeText, "Cannot run the query", sql, params);
  }

  all(sql: string, params: readonly string[] = []): SqlRowArray[] {
    return [...this.query(sql, params).rows].flat();
  }

  /**
   * Like `query`, but `readText` converts each text value.
   * @param failure the start of an error's message
   */
  queryWith<Text>(
    readText: TextReader<Text>,
    failure: string,
    sql: string,
    params: readonly string[] = [],
  ): { columns: string[]; rows: Generator<(SqlValue | Text)[][]> } {
    const { session } = this;
    const read = <T>(work: () => T): T => {
      try {
        return this.guard(() => session.policy.unrestricted(work));
      } catch (cause) {
        throw new Error(`${failure}: ${messageOf(cause)}`, { cause });
      }
    };
    const compiled = read(() => session.compile({ sql }));
    const { engine } = compiled;
    const columns = compiled.columns().map(({ name }) => name);
    const collector = new RowCollector(readText);
    /** Returns false after the last row. */
    const fill = (): boolean => {
      while (collector.length < CHUNK_BYTES) {
        if (!engine.step()) return false;
        collector.startRow();
        for (let column = 0; column < columns.length; column++) engine.writeColumn(column, collector);
      }
      return true;
    };
    function* chunks(): Generator<(SqlValue | Text)[][]> {
      try {
        read(() => bindParameters(engine, params));
        for (let hasMore = true; hasMore; collector.clear()) {
          hasMore = read(fill);
          if (collector.rows.length > 0) yield collector.rows;
        }
      } finally {
        if (!session.isDead) engine.finalize();
      }
    }
    return { columns, rows: chunks() };
  }

  [Symbol.dispose](): void {
    this.session.close();
    this.#file.close();
  }
}

function openFile(path: string, options: Deno.OpenOptions): DiskFile {
  return new DenoFile(path, Deno.openSync(path, { read: true, ...options }));
}

/** Sorts and journals spill to the temporary directory. */
function newTemporarySpace(): TemporarySpace {
  const open = (): DiskFile => new DenoFile("a temporary file", createUnlinkedFile());
  return TemporarySpace.ofSession({ temporaryDisk: { open, freeBytes: () => Infinity } }, FILE_LIMITS);
}

function engineFileOf(file: DiskFile): EngineFile {
  return {
    read: (into, offset) => file.readAt(into, offset),
    write(bytes, offset) {
      file.writeAt(bytes, offset);
      return true;
    },
    truncate: (size) => file.truncate(size),
    size: () => file.size(),
    committed() {},
    close() {},
  };
}
