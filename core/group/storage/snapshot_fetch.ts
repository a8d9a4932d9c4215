import { forEachConcurrently } from "../../base/async/concurrently.ts";
import { NodeError } from "../../base/errors.ts";
import type { LogIndex, NodeId, PageNumber } from "../../base/ids.ts";
import { LIMITS } from "../../base/limits.ts";
import type { Disk, DiskFile, EventSink } from "../../base/ports.ts";
import { crc32 } from "../../codec/crc32.ts";
import { pageDigests } from "../../codec/page_digest.ts";
import { toCatalog } from "../../pages/catalog.ts";
import { PageSumWriter } from "../../pages/page_sums.ts";
import type { SnapshotDatabase } from "../call_types.ts";
import {
  type Manifest,
  removeStaged,
  SNAPSHOT_DIRECTORY,
  type StagedDatabase,
  stagedFile,
  stagedSums,
} from "./snapshot_files.ts";
import { isForeignName } from "./own_files.ts";
import type { GroupMethods } from "../group_calls.ts";

type SnapshotMethod = "snapshot_begin" | "snapshot_pages" | "snapshot_end";

/** This node's existing pages of a database. Some of them may already match the snapshot. */
export interface OwnPages {
  readonly pageCount: number;
  readonly read: (first: PageNumber, count: number) => Promise<Uint8Array>;
  readonly close: () => void;
}

export interface SnapshotFetchDeps {
  readonly disk: Disk;
  readonly events: EventSink;
  /** This node's id. */
  readonly member: NodeId;
  /** Calls the node that sends the snapshot. */
  readonly call: <M extends SnapshotMethod>(
    method: M,
    request: GroupMethods[M]["request"],
  ) => Promise<GroupMethods[M]["response"]>;
  /**
   * Whether the local `.db` file can be kept. The file must match the snapshot, possibly after a checkpoint,
   * and no other database may need its file name.
   */
  readonly isCurrent: (database: SnapshotDatabase) => Promise<boolean>;
  /** Opens this node's pages of the database, if it has any. The caller closes them. */
  readonly ownPages: (database: SnapshotDatabase) => OwnPages | undefined;
}

/** A run of consecutive pages of a database. */
interface Chunk {
  readonly first: PageNumber;
  readonly bytes: Uint8Array;
  /** Whether the bytes are local pages that may already match. */
  readonly isKnown: boolean;
}

/**
 * Maximum concurrent chunk requests, for one large database or across several small ones. Pipelining hides
 * latency, and the limit bounds memory.
 */
const CHUNKS_IN_FLIGHT_MAX = LIMITS.snapshotDatabasesAtOnceMax;
/**
 * The maximum after a failed attempt. All chunks in flight must arrive within one call's timeout, which the
 * full window may exceed on a slow link.
 */
const RETRY_CHUNKS_IN_FLIGHT_MAX = 4;
/** One sync of a whole large file could outlast the leader's timeout for an idle download. */
const CHUNKS_PER_SYNC = 64;

/**
 * Downloads a snapshot from the leader into staged files. Pages that this node already has, including pages
 * from an interrupted attempt, are compared by digest. Only differing pages are sent, so a retry resumes
 * where the last attempt stopped.
 */
export class SnapshotFetch {
  readonly #deps: SnapshotFetchDeps;
  readonly #chunksInFlightMax: number;
  sentPages = 0;
  keptPages = 0;

  /** @param attempt 1 for the first attempt to fetch this snapshot */
  constructor(deps: SnapshotFetchDeps, attempt: number) {
    this.#deps = deps;
    this.#chunksInFlightMax = attempt === 1 ? CHUNKS_IN_FLIGHT_MAX : RETRY_CHUNKS_IN_FLIGHT_MAX;
  }

