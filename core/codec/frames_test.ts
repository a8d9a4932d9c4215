import { deepStrictEqual, strictEqual } from "node:assert/strict";
import { encodeFrame, FrameReader, fromBytes, toBytes } from "./frames.ts";

/** Encodes the messages and decodes them from chunks of the given size. */
function across(messages: readonly object[], chunkBytes: number): unknown[] {
  const arrived: unknown[] = [];
  const reader = new FrameReader((message) => arrived.push(message));
  const bytes = new Uint8Array(messages.flatMap(encodeFrame).flatMap((part) => [...part]));
  for (let at = 0; at < bytes.length; at += chunkBytes) reader.push(bytes.slice(at, at + chunkBytes));
  return arrived;
}

const MESSAGES = [
  { kind: "empty" },
  { numbers: [0, -0, 1.5, NaN, Infinity, -Infinity, 2 ** 53], big: [2n ** 63n - 1n, -(2n ** 63n)] },
  { text: 'ä "quoted" \u0000 \ud800 \u{1f600}', none: null, yes: true, nested: [[{ real: -0 }], []] },
  { parameters: JSON.parse('{"": ["b", 0], "__proto__": 1, "kind": null}') },
  { parameters: [new Uint8Array([1, 2, 3]), { real: 3 }, new Uint8Array(0)] },
  { odd: new Uint8Array(3), words: Uint32Array.of(1, 2 ** 32 - 1), doubles: Float64Array.of(0.1, -0, NaN) },
];

Deno.test("frames: all value types survive a round trip at any chunk size", () => {
  for (const chunkBytes of [1, 3, 7, 1_000_000]) deepStrictEqual(across(MESSAGES, chunkBytes), MESSAGES);
});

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

Deno.test("frames: large parts are sent without copying", () => {
  const large = new Uint8Array(100_000).map((_, i) => i);
  const chunks = encodeFrame({ small: Uint8Array.of(1), large });
  strictEqual(chunks[3]?.buffer, large.buffer);
  deepStrictEqual(across([{ large }, { after: 1 }], 65_536), [{ large }, { after: 1 }]);
});

Deno.test("frames: retaining one message does not keep others in memory", () => {
  const [first] = across([{ body: new Uint8Array(10) }, { body: new Uint8Array(50_000) }], 1_000_000);
  strictEqual((first as { body: Uint8Array }).body.buffer.byteLength < 200, true);
});

Deno.test("frames: a message can be embedded in another, even with large parts", () => {
  const large = { bytes: new Uint8Array(100_000).map((_, i) => i) };
  for (const message of [...MESSAGES, large]) deepStrictEqual(fromBytes(toBytes(message)), message);
  const sealed = toBytes(large);
  const [arrived] = across([{ sealed }], 65_536) as [{ sealed: Uint8Array }];
  deepStrictEqual(fromBytes(arrived.sealed), large);
});
