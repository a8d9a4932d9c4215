import { deepStrictEqual, notStrictEqual, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { headerOf, readerOf } from "../../../tests/support/scripted_archive.ts";
import { crc64, storedChecksum } from "./crc64.ts";
import { decodeHeader, encodeHeader, lockPage, type LtxHeader, stateIdOf } from "./header.ts";
import { unpackBlock } from "./lz4_block.ts";
import { LtxWriter } from "./writer.ts";

const STAMP = { owner: 0x0a, epoch: 0x0b, hash: 0x0c, base: 0x0d, hasSnapshot: true };
const HEADER: LtxHeader = {
  ...{ pageSize: 512, pageCount: 3, first: 4, last: 5, timeMs: 6, clusterHash: 7, databaseId: 8, index: 9 },
  ...{ clockRun: 0x0e, isUndone: true, isRepeat: true, stamp: STAMP },
};
const hex = (text: string) => Uint8Array.fromHex(text.replaceAll(" ", ""));
/** An LZ4 block for 512 bytes with the value 7. */
const BLOCK = "1f 07 0100 ffe8 50 0707070707";

Deno.test("encodeHeader() writes the documented layout", () => {
  const bytes = hex(
    "4c545831 00000002 00000200 00000003 0000000000000004 0000000000000005 0000000000000006 0000000000000000" +
      "0000000000000020 0000000000000000 00000007 00000008 0000000000000009 01010e03" +
      "0000000a 0000000b 0000000c 0000000d",
  );
  deepStrictEqual([encodeHeader(HEADER), decodeHeader(bytes)], [bytes, HEADER]);
  for (
    const change of [
      { pageSize: 256 },
      { pageSize: 2 ** 17 },
      { first: 0 },
      { first: 6 },
      { last: 2 ** 53 },
      { timeMs: 2 ** 53 },
    ]
  ) {
    throws(() => decodeHeader(encodeHeader({ ...HEADER, ...change })), { code: "archive_failed" });
  }
  strictEqual(decodeHeader(encodeHeader({ ...HEADER, index: 2 ** 53 })).index, 0);
});

Deno.test("stateIdOf() identifies a state, whichever file holds it", () => {
  const { isRepeat: _, ...plain } = HEADER;
  const snapshot = { ...plain, first: 1, clockRun: 3, stamp: { ...STAMP, base: 0, hasSnapshot: false } };
  strictEqual(stateIdOf(snapshot), stateIdOf(HEADER));
  for (const change of [{ last: 6 }, { index: 1 }, { timeMs: 1 }, { stamp: { ...STAMP, hash: 1 } }]) {
    notStrictEqual(stateIdOf({ ...HEADER, ...change }), stateIdOf(HEADER));
  }
});

Deno.test("LtxWriter indexes every page, across chunks of pages and of the index", () => {
  const [chunkCount, perChunk] = [16, 10_000];
  const writer = new LtxWriter(headerOf("9:1-1", { pageCount: chunkCount * perChunk }));
  for (let chunk = 0; chunk < chunkCount; chunk++) {
    // Each frame has a block of zero bytes.
    const frames = new DataView(new ArrayBuffer(10 * perChunk));
    for (let at = 0; at < perChunk; at++) frames.setUint32(10 * at, chunk * perChunk + at + 1);
    writer.add({ frames: new Uint8Array(frames.buffer), crc: writer.crc });
  }
  const bytes = Buffer.concat([...writer.end()]);
  let [at, count] = [6, 0];
  const varint = (): number => bytes[at]! < 128 ? bytes[at++]! : bytes[at++]! - 128 + 128 * varint();
  while (varint() === count + 1 && varint() === 100 + 10 * count && varint() === 10) count++;
  deepStrictEqual(
    [count, at, bytes.readBigUInt64BE(at)],
    [chunkCount * perChunk, bytes.length - 24, BigInt(at - 6)],
  );
});

/** Reads a file with a correct checksum. Each page is a checksummed head and a body for 512 bytes of 7. */
function read(pages: readonly (readonly [string, string])[], trailerBytes = 16): number[] {
  const header = encodeHeader({ ...HEADER, pageCount: lockPage(512) + 1 });
  const [expected, end] = [new Uint8Array(512).fill(7), new Uint8Array(6 + trailerBytes)];
  const summed = Buffer.concat([header, ...pages.flatMap(([head]) => [hex(head), expected]), end]);
  const reader = readerOf(
    Buffer.concat([header, ...pages.flat().map(hex), end, storedChecksum(crc64(summed))]),
  );
  const numbers = [];
  for (
    let number, page;
    (number = reader.next(page = new Uint8Array(512))) !== undefined;
    numbers.push(number)
  ) {
    deepStrictEqual(page, expected);
  }
  return numbers;
}

Deno.test("LtxReader reads blocks and Litestream's frames, and rejects invalid pages despite their checksum", () => {
  const block = (number: string, flags = "0001") => [`${number} ${flags} 0000000c`, BLOCK] as const;
  const frame = (body: string, magic = "04224d18") =>
    ["00000002 0000", `${magic} 6440a7 ${body} ${"00".repeat(8)}`] as const;
  for (const body of [`0c000000 ${BLOCK}`, `00020080 ${"07".repeat(512)}`]) {
    deepStrictEqual(read([block("00000001"), frame(body), block("00200002")]), [1, 2, lockPage(512) + 1]);
  }
  for (
    const [pages, message] of [
      [[block("00000002"), block("00000002")], /comes after/],
      [[block("00200001")], /comes after/],
      [[block("00200003")], /comes after/],
      [[block("00000001", "0002")], /unknown flags/],
      [[["00000001 0001 00ffffff", BLOCK]], /cannot be unpacked/],
      [[["00000001 0001 00000001", "00"]], /cannot be unpacked/],
      [[frame(`0c000000 ${BLOCK}`, "04224d19")], /cannot be unpacked/],
      [[frame(`ffffff00 ${BLOCK}`)], /cannot be unpacked/],
      [[frame("01000080 07")], /cannot be unpacked/],
      [[frame("01000000 00")], /cannot be unpacked/],
    ] as const
  ) throws(() => read(pages), { code: "archive_failed", message });
  throws(() => read([], 15), { message: /truncated/ });
});

Deno.test("unpackBlock() rejects a match outside the output, and a block of the wrong length", () => {
  const unpacks = (block: string) => unpackBlock(hex(block), new Uint8Array(6));
  strictEqual(unpacks("10 07 0100 10 07"), true);
  for (
    const block of [
      "",
      "10 07 0000 10 07",
      "10 07 0200 10 07",
      "10 07 0100",
      "10 07 0100 00",
      "10 07 01",
      "60 07",
    ]
  ) {
    strictEqual(unpacks(block), false, block);
  }
});
