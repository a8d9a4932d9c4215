/** `{ results: [] }` in msgpack, which is also the stored response of an interactive transaction. */
export const EMPTY_RESPONSE: Uint8Array = Uint8Array.of(
  0x81,
  0xa7,
  ...new TextEncoder().encode("results"),
  0x90,
);

/**
 * Returns what is stored in place of a response that is too large or too old. Its outcome looks like a transaction's.
 * The hash has an extra byte, which tells it apart from a stored response.
 */
export function omittedResponse(requestHash: Uint8Array): readonly [hash: Uint8Array, response: Uint8Array] {
  return [Uint8Array.of(...requestHash, 1), EMPTY_RESPONSE];
}
