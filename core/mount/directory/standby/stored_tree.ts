import { Buffer } from "node:buffer";
import { assert, assertDefined } from "../../../base/assert.ts";
import { LIMITS } from "../../../base/limits.ts";
import type { MountRecord } from "../../../service/mounts.ts";
import type { Run, StoredChange } from "./chunk_changes.ts";
import { DirectoryError } from "../errors.ts";
import type { ClusterQueries } from "../ports.ts";
import { replacementStartOf, UnfinishedReplacement } from "../replacement_mark.ts";
import {
  bytesOfPath,
  CHUNK_BITS,
  CHUNK_BYTES,
  type FileRow,
  FILES_FORMAT,
  isValidPath,
  type Path,
  type Position,
  textOfPath,
  typeOf,
} from "../stored_format.ts";
import type { Turns } from "../turns.ts";

/** A query returns at most 4 MiB of content, so an interrupted download repeats little. */
const CHUNKS_PER_QUERY = 128;
const CHECKSUMS_PER_QUERY = 8_192;
/** A snapshot holds at most 32 MiB in memory. An ordinary pass downloads more first. */
const SNAPSHOT_CHUNKS_MAX = 1_024;
export const RANGES_PER_QUERY = 500;
const ALL_CHUNKS: Run = [0, 2 ** CHUNK_BITS];

export interface Head extends Position {
  readonly lastInode: number;
  readonly isComplete: boolean;
  /** See `top_mode.ts`. */
  readonly topMode: number;
  /** The options of the last mount that wrote. */
  readonly record: MountRecord;
  /** Whether the reader's position is in this database's history. */
  readonly follows: boolean;
  /** Whether `changes` has every path that changed after the requested version. */
  readonly hasChanges: boolean;
}

/** The rows of some paths at one version. A deleted path has no row. */
export interface Listing {
  readonly head: Head;
  readonly rows: ReadonlyMap<Path, FileRow | undefined>;
}

/** The chunks of an inode that are newer than a version. */
export interface ChunkRange {
  readonly inode: number;
  readonly after: number;
  /** The default is the whole file. */
  readonly run?: Run;
}

export interface Chunk<Range = unknown> {
  /** The requested range that it is in. */
  readonly range: Range;
  readonly number: number;
  readonly version: number;
  readonly checksum: number;
  readonly length: number;
  /** Null if only checksums were requested. */
  readonly data: Uint8Array | null;
}

/** Some files at one version, with their chunks that the reader lacks. */
export interface Snapshot extends Listing {
  readonly chunks: readonly Chunk<Path>[];
  /** The numbers of all chunks of each file that was made shorter since the reader's version. */
  readonly remaining: ReadonlyMap<Path, ReadonlySet<number>>;
}

/** The database was restored or rolled back, so local files may have content that it no longer has. */
export class Diverged extends Error {}

/** ?1 and ?2 are the reader's position, and ?3 is the version after which it wants changes. */
const HEAD = `json_object(
  'version', version, 'writer', writer, 'lastInode', last_inode, 'isComplete', is_complete, 'record', json(record),
  'topMode', (SELECT user_version FROM pragma_user_version),
  'follows', ?1 = 0 OR version >= ?1 AND ?2 IS (
    SELECT writer FROM writers WHERE first_version <= ?1 ORDER BY first_version DESC LIMIT 1),
  'hasChanges', version - ?3 = (SELECT count(paths) FROM changes WHERE version > ?3))`;
const HEAD_SOURCE = `FROM directory, changes, writers WHERE version = (SELECT max(version) FROM changes)
  AND first_version = (SELECT max(first_version) FROM writers)`;

const FILE_COLUMNS = `inode, version, truncated, mode, uid, gid, size, CAST(modified_ns AS TEXT) AS modified,
  hex(target) AS target`;
const FILE_COLUMN_COUNT = 10;
type StoredRow = Omit<FileRow, "modifiedNs"> & { readonly name: string; readonly modified: string };

/** Reads the files' database. Its content is not trusted, because any holder of its token can write to it. */
export class StoredTree {
  readonly #queries: ClusterQueries;
  readonly #turns: Turns;
  readonly #reader: { position: Position };

