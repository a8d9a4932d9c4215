import { deepStrictEqual, match, ok, rejects, strictEqual } from "node:assert/strict";
import { Buffer } from "node:buffer";
import { record } from "../../../../tests/mount/operator/contents.ts";
import {
  type DirectoryMachine,
  FILES_RECORD,
  withMachines,
} from "../../../../tests/support/directory_machine.ts";
import { type GuardedFiles, isRandomExcluded } from "../../../../tests/support/guarded_files.ts";
import { CHUNK_BYTES } from "../stored_format.ts";

const MANIFEST = ".walraft/manifest-1.json";

async function run(machine: DirectoryMachine, work: (files: GuardedFiles) => Promise<unknown>) {
  await work(await machine.mount());
  await machine.stop();
}

/** Changes a file's content, and keeps its size, its modification time and its CRC. */
async function disguise(files: GuardedFiles, path: string, serial: number) {
  const { modifiedNs, size } = files.disk.status(path)!;
  await files.write(path, 0, record(serial, Math.min(size, CHUNK_BYTES)));
  await files.change(path, { modifiedNs });
}

function serialOf({ disk }: DirectoryMachine, path: string) {
  return parseInt(disk.text(path));
}

/** Rewrites the manifest as 0.10.0 does. */
async function dropHashes({ disk, unmounted }: DirectoryMachine) {
  const { record, position, entries } = JSON.parse(disk.text(MANIFEST));
  await unmounted.put(MANIFEST, JSON.stringify({ record, position, entries }));
}

async function chown({ disk, unmounted }: DirectoryMachine, uid: number) {
  for (const path of disk.paths) await unmounted.change(path, { uid });
}

Deno.test("a file with the cluster's CRC is still replaced after a takeover or a rollback, and uploaded", () =>
  withMachines(async (a, b, { client }) => {
    const files = await a.mount();
    await files.put("state", record(1, 20));
    await files.guard.sync();
    await a.crash();
    await run(b, (files) => disguise(files, "state", 2));
    await run(a, () => Promise.resolve());
    strictEqual(serialOf(a, "state"), 2);
    await client.database("files").branch("earlier");
    await disguise(a.unmounted, "state", 3);
    match(await a.upload(), /changed: state/);
    await client.database("files").rollback({ to: "earlier" });
    await a.mount();
    strictEqual(serialOf(a, "state"), 2);
  }));

Deno.test("hashes of chunks that a standby downloaded early prove nothing after a rollback", () =>
  withMachines(async (a, b, { client }) => {
    const files = await a.mount();
    await files.put("state", record(1, 20));
    await files.guard.sync();
    await client.database("files").branch("earlier");
    b.beforeQuery = async (sql) => {
      if (!sql.includes(" data AS data")) return;
      b.beforeQuery = () => {};
      await disguise(files, "state", 2);
      await files.guard.sync();
    };
    await b.prepare();
    for (const machine of [a, b]) await machine.stop();
    strictEqual(serialOf(b, "state"), 2);
    await client.database("files").rollback({ to: "earlier" });
    await b.mount();
    strictEqual(serialOf(b, "state"), 1);
  }));

for (const hasHashes of [true, false]) {
  Deno.test(`an edit that keeps its size and time is set aside, ${hasHashes ? "with" : "without"} hashes`, () =>
    withMachines(async (a, b) => {
      const paths = ["deleted", "patched", "rewritten", "same"];
      await run(a, async (files) => {
        for (const path of paths) await files.put(path, record(1, 20));
        await files.symlink("link", "one");
      });
      await run(b, async (files) => {
        await files.remove("deleted");
        await disguise(files, "patched", 2);
        await files.put("rewritten", record(2, 20));
        await files.remove("link");
      });
      if (!hasHashes) await dropHashes(a);
      for (const path of paths) await disguise(a.unmounted, path, 3);
      const { modifiedNs } = a.disk.status("link")!;
      await a.unmounted.remove("link");
      await a.unmounted.symlink("link", "two");
      await a.unmounted.change("link", { modifiedNs });
      await rejects(
        a.mount(),
        hasHashes ? /\(changed: deleted, link, patched, rewritten, same\)/ : /\(changed: same\)/,
      );
      await a.setAside();
      deepStrictEqual(paths.map((path) => parseInt(a.kept[path]!)), [3, 3, 3, 3]);
      ok(a.disk.paths.some((path) => /set-aside.*link$/.test(path)));
      deepStrictEqual(a.disk.describe(), b.disk.describe());
    }));
}

Deno.test("an edit that keeps its size and time is set aside underneath a running standby", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    await files.put("state", record(1, 20));
    await files.guard.sync();
    await b.prepare();
    await b.sleep(10);
    await disguise(b.unmounted, "state", 3);
    await disguise(files, "state", 2);
    await b.follow();
    deepStrictEqual([serialOf(b, "state"), parseInt(b.kept.state!)], [2, 3]);
  }));

