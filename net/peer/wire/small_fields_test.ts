import { deepEqual, equal } from "node:assert/strict";
import { decode, encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { decodeSmallFields, encodeSmallFields } from "./small_fields.ts";

Deno.test("small fields have the library's encoding, also when a byte is changed or missing", async () => {
  const edge = fc.constantFrom(0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31, 2 ** 32 - 1);
  const lists = fc.array(fc.oneof(edge, fc.nat(), fc.boolean()), { maxLength: 15, size: "max" });
  for (
    const [fields, at, byte] of await fc.sample(fc.tuple(lists, fc.nat(), fc.nat(255)), {
      seed: 1,
      numRuns: 2_000,
    })
  ) {
    const bytes = encode(fields);
    deepEqual(encodeSmallFields(fields), bytes);
    deepEqual(decodeSmallFields(bytes), fields);
    equal(decodeSmallFields(bytes.subarray(0, -1)), undefined);
    bytes[at % bytes.length] = byte;
    const changed = decodeSmallFields(bytes);
    if (changed !== undefined) deepEqual(changed, decode(bytes));
  }
});

Deno.test("other fields are left to the library", () => {
  for (const fields of [[2 ** 32], [-1], [0.5], [null], ["1"], Array(16).fill(1)]) {
    deepEqual([encodeSmallFields(fields), decodeSmallFields(encode(fields))], [undefined, undefined]);
  }
});
