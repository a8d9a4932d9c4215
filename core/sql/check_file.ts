import { NodeError } from "../base/errors.ts";
import type { Milliseconds } from "../base/ids.ts";
import type { Clock, Disk, Random } from "../base/ports.ts";
import { messageOf } from "../base/thrown.ts";
import { HEADER_BYTES, isUtf16, pageSizeOf } from "../pages/database_header.ts";
import { quoteName } from "../sql_text/quote_name.ts";
import { type EngineFor, type EngineModule, EngineOption } from "./engine.ts";
import { type DifferingIndex, IndexCheck, rebuildInOneTransaction } from "./index_check.ts";
import { type Integrity, IntegrityCheck } from "./integrity_check.ts";
import { fileSource, isExternallyWritten, type ViewSource } from "./page_source.ts";
import { INVALID_SYSTEM_TABLES } from "./procedures/system_table_changes.ts";
import { INVALID_KEY_TABLES } from "./writer/key_table.ts";
import { ReaderSession } from "./reader_session.ts";
import { DEFAULT_SESSION_LIMITS, type SessionLimits } from "./session_limits.ts";
import { ScratchCopy } from "./scratch_copy.ts";
import type { SpillOptions } from "./spill_space.ts";
import { type CancelFlag, SqlSession } from "./sql_session.ts";
import { TemporarySpace } from "./temporary_file.ts";
import type { PageImage } from "./writer/wal_memory.ts";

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
/** The main thread writes one part of the changed pages at a time. */
const PART_BYTES = 256 * 1024;
const CHECK_FAILED = "integrity_check failed";
/** By system table, the condition that selects timers and pending jobs. Permanently failed jobs do not count. */
const WORK = {
  sqlite_walraft_timers: "1",
  sqlite_walraft_cron: "1",
  sqlite_walraft_jobs: "due_ms IS NOT NULL",
};

interface CheckOptions extends SpillOptions {
  readonly engineFor: EngineFor;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly runMsMax: Milliseconds;
  readonly limits?: Partial<SessionLimits>;
  /** Receives the pages of rebuilt indexes in parts. The caller must write them to the file. */
  readonly onPages: (pages: readonly PageImage[]) => void;
}

/** What the sessions on one file have in common. */
interface OpenedFile extends Omit<CheckOptions, "limits"> {
  readonly source: ViewSource;
  readonly module: EngineModule;
  readonly limits: SessionLimits;
  readonly cancel: CancelFlag;
  readonly deadlineMs: Milliseconds;
}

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

/** Rebuilds the indexes that every SQLite program computes alike. `outcomes` has a warning for each index. */
async function repairIndexes(
  file: OpenedFile,
  differing: readonly DifferingIndex[],
): Promise<{ readonly pageCount: number; readonly outcomes: readonly string[] }> {
  // Only its application may write a database that a mount has marked.
  const isMarked = isExternallyWritten(file.source);
  const names = differing
    .filter(({ isReplaceable, failure }) => !isMarked && !isReplaceable && failure === undefined)
    .map(({ name }) => name);
  let pageCount = file.source.pageCount();
  const shortage = names.length === 0 ? undefined : await onCopy(file, "REINDEX failed", (session, copy) => {
    const failure = rebuildInOneTransaction(session, names);
    if (failure !== undefined) return failure;
    pageCount = copy.pageCount;
    let part: PageImage[] = [];
    for (const page of copy.changedPages()) {
      if (part.push(page) * page.bytes.length < PART_BYTES) continue;
      file.onPages(part);
      part = [];
    }
    file.onPages(part);
  });
  const outcomes = differing.map((index) =>
    describeIndex(names.includes(index.name) ? { ...index, failure: shortage } : index, isMarked)
  );
  return { pageCount, outcomes };
}

function describeIndex({ table, name, isReplaceable, failure }: DifferingIndex, isMarked: boolean): string {
  const index = `the index ${name} of ${table}`;
  const repair = `run REINDEX ${quoteName(name)}${
    isMarked ? " in the application that mounts the database" : ""
  }`;
  if (failure !== undefined) {
    return `${index} could not be rebuilt (${failure}), and queries that use it can miss rows; ` +
      `fix the cause and ${repair}`;
  }
  if (!isReplaceable && !isMarked) {
    return `${index} was rebuilt, because this SQLite computes its entries differently`;
  }
  const condition = isReplaceable
    ? "unless your application replaces the functions or collations that it uses, "
    : "";
  return `${index} differs from what this SQLite computes, so queries that use it can miss rows; ${condition}${repair}`;
}

/** Runs `work` on a writable copy of the file. */
async function onCopy<T>(
  file: OpenedFile,
  what: string,
  work: (session: SqlSession, copy: ScratchCopy) => T,
): Promise<T> {
  const copy = new ScratchCopy(file.source, TemporarySpace.ofSession(file, file.limits));
  // REINDEX sorts as much as the page cache holds, in addition to that cache.
  const limits = {
    ...file.limits,
    cacheKib: Math.min(file.limits.cacheKib, DEFAULT_SESSION_LIMITS.cacheKib),
  };
  const session = await SqlSession.open({ ...file, limits, fileSystem: copy }, "read_write");
  try {
    return attempt(file, what, () => session, () => {
      session.connection.setOption(EngineOption.defensive, false);
      // This also makes SQLite skip a CHECK constraint that it cannot compile, instead of failing.
      session.connection.setOption(EngineOption.writableSchema, true);
      session.configure();
      return work(session, copy);
    });
  } finally {
    session.close();
    copy.close();
  }
}

function attempt<T>(
  file: OpenedFile,
  what: string,
  open: () => SqlSession,
  work: (session: SqlSession) => T,
): T {
  try {
    const session = open();
    return session.guard(() => session.withDeadline(file.deadlineMs, () => work(session)));
  } catch (error) {
    const message = messageOf(error);
    // Replace the "Cannot …: " prefix with our own description.
    throw invalid(`${what}: ${message.slice(message.indexOf(": ") + 2)}`);
  }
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

function invalid(reason: string): NodeError {
  return new NodeError("database_file_invalid", `Cannot use the uploaded file as a database: ${reason}`);
}
