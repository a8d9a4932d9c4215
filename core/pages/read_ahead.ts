import type { DiskFile } from "../base/ports.ts";

/** Reading this much at a time costs about a third as much per page as reading single 4 KiB pages. */
const CHUNK_BYTES = 64 * 1024;
/** Reading ahead starts after this many consecutive pages, so that lookups and short ranges never pay for it. */
const RUN_LENGTH_MIN = 16;

/**
 * Serves a sequential scan of one file from larger reads. A checkpoint or repair may have rewritten a page
 * since it was buffered, so the caller must verify the page's checksum.
 */
export class ReadAhead {
  #chunk: Uint8Array | undefined;
  /** The range of the file that `#chunk` holds. */
  #start = 0;
  #end = 0;
  #nextOffset = 0;
  #runLength = 0;

  /** Fills `into` and returns true if this read continues a scan. Otherwise, the caller must read the page. */
  read(file: DiskFile, into: Uint8Array, offset: number): boolean {
    const end = offset + into.length;
    if (offset !== this.#nextOffset) this.#runLength = this.#end = 0;
    this.#nextOffset = end;
    if (++this.#runLength <= RUN_LENGTH_MIN || into.length >= CHUNK_BYTES) return false;
    const chunk = this.#chunk ??= new Uint8Array(CHUNK_BYTES);
    if (end > this.#end) {
      this.#start = offset;
      try {
        this.#end = offset + file.readAt(chunk, offset);
      } catch {
        // The unreadable sector may belong to a later page, which the caller might never need.
        this.#runLength = this.#end = 0;
      }
      if (end > this.#end) return false;
    }
    into.set(chunk.subarray(offset - this.#start, end - this.#start));
    return true;
  }
}
