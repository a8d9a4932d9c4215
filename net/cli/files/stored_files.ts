/** Reads a mount's files from one snapshot of their database, whose content is not trusted. */
import { Buffer } from "node:buffer";
import { replacementStartOf } from "../../../core/mount/directory/replacement_mark.ts";
import {
  bytesOfPath,
  CHUNK_BITS,
  FILES_FORMAT,
  type Path,
  pathOfText,
} from "../../../core/mount/directory/stored_format.ts";
import { isWalraftError, type SqlRowArray } from "../../client/mod.ts";
import type { StateOptions } from "../backup/file_options.ts";
import type { ClientContext, ConnectionOptions } from "../connection/client_command.ts";
import { withCopy } from "../export/with_copy.ts";
import { MOUNT_MARK } from "../../../core/sql_text/statement_options.ts";

export interface SourceOptions extends StateOptions, Pick<ConnectionOptions, "timeoutMs"> {
  readonly database: string;
}

export interface StoredFile {
  readonly path: Path;
  readonly inode: number;
  readonly mode: number;
  readonly size: number;
  readonly modifiedNs: bigint;
  readonly target: Path;
}

export interface StoredChunk {
  readonly number: number;
  readonly checksum: number;
  readonly data: Uint8Array;
}

export interface Selection {
  /** Selects these paths, with everything above and below them. If it is empty, all are selected. */
  readonly paths: readonly string[];
  readonly withContent: boolean;
}

/** Receives the files in the order of their paths, so each follows its directory and precedes its own chunks. */
export interface FileVisitor {
  onFile(file: StoredFile): void;
  onChunk?(chunk: StoredChunk): void;
}

type Query = (sql: string) => AsyncIterable<SqlRowArray>;

/** Streams from a node. If only the archive has the state, or the node cannot buffer it, a temporary copy is read. */
export async function readStoredFiles(
  options: SourceOptions,
  selection: Selection,
  visitor: FileVisitor,
  context: ClientContext,
): Promise<void> {
  const { asOf, level, timeoutMs } = options;
  const { client, signal } = context;
  const database = client.database(options.database);
  const call = { ...asOf === undefined ? { level } : { asOf }, timeoutMs, signal };
  let hasBegun = false;
  const tracking: FileVisitor = {
    onFile(file) {
      hasBegun = true;
      visitor.onFile(file);
    },
    onChunk: (chunk) => visitor.onChunk?.(chunk),
  };
  const read = async (query: Query): Promise<void> => {
    await checkFormat(query, options.database, context);
    await visitRows(query(selectFiles(selection)), tracking);
  };
  try {
    await read((sql) =>
      database.stream(MOUNT_MARK + sql, [], { ...call, rows: "arrays", integers: "bigint" })
    );
  } catch (error) {
    const codes = [
      "view_expired",
      "disk_full",
      "result_too_large",
      ...asOf === undefined ? [] : ["database_not_found"],
    ];
    if (hasBegun || !isWalraftError(error) || !codes.includes(error.code)) throw error;
    await withCopy(database, call, (copy) =>
      read(async function* (sql) {
        for (const rows of copy.query(sql).rows) {
          // Let the signal handler run.
          await new Promise((resolve) => setTimeout(resolve));
          signal.throwIfAborted();
          yield* rows;
        }
      }));
  }
}

async function checkFormat(query: Query, name: string, { output }: ClientContext): Promise<void> {
  const columns = "SELECT name FROM pragma_table_info('directory') WHERE name IN ('format', 'is_complete')";
  if ((await Array.fromAsync(query(columns))).length < 2) {
    throw new Error(`Database ${name} has no files; specify the database that mount --files names`);
  }
  const [[format, isComplete] = []] = await Array.fromAsync(
    query("SELECT format, is_complete FROM directory LIMIT 1"),
  );
  if (replacementStartOf(format) !== undefined) {
    output.stderr(
      `Warning: the replacement of the files in ${name} had not finished, so files may be missing\n`,
    );
    return;
  }
  if (Number(format) !== FILES_FORMAT) {
    throw new Error(
      `${name} stores files in format ${
        Number(format)
      }, but this release reads ${FILES_FORMAT}; upgrade walraft`,
    );
  }
  if (!isComplete) {
    output.stderr(`Warning: the first upload to ${name} had not finished, so files may be missing\n`);
  }
}

/** The casts give every column its type, whatever is stored. */
function selectFiles({ paths, withContent }: Selection): string {
  const literal = (path: Path): string => `x'${bytesOfPath(path).toHex()}'`;
  const conditions = paths.map(pathOfText).map((path) => {
    const above = path.split("/").map((_, at, names) => literal(names.slice(0, at + 1).join("/")));
    // "0" is the byte after "/".
    return `path IN (${above}) OR path > ${literal(`${path}/`)} AND path < ${literal(`${path}0`)}`;
  });
  const blob = (column: string): string => `CAST(ifnull(${column}, '') AS BLOB)`;
  const integer = (column: string): string => `CAST(${column} AS INT)`;
  const file = [
    ...["path", "target"].map(blob),
    ...["inode", "mode", "size"].map(integer),
    `CAST(ifnull(${integer("modified_ns")}, 0) AS TEXT)`,
  ];
  const chunk = [`key & ${2 ** CHUNK_BITS - 1}`, integer("checksum"), blob("data")];
  const chunks = `LEFT JOIN chunks ON key >= inode << ${CHUNK_BITS} AND key < (inode + 1) << ${CHUNK_BITS}`;
  const source = withContent ? `${file}, ${chunk} FROM files ${chunks}` : `${file} FROM files`;
  return `SELECT ${source} WHERE ${anyOf(conditions)} ORDER BY path`;
}

/** A long chain of OR would exceed SQLite's limit on the depth of an expression. */
function anyOf(conditions: readonly string[]): string {
  if (conditions.length <= 1) return conditions[0] ?? "true";
  const half = conditions.length >> 1;
  return `(${anyOf(conditions.slice(0, half))}) OR (${anyOf(conditions.slice(half))})`;
}

async function visitRows(rows: AsyncIterable<SqlRowArray>, visitor: FileVisitor): Promise<void> {
  const pathOf = (bytes: unknown): Path => Buffer.from(bytes as Uint8Array).toString("latin1");
  let current: Path | undefined;
  for await (const [name, target, inode, mode, size, modifiedNs, number = null, checksum, data] of rows) {
    const path = pathOf(name);
    if (path !== current) {
      const numbers = {
        inode: Number(inode),
        mode: Number(mode),
        size: Number(size),
        modifiedNs: BigInt(modifiedNs as string),
      };
      visitor.onFile({ path, target: pathOf(target), ...numbers });
      current = path;
    }
    if (number !== null) {
      visitor.onChunk?.({ number: Number(number), checksum: Number(checksum), data: data as Uint8Array });
    }
  }
}
