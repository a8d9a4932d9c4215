/**
 * `db/NAME.sum` holds the CRC-32 of each page of `db/NAME.db`. Checkpoints write both files, and every page
 * read from the `.db` file is verified against its checksum. README.md has the byte layout.
 */
import type { PageNumber } from "../base/ids.ts";
import type { Disk, DiskFile } from "../base/ports.ts";
import type { RecentMap } from "../base/collections/recent_map.ts";
import { ByteWriter } from "../codec/byte_writer.ts";
import { crc32 } from "../codec/crc32.ts";

/** "WSUM", read as a little-endian number. */
const MAGIC = 0x4d55_5357;
/** The file format version. A version 2 checkpoint record says whether such a file exists. */
const PAGE_SUMS_VERSION = 1;
export const SUMS_HEADER_BYTES = 16;
export const SUM_BYTES = 4;
const CRC_OFFSET = 12;

/** Checksums per block, the unit of I/O. A 4 KiB block covers 4 MiB of 4 KiB pages. */
const BLOCK_SUMS = 1_024;
const BLOCK_BYTES = BLOCK_SUMS * SUM_BYTES;
/**
 * Maximum number of blocks cached per reader. A full cache uses 256 KiB and covers 256 MiB of pages. An
 * executor has one reader per open database.
 */
const BLOCKS_KEPT_MAX = 64;
/** An estimate of the JavaScript objects for a shared block. */
const BLOCK_OBJECT_BYTES = 448;

/** The place of one checkpoint's checksums in a cache that outlives their readers. */
interface SharedSums {
  readonly cache: RecentMap<string, SumBlock>;
  readonly key: string;
}

export interface SumBlock {
  readonly bytes: Uint8Array<ArrayBuffer>;
  readonly sums: DataView;
  /** The number of checksums in the block. */
  readonly count: number;
}

const NO_SUMS: SumBlock = { bytes: new Uint8Array(0), sums: new DataView(new ArrayBuffer(0)), count: 0 };

/** Whether the path exists and starts like a checksum file. */
export function isSumFile(disk: Disk, path: string): boolean {
  if (!disk.exists(path)) return false;
  const file = disk.openFile(path, "read");
  try {
    const start = new Uint8Array(4);
    file.readAt(start, 0);
    return new DataView(start.buffer).getUint32(0, true) === MAGIC;
  } finally {
    file.close();
  }
}

export function sumFile(name: string): string {
  return `db/${name}.sum`;
}

/** Nothing reads the header, so a corrupt one is harmless. The next checkpoint rewrites it. */
export function encodeSumsHeader(pageSize: number): Uint8Array {
  const fields = new ByteWriter(CRC_OFFSET).u32(MAGIC).u16(PAGE_SUMS_VERSION).u16(0).u32(pageSize).finish();
  return new ByteWriter(SUMS_HEADER_BYTES).bytes(fields).u32(crc32(fields)).finish();
}

/**
 * Reads page checksums and caches them in blocks until `close`. The reader does not notice if a checkpoint
 * replaces the file in the meantime. That is safe because the changed pages are still read from the log.
 */
export class PageSumReader {
  readonly #disk: Disk;
  readonly #path: string;
  #file: DiskFile | undefined;
  /** Cached blocks by block number, oldest first. */
  readonly #blocks = new Map<number, SumBlock>();
  readonly #shared: SharedSums | undefined;

  /** @param shared used if the file has less than one block, so that the next reader need not open it */
  constructor(disk: Disk, name: string, shared?: SharedSums) {
    this.#shared = shared;
    const known = shared?.cache.get(shared.key);
    if (known !== undefined) this.#blocks.set(0, known);
    this.#disk = disk;
    this.#path = sumFile(name);
  }

