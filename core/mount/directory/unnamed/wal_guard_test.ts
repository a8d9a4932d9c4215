import { match, ok, strictEqual } from "node:assert/strict";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { FRAME_BYTES, sampleIndex } from "../../../../tests/support/mounted_pager.ts";
import { snapshotsAfter, TABLE } from "../../../../tests/support/sqlite_snapshots.ts";

Deno.test("an unlock waits if the WAL index covers a write that no call has waited for", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    for (const path of ["db", "db-shm", "db-wal", "tmp", "tmp-shm", "tmp-wal"]) {
      await files.put(path, "encrypted");
    }
    await files.guard.sync();
    const index = sampleIndex(2);
    const unlock = async (frame: number, content: Uint8Array | undefined = index, name = "db") => {
      await files.write(`${name}-wal`, 32 + frame * FRAME_BYTES, Uint8Array.of(1));
      await files.put("other", "1");
      const load = (at: number, length: number) => Promise.resolve(content?.subarray(at, at + length));
      await files.guard.endWalWriteLock(files.file(`${name}-shm`), { load, store() {} });
      const flushed = files.guard.sync();
      await flushed;
      return flushed === undefined;
    };
    ok(!await unlock(2));
    ok(!await unlock(1, index.with(8, ~index[8]!)));
    ok(!await unlock(1, index, "tmp"));
    strictEqual(a.log, "");
    for (const frame of [1, 0]) ok(await unlock(frame));
    match(
      a.log,
      /^Warning: SQLite made a commit to db that the mount recognized only from the WAL index\. .*\n$/,
    );

    await client.setQuota("files", { sizeBytes: 100_000 });
    await files.put("large", "x".repeat(400_000));
    let hasReturned = false;
    void unlock(1).finally(() => hasReturned = true);
    match((await a.lease!.ended).message, /did not recognize in time and cannot send, so the mount stops/);
    await a.sleep(1_000);
    ok(!hasReturned);
  }));

Deno.test("another connection's commit waits, also in reverse order or on top of a commit that SQLite abandoned", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const start = snapshotsAfter([`PRAGMA page_size = 1024; PRAGMA journal_mode = WAL; ${TABLE}`])[0]!;
    const [first, second] = ["1", "2"].map((n) =>
      snapshotsAfter([`UPDATE t SET n = ${n} WHERE n < 9`], start)[0]!["app.db-wal"]!
    );
    await files.put("db-wal", start["app.db-wal"]!);
    files.handle++;
    for (const wal of [first!, second!]) {
      for (let end = wal.length; end > start["app.db-wal"]!.length; end -= FRAME_BYTES) {
        await files.write("db-wal", end - FRAME_BYTES, wal.subarray(end - FRAME_BYTES, end));
      }
      strictEqual(files.guard.sync(), undefined);
    }
  }));
