import { NodeError } from "../../base/errors.ts";
import type { DatabaseId, Milliseconds } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Clock, Disk, DiskFile, EventSink } from "../../base/ports.ts";
import { encodePages, type Frame } from "../../pages/entry_body.ts";
import { presentAsWal, settlePageCount } from "../../pages/database_header.ts";
import type { SqlPool } from "../../executor/pool/pool.ts";
import type { CheckedFile } from "../../sql/check_file.ts";
import type { PageImage } from "../../sql/writer/wal_memory.ts";
import type { Commit, FinalCall } from "../final_call.ts";
import type { LeaderCalls } from "../group_calls.ts";
import type { Quotas } from "../quotas/quotas.ts";
import type { Replacing, RestoredFile } from "../../service/databases.ts";

interface UploadsDeps {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly events: EventSink;
  readonly pool: SqlPool;
  readonly calls: LeaderCalls;
  readonly quotas: Pick<Quotas, "requireWithinQuota" | "of">;
}

/**
 * A callback that runs when the file is complete. It must call `store` to replicate the file, unless an
 * earlier attempt already did.
 */
export type Storing<Result> = (store: (commit: Commit) => Promise<RestoredFile>) => Promise<Result>;

/** Maximum concurrent entries per upload. Pipelining hides latency, and the limit bounds memory. */
const IMPORTS_IN_FLIGHT_MAX = 4;
const UPLOAD_DIRECTORY = "tmp";
/** The names of uploads, archive checks, their downloaded archive files, executors' spill files and spooled results. */
const TEMPORARY_NAME = /^(?:(?:upload|check)-\d+\.db(?:\.\d+\.ltx)?|(?:spill|result)-\d+)$/;

/** Imports whole databases from files. */
export class Uploads {
  readonly #deps: UploadsDeps;
  #nextUpload = 1;
  readonly #uploading = new Set<string>();

  constructor(deps: UploadsDeps) {
    this.#deps = deps;
    // Remove the temporary files that a crash left behind.
    const { disk } = deps;
    for (const name of disk.list(UPLOAD_DIRECTORY)) {
      if (TEMPORARY_NAME.test(name)) disk.remove(`${UPLOAD_DIRECTORY}/${name}`);
    }
  }

  /**
   * Receives a file, validates it and atomically replaces the database. Nothing changes on failure. The
   * timeout applies to each replication step instead of the whole call, because a large file may take a long
   * time to receive and validate.
   */
  async restore<Result>(
    name: string,
    chunks: AsyncIterable<Uint8Array>,
    timeoutMs: Milliseconds,
    replacing: Replacing | undefined,
    storing: Storing<Result>,
  ): Promise<Result> {
    const { disk, quotas } = this.#deps;
    const write = (path: string): Promise<void> =>
      writeChunks(
        disk.openFile(path, "write"),
        chunks,
        (bytes) => quotas.requireWithinQuota(name, bytes, Infinity),
      );
    return await this.restoreFile(name, write, timeoutMs, replacing, storing);
  }

  /**
   * Like `restore`, but for a file produced on this node.
   * @param make writes the file to the given path
   */
  async restoreFile<Result>(
    name: string,
    make: (path: string) => Promise<void>,
    timeoutMs: Milliseconds,
    replacing: Replacing | undefined,
    storing: Storing<Result>,
  ): Promise<Result> {
    const { disk, quotas } = this.#deps;
    if (this.#uploading.has(name) && quotas.of(name).sizeBytes !== undefined) throw oneAtATime(name);
    const path = this.newPath();
    this.#uploading.add(name);
    try {
      await make(path);
      return await storing(async (commit) => {
        const { pageSize, pageCount, keyPages, warnings, hasWork } = await this.#check(path);
        quotas.requireWithinQuota(name, pageCount * pageSize, keyPages * pageSize);
        const facts = {
          pages: pageCount,
          pageSize,
          ...warnings.length > 0 && { warnings },
          ...hasWork && { hasWork },
        };
        if (replacing === "dry_run") return { index: 0, ...facts };
        const restored = await this.#import(name, path, facts, timeoutMs, replacing, commit);
        if (warnings.length > 0) {
          this.#deps.events.event("restore_partly_checked", { database: name, warnings });
        }
        return restored;
      });
    } finally {
      this.#uploading.delete(name);
      if (disk.exists(path)) await disk.removeLarge(path);
    }
  }

  /** Validates the file, and writes the pages of any rebuilt indexes to it. */
  async #check(path: string): Promise<CheckedFile> {
    const { disk, pool } = this.#deps;
    const file = disk.openFile(path, "write");
    let written = Promise.resolve();
    let unsyncedBytes = 0;
    const write = async (pages: readonly PageImage[]): Promise<void> => {
      for (const { pageNumber, bytes } of pages) {
        file.writeAt(bytes, (pageNumber - 1) * bytes.length);
        unsyncedBytes += bytes.length;
      }
      if (unsyncedBytes < LIMITS.unsyncedBytesMax) return;
      unsyncedBytes = 0;
      await file.sync();
    };
    try {
      // A check may take the longest request time per GiB, so that a backup of any size can be restored.
      const runMsMax = LIMITS.requestMsMax * Math.max(1, file.size() / 2 ** 30);
      return await pool.checkFile(path, runMsMax, (pages) => {
        written = Promise.all([written, write(pages)]).then(() => {});
        written.catch(() => {});
      });
    } finally {
      await written.finally(() => file.close());
    }
  }

