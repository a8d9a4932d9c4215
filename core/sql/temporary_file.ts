import type { DiskFile } from "../base/ports.ts";
import type { EngineFile } from "./engine.ts";
import type { SessionLimits } from "./session_limits.ts";
import { type SpillOptions, SpillSpace } from "./spill_space.ts";

const CHUNK_BYTES = 64 * 1024;
const ZEROS = new Uint8Array(CHUNK_BYTES);

/** The memory and disk space that a set of temporary files shares. */
export class TemporarySpace {
  /** Maximum size of the data in memory. */
  readonly bytesMax: number;
  readonly spill: SpillSpace | undefined;
  readonly #spillAfterBytes: number;
  /** Set when a write is rejected. The session resets it. */
  wasExceeded = false;
  /** Why the rejected write could not spill. */
  shortage: string | undefined;
  /** If false, memory may exceed `bytesMax`, so no write is rejected. */
  isLimited = true;
  #bytes = 0;

  constructor(bytesMax: number, spill?: SpillSpace, spillAfterBytes = 0) {
    this.bytesMax = bytesMax;
    this.spill = spill;
    this.#spillAfterBytes = spillAfterBytes;
  }

  static ofSession(options: SpillOptions, limits: SessionLimits): TemporarySpace {
    const spill = options.temporaryDisk && new SpillSpace(options.temporaryDisk, limits, options.onSpilled);
    return new TemporarySpace(limits.temporaryBytesMax, spill, limits.spillAfterBytes);
  }

  get memoryBytes(): number {
    return this.#bytes;
  }

  get shouldSpill(): boolean {
    return this.spill !== undefined && this.#bytes >= this.#spillAfterBytes;
  }

  take(bytes: number): boolean {
    if (this.isLimited && this.#bytes + bytes > this.bytesMax) {
      this.wasExceeded = true;
      this.shortage = this.spill?.describeShortage();
      return false;
    }
    this.#bytes += bytes;
    return true;
  }

  release(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/**
 * A SQLite temporary file, stored in chunks. The first chunks stay in memory outside WebAssembly, which is
 * released when the file is closed. Later ones move to disk as the file grows past them, unless the disk lacks
 * space.
 */
export class TemporaryFile implements EngineFile {
  readonly #space: TemporarySpace;
  /** An undefined chunk is in `#spilled`, at its own offset. */
  readonly #chunks: (Uint8Array | undefined)[] = [];
  #spilled: DiskFile | undefined;
  #size = 0;

  constructor(space: TemporarySpace) {
    this.#space = space;
  }

  read(into: Uint8Array, offset: number): number {
    const end = Math.min(offset + into.length, this.#size);
    for (let position = offset; position < end;) {
      const start = position % CHUNK_BYTES;
      const length = Math.min(CHUNK_BYTES - start, end - position);
      const chunk = this.#chunks[Math.floor(position / CHUNK_BYTES)];
      const at = position - offset;
      if (chunk === undefined) this.#spilled!.readAt(into.subarray(at, at + length), position);
      else into.set(chunk.subarray(start, start + length), at);
      position += length;
    }
    return Math.max(0, end - offset);
  }

  write(bytes: Uint8Array, offset: number): boolean {
    if (offset > this.#size && !this.#fillTo(offset)) return false;
    const end = offset + bytes.length;
    for (let position = offset; position < end;) {
      const length = Math.min(CHUNK_BYTES - position % CHUNK_BYTES, end - position);
      const at = position - offset;
      if (!this.#writeInChunk(bytes.subarray(at, at + length), position)) return false;
      position += length;
    }
    this.#size = Math.max(this.#size, end);
    return true;
  }

  /** Writes zeros up to `size`, because the bytes beyond the end of the file are left over from earlier use. */
  #fillTo(size: number): boolean {
    while (this.#size < size) {
      if (!this.write(ZEROS.subarray(0, Math.min(CHUNK_BYTES, size - this.#size)), this.#size)) return false;
    }
    return true;
  }

  #writeInChunk(bytes: Uint8Array, position: number): boolean {
    const number = Math.floor(position / CHUNK_BYTES);
    let chunk = this.#chunks[number];
    if (number === this.#chunks.length) chunk = this.#spillLast() ?? this.#allocate();
    else if (chunk === undefined) {
      if (this.#space.spill!.write(this.#spilled!, bytes, position)) return true;
      // A full copy-on-write file system rejects even an overwrite.
      chunk = this.#allocate();
      if (chunk !== undefined) this.#spilled!.readAt(chunk, number * CHUNK_BYTES);
    }
    if (chunk === undefined) return false;
    (this.#chunks[number] = chunk).set(bytes, position % CHUNK_BYTES);
    return true;
  }

  #allocate(): Uint8Array | undefined {
    return this.#space.take(CHUNK_BYTES) ? new Uint8Array(CHUNK_BYTES) : undefined;
  }

  /** Moves the last chunk to disk if possible, and returns its buffer for reuse. */
  #spillLast(): Uint8Array | undefined {
    const { spill, shouldSpill } = this.#space;
    const number = this.#chunks.length - 1;
    const chunk = this.#chunks[number];
    if (spill === undefined || !shouldSpill || chunk === undefined) return undefined;
    const file = this.#spilled ??= spill.open();
    if (file === undefined || !spill.write(file, chunk, number * CHUNK_BYTES)) return undefined;
    this.#chunks[number] = undefined;
    return chunk;
  }

  truncate(size: number): void {
    this.#size = Math.min(size, this.#size);
    for (const chunk of this.#chunks.splice(Math.ceil(this.#size / CHUNK_BYTES))) {
      if (chunk !== undefined) this.#space.release(CHUNK_BYTES);
    }
    if (this.#spilled === undefined || this.#chunks.includes(undefined)) return;
    this.#space.spill!.close(this.#spilled);
    this.#spilled = undefined;
  }

  size(): number {
    return this.#size;
  }

  committed(): void {}

  close(): void {
    this.truncate(0);
  }
}
