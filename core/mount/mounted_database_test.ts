import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { MemoryMounts } from "../../tests/support/memory_mounts.ts";
import {
  FRAME_BYTES,
  JOURNAL_HEADER,
  lock,
  type MountedPager,
  OTHER,
  PAGE_BYTES,
  PAGER,
  sampleIndex,
  WAL_HEADER,
} from "../../tests/support/mounted_pager.ts";
import { RESERVED_LOCK, SHARED_LOCK } from "./database_locks.ts";
import { ForeignCheckpoint } from "./mounted_database.ts";
import type { Origin } from "./origin.ts";
import type { MountedFile } from "./side_file.ts";

const pageOf = (byte: number) => new Uint8Array(PAGE_BYTES).fill(byte);
const offsetOf = (page: number) => (page - 1) * PAGE_BYTES;
const original = (pager: MountedPager, page: number) =>
  pager.committed.slice(offsetOf(page), offsetOf(page + 1));
const fails = (work: () => unknown, error: RegExp | typeof ForeignCheckpoint) =>
  rejects(Promise.try(work), error);

/** Begins a transaction whose journal has one record. */
async function record(pager: MountedPager, page: number, bytes = original(pager, page)) {
  const journal = pager.side("journal");
  await journal.write(0, JOURNAL_HEADER, PAGER);
  await journal.write(512, Uint8Array.of(0, 0, 0, page), PAGER);
  await journal.write(516, bytes, PAGER);
}

/** Returns a WAL-mode connection with normal locking, and the headers that the mount stores in its WAL index. */
async function withSharedWal(load: (at: number, length: number) => Uint8Array | undefined = () => undefined) {
  const cluster = new MemoryMounts();
  const pager = await cluster.connect("wal");
  const stored: Uint8Array[] = [];
  const mapped = {
    load: (at: number, length: number) => Promise.resolve(load(at, length)),
    store: (bytes: Uint8Array) => void stored.push(bytes),
  };
  const index: MountedFile = pager.database.create("shm", mapped);
  lock(pager.database, SHARED_LOCK, "read");
  lock(index, 128, "read");
  await pager.side("wal").write(0, WAL_HEADER, PAGER);
  return { cluster, pager, index, stored, pageCount: cluster.file.length / PAGE_BYTES };
}

