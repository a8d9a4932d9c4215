/** Recognizes SQLite's databases, journals and WALs among ordinary files. */
import { HEADER_BYTES, isWalHeader, pageSizeOf } from "../../../pages/database_header.ts";
import { bytesAt, isZeros } from "../../sqlite_format/file_bytes.ts";
import { hasJournalMagic, JOURNAL_HEADER_BYTES, JOURNAL_MAGIC } from "../../sqlite_format/journal_format.ts";
import { WAL_HEADER_BYTES, WalLayout } from "../../sqlite_format/wal_format.ts";
import { SIDE_SUFFIX } from "../exclusions.ts";
import type { LocalDirectory } from "../ports.ts";
import { type Path, typeOf } from "../stored_format.ts";

/** The size of every database is a multiple of this. */
export const PAGE_BYTES_MIN = 512;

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

/**
 * SQLite would roll a `hot` journal back after a crash. An `inactive` one is missing, has ended, or was not synced yet.
 * An `unreadable` one is encrypted, or is no journal.
 */
export function journalStateOf(disk: LocalDirectory, path: Path): "hot" | "inactive" | "unreadable" {
  if (!path.endsWith("-journal")) return "inactive";
  const start = startOf(disk, path, JOURNAL_MAGIC.length);
  return hasJournalMagic(start) ? "hot" : isZeros(start) ? "inactive" : "unreadable";
}

/** Whether a journal or a WAL has a header. A journal that was not synced yet lacks only its magic. */
export function hasBegun(disk: LocalDirectory, path: Path): boolean {
  return !isZeros(startOf(disk, path, JOURNAL_HEADER_BYTES));
}

export function isWal(disk: LocalDirectory, path: Path): boolean {
  return WalLayout.of(startOf(disk, path, WAL_HEADER_BYTES)) !== undefined;
}

export function isInWalMode(disk: LocalDirectory, database: Path): boolean {
  return isWalHeader(startOf(disk, database, HEADER_BYTES));
}

export function isDatabase(disk: LocalDirectory, path: Path): boolean {
  return pageSizeOf(startOf(disk, path, HEADER_BYTES)) !== undefined;
}

/** Returns zeros in place of missing bytes, and of a missing file. */
export function startOf(disk: LocalDirectory, path: Path, length: number): Uint8Array {
  if (typeOf(disk.status(path)) !== "file") return new Uint8Array(length);
  using file = disk.open(path, "read");
  return bytesAt(file, 0, length);
}
