import { createHash, hash } from "node:crypto";

/**
 * Size of a page digest, which is a truncated SHA-256. Nodes compare pages by digest, so it must resist both
 * accidental and deliberate collisions.
 */
export const PAGE_DIGEST_BYTES = 16;

/** Returns the concatenated digests of consecutive pages. `bytes` must hold a whole number of pages. */
export function pageDigests(bytes: Uint8Array, pageSize: number): Uint8Array {
  const count = bytes.length / pageSize;
  const digests = new Uint8Array(count * PAGE_DIGEST_BYTES);
  for (let i = 0; i < count; i++) {
    const page = bytes.subarray(i * pageSize, (i + 1) * pageSize);
    digests.set(digestOf(page), i * PAGE_DIGEST_BYTES);
  }
  return digests;
}

export function digestOf(bytes: Uint8Array): Uint8Array {
  return createHash("sha256").update(bytes).digest().subarray(0, PAGE_DIGEST_BYTES);
}

/** Equals `digestOf(bytes).toHex()`, but takes half the time for short inputs. */
export function hexDigestOf(bytes: Uint8Array): string {
  return hash("sha256", bytes, "hex").slice(0, 2 * PAGE_DIGEST_BYTES);
}
