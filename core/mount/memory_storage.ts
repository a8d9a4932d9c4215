import { NotPermitted, type Storage } from "./side_file.ts";

/** The WAL index takes 8 bytes per frame, so this is enough for a WAL of 512 GiB with the default page size. */
const BYTES_MAX = 1024 * 1024 * 1024;

/**
 * Holds the WAL index, which a full disk must not affect. SQLite extends it after the commit point, and never
 * learns whether the kernel could write back its mapped pages.
 */
export class MemoryStorage implements Storage {
  #bytes = new Uint8Array(0);
  #size = 0;

  size(): number {
    return this.#size;
  }

  readAt(into: Uint8Array, offset: number): number {
    const bytes = this.#bytes.subarray(offset, Math.min(this.#size, offset + into.length));
    into.set(bytes);
    return bytes.length;
  }

  writeAt(bytes: Uint8Array, offset: number): void {
    this.truncate(Math.max(this.size(), offset + bytes.length));
    this.#bytes.set(bytes, offset);
  }

  truncate(size: number): void {
    if (size > BYTES_MAX) {
      throw new NotPermitted(`it would exceed ${BYTES_MAX} bytes; run PRAGMA wal_checkpoint`);
    }
    if (size > this.#bytes.length) this.#bytes = new Uint8Array(this.#bytes.buffer.transfer(2 * size));
    this.#bytes.fill(0, size, this.#size);
    this.#size = size;
  }

  close(): void {}
}
