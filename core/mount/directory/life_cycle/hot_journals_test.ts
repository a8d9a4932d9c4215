import {
  deepStrictEqual,
  doesNotMatch,
  match,
  notDeepStrictEqual,
  ok,
  strictEqual,
} from "node:assert/strict";
import { Buffer } from "node:buffer";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";
import {
  putAsSqlite,
  putSnapshot,
  type Snapshot,
  snapshotsAfter,
  TABLE,
  UNFINISHED,
} from "../../../../tests/support/sqlite_snapshots.ts";
import { JOURNAL_MAGIC } from "../../sqlite_format/journal_format.ts";

function randomCrash(random: SeededRandom): Snapshot {
  const settings = `PRAGMA page_size = ${random.pick([512, 1_024, 4_096])};
    PRAGMA auto_vacuum = ${random.pick(["NONE", "FULL"])}; PRAGMA synchronous = ${
      random.pick(["OFF", "FULL"])
    };
    PRAGMA journal_mode = ${random.pick(["DELETE", "PERSIST", "TRUNCATE"])};`;
  const more = random.pick(["", "DELETE FROM t WHERE n % 2", "INSERT INTO t SELECT * FROM t"]);
  const snapshot = snapshotsAfter([`${settings} ${TABLE} UPDATE t SET n = -n; ${UNFINISHED} ${more}`])[0]!;
  const journal = snapshot["app.db-journal"]!;
  const length = random.chance(0.3) ? random.integer(4_096, journal.length) : journal.length;
  return { ...snapshot, "app.db-journal": journal.subarray(0, length) };
}

Deno.test("a successor rolls back each hot journal as SQLite would, and replicates that", () =>
  withMachines(async (a, b) => {
    const random = new SeededRandom(1);
    const crashes = Array.from({ length: sized(8, 30) }, () => randomCrash(random));
    const files = await a.mount();
    for (const [at, crash] of crashes.entries()) await putAsSqlite(files, crash, `${at}/`);
    await a.stop();
    await b.mount();
    await b.stop();
    strictEqual(b.log.match(/Rolled back/g)?.length, crashes.length);
    await a.mount();
    doesNotMatch(a.log, /Rolled back|Warning/);
    for (const [at, crash] of crashes.entries()) {
      const expected = snapshotsAfter(["PRAGMA user_version"], crash)[0]!["app.db"];
      notDeepStrictEqual(expected, crash["app.db"]);
      for (const { disk } of [a, b]) {
        ok(Buffer.compare(disk.bytes(`${at}/app.db`), expected!) === 0, `Database ${at}`);
        strictEqual(disk.status(`${at}/app.db-journal`), undefined);
      }
    }
  }));

Deno.test("a successor leaves the side files that only the application can use", () =>
  withMachines(async (a, b) => {
    const hot = snapshotsAfter([TABLE + UNFINISHED])[0]!;
    const [database, journal] = [hot["app.db"]!, hot["app.db-journal"]!];
    const encrypted = (bytes: Uint8Array) => bytes.map((byte) => byte ^ 0x55);
    const cases: Snapshot[] = [
      { ...hot, "app.db": encrypted(database) },
      { ...hot, "app.db-journal": encrypted(journal) },
      // Only the pages are encrypted, after their checksums were computed.
      {
        ...hot,
        "app.db-journal": journal.map((byte, at) => at >= 516 && at < 516 + 4_096 ? byte ^ 0x55 : byte),
      },
      snapshotsAfter([`PRAGMA journal_mode = PERSIST; ${TABLE}`])[0]!,
      snapshotsAfter([`PRAGMA journal_mode = WAL; ${TABLE}`])[0]!,
    ];
    const files = await a.mount();
    for (const [at, snapshot] of cases.entries()) await putAsSqlite(files, snapshot, `${at}/`);
    await files.put("alone.db-journal", journal);
    await a.stop();
    await b.mount();
    deepStrictEqual([b.disk.describe(), b.log], [a.disk.describe(), ""]);
  }));

Deno.test("a rollback that fails only warns, and the next owner repeats it", () =>
  withMachines(async (a, b) => {
    const [committed, hot] = snapshotsAfter([TABLE, UNFINISHED]);
    await putAsSqlite(await a.mount(), hot!);
    await a.stop();
    a.disk.isFull = true;
    await a.mount();
    match(a.log, /Warning: cannot roll back the unfinished transaction in app.db: No space/);
    await a.stop();
    await b.mount();
    ok(Buffer.compare(b.disk.bytes("app.db"), committed!["app.db"]!) === 0);
  }));