  /**
   * Fetches a snapshot. The staged files are durable when it resolves.
   * @param hasForgotten whether this node lost its log, including entries that it acknowledged
   * @throws NodeError if the fetch should be retried
   */
  async fetch(atLeast: LogIndex, hasForgotten: boolean): Promise<Manifest> {
    const { disk, call, events, isCurrent, member } = this.#deps;
    disk.makeDirectory(SNAPSHOT_DIRECTORY);
    const { sessionId, metadata, databases, fleet } = await call("snapshot_begin", {
      member,
      atLeast,
      hasForgotten,
    });
    await removeStaged(disk, new Set(databases.map(({ id }) => id)));
    const staged: StagedDatabase[] = [];
    const ambiguous = ambiguousNames(databases);
    const bring = async (database: SnapshotDatabase): Promise<void> => {
      if (database.pageCount === 0 || await isCurrent(database)) return;
      await this.#stage(sessionId, database);
      const { id: databaseId, pageSize, pageCount, index, visibleFrom } = database;
      const needsId = visibleFrom === undefined || ambiguous.has(database.name.toLowerCase()) ||
        isForeignName(disk, database.name);
      const name = needsId ? `${database.name}~${databaseId}` : database.name;
      staged.push({ databaseId, name, pageSize, pageCount, index, hasSums: true });
    };
    const groups = Map.groupBy(databases, (database) => concurrencyFor(database, this.#chunksInFlightMax));
    for (const [concurrency, group] of [...groups].sort(([a], [b]) => b - a)) {
      await forEachConcurrently(group, concurrency, bring);
    }
    // Let the leader close the snapshot's views. If this call fails, the leader closes them after an idle
    // timeout.
    await call("snapshot_end", { sessionId }).catch(() => {});
    events.event("snapshot_fetched", {
      index: metadata.index,
      databases: staged.length,
      sentPages: this.sentPages,
      keptPages: this.keptPages,
    });
    const catalog = { index: metadata.index, databases: databases.map(toCatalog), ...fleet && { fleet } };
    return { metadata, catalog, staged, discardLog: hasForgotten };
  }

  async #stage(sessionId: number, database: SnapshotDatabase): Promise<void> {
    const { disk, ownPages } = this.#deps;
    const { id, pageSize, pageCount } = database;
    const writer = new PageSumWriter(disk, stagedSums(id), pageSize);
    let opened: DiskFile | undefined;
    const own = ownPages(database);
    try {
      // After a crash, only the checksum file marks the staged file as the node's own.
      if (!disk.exists(stagedFile(id))) await disk.syncDirectory(SNAPSHOT_DIRECTORY);
      const file = opened = disk.openFile(stagedFile(id), "write");
      const addSums = (bytes: Uint8Array): void => {
        for (let at = 0; at < bytes.length; at += pageSize) {
          writer.add(crc32(bytes.subarray(at, at + pageSize)));
        }
      };
      const stagedPages = Math.floor(file.size() / pageSize);
      const perChunk = Math.max(1, Math.floor(LIMITS.snapshotChunkBytesMax / pageSize));
      const inFlight: Promise<Uint8Array>[] = [];
      for (let first = 1; first <= pageCount; first += perChunk) {
        const count = Math.min(perChunk, pageCount - first + 1);
        const isStaged = first + count - 1 <= stagedPages;
        const known = isStaged ? readStaged(file, first, count, pageSize) : await readOwn(own, first, count);
        const bytes = known ?? new Uint8Array(count * pageSize);
        const chunk: Chunk = { first, bytes, isKnown: known !== undefined };
        const done = this.#correct(sessionId, database, chunk).then((wrongCount) => {
          if (wrongCount > 0 || !isStaged) file.writeAt(bytes, (first - 1) * pageSize);
          return bytes;
        });
        // Prevent an unhandled rejection. The error surfaces when this chunk is awaited.
        done.catch(() => {});
        inFlight.push(done);
        if (inFlight.length >= this.#chunksInFlightMax) addSums(await inFlight.shift()!);
        if ((first - 1 + count) % (perChunk * CHUNKS_PER_SYNC) === 0) await file.sync();
      }
      (await Promise.all(inFlight)).forEach(addSums);
      file.truncate(pageCount * pageSize);
      await file.sync();
      await writer.finish();
    } finally {
      writer.close();
      own?.close();
      opened?.close();
    }
  }

  /**
   * Replaces the pages of the chunk that differ from the snapshot.
   * @returns the number of pages replaced
   */
  async #correct(
    sessionId: number,
    { id, pageSize }: SnapshotDatabase,
    { first, bytes, isKnown }: Chunk,
  ): Promise<number> {
    const count = bytes.length / pageSize;
    const digests = isKnown ? pageDigests(bytes, pageSize) : new Uint8Array(0);
    const request = { sessionId, databaseId: id, first, count, digests };
    const { positions, pages, checksum } = await this.#deps.call("snapshot_pages", request);
    const isWhole = pages.length === positions.length * pageSize && crc32(pages) === checksum;
    if (
      !isWhole || positions.some((position) => position >= count) || (!isKnown && positions.length < count)
    ) {
      throw new NodeError(
        "internal",
        `Snapshot pages ${first} to ${first + count - 1} were corrupted in transit; try again`,
      );
    }
    positions.forEach((position, i) =>
      bytes.set(pages.subarray(i * pageSize, (i + 1) * pageSize), position * pageSize)
    );
    this.sentPages += positions.length;
    this.keptPages += count - positions.length;
    return positions.length;
  }
}

/** Returns, in lowercase, the names of visible databases that differ from each other only in case. */
function ambiguousNames(databases: readonly SnapshotDatabase[]): Set<string> {
  const [seen, ambiguous] = [new Set<string>(), new Set<string>()];
  for (const { name, visibleFrom } of databases) {
    const folded = name.toLowerCase();
    if (visibleFrom !== undefined) (seen.has(folded) ? ambiguous : seen).add(folded);
  }
  return ambiguous;
}

/** Returns how many databases of this size can be fetched concurrently. */
function concurrencyFor({ pageCount, pageSize }: SnapshotDatabase, chunksInFlightMax: number): number {
  const chunks = Math.ceil(pageCount * pageSize / LIMITS.snapshotChunkBytesMax);
  return chunks <= 1
    ? LIMITS.snapshotDatabasesAtOnceMax
    : Math.max(1, Math.floor(chunksInFlightMax / chunks));
}

function readStaged(
  file: DiskFile,
  first: PageNumber,
  count: number,
  pageSize: number,
): Uint8Array | undefined {
  const bytes = new Uint8Array(count * pageSize);
  return file.readAt(bytes, (first - 1) * pageSize) === bytes.length ? bytes : undefined;
}

async function readOwn(
  own: OwnPages | undefined,
  first: PageNumber,
  count: number,
): Promise<Uint8Array | undefined> {
  if (own === undefined || first + count - 1 > own.pageCount) return undefined;
  try {
    return await own.read(first, count);
  } catch (error) {
    // The local pages are corrupt or expired, so fetch them from the leader.
    if (error instanceof NodeError) return undefined;
    throw error;
  }
}
