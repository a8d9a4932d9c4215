import { deepStrictEqual, rejects, strictEqual, throws } from "node:assert/strict";
import { MemoryMounts } from "../../tests/support/memory_mounts.ts";
import {
  inSqlite,
  JOURNAL_HEADER,
  lock,
  MountedPager,
  PAGE_BYTES,
} from "../../tests/support/mounted_pager.ts";
import { SHARED_LOCK } from "./mounted_database.ts";

const PAGE = new Uint8Array(PAGE_BYTES);
const after = (pager: MountedPager, sql: string) => inSqlite(pager.committed, (copy) => copy.exec(sql)).file;

const COMMIT_POINTS = {
  deleting: ({ database }: MountedPager) => database.remove("journal"),
  truncating: (pager: MountedPager) => pager.side("journal").truncate(0),
  zeroing: (pager: MountedPager) => pager.side("journal").write(0, new Uint8Array(28)),
};

for (const [name, commit] of Object.entries(COMMIT_POINTS)) {
  Deno.test(`JournalFile: ${name} it commits, or fails and leaves it intact`, async () => {
    const cluster = new MemoryMounts();
    const pager = await cluster.connect("delete");
    const file = after(pager, "UPDATE t SET x = 1; VACUUM");
    await pager.begin(file);
    await pager.database.write(9 * PAGE_BYTES, PAGE);
    (pager.side("journal") as { closing?(): void }).closing!();
    cluster.fail("commit", "database_full");
    await rejects(async () => await commit(pager), { code: "database_full" });
    deepStrictEqual(await pager.side("journal").read(0, 100), new Uint8Array(JOURNAL_HEADER));
    await commit(pager);
    deepStrictEqual(cluster.file, file);
    strictEqual(cluster.disk.files.size, 1);
    await pager.side("journal").write(512, JOURNAL_HEADER);
    throws(() => pager.database.write(0, PAGE), /MEMORY and OFF have no commit point/);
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
  const written = pager.database.write(5_000, bytes);
  bytes.fill(8);
  await written;
  await pager.side("journal").truncate(0);
  deepStrictEqual(cluster.file, pager.committed.fill(7, 5_000, 5_000 + PAGE_BYTES));
});

Deno.test("JournalFile: nothing but SQLite's own commit point commits", async () => {
  const cluster = new MemoryMounts();
  const pager = await cluster.connect("delete");
  const { database } = pager;
  const journal = pager.side("journal");
  await pager.begin(after(pager, "PRAGMA page_size = 2048; VACUUM"));
  await journal.truncate(100);
  throws(() => journal.write(900, JOURNAL_HEADER.subarray(0, 8)), /several attached databases/);
  throws(() => database.remove("journal"), /unfinished transaction/);
  throws(() => database.truncate(0), /does not hold SQLite's lock/);
  await rejects(async () => await journal.truncate(0), /page size cannot change from 1024 to 2048/);
  await database.write(0, PAGE);
  await rejects(async () => await journal.truncate(0), /no SQLite header/);
  lock(database, SHARED_LOCK, "read");
  throws(() => journal.truncate(0), /unfinished transaction/);
  throws(() => database.write(0, PAGE), /does not hold SQLite's lock/);
  throws(() => database.truncate(PAGE_BYTES), /does not hold SQLite's lock/);
  database.truncate(database.size);
  deepStrictEqual(cluster.file, pager.committed);
});

Deno.test("JournalFile: only the rollback of a rejected commit is discarded", async () => {
  for (const isNewTransaction of [false, true]) {
    const cluster = new MemoryMounts();
    const pager = await cluster.connect("delete");
    const journal = pager.side("journal");
    await pager.begin(after(pager, "DELETE FROM t"));
    cluster.fail("commit", "disk_full");
    await rejects(async () => await journal.truncate(0));
    if (isNewTransaction) await journal.write(512, PAGE);
    await pager.database.write(0, pager.committed.subarray(0, PAGE_BYTES));
    await journal.truncate(0);
    strictEqual(cluster.version, isNewTransaction ? 2 : 1);
  }
});
