import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { MemoryMounts } from "../../tests/support/memory_mounts.ts";
import {
  FRAME_BYTES,
  JOURNAL_HEADER,
  lock,
  type MountedPager,
  PAGE_BYTES,
  PAGER,
  sampleIndex,
  WAL_HEADER,
} from "../../tests/support/mounted_pager.ts";
import { SHARED_LOCK } from "./database_locks.ts";
import type { MountedFile } from "./side_file.ts";
import { numberAt, pageNumberOffset } from "./sqlite_format/wal_index_format.ts";

const pageOf = (byte: number) => new Uint8Array(PAGE_BYTES).fill(byte);

async function withEmptyWal() {
  const cluster = new MemoryMounts();
  const pager = await cluster.connect("wal");
  await pager.side("wal").write(0, WAL_HEADER, PAGER);
  return { cluster, pager, wal: pager.side("wal"), pageCount: cluster.file.length / PAGE_BYTES };
}

/** Returns the row count that native SQLite recovers from a copy of both files. */
async function recoveredCount(pager: MountedPager) {
  const directory = Deno.makeTempDirSync();
  Deno.writeFileSync(`${directory}/copy`, await pager.database.read(0, pager.database.size));
  Deno.writeFileSync(`${directory}/copy-wal`, await pager.side("wal").read(0, pager.side("wal").size));
  const copy = new DatabaseSync(`${directory}/copy`);
  const { count } = copy.prepare("SELECT count(*) AS count FROM t").get()!;
  copy.close();
  Deno.removeSync(directory, { recursive: true });
  return count;
}

Deno.test("WalFile: the database file keeps its content until a checkpoint, and its local pages until a restart", async () => {
  const { cluster, pager, wal } = await withEmptyWal();
  for (const sql of ["UPDATE t SET x = printf('%.30000c', 'b')", "DELETE FROM t; VACUUM"]) {
    await pager.run("INSERT INTO t VALUES (zeroblob(5000))");
    await pager.run(sql);
    deepStrictEqual(cluster.file, pager.committed);
    deepStrictEqual(await pager.database.read(0, 100_000), pager.written);
    throws(() => wal.truncate(0, PAGER), /no checkpoint has copied/);
    throws(() => pager.database.remove("wal", PAGER), /no checkpoint has copied/);
    await pager.checkpoint();
    await wal.truncate(0, PAGER);
    strictEqual(cluster.disk.files.size, 2);
    deepStrictEqual(await pager.database.read(0, 100_000), pager.committed);
  }
  await pager.database.remove("wal", PAGER);
  throws(() => wal.write(0, WAL_HEADER, PAGER), /deleted while in use/);
});

Deno.test("WalFile: recovery finds exactly the committed frames, although none was written with a checksum", async () => {
  const { cluster, pager } = await withEmptyWal();
  for (const count of [2, 3]) {
    await pager.run("INSERT INTO t VALUES (zeroblob(300000))");
    cluster.fail("commit", "database_full");
    await rejects(pager.run("INSERT INTO t VALUES (1)"));
    strictEqual(await cluster.finish(recoveredCount(pager)), count);
    await pager.checkpoint();
  }
});

