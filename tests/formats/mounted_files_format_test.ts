/** Golden files for the database of `--files`, and for the manifest in a mount's directory. */
import { deepEqual } from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { JournalMarks } from "../../core/mount/directory/journal_marks.ts";
import { emptyDatabasePage } from "../../core/pages/database_header.ts";
import { type DirectoryMachine, withMachines } from "../support/directory_machine.ts";

const DUMP = new URL("v13/mounted_files.sql", import.meta.url);
const MANIFEST = new URL("v13/manifest-1.json", import.meta.url);
const HASHED = new URL("v14/mounted_files.json", import.meta.url);
const JOURNALS = new URL("v16/mounted_journals.json", import.meta.url);
const MARKS = new URL("v16/journal_marks.json", import.meta.url);
const TOP_MODE = new URL("v18/mounted_top_mode.json", import.meta.url);
const MANIFEST_PATH = ".walraft/manifest-1.json";

async function writeSample({ unmounted: files }: DirectoryMachine) {
  await files.put("dir/\xff.txt", "text");
  await files.link("dir/\xff.txt", "hard");
  await files.symlink("soft", "hard");
  await files.put("sparse", "");
  await files.write("sparse", 32_768, Uint8Array.of(1, 2));
  for (const path of files.disk.paths) {
    await files.change(path, { uid: 1, gid: 2, modifiedNs: 2n ** 60n + 1n });
  }
}

/** The writer's ID is random. */
function rowsOf(database: DatabaseSync) {
  const queries = ["sql FROM sqlite_schema", "first_version, record FROM writers"]
    .concat(["directory", "files", "chunks", "changes", "garbage"].map((table) => `* FROM ${table}`));
  return queries.map((query) => database.prepare(`SELECT ${query}`, { readBigInts: true }).all());
}

Deno.test("stock SQLite finds the rows of v13/mounted_files.sql in a backup of the files", () =>
  withMachines(async (machine, _, { client }) => {
    await writeSample(machine);
    await machine.mount({ imports: true });
    await machine.stop();
    const directory = Deno.makeTempDirSync();
    try {
      await Deno.writeFile(`${directory}/files.db`, client.database("files").backup());
      using backup = new DatabaseSync(`${directory}/files.db`);
      using golden = new DatabaseSync(":memory:");
      golden.exec(Deno.readTextFileSync(DUMP));
      deepEqual(rowsOf(backup), rowsOf(golden));
    } finally {
      Deno.removeSync(directory, { recursive: true });
    }
  }));

Deno.test("the directory's mode is stored as in v18/mounted_top_mode.json", () =>
  withMachines(async (machine, fresh, { client }) => {
    machine.disk.setAttributes("", { ...machine.disk.status("")!, mode: 0o40710 });
    await machine.mount();
    await machine.stop();
    const { rows } = await client.database("files").query("PRAGMA user_version");
    deepEqual({ ...rows[0] }, JSON.parse(Deno.readTextFileSync(TOP_MODE)));
    await fresh.mount();
    deepEqual(fresh.disk.status("")!.mode, 0o40710);
  }));

Deno.test("a mount continues from v13/mounted_files.sql and v13/manifest-1.json", () =>
  withMachines(async (old, fresh, { client }) => {
    const statements = Deno.readTextFileSync(DUMP).split(";\n").filter((sql) => /^(CREATE|INSERT)/.test(sql));
    await client.database("files").batch(statements);
    await writeSample(old);
    await old.unmounted.put(MANIFEST_PATH, Deno.readTextFileSync(MANIFEST));
    await old.unmounted.remove("soft");
    // Only the manifest shows that the link was deleted here, and is not new in the cluster.
    deepEqual(await old.upload(true), "Uploaded the local changes to files (deleted: soft)");
    await fresh.mount();
    deepEqual(fresh.disk.describe(), old.disk.describe());
  }));

Deno.test("a manifest's hashes and a large file's changes match v14/mounted_files.json", () =>
  withMachines(async (machine, _, { client }) => {
    await writeSample(machine);
    const files = await machine.mount({ imports: true });
    await files.truncate("sparse", 2_000_000);
    await files.guard.sync();
    await files.truncate("sparse", 1_500_000);
    await files.write("sparse", 65_535, Uint8Array.of(3, 4));
    await files.create("empty");
    await machine.stop();
    const { entries, changing, hashes, earlier } = JSON.parse(machine.disk.text(MANIFEST_PATH));
    const { rows } = await client.database("files").query(
      "SELECT version, paths FROM changes WHERE paths GLOB '{*'",
    );
    const paths = entries.map((entry: unknown[]) => entry.slice(5));
    const found = { manifest: { paths, changing, hashes, earlier }, changes: rows };
    deepEqual(found, JSON.parse(Deno.readTextFileSync(HASHED)));
  }));

Deno.test("the marks of journals and a clean stop's digests match v16/mounted_journals.json", () =>
  withMachines(async (machine, _, { client }) => {
    const files = await machine.mount();
    for (const name of ["live", "stored"]) {
      await files.put(name, emptyDatabasePage(512));
      files.guard.noteLocks(files.file(name), { isLocked: name === "live", isReserved: true });
      await files.put(`${name}-journal`, new Uint8Array(28));
    }
    await machine.stop();
    const { rows } = await client.database("files").query(
      "SELECT CAST(path AS TEXT) AS path, inode, CAST(target AS TEXT) AS target FROM files",
    );
    const { committed } = JSON.parse(machine.disk.text(MANIFEST_PATH));
    deepEqual({ rows, committed }, JSON.parse(Deno.readTextFileSync(JOURNALS)));
  }));

Deno.test("every mark of a journal matches v16/journal_marks.json, and can be read back", () => {
  const golden: Record<string, string> = JSON.parse(Deno.readTextFileSync(MARKS));
  const marks = new JournalMarks(
    new Map([["app.db", { inode: 7 }], ["app.db-journal", { inode: 8 }]]) as never,
  );
  for (const mark of ["sqlite", "lockless", "unsure", "stored"] as const) {
    marks.set("app.db-journal", mark);
    deepEqual(
      [marks.targetOf("app.db-journal"), marks.markIn("app.db-journal", golden[mark]!)],
      [golden[mark], mark],
    );
  }
});
