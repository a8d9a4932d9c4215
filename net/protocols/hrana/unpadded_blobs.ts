/** Removes the padding from the blobs of an encoded response. The response may come from a node of any release. */

const EQUALS = 0x3d;
const QUOTE = 0x22;
const OBJECT_END = 0x7d;
/** This cannot occur inside a string, whose quotes are escaped. */
const BLOB_START = new TextEncoder().encode('"base64":"');

/** Shortens the JSON in place, and returns the part that remains. */
export function withoutPadding(json: Uint8Array): Uint8Array {
  let [length, copiedTo] = [0, 0];
  for (let at = json.indexOf(EQUALS); at >= 0; at = json.indexOf(EQUALS, at + 1)) {
    const end = json[at + 1] === EQUALS ? at + 2 : at + 1;
    if (json[end] !== QUOTE || json[end + 1] !== OBJECT_END || !isInBlob(json, at)) continue;
    json.copyWithin(length, copiedTo, at);
    length += at - copiedTo;
    at = copiedTo = end;
  }
  return json.copyWithin(length, copiedTo).subarray(0, length + json.length - copiedTo);
}

function isInBlob(json: Uint8Array, at: number): boolean {
  const start = json.lastIndexOf(QUOTE, at) + 1 - BLOB_START.length;
  return BLOB_START.every((byte, offset) => json[start + offset] === byte);
}