Deno.test("WalFile: commits each page's newest frame, without rolled-back frames or padding", async () => {
  const { cluster, pager, wal, pageCount } = await withEmptyWal();
  for (const [frame, page] of [9, 5, 99, 6, 7].entries()) await pager.writeFrame(frame, page, 0, pageOf(1));
  await wal.write(56, pageOf(2), PAGER);
  cluster.fail("commit", "database_full");
  await rejects(pager.writeFrame(3, 5, pageCount, pageOf(3)));
  deepStrictEqual(await wal.read(32 + 3 * FRAME_BYTES, 24), new Uint8Array(24));
  cluster.hooks.commit = () => throws(() => wal.truncate(0, PAGER), /no checkpoint has copied/);
  await pager.writeFrame(3, 6, pageCount, pageOf(3));
  await pager.writeFrame(4, 6, pageCount, pageOf(3));
  strictEqual(cluster.version, 2);
  await pager.writeFrame(5, 6, 0, pageOf(4));
  await pager.writeFrame(6, 6, pageCount, pageOf(5));
  await pager.writeFrame(7, 8, 0, pageOf(6));
  await pager.writeFrame(8, 6, pageCount, pageOf(5));
  await pager.writeFrame(9, 4, pageCount, pageOf(5));
  for (const [page, byte] of [[4, 5], [5, 1], [6, 5], [8, 6], [9, 2]]) {
    pager.committed.set(pageOf(byte!), (page! - 1) * PAGE_BYTES);
  }
  deepStrictEqual(cluster.file, pager.committed);
});

Deno.test("WalFile: overwriting a committed transaction ends the mount, unless its content stays", async () => {
  const otherHeader = WAL_HEADER.map((byte, at) => at === 16 ? 9 : byte);
  for (const [at, bytes] of [[0, otherHeader], [32, Uint8Array.of(0, 0, 0, 99)], [56, pageOf(1)]] as const) {
    const { pager, wal } = await withEmptyWal();
    await pager.run("DELETE FROM t");
    await wal.write(0, await wal.read(0, wal.size), PAGER);
    await wal.write(40, new Uint8Array(16), PAGER);
    strictEqual(await recoveredCount(pager), 0);
    throws(() => wal.write(at, bytes, PAGER), /tried to overwrite/);
    throws(() => pager.database.remote.lease.check(), /tried to overwrite/);
  }
});

Deno.test("WalFile: rejects writes that it cannot follow, and a transaction whose frames were cut off", async () => {
  const { cluster, pager, wal, pageCount } = await withEmptyWal();
  const { version } = cluster;
  throws(() => wal.write(0, new Uint8Array(32), PAGER), /sequence of frames/);
  await rejects(pager.writeFrame(0, 0, pageCount, pageOf(1)), /sequence of frames/);
  await pager.writeFrame(0, 5, 0, pageOf(1));
  await wal.truncate(40, PAGER);
  await pager.writeFrame(1, 6, pageCount, pageOf(1));
  strictEqual(cluster.version, version);

  // A program without locks must write as SQLite does, so that it cannot copy another WAL here.
  lock(pager.database, SHARED_LOCK, "unlock");
  throws(() => wal.write(0, WAL_HEADER.subarray(0, 24), PAGER), /sequence of frames/);
  throws(() => wal.write(8, WAL_HEADER, PAGER), /sequence of frames/);
  throws(() => wal.write(32, new Uint8Array(FRAME_BYTES + 1), PAGER), /sequence of frames/);
  await rejects(pager.writeFrame(3, 6, pageCount, pageOf(1)), /sequence of frames/);
});

Deno.test("WalFile: a page does not commit under the header of a writer that was killed", async () => {
  const { cluster, pager, wal, pageCount } = await withEmptyWal();
  const { version } = cluster;
  await pager.writeFrame(0, 5, pageCount, new Uint8Array(0));
  await wal.write(56, pageOf(1), { ...PAGER, handle: 2 });
  strictEqual(cluster.version, version);
});

