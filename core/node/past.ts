import { clusterHashOf } from "../archive/owners.ts";
import { restoreDatabase, type RestoredDatabase } from "../archive/restore_database.ts";
import { StoredFiles } from "../archive/restore_files.ts";
import { NoState } from "../archive/restore_state.ts";
import { bufferLimits, orRaiseMemory } from "../base/resources/buffer_limits.ts";
import { NodeError } from "../base/errors.ts";
import { isWithinFairShare } from "../base/resources/fair_share.ts";
import type { LogIndex, Milliseconds, PageNumber } from "../base/ids.ts";
import { LIMITS } from "../base/limits.ts";
import type { Disk, DiskFile } from "../base/ports.ts";
import { SETTINGS_DATABASE } from "../base/settings.ts";
import { timeText } from "../base/text/time_text.ts";
import type { DatabaseFile } from "../executor/jobs/diff_job.ts";
import type { SqlPool } from "../executor/pool/pool.ts";
import type { ArchiveService } from "../group/archive_service.ts";
import type { Commit } from "../group/final_call.ts";
import type { GroupOptions } from "../group/group_options.ts";
import { BeforeArrival, requireOwnPoint, requireOwnState } from "../group/reads/arrival.ts";
import { fileChunks } from "../group/reads/file_view.ts";
import { AmbiguousTime, timeAt } from "../group/reads/index_at.ts";
import { droppedBeforeToken } from "../group/reads/name_history.ts";
import { NOTHING, type ReadPath } from "../group/reads/read_path.ts";
import type { Storing, Uploads } from "../group/storage/uploads.ts";
import type { DatabaseState } from "../pages/catalog.ts";
import type { View } from "../pages/database.ts";
import { presentAsView } from "../pages/database_header.ts";
import { changeIndexOf } from "../pages/file_shape.ts";
import type {
  PointInTimeInfo,
  Replacing,
  RestoreAsOfOptions,
  RestoreAsOfResponse,
} from "../service/databases.ts";
import type { PageView } from "../service/pages.ts";
import type { AsOf } from "../service/sql.ts";
import { hiddenStates } from "./dropped_states.ts";

interface PastDeps
  extends Pick<GroupOptions, "disk" | "clock" | "store" | "archive" | "log" | "changed" | "memory"> {
  readonly clusterId: string;
  readonly duty: Pick<ArchiveService, "status" | "foreignFiles">;
  readonly reads: ReadPath;
  readonly pool: Pick<SqlPool, "unpack" | "pages">;
  readonly uploads: Uploads;
}

interface PastRestore extends Omit<RestoreAsOfOptions, "asOf"> {
  readonly asOf?: AsOf | undefined;
  /** Receives the state that the archive records, if the archive is the source. */
  readonly onArchived?: (state: DatabaseState) => void;
}

/** A database at a point in time, as the pages of a file. */
interface PastPages {
  /** The log index that the point in time resolved to. */
  readonly index: LogIndex;
  readonly pages: PageView;
}

/** A database at a point in time, in a form that an executor can read. */
export interface PastState {
  readonly source: View | DatabaseFile;
  readonly shows: PointInTimeInfo;
  close(): void;
}

/**
 * A healthy archive lags by at most this many archiving intervals: a change waits for up to one interval, and
 * writing it takes up to one more.
 */
const USUAL_INTERVALS = 2;

/**
 * Provides past states of databases. A state comes from this node's Raft log if the log reaches back far
 * enough, and otherwise from the archive.
 */
export class Past {
  readonly #deps: PastDeps;
  /** The archive fetches in progress. */
  readonly #fetches = new Set<{ readonly database: string }>();

  constructor(deps: PastDeps) {
    this.#deps = deps;
  }