  /** Returns a path for a temporary file. If the file is left behind, it is removed at the next startup. */
  newPath(): string {
    this.#deps.disk.makeDirectory(UPLOAD_DIRECTORY);
    return `${UPLOAD_DIRECTORY}/upload-${this.#nextUpload++}.db`;
  }

  async #import(
    name: string,
    path: string,
    facts: Omit<RestoredFile, "index">,
    timeoutMs: Milliseconds,
    replacing: Exclude<Replacing, "dry_run"> | undefined,
    commit: Commit,
  ): Promise<RestoredFile> {
    const { disk, calls, clock } = this.#deps;
    const { pages: pageCount, pageSize } = facts;
    const deadline = (): Milliseconds => clock.nowMs() + timeoutMs;
    const databaseId = await calls.atLeader("import_begin", { name, pageSize }, deadline());
    const file = disk.openFile(path, "read");
    try {
      await this.#sendPages(databaseId, file, pageSize, pageCount, deadline);
      const finish = (call: FinalCall): Promise<RestoredFile> => commit(call, facts);
      if (replacing === undefined) return await finish({ method: "import_finish", request: { databaseId } });
      if (typeof replacing === "object") {
        return await finish({ method: "rollback", request: { databaseId, name, ...replacing } });
      }
      return await finish({ method: "import_finish_unchanged", request: { databaseId, since: replacing } });
    } catch (error) {
      await calls.atLeader("import_abort", { databaseId }, deadline()).catch(() => {});
      throw error;
    } finally {
      file.close();
    }
  }

  async #sendPages(
    databaseId: DatabaseId,
    file: DiskFile,
    pageSize: number,
    pageCount: number,
    deadline: () => Milliseconds,
  ): Promise<void> {
    const { clock, calls } = this.#deps;
    const pagesPerEntry = Math.floor((LIMITS.entryBytesMax - 1024) / (pageSize + 16));
    const inFlight: Promise<unknown>[] = [];
    for (let first = 1; first <= pageCount; first += pagesPerEntry) {
      const count = Math.min(pagesPerEntry, pageCount - first + 1);
      const frames = readFrames(file, pageSize, first, count);
      if (first === 1) settlePageCount(frames[0]!.bytes, pageCount);
      const [body] = encodePages(frames, {
        wallMs: clock.wallMs(),
        databaseId,
        pageSize,
        pageCount: first + count - 1,
        entryBytesMax: LIMITS.entryBytesMax,
      });
      const sent = calls.atLeader("import_pages", { databaseId, body: body as Uint8Array }, deadline());
      sent.catch(() => {});
      inFlight.push(sent);
      if (inFlight.length >= IMPORTS_IN_FLIGHT_MAX) await inFlight.shift();
    }
    await Promise.all(inFlight);
  }
}

/**
 * Returns the error for a second concurrent upload to a database that has a size quota. Each upload occupies
 * disk space while it is in progress, so concurrent uploads could fill the disk despite the quota.
 */
function oneAtATime(name: string): NodeError {
  return new NodeError(
    "queue_full",
    `Cannot replace database ${name}: another upload to it is in progress, and its quota allows only one; try again later`,
  );
}

async function writeChunks(
  file: DiskFile,
  chunks: AsyncIterable<Uint8Array>,
  requireWithinQuota: (bytes: number) => void,
): Promise<void> {
  try {
    let [offset, syncedOffset] = [0, 0];
    for await (const chunk of chunks) {
      requireWithinQuota(offset + chunk.length);
      file.writeAt(chunk, offset);
      offset += chunk.length;
      if (offset - syncedOffset < LIMITS.unsyncedBytesMax) continue;
      syncedOffset = offset;
      await file.sync();
    }
    if (offset === 0) {
      throw new NodeError("database_file_invalid", "Cannot use the uploaded file: it is empty");
    }
  } finally {
    file.close();
  }
}

function readFrames(file: DiskFile, pageSize: number, first: number, count: number): Frame[] {
  const bytes = new Uint8Array(pageSize * count);
  file.readAt(bytes, (first - 1) * pageSize);
  if (first === 1) presentAsWal(bytes);
  return Array.from({ length: count }, (_, i) => ({
    pageNumber: first + i,
    bytes: bytes.subarray(i * pageSize, (i + 1) * pageSize),
  }));
}
