import assert from "node:assert/strict";
import { foldCaseBelow } from "../../../tests/support/case_folding_directory.ts";
import { DirectoryStore } from "./directory_store.ts";

const TIME_MS = Date.parse("2026-03-04T05:06:07.890Z");
const CLOCK = { wallMs: () => Date.now() };
const NAME = "shop/0009/0000000000000001-0000000000000003.ltx";

async function inDirectory(test: (directory: string) => Promise<void>): Promise<void> {
  const directory = await Deno.makeTempDir({ prefix: "walraft_archive_" });
  try {
    await test(directory);
  } finally {
    await Deno.remove(directory, { recursive: true });
  }
}

Deno.test("DirectoryStore uses Litestream's layout and sets each file's modification time", () =>
  inDirectory(async (directory) => {
    const store = new DirectoryStore(`${directory}/new/archive`, CLOCK);
    await store.put(NAME, [new Uint8Array(3)], TIME_MS);
    const info = await Deno.stat(`${store.name}/${NAME.replace("0009", "ltx/9")}`);
    assert.equal(info.mtime?.getTime(), TIME_MS);
    assert.deepEqual((await Array.fromAsync(store.list(""))).map(({ name }) => name), [NAME]);
  }));

Deno.test("DirectoryStore does not continue in the mount point of an unmounted disk", () =>
  inDirectory(async (directory) => {
    const store = new DirectoryStore(`${directory}/disk/archive`, CLOCK);
    await store.put(NAME, [], TIME_MS);
    await Deno.remove(`${directory}/disk`, { recursive: true });
    await assert.rejects(store.put("shop/0000/2", [], TIME_MS), {
      code: "archive_failed",
      message: /^Cannot write shop\/0000\/2 to .*archive: No such file/,
    });
  }));

Deno.test("DirectoryStore continues after its directory is deleted from a mounted disk", () =>
  inDirectory(async (directory) => {
    const store = new DirectoryStore(`${directory}/archive`, CLOCK);
    await store.put(NAME, [], TIME_MS);
    await Deno.remove(store.name, { recursive: true });
    assert.equal(await store.put(NAME, [], TIME_MS), true);
  }));

Deno.test("DirectoryStore keeps files that other processes are still writing", () =>
  inDirectory(async (directory) => {
    await Deno.mkdir(`${directory}/.unfinished`);
    await Deno.writeTextFile(`${directory}/.unfinished/now`, "x");
    await new DirectoryStore(directory, CLOCK).put(NAME, [], TIME_MS);
    assert.deepEqual((await Array.fromAsync(Deno.readDir(`${directory}/.unfinished`))).length, 1);
  }));

Deno.test("DirectoryStore accepts a slow write but rejects one that stalled for hours", () =>
  inDirectory(async (directory) => {
    let nowMs = TIME_MS;
    const store = new DirectoryStore(directory, { wallMs: () => nowMs });
    function* chunks(pausesMs: readonly number[]) {
      for (const pauseMs of pausesMs) {
        yield new Uint8Array(1);
        nowMs += pauseMs;
      }
    }
    for (const pausesMs of [[7_200_000, 0], [0, 7_200_000]]) {
      await assert.rejects(store.put(NAME, chunks(pausesMs), TIME_MS), /suspended/);
    }
    assert.equal(await store.put(NAME, chunks(Array(20).fill(600_000)), TIME_MS), true);
  }));

Deno.test("DirectoryStore errors include the archive's path", () =>
  inDirectory(async (directory) => {
    await Deno.writeTextFile(`${directory}/file`, "x");
    const store = new DirectoryStore(`${directory}/file`, CLOCK);
    await assert.rejects(store.put(NAME, [], TIME_MS), { code: "archive_failed" });
    await assert.rejects(Array.fromAsync(store.list("")), {
      code: "archive_failed",
      message: /^Cannot list .*file: /,
    });
  }));

const SPELLINGS = ["SHOP", "Shop", "shop"];

function fileOf(database: string): string {
  return NAME.replace("shop", database);
}

function putOwnName(store: DirectoryStore, database: string): Promise<boolean> {
  return store.put(fileOf(database), [new TextEncoder().encode(database)], TIME_MS);
}

async function expectDatabases(store: DirectoryStore, databases: readonly string[]): Promise<void> {
  assert.deepEqual(await Array.fromAsync(store.listDirectories("")), databases);
  assert.deepEqual(await Array.fromAsync(store.list(""), ({ name }) => name), databases.map(fileOf));
  for (const database of SPELLINGS) {
    const bytes = await store.get(fileOf(database));
    assert.equal(bytes && new TextDecoder().decode(bytes), databases.find((each) => each === database));
  }
}

function directoriesIn(directory: string): string[] {
  return Array.from(Deno.readDirSync(directory), ({ name }) => name).filter((name) => name[0] !== ".").sort();
}

Deno.test("DirectoryStore separates names that differ only in case on a case-insensitive file system", () =>
  inDirectory(async (directory) => {
    const store = new DirectoryStore(directory, CLOCK);
    {
      using _ = foldCaseBelow(directory);
      await putOwnName(store, "Shop");
      await store.remove([fileOf("shop")]);
      await expectDatabases(store, ["Shop"]);
      for (const name of ["shop", "SHOP"]) assert.equal(await putOwnName(store, name), true);
      assert.deepEqual(directoriesIn(directory), ["SHOP~case-f", "Shop", "shop~case-0"]);
      await expectDatabases(new DirectoryStore(directory, CLOCK), SPELLINGS);
      await store.remove([fileOf("Shop")]);
      assert.equal(await putOwnName(store, "shop"), false, "the database keeps its directory");
    }
    // Simulates copying the archive to a case-sensitive file system.
    await expectDatabases(new DirectoryStore(directory, CLOCK), ["SHOP", "shop"]);
  }));

Deno.test("DirectoryStore separates spellings whose first files are written concurrently", () =>
  inDirectory(async (directory) => {
    using _ = foldCaseBelow(directory);
    await Promise.all(SPELLINGS.map((name) => putOwnName(new DirectoryStore(directory, CLOCK), name)));
    await expectDatabases(new DirectoryStore(directory, CLOCK), SPELLINGS);
  }));

Deno.test("DirectoryStore uses plain names for all spellings on a case-sensitive file system", {
  ignore: Deno.build.os !== "linux",
}, () =>
  inDirectory(async (directory) => {
    const store = new DirectoryStore(directory, CLOCK);
    for (const name of SPELLINGS) await putOwnName(store, name);
    assert.deepEqual(directoriesIn(directory), SPELLINGS);
    await expectDatabases(store, SPELLINGS);
  }));

Deno.test(
  "DirectoryStore explains a path that Deno cannot open",
  { permissions: { read: true } },
  async () => {
    const store = new DirectoryStore("/dev/shm/walraft", { wallMs: () => 0 });
    await assert.rejects(store.get("a"), { code: "archive_failed", message: /use a path outside \/dev/ });
  },
);
