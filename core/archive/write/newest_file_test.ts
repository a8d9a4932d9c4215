import { deepStrictEqual } from "node:assert/strict";
import { ArchiveObjects, fileOf, STAMP } from "../../../tests/support/scripted_archive.ts";
import { droppedName, fileName } from "../names.ts";
import { findNewest } from "./newest_file.ts";

Deno.test("findNewest() returns the highest number in use, and whether its state is restorable", async () => {
  const stamp = { ...STAMP, hasSnapshot: true };
  for (
    const [files, change, number, last, flags] of [
      ["", () => {}, 0, undefined, "isLost"],
      ["9:1-1 9:1-4 2 3", () => {}, 4, 4, "isIntact"],
      ["9:1-1 2 3", (store) => store.set("shop/0000/other"), 3, 3, "isIntact"],
      ["9:1-1", (store) => store.setHeaders("2", { stamp }), 2, 2, "lacksSnapshot"],
      ["", (store) => store.setHeaders("2 9:1-2", { stamp }), 2, 2, "isIntact"],
      ["9:1-1", (store) => store.set(fileName("shop", fileOf("2"))), 2, undefined, ""],
      ["9:1-1", (store) => store.script.before("get", () => store.objects.clear()), 1, undefined, ""],
      ["5 1:2-4", () => {}, 5, 5, "isLost"],
      ["5", (store) => store.set(droppedName("shop", 7)), 7, 5, "isLost"],
    ] as [string, (store: ArchiveObjects) => void, number, number | undefined, string][]
  ) {
    const store = new ArchiveObjects();
    store.setHeaders(files);
    store.setHeaders("9:1-9 9", {}, "shop-2");
    change(store);
    const found = await findNewest(store, "shop");
    const set = Object.entries(found).flatMap(([name, value]) => value === true ? name : []).join();
    deepStrictEqual([found.number, found.header?.last, set], [number, last, flags], files);
  }
});