  /** Opens a database at a point in time. The caller must close the pages. */
  async open(name: string, asOf: AsOf, deadlineMs: Milliseconds): Promise<PastPages> {
    const { disk, reads, uploads } = this.#deps;
    const found = await this.#openInLog(
      name,
      asOf,
      deadlineMs,
      (index) => reads.openFile(name, index, deadlineMs),
    );
    if (!(found instanceof NodeError)) return found;
    const path = uploads.newPath();
    const restored = await this.#fetch(name, asOf, path, found);
    try {
      const pageCount = await this.#addCode(path, restored);
      return { index: restored.index, pages: new ArchivedPages(disk, path, { ...restored, pageCount }) };
    } catch (error) {
      await disk.removeLarge(path);
      throw error;
    }
  }

  /**
   * Embeds shared module code in a file that is exported from the cluster.
   * @returns the new page count
   */
  async #addCode(path: string, { index, pageSize, pageCount }: RestoredDatabase): Promise<number> {
    const { disk, pool, store } = this.#deps;
    const settings = store.find(SETTINGS_DATABASE)?.openView();
    if (settings === undefined) return pageCount;
    const changes = await pool.pages.pagesWithCode(settings, { file: path, pageSize, pageCount }).catch(
      (error) => {
        // An SQL error means that the file has no modules or that SQLite cannot read it.
        if (!(error instanceof NodeError) || error.code !== "sql_error") throw error;
      },
    ).finally(() => settings.close());
    if (changes === undefined || changes.pages.length === 0) return pageCount;
    const file = disk.openFile(path, "write");
    try {
      changes.pageNumbers.forEach((pageNumber, at) => {
        const page = changes.pages[at] as Uint8Array;
        if (pageNumber === 1) presentAsView(page, index, changes.pageCount);
        file.writeAt(page, (pageNumber - 1) * pageSize);
      });
    } finally {
      file.close();
    }
    return changes.pageCount;
  }

  /**
   * Opens a past state of a database, which the caller must close. This node must already have caught up with
   * the leader.
   * @param asOf defaults to the published state
   */
  async hold(name: string, asOf: AsOf | undefined, deadlineMs: Milliseconds): Promise<PastState> {
    const { disk, reads, store, uploads } = this.#deps;
    await reads.copied(name, deadlineMs);
    if (asOf === undefined) return this.#loggedState(name, reads.openView(name));
    this.#requireLoggedIndex(name, asOf);
    const database = store.find(name);
    if ("index" in asOf && asOf.index === database?.id && asOf.index === database.visibleFrom) {
      // This is the index at which the database was created empty, so no history is needed.
      return {
        ...this.#loggedState(name, NOTHING.openView()),
        shows: this.#loggedPointInTime(name, asOf.index),
      };
    }
    const found = await this.#openInLog(name, asOf, deadlineMs, (index) => reads.openView(name, index));
    if (!(found instanceof NodeError)) return this.#loggedState(name, found.pages);
    const file = uploads.newPath();
    const restored = await this.#fetch(name, asOf, file, found).catch((error) => {
      // The caller is only reading, so the error message must not mention a restore.
      if (error instanceof NodeError) error.message = error.message.replace(/^Cannot restore/, "Cannot read");
      throw error;
    });
    const { pageSize, pageCount } = restored;
    return {
      source: { file, pageSize, pageCount },
      shows: archivedPointInTime(restored),
      close: () => discard(disk, file),
    };
  }

  /** Adds the database's creation index to the error if the requested time is before the database existed. */
  withCreation(error: unknown, name: string, asOf: AsOf | undefined): unknown {
    const { store, log } = this.#deps;
    const index = store.find(name)?.visibleFrom;
    if (!(error instanceof NodeError) || !IS_PAST.has(error.code) || index === undefined) return error;
    if (error instanceof BeforeArrival) return error;
    const createdMs = timeAt(index, store, log);
    if (asOf === undefined || !("wallMs" in asOf) || createdMs === undefined || createdMs <= asOf.wallMs) {
      return error;
    }
    const message = `${error.message}. Database ${name} was created at ${
      timeText(createdMs)
    }, index ${index}`;
    return new NodeError(error.code, message, { ...error.details, created_index: index }, { cause: error });
  }

  #loggedState(name: string, view: View): PastState {
    const index = Math.max(view.index, view.namedAt);
    return { source: view, shows: this.#loggedPointInTime(name, index), close: () => view.close() };
  }

  /**
   * Describes the state at an index. The state's time is when this database last changed; entries for other
   * databases are ignored.
   */
  #loggedPointInTime(name: string, index: LogIndex): PointInTimeInfo {
    const { store, log } = this.#deps;
    const database = store.findAt(name, index);
    const written = database?.feed.lastChange(index)?.index ??
      Math.min(database?.checkpoint.index ?? 0, index);
    const wallMs = database && timeAt(Math.max(written, database.namedAt(index)), store, log);
    return { index, wallMs, source: "log", damaged: [] };
  }

  /** See `Databases.restoreAsOf`. Without `asOf`, the current state is copied. */
  async restore(
    name: string,
    options: PastRestore,
    commit: Commit,
    replacing: Replacing | undefined = options.replace ? undefined : 0,
  ): Promise<RestoreAsOfResponse> {
    const { clock, reads, store, uploads } = this.#deps;
    const { from = name, asOf, replace, timeoutMs } = options;
    const deadlineMs = clock.nowMs() + timeoutMs;
    await reads.catchUp(deadlineMs);
    if (!replace && store.find(name) !== undefined) {
      throw new NodeError(
        "database_exists",
        `Cannot restore database ${name}: it already exists, and \`replace\` is not set`,
      );
    }
    await reads.copied(from, deadlineMs);
    // Store `shows` (the restored point in time) with the result, so that a retry returns the same value.
    const showing = (shows: () => PointInTimeInfo): Storing<RestoreAsOfResponse> => (store) =>
      store((call, facts) => commit(call, { ...facts, shows: shows() })) as Promise<RestoreAsOfResponse>;
    const copy = async (pages: PageView): Promise<RestoreAsOfResponse> => {
      const shows = this.#loggedPointInTime(from, pages.index);
      const chunks = fileChunks(pages);
      // Always close the chunk iterator. If the upload were rejected before reading any chunk, the underlying
      // view would otherwise stay open.
      return await uploads.restore(name, chunks, timeoutMs, replacing, showing(() => shows))
        .finally(() => chunks.return?.());
    };
    if (asOf === undefined) return await copy(reads.openPages(from));
    this.#requireLoggedIndex(from, asOf);
    const found = await this.#openInLog(from, asOf, deadlineMs, (index) => reads.openPages(from, index));
    if (!(found instanceof NodeError)) return await copy(found.pages);
    let shows: PointInTimeInfo | undefined;
    return await uploads.restoreFile(
      name,
      async (path) => {
        const restored = await this.#fetch(from, asOf, path, found);
        shows = archivedPointInTime(restored);
        options.onArchived?.(restored.isUndone ? "undone" : restored.isPaused ? "paused" : "live");
      },
      timeoutMs,
      replacing,
      showing(() => shows as PointInTimeInfo),
    );
  }

  /**
   * Rejects an index beyond the end of the log. This node has already caught up, so the index must be a
   * mistake (for example, a Unix timestamp). Waiting for the index would only time out.
   */
  #requireLoggedIndex(name: string, asOf: AsOf): void {
    requireOwnPoint(this.#deps.store, name, asOf);
    const { publishedIndex } = this.#deps.store;
    if (!("index" in asOf) || asOf.index <= publishedIndex) return;
    throw new NodeError(
      "bad_request",
      `Cannot use index ${asOf.index}: the log ends at ${publishedIndex}. A number is a log index; ` +
        "write a time as 2026-11-21T10:00:00Z",
    );
  }

  /**
   * Opens a past state from the Raft log. If the log no longer has that state or the database was dropped,
   * the error is returned instead of thrown.
   * @returns the opened pages and their index, or the error
   */
  async #openInLog<Pages>(
    name: string,
    asOf: AsOf,
    deadlineMs: Milliseconds,
    open: (index: LogIndex) => Pages | Promise<Pages>,
  ): Promise<{ readonly index: LogIndex; readonly pages: Pages } | NodeError> {
    try {
      const index = await this.#deps.reads.indexAsOf(name, asOf, deadlineMs);
      return { index, pages: await open(index) };
    } catch (error) {
      if (error instanceof AmbiguousTime || error instanceof BeforeArrival) throw error;
      if (error instanceof NodeError && IS_PAST.has(error.code)) return error;
      throw error;
    }
  }

  /**
   * Fetches a state from the archive into a file.
   * @param reason why the Raft log could not provide the state
   */
  async #fetch(database: string, asOf: AsOf, into: string, reason: NodeError): Promise<RestoredDatabase> {
    const { archive, disk, pool, store, clusterId } = this.#deps;
    if (archive === undefined) throw reason;
    const unpack = (files: { ltx: string; into: string }) => pool.unpack(files);
    const options = { database, asOf, clusterHash: clusterHashOf(clusterId), into };
    const fetches = [...this.#fetches];
    const own = asOf.tokenCreatedMs === undefined ? [] : fetches.filter((each) => each.database === database);
    const { archiveFetchesMax } = bufferLimits(this.#deps.memory);
    if (!isWithinFairShare(archiveFetchesMax, fetches.length, own.length)) {
      throw tooManyFetches(database, fetches.length, archiveFetchesMax);
    }
    const running = { database };
    this.#fetches.add(running);
    try {
      const files = new StoredFiles(archive.store, database);
      const hidden = await hiddenStates(this.#deps, files, asOf.tokenCreatedMs);
      const isForeign = await this.#deps.duty.foreignFiles();
      const restored = await restoreDatabase(
        { store: archive.store, disk, unpack },
        { ...options, isForeign, nowMs: this.#deps.clock.wallMs() },
      ).catch(
        (error) => {
          // Replace the error, because its message would reveal the timestamps of a database that this token
          // must not see.
          throw hidden.hasAny && error instanceof NoState && error.reason !== "lost"
            ? droppedBeforeToken(database)
            : error;
        },
      );
      if (hidden.includes(restored)) throw droppedBeforeToken(database);
      requireOwnState(store, database, asOf, restored.index);
      if (!hidden.endsWithDrop(restored)) this.#requireAfterToken(database, asOf, restored);
      this.#requireArchived(database, asOf, restored);
      return restored;
    } catch (error) {
      if (disk.exists(into)) await disk.removeLarge(into);
      if (!(error instanceof NodeError) || !IS_PAST.has(error.code) || error instanceof BeforeArrival) {
        throw error;
      }
      // Omit the Raft log's error message if the database was dropped, or was created after the requested
      // time.
      const isLater = error instanceof NoState && error.reason === "later";
      const ofLog = isLater || reason.code === "database_not_found"
        ? ""
        : `. From the log: ${reason.message}`;
      throw new NodeError(error.code, error.message + ofLog, {}, { cause: error });
    } finally {
      this.#fetches.delete(running);
    }
  }

  /**
   * An archive file has the time of its last write only, so the archive cannot show when a state was replaced. A
   * state that is older than the token is therefore hidden, unless it is still current.
   */
  #requireAfterToken(name: string, { storedTokenMs }: AsOf, restored: RestoredDatabase): void {
    if (storedTokenMs === undefined || restored.timeMs > storedTokenMs || this.#isPresent(name, restored)) {
      return;
    }
    throw new NodeError(
      "forbidden",
      `Cannot read ${name} at that point in time: the archived state may have been replaced before this token ` +
        "was created; use an admin token, or a token that is older than that state",
    );
  }

  #isPresent(name: string, { clusterHash, index }: RestoredDatabase): boolean {
    const { store, clusterId } = this.#deps;
    const database = store.find(name);
    return database !== undefined && clusterHash === clusterHashOf(clusterId) &&
      changeIndexOf(database) <= index;
  }

  /**
   * Throws if the archive has not reached the requested point in time. Without this check, the caller would
   * silently get an older state.
   */
  #requireArchived(name: string, asOf: AsOf, restored: RestoredDatabase): void {
    const { clock, store, duty: { status } } = this.#deps;
    if (status === undefined || this.#isPresent(name, restored)) return;
    const reachedMs = clock.wallMs() - status.behindMs;
    const timestampMs = "wallMs" in asOf ? asOf.wallMs : store.times.notBefore(asOf.index) ?? 0;
    if (
      Math.min(timestampMs, clock.wallMs()) <=
      Math.max(reachedMs, restored.timeMs) + USUAL_INTERVALS * status.intervalMs
    ) return;
    throw new NodeError(
      "view_expired",
      `Cannot restore ${name}: ${status.url} lacks the changes since ${timeText(reachedMs)}; ` +
        "restore an earlier time, or run walraft status to see why",
    );
  }
}

