import { deepStrictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { sized } from "../../../../tests/support/rotation.ts";
import { PacketWriter } from "./packet_writer.ts";
import { PayloadReader } from "./payload_reader.ts";

const RUNS = { seed: 1, numRuns: sized(2_000, 200_000) };
const INTEGER = fc.tuple(
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.bigInt({ min: 0n, max: 63n }),
)
  .map(([value, shift]) => value >> shift);

function readerOf(text: string): PayloadReader {
  const writer = new PacketWriter();
  writer.text(text);
  return new PayloadReader(writer.take());
}

Deno.test("number() reads what Number() does", () => {
  const decimal = fc.tuple(INTEGER, fc.stringMatching(/^\.\d{1,12}$/)).map((parts) => parts.join(""));
  const text = fc.oneof(
    decimal,
    fc.double().map(String),
    fc.constantFrom("-0", "-0.5", "007", "1e21", "1.2.3"),
  );
  const property = fc.property(text, (text) => {
    const reader = readerOf(text);
    deepStrictEqual([reader.number(), reader.left], [Number(text), 0]);
  });
  fc.assert(property, RUNS);
});

Deno.test("an integer keeps its 64 bits from its digits to its binary form", () => {
  const property = fc.property(INTEGER, (value) => {
    const writer = new PacketWriter();
    writer.i64(readerOf(String(value)).integer());
    deepStrictEqual(new DataView(writer.take().buffer).getBigInt64(0, true), value);
  });
  fc.assert(property, RUNS);
});
