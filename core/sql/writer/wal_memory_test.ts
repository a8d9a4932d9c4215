import assert from "node:assert/strict";
import { MemoryTemporaryDisk } from "../../../tests/support/temporary_disk.ts";
import { SpillSpace } from "../spill_space.ts";
import { WalMemory } from "./wal_memory.ts";

const PAGE = 512;
const FRAME = 24 + PAGE;

/** Writes a frame as SQLite does, header first. A nonzero `pageCount` marks a commit frame. */
function writeFrame(wal: WalMemory, frame: number, pageNumber: number, fill: number, pageCount = 0): boolean {
  const header = new Uint8Array(24);
  new DataView(header.buffer).setUint32(0, pageNumber);
  new DataView(header.buffer).setUint32(4, pageCount);
  const offset = 32 + frame * FRAME;
  return wal.write(header, offset) && wal.write(new Uint8Array(PAGE).fill(fill), offset + 24);
}

function taken(wal: WalMemory): [number, number][] {
  return wal.takePages().map(({ pageNumber, bytes }) => [pageNumber, bytes[0]!]);
}

Deno.test("each page is delivered once, in its newest committed version", () => {
  const wal = new WalMemory(PAGE, 1, 100 * PAGE, 0);
  writeFrame(wal, 0, 1, 10);
  writeFrame(wal, 1, 2, 20, 2);
  wal.commit();
  writeFrame(wal, 2, 2, 21, 2);
  wal.commit();
  assert.deepEqual(taken(wal), [[1, 10], [2, 21]]);
  assert.deepEqual(taken(wal), []);
  assert.equal(wal.pageCount, 2);
  assert.equal(wal.commits, 2);
});

Deno.test("rolled-back frames are overwritten and never delivered", () => {
  const wal = new WalMemory(PAGE, 1, 100 * PAGE, 0);
  writeFrame(wal, 0, 1, 10, 1);
  wal.commit();
  writeFrame(wal, 1, 1, 66);
  writeFrame(wal, 2, 7, 66);
  assert.deepEqual(taken(wal), [[1, 10]]);
  writeFrame(wal, 1, 1, 11, 1);
  wal.commit();
  assert.deepEqual(taken(wal), [[1, 11]]);
});

Deno.test("frames rewritten after a cache spill are delivered as they were at commit", () => {
  const wal = new WalMemory(PAGE, 1, 100 * PAGE, 0);
  writeFrame(wal, 0, 1, 1);
  writeFrame(wal, 1, 2, 1);
  writeFrame(wal, 0, 1, 2);
  writeFrame(wal, 2, 3, 3, 3);
  writeFrame(wal, 2, 3, 4, 3);
  wal.commit();
  assert.deepEqual(taken(wal), [[1, 2], [2, 1], [3, 4]]);
});

Deno.test("a commit without frames changes nothing", () => {
  const wal = new WalMemory(PAGE, 5, 100 * PAGE, 0);
  wal.commit();
  assert.deepEqual([wal.commits, wal.pageCount, taken(wal).length], [0, 5, 0]);
});

Deno.test("a database that shrank and grew delivers every regrown page, with zeros for unwritten ones", () => {
  const wal = new WalMemory(PAGE, 6, 100 * PAGE, 0);
  writeFrame(wal, 0, 1, 1, 2);
  wal.commit();
  writeFrame(wal, 1, 4, 4, 5);
  wal.commit();
  assert.deepEqual(taken(wal), [[1, 1], [3, 0], [4, 4], [5, 0]]);
});

Deno.test("pages past the end of the database are omitted", () => {
  const wal = new WalMemory(PAGE, 1, 100 * PAGE, 0);
  writeFrame(wal, 0, 9, 9, 9);
  wal.commit();
  writeFrame(wal, 1, 1, 1, 1);
  wal.commit();
  assert.deepEqual(taken(wal), [[1, 1]]);
});

Deno.test("a transaction is rejected at the first page over the size limit", () => {
  const wal = new WalMemory(PAGE, 1, 2 * PAGE, 0);
  assert.equal(writeFrame(wal, 0, 1, 1), true);
  assert.equal(writeFrame(wal, 1, 2, 1), true);
  assert.equal(wal.exceeded, undefined);
  assert.equal(writeFrame(wal, 2, 3, 1, 3), false);
  assert.equal(wal.exceeded, "transaction_bytes");
  wal.commit();
  assert.deepEqual(taken(wal), []);
});

Deno.test("frames stored across many chunks are read back intact", () => {
  const wal = new WalMemory(PAGE, 1, 1_000 * PAGE, 0);
  for (let frame = 0; frame < 300; frame += 1) {
    writeFrame(wal, frame, frame + 1, frame % 256, frame === 299 ? 300 : 0);
  }
  wal.commit();
  const into = new Uint8Array(PAGE);
  assert.equal(wal.read(into, 32 + 250 * FRAME + 24), PAGE);
  assert.equal(into[0], 250);
  assert.equal(taken(wal).length, 300);
  wal.truncate(0);
  assert.equal(wal.size(), 0);
  assert.equal(wal.read(into, 32), 0);
});

Deno.test("the WAL is never emptied before its frames are delivered", () => {
  const wal = new WalMemory(PAGE, 1, 100 * PAGE, 0);
  writeFrame(wal, 0, 1, 1, 1);
  wal.commit();
  assert.throws(() => wal.truncate(0), /before its frames are delivered/);
});

Deno.test("a freed WAL fails an assertion instead of returning empty pages", () => {
  const wal = new WalMemory(512, 1, 4096, 0);
  wal.free();
  const bytes = new Uint8Array(32);
  for (const use of [() => wal.read(bytes, 0), () => wal.write(bytes, 0), () => wal.takePages()]) {
    assert.throws(use, /closed session/);
  }
});

Deno.test("a frame's page may precede its header, as in SQLite 3.55, also where a transaction starts to spill", () => {
  const wal = new WalMemory(PAGE, 1, 10_000 * PAGE, 0);
  const limits = { spillAfterBytes: 2 * PAGE, transactionBytesMax: 100 * PAGE } as never;
  wal.spill = {
    space: new SpillSpace(new MemoryTemporaryDisk(), limits),
    afterBytes: 2 * PAGE,
    transactionBytesMax: 4 * PAGE,
  };
  for (let frame = 0; frame < 4; frame++) {
    wal.write(new Uint8Array(PAGE).fill(10 + frame), 32 + frame * FRAME + 24);
    wal.write(
      Uint8Array.of(0, 0, 0, frame + 1, 0, 0, 0, frame === 3 ? 4 : 0, ...Array(16).fill(0)),
      32 + frame * FRAME,
    );
  }
  wal.commit();
  const [spilled, page] = [wal.spilledPages(), new Uint8Array(PAGE)];
  for (let at = 0; at < 4; at++) assert.deepEqual([spilled.read(at, page), page[0]], [at + 1, 10 + at]);
  assert.throws(() => wal.write(new Uint8Array(8), 32), /part of a frame header/);
});
