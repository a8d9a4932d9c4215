import { deepStrictEqual, match, ok, rejects, strictEqual, throws } from "node:assert/strict";
import { withMachines } from "../../../../tests/support/directory_machine.ts";
import { isRandomExcluded } from "../../../../tests/support/guarded_files.ts";
import { LIMITS } from "../../../base/limits.ts";
import { BACKLOG_BYTES } from "./shipper.ts";

const MEGABYTE = "x".repeat(1_000_000);
const BYTE = Uint8Array.of(1);

Deno.test("a change is sent soon without a sync, and writers wait for a large backlog", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    const stored = async () =>
      (await client.database("files").query("SELECT sum(length(data)) AS n FROM chunks")).rows[0]!.n;
    await files.put("small", "1");
    strictEqual(await stored(), null);
    await a.sleep(200);
    strictEqual(await stored(), 1);
    await files.put("large", MEGABYTE.repeat(3));
    ok(await stored() as number > 3_000_000 - 2 * BACKLOG_BYTES);
    await files.put("large", "22");
    await files.remove("small");
    await a.sleep(500);
    strictEqual(await stored(), 2);
    strictEqual(a.directory.flush(), undefined);
  }));

Deno.test("a sync waits for a batch that is already in flight, and fails with it", () =>
  withMachines(async (a, _, { client }) => {
    const files = await a.mount();
    await client.setQuota("files", { sizeBytes: 100_000 });
    await files.put("file", "x".repeat(200_000));
    const syncs = [files.guard.sync(), files.guard.sync()];
    await Promise.all(syncs.map((sync) => rejects(Promise.resolve(sync), { reason: "no space" })));
  }));

Deno.test("large excluded files are sent in several batches before they get a replicated name", () =>
  withMachines(async (a, b, { client }) => {
    const files = await a.mount();
    for (const path of ["tmp/dir/one", "tmp/dir/two", "tmp/dir/three"]) await files.put(path, MEGABYTE);
    const renamed = files.rename("tmp/dir", "dir");
    // The first batch is then in flight.
    for (let i = 0; i < 10; i++) await Promise.resolve();
    const others = [
      files.write("tmp/dir/one", 0, BYTE),
      files.remove("tmp/dir/three"),
      files.link("tmp/dir/one", "link").catch(() => files.link("dir/one", "link")),
    ];
    await Promise.all([renamed, ...others, files.put("reused", "inode")]);
    await a.stop();
    const largest = "SELECT max(n) AS n FROM (SELECT sum(length(data)) AS n FROM chunks GROUP BY version)";
    ok((await client.database("files").query(largest)).rows[0]!.n as number <= 2 * BACKLOG_BYTES);
    await b.mount();
    deepStrictEqual(b.disk.describe(), a.disk.describe(isRandomExcluded));
  }));

Deno.test("at a quota, nothing is acknowledged until a deletion makes space", () =>
  withMachines(async (a, b, { client }) => {
    let files = await a.mount();
    await client.setQuota("files", { sizeBytes: 1_500_000 });
    for (let i = 0; i < 10; i++) await files.put(`small/${i}`, "x".repeat(90_000));
    await files.guard.sync();
    await files.put("large", MEGABYTE.slice(300_000));
    const full = { reason: "no space" };
    await rejects(async () => await files.guard.sync(), full);
    for (const write of [() => files.put("new", ""), () => files.write("large", 0, BYTE)]) {
      await rejects(write, full);
    }
    await files.put("tmp/file", "local");
    await rejects(files.rename("tmp/file", "file"), full);
    await files.write("large", 0, BYTE, true);
    await files.rename("large", "renamed");
    for (let i = 0; i < 7; i++) await files.remove(`small/${i}`);
    await files.put("new", "");
    await files.guard.sync();
    match(a.log, /^Cannot replicate files to files: .*\nThe directory's files are being replicated again\n$/);

    await files.put("unsent", MEGABYTE.slice(300_000));
    await a.stop();
    files = await a.mount();
    deepStrictEqual(Object.keys(a.kept), ["unsent"]);
    await files.truncate("renamed", 5);
    await files.put("unsent", MEGABYTE.slice(300_000));
    await a.stop();
    await b.mount();
    deepStrictEqual(b.disk.describe(), a.disk.describe(isRandomExcluded));
  }));

Deno.test("an owner with a full disk starts, and replicates what it could write", () =>
  withMachines(async (a, b) => {
    await (await a.mount()).put("old", "1");
    await a.stop();
    a.disk.isFull = true;
    const files = await a.mount();
    await rejects(files.put("new", "1"), /No space/);
    await files.remove("old");
    await a.stop();
    strictEqual(a.log.match(/Cannot save .*manifest/g)?.length, 1);
    await b.mount();
    deepStrictEqual(b.disk.describe(), a.disk.describe());
  }));

Deno.test("files that were changed or created underneath the mount cannot be used", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("file", "1");
    await files.link("file", "link");
    await files.guard.sync();
    await a.unmounted.put("file", "22");
    await a.unmounted.put("dir/new", "1");
    const uses = [
      () => Promise.try(() => files.guard.access(files.file("file"), false)),
      () => files.write("file", 0, BYTE),
      () => files.remove("link"),
      () => files.rename("file", "other"),
      () => files.truncate("dir/new", 0),
      () => files.create("dir/other"),
      () => files.rename("dir", "other"),
    ];
    for (const use of uses) await rejects(use, { reason: "changed underneath" });

    await files.put("dirty", "1");
    await a.unmounted.remove("dirty");
    await rejects(async () => await files.guard.sync(), { reason: "not replicated" });
    throws(() => a.lease!.check(), /dirty was changed underneath the mount, so the mount stops/);
    await rejects(files.create("late"), { reason: "not replicated" });
  }));

