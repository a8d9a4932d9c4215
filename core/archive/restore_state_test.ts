import { deepStrictEqual, rejects, strictEqual } from "node:assert/strict";
import { ArchiveObjects, CLUSTER_HASH, fileOf, STAMP } from "../../tests/support/scripted_archive.ts";
import type { AsOf } from "../service/sql.ts";
import { writeDropNote } from "./drop_note.ts";
import type { FileOrigin } from "./ltx/header.ts";
import { droppedName, fileName } from "./names.ts";
import { StoredFiles } from "./restore_files.ts";
import { archivedChanges } from "./restore_history.ts";
import { NoState, StateSearch } from "./restore_state.ts";

const FOREIGN = { ...STAMP, hash: 13 };
const nameOf = (file: string) => fileName("shop", fileOf(file));

function storeWith(files: string): ArchiveObjects {
  const store = new ArchiveObjects();
  store.setHeaders(files);
  return store;
}

/** Returns the last numbers of the files to apply, or why there is no state. */
async function find(store: ArchiveObjects, asOf?: AsOf, nowMs?: number): Promise<string> {
  const isForeign = ({ stamp }: FileOrigin) => stamp?.hash === FOREIGN.hash;
  const search = new StateSearch(new StoredFiles(store, "shop"), CLUSTER_HASH, isForeign);
  try {
    const { files, header } = await search.find(asOf, nowMs);
    strictEqual(header.last, files.at(-1)?.last);
    return files.map(({ last }) => last).join(" ") + (search.isOlder(header, asOf) ? " older" : "");
  } catch (error) {
    if (error instanceof NoState) return `${error.code} ${error.reason}`;
    throw error;
  }
}

Deno.test("StateSearch finds the last state at or before a point, or explains why there is none", async () => {
  for (
    const [files, asOf, found] of [
      ["9:1-1 2 3 4 1:2-3 9:1-5 6", { wallMs: 4_000 }, "1 3 4"],
      ["9:1-1 2 3 4 1:2-3 9:1-5 6", { wallMs: 3_999 }, "1 3"],
      ["9:1-1 2 3 4 1:2-3 9:1-5 6", { index: 2 }, "1 2"],
      ["9:1-1 2 3 4 1:2-3 9:1-5 6", undefined, "5 6"],
      ["9:1-1 2 4", undefined, "1 2 older"],
      ["9:1-1 2 4", { index: 3 }, "1 2"],
      ["9:1-1 2", { wallMs: 999 }, "view_expired later"],
      ["9:1-2 3", { index: 1 }, "view_expired lost"],
      ["", undefined, "database_not_found never"],
      ["2 3", undefined, "database_not_found lost"],
    ] as const
  ) strictEqual(await find(storeWith(files), asOf), found, `${files} ${JSON.stringify(asOf)}`);
});

Deno.test("StateSearch skips an unreadable header, but not a failing store", async () => {
  const store = storeWith("9:1-1 2 3");
  store.script.fail("get");
  await rejects(find(store), { message: "it failed" });
  store.set(nameOf("3"));
  strictEqual(await find(store), "1 2 older");
  store.setHeaders("1:2-3");
  strictEqual(await find(store), "1 3");
  store.objects.clear();
  store.set(nameOf("9:1-1"));
  strictEqual(await find(store), "database_not_found lost");
});

Deno.test("StateSearch uses a merged file that begins up to 12 hours before the nearest snapshot", async () => {
  const store = storeWith("9:1-1 9:1-3 3:2-5");
  store.setHeaders("9:1-4", { timeMs: 12 * 3_600_000 + 2_999 });
  strictEqual(await find(store), "4 5");
  store.setHeaders("9:1-4 6", { timeMs: 13 * 3_600_000 });
  strictEqual(await find(store), "4 5 6");
});

