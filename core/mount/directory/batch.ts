/** Turns a backlog into SQL. It reads the disk without waiting, so a batch is the directory at one instant. */
import { crc32 } from "../../codec/crc32.ts";
import type { Backlog, FileChange } from "./backlog.ts";
import { isZero } from "./content_check.ts";
import { ChangedUnderneath } from "./errors.ts";
import type { Statement } from "./page_sql.ts";
import type { LocalFile, LocalStatus } from "./ports.ts";
import { bytesOfPath, CHUNK_BITS, CHUNK_BYTES, type Path } from "./stored_format.ts";
import { type Entry, stampOf, type WorkingCopy } from "./working_copy.ts";

/** A standby that is further behind, or that meets a longer list of paths, compares every file instead. */
const CHANGES_KEPT = 5_000;
const LISTED_PATH_BYTES_MAX = 256 * 1024;
/** Old changes are deleted together, because doing so changes another page. */
const TRIM_EVERY = 100;
/** SQLite's integers reach from the year 1677 to 2262. */
const TIME_NS_MAX = 2n ** 63n - 1n;

/** Unlike REPLACE, an update of the same length changes only the pages that differ. */
const PUT_CHUNK = `INSERT INTO chunks VALUES ((?1 << ${CHUNK_BITS}) + ?2, ?3, ?4, ?5)
  ON CONFLICT DO UPDATE SET version = excluded.version, checksum = excluded.checksum, data = excluded.data`;
const PUT_FILE = "REPLACE INTO files VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
const PUT_GARBAGE = "INSERT OR IGNORE INTO garbage VALUES (?)";

export class Batch {
  /** The inodes that were made shorter, with the first chunk to delete before the statements run. */
  readonly cuts: [inode: number, first: number][] = [];
  readonly statements: Statement[] = [];
  /** The stamp that each entry has once the batch has committed. */
  readonly stamps: Map<Entry, string> = new Map();
  chunkCount = 0;
  readonly #copy: WorkingCopy;
  readonly #paths: Path[] = [];

  constructor(copy: WorkingCopy, backlog: Backlog, readonly version: number, lastInode: number) {
    this.#copy = copy;
    const { statements } = this;
    for (const path of backlog.removedPaths) {
      if (copy.byPath.has(path)) continue;
      statements.push(["DELETE FROM files WHERE path = ?", bytesOfPath(path)]);
      this.#paths.push(path);
    }
    for (const inode of backlog.droppedInodes) statements.push([PUT_GARBAGE, inode]);
    for (const [entry, change] of backlog.files) this.#add(entry, change);
    if (backlog.completes) statements.push(["UPDATE directory SET is_complete = 1"]);
    statements.push(["INSERT INTO changes VALUES (?, ?, ?)", version, lastInode, listOf(this.#paths)]);
    if (version % TRIM_EVERY === 0) {
      statements.push(["DELETE FROM changes WHERE version <= ?", version - CHANGES_KEPT]);
    }
  }

  #add(entry: Entry, change: FileChange): void {
    const path = entry.paths[0] ?? entry.source;
    // It was dropped after a batch failed.
    if (path === undefined) return;
    // Opening a file without read permission changes its stamp, so that comes first.
    using file = this.#openIfNeeded(entry, change, path);
    const status = file?.status() ?? this.#copy.disk.status(path);
    if (status?.identity !== entry.identity || entry.wasBypassed(status)) {
      if (entry.paths.length > 0) throw new ChangedUnderneath(path);
      entry.source = undefined;
      return;
    }
    if (entry.type === "file") {
      if (entry.paths.length === 0) this.statements.push([PUT_GARBAGE, entry.inode]);
      else if (entry.isStored) this.statements.push(["DELETE FROM garbage WHERE inode = ?", entry.inode]);
      if (file !== undefined) this.#addContent(entry, change, file, status.size);
      entry.isStored = true;
    }
    this.#addRows(entry, status);
    this.stamps.set(entry, stampOf(status));
  }

  #openIfNeeded(
    { identity }: Entry,
    { chunks, smallestSize }: FileChange,
    path: Path,
  ): LocalFile | undefined {
    const { disk } = this.#copy;
    const hasContent = chunks.size > 0 || smallestSize < Infinity;
    return hasContent && disk.status(path)?.identity === identity ? disk.open(path, "read") : undefined;
  }

  #addContent(entry: Entry, { chunks, smallestSize }: FileChange, file: LocalFile, size: number): void {
    if (smallestSize < Infinity && entry.isStored) {
      const first = Math.floor(smallestSize / CHUNK_BYTES);
      entry.truncated = this.version;
      this.cuts.push([entry.inode, first]);
      chunks.add(first);
    }
    const numbers = [...chunks].filter((number) => number * CHUNK_BYTES < size).sort((a, b) => a - b);
    for (const number of numbers) {
      const bytes = new Uint8Array(Math.min(CHUNK_BYTES, size - number * CHUNK_BYTES));
      file.readAt(bytes, number * CHUNK_BYTES);
      const data = isZero(bytes) ? new Uint8Array(0) : bytes;
      this.statements.push([PUT_CHUNK, entry.inode, number, this.version, crc32(data), data]);
    }
    this.chunkCount += numbers.length;
  }

  #addRows(entry: Entry, { mode, uid, gid, size, modifiedNs }: LocalStatus): void {
    const { inode, truncated, type } = entry;
    const time = modifiedNs > TIME_NS_MAX
      ? TIME_NS_MAX
      : modifiedNs < -TIME_NS_MAX
      ? -TIME_NS_MAX
      : modifiedNs;
    for (const path of entry.paths) {
      const target = type === "symlink" ? bytesOfPath(this.#copy.disk.readLink(path)) : null;
      const attributes = [mode, uid, gid, type === "directory" ? 0 : size, time, target];
      this.statements.push([PUT_FILE, bytesOfPath(path), inode, this.version, truncated, ...attributes]);
      this.#paths.push(path);
    }
  }
}

function listOf(paths: readonly Path[]): string | null {
  if (paths.reduce((sum, path) => sum + path.length, 0) > LISTED_PATH_BYTES_MAX) return null;
  return JSON.stringify(paths.map((path) => bytesOfPath(path).toString("hex")));
}