Deno.test("the limits on sizes and paths are enforced before anything changes", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("dir/file", "1");
    const before = a.disk.describe();
    await rejects(files.truncate("dir/file", LIMITS.mountFileBytesMax + 1), { reason: "file too large" });
    await rejects(files.write("dir/file", LIMITS.mountFileBytesMax, BYTE), { reason: "file too large" });
    const long = "x".repeat(LIMITS.mountPathBytesMax);
    for (const change of [() => files.create(`${long}x`), () => files.rename("dir", long)]) {
      await rejects(change, { reason: "path too long" });
    }
    const { list } = a.disk;
    a.disk.list = () => Array(LIMITS.mountChangedPathsMax).fill(["file", a.disk.status("dir/file")]);
    await rejects(files.rename("dir", "other"), { reason: "too many paths to move" });
    a.disk.list = list;
    deepStrictEqual(a.disk.describe(), before);
  }));

Deno.test("a symbolic link that leaves the directory causes a warning when it appears, and at each start", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    await files.makeDirectories("dir");
    const targets = {
      "dir/up": "../x",
      abs: "/data/dir",
      dots: "./dir/../x",
      "a.log": "/var",
      near: "/database",
      back: "/data/../x",
    };
    for (const [path, target] of Object.entries(targets)) await files.symlink(path, target);
    await files.rename("dir/up", "up");
    deepStrictEqual(a.log.match(/(?<=replicated: )[^.]*/g), ["near", "back", "up"]);
    await a.stop();
    await b.mount();
    match(b.log, /replicated: back, near, up\./);
  }));

Deno.test("a change underneath a file that is being written is not acknowledged", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.put("busy", "1");
    await a.unmounted.write("busy", 1, BYTE);
    await rejects(files.write("busy", 0, BYTE), { reason: "changed underneath" });
    await rejects(async () => await files.guard.sync(), /busy was changed underneath/);
  }));

Deno.test("a file that was deleted underneath the mount is not confused with the next one", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    for (const path of ["one", "two"]) await files.put(path, path);
    await files.guard.sync();
    for (const path of ["one", "two"]) await a.unmounted.remove(path);
    for (const path of ["new", "a.log", "two"]) await files.put(path, "later");
    await a.stop();
    match(a.log, /one was deleted underneath.*\n.*two was deleted underneath/);
    await b.mount();
    deepStrictEqual(["one", "two", "new"].map((path) => b.disk.text(path)), ["one", "later", "later"]);
  }));

Deno.test("a rename or a link cannot add a file that a successor could not restore", () =>
  withMachines(async (a, b) => {
    const files = await a.mount();
    for (const path of ["file", "tmp/huge"]) await files.put(path, "1");
    await a.unmounted.makeDirectories("unknown");
    const { status } = a.disk;
    a.disk.status = (path) => {
      const found = status.call(a.disk, path);
      return path === "tmp/huge" ? { ...found!, size: LIMITS.mountFileBytesMax + 1 } : found;
    };
    for (const move of ["rename", "link"] as const) {
      await rejects(files[move]("file", "unknown/file"), { reason: "changed underneath" });
      await rejects(files[move]("tmp/huge", "huge"), { reason: "file too large" });
    }
    await a.stop();
    await b.mount();
    deepStrictEqual(b.disk.describe().map((line) => line.split(" ")[0]), ["file"]);
  }));

Deno.test("a link that leaves the directory through another link is reported, and a cycle is not", () =>
  withMachines(async (a) => {
    const files = await a.mount();
    await files.makeDirectories("dir");
    const links = {
      "dir/up": "..",
      "a": "b",
      "b": "a",
      "inside": "dir/up/dir",
      "outside": "dir/up/../secret",
    };
    for (const [path, target] of Object.entries(links)) await files.symlink(path, target);
    await files.symlink("x.log", "/etc");
    await files.symlink("through", "/data/x.log/hosts");
    deepStrictEqual(a.log.match(/(?<=not replicated: )\w+/g), ["outside", "through"]);
  }));
