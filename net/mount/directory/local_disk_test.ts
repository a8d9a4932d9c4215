import { deepStrictEqual, notStrictEqual, ok, strictEqual, throws } from "node:assert/strict";
import { existsSync, lstatSync } from "node:fs";

const ignore = Deno.build.os !== "linux";

/** `outside` is next to the disk's directory, and has the file `secret`. */
async function fixture() {
  // The modules of net/mount load only on Linux.
  const { LocalDisk } = await import("./local_disk.ts");
  const { Descriptor } = await import("../system/descriptor.ts");
  const { Open } = await import("../system/libc.ts");
  const parent = Deno.makeTempDirSync({ prefix: "walraft-disk-" });
  const [path, outside] = [`${parent}/top`, `${parent}/outside`];
  for (const directory of [path, outside]) Deno.mkdirSync(directory);
  Deno.writeTextFileSync(`${outside}/secret`, "secret");
  using descriptor = Descriptor.open(path, Open.RDONLY);
  const disk = new LocalDisk({ path, descriptor });
  return {
    disk,
    path,
    outside,
    put(name: string, text: string) {
      using file = disk.open(name, "create");
      file.writeAt(new TextEncoder().encode(text), 0);
    },
    [Symbol.dispose]() {
      disk[Symbol.dispose]();
      Deno.removeSync(parent, { recursive: true });
    },
  };
}

Deno.test("LocalDisk follows no symbolic link", { ignore }, async () => {
  using files = await fixture();
  const { disk, outside } = files;
  disk.makeSymlink("directory", outside);
  disk.makeSymlink("file", `${outside}/secret`);
  files.put("own", "");
  const before = lstatSync(`${outside}/secret`);
  strictEqual(disk.status("directory/secret"), undefined);
  for (
    const use of [
      () => disk.open("file", "write"),
      () => disk.open("file", "create"),
      () => disk.open("directory/secret", "read"),
      () => [...disk.list("directory")],
      () => disk.remove("directory/secret"),
      () => disk.rename("own", "directory/own"),
      () => disk.link("directory/secret", "linked"),
    ]
  ) throws(use, Error, `${use}`);
  disk.setAttributes("file", { ...disk.status("file")!, mode: 0o120600, modifiedNs: 5n });
  disk.link("file", "second");
  deepStrictEqual([disk.status("file")!.modifiedNs, disk.readLink("second")], [5n, `${outside}/secret`]);
  deepStrictEqual(lstatSync(`${outside}/secret`), before);
});

Deno.test("LocalDisk keeps names that are not UTF-8, exact times, modes and links", { ignore }, async () => {
  using files = await fixture();
  const { disk } = files;
  disk.makeDirectory("\xff");
  files.put("\xff/a", "text");
  disk.link("\xff/a", "b");
  const uid = disk.keepsOwners ? 7 : Deno.uid()!;
  for (const modifiedNs of [-1_500_000_001n, 1_577_934_245_123_456_789n]) {
    disk.setAttributes("b", { ...disk.status("b")!, mode: 0o100640, uid, modifiedNs });
    const [[name, status]] = [...disk.list("\xff")] as [[string, ReturnType<typeof disk.status>]];
    deepStrictEqual(
      [name, status],
      ["a", {
        ...disk.status("b"),
        links: 2,
        size: 4,
        mode: 0o100640,
        uid,
        modifiedNs,
      }],
    );
  }
  notStrictEqual(disk.status("b")!.identity, disk.status("\xff")!.identity);
  throws(() => disk.open("b", "create"), /exists/);
  throws(() => disk.removeDirectory("\xff"), /not empty/);
  for (const path of ["missing/a", "b/a", "n".repeat(256)]) strictEqual(disk.status(path), undefined);
  ok(disk.freeBytes() > 0);
  await Promise.all([disk.syncDirectory("\xff"), disk.syncAll()]);
});

Deno.test(
  "LocalDisk reaches files that forbid their owner's access, and keeps their modes",
  { ignore },
  async () => {
    using files = await fixture();
    const { disk, path } = files;
    disk.makeDirectory("locked");
    files.put("locked/file", "1");
    for (const name of ["locked/file", "locked"]) Deno.chmodSync(`${path}/${name}`, 0);
    {
      using file = disk.open("locked/file", "write");
      file.truncate(3);
    }
    disk.rename("locked", "moved");
    deepStrictEqual([...disk.list("moved")].map(([name, { mode, size }]) => [name, mode, size]), [[
      "file",
      0o100000,
      3,
    ]]);
    strictEqual(disk.status("moved")!.mode, 0o40000);
    disk.remove("moved/file");
    disk.removeDirectory("moved");
    ok(!existsSync(`${path}/moved`));
  },
);

Deno.test("LocalDisk does not block on a FIFO, and leaks no descriptor", { ignore }, async () => {
  using files = await fixture();
  const { disk, path } = files;
  await new Deno.Command("mkfifo", { args: [`${path}/fifo`] }).output();
  disk.open("fifo", "read")[Symbol.dispose]();
  for (const directory of ["a", "a/b", "a/b/c"]) disk.makeDirectory(directory);
  const { Descriptor } = await import("../system/descriptor.ts");
  const lowestFree = () => {
    using descriptor = Descriptor.open(path, 0);
    return descriptor.number;
  };
  const before = lowestFree();
  for (const name of ["a/b/c", "a/b/missing/d"]) disk.status(name);
  strictEqual(lowestFree(), before);
});

Deno.test(
  "LocalDisk changes a file's owner or its group alone",
  { ignore: ignore || Deno.uid() !== 0 },
  async () => {
    using files = await fixture();
    const { disk } = files;
    files.put("file", "text");
    disk.makeDirectory("directory");
    disk.makeSymlink("link", "file");
    for (const path of ["file", "directory", "link"]) {
      for (const owner of [{ uid: 0, gid: 8 }, { uid: 7, gid: 8 }]) {
        disk.setAttributes(path, { ...disk.status(path)!, ...owner });
        const { uid, gid } = disk.status(path)!;
        deepStrictEqual({ uid, gid }, owner, path);
      }
    }
  },
);
