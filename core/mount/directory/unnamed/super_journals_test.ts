import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { type DirectoryMachine, withMachines } from "../../../../tests/support/directory_machine.ts";
import type { GuardedFiles } from "../../../../tests/support/guarded_files.ts";
import { snapshotsAfter, TABLE, UNFINISHED } from "../../../../tests/support/sqlite_snapshots.ts";

const [BEFORE, DURING] = snapshotsAfter([TABLE, UNFINISHED]);
const [ORIGINAL, JOURNAL] = [BEFORE!["app.db"]!, DURING!["app.db-journal"]!];
const MAGIC = Uint8Array.fromHex("d9d505f920a163d7");
const SUPER = "main-mj0123459AB";
const FULL = { reason: "no space" };

function nameRecord(path: string) {
  const numbers = Buffer.alloc(8);
  numbers.writeUInt32BE(path.length, 0);
  numbers.writeUInt32BE(Buffer.from(path).reduce((sum, byte) => sum + byte, 0), 4);
  return Buffer.concat([Uint8Array.of(0, 4, 0, 1), Buffer.from(path), numbers]);
}

async function begin(files: GuardedFiles, name: string, writerPid = 1) {
  await files.put(name, ORIGINAL);
  await files.put(`${name}-journal`, JOURNAL);
  files.guard.noteLocks(files.file(name), { isLocked: true, writerPid });
}

/** Writes the super-journal's name and the pages, as SQLite does for each database in turn. */
async function write(files: GuardedFiles, name: string) {
  const record = nameRecord(`/elsewhere/${SUPER}`);
  await files.write(`${name}-journal`, JOURNAL.length, record);
  await files.write(`${name}-journal`, JOURNAL.length + record.length, MAGIC);
  await files.write(name, 0, DURING!["app.db"]!);
}

async function sync(files: GuardedFiles, name: string) {
  await files.guard.sync({ file: files.file(name), thread: 1, isFirst: false });
}

/** Whether each journal on the disk, and therefore in the next batch, names its super-journal. */
function shown({ disk }: DirectoryMachine, names = ["a", "b"]) {
  return names.map((name) => Buffer.from(disk.bytes(`${name}-journal`)).subarray(-8).equals(MAGIC));
}

async function prepare(files: GuardedFiles) {
  for (const name of ["a", "b"]) await begin(files, name);
  for (const name of ["a", "b"]) await write(files, name).then(() => sync(files, name));
}

async function exceedQuota({ fixture }: DirectoryMachine, files: GuardedFiles) {
  await fixture.client.setQuota("files", { sizeBytes: 100_000 });
  await files.put("large", "x".repeat(600_000));
}

Deno.test("the names appear together at the last database's own sync, and a rollback hides them again", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await begin(files, "other", 2);
    for (const name of ["a", "b"]) await begin(files, name);
    await write(files, "a");
    await sync(files, "a");
    strictEqual(files.guard.sync(), undefined);
    await write(files, "b");
    const read = a.disk.bytes("b-journal").slice(-10);
    files.guard.amendRead(files.file("b-journal"), a.disk.bytes("b-journal").length - 10, read);
    deepStrictEqual(read.subarray(2), MAGIC);
    files.handle++;
    await sync(files, "b");
    deepStrictEqual(shown(a), [false, false]);
    files.handle--;
    await sync(files, "b");
    deepStrictEqual([shown(a), files.guard.sync()], [[true, true], undefined]);

    await files.truncate("a", ORIGINAL.length);
    deepStrictEqual(shown(a), [false, false]);
    await files.write("a", 0, ORIGINAL);
    await sync(files, "a");
    await files.remove("a-journal");
    deepStrictEqual(shown(a, ["b"]), [false]);
  }));

Deno.test("a commit that the cluster has cannot fail, and one that it rejects is hidden again", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await prepare(files);
    await begin(files, "c");
    await write(files, "c");
    await exceedQuota(a, files);
    await rejects(sync(files, "c"), FULL);
    deepStrictEqual(shown(a, ["a", "b", "c"]), [false, false, false]);
    await files.remove("large");
    await a.fixture.client.setQuota("files", { sizeBytes: 10_000_000 });
    await sync(files, "c");
    await exceedQuota(a, files);
    await files.remove("a-journal");
    await files.truncate("b-journal", 0);
    a.lease!.check();
  }));

Deno.test("if the last database is unknown, the commit waits at the super-journal's removal or the first journal's end", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    // The same process has another transaction.
    await begin(files, "other");
    for (const [end, names] of [[SUPER, ["a", "b"]], ["a-journal", ["b"]]] as const) {
      await files.put(SUPER, "names");
      await prepare(files);
      deepStrictEqual(shown(a), [false, false]);
      await files.remove(end);
      ok(shown(a, [...names]).every(Boolean));
    }
    await prepare(files);
    await exceedQuota(a, files);
    let hasReturned = false;
    void files.remove("a-journal").finally(() => hasReturned = true);
    match(
      (await a.lease!.ended).message,
      /transaction over a and other attached databases .* so the mount stops/,
    );
    await a.sleep(1_000);
    ok(!hasReturned);
  }));

Deno.test("bytes that only look like a name are kept", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    const page = Buffer.concat([JOURNAL, nameRecord(`/elsewhere/${SUPER}`), MAGIC]);
    await files.put("copy-journal", page);
    await begin(files, "a");
    await files.put("a-journal", page);
    await files.write("a-journal", page.length, new Uint8Array(4));
    for (const name of ["copy", "a"]) {
      ok(page.equals(a.disk.bytes(`${name}-journal`).subarray(0, page.length)), name);
    }
  }));

Deno.test("a successor rolls back what an earlier release left at another path, and keeps the rest together", () =>
  withMachines(async (a, b) => {
    const put = async (name: string, superJournal: string) => {
      await a.unmounted.put(name, DURING!["app.db"]!);
      await a.unmounted.put(`${name}-journal`, Buffer.concat([JOURNAL, nameRecord(superJournal), MAGIC]));
    };
    await put("moved", `/elsewhere/${SUPER}`);
    await a.unmounted.put(SUPER, "names");
    for (const name of ["a", "b"]) await put(name, "/elsewhere/gone-mj0123459AB");
    await a.upload();
    await b.mount();
    // These files were only stored.
    deepStrictEqual(b.disk.describe(), a.disk.describe());
    await b.crash();
    b.hideJournalMarks();
    const files = await b.mount();
    await files.guard.beforeLock(files.file("moved"));
    deepStrictEqual([b.disk.bytes("moved"), shown(b)], [ORIGINAL, [true, true]]);
    await files.write("a", 0, ORIGINAL);
    deepStrictEqual(shown(b), [false, false]);
  }));
