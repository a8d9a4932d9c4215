/** A file that SQLite wrote. */
export interface ReadableFile {
  /** Returns the number of bytes read, which is short only at the end of the file. */
  readAt(into: Uint8Array, offset: number): number;
}

/** Returns zeros in place of the bytes after the end of the file. */
export function bytesAt(file: ReadableFile, at: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length);
  file.readAt(bytes, at);
  return bytes;
}

/** Reads a big-endian number. */
export function uint32At(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24 | bytes[at + 1]! << 16 | bytes[at + 2]! << 8 | bytes[at + 3]!) >>> 0;
}

export function isZeros(bytes: Uint8Array): boolean {
  return bytes.every((byte) => byte === 0);
}

export function isPageSize(size: number): boolean {
  return size >= 512 && size <= 65_536 && (size & (size - 1)) === 0;
}
