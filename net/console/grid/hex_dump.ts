import { toHex } from "./cell.ts";

const BYTES_SHOWN_MAX = 4_096;
const BYTES_PER_LINE = 16;

/** Formats the start of a blob as lines of offset, hexadecimal bytes and ASCII. */
export function hexDump(bytes: Uint8Array): string {
  const lines: string[] = [];
  const shown = Math.min(bytes.length, BYTES_SHOWN_MAX);
  for (let at = 0; at < shown; at += BYTES_PER_LINE) {
    const part = bytes.subarray(at, Math.min(shown, at + BYTES_PER_LINE));
    const hex = toHex(part).replace(/.{8}/g, "$& ").padEnd(2 * BYTES_PER_LINE + 4);
    const text = Array.from(part, (byte) => byte > 0x1f && byte < 0x7f ? String.fromCharCode(byte) : "·");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${hex} ${text.join("")}`);
  }
  return lines.join("\n") + (bytes.length > shown ? "\n…" : "");
}
