import { deepStrictEqual, strictEqual, throws } from "node:assert/strict";
import { countPages, decodeHeader, encodeHeader, lockPage, type LtxHeader } from "./header.ts";

const HEADER: LtxHeader = {
  pageSize: 65_536,
  pageCount: 4_294_967_295,
  first: 12,
  last: 2 ** 40,
  timeMs: 1_795_219_200_123,
  index: 2 ** 50,
  clusterHash: 4_000_000_000,
  databaseId: 4_294_967_295,
};

Deno.test("decodeHeader() reverses encodeHeader()", () => {
  deepStrictEqual(decodeHeader(encodeHeader(HEADER)), HEADER);
});

Deno.test("decodeHeader() explains what is wrong with a corrupt or foreign file", () => {
  const rejected = (at: number, bytes: number[], message: RegExp): void => {
    const header = encodeHeader(HEADER);
    header.set(bytes, at);
    throws(() => decodeHeader(header), { code: "archive_failed", message });
  };
  rejected(0, [0x53], /does not begin with LTX1/);
  rejected(7, [6], /flags 6 are unknown/);
  rejected(8, [0, 0, 1, 0], /pages have 256 bytes/);
  rejected(8, [0, 2, 0, 0], /pages have 131072 bytes/);
  rejected(8, [0, 0, 6, 0], /pages have 1536 bytes/);
  rejected(16, [0, 0, 0, 0, 0, 0, 0, 0], /numbers 0 to/);
  rejected(24, [0, 0, 0, 0, 0, 0, 0, 1], /numbers 12 to 1$/);
  rejected(24, [255], /numbers 12 to 18\d{18}/);
  rejected(32, [255], /its time is 18\d{18}/);
  throws(() => decodeHeader(encodeHeader(HEADER).subarray(0, 99)), /has 99 bytes/);
});

Deno.test("countPages() excludes the lock page", () => {
  strictEqual(lockPage(4_096), 262_145);
  deepStrictEqual([
    countPages(4_096, 1, 262_144),
    countPages(4_096, 1, 262_145),
    countPages(4_096, 1, 262_146),
  ], [
    262_144,
    262_144,
    262_145,
  ]);
  deepStrictEqual([countPages(4_096, 262_145, 262_145), countPages(4_096, 262_146, 262_150)], [0, 5]);
  strictEqual(countPages(4_096, 11, 3), 0);
});
