import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { crc64, storedChecksum } from "./crc64.ts";

Deno.test("crc64() produces the CRC-64/GO-ISO check value, with the top bit set as LTX requires", () => {
  strictEqual(storedChecksum(crc64(new TextEncoder().encode("123456789"))).toHex(), "b90956c775a41001");
  strictEqual(storedChecksum(crc64(new Uint8Array())).toHex(), "8000000000000000");
});

Deno.test("crc64() gives the same result however the input is split", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 200; round++) {
    const bytes = random.bytes(Math.floor(random.next() * 100));
    const [from, to] = [random.next(), random.next()].map((at) => Math.floor(at * bytes.length)).toSorted((
      a,
      b,
    ) => a - b);
    const chunks = [bytes.subarray(0, from), bytes.subarray(from, to), bytes.subarray(to)];
    let state = crc64(new Uint8Array());
    for (const chunk of chunks) state = crc64(chunk, state);
    deepStrictEqual(state, crc64(bytes));
  }
});