/** Deletes a temporary file in the background. If that fails, the next startup deletes it. */
function discard(disk: Disk, path: string): void {
  disk.removeLarge(path).catch(() => {});
}

function tooManyFetches(database: string, count: number, value: number): NodeError {
  const message =
    `Cannot restore ${database}: this node is already fetching ${count} databases from the archive; try again later` +
    orRaiseMemory({ isLowered: value < LIMITS.archiveFetchesMax });
  return new NodeError("queue_full", message, { limit: { name: "archiveFetchesMax", value } });
}

function archivedPointInTime({ index, timeMs, damaged }: RestoredDatabase): PointInTimeInfo {
  return { index, wallMs: timeMs, source: "archive", damaged: [...damaged.keys()] };
}

/**
 * Error codes that mean that one source (the Raft log or the archive) lacks a point in time. The other source
 * may still have that state.
 */
const IS_PAST: ReadonlySet<string> = new Set(["view_expired", "database_not_found"]);

/** A database fetched from the archive into a temporary file, which `close` deletes. */
class ArchivedPages implements PageView {
  readonly index: LogIndex;
  readonly pageSize: number;
  readonly pageCount: number;
  readonly #disk: Disk;
  readonly #path: string;
  readonly #file: DiskFile;

  constructor(disk: Disk, path: string, { index, pageSize, pageCount }: RestoredDatabase) {
    this.#disk = disk;
    this.#path = path;
    this.#file = disk.openFile(path, "read");
    this.index = index;
    this.pageSize = pageSize;
    this.pageCount = pageCount;
  }

  read(first: PageNumber, count: number): Promise<Uint8Array> {
    const bytes = new Uint8Array(count * this.pageSize);
    this.#file.readAt(bytes, (first - 1) * this.pageSize);
    return Promise.resolve(bytes);
  }

  close(): void {
    this.#file.close();
    discard(this.#disk, this.#path);
  }
}
