import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { MemoryMounts } from "../../tests/support/memory_mounts.ts";
import {
  inSqlite,
  JOURNAL_HEADER,
  lock,
  MountedPager,
  PAGE_BYTES,
  PAGER,
} from "../../tests/support/mounted_pager.ts";
import { SHARED_LOCK } from "./database_locks.ts";
import type { MountedFile } from "./side_file.ts";

const PAGE = new Uint8Array(PAGE_BYTES);
const after = (pager: MountedPager, sql: string) => inSqlite(pager.committed, (copy) => copy.exec(sql)).file;

const COMMIT_POINTS = {
  deleting: ({ database }: MountedPager) => database.remove("journal", PAGER),
  truncating: (pager: MountedPager) => pager.side("journal").truncate(0, PAGER),
  zeroing: (pager: MountedPager) => pager.side("journal").write(0, new Uint8Array(28), PAGER),
};

for (const [name, commit] of Object.entries(COMMIT_POINTS)) {
  Deno.test(`JournalFile: ${name} it commits, or fails and leaves it intact`, async () => {
    const cluster = new MemoryMounts();
    const pager = await cluster.connect("delete");
    const file = after(pager, "UPDATE t SET x = 1; VACUUM");
    await pager.begin(file);
    await pager.database.write(9 * PAGE_BYTES, PAGE, PAGER);
    (pager.side("journal") as MountedFile).closing!(() => false, PAGER);
    cluster.fail("commit", "database_full");
    await rejects(async () => await commit(pager), { code: "database_full" });
    deepStrictEqual(await pager.side("journal").read(0, 100), new Uint8Array(JOURNAL_HEADER));
    await commit(pager);
    deepStrictEqual(cluster.file, file);
    strictEqual(cluster.disk.files.size, 1);
    await pager.side("journal").write(512, JOURNAL_HEADER, PAGER);
    await rejects(
      async () => await pager.database.write(0, PAGE, PAGER),
      /MEMORY and OFF have no commit point/,
    );
  });
}

Deno.test("JournalFile: a rollback sends nothing, even for a new database", async () => {
  const cluster = new MemoryMounts();
  const pager = await MountedPager.open(await cluster.open());
  for (
    const sql of ["CREATE TABLE t AS SELECT zeroblob(9000) AS x", "UPDATE t SET x = printf('%.20000c', 'b')"]
  ) {
    const { version } = cluster;
    cluster.fail("commit", "database_full");
    await rejects(pager.run(sql), { code: "database_full" });
    strictEqual(cluster.version, version);
    deepStrictEqual(await pager.database.read(0, 100_000), pager.committed);
    await pager.run(sql);
    deepStrictEqual(cluster.file, pager.committed);
  }
});

Deno.test("JournalFile: commits a change that leaves page 1 alone, and keeps the rest of partly written pages", async () => {
  const cluster = new MemoryMounts();
  const pager = await cluster.connect("delete");
  await pager.begin(pager.committed);
  const bytes = new Uint8Array(PAGE_BYTES).fill(7);
  const written = pager.database.write(5_000, bytes, PAGER);
  bytes.fill(8);
  await written;
  await pager.side("journal").truncate(0, PAGER);
  deepStrictEqual(cluster.file, pager.committed.fill(7, 5_000, 5_000 + PAGE_BYTES));
});

Deno.test("JournalFile: nothing but SQLite's own commit point commits", async () => {
  const cluster = new MemoryMounts();
  const pager = await cluster.connect("delete");
  const { database } = pager;
  const journal = pager.side("journal");
  await pager.begin(after(pager, "PRAGMA page_size = 2048; VACUUM"));
  await journal.truncate(100, PAGER);
  throws(() => journal.write(900, JOURNAL_HEADER.subarray(0, 8), PAGER), /several attached databases/);
  throws(() => database.remove("journal", PAGER), /unfinished transaction/);
  throws(() => database.truncate(0, PAGER), /does not hold SQLite's lock/);
  await rejects(async () => await journal.truncate(0, PAGER), /page size cannot change from 1024 to 2048/);
  await database.write(0, PAGE, PAGER);
  await rejects(async () => await journal.truncate(0, PAGER), /no SQLite header/);
  lock(database, SHARED_LOCK, "read");
  throws(() => journal.truncate(0, PAGER), /unfinished transaction/);
  throws(() => database.write(0, PAGE, PAGER), /does not hold SQLite's lock/);
  throws(() => database.truncate(PAGE_BYTES, PAGER), /does not hold SQLite's lock/);
  database.truncate(database.size, PAGER);
  deepStrictEqual(cluster.file, pager.committed);
});

Deno.test("JournalFile: only the rollback of a rejected commit is discarded", async () => {
  for (const isNewTransaction of [false, true]) {
    const cluster = new MemoryMounts();
    const pager = await cluster.connect("delete");
    const journal = pager.side("journal");
    await pager.begin(after(pager, "DELETE FROM t"));
    cluster.fail("commit", "disk_full");
    await rejects(async () => await journal.truncate(0, PAGER));
    if (isNewTransaction) await journal.write(512, PAGE, PAGER);
    await pager.database.write(0, pager.committed.subarray(0, PAGE_BYTES), PAGER);
    await journal.truncate(0, PAGER);
    strictEqual(cluster.version, isNewTransaction ? 2 : 1);
  }
});
