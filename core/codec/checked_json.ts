import { crc32 } from "./crc32.ts";

/**
 * Encodes a value as one line of JSON, followed by a line with its CRC-32 as eight hex digits. The format is
 * meant for small files that operators read when troubleshooting.
 */
export function encodeCheckedJson(value: unknown): Uint8Array {
  const line = new TextEncoder().encode(JSON.stringify(value));
  const sum = new TextEncoder().encode(`\n${crc32(line).toString(16).padStart(8, "0")}\n`);
  const bytes = new Uint8Array(line.length + sum.length);
  bytes.set(line);
  bytes.set(sum, line.length);
  return bytes;
}

/** @throws Error if the checksum does not match */
export function decodeCheckedJson(bytes: Uint8Array): unknown {
  const [line = "", checksum = ""] = new TextDecoder().decode(bytes).split("\n");
  if (crc32(new TextEncoder().encode(line)) !== Number.parseInt(checksum, 16)) {
    throw new Error("checksum does not match");
  }
  return JSON.parse(line);
}
