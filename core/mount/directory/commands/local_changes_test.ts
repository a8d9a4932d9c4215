import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import {
  type DirectoryMachine,
  FILES_RECORD,
  withMachines,
} from "../../../../tests/support/directory_machine.ts";
import { type GuardedFiles, isRandomExcluded } from "../../../../tests/support/guarded_files.ts";
import { sized } from "../../../../tests/support/rotation.ts";
import { SeededRandom } from "../../../../tests/support/seeded_random.ts";

async function run(machine: DirectoryMachine, work: (files: GuardedFiles) => Promise<unknown>) {
  await work(await machine.mount());
  await machine.stop();
}

async function fill(files: GuardedFiles) {
  for (const path of ["config", "key", "dir/one"]) await files.put(path, path);
}

Deno.test("an edit stops the mount until it is uploaded, together with the cluster's other changes", () =>
  withMachines(async (a, b) => {
    await run(a, fill);
    await run(b, (files) => files.rename("key", "dir/key"));
    await a.unmounted.put("config", "edited");
    await a.unmounted.put("new/file", "new");
    await a.unmounted.change("dir", { mode: 0o40711 });
    await a.unmounted.remove("dir/one");
    await a.unmounted.remove("key");
    await a.unmounted.symlink("out", "/etc");
    await rejects(a.mount(), /\(added: new, new\/file, out; changed: config, dir; deleted: dir\/one\)/);
    await rejects(a.upload(), /deleted locally \(dir\/one\); pass --delete/);
    await a.upload(true);
    match(a.log, /Warning: symbolic links.*: out\./);
    strictEqual(await a.upload(), "There were no local changes");
    await b.mount();
    deepStrictEqual(b.disk.describe(), a.disk.describe());
    deepStrictEqual(["config", "dir/key"].map((path) => b.disk.text(path)), ["edited", "key"]);
    deepStrictEqual([a.kept, b.kept], [{}, {}]);
  }));

const CONFLICTS: Record<
  string,
  [(files: GuardedFiles) => Promise<unknown>, (files: GuardedFiles) => Promise<unknown>]
> = {
  "config": [(files) => files.put("config", "local"), (files) => files.write("config", 0, Uint8Array.of(1))],
  "key": [(files) => files.put("key", "local"), (files) => files.remove("key")],
  "new": [(files) => files.put("new", "local"), (files) => files.put("new/file", "other")],
  "dir/two": [(files) => files.put("dir/two", "local"), (files) => files.rename("dir", "moved")],
  "moved/new": [(files) => files.rename("moved", "local"), (files) => files.put("moved/new", "other")],
};

Deno.test("an upload never replaces what another owner changed, and set-aside keeps the local version", () =>
  withMachines(async (a, b) => {
    await run(a, fill);
    for (const [path, [local, other]] of Object.entries(CONFLICTS)) {
      await run(b, other);
      await local(a.unmounted);
      await rejects(a.upload(true), new RegExp(`also changed ${path}.*files set-aside`));
      match(await a.setAside(), /Replaced the local changes/);
      deepStrictEqual(a.disk.describe(), b.disk.describe());
    }
    deepStrictEqual(a.kept, {
      config: "local",
      key: "local",
      new: "local",
      "dir/two": "local",
      "local/one": "dir/one",
    });
    match(await a.setAside(), /no local changes/);
  }));

Deno.test("an upload is rejected after a crash or a rollback, which set local files aside", () =>
  withMachines(async (a, _, { client }) => {
    await run(a, fill);
    await client.database("files").branch("earlier");
    await (await a.mount()).put("late", "late");
    await a.directory.flush();
    await a.crash();
    await rejects(a.upload(), /did not stop cleanly/);
    await a.setAside();
    strictEqual(await a.upload(), "There were no local changes");
    await client.database("files").rollback({ to: "earlier" });
    await rejects(a.upload(), /was restored/);
    await a.unmounted.put("config", "edited");
    await rejects(a.mount(), /\(added: config\)/);
    await a.unmounted.put("config", "config");
    a.downloaded = 0;
    await a.mount();
    deepStrictEqual([a.kept, a.downloaded], [{ late: "late" }, 0]);
  }));