  /** @param reader its position advances to each snapshot that is read, before the result is returned */
  constructor(
    readonly database: string,
    queries: ClusterQueries,
    reader: { position: Position },
    turns: Turns,
  ) {
    this.#turns = turns;
    this.#queries = queries;
    this.#reader = reader;
  }

  /** The version of the newest snapshot that was read. */
  get version(): number {
    return this.#reader.position.version;
  }

  /** Returns undefined if the database is missing or was never written. It leaves the position as it is. */
  async head(): Promise<Head | undefined> {
    if (!await this.#queries.pageCountOf(this.database)) return undefined;
    const replacedMs = await this.#requireFormat();
    const { version, writer } = this.#reader.position;
    const [row] = await this.#query<{ head: string }>(
      `SELECT ${HEAD} AS head ${HEAD_SOURCE}`,
      version,
      writer,
      version,
    );
    const head = this.#headOf(row);
    if (replacedMs === undefined) return head;
    throw new UnfinishedReplacement({ ...head.record, database: this.database }, replacedMs);
  }

  listAll(): Promise<Listing> {
    return this.#list(`SELECT hex(path) AS name, ${FILE_COLUMNS} FROM files`, this.#reader.position.version);
  }

  listPaths(paths: readonly Path[]): Promise<Listing> {
    const sql =
      `SELECT value AS name, ${FILE_COLUMNS} FROM json_each(?4) LEFT JOIN files ON files.path = unhex(value)`;
    return this.#list(sql, this.version, hexList(paths));
  }

