import type { DatabaseId, LogIndex, LogPosition, PageNumber } from "../base/ids.ts";
import type { Database } from "./database.ts";

/**
 * What each page version is, as numbers one after the other: the entry that puts it in effect, the size of the database in pages
 * from there on, the number of the page, where its bytes lie in the log, their CRC-32.
 */
export const Field = { index: 0, pageCount: 1, pageNumber: 2, position: 3, checksum: 4 } as const;
export const FIELDS = 5;

/** Versions kept together, and told at once: some milliseconds for whoever follows. */
const CHUNK_VERSIONS_MAX = 4_096;
const CHUNK_VERSIONS_MIN = 8;

export interface PageVersions {
  readonly pageNumbers: Uint32Array;
  readonly positions: Float64Array;
  /** CRC-32 of each page. */
  readonly checksums: Uint32Array;
}

/**
 * The page versions of one database since its last checkpoint, in the order of the log. Everything that reads or writes the
 * database follows it with a cursor: what is not here any more is in the `.db` file.
 */
export class Feed {
  /** All but the last are full. */
  #chunks: Float64Array[] = [];
  /** Versions are numbered; this is the first one of the first piece. */
  #first = 0;
  #begin = 0;
  #publishedEnd = 0;
  #end = 0;

  /** Number of the first version that is not in the file. */
  get begin(): number {
    return this.#begin;
  }

  /** Number of the next version to be published. */
  get publishedEnd(): number {
    return this.#publishedEnd;
  }

  /** Number of the next version to come. */
  get end(): number {
    return this.#end;
  }

  /** Adds one transaction. */
  append(index: LogIndex, pageCount: number, { pageNumbers, positions, checksums }: PageVersions): void {
    for (let i = 0; i < pageNumbers.length; i++) {
      const offset = this.#end++ - this.#first;
      const at = offset % CHUNK_VERSIONS_MAX * FIELDS;
      const chunk = this.#chunkFor(offset);
      chunk[at + Field.index] = index;
      chunk[at + Field.pageCount] = pageCount;
      chunk[at + Field.pageNumber] = pageNumbers[i] as number;
      chunk[at + Field.position] = positions[i] as number;
      chunk[at + Field.checksum] = checksums[i] as number;
    }
  }

