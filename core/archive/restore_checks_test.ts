import { deepStrictEqual, match, rejects, strictEqual } from "node:assert/strict";
import { watch } from "../../tests/support/call_script.ts";
import { pageValues } from "../../tests/support/entry_store.ts";
import { fileOf, headerOf, ltxFile, ScriptedArchive, STAMP } from "../../tests/support/scripted_archive.ts";
import { NodeError } from "../base/errors.ts";
import { type LtxHeader, stateIdOf } from "./ltx/header.ts";
import { fileName } from "./names.ts";
import { restoreDatabase, type RestoreDatabaseOptions } from "./restore_database.ts";

const nameOf = (file: string) => fileName("shop", fileOf(file));

function start(first: Partial<LtxHeader> = { stamp: STAMP }) {
  const { objects, script, disk, deps } = new ScriptedArchive();
  const add = (file: string, values: Record<number, number>, change: Partial<LtxHeader> = {}) =>
    objects.set(nameOf(file), ltxFile(headerOf(file, change), values));
  add("9:1-1", { 1: 1, 2: 1, 3: 1 }, first);
  const restore = async (options: Partial<RestoreDatabaseOptions> = {}) => {
    const unpack = (files: { ltx: string; into: string }) => deps.pool.unpack(files);
    const restored = await restoreDatabase({ ...deps, unpack }, { database: "shop", into: "db", ...options });
    deepStrictEqual([disk.list(""), disk.openCount], [["db"], 0]);
    return {
      ...restored,
      pages: pageValues(disk.contentOf("db")).join(""),
      why: [...restored.damaged.values()].join(),
    };
  };
  return { objects, script, disk, add, restore };
}

Deno.test("restoreDatabase() applies a file only to the state that the file names", async () => {
  const base = stateIdOf(headerOf("9:1-1", { stamp: STAMP }));
  for (
    const [first, stamp, pages] of [
      [{ stamp: STAMP }, { ...STAMP, base }, "222"],
      [{ stamp: STAMP }, { ...STAMP, base: base + 1 }, "111"],
      [{ stamp: STAMP }, STAMP, "222"],
      [{ stamp: STAMP }, undefined, "222"],
      [{}, { ...STAMP, base }, "222"],
    ] as const
  ) {
    const { add, restore } = start(first);
    add("2", { 1: 2, 2: 2, 3: 2 }, stamp && { stamp });
    const restored = await restore();
    deepStrictEqual([restored.pages, restored.isOlder], [pages, pages === "111"]);
    match(restored.why, pages === "111" ? /based on a different state/ : /^$/);
  }
  const { add, restore } = start();
  add("2", { 2: 2 });
  add("3", { 3: 3 }, { stamp: { ...STAMP, base } });
  strictEqual((await restore()).pages, "121");
  add("9:1-2", { 1: 1, 2: 2, 3: 1 }, { stamp: STAMP });
  add("1:2-4", { 2: 2, 3: 4 }, { stamp: { ...STAMP, base } });
  strictEqual((await restore()).pages, "124");
});

Deno.test("restoreDatabase() starts again without a file that is misnamed, deleted or shortened", async () => {
  type Started = ReturnType<typeof start>;
  const beforeDownload = ({ script }: Started, action: () => void) =>
    script.before(`get ${nameOf("2")}`, action);
  for (
    const [why, harm] of [
      [/do not match its name/, ({ add }) => add("2", { 2: 2 }, { last: 3 })],
      [/do not match its name/, ({ add }) => add("2", { 1: 2, 2: 2, 3: 2 }, { first: 1 })],
      [/^it is missing$/, (started) => beforeDownload(started, () => started.objects.deleteFiles("2"))],
      [/truncated/, (started) => beforeDownload(started, () => started.objects.setHeaders("2"))],
    ] as [RegExp, (started: Started) => void][]
  ) {
    const started = start();
    for (const number of [2, 3]) started.add(`${number}`, { [number]: number });
    harm(started);
    const restored = await started.restore();
    deepStrictEqual([restored.pages, restored.isOlder], ["111", true]);
    match(restored.why, why);
  }
});

Deno.test("restoreDatabase() continues an earlier restore, unless a later file is corrupt", async () => {
  const { objects, script, disk, add, restore } = start();
  disk.putFile("db.0.ltx", new Uint8Array(9_999));
  await restore();
  let [bytes, stored] = [0, 0];
  for (let number = 2; number <= 7; number++) {
    add(`${number}`, { 2: number });
    stored += objects.objects.get(nameOf(`${number}`))!.bytes.length;
  }
  script.take();
  strictEqual((await restore({ continues: 1, onBytes: (count) => bytes += count })).pages, "171");
  deepStrictEqual([script.take(/unpack/).length, bytes], [6, stored]);
  add("8", { 3: 8 }, { pageCount: 4 });
  strictEqual((await restore({ continues: 7 })).pages, "171");
});

Deno.test("restoreDatabase() requires space, and leaves no file after a failure", async () => {
  const { objects, script, disk, add, restore } = start();
  add("2", { 2: 2 });
  script.before("unpack", () => {});
  script.fail("unpack", "internal");
  await rejects(restore(), { code: "internal" });
  deepStrictEqual(disk.list(""), []);
  disk.capacityBytes = [...objects.objects.values()].reduce((sum, { bytes }) => sum + bytes.length, 3 * 512);
  for (let i = 0; i < 2; i++) strictEqual((await restore()).pages, "121");
  disk.capacityBytes--;
  await rejects(restore(), { code: "disk_full", message: /Cannot restore/ });
});

Deno.test("restoreDatabase() keeps four downloads, and waits for them before it reports a failure", async () => {
  const { script, disk, add, restore } = start();
  for (let number = 2; number <= 7; number++) add(`${number}`, { 2: number });
  const release = script.hold(`get ${nameOf("3")}`);
  script.fail(`get ${nameOf("4")}`);
  script.before("unpack", () => {});
  script.before("unpack", () => {
    deepStrictEqual(disk.list(""), ["db", ...[1, 2, 3, 4].map((at) => `db.${at}.ltx`)]);
    throw new NodeError("internal", "it failed");
  });
  const restoring = watch(restore());
  strictEqual(await restoring(), "pending");
  release();
  deepStrictEqual([await restoring(), disk.list(""), disk.openCount], ["internal", [], 0]);
});
