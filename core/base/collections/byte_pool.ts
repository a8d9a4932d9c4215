/** An array keeps its whole slab alive, so slabs are small. */
const SLAB_BYTES = 16 * 1024;
const POOLED_BYTES_MAX = 1024;

let slab = new ArrayBuffer(SLAB_BYTES);
let usedBytes = 0;

/**
 * Returns zeroed bytes for a short-lived message. Small arrays share a buffer, because each buffer costs a
 * native allocation and work for the garbage collector. Bytes are never reused. Copy them to keep them for long.
 */
export function pooledBytes(length: number): Uint8Array<ArrayBuffer> {
  if (length > POOLED_BYTES_MAX) return new Uint8Array(length);
  if (usedBytes + length > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    usedBytes = 0;
  }
  usedBytes += length;
  return new Uint8Array(slab, usedBytes - length, length);
}
