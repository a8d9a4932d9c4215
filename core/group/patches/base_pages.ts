import { AssertionError } from "../../base/assert.ts";
import { bufferLimits } from "../../base/resources/buffer_limits.ts";
import { forEachConcurrently } from "../../base/async/concurrently.ts";
import type { DatabaseId, LogIndex, PageNumber } from "../../base/ids.ts";
import type { DiskFile } from "../../base/ports.ts";
import type { CheckpointState, Database } from "../../pages/database.ts";
import type { GroupContext } from "../group_context.ts";
import { TipIndex } from "./tip_index.ts";

/** Why a node cannot provide the bases for a database. */
export type MissingBases = "unknown_database" | "uncopied_branch" | "file_ahead" | "index_full";

type BasePagesDeps = Pick<GroupContext, "disk" | "log" | "store" | "memory">;

/** The average size of a `Map` entry with two small integers, including unused capacity. */
const INDEXED_PAGE_BYTES = 40;
/** Every tick examines all indexes. A small database is indexed again in microseconds. */
const INDEX_COUNT_MAX = 256;
/** Prefetches share a thread pool with the Raft log's syncs. */
const PREFETCHES_MAX = 4;

/**
 * Reads the pages that the next entry replaces. Nodes with the same last entry get the same bytes (promise 4).
 * Pages are not verified here, because the hash of the rebuilt entry covers them.
 */
export class BasePages {
  readonly #deps: BasePagesDeps;
  readonly #pageCountMax: number;
  readonly #indexes = new Map<Database, TipIndex>();
  #pageCount = 0;
  /** The checkpoints after which a database changed too many pages. It has no bases until its next one. */
  readonly #overflowed = new WeakSet<CheckpointState>();
  #open: { readonly checkpoint: CheckpointState; readonly file: DiskFile } | undefined;

  constructor(deps: BasePagesDeps) {
    this.#deps = deps;
    this.#pageCountMax = bufferLimits(deps.memory).patchIndexBytesMax / INDEXED_PAGE_BYTES;
  }

  /**
   * Returns the database's index, which is valid only until the caller yields. Each call does a bounded amount of
   * work, and returns `"indexing"` if more remains.
   * @param next the index of the entry that the page store will receive next
   */
  indexOf(databaseId: DatabaseId, next: LogIndex): TipIndex | "indexing" | MissingBases {
    const database = this.#deps.store.get(databaseId);
    if (database === undefined) return "unknown_database";
    if (database.origin !== undefined) return "uncopied_branch";
    // A file can be ahead of a log that lost its tail to corruption.
    const { checkpoint } = database;
    if ((checkpoint.copiedThrough ?? checkpoint.index) >= next) return "file_ahead";
    if (this.#overflowed.has(checkpoint)) return "index_full";
    const index = this.#indexes.get(database) ?? this.#add(database);
    this.#pageCount -= index.size;
    const isCurrent = index.advance();
    this.#pageCount += index.size;
    while (this.#pageCount > this.#pageCountMax) {
      const largest = this.#indexes.values().reduce((one, other) => other.size > one.size ? other : one);
      this.#overflowed.add(largest.database.checkpoint);
      this.#forget(largest);
    }
    return isCurrent ? index : "indexing";
  }

  /** Returns false if the page cannot be read. The entry replaces the page, so that costs only traffic. */
  read(index: TipIndex, pageNumber: PageNumber, into: Uint8Array): boolean {
    const { database } = index;
    const position = index.locate(pageNumber);
    try {
      if (position === undefined) {
        return pageNumber <= database.checkpoint.pageCount &&
          this.#fileOf(database).readAt(into, (pageNumber - 1) * database.pageSize) === into.length;
      }
      this.#deps.log.readRecentAt(position, into);
      return true;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      return false;
    }
  }

  /** Loads the pages into the operating system's cache, without blocking. */
  async prefetch(index: TipIndex, pageNumbers: readonly PageNumber[]): Promise<void> {
    const { disk, log } = this.#deps;
    const { path, pageSize, pageCount } = index.database.file;
    const places = pageNumbers.flatMap((pageNumber) => {
      const position = index.locate(pageNumber);
      if (position !== undefined) return log.fileAt(position) ?? [];
      return path === undefined || pageNumber > pageCount
        ? []
        : { path, offset: (pageNumber - 1) * pageSize };
    });
    await forEachConcurrently(
      places,
      PREFETCHES_MAX,
      ({ path, offset }) => disk.prefetch(path, offset, pageSize),
    );
  }

  /** Releases the state of databases that were checkpointed or dropped. */
  tick(): void {
    this.closeFile();
    for (const [database, index] of this.#indexes) {
      const { id, feed } = database;
      if (feed.begin === feed.end || this.#deps.store.get(id) !== database) this.#forget(index);
    }
  }

  closeFile(): void {
    this.#open?.file.close();
    this.#open = undefined;
  }

  #fileOf(database: Database): DiskFile {
    const { checkpoint } = database;
    if (this.#open?.checkpoint !== checkpoint) {
      this.closeFile();
      this.#open = { checkpoint, file: this.#deps.disk.openFile(database.file.path!, "read") };
    }
    return this.#open.file;
  }

  /** Replaces the index that is cheapest to rebuild, if there are too many. */
  #add(database: Database): TipIndex {
    if (this.#indexes.size === INDEX_COUNT_MAX) {
      const cost = ({ database: { feed } }: TipIndex): number => feed.end - feed.begin;
      this.#forget(this.#indexes.values().reduce((one, other) => cost(other) < cost(one) ? other : one));
    }
    const index = new TipIndex(database);
    this.#indexes.set(database, index);
    return index;
  }

  #forget(index: TipIndex): void {
    this.#pageCount -= index.size;
    this.#indexes.delete(index.database);
  }
}