Deno.test("WalIndexFile: an unlock fails if SQLite's index has a commit that the mount did not recognize", async () => {
  async function unlock(index: Uint8Array, frames: readonly (readonly [page: number, pageCount: number])[]) {
    const { pager } = await withEmptyWal();
    let isInvalidated = false;
    const shm: MountedFile = pager.database.create("shm", {
      load: (at, length) => Promise.resolve(index.subarray(at, at + length)),
      store: () => void (isInvalidated = true),
    });
    lock(shm, 120, "write");
    for (const [frame, [page, pageCount]] of frames.entries()) {
      await pager.writeFrame(frame, page, pageCount, pageOf(frame));
    }
    await lock(shm, 120, "unlock");
    return isInvalidated;
  }
  const [one, two] = [sampleIndex(1), sampleIndex(2)];
  strictEqual(await unlock(two, [[2, 2], [2, 2]]), false);
  strictEqual(await unlock(one, [[2, 2], [2, 0]]), false);
  strictEqual(await unlock(one, [[2, 2], [2, 2]]), true);
  await rejects(unlock(two, [[2, 2], [2, 0]]), /committed 2 WAL frames, but the mount recognized 1/);
  await rejects(unlock(one, [[2, 0]]), /committed 1 WAL frames, but the mount recognized 0/);
  await rejects(unlock(one, [[1, 2]]), /ends with page 2 of 2, but the mount recognized page 1 of 2/);
  await rejects(unlock(one, [[2, 3]]), /recognized page 2 of 3/);
  for (const at of [[8], [56], [8, 56]]) {
    strictEqual(await unlock(two.map((byte, offset) => at.includes(offset) ? ~byte : byte), [[2, 2]]), true);
  }
  // The page numbers continue in a second block.
  for (const count of [4_062, 4_063]) {
    const index = sampleIndex(count);
    deepStrictEqual(
      [count - 1, count].map((frame) =>
        numberAt(Uint8Array.from([...index, 0, 0, 0, 0]), Math.min(index.length, pageNumberOffset(frame)))
      ),
      [2, 0],
    );
  }
});

Deno.test("MountedDatabase: next to a WAL, only a checkpoint may write", async () => {
  const { pager } = await withEmptyWal();
  const { database } = pager;
  await pager.run("DELETE FROM t");
  lock(database, SHARED_LOCK, "read");
  lock(pager.side("shm"), 121, "write");
  await pager.checkpoint();
  throws(() => database.remove("shm", PAGER), /a connection is using it/);
  await rejects(async () => await database.write(0, pageOf(1), PAGER), /before leaving WAL mode/);
  await pager.side("journal").write(0, JOURNAL_HEADER, PAGER);
  throws(() => database.write(PAGE_BYTES, pageOf(1), PAGER), /before leaving WAL mode/);
});

Deno.test("WalIndexFile: forces a recovery only if a writer dies after its commit point", async () => {
  const { pager } = await withEmptyWal();
  const stored: Uint8Array[] = [];
  const index: MountedFile = pager.database.create("shm", {
    load: () => Promise.resolve(undefined),
    store: (bytes) => void stored.push(bytes),
  });
  await index.write(0, pageOf(1), PAGER);
  await index.closing!(() => true, PAGER);
  lock(index, 120, "write");
  await index.closing!(() => true, PAGER);
  await pager.run("DELETE FROM t");
  await index.closing!(() => false, PAGER);
  strictEqual(stored.length, 0);
  await index.closing!(() => true, PAGER);
  deepStrictEqual([...stored, await index.read(0, 48)], [new Uint8Array(48), new Uint8Array(48)]);
});

Deno.test("WalFile: a checkpoint that misses the newest commit does not permit a restart", async () => {
  const { pager, wal, pageCount } = await withEmptyWal();
  for (const frame of [0, 1]) await pager.writeFrame(frame, 5, pageCount, pageOf(frame));
  await pager.database.write(4 * PAGE_BYTES, pageOf(0), PAGER);
  throws(() => wal.truncate(0, PAGER), /no checkpoint has copied/);
});

Deno.test("WalIndexFile: works on a full disk, and a truncation discards its content", async () => {
  const { cluster, pager } = await withEmptyWal();
  cluster.disk.failsWrite = () => true;
  const index = pager.side("shm");
  await index.write(0, pageOf(1), PAGER);
  await index.truncate(3, PAGER);
  await index.write(4, Uint8Array.of(2), PAGER);
  deepStrictEqual(await index.read(0, 100), Uint8Array.of(1, 1, 1, 0, 2));
  throws(() => index.truncate(2 ** 40, PAGER), /would exceed/);
});
