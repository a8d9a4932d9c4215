import { deepEqual, equal, match, ok } from "node:assert/strict";
import { batchJob, errorOf, job, SqlDatabase } from "../../../tests/support/sql_database.ts";
import { MemoryTemporaryDisk } from "../../../tests/support/temporary_disk.ts";
import type { SessionLimits } from "../session_limits.ts";

const KIB = 1024;
const fill = (kib: number): string => `INSERT INTO t VALUES (randomblob(${kib * KIB}))`;

async function open(limits: Partial<SessionLimits> = {}, disk = new MemoryTemporaryDisk()) {
  const database = new SqlDatabase({
    limits: { spillAfterBytes: 64 * KIB, transactionBytesMax: 256 * KIB, cacheKib: 32, ...limits },
  });
  database.temporaryDisk = disk;
  await database.reopenWriter();
  database.writer.allowSpills();
  database.execute("CREATE TABLE t (a)");
  return { database, disk, writer: database.writer };
}

Deno.test("a spilled transaction ends its batch, and delivers the newest version of each page once", async () => {
  const { database, disk } = await open();
  const large = batchJob([
    fill(5_000),
    "UPDATE t SET a = 'new' WHERE rowid = 1",
    "SELECT hex(substr(a, -8)) FROM t",
  ]);
  const { results, pages, spilled, pageCount } = database.runBatch([job(fill(1)), large, job(fill(1))]);
  deepEqual([results.map(({ ok }) => ok), pages, spilled?.count], [[true, true], [], pageCount]);
  const images = Array.from({ length: pageCount }, (_, at) => {
    const bytes = new Uint8Array(4 * KIB);
    return { pageNumber: spilled!.read(at, bytes), bytes };
  });
  ok(images.every(({ pageNumber }, at) => pageNumber === at + 1));
  equal(disk.files.size, 1);
  spilled!.release();
  equal(disk.files.size, 0);
  database.pages.append(database.pages.tip + 1, images, pageCount);
  deepEqual(await database.rows("SELECT length(a) FROM t"), [[3], [5_000 * KIB]]);
  deepEqual(await database.rows("PRAGMA integrity_check"), [["ok"]]);
});

Deno.test("a transaction that cannot spill names the cause, and leaves no rows or files", async () => {
  const failing = new MemoryTemporaryDisk();
  failing.failsWrite = () => failing.writtenBytes > 0;
  const [limited, full, failed] = await Promise.all([
    open({ spilledTransactionBytesMax: 512 * KIB }),
    open({}, new MemoryTemporaryDisk(() => 0)),
    open({}, failing),
  ]);
  for (
    const [{ database, disk }, reason, kib] of [
      [limited, /--transaction-bytes/, 512],
      [full, /free disk space/, 256],
      [failed, /free disk space/, 256],
    ] as const
  ) {
    const { message, details } = errorOf(() => database.execute(fill(2_000)));
    match(message, reason);
    deepEqual([details.limit, disk.files.size], [{ name: "transaction_bytes", value: kib * KIB }, 0]);
    database.execute(fill(1));
    deepEqual(await database.rows("SELECT length(a) FROM t"), [[KIB]]);
  }
});

Deno.test("an open transaction may keep spilling, and its rollback releases the file", async () => {
  const { database, disk, writer } = await open();
  database.inside(fill(500));
  writer.allowSpills();
  database.inside(fill(500));
  equal(disk.files.size, 1);
  writer.rollBackTransaction();
  writer.afterTransaction();
  equal(disk.files.size, 0);
  database.execute(fill(1));
  deepEqual(await database.rows("SELECT length(a) FROM t"), [[KIB]]);
});

Deno.test("batches and transactions both empty a WAL that has passed its limit", async () => {
  const { database, writer } = await open({ walBytesMax: 64 * KIB });
  database.execute(fill(40));
  const update = `UPDATE t SET a = randomblob(${40 * KIB})`;
  const before = writer.memoryBytes;
  for (let round = 0; round < 60; round++) {
    if (round < 30) database.execute(update);
    else {
      database.inside(update);
      database.commitTransaction();
    }
    ok(writer.memoryBytes < before + 600 * KIB, `round ${round}`);
  }
});
