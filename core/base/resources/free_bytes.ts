/**
 * Frees an array's memory now, and leaves every view of its buffer empty. V8 would collect it only after another
 * 64 MiB of buffers had been allocated.
 */
export function freeBytes(bytes: Uint8Array): void {
  (bytes.buffer as ArrayBuffer).transfer(0);
}
