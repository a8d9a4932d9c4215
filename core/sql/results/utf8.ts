import { isUtf8 } from "node:buffer";

const FIRST_NOT_ASCII = 0x80;
/** Up to this size, scanning for non-ASCII bytes is faster than a native call. */
const SCANNED_BYTES_MAX = 64;
const ENCODER = new TextEncoder();
/**
 * The decoder tolerates invalid UTF-8, because SQLite stores any bytes as text. It preserves a byte order
 * mark.
 */
const DECODER = new TextDecoder("utf-8", { ignoreBOM: true });

/** Replaces invalid UTF-8 sequences with U+FFFD. Valid input is returned without copying. */
export function wellFormed(text: Uint8Array): Uint8Array {
  return isShortAscii(text) || isUtf8(text) ? text : ENCODER.encode(DECODER.decode(text));
}

function isShortAscii(bytes: Uint8Array): boolean {
  const { length } = bytes;
  if (length > SCANNED_BYTES_MAX) return false;
  let bits = 0;
  let at = 0;
  for (; at + 4 <= length; at += 4) bits |= bytes[at]! | bytes[at + 1]! | bytes[at + 2]! | bytes[at + 3]!;
  for (; at < length; at += 1) bits |= bytes[at]!;
  return bits < FIRST_NOT_ASCII;
}