Deno.test("StateSearch rejects a point at or after a drop, until the name's next database", async () => {
  const store = storeWith("9:1-1 2");
  await writeDropNote(store, "shop", { index: 5, timeMs: 2_500, last: 2 });
  const dropped = "database_not_found dropped";
  for (const asOf of [{ wallMs: 2_499 }, { index: 4 }]) strictEqual(await find(store, asOf), "1 2");
  for (const asOf of [{ wallMs: 2_500 }, { index: 5 }, undefined]) {
    strictEqual(await find(store, asOf), dropped);
  }
  store.set(droppedName("shop", 2), {}, 2_400);
  deepStrictEqual(
    [await find(store, { wallMs: 2_399 }), await find(store, { wallMs: 2_400 })],
    ["1 2", dropped],
  );
  store.set(nameOf("3"));
  strictEqual(await find(store), "database_not_found lost");
  store.setHeaders("3");
  strictEqual(await find(store), "1 2 3");
  store.deleteFiles("9:1-1");
  strictEqual(await find(store), "database_not_found lost");
  store.deleteFiles("3");
  store.set(droppedName("shop", 1));
  strictEqual(await find(store), dropped);
});

Deno.test("StateSearch skips the files and drop notes of another history", async () => {
  const store = new ArchiveObjects();
  store.setHeaders("9:1-1 2", { stamp: STAMP });
  store.setHeaders("3 4", { stamp: FOREIGN, index: 99, timeMs: 1 });
  const origin = { clusterHash: CLUSTER_HASH, index: 1, stamp: FOREIGN };
  await writeDropNote(store, "shop", { index: 1, timeMs: 1, last: 4, origin });
  strictEqual(await find(store), "1 2");
  store.setHeaders("9:1-5", { stamp: { ...STAMP, owner: 2 } });
  store.setHeaders("6 7 8", { stamp: { ...FOREIGN, owner: 3 } });
  deepStrictEqual(
    [await find(store), await find(store, { index: 5 }), await find(store, { index: 4 })],
    ["5", "5", "1 2"],
  );
  store.objects.clear();
  store.setHeaders("9:1-1", { stamp: FOREIGN });
  strictEqual(await find(store), "database_not_found never");
  store.setHeaders("2", { stamp: FOREIGN });
  store.setHeaders("9:1-3");
  store.setHeaders("4", { stamp: FOREIGN, clusterHash: 5 });
  deepStrictEqual([await find(store), await find(store, { index: 3 })], ["3", "3"]);
});

Deno.test("StateSearch.isOlder() ignores a skipped file that is known to be after the requested point", async () => {
  const store = storeWith("9:1-1 2");
  const files = new StoredFiles(store, "shop");
  const search = new StateSearch(files, CLUSTER_HASH);
  await search.find();
  files.passOver(nameOf("2"), "it is corrupt");
  deepStrictEqual([1, 2].map((index) => search.isOlder(store.header("9:1-1"), { index })), [false, true]);
  await rejects(new StateSearch(new StoredFiles(store, "shop"), 0).find({ wallMs: 0 }), {
    message: /from .*:01.* to .*:02/,
  });
  strictEqual(await find(storeWith(""), { wallMs: 0 }), "database_not_found never");
});

Deno.test("StateSearch compares a log index only with this cluster's files", async () => {
  const store = new ArchiveObjects();
  store.setHeaders("9:1-1 2", { clusterHash: 5, index: 99 });
  store.setHeaders("3");
  deepStrictEqual(
    [await find(store, { index: 3 }), await find(store, { index: 2 })],
    ["1 2 3", "view_expired lost"],
  );
  strictEqual(await find(store, { wallMs: 2_000 }), "1 2");
});

