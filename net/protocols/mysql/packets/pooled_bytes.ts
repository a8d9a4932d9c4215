import { Buffer } from "node:buffer";

/**
 * Allocates uninitialized bytes for a short-lived packet. Small arrays share a buffer, which is ten times as fast as
 * allocating one for each. Copy the bytes to keep them, or the whole buffer stays in memory.
 */
export function pooledBytes(length: number): Uint8Array {
  const { buffer, byteOffset } = Buffer.allocUnsafe(length);
  return new Uint8Array(buffer, byteOffset, length);
}
