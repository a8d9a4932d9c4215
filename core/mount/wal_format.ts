/** SQLite's WAL format: https://sqlite.org/fileformat2.html#the_write_ahead_log */

export const WAL_HEADER_BYTES = 32;
export const FRAME_HEADER_BYTES = 24;
export const WalHeader = { magic: 0, pageSize: 8, salt: 16, checksum: 24 } as const;
export const FrameHeader = { page: 0, pageCount: 4, salt: 8, checksum: 16 } as const;
const CHECKSUM_BYTES = 8;

/** Reads a big-endian number. */
export function uint32At(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 24 | bytes[at + 1]! << 16 | bytes[at + 2]! << 8 | bytes[at + 3]!) >>> 0;
}

/**
 * Writes the salt and the checksum into a frame's header.
 * @param previous the header of the previous frame, or of the WAL; both end with a checksum
 */
export function sealFrame(frame: Uint8Array, walHeader: Uint8Array, previous: Uint8Array): void {
  const isLittleEndian = uint32At(walHeader, WalHeader.magic) % 2 === 0;
  const view = new DataView(frame.buffer, frame.byteOffset, frame.length);
  let first = uint32At(previous, previous.length - CHECKSUM_BYTES);
  let second = uint32At(previous, previous.length - CHECKSUM_BYTES + 4);
  // The checksum covers the header's first eight bytes and the page.
  for (let at = 0; at < frame.length; at += at === 0 ? FRAME_HEADER_BYTES : 8) {
    first = first + view.getInt32(at, isLittleEndian) + second | 0;
    second = second + view.getInt32(at + 4, isLittleEndian) + first | 0;
  }
  frame.set(walHeader.subarray(WalHeader.salt, WalHeader.checksum), FrameHeader.salt);
  view.setInt32(FrameHeader.checksum, first);
  view.setInt32(FrameHeader.checksum + 4, second);
}