Deno.test("chown -R, a reboot and a rollback block no start, and download only what has changed", () =>
  withMachines(async (a, b, { client }) => {
    await run(a, async (files) => {
      for (const path of ["dir/same", "changed", "deleted"]) await files.put(path, record(1, CHUNK_BYTES));
      await files.symlink("link", "changed");
    });
    await dropHashes(a);
    await run(a, () => Promise.resolve());
    await run(b, (files) => files.put("changed", "new").then(() => files.remove("deleted")));
    await chown(a, 7);
    await a.mount();
    match(a.log, /restored the owners that the cluster has for changed, dir, dir\/same, link\./);
    await a.sleep(2_500);
    await a.crash();
    a.disk.bootId = "rebooted";
    await run(a, () => Promise.resolve());
    deepStrictEqual([a.disk.describe(), a.kept, a.downloaded], [b.disk.describe(), {}, "new".length]);

    await client.database("files").branch("earlier");
    await run(a, (files) => files.put("late", ""));
    await client.database("files").rollback({ to: "earlier" });
    await a.mount();
    deepStrictEqual([a.kept, a.downloaded], [{ late: "" }, "new".length]);
  }));

Deno.test("an upload stores new owners, except of the files that the cluster has changed", () =>
  withMachines(async (a, b) => {
    await run(a, (files) => files.put("dir/same", "1").then(() => files.put("dir/changed", "1")));
    await run(b, (files) => files.put("dir/changed", "2"));
    await chown(a, 7);
    match(await a.upload(), /\(changed: dir, dir\/same\)/);
    match(a.log, /restored the owners .* for dir\/changed\./);
    await b.mount();
    deepStrictEqual(["dir", "dir/same", "dir/changed"].map((path) => b.disk.status(path)!.uid), [7, 7, 0]);
  }));

Deno.test("a database conflicts with another machine's journal or WAL, and is set aside with its own", async () => {
  for (const [local, other] of [["db", "db-wal"], ["db-wal", "db"], ["db", "db-journal"]] as const) {
    await withMachines(async (a, b) => {
      await run(a, (files) => files.put("db", "old").then(() => files.put("db-wal", "old")));
      await run(b, (files) => files.put(other, "other"));
      await a.unmounted.put(local, "local");
      await rejects(a.mount(), new RegExp(`also changed ${other}\\. .* run: walraft files set-aside$`));
      await rejects(a.upload(), new RegExp(`also changed ${other},`));
      await a.setAside();
      deepStrictEqual(a.kept, { "db": "old", "db-wal": "old", [local]: "local" });
    });
  }
});

Deno.test("an empty WAL or a new WAL index in the cluster is no conflict", () =>
  withMachines(async (a, b) => {
    await run(a, (files) => files.put("db", "old"));
    await run(b, (files) => files.put("db-wal", "").then(() => files.put("db-shm", "index")));
    await a.unmounted.put("db", "local");
    match(await a.upload(), /changed: db/);
  }));

Deno.test("a copy of a newly named database is removed, or set aside if the cluster never had it", async () => {
  for (const event of ["nothing", "chown", "power loss", "edit", "rollback"]) {
    await withMachines(async (a, b, { client }) => {
      await run(a, (files) => files.put("db", "old"));
      await client.database("files").branch("earlier");
      await run(b, (files) => files.put("db-wal", "wal"));
      if (event === "rollback") await client.database("files").rollback({ to: "earlier" });
      await run(a, () => Promise.resolve());
      if (event === "chown") await chown(b, 7);
      if (event === "nothing") await b.unmounted.put("db-shm", "index");
      if (event === "edit") await b.unmounted.put("db", "new");
      if (event === "power loss") await b.unmounted.put(".walraft/in-use.earlier", "");
      a.record = b.record = { ...FILES_RECORD, named: [{ path: "db", database: "named" }] };
      await rejects(b.mount(), /Use the same options/);
      ok(b.disk.status("db"));
      await a.upload();
      await b.mount();
      const kept =
        { edit: { "db": "new", "db-wal": "wal" }, rollback: { "db": "old", "db-wal": "wal" } }[event];
      deepStrictEqual([b.disk.describe(), b.kept], [[], kept ?? {}], event);
    });
  }
});

const LARGE = Buffer.concat(Array.from({ length: 40 }, (_, number) => record(number, CHUNK_BYTES)));

async function crashWithUnsentBytes(machine: DirectoryMachine) {
  const files = await machine.mount();
  await files.put("large", LARGE);
  await files.guard.sync();
  await machine.sleep(2_500);
  await files.write("large", 3 * CHUNK_BYTES, record(99, CHUNK_BYTES));
  await files.write("large", LARGE.length, Buffer.from("tail"));
  const unsent = machine.disk.text("large");
  await machine.crash();
  return unsent;
}

Deno.test("a large file with unsent changes is copied aside, and only those chunks are downloaded", () =>
  withMachines(async (a) => {
    const unsent = await crashWithUnsentBytes(a);
    await a.mount();
    ok(a.kept.large === unsent && LARGE.equals(a.disk.bytes("large")));
    strictEqual(a.downloaded, 2 * CHUNK_BYTES);
  }));