  /**
   * Returns undefined if the database no longer lists all of those changes.
   * @param others the paths to list even if they have not changed
   */
  async listChanges(after: number, others: Iterable<Path>): Promise<Listing | undefined> {
    const listing = await this.#list(
      `SELECT name, ${FILE_COLUMNS}
      FROM (SELECT DISTINCT value AS name FROM changes, json_each(paths) WHERE version > ?3
        UNION SELECT value FROM json_each(?4))
      LEFT JOIN files ON path = unhex(name)`,
      after,
      hexList(others),
    );
    return listing.head.hasChanges ? listing : undefined;
  }

  /**
   * Returns undefined if too much has changed. It scans the rows of the files' chunks, but not their content.
   * @param versions the version that the reader has of each inode
   */
  async snapshot(
    paths: readonly Path[],
    versions: Readonly<Record<number, number>>,
  ): Promise<Snapshot | undefined> {
    const isOwn = `c.key >= inode << ${CHUNK_BITS} AND c.key < (inode + 1) << ${CHUNK_BITS}`;
    const number = `c.key & ${2 ** CHUNK_BITS - 1}`;
    const sql =
      `WITH wanted AS (SELECT value AS name, files.*, coalesce(?5 ->> ('$."' || inode || '"'), 0) AS known
        FROM json_each(?4) LEFT JOIN files ON files.path = unhex(value))
      SELECT name, ${FILE_COLUMNS}, NULL AS number, NULL AS checksum, NULL AS data,
        CASE WHEN truncated > known THEN (SELECT json_group_array(${number}) FROM chunks c WHERE ${isOwn}) END AS remaining
      FROM wanted
      UNION ALL SELECT * FROM (
        SELECT name, inode, c.version${
          ", NULL".repeat(FILE_COLUMN_COUNT - 3)
        }, ${number}, checksum, data, NULL
        FROM wanted CROSS JOIN chunks c WHERE ${isOwn} AND c.version > known LIMIT ${SNAPSHOT_CHUNKS_MAX})`;
    type Row = StoredRow & Omit<Chunk, "number"> & {
      readonly number: number | null;
      readonly remaining: string | null;
    };
    const values = [hexList(paths), JSON.stringify(versions)];
    const { head, rows } = await this.#read<Row>(sql, FILE_COLUMN_COUNT + 4, this.version, ...values);
    const chunks = rows.flatMap(({ name, inode, number, version, checksum, data }) =>
      number === null ? [] : this.#checked(
        { range: fromHex(name), number, version, checksum, data, length: data?.length ?? 0 },
        inode,
      )
    );
    if (chunks.length === SNAPSHOT_CHUNKS_MAX) return undefined;
    const files = rows.filter(({ number }) => number === null);
    const remaining = files.filter(({ remaining }) => remaining !== null)
      .map(({ name, remaining }) => [fromHex(name), new Set<number>(JSON.parse(remaining!))] as const);
    return { head, rows: await this.#rowsOf(files), chunks, remaining: new Map(remaining) };
  }

  /** Yields pages of chunks, in the order of the ranges and their bytes. */
  async *chunks<Range extends ChunkRange>(
    ranges: readonly Range[],
    wanted: "content" | "checksums",
  ): AsyncGenerator<readonly Chunk<Range>[]> {
    const limit = wanted === "content" ? CHUNKS_PER_QUERY : CHECKSUMS_PER_QUERY;
    // An ORDER BY would read every remaining chunk for each page. CROSS JOIN gives the same order.
    const sql = `SELECT w.key + ?5 AS "range", c.key & ${2 ** CHUNK_BITS - 1} AS number, version, checksum,
        length(data) AS length, ${wanted === "content" ? "data" : "NULL"} AS data
      FROM json_each(?4) w CROSS JOIN chunks c
      WHERE c.key >= ((w.value ->> 0) << ${CHUNK_BITS}) + (w.value ->> 2)
        AND c.key < ((w.value ->> 0) << ${CHUNK_BITS}) + (w.value ->> 3) AND version > (w.value ->> 1) LIMIT ${limit}`;
    let next = { range: 0, number: 0 };
    while (next.range < ranges.length) {
      const asked = ranges.slice(next.range, next.range + RANGES_PER_QUERY).map((
        { inode, after, run: [first, end] = ALL_CHUNKS },
        i,
      ) => [inode, after, i === 0 ? Math.max(first, next.number) : first, end]);
      const following = { range: next.range + asked.length, number: 0 };
      const { version } = this.#reader.position;
      const { rows } = await this.#read<Chunk<number>>(sql, 6, version, JSON.stringify(asked), next.range);
      yield rows.map((row) => {
        const { range: index, number } = row;
        const range = assertDefined(ranges[index], "range of a chunk");
        assert(
          index > next.range || index === next.range && number >= next.number,
          "Chunks must arrive in order",
        );
        next = { range: index, number: number + 1 };
        return this.#checked({ ...row, range }, range.inode);
      });
      if (rows.length < limit) next = following;
    }
  }

  /** Returns the changes to large files after a version, as far as they are listed. */
  async chunkChanges(after: number): Promise<StoredChange[]> {
    const sql = `SELECT version, key FROM changes, json_each(paths)
      WHERE version > ?3 AND paths GLOB '{*' AND key GLOB '*:*'`;
    return (await this.#read<StoredChange>(sql, 2, after)).rows;
  }

  /** Returns a version up to which this database has the same history as the one that had these positions. */
  async lastSharedVersion(positions: readonly Position[]): Promise<number> {
    const ends = await this.#query<Position>(
      `SELECT writer, version FROM (SELECT writer, coalesce(
          lead(first_version) OVER (ORDER BY first_version) - 1, (SELECT max(version) FROM changes)) AS version
        FROM writers) WHERE writer IN (SELECT value FROM json_each(?1))`,
      JSON.stringify(positions.map(({ writer }) => writer)),
    );
    const shared = positions.map(({ writer, version }) =>
      Math.min(version, ends.find((end) => end.writer === writer)?.version ?? 0)
    );
    return shared.reduce((highest, version) => Math.max(highest, version), 0);
  }

  async garbage(): Promise<number[]> {
    return (await this.#query<{ inode: number }>("SELECT inode FROM garbage")).map(({ inode }) => inode);
  }

  corrupt(problem: string): DirectoryError {
    return new DirectoryError(
      `the database ${this.database} is corrupt: ${problem}; restore it from a backup`,
    );
  }

  /** Returns the start time of an unfinished replacement, if any. */
  async #requireFormat(): Promise<number | undefined> {
    const columns = await this.#query<{ name: string }>("SELECT name FROM pragma_table_info('directory')");
    if (!["format", "is_complete"].every((wanted) => columns.some(({ name }) => name === wanted))) {
      throw new DirectoryError(
        `the database ${this.database} has other data; give --files a new database name`,
      );
    }
    const [row] = await this.#query<{ format: number }>("SELECT format FROM directory");
    const replacedMs = replacementStartOf(row?.format);
    if (row?.format === FILES_FORMAT || replacedMs !== undefined) return replacedMs;
    throw new DirectoryError(
      `${this.database} stores files in format ${row?.format}, but this release reads ${FILES_FORMAT}; upgrade walraft`,
    );
  }

  #checked<Range>(chunk: Chunk<Range>, inode: number): Chunk<Range> {
    if (chunk.length <= CHUNK_BYTES && chunk.number * CHUNK_BYTES < LIMITS.mountFileBytesMax) return chunk;
    throw this.corrupt(`chunk ${chunk.number} of inode ${inode} is invalid`);
  }

  async #list(sql: string, after: number, ...values: string[]): Promise<Listing> {
    const { head, rows } = await this.#read<StoredRow>(sql, FILE_COLUMN_COUNT, after, ...values);
    return { head, rows: await this.#rowsOf(rows) };
  }

  async #rowsOf(stored: readonly StoredRow[]): Promise<Listing["rows"]> {
    const rows = new Map<Path, FileRow | undefined>();
    await this.#turns.each(stored, (row) => {
      const path = fromHex(row.name);
      if (!isValidPath(path) || path.length > LIMITS.mountPathBytesMax) {
        throw this.corrupt(`it has the invalid path ${JSON.stringify(textOfPath(path))}`);
      }
      rows.set(path, row.inode === null ? undefined : this.#fileRowOf(path, row));
    });
    return rows;
  }

  #fileRowOf(path: Path, row: StoredRow): FileRow {
    const { inode, version, truncated, mode, uid, gid, size, modified } = row;
    const isValid = [inode - 1, version - 1, truncated, mode, uid, gid, size].every(isCount) &&
      typeOf(row) !== undefined && size <= LIMITS.mountFileBytesMax && /^-?\d+$/.test(modified);
    if (!isValid) throw this.corrupt(`the row of ${textOfPath(path)} is invalid`);
    return {
      inode,
      version,
      truncated,
      mode,
      uid,
      gid,
      size,
      modifiedNs: BigInt(modified),
      target: fromHex(row.target),
    };
  }

  /** Runs a query together with the head, so that a rollback between two queries cannot go unnoticed. */
  async #read<Row>(
    sql: string,
    columnCount: number,
    after: number,
    ...values: (number | string)[]
  ): Promise<{ head: Head; rows: Row[] }> {
    const { version, writer } = this.#reader.position;
    const both = `SELECT NULL AS head, * FROM (${sql})
      UNION ALL SELECT ${HEAD}${", NULL".repeat(columnCount)} ${HEAD_SOURCE}`;
    const result = await this.#query<Row & { head: string | null }>(both, version, writer, after, ...values);
    const head = this.#headOf(result.find(({ head }) => head !== null));
    if (!head.follows) throw new Diverged(`${this.database} was restored during the download`);
    this.#reader.position = { version: head.version, writer: head.writer };
    return { head, rows: result.filter(({ head }) => head === null) };
  }

  #headOf(row: { readonly head: string | null } | undefined): Head {
    if (!row?.head) throw this.corrupt("it has no version");
    const head: Head = JSON.parse(row.head);
    return { ...head, isComplete: !!head.isComplete, follows: !!head.follows, hasChanges: !!head.hasChanges };
  }

  async #query<Row>(sql: string, ...values: (number | string)[]): Promise<readonly Row[]> {
    return await this.#queries.query(this.database, sql, values) as readonly Row[];
  }
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}

/** `changes` has lowercase digits too. */
function hexList(paths: Iterable<Path>): string {
  return JSON.stringify(Array.from(paths, (path) => bytesOfPath(path).toString("hex")));
}

function fromHex(hex: string): string {
  return Buffer.from(hex, "hex").toString("latin1");
}
