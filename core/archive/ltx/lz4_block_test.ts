import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { blockBytesMax, packBlock, unpackBlock } from "./lz4_block.ts";

function pack(input: Uint8Array): Uint8Array {
  // The bytes around the output range must not be modified.
  const out = new Uint8Array(blockBytesMax(input.length) + 20).fill(0xaa);
  const end = packBlock(input, out, 10);
  ok(end <= out.length - 10);
  ok([...out.subarray(0, 10), ...out.subarray(-10)].every((byte) => byte === 0xaa));
  return out.slice(10, end);
}

function unpack(block: Uint8Array, length: number): Uint8Array | undefined {
  const into = new Uint8Array(length);
  return unpackBlock(block, into) ? into : undefined;
}

/** Generates data that resembles database pages: runs of zeros, repeated words and noise. */
function draw(random: SeededRandom): Uint8Array {
  const bytes = new Uint8Array(1 + Math.floor(random.next() * 2 ** (1 + random.next() * 15)));
  for (let at = 0; at < bytes.length;) {
    const length = 1 + Math.floor(random.next() ** 3 * 700);
    const kind = random.next();
    if (kind < 0.3) bytes.set(random.bytes(Math.min(length, bytes.length - at)), at);
    else if (kind < 0.6 && at > 0) {
      const from = Math.floor(random.next() * at);
      for (let i = 0; i < length && at + i < bytes.length; i++) bytes[at + i] = bytes[from + i]!;
    }
    at += length;
  }
  return bytes;
}

Deno.test("unpackBlock() reverses packBlock()", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 1_000; round++) {
    const input = draw(random);
    deepStrictEqual(unpack(pack(input), input.length), input);
  }
});

Deno.test("packBlock() shrinks runs and barely expands noise", () => {
  strictEqual(pack(new Uint8Array(65_536)).length < 300, true);
  const noise = new SeededRandom(1).bytes(4_096);
  strictEqual(pack(noise).length, 4_096 + 1 + 17);
});

Deno.test("unpackBlock() reads a handwritten block with an overlapping match", () => {
  // Four literals, a nine-byte match at distance 2, and five final literals.
  const block = Uint8Array.from([0x45, ...[1, 2, 3, 4], 2, 0, 0x50, ...[5, 6, 7, 8, 9]]);
  deepStrictEqual([...unpack(block, 18)!], [1, 2, 3, 4, 3, 4, 3, 4, 3, 4, 3, 4, 3, 5, 6, 7, 8, 9]);
  strictEqual(unpack(block, 17), undefined);
  strictEqual(unpack(block, 19), undefined);
});

Deno.test("unpackBlock() never throws on a corrupt block", () => {
  const random = new SeededRandom(2);
  let rejected = 0;
  for (let round = 0; round < 3_000; round++) {
    const input = draw(random).subarray(0, 2_000);
    const block = pack(input);
    const at = Math.floor(random.next() * block.length);
    block[at] = Math.floor(random.next() * 256);
    const cut = random.next() < 0.3 ? block.subarray(0, at) : block;
    if (unpack(cut, input.length) === undefined) rejected++;
  }
  ok(rejected > 1_000, `${rejected} rejected`);
  strictEqual(unpack(new Uint8Array(), 1), undefined);
  strictEqual(unpack(Uint8Array.of(0x10, 1, 0, 0), 100), undefined, "a distance of 0");
});