Deno.test("only an upload changes the patterns or the named databases", () =>
  withMachines(async (a, b) => {
    const named = [{ path: "app.db", database: "app" }];
    a.record = b.record = { ...FILES_RECORD, named };
    await run(a, (files) => fill(files).then(() => files.put("a.log", "log")));
    await run(b, () => Promise.resolve());
    a.record = { ...FILES_RECORD, excludes: ["/dir"] };
    await rejects(a.upload(), /omit the named database app.db; add --replicate app.db=app/);
    a.record = { ...a.record, named };
    for (const work of [() => a.mount(), () => a.setAside()]) await rejects(work, /Use the same options/);
    match(await a.upload(), /added: a.log; no longer stored: dir, dir\/one; every mount now needs .*\/dir/);
    await rejects(b.mount(), /Use the same options/);
    b.record = a.record;
    await b.mount();
    deepStrictEqual([a, b].map(({ disk }) => disk.text("a.log") + disk.text("dir/one")), [
      "logdir/one",
      "logdir/one",
    ]);
  }));

Deno.test("a copied directory is adopted after one comparison, and gets the cluster's times and links", () =>
  withMachines(async (a, b) => {
    await run(a, async (files) => {
      await fill(files);
      await files.put("twin", "key");
      await files.link("config", "dir/config");
      await files.symlink("link", "key");
      await files.change("dir", { mode: 0o40755 });
    });
    await fill(b.unmounted);
    await b.unmounted.put("dir/config", "config");
    await b.unmounted.link("key", "twin");
    await b.unmounted.symlink("link", "kez");
    await b.unmounted.change("dir/one", { uid: 7 });
    await b.unmounted.change("config", { mode: 0o100644 });
    await rejects(b.mount(), /\(added: config, dir\/one, link\)/);
    await b.unmounted.remove("link");
    await b.unmounted.change("dir/one", { uid: 0 });
    await b.unmounted.change("config", { mode: 0o100600 });
    await b.mount();
    deepStrictEqual(b.disk.describe(), a.disk.describe());
    strictEqual(b.disk.status("dir")!.modifiedNs, a.disk.status("dir")!.modifiedNs);
    deepStrictEqual(b.kept, {});
    await b.crash();
    [b.disk.bootId, b.downloaded] = ["rebooted", 0];
    await b.mount();
    strictEqual(b.downloaded, 0);
  }));

Deno.test("random local changes are either uploaded whole or set aside, while another machine also writes", async () => {
  for (let seed = 1; seed <= sized(2, 30); seed++) {
    await withMachines(async (a, b) => {
      const random = new SeededRandom(seed);
      const change = async (files: GuardedFiles, count: number) => {
        for (let i = 0; i < count; i++) await files.changeRandomly(random);
      };
      await run(a, (files) => change(files, 40));
      for (let round = 0; round < 8; round++) {
        const isAlone = random.chance(0.5);
        await run(b, (files) => change(files, isAlone ? 0 : 4));
        await change(a.unmounted, 6);
        const content = () => a.disk.describe(isRandomExcluded).map((line) => line.split(" ").slice(0, 6));
        const edited = content();
        await a.upload(true).catch((error) =>
          isAlone || !/also changed/.test(error.message) ? Promise.reject(error) : a.setAside()
        );
        if (isAlone) deepStrictEqual(content(), edited, `Seed ${seed}`);
        await run(b, () => Promise.resolve());
        deepStrictEqual(b.disk.describe(isRandomExcluded), a.disk.describe(isRandomExcluded), `Seed ${seed}`);
      }
    });
  }
});

Deno.test("an upload accepts a new hard link to a file that it updates from the cluster", () =>
  withMachines(async (a, b) => {
    await run(a, fill);
    await run(b, (files) => files.write("key", 0, Uint8Array.of(65)));
    await a.unmounted.change("config", { modifiedNs: 8n });
    for (const path of ["key", "config"]) await a.unmounted.link(path, `${path}-link`);
    await a.upload();
    await b.mount();
    deepStrictEqual(["key-link", "config-link"].map((path) => b.disk.text(path)), ["Aey", "config"]);
  }));

