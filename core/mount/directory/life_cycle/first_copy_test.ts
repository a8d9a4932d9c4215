import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { FILES_RECORD, withMachines } from "../../../../tests/support/directory_machine.ts";

const IMPORT = { imports: true };
const WITH_NAMED = { ...FILES_RECORD, named: [{ path: "app.db", database: "app" }] };

Deno.test("a first mount stores local files only with --import, and a standby's never", () =>
  withMachines(async (a, b) => {
    await a.unmounted.put("dir/key", "secret");
    await a.unmounted.put("a.log", "local");
    await rejects(a.mount(), /files that files lacks \(dir\/key\); pass --import/);
    await rejects(b.mount(IMPORT), /no file to import/);
    b.record = WITH_NAMED;
    await b.unmounted.put("config", "1");
    for (const imports of [true, false]) {
      await rejects(b.mount({ imports }), /may be a standby.*files upload/);
    }
    await rejects(b.mount({ hasNamedImport: true }), /pass --import/);
    b.record = { ...FILES_RECORD, named: [{ path: "app.db", database: "main" }] };
    await rejects(b.mount({ imports: true, hasNamedImport: true }), /main has data, but files has no files/);
    b.record = { ...FILES_RECORD, database: "main" };
    await rejects(b.mount(IMPORT), /main has other data/);

    await a.unmounted.symlink("dir/out", "../../x");
    await rejects(a.mount(IMPORT), /lead out of the directory.*dir\/out/);
    await a.unmounted.remove("dir/out");
    b.record = FILES_RECORD;
    await b.unmounted.remove("config");
    await b.prepare(IMPORT);
    await a.mount(IMPORT);
    await b.follow();
    deepStrictEqual(b.disk.describe(), a.disk.describe((path) => /^\.walraft|log$/.test(path)));
  }));

Deno.test("a link fails the first upload only if it leaves the directory both as written and as resolved", () =>
  withMachines(async (a) => {
    await a.unmounted.put("dir/sub/key", "secret");
    await a.unmounted.symlink("excluded.log", "/volume");
    await a.unmounted.symlink("dir/photos", "../excluded.log/photos");
    await a.unmounted.symlink("deep", "dir/sub");
    await a.unmounted.symlink("inside", "deep/../../dir");
    await a.mount(IMPORT);
    match(a.log, /Warning: symbolic links lead out.*replicated: dir\/photos\. /);
  }));

Deno.test("no machine starts from an interrupted import, which only its own machine repeats", () =>
  withMachines(async (a, b, { client }) => {
    const options = { imports: true, hasNamedImport: true };
    a.record = b.record = WITH_NAMED;
    await a.unmounted.put("gone", "x".repeat(900_000));
    await a.unmounted.put("key", "1");
    a.importNamed = () => Promise.reject(new Error("interrupted"));
    await rejects(a.mount(options), /interrupted/);
    await b.unmounted.put("key", "other");
    for (const own of [{}, options]) await rejects(b.mount(own), /no complete copy/);
    await rejects(b.setAside(), /no complete copy/);
    await rejects(a.mount(), /run the command again with --import/);

    await a.unmounted.remove("gone");
    a.importNamed = () => Promise.resolve();
    await a.mount(options);
    await a.sleep(500);
    await a.stop();
    await rejects(b.mount(options), /--import cannot add a local database/);
    await rejects(b.mount(IMPORT), /changes that the cluster lacks \(added: key\)/);
    deepStrictEqual((await client.database("files").query("SELECT count(*) AS n FROM chunks")).rows, [{
      n: 1,
    }]);

    await client.dropDatabase("files");
    await rejects(a.mount(options), /files is missing or incomplete, but it had this directory's files/);
    match(await a.upload(), /first copy/);
  }));

Deno.test("an import fails if the application is still running, or on another volume", () =>
  withMachines(async (a) => {
    await a.unmounted.put("volume/large", "x".repeat(2_000_000));
    a.disk.volumes.add("volume");
    await rejects(a.mount(IMPORT), /volume is on another volume/);
    a.disk.volumes.clear();
    for (
      const change of [
        () => a.unmounted.write("volume/large", 0, Uint8Array.of(1)),
        () => a.unmounted.put("new", ""),
      ]
    ) {
      await a.sleep(10);
      const { open } = a.disk;
      a.disk.open = (path, access) => {
        if (path === "volume/large" && access === "read") {
          a.disk.open = open;
          queueMicrotask(change);
        }
        return open.call(a.disk, path, access);
      };
      await rejects(a.mount(IMPORT), /changed during the upload/);
    }
    await a.mount(IMPORT);
    strictEqual(a.directory.isNew, true);
  }));

Deno.test("a first start without files is repeated without --import", () =>
  withMachines(async (a) => {
    await a.unmounted.makeDirectories("state");
    a.importNamed = () => Promise.reject(new Error("interrupted"));
    await rejects(a.mount(), /interrupted/);
    a.importNamed = () => Promise.resolve();
    await a.mount();
  }));

Deno.test("an import checks the limits before it uploads anything, and accepts a link inside the directory", () =>
  withMachines(async (a, _, { client }) => {
    const long = "x".repeat(5_000);
    await a.unmounted.put(long, "1");
    await a.unmounted.symlink("link", "file");
    await rejects(a.mount(IMPORT), { reason: "path too long" });
    strictEqual((await client.describeDatabase("files")).pages, 0);
    await a.unmounted.rename(long, "file");
    await a.mount(IMPORT);
  }));
