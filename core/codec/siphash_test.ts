import { strictEqual } from "node:assert/strict";
import { sipHash53 } from "./siphash.ts";

/** From the reference implementation, by input length. The key and the input are the bytes 0, 1, 2 and so on. */
const VECTORS = new Map([
  [0, 0x726fdb47dd0e0e31n],
  [1, 0x74f839c593dc67fdn],
  [2, 0x0d6c8009d9a94f5an],
  [3, 0x85676696d7fb7e2dn],
  [4, 0xcf2794e0277187b7n],
  [5, 0x18765564cd99a68dn],
  [6, 0xcbc9466e58fee3cen],
  [7, 0xab0200f58b01d137n],
  [8, 0x93f5f5799a932462n],
  [15, 0xa129ca6149be45e5n],
  [16, 0x3f2acc7f57c29bdbn],
  [63, 0x958a324ceb064572n],
]);

Deno.test("SipHash matches the published test vectors", () => {
  const bytes = Uint8Array.from({ length: 64 }, (_, i) => i);
  for (const [length, hash] of VECTORS) {
    strictEqual(sipHash53(bytes.subarray(0, 16), bytes, length), Number(BigInt.asUintN(53, hash)));
  }
});