Deno.test("the half-downloaded files of an interrupted set-aside are never uploaded", () =>
  withMachines(async (a) => {
    await run(a, fill);
    await a.unmounted.remove("key");
    a.beforeQuery = (sql) => sql.includes(" data AS data") && Promise.reject(new Error("interrupted"));
    await rejects(a.setAside(), /interrupted/);
    a.beforeQuery = () => {};
    await rejects(a.upload(), /did not stop cleanly/);
    await a.mount();
    strictEqual(a.disk.text("key"), "key");
  }));

Deno.test("new options remove only the files that this directory has, and only after their import", () =>
  withMachines(async (a, b, { client }) => {
    await run(a, (files) => fill(files).then(() => files.put("key-wal", "")));
    await run(b, (files) => files.put("key", "newer").then(() => files.put("dir/two", "")));
    const changed = { database: "files", excludes: ["/dir"], named: [{ path: "key", database: "key" }] };
    a.record = changed;
    await rejects(a.upload(true), /also changed dir\/two, key,/);
    a.record = FILES_RECORD;
    await a.setAside();
    a.record = changed;
    for (const path of ["key-wal", "dir/two"]) await a.unmounted.remove(path);
    await rejects(a.upload(), /deleted locally \(dir\/two\)/);
    a.importNamed = () => Promise.reject(new Error("interrupted"));
    await rejects(a.upload(true), /interrupted/);
    strictEqual((await client.database("files").query("SELECT * FROM files")).rows.length, 6);
    a.importNamed = () => Promise.resolve();
    await a.upload(true);
    await rejects(b.upload(true, false), /Use the same options/);
  }));

Deno.test("a new change time alone is no edit, unless the content differs", () =>
  withMachines(async (a, b) => {
    await run(a, fill);
    await run(
      b,
      (files) => files.put("key", "newer").then(() => files.write("dir/one", 0, Uint8Array.of(65))),
    );
    const { modifiedNs } = a.disk.status("config")!;
    await a.unmounted.write("config", 0, Uint8Array.of(65));
    await a.unmounted.change("config", { modifiedNs });
    for (const path of ["key", "dir/one"]) await a.unmounted.change(path, {});
    await rejects(a.mount(), /\(changed: config\)/);
    await a.upload();
    deepStrictEqual(["config", "key", "dir/one"].map((path) => a.disk.text(path)), [
      "Aonfig",
      "newer",
      "Air/one",
    ]);
  }));

Deno.test("a standby that is stopped while it compares its files after a rollback starts again", () =>
  withMachines(async (a, b, { client }) => {
    await run(a, fill);
    await client.database("files").branch("earlier");
    await run(a, (files) => files.put("late", "late"));
    await b.prepare();
    await client.database("files").rollback({ to: "earlier" });
    b.beforeQuery = (sql) => b.signal.aborted = sql.includes("NULL AS data");
    await b.follow();
    await b.stop();
    b.beforeQuery = () => {};
    await b.mount();
    deepStrictEqual(b.kept, { late: "late" });
  }));

Deno.test("a named database can become an ordinary file, and an upload respects the limits", () =>
  withMachines(async (a, b) => {
    a.record = { ...FILES_RECORD, named: [{ path: "app.db", database: "app" }] };
    await run(a, fill);
    a.record = FILES_RECORD;
    await a.unmounted.put("app.db", "backup");
    const long = "x".repeat(5_000);
    await a.unmounted.put(long, "");
    await rejects(a.upload(), { reason: "path too long" });
    await a.unmounted.remove(long);
    await a.upload();
    await b.mount();
    strictEqual(b.disk.text("app.db"), "backup");
  }));

Deno.test("a manifest does not permit deleting files once the mount names another database", () =>
  withMachines(async (a, b, { client }) => {
    await run(a, fill);
    await client.database("files").branch("other");
    a.record = b.record = { ...FILES_RECORD, database: "other" };
    await run(b, (files) => files.remove("key"));
    await rejects(a.mount(), /\(added: key\)/);
  }));

Deno.test("naming a stored database whose local file is missing needs --delete, unless it was imported", () =>
  withMachines(async (a) => {
    await run(a, fill);
    a.record = { ...FILES_RECORD, named: [{ path: "key", database: "key" }] };
    await a.unmounted.remove("key");
    await a.unmounted.put("key/placeholder", "");
    await rejects(a.upload(), /deleted locally \(key\); pass --delete/);
    await a.unmounted.put("key.before-walraft", "key");
    await a.upload();
  }));