Deno.test("without space for a copy, a restart keeps only the chunks that the cluster lacks", () =>
  withMachines(async (a) => {
    await crashWithUnsentBytes(a);
    a.disk.capacity = 1.5 * LARGE.length;
    await a.mount();
    match(a.log, /no space for a copy of large, so .* has only the parts/);
    deepStrictEqual(a.kept, {
      [`large/${3 * CHUNK_BYTES}`]: new TextDecoder().decode(record(99, CHUNK_BYTES)),
      [`large/${LARGE.length}`]: "tail",
    });
    ok(LARGE.equals(a.disk.bytes("large")));
  }));

Deno.test("a download that a full disk has interrupted is continued, and not set aside", () =>
  withMachines(async (a, b) => {
    await run(a, async (files) => {
      for (const path of ["a", "z"]) await files.put(path, path);
      await files.put("large", LARGE);
    });
    b.disk.capacity = LARGE.length / 2;
    for (let attempt = 0; attempt < 2; attempt++) {
      await rejects(b.mount(), /No space/);
      await b.crash();
    }
    b.disk.capacity = Infinity;
    await b.mount();
    deepStrictEqual([b.kept, b.disk.describe()], [{}, a.disk.describe()]);
  }));

for (const hasLists of [true, false]) {
  Deno.test(`a standby's cost follows a large file's changes, ${hasLists ? "with" : "without"} their lists`, () =>
    withMachines(async (a, b) => {
      const files = await a.mount();
      await files.put("large", LARGE);
      await files.guard.sync();
      await b.prepare();
      const scans: string[] = [];
      // Release 0.10.0 lists no chunks.
      b.afterQuery = (sql, rows, values) => {
        if (`${values.at(-2)}`.includes(`,${2 ** 28}]`)) scans.push(sql);
        return hasLists || !sql.includes("key GLOB") ? rows : rows.filter((row) => Object(row).head !== null);
      };
      const changes = [
        () => files.truncate("large", LARGE.length - 1),
        () => files.truncate("large", 36 * CHUNK_BYTES).then(() => files.truncate("large", LARGE.length)),
        () =>
          files.truncate("large", 34 * CHUNK_BYTES + 5).then(() => files.guard.sync())
            .then(() => files.write("large", LARGE.length, Uint8Array.of(1))),
        () => files.change("large", { uid: 1 }),
      ];
      for (const change of changes) {
        b.downloaded = 0;
        await change();
        await files.guard.sync();
        await b.follow();
        deepStrictEqual(b.disk.describe(), a.disk.describe());
        ok(b.downloaded <= CHUNK_BYTES, `${b.downloaded} bytes`);
      }
      strictEqual(scans.length === 0, hasLists);
      await b.stop();
      await chown(b, 1);
      await b.prepare();
    }));
}

Deno.test("a repair first makes its copy durable, and changes no file that has another name or type", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    for (const path of ["linked", "replaced"]) await files.put(path, LARGE);
    await files.link("linked", "linked.log");
    await a.stop();
    const unsent = await crashWithUnsentBytes(a);
    for (const path of ["linked", "replaced"]) await disguise(a.unmounted, path, 77);
    await run(b, (files) => files.remove("replaced").then(() => files.symlink("replaced", "large")));
    await a.disk.syncAll();
    a.beforeQuery = (sql) =>
      sql.includes(" data AS data") && a.kept.large && Promise.reject(new Error("power"));
    await rejects(a.mount(), /power/);
    a.disk.losePower(a.random);
    ok(a.kept.large === unsent);
    a.beforeQuery = () => {};
    await a.mount();
    deepStrictEqual(
      [a.kept.linked, a.kept.replaced, a.disk.text("linked.log")].map((text) => parseInt(text!)),
      [77, 77, 77],
    );
    deepStrictEqual(
      a.disk.describe(isRandomExcluded).filter((line) => !line.includes(".log")),
      b.disk.describe(),
    );
  }));

Deno.test("a file that is emptied while its batch is in flight keeps no hashes of its former content", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("file", "old");
    await Promise.all([files.guard.sync(), files.truncate("file", 0)]);
    await a.stop();
    await chown(a, 0);
    await a.mount();
    deepStrictEqual([a.kept, a.log], [{}, ""]);
  }));

Deno.test("a copy of the directory that separates hard links gets them back", () =>
  withMachines(async (a, b) => {
    await run(a, (files) => files.put("one", "text").then(() => files.link("one", "two")));
    const { modifiedNs } = a.disk.status("two")!;
    await a.unmounted.remove("two");
    await a.unmounted.put("two", "text");
    await a.unmounted.change("two", { modifiedNs });
    for (const machine of [a, b]) await run(machine, () => Promise.resolve());
    deepStrictEqual([a.disk.describe(), a.kept], [b.disk.describe(), {}]);
  }));

Deno.test("a database conflicts with a WAL that another machine has removed", () =>
  withMachines(async (a, b) => {
    await run(a, (files) => files.put("db", "old").then(() => files.put("db-wal", "old")));
    await run(b, (files) => files.remove("db-wal"));
    await a.unmounted.put("db", "local");
    await rejects(a.upload(), /also changed db-wal,/);
  }));
