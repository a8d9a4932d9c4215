import { HEADER_BYTES, isUtf16, pageSizeOf } from "../pages/database_header.ts";
import { type DifferingIndex, IndexCheck } from "./index_check.ts";
import { repairIndexes } from "./index_repair.ts";
import { type Integrity, IntegrityCheck } from "./integrity_check.ts";
import { attempt, type CheckOptions, invalid, onCopy, type OpenedFile } from "./opened_file.ts";
import { fileSource } from "./page_source.ts";
import { INVALID_SYSTEM_TABLES } from "./procedures/system_table_changes.ts";
import { ReaderSession } from "./reader_session.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "./session_limits.ts";
import { INVALID_KEY_TABLES } from "./writer/key_table.ts";

export interface CheckedFile {
  readonly pageSize: number;
  readonly pageCount: number;
  /** See `storedKeyPages`. */
  readonly keyPages: number;
  /** Names the tables, indexes and columns that were rebuilt, need a repair, or could be checked only partly. */
  readonly warnings: readonly string[];
  /** Whether the file has timers or pending jobs. */
  readonly hasWork: boolean;
}

/** A file can have any number of indexes, but a response and a log event must stay small. */
const WARNINGS_MAX = 100;
const CHECK_FAILED = "integrity_check failed";
/** By system table, the condition that selects timers and pending jobs. Permanently failed jobs do not count. */
const WORK = {
  sqlite_walraft_timers: "1",
  sqlite_walraft_cron: "1",
  sqlite_walraft_jobs: "due_ms IS NOT NULL",
};

/**
 * Validates an uploaded file. Checks the header, page size and length, and runs `integrity_check`. The file
 * must not misuse reserved names. An index that differs only in computed values is rebuilt, or named in a warning.
 * @throws NodeError database_file_invalid, with the reason
 */
export async function checkDatabaseFile(path: string, options: CheckOptions): Promise<CheckedFile> {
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
    const opened: OpenedFile = {
      ...options,
      source: fileSource(file, pageSize, size / pageSize),
      module: await options.engineFor(isUtf16(header)),
      limits: withLargeCache(options.limits),
      cancel: { isCancelled: () => false },
      deadlineMs: options.clock.nowMs() + options.runMsMax,
    };
    const { unfinished, warnings, ...facts } = await checkContent(opened);
    const differing = unfinished.length === 0 ? [] : await checkIndexes(opened, unfinished);
    const { pageCount, outcomes } = await repairIndexes(opened, differing);
    return { pageSize, pageCount, ...facts, warnings: limited([...warnings, ...outcomes]) };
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

async function checkContent(
  file: OpenedFile,
): Promise<Omit<Integrity, "problems"> & Pick<CheckedFile, "keyPages" | "hasWork">> {
  const reader = await ReaderSession.open(file);
  try {
    const { problems, ...found } = attempt(
      file,
      CHECK_FAILED,
      () => reader.inspect(1),
      (session) => new IntegrityCheck(session).run(),
    );
    requireNoProblems(problems);
    for (const { sql, parameters } of [INVALID_KEY_TABLES, INVALID_SYSTEM_TABLES]) {
      const [intruder] = attempt(
        file,
        "its schema cannot be read",
        () => reader.inspect(1),
        (session) => session.examine(sql, parameters, (row) => new TextDecoder().decode(row.columnText(0))),
      );
      if (intruder === undefined) continue;
      throw invalid(
        `${intruder} or its table has a name that belongs to walraft, but a different definition; drop it from the file first`,
      );
    }
    return { ...found, keyPages: reader.keyPages(1), hasWork: hasWork(reader) };
  } finally {
    reader.close();
  }
}

async function checkIndexes(file: OpenedFile, tables: readonly string[]): Promise<DifferingIndex[]> {
  const { problems, differing } = await onCopy(
    file,
    CHECK_FAILED,
    (session) => new IndexCheck(session).run(tables),
  );
  requireNoProblems(problems);
  return differing;
}

function requireNoProblems(problems: readonly string[]): void {
  if (problems.length > 0) throw invalid(`integrity_check reported: ${problems.join("; ")}`);
}

function limited(warnings: readonly string[]): readonly string[] {
  const omitted = warnings.length - WARNINGS_MAX;
  if (omitted <= 0) return warnings;
  return [
    ...warnings.slice(0, WARNINGS_MAX),
    `${omitted} more warnings about tables and indexes were omitted`,
  ];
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