Deno.test("MountedDatabase: only the transaction's descriptor changes its journal, until its process closes it", async () => {
  const pager = await new MemoryMounts().connect("delete");
  const { database } = pager;
  const journal: MountedFile = pager.side("journal");
  const requireProtected = (origin: Origin) => {
    throws(() => journal.truncate(100, origin), /unfinished/);
    throws(() => journal.write(0, new Uint8Array(28), origin), /unfinished/);
    throws(() => database.remove("journal", origin), /unfinished/);
  };
  const byPath = { ...PAGER, handle: undefined };
  await journal.write(0, Uint8Array.of(0, 1), PAGER);
  requireProtected(OTHER);
  await record(pager, 3);
  await database.write(offsetOf(3), pageOf(1), PAGER);
  throws(() => database.write(offsetOf(3), pageOf(2), OTHER), /does not hold SQLite's lock/);
  for (const closer of [OTHER, { ...OTHER, handle: PAGER.handle }, { ...PAGER, handle: 3 }]) {
    journal.closing!(() => false, closer);
    requireProtected(byPath);
  }
  journal.closing!(() => false, PAGER);
  requireProtected(OTHER);
  await database.remove("journal", byPath);
  strictEqual(await database.remote.hasPage(3, pageOf(1)), true);
});

Deno.test("MountedDatabase: a journal without changes is free once it ends, or its writer unlocks", async () => {
  const pager = await new MemoryMounts().connect("delete");
  const journal = pager.side("journal");
  await record(pager, 3);
  await journal.write(0, new Uint8Array(28), PAGER);
  await journal.truncate(0, OTHER);
  lock(pager.database, SHARED_LOCK, "read");
  lock(pager.database, RESERVED_LOCK, "write");
  await record(pager, 3);
  lock(pager.database, SHARED_LOCK, "read");
  throws(() => journal.truncate(0, OTHER), /unfinished/);
  lock(pager.database, RESERVED_LOCK, "unlock");
  await pager.database.remove("journal", OTHER);
});

Deno.test("MountedDatabase: a hot journal ends only after its pages are restored", async () => {
  const cluster = new MemoryMounts();
  const pager = await cluster.connect("delete");
  const { database } = pager;
  const journal: MountedFile = pager.side("journal");
  await record(pager, 3);
  await journal.write(2_048, pageOf(0).fill(4, PAGE_BYTES - 1), PAGER);
  await journal.write(2_048 + PAGE_BYTES, pageOf(0), PAGER);
  await journal.write(4_096, Uint8Array.of(0, 0, 0, 4), PAGER);
  await journal.write(4_100, new Uint8Array(4), PAGER);
  await database.write(offsetOf(3), pageOf(1), PAGER);
  await database.write(offsetOf(4), original(pager, 4), PAGER);
  database.closing(() => true);
  await fails(() => journal.write(0, JOURNAL_HEADER, PAGER), /unfinished/);
  await fails(() => journal.truncate(0, PAGER), /unfinished/);
  await database.write(offsetOf(3), original(pager, 3), PAGER);
  journal.closing!(() => false, OTHER);
  await fails(() => database.remove("journal", PAGER), /unfinished/);
  journal.closing!(() => false, PAGER);
  await database.remove("journal", PAGER);
  deepStrictEqual(cluster.file, pager.committed);
});

Deno.test("MountedDatabase: a journal cannot record the bytes of a rejected write", async () => {
  const pager = await new MemoryMounts().connect("delete");
  const { database } = pager;
  database.noteRejected(offsetOf(3), PAGE_BYTES + 1, OTHER, 2);
  await record(pager, 5, pageOf(1));
  await rejects(record(pager, 4, pageOf(1)), /read page 4 from a write that was rejected/);
  const change = async (bytes: Uint8Array) => {
    await record(pager, 3);
    await database.write(offsetOf(3), bytes, PAGER);
    await pager.side("journal").truncate(0, PAGER);
  };
  await change(original(pager, 3));
  await rejects(record(pager, 3, pageOf(1)), /read page 3/);
  await change(pageOf(2));
  await record(pager, 3, pageOf(1));
});

Deno.test("MountedDatabase: a WAL commit fails once if its transaction could have read a rejected write", async () => {
  const { pager, index, pageCount } = await withSharedWal();
  const { database } = pager;
  let frame = 0;
  const commit = async (page: number, origin = PAGER) => {
    await pager.writeFrame(frame, page, pageCount, pageOf(frame), origin);
    frame++;
  };
  const reject = (page: number, origin = OTHER) => database.noteRejected(offsetOf(page), 1, origin, 2);
  lock(index, 121, "write");
  reject(3);
  await commit(3);
  lock(index, 124, "read");
  for (const page of [3, 4, 5]) reject(page);
  for (const page of [3, 6]) await commit(page);
  for (const origin of [PAGER, OTHER]) await rejects(commit(4, origin), /may have read page 4/);
  await commit(4);
  await commit(4, OTHER);
  await commit(5, { ...OTHER, handle: 3 });
  lock(database, SHARED_LOCK, "write");
  reject(7, PAGER);
  await commit(7);
  reject(8);
  await rejects(commit(8), /may have read page 8/);
});

Deno.test("MountedDatabase: recovery cannot see a commit frame whose page has not arrived", async () => {
  const { pager, pageCount } = await withSharedWal();
  const wal = pager.side("wal");
  await pager.writeFrame(0, 3, pageCount, pageOf(1));
  await wal.write(32 + FRAME_BYTES, new Uint8Array(24).fill(7), PAGER);
  const bytes = Buffer.from(await wal.read(0, wal.size));
  deepStrictEqual(bytes.subarray(40, 48), WAL_HEADER.subarray(16, 24));
  strictEqual(bytes.toString("hex", 32 + FRAME_BYTES), "07".repeat(8) + "00".repeat(8) + "07".repeat(8));
  deepStrictEqual(await wal.read(46 + FRAME_BYTES, 4), Uint8Array.of(0, 0, 7, 7));
  deepStrictEqual(await wal.read(48 + FRAME_BYTES, 8), new Uint8Array(8).fill(7));
});

Deno.test("MountedDatabase: only the holder of the write lock changes the WAL", async () => {
  const { pager, index } = await withSharedWal();
  const { database } = pager;
  const wal = pager.side("wal");
  lock(index, 120, "write");
  await wal.write(0, WAL_HEADER, OTHER);
  throws(() => wal.truncate(0, { ...OTHER, handle: undefined }), /another process holds/);
  wal.openCount++;
  throws(() => wal.write(0, WAL_HEADER, OTHER), /another process holds/);
  throws(() => wal.truncate(0, OTHER), /another process holds/);
  lock(database, SHARED_LOCK, "write");
  throws(() => database.remove("shm", OTHER), /a connection is using it/);
  await database.remove("journal", OTHER);
  await database.remove("shm", PAGER);
  throws(() => database.remove("wal", OTHER), /another process holds/);
});

Deno.test("MountedDatabase: the WAL index is rebuilt if a writer leaves without adding its commit", async () => {
  let mapped: Uint8Array | undefined;
  const { pager, index, stored } = await withSharedWal((at, length) => mapped?.subarray(at, at + length));
  await index.write(0, sampleIndex(3), PAGER);
  for (const [frame, loaded] of [sampleIndex(1), undefined, new Uint8Array(0), sampleIndex(3)].entries()) {
    mapped = loaded;
    lock(index, 120, "write");
    await pager.writeFrame(frame, 2, 2, pageOf(frame));
    await lock(index, 120, "unlock");
    strictEqual(stored.length, frame === 3 ? 1 : 0);
  }
  lock(index, 120, "write");
  await lock(index, 120, "unlock");
  await pager.database.closing(() => true);
  lock(pager.database, SHARED_LOCK, "write");
  await pager.database.closing(() => false);
  strictEqual(stored.length, 1);
  await pager.database.closing(() => true);
  index.locks.remove(() => true);
  await pager.database.closing(() => true);
  strictEqual(stored.length, 2);
});

Deno.test("MountedDatabase: recognizes a checkpoint from another WAL, and no other rejected write", async () => {
  const pager = await new MemoryMounts().connect("wal");
  const { database } = pager;
  const header = original(pager, 1);
  const write = (at: number, bytes: Uint8Array, origin = PAGER) => () => database.write(at, bytes, origin);
  await fails(write(PAGE_BYTES, pageOf(1)), ForeignCheckpoint);
  await fails(write(0, header.with(99, 0)), ForeignCheckpoint);
  await fails(write(0, header), /MEMORY and OFF/);
  await fails(write(0, header.with(18, 1)), /MEMORY and OFF/);
  await fails(write(1, pageOf(1)), /MEMORY and OFF/);
  await fails(write(PAGE_BYTES, Uint8Array.of(1)), /MEMORY and OFF/);
  await fails(write(PAGE_BYTES, pageOf(1), OTHER), /does not hold/);
  pager.side("wal");
  await fails(write(PAGE_BYTES, pageOf(1)), /MEMORY and OFF/);
  lock(database, SHARED_LOCK, "read");
  await fails(write(PAGE_BYTES, pageOf(1)), ForeignCheckpoint);
  await fails(write(1, pageOf(1)), /does not hold/);
  lock(pager.side("shm"), 128, "read");
  await fails(write(PAGE_BYTES, pageOf(1)), /does not hold/);
});
