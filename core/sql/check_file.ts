import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { Clock, Disk, Random } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import { HEADER_BYTES, isUtf16, pageSizeOf } from "../pages/database_header.ts";
import type { EngineFor } from "./engine.ts";
import { fileSource } from "./page_source.ts";
import { INVALID_SYSTEM_TABLES } from "./procedures/system_table_changes.ts";
import { INVALID_KEY_TABLES } from "./writer/key_table.ts";
import { ReaderSession } from "./reader_session.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "./session_limits.ts";
import type { SqlSession } from "./sql_session.ts";
import { IntegrityCheck } from "./integrity_check.ts";

export interface CheckedFile {
  readonly pageSize: number;
  readonly pageCount: number;
  /** See `storedKeyPages`. */
  readonly keyPages: number;
  /** Names the tables and indexes that could not be checked completely. */
  readonly warnings: readonly string[];
  /** Whether the file has timers or pending jobs. */
  readonly hasWork: boolean;
}

/** A file can have any number of indexes, but a response and a log event must stay small. */
const WARNINGS_MAX = 100;
/** By system table, the condition that selects timers and pending jobs. Permanently failed jobs do not count. */
const WORK = {
  sqlite_walraft_timers: "1",
  sqlite_walraft_cron: "1",
  sqlite_walraft_jobs: "due_ms IS NOT NULL",
};

/**
 * Validates an uploaded file. Checks the header, page size and length, and runs `integrity_check`. The file
 * must not misuse reserved names.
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
      const warnings = checkContent(session, options.clock.nowMs() + options.runMsMax);
      return { pageSize, pageCount, keyPages: session.keyPages(1), warnings, hasWork: hasWork(session) };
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

/** @returns the warnings */
function checkContent(reader: ReaderSession, deadlineMs: Milliseconds): readonly string[] {
  const attempt = <T>(what: string, work: (session: SqlSession) => T): T => {
    try {
      const session = reader.inspect(1);
      return session.guard(() => session.withDeadline(deadlineMs, () => work(session)));
    } catch (error) {
      const message = messageOf(error);
      // Replace the "Cannot …: " prefix with our own description.
      throw invalid(`${what}: ${message.slice(message.indexOf(": ") + 2)}`);
    }
  };
  const { problems, warnings } = attempt(
    "integrity_check failed",
    (session) => new IntegrityCheck(session).run(),
  );
  if (problems.length > 0) throw invalid(`integrity_check reported: ${problems.join("; ")}`);
  for (const { sql, parameters } of [INVALID_KEY_TABLES, INVALID_SYSTEM_TABLES]) {
    const [intruder] = attempt(
      "its schema cannot be read",
      (session) => session.examine(sql, parameters, (row) => new TextDecoder().decode(row.columnText(0))),
    );
    if (intruder === undefined) continue;
    throw invalid(
      `${intruder} or its table has a name that belongs to walraft, but a different definition; drop it from the file first`,
    );
  }
  const omitted = warnings.length - WARNINGS_MAX;
  if (omitted <= 0) return warnings;
  return [...warnings.slice(0, WARNINGS_MAX), `${omitted} more tables and indexes were only partly checked`];
}

function hasWork(reader: ReaderSession): boolean {
  const session = reader.inspect(1);
  const hasRow = (sql: string, ...values: string[]): boolean =>
    session.guard(() => session.examine(`${sql} LIMIT 1`, values, () => true)).length > 0;
  return Object.entries(WORK).some(([table, condition]) =>
    hasRow("SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?", table) &&
    hasRow(`SELECT 1 FROM ${table} WHERE ${condition}`)
  );
}

function invalid(reason: string): NodeError {
  return new NodeError("database_file_invalid", `Cannot use the uploaded file as a database: ${reason}`);
}
