/** The SQLite database that stores a mount's ordinary files. `README.md` describes it. */
import { Buffer } from "node:buffer";

export const FILES_FORMAT = 1;
export const CHUNK_BYTES = 32 * 1024;
/** A chunk's key is `(inode << CHUNK_BITS) + number`. */
export const CHUNK_BITS = 28;

/**
 * - A version counts the transactions that changed the files.
 * - `directory.is_complete` is 0 until the first copy has been uploaded.
 * - `files` has a row for each path below the top. Hard links have the same inode, which is never reused.
 *   `truncated` is the last version that made the file shorter.
 * - `chunks` has the content. Bytes that no chunk holds are zeros. `checksum` is the CRC-32 of `data`.
 * - `changes` lists the paths of recent versions as hex strings in a JSON array or object, or NULL if there were
 *   too many. See `chunk_changes.ts`.
 * - `writers` has a random ID and the options of each mount that has written.
 * - `garbage` lists the inodes that have chunks but no path.
 * - `PRAGMA user_version` is the mode of the directory itself. See `top_mode.ts`.
 */
export const SCHEMA = [
  "CREATE TABLE directory (format INT, is_complete INT)",
  `CREATE TABLE files (path BLOB PRIMARY KEY, inode INT, version INT, truncated INT, mode INT, uid INT, gid INT,
  size INT, modified_ns INT, target BLOB) WITHOUT ROWID`,
  "CREATE TABLE chunks (key INTEGER PRIMARY KEY, version INT, checksum INT, data BLOB)",
  "CREATE TABLE changes (version INTEGER PRIMARY KEY, last_inode INT, paths TEXT)",
  "CREATE TABLE writers (first_version INTEGER PRIMARY KEY, writer TEXT, record TEXT)",
  "CREATE TABLE garbage (inode INTEGER PRIMARY KEY)",
  `INSERT INTO directory VALUES (${FILES_FORMAT}, 0)`,
] as const;

/** A path relative to the directory, with one character per byte, because names need not be valid UTF-8. */
export type Path = string;

/** The directory itself. It has no row, because its owner belongs to each machine. */
export const TOP: Path = "";

export const FileType = { file: 0o100000, directory: 0o40000, symlink: 0o120000 } as const;
const TYPE_BITS = 0o170000;
/** The mount ignores a file's set-ID bits, but the disk under it would not. */
export const SET_ID_BITS = 0o6000;

/** A version with its writer. After a restore, another writer may use the same version again. */
export interface Position {
  readonly version: number;
  readonly writer: string;
}

export const START: Position = { version: 0, writer: "" };

export interface Attributes {
  /** Includes the type. */
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
  readonly modifiedNs: bigint;
}

export interface FileRow extends Attributes {
  readonly inode: number;
  readonly version: number;
  readonly truncated: number;
  /** A symbolic link's target, encoded like a path, or a journal's mark. See `journal_marks.ts`. */
  readonly target: string;
}

/** Returns undefined for a missing file, a socket, a FIFO or a device. */
export function typeOf(file: Pick<Attributes, "mode"> | undefined): keyof typeof FileType | undefined {
  switch ((file?.mode ?? 0) & TYPE_BITS) {
    case FileType.file:
      return "file";
    case FileType.directory:
      return "directory";
    case FileType.symlink:
      return "symlink";
    default:
      return undefined;
  }
}

/** Whether a stored path stays inside the directory, provided that no symbolic link is followed. */
export function isValidPath(path: Path): boolean {
  return !path.includes("\0") &&
    !path.split("/").some((name) => name === "" || name === "." || name === "..");
}

export function parentOf(path: Path): Path {
  return path.slice(0, Math.max(0, path.lastIndexOf("/")));
}

export function joinPath(parent: Path, name: Path): Path {
  return parent === TOP ? name : `${parent}/${name}`;
}

export function bytesOfPath(path: Path): Buffer {
  return Buffer.from(path, "latin1");
}

export function pathOfText(text: string): Path {
  return Buffer.from(text).toString("latin1");
}

export function textOfPath(path: Path): string {
  return bytesOfPath(path).toString();
}
