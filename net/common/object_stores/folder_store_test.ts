import assert from "node:assert/strict";
import { foldCaseBelow } from "../../../tests/support/case_folding_directory.ts";
import { FolderStore } from "./folder_store.ts";

const TIME_MS = Date.parse("2026-03-04T05:06:07.890Z");
const CLOCK = { wallMs: () => Date.now() };
const NAME = "shop/0009/0000000000000001-0000000000000003.ltx";

async function inFolder(test: (folder: string) => Promise<void>): Promise<void> {
  const folder = await Deno.makeTempDir({ prefix: "walraft_archive_" });
  try {
    await test(folder);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("FolderStore has files where Litestream looks for them, with the time of their state", () =>
  inFolder(async (folder) => {
    const store = new FolderStore(`${folder}/new/archive`, CLOCK);
    await store.put(NAME, [new Uint8Array(3)], TIME_MS);
    const info = await Deno.stat(`${store.name}/${NAME.replace("0009", "ltx/9")}`);
    assert.equal(info.mtime?.getTime(), TIME_MS);
    assert.deepEqual((await Array.fromAsync(store.list(""))).map(({ name }) => name), [NAME]);
  }));

Deno.test("FolderStore does not go on in the empty folder below a disk that is gone", () =>
  inFolder(async (folder) => {
    const store = new FolderStore(`${folder}/disk/archive`, CLOCK);
    await store.put(NAME, [], TIME_MS);
    await Deno.remove(`${folder}/disk`, { recursive: true });
    await assert.rejects(store.put("shop/0000/2", [], TIME_MS), {
      code: "archive_failed",
      message: /^Cannot write shop\/0000\/2 to .*archive: No such file/,
    });
  }));

Deno.test("FolderStore continues after its directory was deleted from a disk that is still there", () =>
  inFolder(async (folder) => {
    const store = new FolderStore(`${folder}/archive`, CLOCK);
    await store.put(NAME, [], TIME_MS);
    await Deno.remove(store.name, { recursive: true });
    assert.equal(await store.put(NAME, [], TIME_MS), true);
  }));

Deno.test("FolderStore leaves alone what others are writing", () =>
  inFolder(async (folder) => {
    await Deno.mkdir(`${folder}/.unfinished`);
    await Deno.writeTextFile(`${folder}/.unfinished/now`, "x");
    await new FolderStore(folder, CLOCK).put(NAME, [], TIME_MS);
    assert.deepEqual((await Array.fromAsync(Deno.readDir(`${folder}/.unfinished`))).length, 1);
  }));

Deno.test("FolderStore takes a write that is slow, but none that stood still for hours", () =>
  inFolder(async (folder) => {
    let nowMs = TIME_MS;
    const store = new FolderStore(folder, { wallMs: () => nowMs });
    function* pieces(pausesMs: readonly number[]) {
      for (const pauseMs of pausesMs) {
        yield new Uint8Array(1);
        nowMs += pauseMs;
      }
    }
    for (const pausesMs of [[7_200_000, 0], [0, 7_200_000]]) {
      await assert.rejects(store.put(NAME, pieces(pausesMs), TIME_MS), /suspended/);
    }
    assert.equal(await store.put(NAME, pieces(Array(20).fill(600_000)), TIME_MS), true);
  }));

Deno.test("FolderStore names the place of an error", () =>
  inFolder(async (folder) => {
    await Deno.writeTextFile(`${folder}/file`, "x");
    const store = new FolderStore(`${folder}/file`, CLOCK);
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

function putOwnName(store: FolderStore, database: string): Promise<boolean> {
  return store.put(fileOf(database), [new TextEncoder().encode(database)], TIME_MS);
}

async function expectDatabases(store: FolderStore, databases: readonly string[]): Promise<void> {
  assert.deepEqual(await Array.fromAsync(store.listFolders("")), databases);
  assert.deepEqual(await Array.fromAsync(store.list(""), ({ name }) => name), databases.map(fileOf));
  for (const database of SPELLINGS) {
    const bytes = await store.get(fileOf(database));
    assert.equal(bytes && new TextDecoder().decode(bytes), databases.find((each) => each === database));
  }
}

function directoriesIn(folder: string): string[] {
  return Array.from(Deno.readDirSync(folder), ({ name }) => name).filter((name) => name[0] !== ".").sort();
}

Deno.test("FolderStore separates names that differ only in case on a case-insensitive file system", () =>
  inFolder(async (folder) => {
    const store = new FolderStore(folder, CLOCK);
    {
      using _ = foldCaseBelow(folder);
      await putOwnName(store, "Shop");
      await store.remove([fileOf("shop")]);
      await expectDatabases(store, ["Shop"]);
      for (const name of ["shop", "SHOP"]) assert.equal(await putOwnName(store, name), true);
      assert.deepEqual(directoriesIn(folder), ["SHOP~case-f", "Shop", "shop~case-0"]);
      await expectDatabases(new FolderStore(folder, CLOCK), SPELLINGS);
      await store.remove([fileOf("Shop")]);
      assert.equal(await putOwnName(store, "shop"), false, "it stays in its directory");
    }
    // As if it had been copied to a case-sensitive file system.
    await expectDatabases(new FolderStore(folder, CLOCK), ["SHOP", "shop"]);
  }));

Deno.test("FolderStore separates spellings whose first files are written concurrently", () =>
  inFolder(async (folder) => {
    using _ = foldCaseBelow(folder);
    await Promise.all(SPELLINGS.map((name) => putOwnName(new FolderStore(folder, CLOCK), name)));
    await expectDatabases(new FolderStore(folder, CLOCK), SPELLINGS);
  }));

Deno.test("FolderStore uses plain names for all spellings on a case-sensitive file system", {
  ignore: Deno.build.os !== "linux",
}, () =>
  inFolder(async (folder) => {
    const store = new FolderStore(folder, CLOCK);
    for (const name of SPELLINGS) await putOwnName(store, name);
    assert.deepEqual(directoriesIn(folder), SPELLINGS);
    await expectDatabases(store, SPELLINGS);
  }));
