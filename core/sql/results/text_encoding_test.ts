/** Compares the encoders, which copy text, with plain ones that decode it first. */
import { deepStrictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { encode } from "@msgpack/msgpack";
import * as fc from "fast-check";
import { sized } from "../../../tests/support/rotation.ts";
import { wellFormed } from "./utf8.ts";
import { JsonEncoder } from "./json_encoder.ts";
import { MsgpackEncoder } from "./msgpack_encoder.ts";

const UTF8 = new TextEncoder();
const decode = (bytes: Uint8Array): string => new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);

const FORMATS = [
  {
    name: "JSON",
    create: () => new JsonEncoder(),
    plain: (text: string) => UTF8.encode(JSON.stringify(text)),
  },
  { name: "MessagePack", create: () => new MsgpackEncoder(), plain: (text: string) => encode(text) },
];
/** A truncated sequence, an overlong one, a surrogate, a code point beyond Unicode and a lone continuation. */
const INVALID = ["e282", "c0af", "eda080", "f4908080", "a2", "dc", "ff"].map((hex) =>
  Uint8Array.fromHex(hex)
);
const VALID = fc.oneof(
  fc.constantFrom(
    '"',
    "\\",
    "\n",
    "\0",
    "\x1f",
    " ",
    "\x7f",
    "\ufeff",
    "\u2028",
    "¢ܜ",
    "привет",
    "日本語",
    "😀",
  ),
  fc.constantFrom("plain ".repeat(50), "\x01".repeat(300), "é".repeat(200)),
  fc.string({ unit: "binary-ascii" }),
  fc.string({ unit: "binary" }),
).map((text) => UTF8.encode(text));
const TEXT = fc.oneof(fc.array(VALID), fc.array(fc.oneof(VALID, fc.constantFrom(...INVALID))))
  .map((parts) => new Uint8Array(Buffer.concat(parts)));
const RUNS = { seed: 1, numRuns: sized(500, 20_000) };

for (const { name, create, plain } of FORMATS) {
  Deno.test(`${name}: a text has the bytes of the plain encoder, even if it is invalid UTF-8`, () => {
    const property = fc.property(fc.array(TEXT, { maxLength: 4 }), (texts) => {
      const [whole, inPlace] = [create(), create()];
      // The array has an offset in its buffer, and a text's neighbor can complete its last character.
      const memory = new Uint8Array(Buffer.concat([Uint8Array.of(0xff), ...texts, Uint8Array.of(0xac)]))
        .subarray(1);
      let start = 0;
      for (const text of texts) {
        whole.text(text);
        inPlace.textAt(memory, start, start += text.length);
      }
      const expected = new Uint8Array(Buffer.concat(texts.map((text) => plain(decode(text)))));
      deepStrictEqual([whole.take(), inPlace.take()], [expected, expected]);
    });
    fc.assert(property, RUNS);
  });
}

Deno.test("wellFormed() returns the bytes of the decoded text", () => {
  fc.assert(fc.property(TEXT, (text) => deepStrictEqual(wellFormed(text), UTF8.encode(decode(text)))), RUNS);
});