Deno.test("StateSearch resolves a time across a clock step, unless two states claim it", async () => {
  /** Each file has a time in seconds, followed by its clock run and by `r` if it repeats a state. */
  for (
    const [files, seconds, nowSeconds, found] of [
      ["10 12 14 13/1 15/1 17/1", 11, 20, "1"],
      ["10 12 14 13/1 15/1 17/1", 17, 20, "1 2 3 4 5 6"],
      ["10 12 14 13/1 15/1 17/1", 13.5, 20, "view_expired lost"],
      ["10 12 14 13/1 15/1 17/1", 5, 20, "view_expired later"],
      ["10 12 900 14/1 16/1", 15, 20, "1 2 3 4"],
      ["10 12 900 14/1 16/1", 12, 20, "1 2"],
      ["10 12 900", 20, 15, "1 2 3"],
      ["10 12 900", 20, 899, "1 2"],
      ["10 900 14/1r 16/1", 15, 20, "1 2 3"],
      ["10 20 12/1r", 20, 30, "1 2"],
      ["10 12 14/1 16/1", 13, 20, "1 2"],
      ["10 12 14/1 16/1", 11, 20, "1"],
      ["10 12 14/1 16/1", 15, 20, "1 2 3"],
    ] as const
  ) {
    const store = new ArchiveObjects();
    for (const [at, file] of files.split(" ").entries()) {
      const [time, clockRun = 0] = file.split("/").map((part) => parseInt(part));
      const change = {
        timeMs: 1_000 * time!,
        clockRun,
        ...file.endsWith("r") && { isRepeat: true as const },
      };
      store.setHeaders(at === 0 ? "9:1-1" : `${at + 1}`, change);
    }
    strictEqual(
      await find(store, { wallMs: 1_000 * seconds }, 1_000 * nowSeconds),
      found,
      `${files} at ${seconds}`,
    );
  }
});

Deno.test("StoredFiles lists a range of one level in one request, and again after it skips a file", async () => {
  for (const otherCount of [0, 1_000]) {
    const store = storeWith("2 2:3-4 1:2-9 1:3-4 1:5-6 1:7-8");
    for (let count = 0; count < otherCount; count++) store.set(`shop/other/${count}`);
    store.set("shop/0001/other");
    const files = new StoredFiles(store, "shop");
    const lasts = async (from?: number, to?: number) =>
      (await files.list(1, from, to)).map(({ last }) => last);
    deepStrictEqual([await lasts(), await lasts(3, 5)], [[4, 6, 8, 9], [4, 6]]);
    strictEqual(store.script.take().length, otherCount === 0 ? 1 : 3);
    const [file] = await files.list(0);
    deepStrictEqual([await files.header(file!), await files.header(file!)], Array(2).fill(store.header("2")));
    strictEqual(store.script.take(/get/).length, 1);
    store.setHeaders("1:10-11");
    for (const reason of ["first", "second"]) files.passOver(nameOf("1:3-4"), reason);
    deepStrictEqual([await lasts(), [...files.damaged.values()]], [[6, 8, 9, 11], ["first"]]);
  }
});

Deno.test("archivedChanges() reports each step's last readable state and the size of its changes", async () => {
  const store = storeWith("9:1-1 2 3 9:1-3 1:4-5 9:1-6 2:7-8 3:9-10 11 12");
  store.set(nameOf("11"), {}, 11_000);
  const changes = async () =>
    (await archivedChanges(new StoredFiles(store, "shop"), [1_000, 3_000, 4_000, 6_000, 10_000, 11_999]))
      .map(({ header, bytes }) => [header.first, header.last, bytes]);
  deepStrictEqual(await changes(), [[1, 1, 100], [3, 3, 200], [1, 6, 100], [9, 10, 200]]);
  store.script.fail("get");
  await rejects(changes(), { message: "it failed" });
  const numbers = Array.from({ length: 20 }, (_, at) => at + 1);
  const many = new StoredFiles(storeWith(numbers.join(" ")), "shop");
  const all = await archivedChanges(many, numbers.map((number) => 1_000 * number));
  deepStrictEqual(all.map(({ header }) => header.last), numbers);
});

Deno.test("StateSearch finds this history's files after a long run of foreign ones", async () => {
  const store = new ArchiveObjects();
  store.setHeaders("9:1-1 2 3 4", { stamp: FOREIGN });
  store.setHeaders("9:1-5 6");
  strictEqual(await find(store, { index: 5 }), "5");
});
