import type { EngineFile } from "./engine.ts";

const CHUNK_BYTES = 64 * 1024;

/** The byte budget shared by all temporary files of one connection. */
export class TemporarySpace {
  readonly bytesMax: number;
  /** Set when a write is rejected. The session resets it. */
  wasExceeded = false;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }

  take(bytes: number): boolean {
    if (this.#bytes + bytes > this.bytesMax) {
      this.wasExceeded = true;
      return false;
    }
    this.#bytes += bytes;
    return true;
  }

  giveBack(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/**
 * A SQLite temporary file, held in memory outside WebAssembly. Unlike instance memory, it is released when
 * the file is closed.
 */
export class TemporaryFile implements EngineFile {
  readonly #space: TemporarySpace;
  readonly #chunks: Uint8Array[] = [];
  #size = 0;

  constructor(space: TemporarySpace) {
    this.#space = space;
  }

  read(into: Uint8Array, offset: number): number {
    const end = Math.min(offset + into.length, this.#size);
    let position = offset;
    while (position < end) {
      const start = position % CHUNK_BYTES;
      const length = Math.min(CHUNK_BYTES - start, end - position);
      const chunk = this.#chunks[Math.floor(position / CHUNK_BYTES)]!;
      into.set(chunk.subarray(start, start + length), position - offset);
      position += length;
    }
    return Math.max(0, end - offset);
  }

  write(bytes: Uint8Array, offset: number): boolean {
    const end = offset + bytes.length;
    while (this.#chunks.length * CHUNK_BYTES < end) {
      if (!this.#space.take(CHUNK_BYTES)) return false;
      this.#chunks.push(new Uint8Array(CHUNK_BYTES));
    }
    let position = offset;
    while (position < end) {
      const start = position % CHUNK_BYTES;
      const length = Math.min(CHUNK_BYTES - start, end - position);
      const chunk = this.#chunks[Math.floor(position / CHUNK_BYTES)]!;
      chunk.set(bytes.subarray(position - offset, position - offset + length), start);
      position += length;
    }
    this.#size = Math.max(this.#size, end);
    return true;
  }

  truncate(size: number): void {
    this.#size = Math.min(size, this.#size);
    const chunks = Math.ceil(this.#size / CHUNK_BYTES);
    this.#space.giveBack((this.#chunks.length - chunks) * CHUNK_BYTES);
    this.#chunks.length = chunks;
    // The truncated region must read as zeros if the file grows again.
    this.#chunks.at(-1)?.fill(0, this.#size - (chunks - 1) * CHUNK_BYTES);
  }

  size(): number {
    return this.#size;
  }

  committed(): void {}

  close(): void {
    this.truncate(0);
  }
}
