/** Recognizes SQLite's journals, WALs and commits among ordinary files: https://sqlite.org/fileformat2.html */
import { Buffer } from "node:buffer";
import { HEADER_BYTES, isWalHeader, pageSizeOf } from "../../../pages/database_header.ts";
import { bytesAt as read, uint32At } from "../../sqlite_format/file_bytes.ts";
import { hasJournalMagic, JOURNAL_HEADER_BYTES } from "../../sqlite_format/journal_format.ts";
import {
  FRAME_HEADER_BYTES,
  FrameHeader,
  WAL_HEADER_BYTES,
  WalHeader,
  WalLayout,
} from "../../sqlite_format/wal_format.ts";
import { SIDE_SUFFIX } from "../exclusions.ts";
import type { LocalDirectory, LocalFile } from "../ports.ts";
import { parentOf, type Path, typeOf } from "../stored_format.ts";

export const SALT_BYTES = 8;
const PATH_BYTES_MAX = 4_096;

/** The end of a transaction in a WAL. */
export interface CommitFrame {
  readonly at: number;
  /** If a transaction has overwritten one of its own frames, SQLite writes the salts and checksums afterward. */
  readonly isSealed: boolean;
}

/** Returns the path of the database that a side file belongs to, or the path itself. */
export function databaseOf(path: Path): Path {
  return path.replace(SIDE_SUFFIX, "");
}

/** Returns the paths that hold one database's content together. SQLite rebuilds a `-shm` file from them. */
export function partsOf(path: Path): Path[] {
  const database = databaseOf(path);
  return path.endsWith("-shm") ? [path] : [database, `${database}-journal`, `${database}-wal`];
}

/** Removing this file commits a transaction that wrote to several attached databases. */
export function isSuperJournal(path: Path): boolean {
  return /-mj[0-9A-F]{9}$/.test(path);
}

/** Returns the header of a journal that SQLite would roll back after a crash. */
export function hotJournalHeader(disk: LocalDirectory, path: Path): Uint8Array | undefined {
  if (!path.endsWith("-journal")) return undefined;
  const header = startOf(disk, path, JOURNAL_HEADER_BYTES);
  return hasJournalMagic(header) ? header : undefined;
}

/** Returns the directory in which a super-journal's transaction ran, if that was not this one. */
export function foreignDirectoryOf(disk: LocalDirectory, superJournal: Path): Path | undefined {
  const [first = ""] = Buffer.from(startOf(disk, superJournal, PATH_BYTES_MAX)).toString("latin1").split(
    "\0",
  );
  return first.startsWith("/") && !first.startsWith(`${disk.path}/`) ? parentOf(first) : undefined;
}

export function isWal(disk: LocalDirectory, path: Path): boolean {
  return frameBytesOf(startOf(disk, path, WAL_HEADER_BYTES)) !== undefined;
}

export function isInWalMode(disk: LocalDirectory, database: Path): boolean {
  return isWalHeader(startOf(disk, database, HEADER_BYTES));
}

export function isDatabase(disk: LocalDirectory, path: Path): boolean {
  return pageSizeOf(startOf(disk, path, HEADER_BYTES)) !== undefined;
}

/**
 * Returns the last commit frame that a write to a WAL has finished. The kernel may split a write anywhere.
 * @param unsealedAt the commit frame that is finished by its header instead of its page, if any
 */
export function finishedCommit(
  wal: LocalFile,
  at: number,
  length: number,
  unsealedAt: number | undefined,
): CommitFrame | undefined {
  const walHeader = read(wal, 0, WAL_HEADER_BYTES);
  const frameBytes = frameBytesOf(walHeader);
  if (frameBytes === undefined) return undefined;
  const salt = walHeader.subarray(WalHeader.salt, WalHeader.salt + SALT_BYTES);
  const firstFrame = Math.max(0, Math.floor((at - WAL_HEADER_BYTES) / frameBytes));
  let found: CommitFrame | undefined;
  for (let start = WAL_HEADER_BYTES + firstFrame * frameBytes; start < at + length; start += frameBytes) {
    const ends = [start + frameBytes, ...start === unsealedAt ? [start + FRAME_HEADER_BYTES] : []];
    if (!ends.some((end) => at < end && end <= at + length)) continue;
    const header = read(wal, start, FRAME_HEADER_BYTES);
    if (uint32At(header, FrameHeader.pageCount) === 0) continue;
    const ownSalt = header.subarray(FrameHeader.salt, FrameHeader.salt + SALT_BYTES);
    const isSealed = Buffer.compare(ownSalt, salt) === 0;
    if (isSealed || !found?.isSealed) found = { at: start, isSealed };
  }
  return found;
}

function frameBytesOf(walHeader: Uint8Array): number | undefined {
  return WalLayout.of(walHeader)?.frameBytes;
}

/** Returns zeros in place of missing bytes, and of a missing file. */
function startOf(disk: LocalDirectory, path: Path, length: number): Uint8Array {
  if (typeOf(disk.status(path)) !== "file") return new Uint8Array(length);
  using file = disk.open(path, "read");
  return read(file, 0, length);
}
