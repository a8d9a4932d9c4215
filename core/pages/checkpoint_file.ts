import { assert } from "../base/assert.ts";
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
  /** The pages to copy, in ascending order. */
  readonly pageNumbers: ArrayLike<PageNumber>;
  readonly positions: ArrayLike<LogPosition>;
  readonly checksums: ArrayLike<number>;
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
  const file = disk.openFile(databaseFile(name), "write");
  let sums: SumsCopy | undefined;
  try {
    sums = new SumsCopy(disk, copy, name);
    new PageCopy(file, log, copy, sums).run();
    await file.sync();
    await sums.writer.finish();
  } catch (error) {
    if (isDiskFull(error)) giveBack(file, copy, sums);
    throw error;
  } finally {
    sums?.close();
    file.close();
  }
  await disk.syncDirectory("db");
}

/**
 * Releases the disk space that an incomplete copy used. The space is needed for the Raft log and for writes
 * that shrink a database.
 */
function giveBack(file: DiskFile, { record, pageSize }: CheckpointCopy, sums: SumsCopy | undefined): void {
  const size = (record?.pageCount ?? 0) * pageSize;
  if (file.size() > size) file.truncate(size);
  sums?.writer.discard();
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
  readonly #zeros: Uint8Array;
  readonly #zeroSum: number;
  /** The number of existing pages to keep. The copy may still overwrite some of them. */
  readonly #keepPageCount: number;

  constructor(file: DiskFile, log: LogBytes, copy: CheckpointCopy, sums: SumsCopy) {
    this.#file = file;
    this.#log = log;
    this.#copy = copy;
    this.#sums = sums;
    this.#page = new Uint8Array(copy.pageSize);
    this.#zeros = new Uint8Array(copy.pageSize);
    this.#zeroSum = crc32(this.#zeros);
    // Ignore any pages that an incomplete copy appended.
    this.#keepPageCount = Math.min(copy.keepPageCount, copy.record?.pageCount ?? 0);
  }

  run(): void {
    const { pageSize, pageCount, pageNumbers } = this.#copy;
    let next = 1;
    for (let i = 0; i < pageNumbers.length; i++) {
      const pageNumber = pageNumbers[i] as PageNumber;
      assert(pageNumber >= next, () => `Page ${pageNumber} of a checkpoint comes after ${next - 1}`);
      this.#leave(next, pageNumber);
      this.#copyPage(pageNumber, i);
      next = pageNumber + 1;
    }
    this.#leave(next, pageCount + 1);
    this.#file.truncate(pageCount * pageSize);
  }

  #copyPage(pageNumber: PageNumber, i: number): void {
    const page = this.#page;
    const position = this.#copy.positions[i] as LogPosition;
    this.#log.readAt(position, page);
    const expected = this.#copy.checksums[i] as number;
    if (crc32(page) !== expected) {
      throw new PageCorruptionError({ place: "log", position, pageNumber, at: this.#copy.index, expected });
    }
    this.#sums.writer.add(expected);
    this.#file.writeAt(page, (pageNumber - 1) * this.#copy.pageSize);
  }

  /**
   * Handles the pages in `[from, end)`, which have no version in the log. Existing pages are kept, and pages
   * that were never written are filled with zeros.
   */
  #leave(from: PageNumber, end: PageNumber): void {
    for (let pageNumber = from; pageNumber < end; pageNumber++) {
      if (pageNumber > this.#keepPageCount) {
        this.#file.writeAt(this.#zeros, (pageNumber - 1) * this.#copy.pageSize);
        this.#sums.writer.add(this.#zeroSum);
      } else {
        this.#sums.writer.add(this.#keptSum(pageNumber));
      }
    }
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
