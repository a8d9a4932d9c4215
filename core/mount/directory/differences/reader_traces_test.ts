import { deepStrictEqual, ok, rejects, strictEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { type DirectoryMachine, withMachines } from "../../../../tests/support/directory_machine.ts";
import { sampleIndex } from "../../../../tests/support/mounted_pager.ts";
import {
  putSnapshot,
  snapshotsAfter,
  TABLE,
  UNFINISHED,
} from "../../../../tests/support/sqlite_snapshots.ts";

const WAL = "PRAGMA journal_mode = WAL;";
const NAMES = ["app.db", "app.db-journal", "app.db-wal", "app.db-shm"];
const SCRIPTS = {
  wal: `${WAL} ${TABLE}`,
  shrunk: `${WAL} ${TABLE} PRAGMA wal_checkpoint; DELETE FROM t WHERE n > 2; VACUUM`,
  large: `PRAGMA page_size = 65536; ${WAL} ${TABLE}`,
  uncommitted: `PRAGMA page_size = 512; ${WAL} ${TABLE} ${UNFINISHED}`,
  checkpointed: `${WAL} ${TABLE} PRAGMA wal_checkpoint(TRUNCATE)`,
  hot: TABLE + UNFINISHED,
  first: `PRAGMA cache_size = 1; BEGIN; ${TABLE}`,
};

/** Runs a native SQLite on the files of a stopped mount. */
async function runSqlite(
  { disk, unmounted }: DirectoryMachine,
  prefix: string,
  sql: string,
  readOnly = false,
) {
  const directory = Deno.makeTempDirSync();
  try {
    for (const name of NAMES) {
      if (disk.status(prefix + name)) Deno.writeFileSync(`${directory}/${name}`, disk.bytes(prefix + name));
    }
    {
      using database = new DatabaseSync(`${directory}/app.db`, { readOnly });
      database.exec(sql);
    }
    const left = new Set([...Deno.readDirSync(directory)].map(({ name }) => name));
    for (const name of NAMES) {
      if (left.has(name)) await unmounted.put(prefix + name, Deno.readFileSync(`${directory}/${name}`));
      else if (disk.status(prefix + name)) await unmounted.remove(prefix + name);
    }
  } finally {
    Deno.removeSync(directory, { recursive: true });
  }
}

Deno.test("a reader of a stopped owner or standby does not prevent its start, and its databases are repaired in place", () =>
  withMachines(async (owner, standby) => {
    const files = await owner.mount();
    for (const [name, sql] of Object.entries(SCRIPTS)) {
      await putSnapshot(files, snapshotsAfter([sql])[0]!, `${name}/`);
    }
    await files.put("closed/app.db", snapshotsAfter([SCRIPTS.checkpointed])[0]!["app.db"]!);
    await owner.stop();
    const expected = owner.disk.describe();
    await standby.prepare();
    await standby.stop();
    for (const [machine, readOnly] of [[owner, false], [standby, false], [standby, true]] as const) {
      const names = [...Object.keys(SCRIPTS), "closed"].filter((name) =>
        !readOnly || !/hot|first/.test(name)
      );
      for (const name of names) await runSqlite(machine, `${name}/`, "SELECT * FROM sqlite_schema", readOnly);
      const { inode } = machine.disk.status("wal/app.db")!;
      await machine.prepare();
      deepStrictEqual([machine.disk.describe(), machine.kept, machine.log], [expected, {}, ""]);
      strictEqual(machine.disk.status("wal/app.db")!.inode, inode);
      await machine.stop();
    }
  }));

Deno.test("anything that a reader cannot have done remains an edit", async () => {
  const edits: ((machine: DirectoryMachine) => Promise<unknown>)[] = [
    (machine) => runSqlite(machine, "", "DELETE FROM t WHERE n = 1"),
    ({ unmounted }) => unmounted.remove("app.db-wal"),
    ({ unmounted }) => unmounted.truncate("app.db-wal", 0),
    ({ unmounted }) => unmounted.write("app.db-wal", 100_000, Uint8Array.of(1)),
    ({ unmounted }) => unmounted.put("app.db-journal", "notes"),
    ({ unmounted }) => unmounted.put("app.db-shm", "my own notes"),
    ({ unmounted }) => unmounted.create("text-wal"),
    ({ unmounted }) => unmounted.makeDirectories("app.db-journal"),
    ({ unmounted }) => unmounted.put("app.db-wal", new Uint8Array(100)),
    ({ unmounted }) => unmounted.remove("app.db"),
    ({ unmounted }) => unmounted.remove("text-shm"),
    ({ unmounted }) => unmounted.write("text-journal", 1_000, Uint8Array.of(2)),
    ({ unmounted }) => unmounted.remove("text-journal"),
    ({ unmounted }) => unmounted.truncate("text", 1_000),
    async (machine) => {
      await runSqlite(machine, "", "SELECT * FROM t");
      await machine.unmounted.change("app.db", { mode: 0o100640 });
    },
  ];
  await withMachines(async (machine) => {
    await putSnapshot(machine.unmounted, snapshotsAfter([SCRIPTS.wal])[0]!);
    for (const name of ["text", "text-shm"]) await machine.unmounted.put(name, "text");
    await machine.unmounted.put("text-journal", Uint8Array.of(...new Uint8Array(1_000), 1));
    await machine.upload();
    for (const [at, edit] of edits.entries()) {
      await edit(machine);
      const edited = machine.disk.describe();
      await rejects(machine.prepare(), /changes that the cluster lacks/, `Edit ${at}`);
      deepStrictEqual(machine.disk.describe(), edited);
      await machine.setAside();
    }
    // The commands record the committed content too.
    await runSqlite(machine, "", "SELECT * FROM t");
    await machine.prepare();
    ok(machine.disk.status("app.db-wal"));
  });
});

Deno.test("a reader may leave an ended journal or an empty WAL, also next to an encrypted database", () =>
  withMachines(async (machine) => {
    const { unmounted, disk } = machine;
    await putSnapshot(unmounted, snapshotsAfter([SCRIPTS.hot])[0]!, "hot/");
    await unmounted.put("plain", snapshotsAfter([SCRIPTS.checkpointed])[0]!["app.db"]!);
    for (const name of ["encrypted", "logged", "logged-wal"]) await unmounted.put(name, "ciphertext");
    await machine.upload();
    const expected = disk.describe();
    await runSqlite(machine, "hot/", "SELECT * FROM t");
    await unmounted.put("hot/app.db-journal", new Uint8Array(2_000));
    for (const name of ["plain-wal", "encrypted-wal"]) await unmounted.create(name);
    for (const name of ["encrypted-shm", "logged-shm"]) {
      await unmounted.put(name, name === "logged-shm" ? "" : sampleIndex(2));
    }
    await machine.prepare();
    deepStrictEqual([disk.describe(), machine.kept], [expected, {}]);
  }));
