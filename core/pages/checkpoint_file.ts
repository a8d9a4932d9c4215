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
export interface LogBytes {
  readAt(position: LogPosition, into: Uint8Array): void;
}

export interface CheckpointCopy {
  readonly databaseId: DatabaseId;
  /** What the copy is the state at. */
  readonly index: LogIndex;
  readonly file: string;
  readonly pageSize: number;
  /** Size of the file afterwards, in pages. */
  readonly pageCount: number;
  /** What the file holds beyond so many pages is void. */
  readonly keepPageCount: number;
  /** Ascending. */
  readonly pageNumbers: ArrayLike<PageNumber>;
  readonly positions: ArrayLike<LogPosition>;
  readonly checksums: ArrayLike<number>;
  /**
   * What the record beside the file says: how many of its pages count (more may be there after a crash), and whether they
   * have checksums; if not, these are computed from the file. Undefined: there is no record, and no page counts.
   */
  readonly record: CheckpointMeta | undefined;
}

/**
 * Copies page versions from the log into the `.db` file, their checksums into the file beside it, and makes both durable.
 * Safe to repeat after a crash or an error at any point: the same bytes go to the same places, and the log keeps them
 * until the index is recorded (promise 3). Runs on an executor. Other errors than these are fatal to the process.
 *
 * @throws PageDamageError for a damaged page of the log: nothing may be recorded, the copy is repeated after the repair
 * @throws NodeError `disk_full`: nothing may be recorded, the copy is repeated when there is room
 */
export async function copyPages(disk: Disk, log: LogBytes, copy: CheckpointCopy): Promise<void> {
  const name = nameOfDatabaseFile(copy.file);
  if (copy.record !== undefined) {
    // Before the first page changes: after a crash nothing older may be shown from the file.
    await writeCheckpointMeta(disk, name, { ...copy.record, copiedThrough: copy.index });
  }
  await writePages(disk, log, copy, name);
}

/**
 * The same into new files, which begin as a copy of the `.db` file. That file is not read here, so that both may share their blocks: a
 * damaged page comes along with the checksum that it should have, and is found and repaired as in any other file.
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

/** Room that an unfinished copy has taken is needed for better: for the log, and for what makes databases smaller. */
function giveBack(file: DiskFile, { record, pageSize }: CheckpointCopy, sums: SumsCopy | undefined): void {
  const size = (record?.pageCount ?? 0) * pageSize;
  if (file.size() > size) file.truncate(size);
  sums?.writer.discard();
}

/** The checksums before and after. */
class SumsCopy {
  /** Of the file as it was; undefined: not known. */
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
  /** Pages of the file that stay as they are unless they are copied. */
  readonly #keepPageCount: number;

  constructor(file: DiskFile, log: LogBytes, copy: CheckpointCopy, sums: SumsCopy) {
    this.#file = file;
    this.#log = log;
    this.#copy = copy;
    this.#sums = sums;
    this.#page = new Uint8Array(copy.pageSize);
    this.#zeros = new Uint8Array(copy.pageSize);
    this.#zeroSum = crc32(this.#zeros);
    // What an unfinished copy appended counts as never written.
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

  /** The pages from `from` up to `end` are not copied: they stay, or no entry carried them, and they read as zeros. */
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
    // A checksum that is lost stays wrong: the next read of the page finds it.
    if (this.#sums.kept !== undefined) return this.#sums.kept.get(pageNumber) ?? 0;
    const read = this.#file.readAt(this.#page, (pageNumber - 1) * this.#copy.pageSize);
    this.#page.fill(0, read);
    return crc32(this.#page);
  }
}
