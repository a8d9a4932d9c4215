import { deepEqual, equal, throws } from "node:assert/strict";
import { ByteReader, ByteReadError } from "./byte_reader.ts";

function assertRejected(read: (reader: ByteReader) => unknown, bytes: number[], message: RegExp): void {
  throws(() => read(new ByteReader(new Uint8Array(bytes))), (error) => {
    equal(error instanceof ByteReadError, true);
    return message.test((error as Error).message);
  });
}

Deno.test("ByteReader names the truncated field", () => {
  assertRejected(
    (reader) => reader.u32("term"),
    [1, 2, 3],
    /^Cannot read term at offset 0: it takes 4 bytes, 3 are left$/,
  );
  assertRejected((reader) => (reader.u8("kind"), reader.u64("index")), [1, 2], /index at offset 1/);
  assertRejected((reader) => reader.bytes(1, "body"), [], /body/);
});

Deno.test("ByteReader validates a length before reading the bytes", () => {
  assertRejected((reader) => reader.bytesWithLength(10, "body"), [0xff, 0xff, 0xff, 0xff], /limit 10/);
  assertRejected(
    (reader) => reader.bytesWithLength(10, "body"),
    [3, 0, 0, 0, 1],
    /takes 3 bytes, 1 are left/,
  );
});

Deno.test("ByteReader rejects numbers above 2^53, invalid UTF-8 and trailing bytes", () => {
  assertRejected((reader) => reader.u64("index"), [0, 0, 0, 0, 0, 0, 0x20, 0], /above 2\^53/);
  assertRejected((reader) => reader.text(10, "name"), [1, 0, 0, 0, 0xff], /name: it is not UTF-8/);
  assertRejected((reader) => reader.end("record"), [1], /record: 1 bytes are left/);
});

Deno.test("ByteReader reads from a slice of a larger buffer without copying", () => {
  const buffer = new Uint8Array([9, 9, 2, 0, 0, 0, 5, 6, 9]);
  const reader = new ByteReader(buffer.subarray(2, 8));
  const bytes = reader.bytesWithLength(2, "body");
  deepEqual([...bytes], [5, 6]);
  equal(bytes.buffer, buffer.buffer);
  deepEqual([reader.offset, reader.remaining], [6, 0]);
  reader.end("record");
});
