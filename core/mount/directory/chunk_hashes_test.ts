import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { ChunkHashes, hashOf } from "./chunk_hashes.ts";

const HASHES = [0, 1, 2].map((byte) => hashOf(Uint8Array.of(byte)));
const ZEROS = HASHES[0]!;

Deno.test("ChunkHashes behaves like an array as a file changes between one chunk and several", () => {
  const random = new SeededRandom(1);
  let hashes = new ChunkHashes();
  const expected = [ZEROS, ZEROS, ZEROS];
  for (let step = 0; step < 500; step++) {
    const [number, hash] = [random.pick([0, 0, 0, 1, 2]), random.pick(HASHES)];
    if (random.integer(0, 2) > 0) hashes.set(number, expected[number] = hash);
    else {
      hashes.cut(number);
      expected.fill(ZEROS, number);
    }
    const used = expected.slice(0, expected.findLastIndex((each) => each !== ZEROS) + 1);
    strictEqual(hashes.encode(), `0:${Uint8Array.from(used.flatMap((each) => [...each])).toBase64()}`);
    deepStrictEqual(expected.map((each, at) => hashes.has(at, each)), [true, true, true]);
    const decoded = ChunkHashes.decode(hashes.encode());
    ok(decoded.equals(hashes) && hashes.count >= used.length);
    if (random.integer(0, 1) === 0) hashes = decoded;
  }
});
