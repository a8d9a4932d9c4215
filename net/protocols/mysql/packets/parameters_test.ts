import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { PacketWriter } from "./packet_writer.ts";
import { readParameters } from "./parameters.ts";
import { PayloadReader } from "./payload_reader.ts";
import { ColumnType } from "./protocol.ts";

function roundTrip(value: bigint, type: number): unknown {
  const writer = new PacketWriter();
  // No parameter is NULL, and the types are not resent.
  writer.u16(0);
  writer.i64(value);
  return readParameters(new PayloadReader(writer.take()), 1, [type], new Map()).values[0];
}

Deno.test("a 64-bit parameter is exact, and is a bigint only if a number cannot hold it", () => {
  for (const base of [0n, 2n ** 31n, 2n ** 32n, 2n ** 53n, 2n ** 63n - 2n]) {
    for (const value of [base - 1n, base, base + 1n].flatMap((each) => [each, -each - 1n])) {
      const expected = Number.isSafeInteger(Number(value)) ? Number(value) : value;
      strictEqual(roundTrip(value, ColumnType.longLong), expected);
    }
  }
  throws(() => roundTrip(2n ** 63n, ColumnType.longLong | 0x8000), /9223372036854775808 is out of range/);
});

Deno.test("parameters need no types if all of them are NULL", () => {
  const read = (nulls: number, sent = new Map()) =>
    readParameters(new PayloadReader(Uint8Array.of(nulls, 0)), 2, [], sent);
  deepStrictEqual(read(0b11), { values: [null, null], types: [] });
  throws(() => read(0b01), /types of the parameters were never sent/);
  throws(() => read(0b11, new Map([[0, [Uint8Array.of(1)]]])), /types of the parameters were never sent/);
});