  /** Small databases have small pieces. */
  #chunkFor(offset: number): Float64Array {
    const at = Math.floor(offset / CHUNK_VERSIONS_MAX);
    const chunk = this.#chunks[at];
    const length = (offset % CHUNK_VERSIONS_MAX + 1) * FIELDS;
    if (chunk !== undefined && length <= chunk.length) return chunk;
    const grown = new Float64Array(
      Math.min(Math.max(2 * (chunk?.length ?? 0), CHUNK_VERSIONS_MIN * FIELDS), CHUNK_VERSIONS_MAX * FIELDS),
    );
    if (chunk !== undefined) grown.set(chunk);
    return this.#chunks[at] = grown;
  }

  publish(commitIndex: LogIndex): void {
    this.#publishedEnd = Math.max(this.#publishedEnd, this.#endOf(commitIndex));
  }

  /** Another leader's log does not have what came from `index` on. Nobody but the writer has read it. */
  dropFrom(index: LogIndex): void {
    this.#end = Math.max(this.#publishedEnd, this.#endOf(index - 1));
    this.#chunks.length = Math.ceil((this.#end - this.#first) / CHUNK_VERSIONS_MAX);
  }

  /** The `.db` file holds everything up to `index`. */
  checkpointed(index: LogIndex): void {
    this.#begin = this.#endOf(index);
    this.#publishedEnd = Math.max(this.#publishedEnd, this.#begin);
    const isEmpty = this.#begin === this.#end;
    const chunks = isEmpty
      ? this.#chunks.length
      : Math.floor((this.#begin - this.#first) / CHUNK_VERSIONS_MAX);
    this.#chunks.splice(0, chunks);
    this.#first = isEmpty ? this.#end : this.#first + chunks * CHUNK_VERSIONS_MAX;
  }

  /** Versions that lie together, from number `from` on and before `end`; none when there are no such. */
  read(from: number, end: number): Float64Array {
    const offset = from - this.#first;
    const chunk = this.#chunks[Math.floor(offset / CHUNK_VERSIONS_MAX)];
    const start = offset % CHUNK_VERSIONS_MAX;
    const count = Math.min(Math.max(0, end - from), CHUNK_VERSIONS_MAX - start);
    return chunk?.subarray(start * FIELDS, (start + count) * FIELDS) ?? new Float64Array(0);
  }

  /** Everything up to `index`. */
  through(index: LogIndex): Float64Array[] {
    const end = this.#endOf(index);
    const chunks: Float64Array[] = [];
    for (let from = this.#begin; from < end;) {
      const chunk = this.read(from, end);
      chunks.push(chunk);
      from += chunk.length / FIELDS;
    }
    return chunks;
  }

  /** The oldest bytes that are not in the file, in the log. */
  get oldestPosition(): LogPosition | undefined {
    return this.#begin < this.#end ? this.#field(this.#begin, Field.position) : undefined;
  }

  /** The entry that published last; undefined when the file has everything that is published. */
  get published(): LogIndex | undefined {
    return this.#begin < this.#publishedEnd ? this.#field(this.#publishedEnd - 1, Field.index) : undefined;
  }

  /** The last entry at or before `index`, and how many versions there are up to its end; undefined: the file has all of them. */
  lastChange(index: LogIndex): { readonly index: LogIndex; readonly versionCount: number } | undefined {
    const end = this.#endOf(index);
    if (this.#begin === end) return undefined;
    return { index: this.#field(end - 1, Field.index), versionCount: end - this.#begin };
  }

  /** Size of the database at `index`; undefined: that of the file. */
  pageCountAt(index: LogIndex): number | undefined {
    const end = this.#endOf(index);
    return this.#begin < end ? this.#field(end - 1, Field.pageCount) : undefined;
  }

  /** Whether the page of the file counts no more: a version is newer, or the database had ended before it. Looks at all of them: for what is rare. */
  replaces(pageNumber: PageNumber): boolean {
    for (let number = this.#begin; number < this.#end; number++) {
      if (this.#field(number, Field.pageNumber) === pageNumber) return true;
      if (this.#field(number, Field.pageCount) < pageNumber) return true;
    }
    return false;
  }

  /** Number of the first version behind the entry. */
  #endOf(index: LogIndex): number {
    let low = this.#begin;
    let high = this.#end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.#field(middle, Field.index) <= index) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #field(number: number, field: number): number {
    const offset = number - this.#first;
    const chunk = this.#chunks[Math.floor(offset / CHUNK_VERSIONS_MAX)] as Float64Array;
    return chunk[offset % CHUNK_VERSIONS_MAX * FIELDS + field] as number;
  }
}

/** The `.db` file of a database, for whoever reads it. */
export interface DatabaseFile {
  /** Undefined when nothing was checkpointed. */
  readonly path: string | undefined;
  readonly pageSize: number;
  /** Everything up to this entry is in it. */
  readonly index: LogIndex;
  /** What lies beyond is not read. */
  readonly pageCount: number;
  /** A file of page checksums lies beside it; without it the `.db` file is read unchecked. */
  readonly hasSums: boolean;
}

/** What a follower has to know of a database before it looks at it. */
export interface FeedUpdate {
  readonly databaseId: DatabaseId;
  /** Present when there is a new one, and the first time: older versions than those in it count no more. */
  readonly file?: DatabaseFile;
  /** New ones, in the order of the log. */
  readonly versions: Float64Array;
  /** Nobody will look at an older state: versions that only such need may go. */
  readonly keepFrom: LogIndex;
}

/** How far somebody has followed a database: up to what is published, or, to write, up to the tip. */
export class FeedCursor {
  readonly #database: Database;
  readonly #reads: "published" | "tip";
  #next = 0;
  #fileIndex: LogIndex = -1;

  constructor(database: Database, reads: "published" | "tip") {
    this.#database = database;
    this.#reads = reads;
  }

  get #end(): number {
    const { feed } = this.#database;
    return this.#reads === "tip" ? feed.end : feed.publishedEnd;
  }

  /** There is nothing new. */
  get isCurrent(): boolean {
    return this.#next >= this.#end && this.#fileIndex === this.#database.checkpoint.index;
  }

  /** All that is new. */
  readAll(): FeedUpdate[] {
    const updates = [this.read()];
    while (!this.isCurrent) updates.push(this.read());
    return updates;
  }

  /** The next piece of what is new: until `isCurrent`, nothing may be looked at. */
  read(): FeedUpdate {
    const database = this.#database;
    const { id: databaseId, feed, checkpoint } = database;
    // What was missed before a checkpoint is in the file now.
    const from = Math.max(this.#next, feed.begin);
    const versions = feed.read(from, this.#end);
    this.#next = from + versions.length / FIELDS;
    const keepFrom = this.#reads === "tip" ? database.tip : database.releaseHistory();
    if (this.#fileIndex === checkpoint.index) return { databaseId, versions, keepFrom };
    this.#fileIndex = checkpoint.index;
    return { databaseId, file: database.file, versions, keepFrom };
  }
}
