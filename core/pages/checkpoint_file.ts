import { isDiskFull } from "../base/errors.ts";
import type { DatabaseId, LogIndex, LogPosition, PageNumber } from "../base/ids.ts";
import type { Disk, DiskFile } from "../base/ports.ts";
import { crc32 } from "../codec/crc32.ts";
import {
  type CheckpointMeta,
  databaseFile,
  nameOfDatabaseFile,
  writeCheckpointMeta,
} from "./checkpoint_meta.ts";
import { PageCorruptionError } from "./page_corruption.ts";
import { PageSumReader, PageSumWriter, sumFile } from "./page_sums.ts";
import type { PageVersion } from "./page_run.ts";
import { LIMITS } from "../base/limits.ts";

/** Pages that are adjacent in both the log and the file are copied together, up to this size. */
const EXTENT_BYTES_MAX = 256 * 1024;

/** Reads bytes of the log by position. */
interface LogBytes {
  readAt(position: LogPosition, into: Uint8Array): void;
}

export interface CheckpointCopy {
  readonly databaseId: DatabaseId;
  /** The log index that the file reflects after the copy. */
  readonly index: LogIndex;
  readonly file: string;
  readonly pageSize: number;
  /** Size of the file afterwards, in pages. */
  readonly pageCount: number;
  /** The number of leading pages of the existing file that remain valid. */
  readonly keepPageCount: number;
  /** Returns the version to copy, or undefined if the log has none for this page. */
  readonly versionOf: (pageNumber: PageNumber) => PageVersion | undefined;
  /**
   * The file's current checkpoint record, which gives the number of valid pages and whether they have
   * checksums. After a crash, the file may have more pages than the record says. Missing checksums are
   * computed from the file. If there is no record, no page is valid.
   */
  readonly record: CheckpointMeta | undefined;
}

/**
 * Copies page versions from the log into the `.db` file and their checksums into the `.sum` file, and syncs
 * both. It runs in an executor. The copy is idempotent, and the log keeps the pages until the checkpoint is
 * recorded (promise 3). A retry is therefore safe after any crash or error. Errors other than those below are
 * fatal to the process.
 * @throws PageCorruptionError if a page in the log is corrupt; do not record the checkpoint, and retry after
 * the repair
 * @throws NodeError `disk_full`; do not record the checkpoint, and retry when there is space
 */
export async function copyPages(disk: Disk, log: LogBytes, copy: CheckpointCopy): Promise<void> {
  const name = nameOfDatabaseFile(copy.file);
  if (copy.record !== undefined) {
    // Record the target index before overwriting any page. After a crash, this record prevents older views
    // from reading the partly updated file.
    await writeCheckpointMeta(disk, name, { ...copy.record, copiedThrough: copy.index });
  }
  await writePages(disk, log, copy, name);
}

/**
 * Like `copyPages`, but writes to new files that start as a copy of the `.db` file. The source is not read or
 * verified, so the file system can share blocks between the source and the copy. A corrupt page is copied
 * along with its expected checksum, and is detected and repaired later as usual.
 */
export async function copyBranch(
  disk: Disk,
  log: LogBytes,
  copy: CheckpointCopy,
  into: string,
): Promise<void> {
  if (copy.record !== undefined) disk.copyFile(copy.file, databaseFile(into));
  await writePages(disk, log, copy, into);
}

async function writePages(disk: Disk, log: LogBytes, copy: CheckpointCopy, name: string): Promise<void> {
  // The checksum file comes first, because it marks the `.db` file as the node's own after a crash.
  const sums = new SumsCopy(disk, copy, name);
  let file: DiskFile | undefined;
  try {
    if (!disk.exists(databaseFile(name))) await disk.syncDirectory("db");
    file = disk.openFile(databaseFile(name), "write");
    await new PageCopy(file, log, copy, sums).run();
    await file.sync();
    await sums.writer.finish();
  } catch (error) {
    if (isDiskFull(error)) releaseSpace(file, copy, sums);
    throw error;
  } finally {
    sums.close();
    file?.close();
  }
  await disk.syncDirectory("db");
}

/**
 * Releases the disk space that an incomplete copy used. The space is needed for the Raft log and for writes
 * that shrink a database.
 */
function releaseSpace(
  file: DiskFile | undefined,
  { record, pageSize }: CheckpointCopy,
  sums: SumsCopy,
): void {
  const size = (record?.pageCount ?? 0) * pageSize;
  if (file !== undefined && file.size() > size) file.truncate(size);
  sums.writer.discard();
}

