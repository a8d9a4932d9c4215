import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { Clock, Disk, Random } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import { HEADER_BYTES, isUtf16, pageSizeOf } from "../pages/database_header.ts";
import type { EngineFor, EngineName } from "./engine.ts";
import { fileSource } from "./page_source.ts";
import { INVALID_SYSTEM_TABLES } from "./procedures/system_table_changes.ts";
import { INVALID_KEY_TABLES } from "./writer/key_table.ts";
import { ReaderSession } from "./reader_session.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "./session_limits.ts";
import type { SqlParameters } from "./values.ts";

export interface CheckedFile {
  readonly pageSize: number;
  readonly pageCount: number;
  /** See `storedKeyPages`. */
  readonly keyPages: number;
}

const VIRTUAL_TABLES = "SELECT name FROM sqlite_schema WHERE type = 'table' AND rootpage = 0";

/**
 * Validates an uploaded file. Checks the header, page size and length, and runs `integrity_check`. The file
 * must not misuse reserved names, and this engine must support the file's virtual tables.
 * @throws NodeError database_file_invalid, with the reason
 */
export async function checkDatabaseFile(
  path: string,
  options: {
    engineFor: EngineFor;
    disk: Disk;
    clock: Clock;
    random: Random;
    runMsMax: Milliseconds;
    limits?: Partial<SessionLimits>;
  },
): Promise<CheckedFile> {
  const file = options.disk.openFile(path, "read");
  try {
    const header = new Uint8Array(HEADER_BYTES);
    const read = file.readAt(header, 0);
    const pageSize = read === header.length ? pageSizeOf(header) : undefined;
    if (pageSize === undefined) throw invalid("it does not start with a SQLite header");
    const size = file.size();
    if (size % pageSize !== 0) {
      throw invalid(`its size (${size} bytes) is not a multiple of its page size (${pageSize})`);
    }
    const pageCount = size / pageSize;
    const source = fileSource(file, pageSize, pageCount);
    const module = await options.engineFor(isUtf16(header));
    const session = await ReaderSession.open({
      ...options,
      limits: withLargeCache(options.limits),
      module,
      source,
      cancel: { isCancelled: () => false },
    });
    try {
      checkContent(new FileQueries(session, options.clock.nowMs() + options.runMsMax), module.name);
      return { pageSize, pageCount, keyPages: session.keyPages(1) };
    } finally {
      session.close();
    }
  } finally {
    file.close();
  }
}

/**
 * `integrity_check` looks up every row in every index. If an index does not fit in the page cache, each lookup
 * reads a page from the file. The cache therefore gets a quarter of the heap limit, which `--memory` lowers.
 */
function withLargeCache(given: Partial<SessionLimits> | undefined): SessionLimits {
  const limits = { ...DEFAULT_SESSION_LIMITS, ...given };
  return { ...limits, cacheKib: Math.max(limits.cacheKib, Math.floor(limits.heapBytesMax / 4 / 1024)) };
}

/** Runs queries that return strings. All of them share one time limit. */
class FileQueries {
  readonly #session: ReaderSession;
  readonly #deadlineMs: Milliseconds;

  constructor(session: ReaderSession, deadlineMs: Milliseconds) {
    this.#session = session;
    this.#deadlineMs = deadlineMs;
  }

  /**
   * Returns the first column of each row.
   * @throws NodeError database_file_invalid
   */
  texts(what: string, sql: string, parameters: SqlParameters = []): string[] {
    try {
      const { fields } = this.#session.query({
        sql,
        parameters,
        viewIndex: 1,
        deadlineMs: this.#deadlineMs,
        format: "json",
        rowShape: "arrays",
      });
      const { rows } = JSON.parse(`{${new TextDecoder().decode(fields.bytes)}}`) as { rows: string[][] };
      return rows.map((row) => row[0]!);
    } catch (error) {
      const message = messageOf(error);
      // Replace the "Cannot …: " prefix with our own description.
      throw invalid(`${what}: ${message.slice(message.indexOf(": ") + 2)}`);
    }
  }
}

function checkContent(file: FileQueries, engine: EngineName): void {
  const problems = file.texts("integrity_check failed", "PRAGMA integrity_check(3)").join("; ");
  if (problems !== "ok") throw invalid(`integrity_check reported: ${problems}`);
  for (const { sql, parameters } of [INVALID_KEY_TABLES, INVALID_SYSTEM_TABLES]) {
    const [intruder] = file.texts("its schema cannot be read", sql, parameters);
    if (intruder === undefined) continue;
    throw invalid(
      `${intruder} or its table has a name that belongs to walraft, but a different definition; drop it from the file first`,
    );
  }
  for (const table of file.texts("its schema cannot be read", VIRTUAL_TABLES)) {
    const what = `${engine}, this node's engine, cannot use its table ${table}`;
    file.texts(what, `SELECT 1 FROM "${table.replaceAll('"', '""')}" LIMIT 0`);
  }
}

function invalid(reason: string): NodeError {
  return new NodeError("database_file_invalid", `Cannot use the uploaded file as a database: ${reason}`);
}
