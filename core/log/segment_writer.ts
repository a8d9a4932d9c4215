import { assert } from "../base/assert.ts";
import { isDiskFull } from "../base/errors.ts";
import type { LogIndex, LogPosition } from "../base/ids.ts";
import type { Disk, DiskFile } from "../base/ports.ts";
import { crc32 } from "../codec/crc32.ts";
import type { Entry } from "../raft/message.ts";
import { chainHashOfBody, RECORD_HEADER_BYTES, recordSize, writeRecordHeader } from "./record.ts";
import { encodeSegmentHeader, type SegmentHeader, segmentPath } from "./segment_header.ts";
import type { SegmentInfo } from "./segment_table.ts";

/**
 * Maximum bytes buffered for one write. A write of this size takes about 10 ms. A larger entry is written on
 * its own.
 */
const WRITE_BYTES_MAX = 8 * 1024 * 1024;
const BUFFER_BYTES_MIN = 128 * 1024;

/** In measurements, preallocation paid off only for writes up to this size. */
const FILL_WRITE_BYTES_MAX = 64 * 1024;

/** Settings for preallocating a segment with zeros. */
export interface FillAhead {
  /** Bytes to preallocate at a time, or 0 to disable preallocation. */
  readonly chunkBytes: number;
  /** The file size at which preallocation stops. */
  readonly sizeMax: number;
}

const NO_FILL: FillAhead = { chunkBytes: 0, sizeMax: 0 };
let zeroBytes = new Uint8Array(0);

function zeros(count: number): Uint8Array {
  if (zeroBytes.length < count) zeroBytes = new Uint8Array(count);
  return zeroBytes.subarray(0, count);
}

/** A write buffer that all of a log's segment writers share, so that appends do not allocate. */
export class WriteBuffer {
  bytes = new Uint8Array(BUFFER_BYTES_MIN);
  view = new DataView(this.bytes.buffer);
  length = 0;

  /** Reserves `count` more bytes and returns their offset. */
  reserve(count: number): number {
    const offset = this.length;
    this.length += count;
    if (this.length > this.bytes.length) {
      const grown = new Uint8Array(Math.max(this.length, this.bytes.length * 2));
      grown.set(this.bytes.subarray(0, offset));
      this.bytes = grown;
      this.view = new DataView(grown.buffer);
    }
    return offset;
  }
}

/**
 * Writes a newly created segment file. It only appends, and never reopens an existing file, so a torn write
 * cannot corrupt durable data.
 */
export class SegmentWriter {
  readonly info: SegmentInfo;
  readonly #file: DiskFile;
  readonly #header: Uint8Array;
  readonly #buffer: WriteBuffer;
  /** The size of the file, excluding preallocated space. */
  #written = 0;
  /** The end offset of the preallocated space. */
  #filled = 0;
  #fill: FillAhead;

  /** @param path a temporary path, if the file is renamed into place later */
  constructor(
    disk: Disk,
    header: SegmentHeader,
    buffer: WriteBuffer,
    fill: FillAhead = NO_FILL,
    path?: string,
  ) {
    const { base, startPosition } = header;
    const firstIndex = base.index + 1;
    this.info = { firstIndex, startPosition, path: segmentPath(firstIndex, startPosition) };
    this.#buffer = buffer;
    this.#fill = fill;
    buffer.length = 0;
    this.#file = disk.openFile(path ?? this.info.path, "write");
    this.#header = encodeSegmentHeader(header);
    this.#add(this.#header);
  }

  /** The size of the segment, including buffered bytes. */
  get size(): number {
    return this.#written + this.#buffer.length;
  }

  get endPosition(): LogPosition {
    return this.info.startPosition + this.size;
  }

  /**
   * Buffers one record and returns the position of its header.
   *
   * @param previousHash the running hash of the preceding entry, against which this entry's hash is verified
   */
  add(entry: Entry, previousHash: number, syncedIndex: LogIndex, commitIndex: LogIndex): LogPosition {
    const size = recordSize(entry.data.length);
    if (this.#buffer.length > 0 && this.#buffer.length + size > WRITE_BYTES_MAX) this.flush();
    const position = this.info.startPosition + this.size;
    const offset = this.#buffer.reserve(size);
    const { bytes, view } = this.#buffer;
    const { index, term, type, hash, data } = entry;
    bytes.set(data, offset + RECORD_HEADER_BYTES);
    bytes.fill(0, offset + RECORD_HEADER_BYTES + data.length, offset + size);
    // Checksum the buffered copy rather than `data`. `data` may be in shared memory and could change before
    // the write.
    const body = bytes.subarray(offset + RECORD_HEADER_BYTES, offset + RECORD_HEADER_BYTES + data.length);
    const bodyCrc = crc32(body);
    assert(
      chainHashOfBody(previousHash, term, index, type, data.length, bodyCrc) === hash,
      () => `Entry ${index} does not carry the hash of its data and of the log before it`,
    );
    const header = {
      type,
      bodyLength: data.length,
      bodyCrc,
      index,
      term,
      syncedIndex,
      commitIndex,
      hash,
      position,
    };
    writeRecordHeader(bytes, view, offset, header);
    return position;
  }

  /** Writes the buffered bytes to the file. */
  flush(): void {
    const { length } = this.#buffer;
    if (length === 0) return;
    const offset = this.#written;
    this.#buffer.length = 0;
    // Advance before writing, so that the range is not reused even if the write fails.
    this.#written += length;
    this.#file.writeAt(this.#buffer.bytes.subarray(0, length), offset);
    if (length <= FILL_WRITE_BYTES_MAX) this.#fillAhead();
  }

  /**
   * Writes bytes after the last record without advancing the write position, so the next record overwrites
   * them.
   */
  writeBehind(encode: (position: LogPosition) => Uint8Array): void {
    this.#file.writeAt(encode(this.endPosition), this.#written);
  }

  /** Rewrites the unchanged segment header. */
  writeHeader(): void {
    this.#file.writeAt(this.#header, 0);
  }

  /** Rewrites a record in place. */
  writeRecord(bytes: Uint8Array, position: LogPosition): void {
    this.#file.writeAt(bytes, position - this.info.startPosition);
  }

  sync(): Promise<void> {
    return this.#file.sync();
  }

  /** Releases the space used by a failed append, whose bytes were never part of the log. */
  cutBack(size: number): void {
    this.#buffer.length = 0;
    this.#file.truncate(size);
  }

  close(): void {
    this.#file.close();
  }

  /** Preallocates space with zeros, so that syncing the next small write does not have to update the file size. */
  #fillAhead(): void {
    const { chunkBytes, sizeMax } = this.#fill;
    if (this.#written + chunkBytes / 4 <= this.#filled) return;
    const from = Math.max(this.#filled, this.#written);
    const to = Math.min(this.#written + chunkBytes, sizeMax);
    if (to <= from) return;
    try {
      this.#file.writeAt(zeros(to - from), from);
      this.#filled = to;
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      // The disk is full. Preallocation is only an optimization, so release the preallocated space.
      this.#file.truncate(from);
      this.#fill = NO_FILL;
    }
  }

  #add(bytes: Uint8Array): void {
    const offset = this.#buffer.reserve(bytes.length);
    this.#buffer.bytes.set(bytes, offset);
  }
}
