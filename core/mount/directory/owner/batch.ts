/** Turns a backlog into SQL. It reads the disk without waiting, so a batch is the directory at one instant. */
import { crc32 } from "../../../codec/crc32.ts";
import type { Backlog, FileChange } from "./backlog.ts";
import { type ChunkChange, encodeChanges, LARGE_FILE_BYTES, runsOf } from "../standby/chunk_changes.ts";
import { ChunkHashes, hashOf, isZero } from "../chunk_hashes.ts";
import { type Entry, type Shipment, stampOf } from "../entry.ts";
import { ChangedUnderneath } from "../errors.ts";
import type { Statement } from "./page_sql.ts";
import type { LocalFile, LocalStatus } from "../ports.ts";
import { bytesOfPath, CHUNK_BITS, CHUNK_BYTES, FILES_FORMAT, type Path } from "../stored_format.ts";
import { topModeOf } from "../top_mode.ts";
import type { WorkingCopy } from "../working_copy.ts";

/** A standby that is further behind compares every file instead. */
const CHANGES_KEPT = 5_000;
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
  readonly shipments: Map<Entry, Shipment> = new Map();
  /** The number of chunks that it stores of each file that has a name. */
  readonly chunkCounts: Map<Path, number> = new Map();
  chunkCount = 0;
  readonly #copy: WorkingCopy;
  readonly #paths: Path[] = [];
  readonly #chunkChanges = new Map<Path, ChunkChange>();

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
    if (backlog.completes) {
      statements.push(["UPDATE directory SET is_complete = 1, format = ?", FILES_FORMAT]);
    }
    if (backlog.hasTopMode) statements.push([`PRAGMA user_version = ${topModeOf(copy.disk)}`]);
    const paths = encodeChanges(this.#paths, this.#chunkChanges);
    statements.push(["INSERT INTO changes VALUES (?, ?, ?)", version, lastInode, paths]);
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
      return entry.stopSendingAhead();
    }
    const shipment: Shipment = {
      inode: entry.inode,
      stamp: stampOf(status),
      cut: undefined,
      hashes: new Map(),
    };
    if (entry.type === "file") {
      if (entry.paths.length === 0) this.statements.push([PUT_GARBAGE, entry.inode]);
      else if (entry.isStored) this.statements.push(["DELETE FROM garbage WHERE inode = ?", entry.inode]);
      if (file !== undefined) this.#addContent(entry, change, file, shipment);
      if (entry.paths.length > 0) this.#listChunks(entry, shipment, status.size);
    } else if (entry.type === "symlink") {
      shipment.hashes.set(0, ChunkHashes.ofLink(this.#copy.disk, path).get(0));
    }
    entry.beginShipment(this.version, shipment);
    this.#addRows(entry, status);
    this.shipments.set(entry, shipment);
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

  #addContent(entry: Entry, { chunks, smallestSize }: FileChange, file: LocalFile, shipment: Shipment): void {
    const { size } = file.status();
    if (smallestSize < Infinity && entry.isStored) {
      const first = Math.floor(smallestSize / CHUNK_BYTES);
      shipment.cut = first;
      this.cuts.push([entry.inode, first]);
      chunks.add(first);
    }
    const numbers = [...chunks].filter((number) => number * CHUNK_BYTES < size).sort((a, b) => a - b);
    for (const number of numbers) {
      const bytes = new Uint8Array(Math.min(CHUNK_BYTES, size - number * CHUNK_BYTES));
      file.readAt(bytes, number * CHUNK_BYTES);
      const data = isZero(bytes) ? new Uint8Array(0) : bytes;
      this.statements.push([PUT_CHUNK, entry.inode, number, this.version, crc32(data), data]);
      shipment.hashes.set(number, hashOf(data));
    }
    this.chunkCount += numbers.length;
  }

  #listChunks({ path, inode, version }: Entry, { cut, hashes }: Shipment, size: number): void {
    if (hashes.size > 0) this.chunkCounts.set(path, hashes.size);
    if (size < LARGE_FILE_BYTES || version === 0) return;
    this.#chunkChanges.set(path, { inode, previous: version, cut, runs: runsOf(hashes.keys()) });
  }

  #addRows(entry: Entry, { mode, uid, gid, size, modifiedNs }: LocalStatus): void {
    const { inode, truncated, type } = entry;
    const time = modifiedNs > TIME_NS_MAX
      ? TIME_NS_MAX
      : modifiedNs < -TIME_NS_MAX
      ? -TIME_NS_MAX
      : modifiedNs;
    for (const path of entry.paths) {
      const { disk, journalMarks } = this.#copy;
      const text = type === "symlink" ? disk.readLink(path) : type === "file" && journalMarks.targetOf(path);
      const target = text ? bytesOfPath(text) : null;
      const attributes = [mode, uid, gid, type === "directory" ? 0 : size, time, target];
      this.statements.push([PUT_FILE, bytesOfPath(path), inode, this.version, truncated, ...attributes]);
      this.#paths.push(path);
    }
  }
}
