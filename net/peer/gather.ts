import type { EncodedFrame } from "./wire/frame.ts";

/**
 * Chunks up to this size are copied into one buffer, and larger chunks are written without copying. On
 * loopback, copying 32 KiB takes about 1 µs, whereas a separate write takes 2 µs.
 */
const COPY_BYTES_MAX = 32 * 1024;
const BUFFER_BYTES = 256 * 1024;

/**
 * Coalesces frames into a few chunks, which must be written in order. `gather()` reuses its buffer, so write
 * all the chunks from one call before calling it again.
 */
export class Gatherer {
  #buffer: Uint8Array<ArrayBuffer> | undefined;

  gather(frames: readonly EncodedFrame[]): Uint8Array[] {
    const only = frames.length === 1 ? frames[0] : undefined;
    if (only !== undefined && only.bodies.length === 0) return [only.head];
    this.#buffer ??= new Uint8Array(BUFFER_BYTES);
    const buffer = this.#buffer;
    const chunks: Uint8Array[] = [];
    let start = 0;
    let end = 0;
    const cut = () => {
      if (end > start) chunks.push(buffer.subarray(start, end));
      start = end;
    };
    const add = (bytes: Uint8Array) => {
      if (bytes.byteLength === 0) return;
      if (bytes.byteLength <= COPY_BYTES_MAX && end + bytes.byteLength <= buffer.byteLength) {
        buffer.set(bytes, end);
        end += bytes.byteLength;
      } else {
        cut();
        chunks.push(bytes);
      }
    };
    for (const frame of frames) {
      add(frame.head);
      for (const body of frame.bodies) add(body);
    }
    cut();
    return chunks;
  }
}
