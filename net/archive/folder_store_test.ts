import assert from "node:assert/strict";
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
    const store = new FolderStore(`${folder}/archive`, CLOCK);
    await store.put(NAME, [], TIME_MS);
    await Deno.remove(store.name, { recursive: true });
    await assert.rejects(store.put("shop/0000/2", [], TIME_MS), {
      code: "archive_failed",
      message: /^Cannot write shop\/0000\/2 to .*archive: No such file/,
    });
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