/** The reader for the old checksums and the writer for the new ones. */
class SumsCopy {
  /** The existing file's checksums, or undefined if it has none. */
  readonly kept: PageSumReader | undefined;
  readonly writer: PageSumWriter;

  constructor(disk: Disk, { file, pageSize, record }: CheckpointCopy, into: string) {
    this.kept = record?.hasSums === true ? new PageSumReader(disk, nameOfDatabaseFile(file)) : undefined;
    this.writer = new PageSumWriter(disk, sumFile(into), pageSize);
  }

  close(): void {
    this.kept?.close();
    this.writer.close();
  }
}

class PageCopy {
  readonly #file: DiskFile;
  readonly #log: LogBytes;
  readonly #copy: CheckpointCopy;
  readonly #sums: SumsCopy;
  readonly #page: Uint8Array;
  readonly #extent: Uint8Array;
  readonly #zeros: Uint8Array;
  readonly #zeroSum: number;
  /** The number of existing pages to keep. The copy may still overwrite some of them. */
  readonly #keepPageCount: number;
  #unsyncedBytes = 0;

  constructor(file: DiskFile, log: LogBytes, copy: CheckpointCopy, sums: SumsCopy) {
    this.#file = file;
    this.#log = log;
    this.#copy = copy;
    this.#sums = sums;
    this.#extent = new Uint8Array(Math.min(EXTENT_BYTES_MAX, copy.pageCount * copy.pageSize));
    this.#page = this.#extent.subarray(0, copy.pageSize);
    this.#zeros = new Uint8Array(copy.pageSize);
    this.#zeroSum = crc32(this.#zeros);
    // Ignore any pages that an incomplete copy appended.
    this.#keepPageCount = Math.min(copy.keepPageCount, copy.record?.pageCount ?? 0);
  }

  async run(): Promise<void> {
    const { pageSize, pageCount, versionOf } = this.#copy;
    for (let pageNumber = 1; pageNumber <= pageCount;) {
      const version = versionOf(pageNumber);
      if (version === undefined) this.#keepOrZero(pageNumber++);
      else pageNumber += this.#copyExtent(pageNumber, version);
      if (this.#unsyncedBytes < LIMITS.unsyncedBytesMax) continue;
      this.#unsyncedBytes = 0;
      await this.#file.sync();
    }
    this.#file.truncate(pageCount * pageSize);
  }

  /** Copies a page and the pages that follow it in the log. Returns their number. */
  #copyExtent(first: PageNumber, version: PageVersion): number {
    const { pageSize, pageCount, versionOf, index } = this.#copy;
    const versions = [version];
    while (versions.length * pageSize < this.#extent.length && first + versions.length <= pageCount) {
      const next = versionOf(first + versions.length);
      if (next?.position !== version.position + versions.length * pageSize) break;
      versions.push(next);
    }
    const bytes = this.#extent.subarray(0, versions.length * pageSize);
    this.#log.readAt(version.position, bytes);
    versions.forEach(({ position, checksum: expected }, i) => {
      if (crc32(bytes.subarray(i * pageSize, (i + 1) * pageSize)) !== expected) {
        throw new PageCorruptionError({ place: "log", position, pageNumber: first + i, at: index, expected });
      }
      this.#sums.writer.add(expected);
    });
    this.#write(first, bytes);
    return versions.length;
  }

  /** Handles a page that has no version in the log. An existing page is kept, and a new one is filled with zeros. */
  #keepOrZero(pageNumber: PageNumber): void {
    if (pageNumber <= this.#keepPageCount) return this.#sums.writer.add(this.#keptSum(pageNumber));
    this.#write(pageNumber, this.#zeros);
    this.#sums.writer.add(this.#zeroSum);
  }

  #write(pageNumber: PageNumber, bytes: Uint8Array): void {
    this.#file.writeAt(bytes, (pageNumber - 1) * this.#copy.pageSize);
    this.#unsyncedBytes += bytes.length;
  }

  #keptSum(pageNumber: PageNumber): number {
    // If the `.sum` file lacks this checksum, store 0 instead of recomputing it. The next read of the page
    // then reports corruption.
    if (this.#sums.kept !== undefined) return this.#sums.kept.get(pageNumber) ?? 0;
    const read = this.#file.readAt(this.#page, (pageNumber - 1) * this.#copy.pageSize);
    this.#page.fill(0, read);
    return crc32(this.#page);
  }
}