Deno.test("a journal that SQLite did not leave for this database keeps its bytes, even after a crash and a lock", () =>
  withMachines(async (a, b) => {
    const [committed, hot] = snapshotsAfter([TABLE, UNFINISHED]);
    const files = await a.mount();
    await putSnapshot(files, hot!, "uploaded/");
    await files.put("indexed/app.db", hot!["app.db"]!);
    files.guard.noteLocks(files.file("indexed/app.db"), { isLocked: true });
    await files.put("indexed/app.db-journal", hot!["app.db-journal"]!);
    for (const name of ["before", "replaced", "overwritten"]) await putAsSqlite(files, hot!, `${name}/`);
    await files.guard.sync();
    await files.rename("before", "moved");
    await files.put("replaced/new", committed!["app.db"]!);
    await files.rename("replaced/new", "replaced/app.db");
    await files.write("overwritten/app.db", 0, committed!["app.db"]!);
    await files.guard.sync();
    const expected = a.disk.describe();
    await a.crash();
    for (const machine of [a, b]) {
      const { guard } = await machine.mount();
      for (const name of ["uploaded", "indexed", "moved", "replaced", "overwritten"]) {
        strictEqual(guard.beforeLock(machine.unmounted.file(`${name}/app.db`)), undefined);
      }
      deepStrictEqual([machine.disk.describe(), machine.log], [expected, ""]);
      await machine.stop();
    }
  }));

Deno.test("an earlier release's journal is rolled back only after a crash, at the first lock, and with a copy", () =>
  withMachines(async (a, b) => {
    const [committed, hot] = snapshotsAfter([TABLE, UNFINISHED]);
    const isAt = (machine: typeof a, snapshot: typeof hot, path = "app.db") =>
      Buffer.compare(machine.disk.bytes(path), snapshot![path.split("/").at(-1)!]!) === 0;
    await putSnapshot(a.unmounted, hot!);
    await a.upload();
    a.hideJournalMarks();
    const clean = await a.mount();
    strictEqual(clean.guard.beforeLock(clean.file("app.db")), undefined);

    // The lease expires, which is all that another machine can know.
    a.life.isOver = true;
    await b.sleep(11_000);
    b.hideJournalMarks();
    await b.mount();
    ok(isAt(b, hot));
    await b.stop();

    // That owner has recorded its doubt for the next one.
    a.afterQuery = (_, rows) => rows;
    await a.setAside();
    const files = await a.mount();
    ok(isAt(a, hot));
    await Promise.all([1, 2].map(() => files.guard.beforeLock(files.file("app.db"))));
    ok(isAt(a, committed));
    strictEqual(a.disk.status("app.db-journal"), undefined);
    const [, kept] = /^Rolled back .* The former files are in .*(\.walraft\/set-aside\/\S+)\n$/.exec(a.log)!;
    ok(isAt(a, hot, `${kept}/app.db`) && isAt(a, hot, `${kept}/app.db-journal`));
    strictEqual(files.guard.beforeLock(files.file("app.db")), undefined);
  }));

Deno.test("a first transaction is rolled back without a copy, unless its file is encrypted or has a super-journal", () =>
  withMachines(async (a, b) => {
    const first = snapshotsAfter([`PRAGMA cache_size = 1; BEGIN; ${TABLE}`])[0]!;
    const hot = snapshotsAfter([TABLE + UNFINISHED])[0]!;
    const files = await a.mount();
    const name = Uint8Array.of(0, 0, 0, 0, 47, 0, 0, 0, 1, 0, 0, 0, 47, ...JOURNAL_MAGIC);
    await files.put("attached/app.db", hot["app.db"]!);
    files.guard.noteLocks(files.file("attached/app.db"), { isLocked: true, isReserved: true });
    await files.put("attached/app.db-journal", Buffer.concat([hot["app.db-journal"]!, name]));
    // The sync of its last database commits such a transaction.
    await files.write("attached/app.db", 0, hot["app.db"]!);
    await files.guard.sync({ file: files.file("attached/app.db"), thread: 1, isFirst: false });
    await putAsSqlite(files, first, "first/");
    await putAsSqlite(files, { ...first, "app.db": new Uint8Array(4_096).fill(1) }, "encrypted/");
    await putAsSqlite(files, { ...hot, "app.db": hot["app.db"]!.slice().fill(0, 0, 100) }, "zeroed/");
    await a.stop();
    await b.mount();
    match(b.log, /^Rolled back an unfinished transaction in first\/app.db, which was never acknowledged\n$/);
    deepStrictEqual([b.disk.status("first/app.db")!.size, b.kept], [0, {}]);
  }));

Deno.test("an earlier release's journal is not applied to a database that has since been replaced", () =>
  withMachines(async (a) => {
    const [committed, hot] = snapshotsAfter([TABLE, UNFINISHED]);
    await putSnapshot(await a.mount(), hot!);
    await a.directory.flush();
    await a.crash();
    a.hideJournalMarks();
    const files = await a.mount();
    await files.put("app.db", committed!["app.db"]!);
    await files.guard.beforeLock(files.file("app.db"));
    ok(a.disk.status("app.db-journal"));
    strictEqual(a.log, "");
  }));
