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
    for (const [at, crash] of crashes.entries()) await putSnapshot(a.unmounted, crash, `${at}/`);
    await a.upload();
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
    const superJournal = Uint8Array.of(0, 0, 0, 0, 47, 0, 0, 0, 1, 0, 0, 0, 47, ...JOURNAL_MAGIC);
    const cases: Snapshot[] = [
      { ...hot, "app.db": encrypted(database) },
      { ...hot, "app.db-journal": encrypted(journal) },
      { ...hot, "app.db-journal": Buffer.concat([journal, superJournal]) },
      { "app.db-journal": journal },
      snapshotsAfter([`PRAGMA journal_mode = PERSIST; ${TABLE}`])[0]!,
      snapshotsAfter([`PRAGMA journal_mode = WAL; ${TABLE}`])[0]!,
    ];
    for (const [at, snapshot] of cases.entries()) await putSnapshot(a.unmounted, snapshot, `${at}/`);
    await a.upload();
    await b.mount();
    deepStrictEqual([b.disk.describe(), b.log], [a.disk.describe(), ""]);
  }));

Deno.test("a rollback that fails only warns, and the next owner repeats it", () =>
  withMachines(async (a, b) => {
    const [committed, hot] = snapshotsAfter([TABLE, UNFINISHED]);
    await putSnapshot(a.unmounted, hot!);
    await a.upload();
    a.disk.isFull = true;
    await a.mount();
    match(a.log, /Warning: cannot roll back the unfinished transaction in app.db: No space/);
    await a.stop();
    await b.mount();
    ok(Buffer.compare(b.disk.bytes("app.db"), committed!["app.db"]!) === 0);
  }));