  /** Returns the page's expected checksum, or undefined if the file does not have it. */
  get(pageNumber: PageNumber): number | undefined {
    const number = Math.floor((pageNumber - 1) / BLOCK_SUMS);
    const block = this.#blocks.get(number) ?? this.#load(number);
    const i = pageNumber - 1 - number * BLOCK_SUMS;
    return i < block.count ? block.sums.getUint32(i * SUM_BYTES, true) : undefined;
  }

  #load(number: number): SumBlock {
    if (this.#file === undefined && !this.#disk.exists(this.#path)) return NO_SUMS;
    this.#file ??= this.#disk.openFile(this.#path, "read");
    const space = this.#takeSpace();
    const read = this.#file.readAt(space, offsetOf(number * BLOCK_SUMS + 1));
    const isSmall = number === 0 && read < BLOCK_BYTES;
    const bytes = isSmall ? space.slice(0, read) : space;
    const block = { bytes, sums: new DataView(bytes.buffer), count: Math.floor(read / SUM_BYTES) };
    this.#blocks.set(number, block);
    if (isSmall) this.#shared?.cache.set(this.#shared.key, block, read + BLOCK_OBJECT_BYTES);
    return block;
  }

  /**
   * Returns a buffer for one block. If the cache is full, its oldest buffer is reused, because allocating a
   * buffer costs as much as reading the block.
   */
  #takeSpace(): Uint8Array<ArrayBuffer> {
    const [oldest] = this.#blocks;
    if (this.#blocks.size < BLOCKS_KEPT_MAX || oldest === undefined) return new Uint8Array(BLOCK_BYTES);
    this.#blocks.delete(oldest[0]);
    const { bytes } = oldest[1];
    return bytes.length === BLOCK_BYTES ? bytes : new Uint8Array(BLOCK_BYTES);
  }

  /** Closes the file and clears the cache. The next `get` reopens it. */
  close(): void {
    this.closeFile();
    this.#blocks.clear();
  }

  /** Closes the file but keeps the cache. */
  closeFile(): void {
    this.#file?.close();
    this.#file = undefined;
  }
}

/**
 * Writes all checksums to a new file in page order, and then replaces the old file. Updating in place would
 * be unsafe: a torn write could destroy the checksums of unchanged pages, which are stored nowhere else.
 */
export class PageSumWriter {
  readonly #disk: Disk;
  readonly #path: string;
  readonly #file: DiskFile;
  readonly #block = new DataView(new ArrayBuffer(BLOCK_BYTES));
  /** The number of buffered checksums. `#pageCount` also includes those already written. */
  #count = 0;
  #pageCount = 0;

  constructor(disk: Disk, path: string, pageSize: number) {
    this.#disk = disk;
    this.#path = path;
    this.#file = disk.openFile(temporaryPath(this.#path), "write");
    try {
      this.#file.truncate(0);
      this.#file.writeAt(encodeSumsHeader(pageSize), 0);
    } catch (error) {
      this.#file.close();
      throw error;
    }
  }

  /** Releases the space used by an incomplete file. */
  discard(): void {
    this.#file.truncate(0);
  }

  /** Adds the checksum of the next page. */
  add(sum: number): void {
    this.#block.setUint32(this.#count * SUM_BYTES, sum, true);
    this.#count++;
    this.#pageCount++;
    if (this.#count === BLOCK_SUMS) this.#flush();
  }

  /** Syncs the new file and renames it over the old one. The caller must sync the directory. */
  async finish(): Promise<void> {
    this.#flush();
    await this.#file.sync();
    this.#disk.rename(temporaryPath(this.#path), this.#path);
  }

  close(): void {
    this.#file.close();
  }

  #flush(): void {
    const first = this.#pageCount - this.#count + 1;
    this.#file.writeAt(new Uint8Array(this.#block.buffer, 0, this.#count * SUM_BYTES), offsetOf(first));
    this.#count = 0;
  }
}

function temporaryPath(path: string): string {
  return `${path}.tmp`;
}

function offsetOf(pageNumber: PageNumber): number {
  return SUMS_HEADER_BYTES + (pageNumber - 1) * SUM_BYTES;
}
