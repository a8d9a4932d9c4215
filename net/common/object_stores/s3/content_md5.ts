import { createHash } from "node:crypto";
import { setImmediate } from "node:timers/promises";

/** Hashing this many bytes takes about 2 ms. Web Crypto has no MD5, so the main thread computes the hash. */
const SLICE_BYTES = 1024 * 1024;

/** Returns the `Content-MD5` header value for a body, without blocking the event loop on a large body. */
export async function contentMd5(body: Uint8Array): Promise<string> {
  const hash = createHash("md5");
  for (let at = 0; at < body.length; at += SLICE_BYTES) {
    if (at > 0) await setImmediate();
    hash.update(body.subarray(at, at + SLICE_BYTES));
  }
  return hash.digest("base64");
}
