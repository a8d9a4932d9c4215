import { Buffer } from "node:buffer";
import { deepStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { SeededRandom } from "../../../tests/support/seeded_random.ts";
import { NodeError } from "../../base/errors.ts";
import type { PageNumber } from "../../base/ids.ts";
import { lockPage, type LtxHeader } from "./header.ts";
import { PagePacker } from "./packed_pages.ts";
import { LtxReader } from "./reader.ts";
import { LtxWriter } from "./writer.ts";

type Pages = readonly (readonly [PageNumber, Uint8Array])[];

const HEADER: LtxHeader = {
  pageSize: 512,
  pageCount: 100,
  first: 7,
  last: 7,
  timeMs: 1_795_219_200_123,
  index: 4_711,
  clusterHash: 1,
  databaseId: 2,
};

/** @param perChunk the number of pages compressed per chunk */
function write(header: LtxHeader, pages: Pages, perChunk = 3): Uint8Array {
  const writer = new LtxWriter(header);
  const chunks = [writer.head];
  for (let at = 0; at < pages.length; at += perChunk) {
    const packer = new PagePacker(header.pageSize, perChunk, writer.crc);
    for (const [pageNumber, page] of pages.slice(at, at + perChunk)) packer.add(pageNumber, page);
    chunks.push(writer.add(packer.finish()));
  }
  return new Uint8Array(Buffer.concat([...chunks, ...writer.end()]));
}

/** Wraps bytes as a readable file. */
function sourceOf(bytes: Uint8Array) {
  return {
    size: () => bytes.length,
    readAt(into: Uint8Array, offset: number): number {
      const part = bytes.subarray(offset, offset + into.length);
      into.set(part);
      return part.length;
    },
  };
}

function read(bytes: Uint8Array): { header: LtxHeader; pages: Pages } {
  const reader = new LtxReader(sourceOf(bytes));
  const pages: [PageNumber, Uint8Array][] = [];
  for (;;) {
    const page = new Uint8Array(reader.header.pageSize);
    const pageNumber = reader.next(page);
    if (pageNumber === undefined) return { header: reader.header, pages };
    pages.push([pageNumber, page]);
  }
}

/** Generates pages that start with some random bytes and are otherwise zero. */
function drawPages(random: SeededRandom, { pageSize, pageCount }: LtxHeader, share: number): Pages {
  const numbers = Array.from({ length: pageCount }, (_, i) => i + 1).filter(() => random.chance(share));
  return numbers.map((pageNumber) => {
    const page = new Uint8Array(pageSize);
    page.set(random.bytes(random.integer(0, pageSize)), 0);
    return [pageNumber, page];
  });
}

Deno.test("LtxReader reads what LtxWriter wrote", () => {
  const random = new SeededRandom(1);
  for (let round = 0; round < 40; round++) {
    const first = random.pick([1, 2, 2 ** 40]);
    const pageSize = random.pick([512, 512, 4_096, 65_536]);
    const header = { ...HEADER, pageSize, first, last: first + 1, pageCount: random.integer(0, 20) };
    const pages = drawPages(random, header, first === 1 ? 1 : random.next());
    deepStrictEqual(read(write(header, pages, random.integer(1, 9))), { header, pages });
  }
});

Deno.test("LtxReader rejects corrupt, truncated and extended files with archive_failed unless the pages are intact", () => {
  const random = new SeededRandom(2);
  const header = { ...HEADER, pageCount: 12 };
  const pages = drawPages(random, header, 0.5);
  const file = write(header, pages);
  const isIntact = (bytes: Uint8Array): boolean => {
    try {
      deepStrictEqual(read(bytes).pages, pages);
      return true;
    } catch (error) {
      ok(error instanceof NodeError && error.code === "archive_failed", String(error));
      return false;
    }
  };
  strictEqual(isIntact(file), true);
  for (let at = 0; at < file.length; at++) {
    const corrupt = file.slice();
    corrupt[at]! ^= 1 << random.integer(0, 7);
    isIntact(corrupt);
    strictEqual(isIntact(file.subarray(0, at)), false, `cut at ${at}`);
  }
  strictEqual(isIntact(Uint8Array.from([...file, 0])), false);
});

Deno.test("LtxReader keeps its buffer at 256 KiB regardless of the lengths in the file", () => {
  const header = { ...HEADER, pageCount: 4 };
  const file = write(header, drawPages(new SeededRandom(3), header, 1));
  // Overwrite the length of the first block.
  new DataView(file.buffer).setUint32(106, 0xffff_fff0);
  const reader = new LtxReader({ ...sourceOf(file), size: () => 2 ** 50 });
  throws(() => reader.next(new Uint8Array(512)), /page 1 cannot be unpacked/);
});

Deno.test("LtxWriter rejects files that stock Litestream could not restore", () => {
  const page = new Uint8Array(512);
  const rejected = (header: Partial<LtxHeader>, pageNumbers: number[], message: RegExp): void => {
    const pages = pageNumbers.map((pageNumber) => [pageNumber, page] as const);
    throws(() => write({ ...HEADER, ...header }, pages), message);
  };
  rejected({}, [2, 1], /Page 1 cannot come after 2/);
  rejected({}, [2, 2], /Page 2 cannot come after 2/);
  rejected({}, [101], /Page 101 cannot come/);
  rejected({ pageCount: 2 ** 31 }, [lockPage(512)], /Page 2097153 cannot/);
  rejected({ first: 1, pageCount: 3 }, [1, 3], /needs all 3 pages, but has 2/);
  rejected({ first: 0 }, [], /numbered from 1/);
});
