import { deepEqual, equal, throws } from "node:assert/strict";
import * as fc from "fast-check";
import { PacketReader } from "./packet_reader.ts";
import { PACKET_BYTES_MAX, PacketWriter } from "./packet_writer.ts";

function streamOf(payloads: readonly Uint8Array[]): Uint8Array {
  const writer = new PacketWriter();
  for (const [number, payload] of payloads.entries()) {
    const start = writer.begin();
    writer.append(payload);
    writer.end(start, number);
  }
  return writer.take();
}

function readAll(bytes: Uint8Array, chunkBytes: number, reader: PacketReader): Uint8Array[] {
  const payloads: Uint8Array[] = [];
  for (let offset = 0; offset < bytes.length; offset += chunkBytes) {
    // The buffer is overwritten after use, like a socket's read buffer.
    const chunk = bytes.slice(offset, offset + chunkBytes);
    reader.push(chunk, chunk.length);
    for (let found = reader.next(); found !== undefined; found = reader.next()) payloads.push(found.payload);
    chunk.fill(0xaa);
  }
  return payloads;
}

Deno.test("PacketReader returns the same payloads for any chunking", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 60 }), { maxLength: 6 }),
      fc.integer({ min: 1, max: 50 }),
      (payloads, chunkBytes) => {
        const reader = new PacketReader(4_096);
        deepEqual(readAll(streamOf(payloads), chunkBytes, reader), payloads);
        equal(reader.isMidMessage, false);
      },
    ),
  );
});

Deno.test("PacketReader reassembles a payload that spans packets", () => {
  for (const length of [PACKET_BYTES_MAX, PACKET_BYTES_MAX + 1]) {
    const payload = new Uint8Array(length);
    payload[length - 1] = 7;
    const [found, last] = readAll(streamOf([payload, Uint8Array.of(1)]), 1 << 20, new PacketReader(1 << 25));
    deepEqual([found?.length, found?.indexOf(7)], [length, length - 1]);
    deepEqual(last, Uint8Array.of(1));
  }
});

Deno.test("PacketReader rejects an oversized payload by its announced length, even across packets", () => {
  throws(() => readAll(streamOf([new Uint8Array(101)]), 4, new PacketReader(100)), /bigger than 100 bytes/);
  const endless = streamOf([new Uint8Array(PACKET_BYTES_MAX + 9)]);
  throws(() => readAll(endless, 1 << 16, new PacketReader(PACKET_BYTES_MAX + 5)), /bigger than/);
});
