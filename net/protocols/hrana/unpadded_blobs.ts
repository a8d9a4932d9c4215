/** Removes the padding from the blobs of an encoded response. The response may come from a node of any release. */
import { setImmediate } from "node:timers/promises";

const EQUALS = 0x3d;
const QUOTE = 0x22;
/** This cannot occur inside a string, whose quotes are escaped. */
const BLOB_START = new TextEncoder().encode('"base64":"');
/** Scanning this much takes a few milliseconds, so a large result does not delay Raft heartbeats on this thread. */
const TURN_BYTES = 1024 * 1024;

/** Shortens the JSON in place, and returns the part that remains. */
export async function withoutPadding(json: Uint8Array): Promise<Uint8Array> {
  let [length, copiedTo, turnStart] = [0, 0, 0];
  for (let at = json.indexOf(EQUALS), end = 0; at >= 0; at = json.indexOf(EQUALS, end)) {
    // In JSON, this character occurs only inside a string, so a quote follows.
    end = json.indexOf(QUOTE, at);
    if (isInBlob(json, at)) {
      json.copyWithin(length, copiedTo, at);
      length += at - copiedTo;
      copiedTo = end;
    }
    if (end - turnStart > TURN_BYTES) turnStart = await setImmediate(end);
  }
  return json.copyWithin(length, copiedTo).subarray(0, length + json.length - copiedTo);
}

function isInBlob(json: Uint8Array, at: number): boolean {
  const start = json.lastIndexOf(QUOTE, at) + 1 - BLOB_START.length;
  return BLOB_START.every((byte, offset) => json[start + offset] === byte);
}
