import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { fromBytes, toBytes } from "./frames.ts";

const MESSAGES = [
  { kind: "empty" },
  { numbers: [0, -0, 1.5, NaN, Infinity, -Infinity, 2 ** 53], big: [2n ** 63n - 1n, -(2n ** 63n)] },
  { text: 'ä "quoted" \u0000 \ud800 \u{1f600}', none: null, yes: true, nested: [[{ real: -0 }], []] },
  { parameters: JSON.parse('{"": ["b", 0], "__proto__": 1, "kind": null}') },
  { parameters: [new Uint8Array([1, 2, 3]), { real: 3 }, new Uint8Array(0)] },
  { odd: new Uint8Array(3), words: Uint32Array.of(1, 2 ** 32 - 1), doubles: Float64Array.of(0.1, -0, NaN) },
];

Deno.test("frames: no key is special, at any depth", () => {
  for (const key of ["", "__proto__", "parameters"]) {
    for (const value of [null, 1, "text", 2n, ["bigint", "1"], { "": -0 }, Uint8Array.of(1)]) {
      const record = { [key]: value, other: 1 };
      for (const message of [record, { list: [record] }, { parameters: { record } }]) {
        deepStrictEqual(fromBytes(toBytes(message)), message);
      }
    }
  }
  deepStrictEqual(fromBytes(toBytes({ "": 1, absent: undefined })), { "": 1 });
});

Deno.test("frames: named parameters keep their encoding, because nodes compare its digest", () => {
  const head = new TextDecoder().decode(toBytes({ parameters: { a: 1 } }).subarray(12));
  strictEqual(head, '{"parameters":{"":["record",[["a",1]]]}}');
});

Deno.test("frames: all value types survive a round trip, and a message can be embedded in another", () => {
  const large = { bytes: new Uint8Array(100_000).map((_, i) => i) };
  for (const message of [...MESSAGES, large]) deepStrictEqual(fromBytes(toBytes(message)), message);
  const { sealed } = fromBytes(toBytes({ sealed: toBytes(large) })) as { sealed: Uint8Array };
  deepStrictEqual(fromBytes(sealed), large);
});
